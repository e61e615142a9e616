//! One run, with a bug or without. It runs in a child process, so that its clients and nodes have the bug, but this
//! process does not.

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use evaluation_analysis::findings::Rule;
use loadgen_record::read::escape;
use serde::Deserialize;
use veil_types::mutant::{Mutant, VARIABLE};

use super::{Fate, Finding, MutantsArgs, Scene, Witness};
use crate::{
    child::{Interrupts, this_program},
    simulate::SeedResult,
};

/// The scenario's file in the source tree of this program, so that it can be changed without a new build.
pub(super) fn file(scene: Scene) -> PathBuf {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../loadgen/scenarios/mutants");
    folder.join(scene.name()).with_extension("toml")
}

/// The default number of simulations.
const SIMULATED: u64 = 40;

/// Runs a scenario, and returns what its report says about the bug. Each bug has a folder for its runs.
pub(super) fn of(
    scene: Scene,
    mutant: Option<Mutant>,
    args: &MutantsArgs,
    interrupts: &Interrupts,
) -> anyhow::Result<Fate> {
    let out = match mutant {
        Some(mutant) => args.out.join(mutant.name()),
        None => args.out.join(format!("control-{}", scene.name())),
    };
    let seeds = args.simulations.or(scene.is_simulated().then_some(SIMULATED));
    let mut command = this_program();
    command.arg("--quiet").arg(if seeds.is_some() { "simulate" } else { "run" });
    command.arg(file(scene)).arg("--json").arg("--output").arg(&out);
    match mutant {
        Some(mutant) => command.env(VARIABLE, mutant.name()),
        None => command.env_remove(VARIABLE),
    };
    if let Some(seeds) = seeds {
        command.args(["--all", "--seeds", &format!("1..{seeds}")]);
        command.args(scene.checks_liveness().then_some("--liveness"));
        return Ok(interrupts.run(command)?.result::<Seeds>().context("there is no result")?.fate());
    }
    Ok(match interrupts.run(command)?.result::<Summary>() {
        Ok(summary) => summary.fate(),
        Err(error) => Fate::Inconclusive { reason: escape::line(&format!("there is no report: {error}")) },
    })
}

/// What `evaluation simulate` prints.
#[derive(Debug, Deserialize)]
struct Seeds {
    seeds: usize,
    broken: usize,
    by_checks: u64,
    #[serde(default)]
    interrupted: bool,
    first: Option<SeedResult>,
}

impl Seeds {
    fn fate(self) -> Fate {
        if self.interrupted {
            return Fate::Inconclusive {
                reason: format!("the simulated runs were interrupted after {}", self.seeds),
            };
        }
        let Some(SeedResult { seed, findings, .. }) = self.first else { return Fate::Survived };
        let count = Finding {
            witness: Witness::Simulated,
            by: format!("{} of {} runs", self.broken, self.seeds),
            violations: self.by_checks,
            example: format!("seed {seed}"),
        };
        let findings = findings.into_iter().map(|finding| Finding {
            witness: if finding.is_of_run() { Witness::Node } else { Witness::Check },
            by: finding.by,
            violations: finding.violations,
            example: finding.example,
        });
        let mut findings: Vec<_> = findings.chain([count]).collect();
        // A run can fail in several ways.
        findings.dedup_by(|later, earlier| later.by == earlier.by);
        match findings.iter().any(|finding| finding.witness == Witness::Check) {
            true => Fate::Found { findings },
            false => Fate::Noticed { findings },
        }
    }
}

/// The parts of `summary.json` that are needed here.
#[derive(Debug, Deserialize)]
struct Summary {
    verdict: String,
    reasons: Vec<String>,
    checks: Vec<Check>,
    limits: Vec<Limit>,
    findings: Vec<RunFinding>,
}

#[derive(Debug, Deserialize)]
struct RunFinding {
    rule: String,
    text: String,
}

#[derive(Debug, Deserialize)]
struct Check {
    name: String,
    result: String,
    violations: u64,
    details: Vec<String>,
}

#[derive(Debug, Deserialize)]
struct Limit {
    text: String,
    holds: bool,
    undecided: bool,
    shown: String,
}

