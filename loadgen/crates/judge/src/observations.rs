//! What was seen in a run.

use std::collections::BTreeMap;

use loadgen_record::{
    Event, EventKind, MachineSample, Operation,
    evidence::Evidence,
    excused::Excused,
    interruption::Interruption,
    limit::{LimitReport, Stalls},
    problems::NodeProblem,
    properties::Property,
    read::RunDirectory,
    table::Rows,
    trials::{TrialRecord, Unsteady},
};
use loadgen_scenario::{HistoryCheck, OperationId, Scenario};

use crate::{Finding, Member};

/// A control that was asked for: its recording and its findings, or why it could not be made.
pub type Control<'a> = Result<(&'a RunDirectory, Vec<Finding>), &'a str>;

/// A fault that was injected.
#[derive(Debug, Clone)]
pub struct InjectedFault {
    /// Its number in the scenario.
    pub index: usize,
    /// When it was requested, s.
    pub asked_s: f64,
    /// When it was healed, s.
    pub healed_s: Option<f64>,
    /// `kill of n1`.
    pub name: String,
}

/// What a member logged when it exited.
#[derive(Debug, Clone)]
pub struct LastWords {
    /// The exception, panic or fatal error.
    pub text: String,
    /// The same without numbers and paths.
    pub gist: String,
    /// When it was logged, s.
    pub at_s: f64,
}

/// What a checker has found wrong with the history.
#[derive(Debug, Clone)]
pub struct Violation {
    /// The checker.
    pub check: HistoryCheck,
    /// The name of the anomaly, if it tells several apart.
    pub anomaly: Option<&'static str>,
    /// How many violations it has counted in all.
    pub count: u64,
    /// The members that gave the wrong answers, as far as they are known.
    pub members: Vec<Member>,
    /// When they did, s.
    pub span_s: Option<(f64, f64)>,
    /// The number of the nearest fault.
    pub fault: Option<usize>,
    /// Counter-examples.
    pub evidence: Vec<String>,
    /// It in a sentence.
    pub text: String,
    /// It in one line.
    pub title: Option<String>,
}

/// A time after the warm-up in which almost no request succeeded.
#[derive(Debug, Clone, Copy)]
pub struct Silence {
    /// The kind of request; `None` for all together.
    pub operation: Option<OperationId>,
    /// When it began and ended, s.
    pub span_s: (f64, f64),
    /// The lower quartile of the latencies of such requests, s.
    pub usual_s: f64,
}

impl Silence {
    /// The resolution of its times, s.
    pub const SLOT_S: f64 = 0.5;
}

/// The requests of one kind that have failed in the same way.
#[derive(Debug, Clone, Copy)]
pub struct Errors<'a> {
    /// Their kind.
    pub operation: OperationId,
    /// What their errors have in common.
    pub message: &'a str,
    /// One of those, word for word.
    pub example: &'a str,
    /// How many there were.
    pub count: u64,
    /// When the first and the last ended, s.
    pub span_s: (f64, f64),
}

/// A steady growth of a node's file descriptors.
#[derive(Debug, Clone)]
pub struct Leak {
    /// The ID of the node.
    pub node: u64,
    /// When it was first and last measured, s.
    pub span_s: (f64, f64),
    /// The growth in words.
    pub text: String,
}

