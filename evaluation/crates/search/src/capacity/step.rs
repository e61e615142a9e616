//! Judges one step. Pure.

use std::path::PathBuf;

use evaluation_analysis::{
    assessment::{Assessment, assess},
    findings::{Kind, Rule, Variant},
    series::{BUCKET_S, Bucket},
    verdict::Verdict,
};
use loadgen_record::{EventKind, quantity::time, read::RunDirectory, statistics::Distribution};
use loadgen_scenario::Metric;
use serde::Serialize;

use super::{
    bottleneck,
    figures::{Figures, measured_buckets, measured_span_s},
    search::Outcome,
};

/// Latency that rises by this share of the elapsed time shows a backlog: the rate is that much above the throughput.
const BACKLOG_SLOPE: f64 = 0.01;
/// So does an uneven rise by this factor, if the requests in flight have grown by this share of all, and by this number.
const BACKLOG_RISE: f64 = 1.2;
const BACKLOG_SHARE: f64 = 0.05;
const BACKLOG_REQUESTS: f64 = 5.0;

/// The failures that too high a rate explains.
const OVERLOAD: [Kind; 4] = [Kind::Limit, Kind::Unavailable, Kind::Outage, Kind::Leak];

/// A run at one rate.
#[derive(Debug, Clone, Serialize)]
pub(super) struct Step {
    /// Requests that were due, per second.
    pub(super) rate: f64,
    #[serde(rename = "verdict")]
    pub(super) outcome: Outcome,
    /// Why it did not pass.
    pub(super) reason: Option<String>,
    #[serde(flatten)]
    pub(super) figures: Figures,
    /// Its run directory within the folder of the search, if that is kept.
    pub(super) run: Option<PathBuf>,
}

impl Step {
    /// `unloaded_ms` is the mean latency at a rate that the system sustains, if one is known.
    pub(super) fn judge(mut run: RunDirectory, rate: f64, unloaded_ms: Option<f64>) -> Self {
        let assessment = assess(&run);
        let figures = Figures::of(&mut run, &assessment);
        let (outcome, reason) = outcome(&run, &assessment, &figures, unloaded_ms);
        Self { rate, outcome, reason, figures, run: None }
    }
}

fn outcome(
    run: &RunDirectory,
    assessment: &Assessment,
    figures: &Figures,
    unloaded_ms: Option<f64>,
) -> (Outcome, Option<String>) {
    if let Some(violation) = assessment.failures().find(|finding| !OVERLOAD.contains(&finding.kind)) {
        return (Outcome::Violation, Some(violation.text.clone()));
    }
    let interrupted =
        assessment.finding(Kind::Incomplete).and_then(|finding| finding.evidence.first().cloned());
    // A load generator without ports or descriptors ends its run.
    let lack = || assessment.errors.iter().find_map(|error| bottleneck::lack(&error.example));
    if let Some(why) = interrupted.as_ref().and_then(|_| lack()) {
        return (Outcome::Generator, Some(why));
    }
    if let Some(why) = interrupted.or_else(|| inactive_fault(run, assessment)) {
        return (Outcome::Invalid, Some(why));
    }
    let backlog = backlog(measured_buckets(run, assessment));
    if assessment.judgement.verdict == Verdict::Pass && backlog.is_none() {
        return (Outcome::Met, None);
    }
    let open = Vec::from_iter(assessment.findings.iter().filter_map(|finding| match &finding.rule {
        Rule::Limit { text, .. } if finding.kind != Kind::HistoryMissing => Some((text, finding)),
        _ => None,
    }));
    // A limit of the scenario says more than the lag that left it undecided.
    let undecided = open.iter().min_by_key(|(_, finding)| finding.kind == Kind::GeneratorLate);
    let undecided = undecided.map(|(limit, finding)| (limit, finding.evidence.concat()));
    let is_too_short = open.iter().all(|(_, finding)| finding.variant == Some(Variant::NothingDue));
    if let Some((limit, shown)) = undecided.as_ref().filter(|_| backlog.is_none() && is_too_short) {
        return (Outcome::Invalid, Some(format!("limit {limit:?} has {shown}; raise --duration")));
    }
    let misses_errors = run.scenario.pass.limits.iter().any(|limit| {
        matches!(limit.metric, Metric::SuccessRate | Metric::Count(_))
            && open.iter().any(|(text, finding)| **text == limit.text && finding.is_failure())
    });
    let missed = assessment.failures().next().map(|finding| finding.text.clone()).or(backlog);
    if missed.is_none() && undecided.is_none() {
        return (Outcome::Invalid, assessment.judgement.reasons.first().cloned());
    }
    // Without an earlier step, the start of the warm-up has to stand for an idle system.
    let quickest = || assessment.series.iter().filter_map(|bucket| bucket.latency_ms[0]).reduce(f64::min);
    // Errors of the warm-up explain nothing.
    let error = assessment.errors.iter().find(|error| error.last_s >= measured_span_s(run).0);
    let evidence = bottleneck::Evidence {
        figures,
        unloaded_ms: unloaded_ms.or_else(quickest),
        is_undecided: missed.is_none(),
        misses_errors,
        error: error.map(|error| error.example.as_str()),
    };
    if let Some(why) = evidence.generator(&run.scenario) {
        return (Outcome::Generator, Some(why));
    }
    let error = evidence.error.map(|error| format!("; most frequent error: {error}")).unwrap_or_default();
    match missed {
        Some(why) => (Outcome::NotMet, Some(why + &error)),
        None => {
            let why =
                undecided.map(|(limit, shown)| format!("limit {limit:?} could not be decided: {shown}"));
            (Outcome::Undecided, why)
        }
    }
}

