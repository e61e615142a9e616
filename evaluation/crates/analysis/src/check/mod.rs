//! Checks the recorded history against the final state of every node. One file for each checker.
//!
//! A checker never guesses. If it can prove an error, it fails, and names the users, images and numbers. If it could
//! not see
//! everything (a node that did not answer, a history that was cut off), it is inconclusive.

mod anomalies;
mod consistency;
mod converged;
mod histories;
mod inbox;
mod left;
mod linearizable;
mod lists;
mod models;
mod no_lost_ack;
mod one_leader_a_term;
mod part;
mod quota;
mod refusals;
mod sessions;
mod spans;
mod stale_reads;
mod stories;
mod transfers;
mod wgl;

use std::sync::OnceLock;

use loadgen_record::{
    Event, Manifest, NodeReadback, NodeSample, Readback,
    read::{History, RunDirectory, parallel},
};
use loadgen_scenario::{HistoryCheck, OperationKind, workload::Workload};

use self::histories::Histories;
pub use self::{
    anomalies::{Located, anomalies},
    consistency::{diagnosed, drawings},
};

/// How many counter-examples are described. Further ones are only counted.
const MAX_EXAMPLES: usize = 10;

/// The status of a check that examined nothing.
const NOT_EXERCISED: &str = "not exercised";

/// One check. Its file defines it.
struct Checker {
    /// The numbers of the invariants that it checks.
    invariants: &'static [u8],
    /// What a violation means, for the first line of the summary.
    symptom: &'static str,
    /// The property that it checks, in one sentence for readers of the report.
    promise: &'static str,
    examine: fn(&Evidence<'_>) -> Examined,
}

macro_rules! checkers {
    ($($(#[$about:meta])* $check:ident $name:ident;)*) => {
        /// The checker of each check, in the order of [`HistoryCheck::KNOWN`]. It is in the module with the name of the
        /// check.
        static CHECKERS: [Checker; HistoryCheck::KNOWN.len()] = [$($name::CHECKER),*];
    };
}
loadgen_scenario::history_checks!(checkers);

/// What a check found, and how much it examined.
#[derive(Debug)]
struct Examined {
    result: CheckResult,
    operations: u64,
    effort: Option<String>,
}

impl Examined {
    /// Inconclusive, because nothing could be examined.
    fn nothing_seen(reason: String) -> Self {
        let effort = Some("nothing".to_owned());
        Self { result: CheckResult::Inconclusive { reason }, operations: 0, effort }
    }

    /// A pass, because the run did nothing that this check examines. `why` gives the reason.
    fn nothing_to_examine(why: &str) -> Self {
        Self { result: CheckResult::Pass, operations: 0, effort: Some(format!("nothing: {why}")) }
    }
}

/// What a checker found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CheckReport {
    /// The check that gave this result.
    pub check: HistoryCheck,
    /// Whether the scenario asks for this check. If not, an inconclusive result does not affect the verdict. A
    /// violation always does.
    pub required: bool,
    /// Whether the history passes, with violations or the reason for a doubt.
    pub result: CheckResult,
    /// How many operations it examined.
    pub operations: u64,
    /// What it examined, in words, if the number alone does not say enough.
    pub effort: Option<String>,
}

impl CheckReport {
    /// Whether it found nothing wrong only because there was nothing to examine.
    pub fn is_idle(&self) -> bool {
        self.operations == 0 && self.result == CheckResult::Pass
    }

    /// What a failure of this check means, in a few words.
    pub fn symptom(&self) -> &'static str {
        checker(self.check).symptom
    }

    /// The result for people: `pass`, `fail`, `inconclusive` or `not exercised`.
    pub fn status(&self) -> &'static str {
        if self.is_idle() { NOT_EXERCISED } else { self.result.name() }
    }
}

/// The outcome of a check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CheckResult {
    /// Everything that was examined is correct.
    Pass,
    /// Something that was examined is wrong.
    Fail {
        /// The number of violations.
        violations: u64,
        /// The first of them, in words.
        examples: Vec<String>,
    },
    /// Not everything could be examined, but everything that was is correct.
    Inconclusive {
        /// What could not be examined, and why.
        reason: String,
    },
}

impl CheckResult {
    /// `pass`, `fail` or `inconclusive`.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Pass => "pass",
            Self::Fail { .. } => "fail",
            Self::Inconclusive { .. } => "inconclusive",
        }
    }
}

/// The property that a check examines, in one sentence for readers of the report.
pub fn promise(check: HistoryCheck) -> &'static str {
    checker(check).promise
}

/// The numbers of the system's invariants that a check examines.
pub fn invariants(check: HistoryCheck) -> &'static [u8] {
    checker(check).invariants
}

fn checker(check: HistoryCheck) -> &'static Checker {
    &CHECKERS[check as usize]
}

