//! Applies the test of service to the periods of a schedule. Each implied limit on answers selects periods and a reference.

mod condition;
mod floors;
mod periods;
mod recovered;

use std::{collections::BTreeMap, time::Duration};

use loadgen_record::{Operation, limit::Stalls, read::RunDirectory, traffic::is_cut_off};
use loadgen_scenario::{OperationId, OutcomeKind};

pub use self::{
    condition::Condition,
    floors::{every_stage, expects_few_errors, few_errors, half_answered},
    recovered::recovered,
};
use super::{Answers, Confidence, DECIDING_S, Reference, Service};

/// The answers to each request and flow, and to all requests together (`None`).
type Tally = BTreeMap<Option<OperationId>, Answers>;

/// The requests and flows that were due in some time. A flow that found no user counts as its first step.
fn due(run: &RunDirectory, span_s: (f64, f64)) -> impl Iterator<Item = Operation> {
    ended_by(run, span_s, f64::INFINITY)
}

/// Those of them that had ended by some moment, at which a fault may have met the others.
fn ended_by(run: &RunDirectory, (from_s, to_s): (f64, f64), until_s: f64) -> impl Iterator<Item = Operation> {
    let has_ended = move |one: &Operation| one.done_s().unwrap_or(one.due_s()) < until_s;
    // The latency of a flow leaves out the time in which its user thinks.
    let mut on_clock = run.flow_durations.rows().due_between(from_s, to_s).iter();
    let flows = run.flows.rows().due_between(from_s, to_s).iter().filter(move |flow| {
        has_ended(&on_clock.next().unwrap_or(*flow)) && flow.outcome != OutcomeKind::Shed && !is_cut_off(flow)
    });
    run.rows().due_between(from_s, to_s).iter().filter(has_ended).chain(flows)
}

/// Counts operations, without the failures and latencies that `stalls` have disturbed.
fn tally(run: &RunDirectory, operations: impl Iterator<Item = Operation>, stalls: &Stalls) -> Tally {
    let (mut each, last_s) = (BTreeMap::<OperationId, Answers>::new(), run.end_s() - DECIDING_S);
    for one in operations {
        let answers = each.entry(one.kind).or_default();
        match one.latency_ns() {
            Some(_) if stalls.disturbs(&one) || stalls.is_contended(one.due_s()) => answers.ok += 1,
            Some(latency_ns) => answers.add(Ok(()), Duration::from_nanos(latency_ns)),
            // It may have been answered after the recording had ended.
            None if is_cut_off(&one) && one.due_s() > last_s => {}
            None => answers.failed += u64::from(!stalls.disturbs(&one)),
        }
    }
    let mut all = Answers::default();
    each.iter()
        .filter(|(kind, _)| !run.scenario.load.flows.contains_key(kind))
        .for_each(|(_, one)| all.extend(one));
    each.into_iter().map(|(kind, answers)| (Some(kind), answers)).chain([(None, all)]).collect()
}

/// The latest error of a request.
fn last_error(run: &RunDirectory, kind: Option<OperationId>) -> String {
    let errors = run.history.errors.iter().filter(|error| kind.is_none_or(|kind| error.operation == kind));
    errors.max_by(|a, b| a.last_s.total_cmp(&b.last_s)).map(|error| error.example.clone()).unwrap_or_default()
}

/// The answers to the request or flow with this name that were due in some time.
pub fn answers_to(run: &RunDirectory, name: &str, span_s: (f64, f64)) -> Option<(OperationId, Answers)> {
    let own = due(run, span_s).filter(|one| run.scenario.operation_name(one.kind) == name);
    tally(run, own, &Stalls::default()).into_iter().find_map(|(kind, answers)| Some((kind?, answers)))
}

/// The reference that a control gives for a request in some time; or else why it gives none, in words.
pub(crate) fn reference_in(
    control: &RunDirectory,
    name: &str,
    (from_s, to_s): (f64, f64),
) -> Result<Reference, String> {
    let unfinished = || "a control without faults did not work to its end either".to_owned();
    let (kind, usual) = answers_to(control, name, (from_s, to_s)).ok_or_else(unfinished)?;
    // A quota may have run out during that time.
    let last = answers_to(control, name, (from_s.midpoint(to_s).min(to_s - DECIDING_S), to_s));
    if usual.ok == 0 || last.is_some_and(|(_, last)| is_dead(&last)) {
        return Err(used_up(control, Some(kind)));
    }
    control.manifest.complete.then(|| Reference::of(usual, kind, &control.scenario)).ok_or_else(unfinished)
}

/// The control of a run, or why there is none; `None` if the warm period before the first fault has to do.
pub fn control_of(run: &RunDirectory) -> Option<Result<&RunDirectory, &str>> {
    match run.control.as_ref()? {
        Err(why) => Some(Err(why)),
        Ok(control) if !has_inherited(control, run) => Some(Ok(control)),
        // Its copies share state, which may be a quota as well as the damage of the fault.
        Ok(_) if run.statuses.iter().any(|row| row.status == 429) => {
            Some(Err("a control without faults was refused from its start, as when copies share a quota"))
        }
        Ok(_) => None,
    }
}

/// Whether a control was worse than its run from its start until the first fault, so that it has inherited some state.
fn has_inherited(control: &RunDirectory, run: &RunDirectory) -> bool {
    let first_s = periods::of(run)[0].to_s;
    // A control that begins well has used up a quota of its own.
    let [own, others, early] = [(run, first_s), (control, first_s), (control, first_s / 2.0)]
        .map(|(one, to_s)| tally(one, ended_by(one, (0.0, to_s), first_s), &Stalls::default()));
    own.into_iter().any(|(kind, usual)| {
        let Some((id, now)) = kind.zip(others.get(&kind)).filter(|_| usual.ok > 0) else { return false };
        Reference::of(usual, id, &run.scenario).compare(now, Confidence::Likely) == Service::Failing
            && early.get(&kind).is_none_or(|early| 2.0 * early.error_rate() >= now.error_rate())
    })
}

/// Says so if a request of a control no longer succeeds at its end.
pub(crate) fn dead_at_end(control: &RunDirectory) -> Option<String> {
    let end =
        tally(control, due(control, (control.end_s() - DECIDING_S, control.end_s())), &Stalls::default());
    end.iter().find(|(_, answers)| is_dead(answers)).map(|(kind, _)| used_up(control, *kind))
}

fn is_dead(answers: &Answers) -> bool {
    Reference::error_rate(1.0).compare(answers, Confidence::Likely) == Service::Failing
}

fn used_up(control: &RunDirectory, kind: Option<OperationId>) -> String {
    format!("the load alone causes that, as when it uses up a quota: {}", last_error(control, kind))
}