/// Why a fault may not have been active during the whole measured part.
fn inactive_fault(run: &RunDirectory, assessment: &Assessment) -> Option<String> {
    let (from_s, to_s) = measured_span_s(run);
    let inactive = run.scenario.faults.iter().enumerate().find_map(|(index, fault)| {
        let events =
            |kind| run.events.iter().filter(move |event| event.event == kind && event.fault == Some(index));
        let why = match events(EventKind::Fault).map(|event| event.completed_s).reduce(f64::max) {
            None => "was never injected",
            Some(at_s) if at_s > from_s => "took effect after the warm-up; raise --warmup",
            _ if events(EventKind::Heal).any(|event| event.invoked_s < to_s - BUCKET_S) => {
                "ended before the step did"
            }
            _ => return None,
        };
        Some(format!("the {} of {} {why}", fault.kind.name(), fault.target))
    });
    inactive.or_else(|| assessment.finding(Kind::IneffectiveFault).map(|finding| finding.text.clone()))
}

/// Describes a backlog that grows throughout these buckets. The p99 shows one of a rare kind of request.
fn backlog(buckets: &[Bucket]) -> Option<String> {
    let third = buckets.len() / 3;
    let elapsed_ms = 2.0 * third as f64 * BUCKET_S * 1e3;
    let count = |of: fn(&Bucket) -> u64| buckets.iter().map(of).sum::<u64>() as f64;
    let offered = count(|bucket| bucket.offered);
    let ended = count(|bucket| bucket.ok + bucket.failed + bucket.unknown + bucket.shed);
    let is_behind = offered - ended > (BACKLOG_SHARE * offered).max(BACKLOG_REQUESTS);
    let gap_ms = buckets.len() as f64 * BUCKET_S * 1e3 / offered;
    [(0, "median"), (1, "p99")].into_iter().find_map(|(column, name)| {
        let [first, middle, last] = [0, 1, 2].map(|part| {
            let part = &buckets[part * third..(part + 1) * third];
            part.iter().filter_map(|bucket| bucket.latency_ms[column]).collect::<Distribution>()
        });
        let [from, between, to] = [first.quantile(0.5)?, middle.quantile(0.5)?, last.quantile(0.5)?];
        // A single stall or a sudden change raises only one of the two halves.
        let rises = (between - from).min(to - between) > BACKLOG_SLOPE * elapsed_ms / 2.0;
        // By Little's law, each further request in the queue adds the gap between two requests.
        let is_beyond_noise = to - from >= gap_ms && last.quantile(0.25)? > first.quantile(0.75)?;
        let grows = (rises && is_beyond_noise) || (is_behind && to > BACKLOG_RISE * from);
        (grows && to - from > batch_ms(buckets, column))
            .then(|| format!("the backlog grew: the {name} latency rose from {} to {}", time(from), time(to)))
    })
}

