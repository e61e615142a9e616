//! The evidence that the tester was disturbed: its machine stalled, its load generator was late, or other programs took the CPUs.
//!
//! [`Stalls`] says when. No latency is adjusted for that: a finding is in doubt if it vanishes without the disturbed requests.

use std::ops::Range;

use loadgen_record::{
    MachineMetric, Operation,
    limit::{LATEST_MS, LimitReport, Recordings, Stalls, mean, was_overloaded},
    quantity::time,
    table::Rows,
    trials::State,
};
use loadgen_scenario::{Driver, Implied, Limit, Metric, OutcomeKind, Scenario};

use super::{
    DECIDING_S,
    doubts::{Case, Grounds, LESS_LOAD},
    limits::{Broken, delays_can_break},
};
use crate::{Finding, Rule};

/// How much of the time before a moment shows what the system was like then, s.
const RECENT_S: f64 = 5.0;
/// Competition for the CPUs explains latencies of up to this multiple of their limit.
const CONTENDED_SLOWER: f64 = 10.0;
/// Nodes that together use less are not limited by the CPU, percent of one core.
const BUSY_PERCENT: f64 = 25.0;
/// The kernel and the Docker engine alone use less, percent of all CPUs.
const OTHERS_PERCENT: f64 = 25.0;
/// A request is slow if it takes this share of its timeout.
const SLOW_SHARE: f64 = 0.1;
/// Nodes that answer a smaller share of the requests may be stuck.
const MIN_OK_RATIO: f64 = 0.05;

/// A limit that is not met, and can be measured again.
pub(crate) struct Delayed<'a> {
    pub(crate) limit: &'a Limit,
    pub(crate) judged: &'a LimitReport,
    pub(crate) stalls: &'a Stalls,
    pub(crate) without_stalls: &'a dyn Fn() -> LimitReport,
    /// Also without the pauses of the load generator.
    pub(crate) without_delays: &'a dyn Fn() -> LimitReport,
}

pub(super) fn delayed(
    Delayed { limit, judged, stalls, without_stalls, without_delays }: &Delayed,
) -> Option<String> {
    let vanishes = |rest: &LimitReport| {
        rest.holds || (!judged.undecided && (rest.undecided || (rest.samples == 0 && judged.samples > 0)))
    };
    let rest = (!stalls.is_empty() && !limit.excludes_stalls && judged.samples > 0).then(without_stalls);
    let pause_ms = stalls.longest_pause_ms();
    let late = format!("the load generator was up to {} late itself", time(pause_ms));
    if let Some(LimitReport { shown, .. }) = rest.filter(vanishes) {
        let stalled = time(stalls.excluded_s() * 1e3);
        let also = if pause_ms > LATEST_MS { format!("; {late}") } else { String::new() };
        return Some(format!(
            ", but only while the machine stalled: {shown} without {stalled} of machine stalls{also}"
        ));
    }
    let rest = without_delays();
    if pause_ms > if judged.undecided { LATEST_MS } else { 0.0 } && vanishes(&rest) {
        return Some(format!(", but {late}"));
    }
    // Competition slows all requests down a little, so none can be left out.
    let (Metric::Latency { quantile }, Some(value_ms)) = (limit.metric, rest.value) else { return None };
    (!judged.undecided
        && 2.0 * stalls.contended_share() > 1.0 - quantile
        && value_ms <= (CONTENDED_SLOWER * limit.value).min(limit.value + stalls.contention_ms()))
    .then(|| ", but other programs competed for the CPU".to_owned())
}

/// Disturbances of which it is unknown which requests they have met.
pub(super) fn whole_run(Broken { run, limit, report, .. }: &Broken) -> Option<String> {
    let is_late = run.latest_ms > LATEST_MS
        && run.scenario.pass.implied.contains(&Implied::InTime)
        && !run.scenario.runs_commands();
    if is_late && !run.stalls.locates(run.latest_ms) {
        return Some(", but the load generator was late".to_owned());
    }
    let percent = run.starvation?;
    limit
        .is_none_or(|limit| limit.resource().is_none() && delays_can_break(limit, report.value))
        .then(|| format!(", but other programs used {percent:.0} % of the CPUs"))
}

/// The part of a failed wait whose answers have decided it.
pub(crate) fn decisive(finding: &Finding) -> Option<(f64, f64)> {
    let (from_s, ended_s) = finding.span_s?;
    let to_s = finding.unsteady.as_ref().and_then(|one| one.counted_s).unwrap_or(ended_s);
    Some((to_s - ((to_s - from_s) / 3.0).max(DECIDING_S), to_s))
}

