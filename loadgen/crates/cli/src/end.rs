//! What `run` prints at the end of a run, and its exit code.

use std::{os::unix::ffi::OsStrExt as _, path::Path, process::ExitCode};

use anyhow::Context as _;
use evaluation_analysis::assessment::{Assessment, assess};
use loadgen_console as console;
use loadgen_record::{limit::LimitReport, read::RunDirectory, text};
use veil_types::in_json;

use super::unusable;
use crate::summary::Summary;

/// Prints a summary of the run, its verdict, and where it was recorded.
pub(super) fn finish(folder: &Path, json: bool) -> ExitCode {
    match tell(folder, json).with_context(|| format!("the run is recorded in {}", folder.display())) {
        Ok(code) => code.into(),
        Err(error) => unusable(&error),
    }
}

/// Returns the exit code.
fn tell(folder: &Path, json: bool) -> anyhow::Result<u8> {
    let run = RunDirectory::open_lean(folder)?;
    let Assessment { judgement, limits, .. } = assess(&run);
    let summary = Summary::of(folder, &run.scenario, run.manifest.interrupted.is_some())?;
    loadgen_record::statuses::warning(&run.statuses).into_iter().for_each(console::aside);
    run.traffic.warnings().for_each(console::aside);
    if json {
        let told = serde_json::json!({
            "folder": in_json(folder),
            "verdict": judgement.verdict.name(),
            "reasons": judgement.reasons,
            "complete": run.manifest.complete,
            "interrupted": run.manifest.interrupted,
            "ineffective_faults": run.evidence.doubts(),
            "limits": limits,
            "summary": summary,
        });
        console::print(&format!("{told:#}\n"))?;
        return Ok(judgement.verdict.exit_code());
    }
    console::remark(summary);
    for LimitReport { text, shown, .. } in
        limits.iter().filter(|limit| limit.holds && limit.implied.is_none())
    {
        console::remark(format_args!("limit {text:?} is met: {shown}"));
    }
    // These are results, which --quiet does not suppress.
    judgement.reasons.iter().for_each(|reason| console::aside(text::line(reason)));
    // Unescaped, because scripts use it as a path.
    console::print_bytes(&[folder.as_os_str().as_bytes(), b"\n"].concat())?;
    Ok(judgement.verdict.exit_code())
}
