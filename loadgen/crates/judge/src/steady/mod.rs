//! Decides from their answers whether the requests of a load work as well as before: each on its own, and at each replica.

mod answers;
mod baseline;

use std::{collections::BTreeSet, time::Duration};

use loadgen_record::trials::{State, Unsteady};
use loadgen_scenario::{
    Fault, OperationId, Scenario,
    client::Route,
    fault::{DropConnections, ProcessState},
};

pub use self::{
    answers::{Answers, Endpoint},
    baseline::{Baseline, Comparison, Confidence, Count, SLOWDOWN, Tolerance},
};

/// A request that is still undecided after this many times the answers that clear a flawless one stays so.
const MAX_EFFORT: u64 = 10;

/// An error that takes less than this share of the timeout is an answer.
const ANSWERED: f64 = 0.9;

/// Whether a fault may cure what an earlier one has broken, by replacing a process or its connections.
pub fn may_cure(Fault { kind, .. }: &Fault) -> bool {
    kind.ends_process()
        || kind.process_state() == ProcessState::Unstable
        || kind.downcast::<DropConnections>().is_some()
}

/// A request that was refused for as long as the load went on, and worked under the same load after a pause.
pub fn cured_by_pause(refused: Unsteady) -> Unsteady {
    let detail = format!(
        "{}; it only worked again after the load had paused, so retries may keep up an overload",
        refused.detail
    );
    Unsteady { detail, ..refused }
}

/// The answers of one period, from all generators.
type Period<'a> = &'a [(Endpoint, Answers)];

#[derive(Clone)]
struct Expected {
    endpoint: Endpoint,
    tolerance: Tolerance,
    /// `None` until the system has worked for a while. Any success is enough until then.
    baseline: Option<Baseline>,
    /// Its relapses in the earlier periods of this trial.
    relapses: u64,
    /// Whether the load may rightly never send it.
    is_conditional: bool,
    /// Whether it is a standard operation without a tolerance of the user's. How often those conflict depends on timing.
    may_conflict: bool,
}

impl Expected {
    fn compare(&self, answers: &Answers, confidence: Confidence) -> Comparison {
        let tolerance = match self.baseline {
            None => Tolerance { errors: 1.0, latency: None },
            Some(baseline) if self.may_conflict => baseline.with_conflicts(self.tolerance),
            Some(_) => self.tolerance,
        };
        // The trials of a data store are short, so between them its test begins at the first error.
        let is_flawless = self.may_conflict
            && confidence == Confidence::Provisional
            && answers.ok > 0
            && self.relapses + answers.relapses == 0;
        match self.baseline.unwrap_or_default().compare(answers, tolerance, confidence, self.relapses) {
            Comparison::TooFew if is_flawless || (self.is_conditional && answers.ok >= answers.pending) => {
                Comparison::AsGood
            }
            comparison => comparison,
        }
    }
}

/// The requests that must work.
pub struct Endpoints<'a> {
    scenario: &'a Scenario,
    expected: Vec<Expected>,
    /// The number of nodes among which the generators choose.
    replicas: usize,
}

impl<'a> Endpoints<'a> {
    /// Those of a scenario, of which nothing is known yet.
    pub fn new(scenario: &'a Scenario) -> Self {
        let Scenario { load, cluster, .. } = scenario;
        let replicas = match cluster.route() {
            Some(Route::Any) => cluster.nodes,
            Some(Route::Fixed) => cluster.nodes.min(load.clients).min(load.max_in_flight),
            Some(Route::Leader) | None => 1,
        };
        let steps = load.flows.values().flat_map(|flow| &flow.steps);
        let mut sent = BTreeSet::from_iter(load.mix.keys().chain(steps).copied());
        sent.retain(|id| load.sends(*id) && !load.flows.contains_key(id) && !scenario.runs_commands());
        let expect = |id: OperationId| Expected {
            endpoint: (id, None),
            tolerance: Tolerance::after_trial(scenario),
            may_conflict: id.built_in().is_some()
                && scenario.pass.error_tolerance.or(scenario.pass.latency_tolerance).is_none(),
            baseline: None,
            relapses: 0,
            is_conditional: load.mix.get(&id).is_none_or(|weight| *weight == 0)
                && !load.flows.iter().any(|(flow, about)| load.sends(*flow) && about.certain.contains(&id)),
        };
        let mut endpoints =
            Self { scenario, expected: sent.into_iter().map(expect).collect(), replicas: replicas as usize };
        // The nodes of a cluster may have roles, and refuse what is not theirs.
        endpoints.split(|id| id.built_in().is_none() && !cluster.names_leader());
        endpoints
    }

