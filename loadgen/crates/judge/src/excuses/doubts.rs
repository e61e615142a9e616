//! The evidence that the test itself may have caused a failure.

use std::time::Duration;

use loadgen_record::{
    EventKind,
    evidence::{
        ABSOLUTE_WAITS, EvidenceRow,
        finding::{ACCEPTED, UNSHIFTED_TIMERS, UNWATCHED},
    },
    limit::was_overloaded,
    properties::{Modality, Source},
    trials::State,
};

use loadgen_scenario::OutcomeKind;

use crate::{Finding, Kind, Observations, Rule};

/// How much of the time before a moment shows what the system was like then, s.
const RECENT_S: f64 = 5.0;

const LESS_LOAD: &str = "try a lower --rate, which is the rate in load.stages, or a longer load.timeout";

/// The fault behind a doubt, if there is one, and the doubt in words.
pub(super) type Grounds = Option<(Option<usize>, String)>;

/// A failure in its run.
pub(super) struct Case<'a> {
    pub(super) run: &'a Observations<'a>,
    pub(super) finding: &'a Finding,
}

impl Case<'_> {
    /// The user's rules are doubted like what they resemble. One that does not hold in time may only be late.
    fn kind(&self) -> Kind {
        match (self.finding.kind, &self.finding.rule) {
            (_, Rule::Property(_, Modality::Eventually)) | (Kind::CommandFailed, _) => Kind::NotRecovered,
            (Kind::LogMatch, _) => Kind::Crash,
            (kind, _) => kind,
        }
    }

    fn state(&self) -> Option<State> {
        self.finding.unsteady.as_ref().map(|one| one.state)
    }

    fn lacks_service(&self) -> bool {
        matches!(self.kind(), Kind::Outage | Kind::NotRecovered | Kind::Unavailable)
    }

    fn concerns(&self, row: &EvidenceRow) -> bool {
        self.finding.members.iter().any(|member| member.id == row.node)
    }

    fn is_crash_of(&self, row: &EvidenceRow) -> bool {
        self.kind() == Kind::Crash && self.concerns(row)
    }

    /// Whether a later trial has replaced the process of which this was observed.
    fn was_restarted(&self, row: &EvidenceRow) -> bool {
        let Self { run, .. } = self;
        let Some(trial) = run.trials.iter().find(|trial| trial.fault_numbers().contains(&row.fault)) else {
            return false;
        };
        let heals =
            run.events.iter().filter(|event| event.event == EventKind::Heal && event.node == row.node);
        let later = heals.filter(|heal| heal.invoked_s > trial.healed_s && self.follows(heal.invoked_s));
        later.filter_map(|heal| run.scenario.faults.get(heal.fault?)).any(|fault| fault.kind.ends_process())
    }

    fn follows(&self, at_s: f64) -> bool {
        self.finding.span_s.is_none_or(|(from_s, _)| at_s <= from_s)
    }

    /// Looks for a side effect of an earlier fault.
    fn left_with(&self, evidence: &str, what: &str, applies: impl Fn(&EvidenceRow) -> bool) -> Grounds {
        let earlier = self.run.faults.iter().filter(|fault| self.follows(fault.asked_s));
        let row = earlier
            .flat_map(|fault| self.run.evidence.of(fault.index))
            .find(|row| row.what == evidence && applies(row))?;
        Some((Some(row.fault), format!("fault {} left {} with {what}", row.fault, row.name)))
    }
}

pub(super) fn damaged_files(case: &Case) -> Grounds {
    let applies = matches!(case.kind(), Kind::Crash | Kind::NotRecovered);
    case.left_with(ACCEPTED, "damaged files", |row| applies && case.concerns(row))
}

pub(super) fn shifted_waits(case: &Case) -> Grounds {
    let applies = case.lacks_service() && case.finding.rule != Rule::Restarts;
    let what = "threads that wait for a time of the shifted clock";
    case.left_with(ABSOLUTE_WAITS, what, |row| applies && !case.was_restarted(row))
}

pub(super) fn unshifted_timers(case: &Case) -> Grounds {
    case.left_with(UNSHIFTED_TIMERS, "timers that ignore the shifted clock", |row| {
        (case.lacks_service() || case.is_crash_of(row)) && !case.was_restarted(row)
    })
}

pub(super) fn untraced_syncs(case: &Case) -> Grounds {
    let applies = matches!(case.kind(), Kind::WrongAnswer | Kind::Diverged | Kind::NotRecovered);
    let what = "a disk that ignored sync_file_range, because its processes could not be traced";
    case.left_with(UNWATCHED, what, |row| applies || case.is_crash_of(row))
}

