//! Decides from their answers whether the requests of a load work: each on its own, and at each replica. No I/O.

use std::time::Duration;

use loadgen_record::trials::State;
use loadgen_scenario::{Arrival, OperationId, Scenario, custom::Route};
use loadgen_workload::generator::feedback::{Answers, Endpoint, Observed};

use crate::recovery::Unsteady;

/// Fewer failures than this do not show an outage.
const MIN_FAILURES: u64 = 3;
/// How many successes in a row a reliable request needs. One might come from the only good replica behind a proxy.
const STREAK: std::ops::RangeInclusive<u64> = 3..=20;
/// A time rather than a longer streak, which would take minutes at a low rate.
const CONFIRMATION: Duration = Duration::from_secs(1);
/// From this error rate on, a reliable request does not work.
const ERROR_RATE: f64 = 0.25;
/// How likely it may be that a request with some error rate only looked reliable by chance.
const SIGNIFICANCE: f64 = 0.001;
/// This many successes rule out [`ERROR_RATE`] with that significance.
const BASELINE: u64 = 25;

#[derive(Clone)]
struct Expected {
    endpoint: Endpoint,
    /// Its successes while there was no fault; `None` if it may fail even then, like a transaction that conflicts.
    successes: Option<u64>,
    /// Its successes and relapses in the earlier periods of this trial.
    earlier: (u64, u64),
    /// Whether the load may rightly never send it.
    is_conditional: bool,
}

impl Expected {
    fn is_reliable(&self) -> bool {
        self.successes >= Some(*STREAK.start())
    }

    fn works(&self, answers: &Answers) -> bool {
        if self.is_conditional && answers.failed == 0 {
            return answers.ok >= answers.pending;
        }
        if !self.is_reliable() {
            return answers.ok > 0;
        }
        let relapses = self.earlier.1 + answers.relapses;
        answers.streak >= (STREAK.start() + 4 * relapses + answers.pending).min(*STREAK.end())
    }
}

/// The requests that must work.
pub(super) struct Endpoints<'a> {
    scenario: &'a Scenario,
    expected: Vec<Expected>,
    /// The number of nodes among which the generators choose.
    replicas: usize,
}