    /// Requires these operations to work at each replica.
    fn split(&mut self, applies: impl Fn(OperationId) -> bool) {
        for one in std::mem::take(&mut self.expected) {
            match one.endpoint {
                (id, None) if self.replicas > 1 && applies(id) => {
                    let at = |node| Expected { endpoint: (id, Some(node)), ..one };
                    self.expected.extend((0..self.replicas).map(at));
                }
                _ => self.expected.push(one),
            }
        }
    }

    /// What to send for a baseline. Empty if these answers are enough, or if there is one already.
    pub fn wanted_for_baseline(&self, period: Period) -> Vec<OperationId> {
        self.entries(|one| {
            let Answers { ok, failed, .. } = Answers::at(period, (one.endpoint.0, None));
            one.baseline.is_none()
                && !one.is_conditional
                && ok + failed < one.tolerance.baseline_size(self.scenario)
        })
    }

    /// Takes note of a time without faults. The first one is the baseline. Returns whether something may be wrong.
    pub fn learn(&mut self, period: Period) -> bool {
        let replicas = self.replicas;
        self.split(|id| {
            Answers::at(period, (id, None)).failed == 0
                && (0..replicas).all(|node| Answers::at(period, (id, Some(node))).ok > 0)
        });
        let mut is_disturbed = false;
        for one in &mut self.expected {
            let answers = Answers::at(period, one.endpoint);
            is_disturbed |= answers.failed > 0
                || answers.pending > answers.ok + 1
                || (answers.overdue > 0 && !one.tolerance.is_any());
            if let Some(baseline) = &mut one.baseline {
                one.relapses += answers.failed;
                baseline.extend(&answers);
                continue;
            }
            // All replicas together have more answers, but this one may be worse than the others.
            let (own, all) =
                (Baseline::of(&answers), Baseline::of(&Answers::at(period, (one.endpoint.0, None))));
            one.baseline = Some(if own.has_more_errors_than(&all) { own } else { all });
        }
        is_disturbed
    }

    /// Forgets the relapses of the last trial.
    pub fn begin_trial(&mut self) {
        self.expected.iter_mut().for_each(|one| one.relapses = 0);
    }

    /// Whether a single success of each request is not enough.
    pub fn is_demanding(&self) -> bool {
        self.expected.iter().any(|one| one.baseline.is_some() && !one.tolerance.is_any() && !one.may_conflict)
    }

    /// How many requests it takes to show that any of them is dead.
    pub fn requests_for_outage(&self) -> usize {
        baseline::MIN_FAILURES as usize * self.expected.len()
    }

    /// What to send so that the requests that do not work yet are tried. Empty if all work.
    pub fn wanted(&self, period: Period, confidence: Confidence) -> Vec<OperationId> {
        self.entries(|one| one.compare(&Answers::at(period, one.endpoint), confidence) != Comparison::AsGood)
    }

    /// These requests, or the flows that send them.
    fn entries(&self, which: impl Fn(&Expected) -> bool) -> Vec<OperationId> {
        let load = &self.scenario.load;
        let entry = |id: OperationId| {
            let flow =
                load.flows.iter().find(|(flow, about)| load.sends(**flow) && about.steps.contains(&id));
            flow.map_or(id, |(flow, _)| *flow)
        };
        self.expected.iter().filter(|one| which(one)).map(|one| entry(one.endpoint.0)).collect()
    }

    /// Whether more answers would decide a request, and some have come since an `earlier` look at the same period.
    pub fn needs_more(&self, period: Period, earlier: Period, confidence: Confidence) -> bool {
        let mut open = self.expected.iter().filter_map(|one| {
            let (now, before) = (Answers::at(period, one.endpoint), Answers::at(earlier, one.endpoint));
            let has_progress =
                now.ok > before.ok && now.ok + now.relapses < MAX_EFFORT * one.tolerance.successes();
            matches!(one.compare(&now, confidence), Comparison::TooFew | Comparison::Suspect)
                .then_some(has_progress)
        });
        open.any(|has_progress| has_progress)
    }

