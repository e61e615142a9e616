//! The implied limits whose reference is a fixed error rate. Those that ask for any or half of the answers hold for each kind
//! too, so that what still works does not hide what does not.

use loadgen_record::{limit::Stalls, quantity::counted, read::RunDirectory, traffic::is_cut_off};
use loadgen_scenario::{Metric, OperationId, OutcomeKind, Scenario};

use super::{
    Condition, due, ended_by,
    periods::{self, Health},
    tally,
};
use crate::service::{Answers, Confidence, Reference, Service};

/// The error rate that a load test tolerates by default.
const FEW_ERRORS: f64 = 0.01;
/// With a higher error rate, a run has shown almost nothing, whatever its faults were.
const MAX_ERRORS: f64 = 0.95;
/// Fewer requests of a kind say nothing about its error rate: all may have met a short outage.
const MIN_OFFERED: u64 = 20;

/// Rounded down, so that it never seems to reach a limit that it misses.
fn success_rate(answers: &Answers) -> f64 {
    (1e5 * answers.ok as f64 / answers.all().max(1) as f64).floor() / 1e5
}

/// Requests succeeded in every stage that has any. A run that was ended early may have had no time for that in the last one.
pub fn every_stage(run: &RunDirectory, stalls: &Stalls) -> Condition {
    let (mut silent, mut seen, mut last_is_silent) = (Vec::new(), 0, false);
    let kinds = run.totals().kinds;
    for (place, (from_s, to_s)) in run.phases().stages().into_iter().enumerate() {
        // Once every kind was answered, the rest of the stage changes nothing.
        let mut missing = kinds.clone();
        let deciding = run.rows().due_between(from_s, to_s).iter().take_while(|one| {
            let is_open = !missing.is_empty();
            missing.retain(|kind| *kind != one.kind || one.outcome != OutcomeKind::Ok);
            is_open
        });
        let each = tally(run, deciding, stalls);
        if each[&None].all() == 0 {
            continue;
        }
        seen += 1;
        let unanswered = each.iter().find(|(kind, answers)| {
            let service = Reference::error_rate(1.0).compare(answers, Confidence::Likely);
            service >= Service::Suspect && (kind.is_none() || answers.all() >= MIN_OFFERED)
        });
        last_is_silent = unanswered.is_some();
        silent.extend(unanswered.map(|(kind, _)| match kind {
            None => format!("nothing in stage {}", place + 1),
            Some(kind) => format!("no {} in stage {}", run.scenario.operation_name(*kind), place + 1),
        }));
    }
    let only_cut_off = run.manifest.interrupted.is_some() && last_is_silent && silent.len() == 1;
    Condition {
        holds: silent.is_empty() && seen > 0,
        unseen: seen == 0 || only_cut_off,
        value: Some((seen - silent.len() as u64) as f64),
        shown: if silent.is_empty() { counted(seen, "stage") } else { silent.join(", ") },
        samples: seen,
    }
}

/// At least half of each request and flow succeeded after the warm-up, while a majority and all other members were up.
pub fn half_answered(run: &RunDirectory, stalls: &Stalls) -> Condition {
    let (phases, periods, load) = (run.phases(), periods::of(run), &run.scenario.load);
    let measured =
        |span_s, until_s| ended_by(run, span_s, until_s).filter(|one| !phases.is_warmup(one.due_s()));
    let up = periods.iter().enumerate().filter(|(_, period)| period.health != Health::Down);
    let owed = up.flat_map(|(place, period)| {
        let next_down = periods[place..].windows(2).find(|pair| pair[1].health == Health::Down);
        measured((period.from_s, period.to_s), next_down.map_or(f64::INFINITY, |pair| pair[0].to_s))
    });
    let owed = tally(run, owed, stalls);
    let whole = if periods.len() > 1 {
        &tally(run, measured((0.0, run.end_s()), f64::INFINITY), stalls)
    } else {
        &owed
    };
    let (main, none) = (load.main_operations(), Answers::default());
    let conditions = whole.iter().filter_map(|(&kind, all)| {
        let (answers, is_few) = (owed.get(&kind).unwrap_or(&none), kind.is_some() && all.all() < MIN_OFFERED);
        let is_flow = kind.is_some_and(|kind| load.flows.contains_key(&kind));
        if (is_few && kind.is_some_and(|kind| !main.contains(&kind) || all.all() == 0))
            || (is_flow && has_limit_on_errors(&run.scenario, kind))
        {
            return None;
        }
        let service = Reference::error_rate(0.5).compare(answers, Confidence::Provisional);
        let is_judged = kind.is_none() || answers.all() >= MIN_OFFERED;
        let mut shown = format!("{:.5} ({} of {})", success_rate(answers), answers.ok, answers.all());
        shown.extend(kind.map(|kind| format!(" for {}", run.scenario.operation_name(kind))));
        if all.all() > answers.all() {
            let (left_out, of_all) = (all.all() - answers.all(), success_rate(all));
            shown +=
                &format!(", without {left_out} for which faults left too few members; of all {of_all:.5}");
        }
        Some(Condition {
            holds: (service <= Service::TooFew || !is_judged) && all.ok > 0 && all.error_rate() <= MAX_ERRORS,
            unseen: service < Service::Suspect || !is_judged,
            value: Some(success_rate(answers)),
            shown,
            samples: answers.all(),
        })
    });
    Condition::worst(conditions.chain(load.flows.keys().filter_map(|flow| mostly_cut_off(run, *flow))))
}

