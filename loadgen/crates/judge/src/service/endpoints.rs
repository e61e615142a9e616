//! Follows the requests and flows of a load through trials: each on its own, and at each replica.

use std::collections::{BTreeMap, BTreeSet};

use loadgen_record::trials::{State, Unsteady};
use loadgen_scenario::{
    Fault, OperationId, Scenario,
    client::Route,
    fault::{DropConnections, ProcessState},
};

use super::{
    Answers, Confidence, Count, Endpoint, MIN_FAILURES, PROOF, Reference, Service, recovery::Recovery,
};

/// A request that is still undecided after this many times the answers that clear a flawless one stays so.
const MAX_EFFORT: u64 = 10;
/// An error that takes less than this share of the timeout is an answer.
const ANSWERED: f64 = 0.9;
/// The evidence of another error rate from which on a system may still be warming up.
const CHANGE: f64 = 2.5;
/// The same for the factor by which its median latency changes.
const LATENCY_CHANGE: f64 = 3.0;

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

#[derive(Clone)]
struct Expected {
    endpoint: Endpoint,
    /// Any success is enough until the system is warm.
    reference: Reference,
    recovery: Recovery,
    /// All answers of the present wait, from the first success on if there is one.
    whole: Answers,
    /// Whether the load may rightly never send it.
    is_conditional: bool,
    is_flow: bool,
}

impl Expected {
    fn works(&self, confidence: Confidence) -> bool {
        let Self { reference, recovery, whole, .. } = self;
        // The steps of a flow have given the rest of the evidence.
        let confidence = if self.is_flow { confidence.min(Confidence::Likely) } else { confidence };
        // The trials of a data store are short, so between them its test begins at the first error.
        let is_quick = self.endpoint.0.built_in().is_some() && confidence == Confidence::Provisional;
        recovery.is_complete(reference, confidence)
            || (is_quick && recovery.answers.ok > 0 && recovery.answers.failed == 0 && recovery.is_first())
            || (self.is_conditional && whole.ok >= whole.pending && self.service() <= Service::TooFew)
    }

    /// What all answers of the present wait say.
    fn service(&self) -> Service {
        self.reference.compare(&self.whole, Confidence::High)
    }
}

