//! How well throughput keeps up with each step of a load. This decides the knee.

use std::collections::BTreeMap;

use loadgen_record::read::RunDirectory;
use loadgen_scenario::{OperationId, OutcomeKind};

use super::Step;
use crate::{series::BUCKET_S, tally::Tally};

/// What was due in some time, and what succeeded in it.
#[derive(Debug, Clone, Copy, Default)]
struct Counts {
    due: f64,
    ok: f64,
}

fn sum(buckets: &[Counts]) -> Counts {
    buckets.iter().fold(Counts::default(), |sum, one| Counts { due: sum.due + one.due, ok: sum.ok + one.ok })
}

/// For each step, its successes as a share of what was due, without its worst second.
pub(crate) fn kept_up(run: &RunDirectory, steps: &[Step]) -> Vec<f64> {
    // A flow's next request waits for the last one, so only whole flows show that a system falls behind.
    let has_flows = !run.flow_durations.rows().is_empty();
    let buckets = buckets(run, steps, has_flows);
    // The share, what was asked for per second, and what was served.
    let measure = |step: &Step| {
        let [first, end, second] = [step.from_s, step.to_s, 1.0].map(|s| (s / BUCKET_S).round() as usize);
        let own = buckets.get(first..end.min(buckets.len())).unwrap_or_default();
        let left_out = second.min(own.len() / 2).max(1);
        let worst = own.windows(left_out).map(sum).max_by(|a, b| (a.due - a.ok).total_cmp(&(b.due - b.ok)));
        let (all, worst) = (sum(own), worst.unwrap_or_default());
        let per_s = |count: f64, buckets: usize| count / (buckets.max(1) as f64 * BUCKET_S);
        let share = if all.due > worst.due {
            (all.ok - worst.ok) / (all.due - worst.due)
        } else {
            step.success_rate.unwrap_or(1.0)
        };
        let asked = per_s(all.due, own.len()).min(if has_flows { step.arrivals } else { step.rate });
        let served =
            per_s(all.ok, own.len()).max(per_s(all.ok - worst.ok, own.len().saturating_sub(left_out)));
        (share, asked, if step.is_brief() { 0.0 } else { served })
    };
    let measured = Vec::from_iter(steps.iter().map(measure));
    // With random arrivals, what remains of a step may have a lower rate. No system keeps up with more than it ever served.
    let most = measured.iter().map(|(.., served)| *served).fold(0.0, f64::max);
    measured.into_iter().map(|(share, asked, _)| share.min(most / asked).min(1.0)).collect()
}

/// A success counts earlier by the lowest median latency that its kind had in any step, because even an idle system answers
/// the first requests of a step only then.
fn buckets(run: &RunDirectory, steps: &[Step], has_flows: bool) -> Vec<Counts> {
    let (asked, ended) =
        if has_flows { (run.flows.rows(), run.flow_durations.rows()) } else { (run.rows(), run.rows()) };
    let mut unloaded_ms: BTreeMap<OperationId, f64> = BTreeMap::new();
    for step in steps {
        for (kind, tally) in Tally::by_kind(ended.due_between(step.from_s, step.to_s).iter(), run.precision())
        {
            let lowest = unloaded_ms.entry(kind).or_insert(f64::INFINITY);
            *lowest = lowest.min(tally.latencies.quantile_ms(0.5).unwrap_or(f64::INFINITY));
        }
    }
    let mut buckets = vec![Counts::default(); (run.end_s() / BUCKET_S).ceil() as usize];
    let place = |at_s: f64| (at_s / BUCKET_S) as usize;
    for one in asked.iter() {
        buckets.get_mut(place(one.due_s())).into_iter().for_each(|bucket| bucket.due += 1.0);
    }
    for one in ended.iter().filter(|one| one.outcome == OutcomeKind::Ok) {
        let delay_s = unloaded_ms.get(&one.kind).map_or(0.0, |ms| ms / 1e3);
        let at_s = one.done_s().map_or(f64::INFINITY, |at_s| (at_s - delay_s).max(one.due_s()));
        buckets.get_mut(place(at_s)).into_iter().for_each(|bucket| bucket.ok += 1.0);
    }
    buckets
}

#[cfg(test)]
mod tests {
    use std::{sync::Arc, time::Duration};

    use evaluation_synthetic::{SyntheticRun, stage};
    use loadgen_record::{
        read::Operation,
        table::{Storage, Table},
    };
    use loadgen_scenario::{OperationKind, Stage};

    use super::*;
    use crate::{curve::Curve, load::LoadFigures};

    /// A run with stages of so many milliseconds and such rates. `done` says when a request is answered, s.
    fn run(stages: &[(u64, f64)], mut done: impl FnMut(&Operation) -> f64) -> RunDirectory {
        let stages = stages
            .iter()
            .map(|&(ms, rate)| Stage { length: Duration::from_millis(ms), ..stage(1, rate, false) });
        let plan = SyntheticRun {
            stages: stages.collect(),
            events: vec![],
            faults: vec![],
            outages: vec![],
            ..SyntheticRun::leader_kill()
        };
        let mut run = plan.run();
        for one in run.history.operations.iter_mut().filter(|one| !one.is_setup()) {
            *one = one.at(Some(one.due_ns), Some((done(one) * 1e9) as i64));
        }
        run
    }

    fn queue(per_s: f64) -> impl FnMut(&Operation) -> f64 {
        let mut free_s: f64 = 0.0;
        move |one| {
            free_s = free_s.max(one.due_s()) + 1.0 / per_s;
            free_s
        }
    }

    fn curve(run: &RunDirectory) -> Curve {
        Curve::of(&[&LoadFigures::of(run).steps])
    }

    #[test]
    fn a_kind_of_request_that_is_always_slow_is_no_overload() {
        let done =
            |one: &Operation| one.due_s() + if one.kind == OperationKind::Discover { 3.0 } else { 0.001 };
        let knee = curve(&run(&[(4_000, 100.0), (4_000, 400.0)], done)).knee.unwrap();
        assert_eq!(knee.to_string(), "at least 400/s");
    }

    #[test]
    fn neither_a_brief_step_nor_a_backlog_decides() {
        for last in [(100, 2_000.0), (4_000, 50.0)] {
            let curve = curve(&run(&[(4_000, 100.0), (4_000, 400.0), last], queue(250.0)));
            assert_eq!((curve.knee.unwrap().kept, curve.peak().unwrap().rate), (Some(100.0), 400.0));
        }
    }

    #[test]
    fn flows_that_fall_behind_are_overload_although_their_requests_do_not_queue() {
        let stages = [(4_000, 100.0), (4_000, 400.0)];
        let flows = run(&stages, queue(250.0)).rows().iter().collect::<Vec<_>>();
        let mut run = run(&stages, |one| one.due_s() + 0.001);
        assert!(curve(&run).keeps_up);
        run.flows = Arc::new(Table::of(&Storage::default(), flows));
        run.flow_durations = run.flows.clone();
        assert_eq!(curve(&run).knee.unwrap().kept, Some(100.0));
    }
}
