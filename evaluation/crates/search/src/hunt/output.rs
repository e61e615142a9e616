//! Writes the files of a finding, and prints the result of a command.

use std::{
    collections::BTreeMap,
    fmt::Display,
    path::{Path, PathBuf},
    process::ExitCode,
};

use crate::batch::LEAST;
use evaluation_analysis::verdict::Verdict;
use evaluation_report::{
    Folder, Made, ci, make_about, summary_json,
    terminal::{self, Detail},
};
use loadgen_console as console;
use loadgen_record::read::escape;
use loadgen_scenario::{HuntSettings, Reproduces, Scenario};
use serde::Serialize;
use serde_json::json;

use crate::hunt::{
    args::CommonArgs,
    error::Result,
    findings::{Entry, Findings, Reproduction, Smallest},
    trial::describe,
};

/// Writes the scenario of the finding with this index into its run directory.
pub(crate) fn save(
    findings: &mut Findings,
    index: usize,
    folder: PathBuf,
    scenario: &Scenario,
    shrunk_from: usize,
    reproduction: Reproduction,
) -> Result<()> {
    let entry = &mut findings.all[index];
    let Reproduction { failed, runs } = reproduction;
    let (request, probe) = entry.probe.as_ref().map(|one| (one.request.clone(), one.probe.clone())).unzip();
    let finding = Some(Reproduces { signature: entry.signature.clone(), failed, runs, request, probe });
    let hunt = HuntSettings { finding, accept: findings.accept.clone(), ..HuntSettings::default() };
    let text = format!(
        "# Found by `evaluation hunt`. `evaluation replay {LEAST}` repeats it.\n{}\n{}",
        scenario.to_redacted_toml(),
        toml::to_string(&BTreeMap::from([("hunt", hunt)]))?
    );
    Folder::open(&folder)?.put(LEAST, text.as_bytes())?;
    let faults = scenario.faults.iter().map(|fault| describe(fault, &scenario.cluster));
    let faults = faults.chain(entry.probe.iter().map(|one| one.probe.clone())).collect();
    entry.smallest = Some(Smallest { scenario: folder.join(LEAST), faults, shrunk_from, reproduction });
    entry.folder = Some(folder);
    Ok(())
}

/// Makes the report of a finding's run.
pub(crate) fn report(entry: &Entry) -> Result<()> {
    Ok(entry.folder.iter().try_for_each(|folder| make_about(folder, Some(&entry.signature)).map(drop))?)
}

/// The result of a hunt or a replay.
pub(crate) struct Conclusion<'a> {
    pub(crate) verdict: Verdict,
    /// Why it is no pass.
    pub(crate) reason: Option<String>,
    /// What a pass means.
    pub(crate) success: String,
    /// The run directory and the signature of the first failure.
    pub(crate) failure: Option<(&'a Path, &'a str)>,
    /// If there are any, they take the place of the failing run's summary, except in JSON.
    pub(crate) cases: Vec<ci::Case>,
}

impl Conclusion<'_> {
    /// Makes the report of the failing run, and prints the result. `own` follows it, in JSON under `key`.
    pub(crate) fn print(
        self,
        args: &CommonArgs,
        (key, own): (&str, &(impl Serialize + Display)),
        detail: Detail,
    ) -> Result<ExitCode> {
        let Self { verdict, reason, success, failure, cases } = self;
        let mut text = format!("{}: {}\n", verdict.name(), escape::line(reason.as_ref().unwrap_or(&success)));
        let mut json = json!({ "verdict": verdict.name(), "reasons": reason.as_slice() });
        let mut suite =
            ci::Suite { name: args.run.name(), verdict: ci::Outcome::of(verdict, reason.as_slice()), cases };
        if let Some((folder, signature)) = failure.filter(|_| args.json || suite.cases.is_empty()) {
            let Made { run, assessment, html } = make_about(folder, Some(signature))?;
            json = serde_json::from_str(&summary_json(&run, &assessment))?;
            if suite.cases.is_empty() {
                text = terminal::render(&run, &assessment, &html, detail);
                suite = ci::of_run(&run, &assessment);
            }
        }
        ci::tell(&[suite], args.junit.as_deref(), args.run.file())?;
        if args.json {
            json[key] = serde_json::to_value(own)?;
            console::print(&escape::json(&format!("{json:#}\n")))?;
        } else {
            console::print(&terminal::coloured(format!("{text}\n{own}"), verdict))?;
        }
        Ok(verdict.into())
    }
}
