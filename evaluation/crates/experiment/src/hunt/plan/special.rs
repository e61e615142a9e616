//! The runs that aim at what short ones miss: leaks, old data and retries.

use std::time::Duration;

use loadgen_scenario::{NodeResource, ResourceStatistic, Scenario, Stage, custom::ModelSpec};

use super::{Planner, episode, leak, stage};

impl Planner {
    /// Makes it a long run without faults, if growth is to be followed up.
    pub(super) fn follow_up(&mut self, scenario: &mut Scenario, left: Duration) -> bool {
        let rate = self.aging.with_headroom();
        let room = self.settings.free_bytes as f64 / f64::from(2 * self.base.cluster.nodes);
        let due = self.leak.due(rate, left, room.min(leak::MAX_BYTES));
        let Some(length) = due.filter(|_| self.aging.seed.is_none()) else { return false };
        self.leak.seed = Some(scenario.seed);
        scenario.load.stages.push(stage(length, rate));
        self.fit_to_high_rate(scenario);
        true
    }

    /// Makes it an aged run, if one is due. The rate stays high, so that the faults meet further compactions.
    pub(super) fn age(&mut self, scenario: &mut Scenario, left: Duration) -> bool {
        // Running nodes keep their data from run to run.
        let may_age = !self.base.cluster.is_running() && self.leak.seed.is_none();
        let Some(whole) = self.aging.due(self.settings.time_limit, left).filter(|_| may_age) else {
            return false;
        };
        let length = self.settings.length.unwrap_or(whole / 4 * 3);
        self.aging.fit(whole / 4 + length);
        let kinds = self.usual_kinds();
        if self.aging.runs % 6 == 4 {
            scenario.faults = self.aim_crashes(length).unwrap_or_default();
        } else if self.aging.runs % 3 != 1 && (self.application.is_none() || self.base.cluster.nodes > 1) {
            // No other run gets this far, so a finding that any partition causes must not rule it out.
            let all = self.kinds.clone();
            scenario.faults = self.repeat(episode::miss_snapshot, &all, length);
        }
        if scenario.faults.is_empty() {
            scenario.faults = match &mut self.application {
                Some(application) => application.schedule(length, &self.avoided, &self.pace, &mut self.rng),
                None => {
                    self.deck.push(episode::blackout);
                    self.fill(&kinds, length)
                }
            };
        }
        scenario.load.stages.push(Stage { warmup: true, ..stage(whole / 4, self.aging.rate) });
        self.add_stage(scenario, self.aging.with_headroom());
        self.fit_to_high_rate(scenario);
        self.aging.seed = Some(scenario.seed);
        self.aging.runs += 1;
        self.aging.credit_s -= scenario.load.length().as_secs_f64();
        true
    }

    /// Keeps the history small enough to check, and the system from being judged by limits meant for another rate.
    fn fit_to_high_rate(&self, scenario: &mut Scenario) {
        /// How often a whole set is read.
        const READS: f64 = 20.0;
        self.set_contention(scenario, (16, 24));
        if self.aging.may_overload(scenario) {
            let is_follow_up = self.leak.seed == Some(scenario.seed);
            scenario.pass.limits.retain(|limit| {
                let measure = limit.resource().map(|metric| (metric.resource, metric.statistic));
                is_follow_up && measure == Some((NodeResource::Memory, ResourceStatistic::Max))
            });
            // Beyond its capacity, the system gets no ever longer queue.
            let most = (self.aging.rate * scenario.load.timeout.as_secs_f64().min(2.0) / 2.0).max(64.0);
            if self.settings.may_vary("load.max_in_flight") {
                scenario.load.max_in_flight = scenario.load.max_in_flight.min(most as u32);
            }
        }
        let Scenario { cluster, load, .. } = scenario;
        let reads_all = cluster
            .custom
            .as_ref()
            .is_some_and(|custom| ModelSpec::of(custom.workload.model).reads_all_elements);
        if reads_all && self.settings.may_vary("load.mix") {
            let writes = (self.aging.rate * load.length().as_secs_f64() / READS).clamp(100.0, 1e6) as u32;
            let is_write = load.writes();
            for (kind, weight) in load.mix.iter_mut().filter(|(_, weight)| **weight > 0) {
                *weight = if is_write(*kind) { writes } else { 1 };
            }
        }
    }

    /// Makes it a run in which nodes resend requests, if one is due. On few keys, a repeated write undoes a later one.
    pub(super) fn provoke_retries(&mut self, scenario: &mut Scenario, left: Duration) -> bool {
        if self.next_retries.is_none_or(|count| self.count < count) {
            return false;
        }
        self.next_retries = Some(self.count + 8);
        // This long episode comes equally seldom, in the next ordinary run.
        self.deck.extend((!self.settings.is_random).then_some(episode::crash_later as episode::Pattern));
        if self.base.cluster.nodes < 2 {
            return false;
        }
        scenario.faults = self.repeat(episode::provoke_retries, &self.usual_kinds(), self.usual_length(left));
        if scenario.faults.is_empty() {
            return false;
        }
        self.set_contention(scenario, (4, 40));
        let rate = self.rate(false);
        self.add_stage(scenario, rate);
        true
    }
}
