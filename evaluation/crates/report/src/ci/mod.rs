//! Output for CI systems beside the exit code: a JUnit file, and annotations for GitHub.

mod annotation;
mod junit;

use std::{
    ffi::OsString,
    fs::{self, File},
    io::Read as _,
    path::{Path, PathBuf},
};

use evaluation_analysis::{
    assessment::Assessment,
    check::CheckResult,
    findings::{Rule, Variant},
    limit::LimitReport,
    verdict::Verdict,
};
use loadgen_console as console;
use loadgen_record::{properties::Status, read::RunDirectory};

/// Several results that belong together.
#[derive(Debug, Clone, PartialEq)]
pub struct Suite {
    /// The name of the run or comparison.
    pub name: String,
    /// The verdict about all of them.
    pub verdict: Outcome,
    /// The results, one for each check and limit.
    pub cases: Vec<Case>,
}

/// The result of one check or limit.
#[derive(Debug, Clone, PartialEq)]
pub struct Case {
    /// The name of the check or limit.
    pub name: String,
    /// Whether it passed.
    pub outcome: Outcome,
}

/// The outcome of a test, with the reason if it is not a success.
#[derive(Debug, Clone, PartialEq)]
pub enum Outcome {
    /// The check or limit holds.
    Passed,
    /// It does not hold. Contains what was found.
    Failed(String),
    /// It could not be observed, but had to be.
    Undecided(String),
    /// It could not be observed, and did not have to be.
    Skipped(String),
}

impl Outcome {
    /// A verdict with its reasons.
    pub fn of(verdict: Verdict, reasons: &[String]) -> Self {
        match verdict {
            Verdict::Pass => Self::Passed,
            Verdict::Fail => Self::Failed(reasons.join("\n")),
            Verdict::Inconclusive => Self::Undecided(reasons.join("\n")),
        }
    }
}

/// A JUnit file that cannot be written.
#[derive(Debug, thiserror::Error)]
#[error("{path}: {source}")]
pub struct JunitError {
    path: PathBuf,
    source: std::io::Error,
}

/// Replaces the JUnit file, if it is requested, with one that says that there is no result yet. So a file that cannot be
/// written is noticed before a long run, and a command that is killed leaves no earlier result.
///
/// # Errors
/// When the file cannot be written.
pub fn ensure_writable(junit: Option<&Path>) -> Result<(), JunitError> {
    // A pipe or a terminal cannot be written twice.
    let Some(path) = junit.filter(|path| path.is_file() || path.is_dir() || !path.exists()) else {
        return Ok(());
    };
    write(path, &[without_result("the command did not finish: it was interrupted or killed")])
}

/// Tells a CI that the command has failed, for this reason.
pub fn tell_error(why: &str, junit: Option<&Path>) {
    // The reason may be that the file cannot be written.
    let _ = tell(&[without_result(why)], junit, None);
}

/// The file after `--junit` in a command line that cannot be parsed, if it exists.
pub fn earlier_junit(arguments: &[OsString]) -> Option<PathBuf> {
    let separate = arguments.windows(2).find(|pair| pair[0] == "--junit").map(|pair| PathBuf::from(&pair[1]));
    let joined =
        || arguments.iter().find_map(|one| one.to_str()?.strip_prefix("--junit=").map(PathBuf::from));
    separate.or_else(joined).filter(|path| path.is_file())
}

/// Whether a file is neither named like XML nor begins like it, such as a scenario that was named by mistake.
fn is_something_else(path: &Path) -> bool {
    let mut first = [0];
    let is_read = path.is_file() && File::open(path).and_then(|mut file| file.read_exact(&mut first)).is_ok();
    is_read && first != *b"<" && path.extension().is_some_and(|ending| ending != "xml")
}

fn without_result(why: &str) -> Suite {
    Suite { name: "evaluation".to_owned(), verdict: Outcome::Undecided(why.to_owned()), cases: Vec::new() }
}

fn write(path: &Path, suites: &[Suite]) -> Result<(), JunitError> {
    let written = match is_something_else(path) {
        true => Err(std::io::Error::other("it is not a JUnit file, and --junit would replace it")),
        false => fs::write(path, junit::render(suites)),
    };
    written.map_err(|source| JunitError { path: path.to_owned(), source })
}

/// Writes the JUnit file, if requested. On GitHub, each verdict except a pass also becomes an annotation of `about`, a
/// file in the repository.
///
/// # Errors
/// When the file cannot be written.
pub fn tell(suites: &[Suite], junit: Option<&Path>, about: Option<&Path>) -> Result<(), JunitError> {
    if std::env::var_os("GITHUB_ACTIONS").is_some_and(|value| value == "true") {
        // Standard output may be JSON. GitHub reads both.
        annotation::lines(suites, about).iter().for_each(console::aside);
    }
    junit.map_or(Ok(()), |path| write(path, suites))
}