/// The requests and flows that must work.
pub struct Endpoints<'a> {
    scenario: &'a Scenario,
    expected: Vec<Expected>,
    /// The number of nodes among which the generators choose.
    replicas: usize,
    /// The number of the generators' present count, and how far that has been read.
    seen: (u64, Vec<(Endpoint, Answers)>),
    /// The latest complete count before the first fault.
    warm: Option<Vec<(Endpoint, Answers)>>,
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
        sent.retain(|id| load.sends(*id) && !scenario.runs_commands());
        let expect = |id: OperationId| Expected {
            endpoint: (id, None),
            reference: Reference::error_rate(1.0),
            recovery: Recovery::default(),
            whole: Answers::default(),
            is_conditional: load.mix.get(&id).is_none_or(|weight| *weight == 0)
                && !load.flows.iter().any(|(flow, about)| load.sends(*flow) && about.certain.contains(&id)),
            is_flow: load.flows.contains_key(&id),
        };
        let expected = sent.into_iter().map(expect).collect();
        let mut endpoints =
            Self { scenario, expected, replicas: replicas as usize, seen: Default::default(), warm: None };
        // The nodes of a cluster may have roles, and refuse what is not theirs.
        endpoints.split(|id| id.built_in().is_none() && !cluster.names_leader());
        endpoints
    }

    /// Requires these requests to work at each replica.
    fn split(&mut self, applies: impl Fn(OperationId) -> bool) {
        for one in std::mem::take(&mut self.expected) {
            match one.endpoint {
                (id, None) if self.replicas > 1 && !one.is_flow && applies(id) => {
                    let at = |node| Expected { endpoint: (id, Some(node)), ..one.clone() };
                    self.expected.extend((0..self.replicas).map(at));
                }
                _ => self.expected.push(one),
            }
        }
    }

    /// Takes note of the answers that the generators have so far in their count with this number.
    pub fn observe(&mut self, number: u64, count: Vec<(Endpoint, Answers)>, now_s: f64) {
        let earlier = if self.seen.0 == number { &self.seen.1[..] } else { &[] };
        // Most looks find nothing new.
        let has_news = count != earlier;
        for one in self.expected.iter_mut().filter(|_| has_news) {
            let new = Answers::at(&count, one.endpoint).since(&Answers::at(earlier, one.endpoint));
            one.recovery.add(&new, now_s, &one.reference);
            if one.whole.ok == 0 && new.ok > 0 {
                one.whole = Answers::default();
            }
            one.whole.extend(&new);
        }
        self.seen = (number, count);
    }

    /// What to send so that the present count has half of a reference. Empty if it has.
    pub fn wanted_for_reference(&self) -> Vec<OperationId> {
        let half = Reference::size(self.scenario).div_ceil(2);
        self.entries(|one| {
            !one.is_conditional && Answers::at(&self.seen.1, (one.endpoint.0, None)).all() < half
        })
    }

    /// Takes the present count and the one before it as the reference. Returns whether the two agree, so that the system is warm.
    ///
    /// `controlled` has the answers of a control to requests that change with the age of the system.
    pub fn learn(&mut self, controlled: &BTreeMap<String, Answers>) -> bool {
        let latest = self.seen.1.clone();
        let Some(earlier) = self.warm.replace(latest.clone()) else { return false };
        let (both, replicas) = ([&earlier[..], &latest].concat(), self.replicas);
        self.split(|id| {
            Answers::at(&both, (id, None)).failed == 0
                && (0..replicas).all(|node| Answers::at(&both, (id, Some(node))).ok > 0)
        });
        let mut is_warm = true;
        for one in &mut self.expected {
            let id = one.endpoint.0;
            // All replicas together have more answers, but this one may be worse than the others.
            let (own, all) = (Answers::at(&both, one.endpoint), Answers::at(&both, (id, None)));
            let usual = if Count::errors(&own).exceeds(Count::errors(&all)) >= PROOF { own } else { all };
            let usual = controlled.get(self.scenario.operation_name(id)).cloned().unwrap_or(usual);
            one.reference = Reference::of(usual, id, self.scenario);
            let [first, second] = [&earlier, &latest].map(|count| Answers::at(count, (id, None)));
            let is_worse = |one: &Answers, other: &Answers| {
                let medians_s = one.quantile_s(0.5).zip(other.quantile_s(0.5));
                Count::errors(one).exceeds(Count::errors(other)) >= CHANGE
                    || medians_s
                        .is_some_and(|(own_s, other_s)| own_s > (LATENCY_CHANGE * other_s).max(super::SLOW_S))
            };
            is_warm &= !is_worse(&first, &second) && !is_worse(&second, &first);
        }
        is_warm
    }

    /// Forgets all answers before a heal. The good ones are added to the reference.
    pub fn begin_recovery(&mut self) {
        for one in &mut self.expected {
            let Count { all, bad } = one.reference.so_far;
            let good = std::mem::take(&mut one.recovery).answers;
            one.reference.so_far = Count { all: all + good.all(), bad: bad + good.failed };
        }
        self.begin_wait();
    }

    /// Forgets the answers at another rate, but not the relapses.
    pub fn begin_period(&mut self) {
        self.expected.iter_mut().for_each(|one| one.recovery.begin());
    }

    /// From now on, counts the answers that decide if a request does not recover.
    pub fn begin_wait(&mut self) {
        self.expected.iter_mut().for_each(|one| one.whole = Answers::default());
    }

    /// Whether a request has seemed to fail again since it first worked after the last heal.
    pub fn has_relapses(&self) -> bool {
        self.expected.iter().any(|one| !one.recovery.is_first())
    }

    /// Whether a single success of each request is not enough.
    pub fn is_demanding(&self) -> bool {
        let pass = &self.scenario.pass;
        let is_set = pass.error_tolerance.or(pass.latency_tolerance).is_some();
        self.warm.is_some() && self.expected.iter().any(|one| is_set || one.endpoint.0.built_in().is_none())
    }

    /// How many requests it takes to show that any of them is dead.
    pub fn requests_for_outage(&self) -> usize {
        MIN_FAILURES as usize * self.expected.len()
    }

    /// How many arrivals it takes to show with this confidence that all work.
    pub fn arrivals_for(&self, confidence: Confidence) -> f64 {
        let requests = self.expected.iter().filter(|one| !one.is_conditional && !one.is_flow);
        let successes: u64 = requests.map(|one| one.reference.successes(confidence)).sum();
        successes as f64 / self.scenario.load.requests_per_arrival()
    }

    /// What to send so that the requests that do not work yet are tried. Empty if all work.
    pub fn wanted(&self, confidence: Confidence) -> Vec<OperationId> {
        self.entries(|one| !one.works(confidence))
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

    /// The successes of the requests that more answers would decide, unless one is known to fail. Waiting is worth it while this
    /// number grows.
    pub fn progress(&self, confidence: Confidence) -> u64 {
        let mut successes = 0;
        for one in self.expected.iter().filter(|one| !one.works(confidence)) {
            let is_recovering = one.recovery.answers.ok >= MIN_FAILURES
                && one.reference.compare(&one.recovery.answers, confidence) <= Service::TooFew;
            if !is_recovering && one.service() > Service::Suspect {
                return 0;
            }
            let is_worth = one.whole.all() < MAX_EFFORT * one.reference.successes(Confidence::High);
            successes += if is_recovering || is_worth { one.whole.ok } else { 0 };
        }
        successes
    }

    /// Whether requests that have worked are `found` to fail, and all with an answer, so that no queue explains it.
    pub fn is_refused(&self, found: &[Unsteady]) -> bool {
        let timeout_s = self.scenario.load.timeout.as_secs_f64();
        let mut requests = self.expected.iter().filter(|one| !one.is_flow);
        self.is_demanding()
            && found.iter().any(|one| matches!(one.state, State::Failing | State::Unanswered))
            && requests.all(|one| one.whole.error_latency_s < ANSWERED * timeout_s)
    }

    /// The requests that show no sign of being worse in the present wait, however few their answers.
    pub fn seem_fine(&self) -> Vec<(String, Option<u64>)> {
        let fine = self.expected.iter().filter(|one| one.whole.ok > 0 && one.service() <= Service::TooFew);
        fine.map(|one| (self.scenario.operation_name(one.endpoint.0).to_owned(), node_id(one.endpoint)))
            .collect()
    }

    /// Every request and flow that was not seen to work as before.
    pub fn conclude(&self, confidence: Confidence) -> Vec<Unsteady> {
        let load = &self.scenario.load;
        // The run ends if one fails, so no later answers will show what a lucky moment of another hides.
        let is_end = self.expected.iter().any(|one| !one.works(confidence));
        let is_lucky =
            |one: &Expected| is_end && one.service() > Service::TooFew && !one.works(Confidence::High);
        let open = Vec::from_iter(self.expected.iter().filter(|one| !one.works(confidence) || is_lucky(one)));
        // A flow fails with its steps.
        let is_explained = |flow: &Expected| {
            let steps = load.flows.get(&flow.endpoint.0).map_or(&[][..], |flow| &flow.steps);
            open.iter().any(|one| steps.contains(&one.endpoint.0) && one.service() > Service::TooFew)
        };
        let found = open.iter().filter(|one| !is_explained(one)).filter_map(|one| {
            let (name, service) = (self.scenario.operation_name(one.endpoint.0), one.service());
            let found =
                one.reference.describe(name, &one.whole, service.max(Service::TooFew), load.timeout)?;
            Some(Unsteady { node: node_id(one.endpoint), ..found })
        });
        let mut found = Vec::from_iter(found);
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

    fn built_in() -> Scenario {
        Scenario::parse("version = 1\nload.stages = [{ for = '1s', rate = 9 }]", "a.toml").unwrap()
    }

    const SERVICE: &str = "client.http = { health.request = 'GET /', order.request = 'POST /orders' }";
    const STORE: &str = "client.command = ['c']\nworkload.name = 'set'";

    /// Shows a new count in which everything succeeds, except that these operations have these answers at the second node. With
    /// `is_alone`, the first node does not get them.
    fn show(endpoints: &mut Endpoints, names: &[&str], (ok, failed): (u64, u64), is_alone: bool) {
        let scenario = endpoints.scenario;
        let all = scenario.load.mix.keys().flat_map(|id| [(*id, Some(0)), (*id, Some(1))]);
        let count = all.filter_map(|(id, node)| match names.contains(&scenario.operation_name(id)) {
            true if node == Some(1) => Some(((id, node), Answers::counted(ok, failed))),
            true if is_alone => None,
            _ => Some(((id, node), Answers::counted(99, 0))),
        });
        endpoints.observe(endpoints.seen.0 + 1, count.collect(), 0.0);
    }

    /// Endpoints that have learned this reference, and then had a fault.
    fn after_fault<'a>(
        scenario: &'a Scenario,
        name: &str,
        (ok, failed): (u64, u64),
        is_alone: bool,
    ) -> Endpoints<'a> {
        let mut endpoints = Endpoints::new(scenario);
        for half in [(ok / 2, failed / 2), (ok.div_ceil(2), failed.div_ceil(2))] {
            show(&mut endpoints, &[name], half, is_alone);
            endpoints.learn(&BTreeMap::new());
        }
        endpoints.begin_period();
        endpoints.begin_recovery();
        endpoints
    }

    #[test]
    fn neither_another_request_nor_another_replica_hides_a_dead_one() {
        let scenario = scenario(SERVICE);
        let states = |names, failed| {
            let mut endpoints = Endpoints::new(&scenario);
            show(&mut endpoints, names, (0, failed), false);
            let found = endpoints.conclude(Confidence::Provisional).into_iter();
            Vec::from_iter(found.map(|one| format!("{:?} {} {:?}", one.state, one.subject, one.node)))
        };
        assert_eq!(states(&["order"], 9), ["Failing order Some(2)"]);
        assert_eq!(states(&["order", "health"], 9), ["Failing health Some(2)", "Failing order Some(2)"]);
        assert_eq!(states(&["order"], 0), ["Unknown order Some(2)"]);
    }

    #[test]
    fn errors_are_only_a_failure_if_there_were_none_before() {
        for (client, name, ok) in [(SERVICE, "order", 20), (STORE, "add", 0), (STORE, "add", 20)] {
            let scenario = scenario(client);
            let works = ["", name].map(|failing_before| {
                let mut endpoints = after_fault(&scenario, failing_before, (ok, 20), false);
                show(&mut endpoints, &[name], (ok, 20), false);
                endpoints.conclude(Confidence::Provisional).is_empty()
            });
            assert_eq!(works, [false, true], "{name}");
        }
    }

    #[test]
    fn a_reference_takes_as_many_answers_as_its_tolerance_needs() {
        for (scenario, name, half) in [(scenario(STORE), "add", 22), (built_in(), "view", 4)] {
            let is_enough = |ok: &u64| {
                let mut endpoints = Endpoints::new(&scenario);
                show(&mut endpoints, &[name], (*ok, 0), true);
                endpoints.wanted_for_reference().is_empty()
            };
            assert_eq!((0..99).find(is_enough), Some(half));
            assert!(!after_fault(&scenario, "", (0, 0), false).is_demanding());
        }
    }

    #[test]
    fn a_system_is_warm_once_two_counts_agree() {
        let scenario = scenario(SERVICE);
        let mut endpoints = Endpoints::new(&scenario);
        let is_warm = [(80, 0), (70, 10), (60, 20)].map(|answers| {
            show(&mut endpoints, &["order"], answers, true);
            endpoints.learn(&BTreeMap::new())
        });
        assert_eq!(is_warm, [false, false, true]);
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
            let mut endpoints = after_fault(&scenario, name, before, true);
            show(&mut endpoints, &[name], now, true);
            let found = endpoints.conclude(Confidence::High);
            assert_eq!(found.first().map(|one| one.state), expected, "{name}: {before:?}, {now:?}");
        }
    }
}
