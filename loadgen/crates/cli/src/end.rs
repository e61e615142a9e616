//! What `run` prints at the end of a run, and its exit code.

use std::{os::unix::ffi::OsStrExt as _, path::Path, process::ExitCode};

use anyhow::Context as _;
use loadgen_console as console;
use loadgen_judge::{Finding, Observations, Rule, rules, verdict};
use loadgen_record::{
    Manifest,
    evidence::Evidence,
    excused::Excused,
    file,
    limit::LimitReport,
    problems::NodeProblem,
    properties::Properties,
    read_events, text,
    trials::{TrialRecord, Unsteady},
};
use loadgen_run::limits::Judged;
use loadgen_scenario::Scenario;
use veil_types::in_json;

use super::unusable;
use crate::summary::Summary;

/// Prints a summary of the run, whether its limits hold, and where it was recorded.
pub(super) fn finish(folder: &Path, json: bool) -> ExitCode {
    match tell(folder, json).with_context(|| format!("the run is recorded in {}", folder.display())) {
        Ok(code) => code.into(),
        Err(error) => unusable(&error),
    }
}

/// Returns the exit code.
fn tell(folder: &Path, json: bool) -> anyhow::Result<u8> {
    let manifest = Manifest::read(&folder.join(file::MANIFEST))?;
    let scenario = Scenario::load(&folder.join(file::SCENARIO))?;
    let summary = Summary::of(folder, &scenario, manifest.interrupted.is_some())?;
    let storage = loadgen_record::table::Storage::for_run(folder, &scenario, &manifest);
    let judged = Judged::of(folder, &scenario, &manifest, &storage)?;
    let evidence = Evidence::read(folder)?;
    let doubts = evidence.doubts();
    let findings = findings(folder, &scenario, &evidence)?;
    for finding in &findings {
        console::aside(format_args!("{}; `evaluation report` judges it", text::line(&finding.reason())));
    }
    let statuses = loadgen_record::statuses::read(folder)?;
    loadgen_record::statuses::warning(&statuses).into_iter().for_each(console::aside);
    loadgen_record::traffic::read(folder)?.warnings().for_each(console::aside);
    let code = exit_code(&judged, manifest.complete && doubts.is_empty() && findings.is_empty());
    if json {
        let told = serde_json::json!({
            "folder": in_json(folder),
            "complete": manifest.complete,
            "interrupted": manifest.interrupted,
            "ineffective_faults": doubts,
            "limits": judged.limits,
            "not_judged": judged.not_judged,
            "summary": summary,
        });
        console::print(&format!("{told:#}\n"))?;
        return Ok(code);
    }
    if let Some(why) = &manifest.interrupted {
        console::remark(format_args!("the run is not complete: {why}"));
    }
    doubts.iter().for_each(console::aside);
    console::remark(summary);
    for LimitReport { text, holds, undecided, shown, .. } in &judged.limits {
        match (holds, undecided) {
            (true, _) => console::remark(format_args!("limit {text:?} is met: {shown}")),
            // These are results, which --quiet does not suppress.
            (false, true) => console::aside(format_args!("limit {text:?} could not be decided: {shown}")),
            (false, false) => console::aside(format_args!("limit {text:?} is not met: {shown}")),
        }
    }
    for text in &judged.not_judged {
        console::remark(format_args!("limit {text:?} was not judged: `evaluation report` does that"));
    }
    // Unescaped, because scripts use it as a path.
    console::print_bytes(&[folder.as_os_str().as_bytes(), b"\n"].concat())?;
    Ok(code)
}

/// What the judge finds without an analysis of the history. How the run has strayed from its plan is told apart.
fn findings(folder: &Path, scenario: &Scenario, evidence: &Evidence) -> anyhow::Result<Vec<Finding>> {
    let (events, trials) = (read_events(&folder.join(file::EVENTS))?, TrialRecord::read(folder)?);
    let (properties, excused) = (Properties::read(folder)?.all, Excused::read(folder)?);
    let mut findings = rules::find(&Observations {
        problems: NodeProblem::read(folder)?,
        trials: &trials,
        unsteady: Unsteady::read(folder)?,
        properties: &properties,
        excused: &excused,
        ..Observations::new(scenario, &events, evidence)
    });
    findings.retain(|finding| finding.rule != Rule::AsPlanned);
    Ok(findings)
}

fn exit_code(judged: &Judged, complete: bool) -> u8 {
    verdict::without_analysis(&judged.limits, complete).exit_code()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_broken_limit_counts_more_than_an_incomplete_run() {
        let limit = |holds, undecided| LimitReport {
            text: "success_rate >= 0.9".to_owned(),
            implied: None,
            holds,
            undecided,
            value: None,
            shown: String::new(),
            samples: 0,
        };
        let (kept, open, broken) = (limit(true, false), limit(false, true), limit(false, false));
        let code = |limits: &[&LimitReport], complete| {
            let limits = limits.iter().copied().cloned().collect();
            exit_code(&Judged { limits, not_judged: vec!["fault[*].elect < 1s".to_owned()] }, complete)
        };
        assert_eq!([code(&[], true), code(&[&kept], true), code(&[&kept, &broken], true)], [0, 0, 1]);
        assert_eq!([code(&[&kept, &open], true), code(&[&kept], false)], [3, 3]);
        assert_eq!(code(&[&open, &broken], false), 1);
    }
}