/// How far apart the batches are in which answers come, or 0 if they do not. Within a batch, latency falls as fast as time passes.
fn batch_ms(buckets: &[Bucket], column: usize) -> f64 {
    let points = Vec::from_iter(buckets.iter().filter_map(|one| Some((one.from_s, one.latency_ms[column]?))));
    let falls = points.windows(2).filter(|pair| pair[0].1 - pair[1].1 > (pair[1].0 - pair[0].0) * 1e3 / 2.0);
    let (mut highest, mut drop) = (0.0_f64, 0.0_f64);
    for (_, ms) in &points {
        highest = highest.max(*ms);
        drop = drop.max(highest - ms);
    }
    if 2 * falls.count() >= points.len() { drop } else { 0.0 }
}

#[cfg(test)]
mod tests {
    use evaluation_synthetic::SyntheticRun;

    use super::*;

    fn grows(latency_ms: impl Fn(f64) -> [f64; 2]) -> bool {
        let bucket = |place: u32| {
            let from_s = f64::from(place) * BUCKET_S;
            let [p50, p99] = latency_ms(from_s).map(Some);
            Bucket { from_s, offered: 10, ok: 10, latency_ms: [p50, p99, p99], ..Bucket::default() }
        };
        backlog(&Vec::from_iter((0..50).map(bucket))).is_some()
    }

    #[test]
    fn steadily_rising_latency_is_a_backlog_and_a_stall_or_noise_is_not() {
        assert!(grows(|s| [500.0 + 20.0 * s; 2]), "2 % too many requests");
        assert!(grows(|s| [2.0, 10.0 + 100.0 * s]), "too many of a rare kind");
        assert!(!grows(|s| [10.0 + s; 2]));
        assert!(!grows(|s| [if s > 3.0 { 900.0 } else { 10.0 }; 2]));
        assert!(!grows(|s| [20.0 * s + (s * 7919.0) % 1000.0; 2]));
    }

    #[test]
    fn batches_are_no_backlog_in_any_phase_unless_they_fall_behind() {
        for (period, phase) in [0.4, 0.7, 1.3, 2.1].into_iter().flat_map(|s| (0..20).map(move |at| (s, at))) {
            let grows = |slope: f64| {
                let bucket = |place: u32| {
                    let from_s = f64::from(place) * BUCKET_S;
                    let wait_s =
                        (period * f64::from(phase) / 20.0 - from_s).rem_euclid(period) + slope * from_s;
                    let latency_ms = [Some(1e3 * wait_s); 3];
                    Bucket { from_s, offered: 5, ok: 4, latency_ms, ..Bucket::default() }
                };
                backlog(&Vec::from_iter((0..30).map(bucket))).is_some()
            };
            assert!(!grows(0.0), "every {period} s, phase {phase}");
            assert!(period > 0.5 || grows(0.4), "phase {phase}");
        }
    }

    #[test]
    fn a_rise_that_queues_less_than_one_request_is_no_backlog() {
        let grows = |offered| {
            let bucket = |place: u32| {
                let latency_ms = [Some(2.0 + 2.0 * f64::from(place)); 3];
                Bucket { offered, ok: offered, latency_ms, ..Bucket::default() }
            };
            backlog(&Vec::from_iter((0..10).map(bucket))).is_some()
        };
        assert_eq!([grows(2), grows(200)], [false, true]);
    }

    #[test]
    fn an_uneven_rise_is_a_backlog_if_fewer_requests_end_than_are_due() {
        let grows = |ok, last_ms| {
            let bucket = |place: u32| {
                let latency_ms = [Some(if place < 14 { 400.0 } else { last_ms }); 3];
                Bucket { offered: 5, ok, latency_ms, ..Bucket::default() }
            };
            backlog(&Vec::from_iter((0..21).map(bucket))).is_some()
        };
        assert_eq!([grows(4, 800.0), grows(5, 800.0), grows(4, 400.0)], [true, false, false]);
    }

    #[test]
    fn a_lost_write_is_a_violation_and_a_fault_in_the_measured_part_makes_a_step_invalid() {
        let mut run = SyntheticRun::leader_kill().run();
        let step = Step::judge(run.clone(), 100.0, None);
        assert_eq!(step.outcome, Outcome::Invalid);
        assert!(step.reason.unwrap().contains("raise --warmup"));
        run.readback.as_mut().unwrap().nodes[0].images.clear();
        assert_eq!(Step::judge(run, 100.0, None).outcome, Outcome::Violation);
    }
}