/// A prompt error is no sign of a slow machine, and the trial has waited longer anyway.
pub(super) fn trial(Case { run, finding }: &Case) -> Grounds {
    let last = run.trials.last()?;
    // If the request had ample time on as busy a machine, that does not explain why it has none without load.
    let was_prompt = |name: &str| {
        let before_s = last.began_s - RECENT_S..last.began_s;
        let prompt_ns = Some(run.scenario.load.timeout.as_nanos() as u64 / 10);
        let prompt = run.operations.due_between(before_s.start, before_s.end).iter().filter(|one| {
            run.scenario.operation_name(one.kind) == name
                && one.outcome == OutcomeKind::Ok
                && one.latency_ns() < prompt_ns
        });
        // Pressure has a ceiling, so only stalls show that the machine has become busier still.
        let is_busier =
            run.stalls.overlap_s(last.healed_s, last.ended_s) > 0.1 * (last.ended_s - last.healed_s);
        was_overloaded(run.machine, &before_s) && !is_busier && prompt.count() > 1
    };
    let has_timed_out = match finding.rule {
        Rule::Steady => finding.unsteady.as_ref().is_some_and(|one| {
            one.state == State::Slow || (one.state == State::Unanswered && !was_prompt(&one.subject))
        }),
        Rule::Restarts => finding.members.iter().all(|member| !run.last_words.contains_key(&member.id)),
        Rule::Serves | Rule::NoOutage | Rule::Limit { implied: Some(_), .. } => true,
        _ => false,
    };
    // A request is slow by the median of its latest answers, so a busy part of their time is enough.
    let is_slow = finding.unsteady.as_ref().is_some_and(|one| one.state == State::Slow);
    let was_busy = |(from_s, to_s): (f64, f64)| {
        let ends_s = (0..).map(|step| to_s - f64::from(step) * RECENT_S).take_while(|end_s| *end_s > from_s);
        ends_s.map(|end_s| end_s - RECENT_S..end_s).any(|span_s| was_overloaded(run.machine, &span_s))
    };
    ((has_timed_out && was_overloaded(run.machine, &(last.began_s..f64::INFINITY)))
        || (is_slow && decisive(finding).is_some_and(was_busy)))
    .then(|| (None, format!("this machine had no CPU time left; {LESS_LOAD}")))
}

/// If other programs have starved the nodes of a run, how much of the CPUs they used, percent. Such nodes are busy, and answer
/// slowly. Nodes that are stuck answer nothing, and those that wait for something are idle.
pub fn starvation(run: &Recordings, operations: Rows<Operation>) -> Option<f64> {
    if !can_detect_starvation(run.scenario, &run.manifest.driver) {
        return None;
    }
    taken_by_others(run, &overload(run, operations)?)
}

/// Whether a run with this driver can tell that its nodes were starved.
///
/// What a fault did could not be told from the overload, and would be excused with it. Nodes that were already running, and
/// the other services of a Compose project, look like other programs.
pub fn can_detect_starvation(scenario: &Scenario, driver: &str) -> bool {
    scenario.faults.is_empty()
        && [Driver::Process.name(), Driver::Docker.name()].contains(&driver)
        && !scenario.cluster.is_compose()
}

/// The time from the first failed request to the end of the load, if the system was slow then, and did not end up stuck.
fn overload(run: &Recordings, operations: Rows<Operation>) -> Option<Range<f64>> {
    let is_ok = |request: &Operation| request.outcome == OutcomeKind::Ok;
    let to_s = run.end_s;
    let from_s = operations.due_between(0.0, to_s).iter().find(|request| !is_ok(request))?.due_s();
    let requests = operations.due_between(from_s, to_s);
    let slow_ns = run.scenario.load.timeout.mul_f64(SLOW_SHARE).as_nanos() as u64;
    let ok = requests.iter().filter(is_ok).count();
    let slow =
        requests.iter().filter(|request| is_ok(request) && request.latency_ns() >= Some(slow_ns)).count();
    let is_slow = 2 * slow > ok && ok as f64 >= MIN_OK_RATIO * requests.iter().count() as f64;
    let still_answers = operations.due_between(to_s - DECIDING_S, to_s).iter().any(|one| is_ok(&one));
    (to_s - from_s >= DECIDING_S && is_slow && still_answers).then_some(from_s..to_s)
}

/// How much of the CPUs other programs used in some time, if busy nodes had to compete with them, percent.
fn taken_by_others(run: &Recordings, span_s: &Range<f64>) -> Option<f64> {
    let of_others = run.machine.iter().filter(|one| one.metric == MachineMetric::OtherCpuPercent);
    let mut others = mean(of_others.filter(|one| span_s.contains(&one.from_s)).map(|one| one.value))?;
    let samples = run.nodes.iter().filter(|one| span_s.contains(&one.at_s));
    let nodes = mean(samples.map(|one| one.cpu_percent.into()))? * f64::from(run.scenario.cluster.nodes);

    // Containers are no child processes of the run.
    if run.manifest.driver == Driver::Docker.name() {
        others -= nodes / run.manifest.machine.cores.max(1) as f64;
    }
    (was_overloaded(run.machine, span_s) && nodes >= BUSY_PERCENT && others >= OTHERS_PERCENT)
        .then_some(others)
}
