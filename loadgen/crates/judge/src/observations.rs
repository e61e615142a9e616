//! What was seen in a run.

use std::collections::BTreeMap;

use loadgen_record::{
    Event, EventKind, MachineSample,
    evidence::Evidence,
    excused::Excused,
    interruption::Interruption,
    problems::NodeProblem,
    properties::Property,
    trials::{TrialRecord, Unsteady},
};
use loadgen_scenario::Scenario;

use crate::{Finding, Member};

/// The rules that apply. A run keeps those of the release that recorded it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Edition {
    /// Checks and limits.
    Checks,
    /// Nodes must also start again.
    Restarts,
    /// All of them.
    Current,
}

/// A fault that was injected.
#[derive(Debug, Clone)]
pub struct InjectedFault {
    /// Its number in the scenario.
    pub index: usize,
    /// When it was requested, s.
    pub asked_s: f64,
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

/// The facts of a run. A caller that knows fewer of them gets fewer findings.
pub struct Observations<'a> {
    /// The rules that apply.
    pub edition: Edition,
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
    /// All that did not work after the last trial, or after the last heal of a run without trials.
    pub unsteady: Vec<Unsteady>,
    /// Of the requests that timed out then, those that were prompt just before the trial.
    pub prompt_before: Vec<String>,
    /// The user's own rules.
    pub properties: &'a [Property],
    /// The gist of the panic with which some lines of a log begin.
    pub panic_in: fn(&str) -> Option<String>,
    /// The exits and errors for which there was an excuse.
    pub excused: &'a [Excused],
    /// The samples of the machine.
    pub machine: &'a [MachineSample],
    /// What checkers, limits and the analysis of the load have found.
    pub measured: Vec<Finding>,
}

impl<'a> Observations<'a> {
    /// A complete run with these faults, in which nothing else was seen.
    pub fn new(scenario: &'a Scenario, events: &'a [Event], evidence: &'a Evidence) -> Self {
        let mut faults: Vec<InjectedFault> = Vec::new();
        for event in events.iter().filter(|event| event.event == EventKind::Fault) {
            if let Some(index) = event.fault.filter(|index| faults.iter().all(|one| one.index != *index)) {
                let name = format!("{} of {}", event.detail, evidence.name(event.node));
                faults.push(InjectedFault { index, asked_s: event.invoked_s, name });
            }
        }
        Self {
            edition: Edition::Current,
            scenario,
            is_complete: true,
            interrupted: None,
            interruptions: Vec::new(),
            end_s: scenario.load.length().as_secs_f64(),
            has_requests: true,
            events,
            faults,
            evidence,
            problems: Vec::new(),
            last_words: BTreeMap::new(),
            trials: &[],
            unsteady: Vec::new(),
            prompt_before: Vec::new(),
            properties: &[],
            panic_in: |_| None,
            excused: &[],
            machine: &[],
            measured: Vec::new(),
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