pub(super) fn overloaded_system(Case { run, finding }: &Case) -> Grounds {
    let one = finding.unsteady.as_ref()?;
    if one.state == State::Overloaded {
        return Some((None, format!("it worked while the load was paused; {LESS_LOAD}")));
    }
    // The last rate goes on for as long as the trials take.
    let last = run.scenario.load.length().saturating_sub(Duration::from_nanos(1));
    let rate_at =
        |at_s| run.scenario.load.rate_at(Duration::try_from_secs_f64(at_s).unwrap_or(last).min(last));
    let has_risen = rate_at(run.trials.last()?.ended_s) > rate_at(run.trials.get(1)?.began_s);
    // Conflicts and rate limits refuse a larger share of more requests.
    (has_risen && one.state == State::Failing && one.failed < one.requests).then(|| {
        (None, "the rate had risen since the first fault; keep it constant in load.stages".to_owned())
    })
}

pub(super) fn raised_rate(case: &Case) -> Grounds {
    let depends_on_load = matches!(case.finding.rule, Rule::Property(Source::Check | Source::Log, _));
    let is_late = matches!(case.state(), Some(State::Unanswered | State::Slow));
    let applies =
        case.run.trials.last()?.raised_rate && (is_late || depends_on_load) && case.finding.cause.is_none();
    applies.then(|| (None, "the hunt had raised the scenario's rate, which --rate prevents".to_owned()))
}

pub(super) fn dead_connections(Case { run, finding }: &Case) -> Grounds {
    let is_implied = matches!(finding.rule, Rule::Limit { implied: Some(_), .. } | Rule::NoOutage)
        || (finding.rule == Rule::Steady && run.trials.is_empty());
    let until_s = finding.span_s.filter(|_| finding.kind == Kind::Outage).map_or(run.end_s, |span| span.1);
    run.faults.iter().filter(|_| is_implied).find_map(|fault| {
        let timeout_s =
            run.scenario.faults.get(fault.index)?.kind.properties().dead_connection_timeout?.as_secs_f64();
        let text =
            format!("fault {} left dead connections, which may take {timeout_s} s to time out", fault.index);
        (0.0..timeout_s).contains(&(until_s - fault.asked_s)).then_some((Some(fault.index), text))
    })
}

/// A prompt error is no sign of a slow machine, and the trial has waited longer anyway.
pub(super) fn overloaded_machine(Case { run, finding }: &Case) -> Grounds {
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
    // A request is slow by its latest answers, however quiet the machine was before those.
    let is_slow = finding.unsteady.as_ref().is_some_and(|one| one.state == State::Slow);
    let latest_s = last.ended_s - RECENT_S..last.ended_s;
    ((has_timed_out && was_overloaded(run.machine, &(last.began_s..f64::INFINITY)))
        || (is_slow && was_overloaded(run.machine, &latest_s)))
    .then(|| (None, format!("this machine had no CPU time left; {LESS_LOAD}")))
}

#[cfg(test)]
mod tests {
    use loadgen_record::{
        evidence::Evidence,
        trials::{TrialRecord, Unsteady},
    };
    use loadgen_scenario::Scenario;

    use super::*;

    #[test]
    fn some_errors_at_a_higher_rate_than_that_of_the_baseline_are_in_doubt() {
        for (rates, failed, is_doubt) in
            [([10, 99], 70, true), ([10, 99], 100, false), ([99, 99], 70, false), ([99, 10], 70, false)]
        {
            let [first, second] = rates.map(|rate| format!("{{ for = '5s', rate = {rate} }}"));
            let text = format!("version = 1\nload.stages = [{first}, {second}]");
            let (scenario, evidence) = (Scenario::parse(&text, "a.toml").unwrap(), Evidence::new(Vec::new()));
            let trial = TrialRecord { began_s: 2.0, healed_s: 3.0, ended_s: 60.0, ..TrialRecord::default() };
            let trials = [TrialRecord::default(), trial];
            let run = Observations { trials: &trials, ..Observations::new(&scenario, &[], &evidence) };
            let finding = Finding {
                unsteady: Some(Unsteady {
                    requests: 100,
                    failed,
                    ..Unsteady::new(State::Failing, "view", "")
                }),
                ..Finding::new(Kind::NotRecovered, Rule::Steady, String::new())
            };
            let grounds = overloaded_system(&Case { run: &run, finding: &finding });
            assert_eq!(grounds.is_some(), is_doubt, "{rates:?}, {failed}");
        }
    }
}