/// A flow whose end was mostly not seen has not been shown to work.
fn mostly_cut_off(run: &RunDirectory, flow: OperationId) -> Option<Condition> {
    let started =
        || run.flows.rows().iter().filter(|one| one.kind == flow && one.outcome != OutcomeKind::Shed);
    let (all, cut_off) = (started().count() as u64, started().filter(is_cut_off).count() as u64);
    let name = run.scenario.operation_name(flow);
    (2 * cut_off > all).then(|| Condition {
        holds: false,
        unseen: true,
        value: None,
        shown: format!("{cut_off} of {all} flows {name} did not end; raise client.timeouts.convergence"),
        samples: all,
    })
}

/// Whether nothing in a scenario allows errors: a fault, a limit on them, or operations that can conflict.
pub fn expects_few_errors(scenario: &Scenario) -> bool {
    scenario.cluster.has_named_requests()
        && scenario.faults.is_empty()
        && !has_limit_on_errors(scenario, None)
}

/// Whether the scenario limits the errors of this kind of request, or with `None` those of all.
fn has_limit_on_errors(scenario: &Scenario, kind: Option<OperationId>) -> bool {
    // Requests of a flow fail with it.
    let covers = |named: Option<OperationId>| {
        let steps = named.and_then(|flow| scenario.load.flows.get(&flow)).map_or(&[][..], |flow| &flow.steps);
        named == kind || kind.is_some_and(|kind| steps.contains(&kind))
    };
    scenario.pass.limits.iter().any(|limit| {
        covers(limit.operation)
            && matches!(
                limit.metric,
                Metric::SuccessRate | Metric::Count(OutcomeKind::Failed | OutcomeKind::Unknown)
            )
    })
}

/// Until when a load is not meant to overload, s. A sweep only ever rises, and spends less than half of its time at its peak. Its
/// first quarter is judged.
fn within_capacity_s(run: &RunDirectory) -> f64 {
    let stages = Vec::from_iter(run.scenario.load.stages.iter().filter(|stage| !stage.warmup));
    let rates = Vec::from_iter(stages.iter().flat_map(|stage| [stage.rate_from, stage.rate_to]));
    let seconds = |least: f64| -> f64 {
        stages.iter().filter(|stage| stage.rate_from >= least).map(|stage| stage.length.as_secs_f64()).sum()
    };
    let is_sweep = rates.is_sorted() && rates.last().is_some_and(|peak| 2.0 * seconds(*peak) <= seconds(0.0));
    run.phases().end_s() - if is_sweep { 0.75 * seconds(0.0) } else { 0.0 }
}

/// The error rate of the requests without a limit on errors is not clearly above 1 %. A flow may have that for each of its steps.
pub fn few_errors(run: &RunDirectory, stalls: &Stalls) -> Condition {
    let (phases, scenario) = (run.phases(), &run.scenario);
    let measured = due(run, (0.0, within_capacity_s(run))).filter(|one| !phases.is_warmup(one.due_s()));
    let condition = |answers: &Answers, limit: f64, name: String| Condition {
        holds: Reference::error_rate(limit.min(0.5)).compare(answers, Confidence::Provisional)
            != Service::Failing,
        unseen: false,
        value: Some(success_rate(answers)),
        shown: format!("{} of {}{name}", answers.failed, answers.all()),
        samples: answers.all(),
    };
    let (mut all, mut of_flows) = (Answers::default(), Vec::new());
    for (kind, answers) in tally(run, measured, stalls) {
        let Some(kind) = kind.filter(|kind| !has_limit_on_errors(scenario, Some(*kind))) else { continue };
        match scenario.load.flows.get(&kind) {
            Some(flow) if flow.steps.iter().any(|step| has_limit_on_errors(scenario, Some(*step))) => {}
            Some(flow) => {
                let name = format!(" for {}", scenario.operation_name(kind));
                of_flows.push(condition(&answers, FEW_ERRORS * flow.steps.len() as f64, name));
            }
            None => all.extend(&answers),
        }
    }
    Condition::worst([condition(&all, FEW_ERRORS, String::new())].into_iter().chain(of_flows))
}