/// Runs every checker of Veil's directory; for a custom system, those that the scenario asks for.
pub fn run_all(run: &RunDirectory) -> Vec<CheckReport> {
    let evidence = Evidence {
        history: &run.history,
        whole: run.history_flaw.is_none() && !is_cut_off(&run.manifest),
        own: run.manifest.driver != Manifest::EXISTING,
        inboxes: run.scenario.system().has_inboxes,
        stories: run.scenario.load.sends(OperationKind::Story),
        nodes: &run.node_ids(),
        readback: run.readback.as_ref(),
        events: &run.events,
        samples: &run.nodes,
        histories: OnceLock::new(),
        workload: run.scenario.cluster.workload().copied(),
    };
    let checks = match evidence.workload {
        Some(_) => run.scenario.pass.history.clone(),
        None => in_order_of_beginning().to_vec(),
    };
    let mut reports = parallel::map(&checks, |&check| {
        let Examined { result, operations, effort } = (checker(check).examine)(&evidence);
        let required = run.scenario.pass.history.contains(&check);
        let mut report = CheckReport { check, required, result, operations, effort };
        // A scenario without a list of checks has all of them, and that is also how it is recorded.
        let is_named = required && run.scenario.pass.history.len() < HistoryCheck::ALL.len();
        if is_named && report.is_idle() {
            let reason = "the scenario asks for it, but the run gave it nothing to examine".to_owned();
            report.result = CheckResult::Inconclusive { reason };
        }
        report
    });
    reports.sort_by_key(|report| report.check);
    reports
}

/// The order in which checks are begun. `linearizable` comes first, because it takes longest. It sorts the history by object,
/// for which most others have to wait, but not `transfers`.
fn in_order_of_beginning() -> [HistoryCheck; HistoryCheck::ALL.len()] {
    let mut order = HistoryCheck::ALL;
    order.sort_by_key(|check| match check {
        HistoryCheck::Linearizable => 0,
        HistoryCheck::Transfers => 1,
        _ => 2,
    });
    order
}

/// Whether requests may be missing from the recordings. A run that was ended early has still recorded all its requests.
fn is_cut_off(manifest: &Manifest) -> bool {
    let recorded = manifest.history.as_ref().and_then(|history| history.cut_off);
    recorded.unwrap_or(!manifest.complete)
}

/// What checkers look at.
struct Evidence<'a> {
    history: &'a History,
    /// Whether the history is complete. If not, operations may have taken place that it does not contain.
    whole: bool,
    /// Whether the run started the cluster itself. If so, the directory was empty before, and nobody else wrote to it.
    own: bool,
    /// Whether users have inboxes. In other systems than Veil, they have none.
    inboxes: bool,
    /// Whether the scenario contains stories of two users and an image.
    stories: bool,
    /// Every node of the cluster.
    nodes: &'a [u64],
    readback: Option<&'a Readback>,
    events: &'a [Event],
    samples: &'a [NodeSample],
    /// The history, sorted by object. Built once, when a checker first needs it.
    histories: OnceLock<Histories<'a>>,
    /// The workload of a custom system.
    workload: Option<Workload>,
}

impl<'a> Evidence<'a> {
    /// The history, sorted by object.
    fn histories(&self) -> &Histories<'a> {
        self.histories.get_or_init(|| Histories::of(self))
    }

    /// The nodes that answered.
    fn answered(&self) -> &'a [NodeReadback] {
        self.readback.map_or(&[], |r| &r.nodes)
    }

    /// Examines each node. Usually, all have the same state, which is then examined only once.
    fn examine_nodes(
        &self,
        violations: &mut Violations,
        mut examine: impl FnMut(&'a NodeReadback, &mut Violations),
    ) {
        let mut right: Vec<&NodeReadback> = Vec::new();
        for node in self.answered() {
            if right.iter().any(|other| holds_the_same(other, node)) {
                continue;
            }
            let before = violations.count;
            examine(node, violations);
            if violations.count == before {
                right.push(node);
            }
        }
    }

    /// What could not be seen, if anything.
    fn blind_spot(&self) -> Option<String> {
        let Some(readback) = self.readback else {
            return Some("the nodes were not read back".to_owned());
        };
        if readback.needs_operator() {
            return Some(Readback::OPERATORS_ONLY.to_owned());
        }
        let mut reasons: Vec<String> =
            readback.silent.iter().map(|(node, why)| format!("n{node} did not answer: {why}")).collect();
        for node in self.nodes {
            let known = readback.nodes.iter().any(|n| n.node == *node)
                || readback.silent.iter().any(|(n, _)| n == node);
            if !known {
                reasons.push(format!("n{node} was not read back"));
            }
        }
        if readback.nodes.is_empty() && reasons.is_empty() {
            reasons.push("no node was read back".to_owned());
        }
        (!reasons.is_empty()).then(|| reasons.join("; "))
    }

    /// Why an incomplete history makes a check inconclusive. `None` if the history is complete.
    fn cut_off(&self) -> Option<String> {
        (!self.whole).then(|| "the history is incomplete: it may lack requests".to_owned())
    }
}

/// Whether two nodes had the same final state, at any log index.
fn holds_the_same(one: &NodeReadback, other: &NodeReadback) -> bool {
    one.users == other.users && one.images == other.images && one.social == other.social
}

/// Collects counter-examples.
#[derive(Debug, Default)]
struct Violations {
    count: u64,
    examples: Vec<String>,
}

impl Violations {
    fn add(&mut self, describe: impl FnOnce() -> String) {
        self.count += 1;
        if self.examples.len() < MAX_EXAMPLES {
            self.examples.push(describe());
        }
    }

    /// A violation counts even if not everything could be examined. Without violations, a blind spot makes the result
    /// inconclusive.
    fn conclude(self, blind_spot: Option<String>) -> CheckResult {
        match (self.count, blind_spot) {
            (0, None) => CheckResult::Pass,
            (0, Some(reason)) => CheckResult::Inconclusive { reason },
            (violations, _) => CheckResult::Fail { violations, examples: self.examples },
        }
    }
}

#[cfg(test)]
mod tests;