impl<'a> Endpoints<'a> {
    pub(super) fn new(scenario: &'a Scenario) -> Self {
        let Scenario { load, cluster, .. } = scenario;
        let replicas = match cluster.custom.as_ref().map(|custom| custom.client.route) {
            Some(Route::Any) => cluster.nodes,
            Some(Route::Fixed) => cluster.nodes.min(load.clients).min(load.max_in_flight),
            Some(Route::Leader) | None => 1,
        };
        let steps = load.flows.values().flat_map(|flow| &flow.steps);
        let mut sent = std::collections::BTreeSet::from_iter(load.mix.keys().chain(steps).copied());
        sent.retain(|id| load.sends(*id) && !load.flows.contains_key(id) && !scenario.runs_commands());
        let expect = |id: OperationId| Expected {
            endpoint: (id, None),
            successes: id.built_in().is_none().then_some(0),
            earlier: (0, 0),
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

    /// Learns what is normal from a time without faults. After a trial, a failure may still be its effect.
    pub(super) fn learn(&mut self, observed: &Observed, is_start: bool) {
        let replicas = self.replicas;
        self.split(|id| {
            observed.at((id, None)).failed == 0
                && (0..replicas).all(|node| observed.at((id, Some(node))).ok > 0)
        });
        for one in &mut self.expected {
            let Answers { ok, failed, .. } = observed.at(one.endpoint);
            if failed == 0 || is_start {
                one.successes = one
                    .successes
                    .filter(|_| failed * BASELINE <= ok)
                    .map(|before| before + ok / (failed + 1));
            } else {
                one.earlier = (ok, failed);
            }
        }
    }

    /// Forgets the relapses of the last trial.
    pub(super) fn begin_trial(&mut self) {
        for one in &mut self.expected {
            one.earlier = (0, 0);
        }
    }

    /// For how long to watch requests that seem to work, since a short streak can be luck.
    pub(super) fn confirmation(&self) -> Duration {
        if self.expected.iter().any(Expected::is_reliable) { CONFIRMATION } else { Duration::ZERO }
    }

    /// Whether these answers are enough to tell which requests are reliable.
    pub(super) fn has_baseline(&self, observed: &Observed) -> bool {
        self.expected.iter().all(|one| one.successes.is_none() || observed.at(one.endpoint).ok >= BASELINE)
    }

    pub(super) fn has_flows(&self) -> bool {
        !self.scenario.load.flows.is_empty()
    }

    /// For how long the users of a flow may think: twice their mean.
    pub(super) fn think(&self) -> Duration {
        2 * self.scenario.load.flows.values().map(|flow| flow.think).max().unwrap_or_default()
    }

    /// How long it may take to send each request a few times.
    pub(super) fn round(&self) -> Duration {
        let load = &self.scenario.load;

        let rate =
            if load.arrival == Arrival::Closed { f64::INFINITY } else { super::final_rate(load).max(0.01) };
        self.think()
            + 2 * load.timeout
            + Duration::from_secs_f64(4.0 * (MIN_FAILURES as usize * self.expected.len()) as f64 / rate)
    }

    /// What to send so that the requests that do not work yet are tried. Empty if all work.
    pub(super) fn wanted(&self, observed: &Observed) -> Vec<OperationId> {
        let load = &self.scenario.load;
        let open = self.expected.iter().filter(|one| !one.works(&observed.at(one.endpoint)));
        let entry = |id: OperationId| {
            let flow =
                load.flows.iter().find(|(flow, about)| load.sends(**flow) && about.steps.contains(&id));
            flow.map_or(id, |(flow, _)| *flow)
        };
        open.map(|one| entry(one.endpoint.0)).collect()
    }

    /// The conclusion when the time is up. A request that only fails now and then is no longer taken for reliable.
    pub(super) fn judge(&mut self, observed: &Observed) -> Result<(), Unsteady> {
        let mut found = Vec::new();
        for one in &mut self.expected {
            let answers = observed.at(one.endpoint);
            if one.works(&answers) {
                continue;
            }
            let Answers { ok, failed, relapses, error, error_latency_s, .. } = answers;
            let (all_ok, all_relapses) = (one.earlier.0 + ok, one.earlier.1 + relapses);
            one.earlier = (all_ok, all_relapses);
            if ok > 0 && (relapses == 0 || all_relapses < MIN_FAILURES) {
                // It has had no time for a whole streak.
                continue;
            }
            let rate = all_relapses as f64 / (all_ok + all_relapses).max(1) as f64;
            let is_new = (1.0 - rate).powf(one.successes.unwrap_or(0) as f64) < SIGNIFICANCE;
            if ok > 0 && rate < ERROR_RATE {
                one.successes = None;
                continue;
            }
            let state = match failed {
                ..MIN_FAILURES => State::Unknown,
                _ if ok > 0 && !is_new => State::Unknown,
                _ if error_latency_s >= 0.5 * self.scenario.load.timeout.as_secs_f64() => State::Unanswered,
                _ => State::Failing,
            };
            let detail = match failed {
                0 => "no request has ended".to_owned(),
                _ => format!("{error} ({failed} of the last {} requests)", ok + failed),
            };
            let (id, node) = one.endpoint;
            let unsteady = Unsteady::new(state, self.scenario.operation_name(id), &detail);
            found.push(Unsteady { node: node.map(|index| index as u64 + 1), ..unsteady });
        }
        // The later steps of a flow are not sent if an earlier one fails.
        found.into_iter().min_by_key(|one| one.state == State::Unknown).map_or(Ok(()), Err)
    }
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

    /// Everything succeeds, except that this operation has these answers at the second node.
    fn observed(scenario: &Scenario, name: &str, ok: u64, failed: u64) -> Observed {
        let endpoints = scenario.load.mix.keys().flat_map(|id| [(*id, Some(0)), (*id, Some(1))]);
        let answers = |(id, node)| match (scenario.operation_name(id), node) == (name, Some(1)) {
            true => Answers { ok, failed, relapses: failed.min(ok), streak: ok.min(1), ..Answers::default() },
            false => Answers { ok: 30, streak: 30, ..Answers::default() },
        };
        Observed { answers: endpoints.map(|at| (at, answers(at))).collect(), ..Observed::default() }
    }

    #[test]
    fn neither_another_request_nor_another_replica_hides_a_dead_one() {
        let scenario = scenario(SERVICE);
        let dead = Endpoints::new(&scenario).judge(&observed(&scenario, "order", 0, 9)).unwrap_err();
        assert_eq!((dead.state, &*dead.subject, dead.node), (State::Failing, "order", Some(2)));
        let unsent = Endpoints::new(&scenario).judge(&observed(&scenario, "order", 0, 0)).unwrap_err();
        assert_eq!(unsent.state, State::Unknown);
    }

    fn reliable(scenario: &Scenario) -> Endpoints<'_> {
        let mut endpoints = Endpoints::new(scenario);
        endpoints.learn(&observed(scenario, "", 0, 0), true);
        endpoints
    }

    #[test]
    fn a_few_successes_do_not_clear_a_request_that_fails_intermittently() {
        let scenario = scenario(SERVICE);
        let mut endpoints = reliable(&scenario);
        let mut lucky = observed(&scenario, "order", 4, 0);
        lucky.answers.iter_mut().for_each(|(_, one)| one.streak = one.ok);
        assert!(endpoints.judge(&observed(&scenario, "order", 20, 20)).is_err());
        assert_eq!(endpoints.wanted(&lucky).len(), 1);
        assert!(endpoints.judge(&observed(&scenario, "order", 13, 4)).is_err());
        assert!(endpoints.judge(&observed(&scenario, "", 0, 0)).is_ok());
        endpoints.begin_trial();
        assert!(endpoints.wanted(&lucky).is_empty());
    }

    #[test]
    fn a_request_that_recovers_late_is_still_expected_to_be_reliable() {
        let scenario = scenario(SERVICE);
        let mut endpoints = reliable(&scenario);
        assert!(endpoints.judge(&observed(&scenario, "order", 1, 0)).is_ok());
        assert!(endpoints.judge(&observed(&scenario, "order", 20, 20)).is_err());
    }

    #[test]
    fn errors_are_only_a_failure_if_there_were_none_before() {
        for (client, name, ok) in
            [(SERVICE, "order", 20), ("client.command = ['c']\nworkload.name = 'set'", "add", 0)]
        {
            let scenario = scenario(client);
            let works = ["", name].map(|failing_before| {
                let mut endpoints = Endpoints::new(&scenario);
                endpoints.learn(&observed(&scenario, failing_before, ok, 20), true);
                endpoints.judge(&observed(&scenario, name, ok, 20)).is_ok()
            });
            assert_eq!(works, [false, true], "{name}");
        }
    }
}