/// Every check and limit of a run, and its verdict. The names are the same for every run of a scenario.
pub fn of_run(run: &RunDirectory, assessment: &Assessment) -> Suite {
    let checks = assessment.checks.iter().map(|check| {
        let outcome = match &check.result {
            CheckResult::Pass if check.is_idle() => Outcome::Skipped(crate::words::status(check).to_owned()),
            CheckResult::Pass => Outcome::Passed,
            CheckResult::Fail { violations, examples } => {
                let first = examples.first().map(String::as_str).unwrap_or_default();
                Outcome::Failed(format!("violations: {violations}. The first: {first}"))
            }
            CheckResult::Inconclusive { reason } if check.required => Outcome::Undecided(reason.clone()),
            CheckResult::Inconclusive { reason } => Outcome::Skipped(reason.clone()),
        };
        Case { name: format!("check {}", check.check.name()), outcome }
    });
    let limits = assessment.limits.iter().map(|LimitReport { text, implied, holds, shown, .. }| {
        let rule = Rule::Limit { text: text.clone(), implied: *implied };
        let outcome = match assessment.findings.iter().find(|finding| finding.rule == rule) {
            _ if *holds => Outcome::Passed,
            Some(finding) if finding.doubt.is_some() => Outcome::Undecided(finding.reason()),
            Some(finding) if !finding.is_failure() => Outcome::Undecided(shown.clone()),
            // Several implied limits may share a finding.
            _ => Outcome::Failed(format!("measured: {shown}")),
        };
        Case { name: format!("limit {text}"), outcome }
    });
    let properties = assessment.properties.iter().map(|property| {
        let rule = Rule::Property(property.source, property.kind);
        let variant = Some(Variant::Property(property.name.clone()));
        let outcome = match assessment.findings.iter().find(|one| one.rule == rule && one.variant == variant)
        {
            Some(finding) if finding.is_failure() => Outcome::Failed(crate::properties::example(property)),
            Some(finding) => Outcome::Undecided(finding.reason()),
            None if property.status() == Status::Pass => Outcome::Passed,
            None => Outcome::Skipped(property.status().label().to_owned()),
        };
        Case { name: format!("{} ({})", property.title(), property.kind.name()), outcome }
    });
    let judgement = &assessment.judgement;
    Suite {
        name: run.manifest.scenario.clone(),
        verdict: Outcome::of(judgement.verdict, &judgement.reasons),
        cases: checks.chain(properties).chain(limits).collect(),
    }
}

#[cfg(test)]
mod tests {
    use evaluation_analysis::assessment::assess;
    use evaluation_synthetic::SyntheticRun;
    use loadgen_record::Readback;

    use super::*;

    #[test]
    fn the_names_of_tests_depend_neither_on_the_time_of_a_run_nor_on_its_results() {
        let names = |run: &RunDirectory| {
            let suite = of_run(run, &assess(run));
            (suite.name, suite.cases.into_iter().map(|case| case.name).collect::<Vec<_>>())
        };
        let mut run = SyntheticRun::leader_kill().run();
        let first = names(&run);
        run.manifest.name = "leader-kill-20270101T000000".into();
        let silent = (1..=3).map(|node| (node, Readback::OPERATORS_ONLY.to_owned())).collect();
        run.readback = Some(Readback { nodes: Vec::new(), silent });
        run.events.truncate(1);
        assert_eq!(names(&run), first);
    }

    #[test]
    fn a_check_that_examined_nothing_has_not_passed() {
        let run = SyntheticRun::leader_kill().run();
        let cases = of_run(&run, &assess(&run)).cases;
        let sessions = cases.iter().find(|case| case.name == "check sessions").unwrap();
        assert_eq!(sessions.outcome, Outcome::Skipped("nothing to check".into()));
    }

    #[test]
    fn an_earlier_result_is_found_in_a_bad_command_line_and_nothing_else_is_replaced() {
        let folder = tempfile::tempdir().unwrap();
        let (xml, toml) = (folder.path().join("a.xml"), folder.path().join("a.toml"));
        ensure_writable(Some(&xml)).unwrap();
        fs::write(&toml, "version = 1").unwrap();
        let found =
            |arguments: &[&str]| earlier_junit(&arguments.iter().map(OsString::from).collect::<Vec<_>>());
        assert_eq!(found(&["run", "--junit", xml.to_str().unwrap()]), Some(xml.clone()));
        assert_eq!(found(&[&format!("--junit={}", xml.display())]), Some(xml));
        assert!(ensure_writable(Some(&toml)).is_err());
        tell_error("no", Some(&toml));
        assert_eq!(fs::read_to_string(&toml).unwrap(), "version = 1");
    }
}
