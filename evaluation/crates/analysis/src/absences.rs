//! What each request answers while each service of a project is away. This needs no rule, and fails nothing.

use std::{cmp::Reverse, collections::BTreeMap};

use loadgen_record::{
    Event, EventKind, MemberKind,
    quantity::thousands,
    read::{RunDirectory, escape},
};
use loadgen_scenario::{OutcomeKind, fault::Capability};
use serde::{Deserialize, Serialize};

/// How many different answers to a request are counted, and how many are shown.
const MAX_ANSWERS: (usize, usize) = (50, 4);

/// How often each answer came, by service and request.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Absences(BTreeMap<String, BTreeMap<String, BTreeMap<String, u64>>>);

impl Absences {
    /// Counts the requests that were due while a service was down, paused or cut off, and no other fault was active.
    pub fn of(run: &RunDirectory) -> Self {
        let of_kind = |kind| run.events.iter().filter(move |event| event.event == kind);
        let heals = BTreeMap::from_iter(of_kind(EventKind::Heal).map(|heal| ((heal.fault, heal.node), heal)));
        let faults: BTreeMap<usize, (&Event, &Event)> = of_kind(EventKind::Fault)
            .filter_map(|one| Some((one.fault?, (one, *heals.get(&(one.fault, one.node))?))))
            .collect();
        let mut all = Self::default();
        for (index, (fault, heal)) in
            faults.iter().filter(|(_, (fault, _))| MemberKind::of(fault.node) == MemberKind::Service)
        {
            let is_away = run.scenario.faults.get(*index).is_some_and(|one| {
                one.kind.properties().is_local_outage
                    && one.kind.capability() != Capability::Disk
                    && one.kind.name() != "ignore"
            });
            let active = faults
                .values()
                .filter(|(from, to)| from.invoked_s < heal.invoked_s && to.completed_s > fault.completed_s);
            let tenths = (fault.completed_s * 10.0).ceil() as i64..(heal.invoked_s * 10.0) as i64;
            if !is_away || active.count() > 1 || tenths.is_empty() {
                continue;
            }
            let service = run.member_name(fault.node);
            let due = run.rows().due_between(tenths.start as f64 / 10.0, tenths.end as f64 / 10.0);
            for request in due.iter().filter(|one| one.outcome == OutcomeKind::Ok) {
                let answer =
                    if request.done_s() < Some(heal.invoked_s) { "ok" } else { "ok once it was back" };
                all.add(&service, run.scenario.operation_name(request.kind), answer, 1);
            }
            for ((_, kind, error), count) in
                run.history.error_series.iter().filter(|(key, _)| tenths.contains(&key.0))
            {
                all.add(&service, run.scenario.operation_name(*kind), error, *count);
            }
        }
        all
    }

    /// Adds those of another run.
    pub fn merge(&mut self, other: &Self) {
        for (service, request, answers) in other.cells() {
            answers.iter().for_each(|(answer, count)| self.add(service, request, answer, *count));
        }
    }

    /// Service, request, and its most frequent answers.
    pub fn rows(&self) -> Vec<[String; 3]> {
        let rows = self.cells().map(|(service, request, answers)| {
            let mut answers = Vec::from_iter(answers);
            answers.sort_by_key(|(_, count)| Reverse(**count));
            let shown = answers.iter().take(MAX_ANSWERS.1);
            let shown =
                shown.map(|(answer, count)| format!("{} × {}", thousands(**count), escape::line(answer)));
            let more = answers.get(MAX_ANSWERS.1).map(|_| "…".to_owned());
            [service.clone(), request.clone(), Vec::from_iter(shown.chain(more)).join(", ")]
        });
        rows.collect()
    }

    fn cells(&self) -> impl Iterator<Item = (&String, &String, &BTreeMap<String, u64>)> {
        self.0.iter().flat_map(|(service, requests)| {
            requests.iter().map(move |(request, answers)| (service, request, answers))
        })
    }

    fn add(&mut self, service: &str, request: &str, answer: &str, count: u64) {
        let answers = self.0.entry(service.to_owned()).or_default().entry(request.to_owned()).or_default();
        let has_room = answers.len() < MAX_ANSWERS.0 || answers.contains_key(answer);
        *answers.entry(if has_room { answer } else { "other errors" }.to_owned()).or_default() += count;
    }
}