    /// Whether requests that have worked are `found` to fail, and all with an answer, so that no queue explains it.
    pub fn is_refused(&self, period: Period, found: &[Unsteady]) -> bool {
        let timeout_s = self.scenario.load.timeout.as_secs_f64();
        self.is_demanding()
            && found.iter().any(|one| matches!(one.state, State::Failing | State::Unanswered))
            && period.iter().all(|(_, answers)| answers.error_latency_s < ANSWERED * timeout_s)
    }

    /// The requests that show no sign of being worse in a period, however few their answers.
    pub fn seem_fine(&self, period: Period) -> Vec<(String, Option<u64>)> {
        let fine = self.expected.iter().filter(|one| {
            let answers = Answers::at(period, one.endpoint);
            answers.ok > 0
                && matches!(
                    one.compare(&answers, Confidence::Likely),
                    Comparison::AsGood | Comparison::TooFew
                )
        });
        fine.map(|one| (self.scenario.operation_name(one.endpoint.0).to_owned(), node_id(one.endpoint)))
            .collect()
    }

    /// Ends a period. Returns every request that was not seen to work as before.
    pub fn conclude(&mut self, period: Period, confidence: Confidence) -> Vec<Unsteady> {
        let (mut found, timeout): (_, Duration) = (Vec::new(), self.scenario.load.timeout);
        for one in &mut self.expected {
            let (answers, name) =
                (Answers::at(period, one.endpoint), self.scenario.operation_name(one.endpoint.0));
            let unsteady = one.baseline.unwrap_or_default().describe(
                name,
                &answers,
                one.compare(&answers, confidence),
                timeout,
            );
            found.extend(unsteady.map(|unsteady| Unsteady { node: node_id(one.endpoint), ..unsteady }));
            one.relapses += answers.relapses;
        }
        // The later steps of a flow are not sent if an earlier one fails.
        if found.iter().any(|one| one.state != State::Unknown) {
            found.retain(|one| one.requests > 0);
        }
        found.sort_by_key(|one| (one.state == State::Unknown, one.state == State::Slow));
        found
    }
}