/// The facts of a run. A caller that knows fewer of them gets fewer findings.
pub struct Observations<'a> {
    /// What was to happen.
    pub scenario: &'a Scenario,
    /// Whether it all did.
    pub is_complete: bool,
    /// If not, why, in words.
    pub interrupted: Option<&'a str>,
    /// The same as data, the likely cause first.
    pub interruptions: Vec<Interruption>,
    /// When the load ended, s.
    pub end_s: f64,
    /// Whether the run recorded how long its history is. If not, a missing part cannot be noticed.
    pub has_history_size: bool,
    /// Whether the load had a request.
    pub has_requests: bool,
    /// Faults, heals and elections.
    pub events: &'a [Event],
    /// The faults, in order of time.
    pub faults: Vec<InjectedFault>,
    /// What each did.
    pub evidence: &'a Evidence,
    /// The members that crashed, or were not back after the last heal.
    pub problems: Vec<NodeProblem>,
    /// Why they exited, by their IDs.
    pub last_words: BTreeMap<u64, LastWords>,
    /// The start and the trials.
    pub trials: &'a [TrialRecord],
    /// All that did not work after the last trial.
    pub unsteady: Vec<Unsteady>,
    /// The user's own rules.
    pub properties: &'a [Property],
    /// The gist of the panic with which some lines of a log begin.
    pub panic_in: fn(&str) -> Option<String>,
    /// The exits and errors for which there was an excuse.
    pub excused: &'a [Excused],
    /// The samples of the machine.
    pub machine: &'a [MachineSample],
    /// Its stalls.
    pub stalls: Stalls,
    /// For how long the run itself stood still at most, s.
    pub stood_still_s: f64,
    /// The requests of the load, in order of their due times.
    pub operations: Rows<'a, Operation>,
    /// Their errors, the most frequent first.
    pub errors: Vec<Errors<'a>>,
    /// When they got almost no answer.
    pub silences: Vec<Silence>,
    /// The fault after which they were never answered again, and when it took effect, s.
    pub unrecovered: Option<(usize, f64)>,
    /// What the checkers have found.
    pub violations: Vec<Violation>,
    /// The required checks that could not see everything, and why.
    pub open_checks: Vec<(HistoryCheck, &'a str)>,
    /// The limits, written and implied.
    pub limits: &'a [LimitReport],
    /// The texts of those for which no request was due.
    pub unasked_limits: Vec<&'a str>,
    /// The leaks.
    pub leaks: Vec<Leak>,
    /// The control, if one was asked for.
    pub control: Option<Control<'a>>,
}

impl<'a> Observations<'a> {
    /// A complete run with these faults, in which nothing else was seen.
    pub fn new(scenario: &'a Scenario, events: &'a [Event], evidence: &'a Evidence) -> Self {
        let mut faults: Vec<InjectedFault> = Vec::new();
        for event in events.iter().filter(|event| event.event == EventKind::Fault) {
            if let Some(index) = event.fault.filter(|index| faults.iter().all(|one| one.index != *index)) {
                let name = format!("{} of {}", event.detail, evidence.name(event.node));
                let heals =
                    events.iter().filter(|one| one.event == EventKind::Heal && one.fault == event.fault);
                let healed_s = heals.map(|heal| heal.completed_s).reduce(f64::max);
                faults.push(InjectedFault { index, asked_s: event.invoked_s, healed_s, name });
            }
        }
        Self {
            scenario,
            is_complete: true,
            interrupted: None,
            interruptions: Vec::new(),
            end_s: scenario.load.length().as_secs_f64(),
            has_history_size: true,
            has_requests: true,
            events,
            faults,
            evidence,
            problems: Vec::new(),
            last_words: BTreeMap::new(),
            trials: &[],
            unsteady: Vec::new(),

            properties: &[],
            panic_in: |_| None,
            excused: &[],
            machine: &[],
            stalls: Stalls::default(),
            stood_still_s: 0.0,
            operations: Rows::from(&[][..]),
            errors: Vec::new(),
            silences: Vec::new(),
            unrecovered: None,
            violations: Vec::new(),
            open_checks: Vec::new(),
            limits: &[],
            unasked_limits: Vec::new(),
            leaks: Vec::new(),
            control: None,
        }
    }

    pub(crate) fn member(&self, id: u64) -> Member {
        let mut own = self.interruptions.iter().filter(|one| one.member == Some(id));
        Member { id, name: own.find_map(|one| one.service.clone()).unwrap_or_else(|| self.evidence.name(id)) }
    }

    /// What sentences call a member.
    pub(crate) fn label(&self, id: u64) -> String {
        self.evidence.labels.get(&id).cloned().unwrap_or_else(|| self.member(id).name)
    }

    /// The number of the last fault that was requested by this time.
    pub(crate) fn fault_before(&self, at_s: f64) -> Option<usize> {
        self.faults.iter().rfind(|fault| fault.asked_s <= at_s).map(|fault| fault.index)
    }
}
