//! Ages a data store at the highest rate that it sustains, so that faults meet compactions, snapshots and rotated logs.

use std::time::Duration;

use loadgen_scenario::{Scenario, Stage, workload::ModelSpec};
use rand::RngExt as _;

use super::{Context, Knowledge, News, Proposal, Strategy, patterns};
use crate::hunt::plan::{Plan, peak_rate, stage};

/// The length of the first such run. A third of each is its warm-up.
const SHORTEST: Duration = Duration::from_secs(21);
const LONGEST: Duration = Duration::from_secs(1200);
/// None takes more than one of this many parts of the hunt.
const PARTS: u32 = 8;
/// These bound the history of a run, and the memory and data of its nodes.
const MAX_OPERATIONS: f64 = 500_000.0;
const MAX_BYTES: u64 = 4 << 30;
const MAX_RATE: f64 = 20_000.0;

pub(super) struct Aging {
    /// The multiple of the scenario's rate to try next.
    factor: f64,
    /// By which that rises after it was sustained.
    step: f64,
    /// How many operations fit into the machine.
    max_operations: f64,
    runs: u32,
}

impl Default for Aging {
    fn default() -> Self {
        Self { factor: 4.0, step: 2.5, max_operations: MAX_OPERATIONS, runs: 0 }
    }
}

impl Strategy for Aging {
    fn propose(&mut self, context: &mut Context) -> Option<Proposal> {
        let Knowledge { base, settings, .. } = context.known;
        // Running nodes keep their data from run to run.
        if base.cluster.is_running() || context.left < 2 * SHORTEST {
            return None;
        }
        let usual = peak_rate(&base.load);
        let highest = (self.max_operations / SHORTEST.as_secs_f64()).min(MAX_RATE);
        let rate = if settings.may_raise_rate(base) {
            (self.factor * usual).min(highest).round().max(usual)
        } else {
            usual
        };
        let whole =
            (SHORTEST * 2u32.pow(self.runs.min(8))).min(settings.time_limit / PARTS).clamp(SHORTEST, LONGEST);
        let third = Duration::from_secs(
            (whole.min(context.left / 2).as_secs().min((self.max_operations / rate) as u64) / 3).max(1),
        );
        let length = settings.length.unwrap_or(2 * third);
        // No other run gets this far, so a finding that any partition causes must not rule it out.
        let snapshots = patterns::repeat(
            patterns::miss_snapshot,
            length,
            &mut Context { avoided: &[], ..context.fresh() },
        );
        let mut plan = match snapshots.filter(|_| self.runs == 0 || context.rng.random()) {
            Some(faults) => Plan::only(base, &faults),
            None => {
                let first =
                    patterns::draw(patterns::blackout, &mut 0, &mut context.fresh()).unwrap_or_default();
                Plan { length: Some(length), ..Plan::only(base, &first) }
            }
        };
        // The nodes need room to catch up.
        let with_headroom = (0.75 * rate).round().max(usual);
        plan.set_stages(&[
            Stage { warmup: true, ..stage(third, rate) },
            stage(Duration::from_secs(1), with_headroom),
        ]);
        fit_to_rate(&mut plan, context.known, 3 * third);
        if rate > usual {
            // They are meant for another rate.
            plan.scenario.pass.limits.clear();
        }
        self.runs += 1;
        Some(Proposal::Run(plan.into()))
    }

    fn hear(&mut self, news: &News, known: &Knowledge) {
        let News::Ended(outcome) = news else { return };
        let room = (known.settings.free_bytes / 4).clamp(MAX_BYTES / 16, MAX_BYTES) as f64;
        self.max_operations =
            MAX_OPERATIONS.min(outcome.operations as f64 * room / outcome.added_bytes.max(1.0));
        // A checker gives up on too many overlapping operations.
        if outcome.sustained >= 0.9 && (outcome.undecided.is_none() || !outcome.findings.is_empty()) {
            self.factor = (self.factor * self.step).min(MAX_RATE / peak_rate(&known.base.load).max(1.0));
        } else {
            (self.factor, self.step) = ((self.factor * outcome.sustained.clamp(0.3, 0.8)).max(1.0), 1.35);
        }
    }
}

/// Keeps the history of a fast run of this length small enough to check, and the system's queue short.
pub(super) fn fit_to_rate(plan: &mut Plan, Knowledge { base, settings, .. }: &Knowledge, length: Duration) {
    /// How often a whole set is read.
    const READS: f64 = 20.0;
    plan.set_contention(settings, (16, 24));
    let Scenario { cluster, load, .. } = &mut plan.scenario;
    let rate = peak_rate(load);
    if rate > peak_rate(&base.load) && !settings.is_option("load.max_in_flight") {
        load.max_in_flight =
            load.max_in_flight.min((rate * load.timeout.as_secs_f64().min(2.0) / 2.0).max(64.0) as u32);
    }
    let reads_all =
        cluster.workload().is_some_and(|workload| ModelSpec::of(workload.model).reads_all_elements);
    if reads_all && !settings.is_option("load.mix") {
        let (writes, is_write) =
            ((rate * length.as_secs_f64() / READS).clamp(100.0, 1e6) as u32, load.writes());
        for (kind, weight) in load.mix.iter_mut().filter(|(_, weight)| **weight > 0) {
            *weight = if is_write(*kind) { writes } else { 1 };
        }
    }
}