fn node_id((_, index): Endpoint) -> Option<u64> {
    index.map(|index| index as u64 + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scenario(client: &str) -> Scenario {
        let head =
            "version = 1\ncluster.nodes = 2\nnode.command = ['n']\nload.stages = [{ for = '1s', rate = 9 }]";
        Scenario::parse(&format!("{head}\n{client}"), "a.toml").unwrap()
    }

    const SERVICE: &str = "client.http = { health.request = 'GET /', order.request = 'POST /orders' }";

    const STORE: &str = "client.command = ['c']\nworkload.name = 'set'";

    /// Everything succeeds, except that these operations have these answers at the second node.
    fn period(scenario: &Scenario, names: &[&str], ok: u64, failed: u64) -> Vec<(Endpoint, Answers)> {
        let endpoints = scenario.load.mix.keys().flat_map(|id| [(*id, Some(0)), (*id, Some(1))]);
        let answers = |(id, node)| match names.contains(&scenario.operation_name(id)) && node == Some(1) {
            true => Answers {
                ok,
                failed,
                relapses: failed.min(ok),
                streak: if failed == 0 { ok } else { ok.min(1) },
                ..Answers::default()
            },
            false => Answers { ok: 99, streak: 99, ..Answers::default() },
        };
        endpoints.map(|at| (at, answers(at))).collect()
    }

    /// The same with one operation that only the second node gets, and that fails only after its first success.
    fn at_one_node(scenario: &Scenario, name: &str, (ok, failed): (u64, u64)) -> Vec<(Endpoint, Answers)> {
        let mut all = period(scenario, &[name], ok, failed);
        all.retain(|((id, node), _)| scenario.operation_name(*id) != name || *node == Some(1));
        all.iter_mut().for_each(|(_, one)| one.relapses = one.failed);
        all
    }

    fn built_in() -> Scenario {
        Scenario::parse("version = 1\nload.stages = [{ for = '1s', rate = 9 }]", "a.toml").unwrap()
    }

    fn reliable(scenario: &Scenario) -> Endpoints<'_> {
        let mut endpoints = Endpoints::new(scenario);
        endpoints.learn(&period(scenario, &[], 0, 0));
        endpoints
    }

    #[test]
    fn neither_another_request_nor_another_replica_hides_a_dead_one() {
        let scenario = scenario(SERVICE);
        let states = |names, failed| {
            let found = Endpoints::new(&scenario)
                .conclude(&period(&scenario, names, 0, failed), Confidence::Provisional);
            Vec::from_iter(
                found.into_iter().map(|one| format!("{:?} {} {:?}", one.state, one.subject, one.node)),
            )
        };
        assert_eq!(states(&["order"], 9), ["Failing order Some(2)"]);
        assert_eq!(states(&["order", "health"], 9), ["Failing health Some(2)", "Failing order Some(2)"]);
        assert_eq!(states(&["order"], 0), ["Unknown order Some(2)"]);
    }

    #[test]
    fn a_few_successes_do_not_clear_a_request_that_fails_intermittently() {
        let scenario = scenario(SERVICE);
        let (mut endpoints, lucky) = (reliable(&scenario), period(&scenario, &["order"], 9, 0));
        assert_eq!(
            endpoints.conclude(&period(&scenario, &["order"], 20, 20), Confidence::Provisional)[0].state,
            State::Failing
        );
        assert_eq!(endpoints.wanted(&lucky, Confidence::Provisional).len(), 1);
        assert!(endpoints.wanted(&period(&scenario, &[], 0, 0), Confidence::Provisional).is_empty());
        endpoints.begin_trial();
        assert!(endpoints.wanted(&lucky, Confidence::Provisional).is_empty());
    }

    #[test]
    fn errors_are_only_a_failure_if_there_were_none_before() {
        for (client, name, ok) in [(SERVICE, "order", 20), (STORE, "add", 0), (STORE, "add", 20)] {
            let scenario = scenario(client);
            let works = ["", name].map(|failing_before| {
                let mut endpoints = Endpoints::new(&scenario);
                endpoints.learn(&period(&scenario, &[failing_before], ok, 20));
                endpoints.conclude(&period(&scenario, &[name], ok, 20), Confidence::Provisional).is_empty()
            });
            assert_eq!(works, [false, true], "{name}");
        }
    }

    #[test]
    fn a_baseline_takes_as_many_answers_as_its_tolerance_needs() {
        for (scenario, name, enough) in [
            (scenario(STORE), "add", 44),
            (scenario(&format!("{STORE}\npass.error_tolerance = '100%'")), "add", 0),
            (built_in(), "view", 7),
        ] {
            let is_enough = |ok: &u64| {
                Endpoints::new(&scenario)
                    .wanted_for_baseline(&at_one_node(&scenario, name, (*ok, 0)))
                    .is_empty()
            };
            assert_eq!((0..99).find(is_enough), Some(enough));
            assert!(!reliable(&scenario).is_demanding());
        }
    }

    #[test]
    fn an_operation_that_may_conflict_has_to_keep_half_of_its_successes() {
        for (scenario, name, before, now, expected) in [
            (scenario(STORE), "add", (90, 10), (60, 40), None),
            (scenario(STORE), "add", (90, 10), (10, 90), Some(State::Failing)),
            (scenario(STORE), "add", (100, 100), (60, 140), None),
            (scenario(STORE), "add", (100, 100), (10, 190), Some(State::Failing)),
            (scenario(STORE), "add", (90, 10), (1, 0), Some(State::Unknown)),
            (scenario(STORE), "add", (9, 0), (10, 90), Some(State::Failing)),
            (scenario(STORE), "add", (11, 33), (50, 150), None),
            (scenario(STORE), "add", (11, 33), (2, 198), Some(State::Failing)),
            (built_in(), "view", (4, 3), (20, 20), None),
            (built_in(), "view", (4, 3), (1, 99), Some(State::Failing)),
            (built_in(), "view", (99, 0), (70, 30), None),
            (built_in(), "view", (99, 0), (10, 90), Some(State::Failing)),
        ] {
            let mut endpoints = Endpoints::new(&scenario);
            endpoints.learn(&at_one_node(&scenario, name, before));
            let found = endpoints.conclude(&at_one_node(&scenario, name, now), Confidence::High);
            assert_eq!(found.first().map(|one| one.state), expected, "{name}: {before:?}, {now:?}");
        }
    }
}
