//! Pass, fail or inconclusive, and why.

use std::process::ExitCode;

use crate::{Finding, Kind, Rule};

/// The exit code for bad usage, a bad scenario, or a run directory that cannot be read.
pub const EXIT_UNUSABLE: u8 = 2;

/// The verdict about a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// All checks and limits hold.
    Pass,
    /// A check or limit does not hold.
    Fail,
    /// Nothing is known to fail, but the run does not prove enough.
    Inconclusive,
}

impl Verdict {
    /// A failure outweighs what is open.
    pub fn of(has_failure: bool, is_open: bool) -> Self {
        match (has_failure, is_open) {
            (true, _) => Self::Fail,
            (false, true) => Self::Inconclusive,
            (false, false) => Self::Pass,
        }
    }

    /// The name used in files: `pass`, `fail`, `inconclusive`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Pass => "pass",
            Self::Fail => "fail",
            Self::Inconclusive => "inconclusive",
        }
    }

    /// The exit code that tells scripts: 0, 1, 3.
    pub fn exit_code(self) -> u8 {
        match self {
            Self::Pass => 0,
            Self::Fail => 1,
            Self::Inconclusive => 3,
        }
    }
}

impl From<Verdict> for ExitCode {
    fn from(verdict: Verdict) -> Self {
        verdict.exit_code().into()
    }
}

/// A verdict with its reasons.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Judgement {
    /// Whether the run passes.
    pub verdict: Verdict,
    /// Why it is not a pass, most serious first; empty for a pass.
    pub reasons: Vec<String>,
}

/// The verdict: a run with a failure fails, one with any other finding is inconclusive, and one without passes.
pub fn judge(findings: &[Finding]) -> Judgement {
    let verdict = Verdict::of(findings.iter().any(Finding::is_failure), !findings.is_empty());
    let distinct =
        findings.iter().enumerate().filter(|(place, finding)| !is_covered(finding, &findings[..*place]));
    Judgement { verdict, reasons: distinct.map(|(_, finding)| finding.reason()).collect() }
}

/// A check is one reason, however many anomalies it has found, and so are all checks that lack the same.
fn is_covered(finding: &Finding, earlier: &[Finding]) -> bool {
    matches!(finding.rule, Rule::Check(_))
        && earlier.iter().any(|other| match finding.kind {
            Kind::Undecided => other.kind == Kind::Undecided && other.evidence == finding.evidence,
            _ => other.rule == finding.rule,
        })
}

impl Finding {
    /// The verdict of a run that has only this finding.
    pub fn verdict(&self) -> Verdict {
        Verdict::of(self.is_failure(), true)
    }
}