impl Summary {
    /// The result for the bug.
    fn fate(self) -> Fate {
        let checks = self.checks.into_iter().filter(|check| check.result == "fail").map(|check| Finding {
            witness: Witness::Check,
            by: check.name,
            violations: check.violations,
            example: check.details.into_iter().next().unwrap_or_default(),
        });
        let limits = self.limits.into_iter().filter(|limit| !limit.holds && !limit.undecided);
        let limits = limits.map(|limit| Finding {
            witness: Witness::Limit,
            by: limit.text,
            violations: 0,
            example: limit.shown,
        });
        let crash = self
            .findings
            .into_iter()
            .find(|finding| [Rule::NoCrash, Rule::Restarts].iter().any(|rule| rule.name() == finding.rule));
        let crash = crash.map(|crash| Finding {
            witness: Witness::Node,
            by: "node crashed".to_owned(),
            violations: 0,
            example: escape::line(&crash.text),
        });
        let findings: Vec<Finding> = checks.chain(limits).chain(crash).collect();
        match self.verdict.as_str() {
            _ if findings.iter().any(|finding| finding.witness == Witness::Check) => Fate::Found { findings },
            _ if !findings.is_empty() => Fate::Noticed { findings },
            "pass" => Fate::Survived,
            _ => Fate::Inconclusive { reason: self.reasons.join("; ") },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn summary(verdict: &str, check: &str, holds: bool, undecided: bool) -> Summary {
        let text = format!(
            r#"{{
                "run": "load-1", "verdict": "{verdict}", "reasons": ["so it is"], "more": 1,
                "findings": [{{ "kind": "undecided", "text": "no node has panicked" }}],
                "checks": [{{ "name": "quota", "result": "{check}", "violations": 2, "details": ["one", "two"] }}],
                "limits": [{{ "text": "recovered", "holds": {holds}, "undecided": {undecided}, "shown": "0 of 1" }}]
            }}"#
        );
        serde_json::from_str(&text).unwrap()
    }

    fn crashed(mut summary: Summary) -> Summary {
        summary.findings.push(RunFinding { rule: "no_crash".to_owned(), text: "panicked".to_owned() });
        summary
    }

    #[test]
    fn simulations_are_counted_and_those_that_no_check_has_found_are_merely_noticed() {
        let seeds = |by_checks: u64, by: &str| {
            let text = format!(
                r#"{{
                    "seeds": 40, "seconds": 21.5, "broken": 3, "by_checks": {by_checks},
                    "first": {{
                        "seed": 7, "history": "aa", "operations": 900, "faults": 4,
                        "findings": [{{ "by": "{by}", "violations": 2, "example": "one" }}]
                    }}
                }}"#
            );
            serde_json::from_str::<Seeds>(&text).unwrap().fate()
        };
        let Fate::Found { findings } = seeds(2, "quota") else { panic!("not found") };
        let found: Vec<_> =
            findings.iter().map(|f| (f.by.as_str(), f.violations, f.example.as_str())).collect();
        assert_eq!(found, [("quota", 2, "one"), ("3 of 40 runs", 2, "seed 7")]);
        assert!(matches!(seeds(0, "run"), Fate::Noticed { .. }));
        let none = serde_json::from_str::<Seeds>(r#"{ "seeds": 40, "broken": 0, "by_checks": 0 }"#).unwrap();
        assert_eq!(none.fate(), Fate::Survived);
        let interrupted = r#"{ "seeds": 2, "broken": 0, "by_checks": 0, "interrupted": true }"#;
        assert!(matches!(
            serde_json::from_str::<Seeds>(interrupted).unwrap().fate(),
            Fate::Inconclusive { .. }
        ));
    }

    #[test]
    fn a_limit_that_fails_alone_finds_no_bug() {
        for (fate, witness) in [
            (summary("fail", "pass", false, false).fate(), Witness::Limit),
            (crashed(summary("fail", "pass", true, false)).fate(), Witness::Node),
        ] {
            let Fate::Noticed { findings } = fate else { panic!("{fate:?}") };
            assert_eq!(findings.iter().map(|finding| finding.witness).collect::<Vec<_>>(), [witness]);
        }
    }

    #[test]
    fn a_bug_is_found_by_what_failed_and_by_nothing_that_was_not_seen() {
        let Fate::Found { findings } = crashed(summary("fail", "fail", false, false)).fate() else {
            panic!("not found")
        };
        let found: Vec<_> =
            findings.iter().map(|f| (f.by.as_str(), f.violations, f.example.as_str())).collect();
        let expected = [("quota", 2, "one"), ("recovered", 0, "0 of 1"), ("node crashed", 0, "panicked")];
        assert_eq!(found, expected);
        assert_eq!(summary("pass", "pass", true, false).fate(), Fate::Survived);
        let unseen = summary("inconclusive", "inconclusive", false, true).fate();
        assert_eq!(unseen, Fate::Inconclusive { reason: "so it is".to_owned() });
    }
}
