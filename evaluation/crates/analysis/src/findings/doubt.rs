//! The reasons for which a failure may not be the system's. Every command judges by this one table.
//!
//! A doubtful failure stays among the findings, and makes its run inconclusive.

use std::ops::Range;

use evaluation_run::RunDirectory;
use loadgen_record::{
    EventKind, MachineMetric,
    evidence::{
        ABSOLUTE_WAITS, EvidenceRow,
        finding::{ACCEPTED, UNSHIFTED_TIMERS, UNWATCHED},
    },
    limit::CONTENDED_PERCENT,
    properties::{Modality, Source},
    trials::State,
};
use loadgen_scenario::OutcomeKind;

use super::{Doubt, Finding, Kind, Rule};
use crate::failover::Failover;

/// The fault behind a doubt, if there is one, and the doubt in words.
type Grounds = Option<(Option<usize>, String)>;

/// A reason to doubt a failure.
pub struct Reason {
    /// Its name.
    pub name: &'static str,
    /// When it applies, for the manual.
    pub about: &'static str,
    grounds: fn(&Case<'_>) -> Grounds,
}

/// All reasons. The first one that applies is reported.
pub const REASONS: [Reason; 8] = [
    Reason {
        name: "damaged_files",
        about: "A member crashed or did not recover after it had started from files that a fault had damaged.",
        grounds: |case| {
            let applies = matches!(case.kind(), Kind::Crash | Kind::NotRecovered);
            case.left_with(ACCEPTED, "damaged files", |row| applies && case.concerns(row))
        },
    },
    Reason {
        name: "shifted_waits",
        about: "The system stopped answering after a clock fault had left a thread waiting for a time of the shifted clock.",
        grounds: |case| {
            let applies = case.lacks_service() && case.finding.rule != Rule::Restarts;
            let what = "threads that wait for a time of the shifted clock";
            case.left_with(ABSOLUTE_WAITS, what, |row| applies && !case.was_restarted(row))
        },
    },
    Reason {
        name: "unshifted_timers",
        about: "The system stopped answering, or a member crashed, after a clock fault that could not shift its timers.",
        grounds: |case| {
            case.left_with(UNSHIFTED_TIMERS, "timers that ignore the shifted clock", |row| {
                (case.lacks_service() || case.is_crash_of(row)) && !case.was_restarted(row)
            })
        },
    },
    Reason {
        name: "untraced_syncs",
        about: "Data or a member was lost after a power cut, and Veil could not trace its calls of `sync_file_range`.",
        grounds: |case| {
            let applies = matches!(case.kind(), Kind::WrongAnswer | Kind::Diverged | Kind::NotRecovered);
            let what = "a disk that ignored sync_file_range, because its processes could not be traced";
            case.left_with(UNWATCHED, what, |row| applies || case.is_crash_of(row))
        },
    },
    Reason {
        name: "dead_connections",
        about: "The load ended within a minute of a silent drop of connections, which only a timeout reveals.",
        grounds: dead_connections,
    },
    Reason {
        name: "overloaded_system",
        about: "After a trial, a request worked while the load was paused, but not under the load.",
        grounds: |case| {
            let applies =
                case.finding.rule == Rule::Steady && case.run.trials.last()?.state == State::Overloaded;
            applies.then(|| (None, "it worked while the load was paused; try a lower --rate".to_owned()))
        },
    },
    Reason {
        name: "overloaded_machine",
        about: "After a trial, requests or a start timed out while the machine was overloaded, unless the requests had been prompt under such load.",
        grounds: overloaded_machine,
    },
    Reason {
        name: "raised_rate",
        about: "Requests timed out, or a check or a log pattern failed, while a hunt had raised the scenario's rate.",
        grounds: |case| {
            let depends_on_load = matches!(case.finding.rule, Rule::Property(Source::Check | Source::Log, _));
            let is_late =
                case.finding.rule == Rule::Steady && case.run.trials.last()?.state == State::Unanswered;
            let applies = case.run.trials.last()?.raised_rate
                && (is_late || depends_on_load)
                && case.finding.cause.is_none();
            applies
                .then(|| (None, "the hunt had raised the scenario's rate, which --rate prevents".to_owned()))
        },
    },
];

/// The doubt about a finding, if it is a failure and there is one.
pub(super) fn of(run: &RunDirectory, failovers: &[Failover], finding: &Finding) -> Option<Doubt> {
    let case = finding.is_failure().then_some(Case { run, failovers, finding })?;
    REASONS.iter().find_map(|reason| {
        (reason.grounds)(&case).map(|(fault, text)| Doubt { reason: reason.name, fault, text })
    })
}

/// A failure in its run.
struct Case<'a> {
    run: &'a RunDirectory,
    failovers: &'a [Failover],
    finding: &'a Finding,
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
        let earlier = self.failovers.iter().filter(|fault| self.follows(fault.asked_s));
        let row = earlier
            .flat_map(|fault| self.run.evidence.of(fault.index))
            .find(|row| row.what == evidence && applies(row))?;
        Some((Some(row.fault), format!("fault {} left {} with {what}", row.fault, row.name)))
    }
}

fn dead_connections(Case { run, failovers, finding }: &Case<'_>) -> Grounds {
    let is_implied = matches!(finding.rule, Rule::Limit { implied: Some(_), .. } | Rule::NoOutage);
    let until_s = finding.span_s.filter(|_| finding.kind == Kind::Outage).map_or(run.end_s(), |span| span.1);
    failovers.iter().filter(|_| is_implied).find_map(|fault| {
        let timeout_s =
            run.scenario.faults.get(fault.index)?.kind.properties().dead_connection_timeout?.as_secs_f64();
        let text =
            format!("fault {} left dead connections, which may take {timeout_s} s to time out", fault.index);
        (0.0..timeout_s).contains(&(until_s - fault.asked_s)).then_some((Some(fault.index), text))
    })
}

/// A prompt error is no sign of a slow machine, and the trial has waited longer anyway.
fn overloaded_machine(Case { run, finding, .. }: &Case<'_>) -> Grounds {
    /// How much of the time before the trial is compared, s.
    const BEFORE_S: f64 = 5.0;
    let last = run.trials.last()?;
    let is_overloaded = |span_s: Range<f64>| {
        let samples = run
            .machine
            .iter()
            .filter(|one| one.metric == MachineMetric::CpuPressurePercent && span_s.contains(&one.from_s));
        samples.map(|one| one.value - CONTENDED_PERCENT).sum::<f64>() > 0.0
    };
    // If the request had ample time on as busy a machine, that does not explain why it has none without load.
    let was_prompt = || {
        let before = run.rows().due_between(last.began_s - BEFORE_S, last.began_s);
        let own = before.iter().filter(|one| {
            run.scenario.operation_name(one.kind) == last.subject && one.outcome == OutcomeKind::Ok
        });
        let prompt =
            own.filter(|one| one.latency_ns() < Some(run.scenario.load.timeout.as_nanos() as u64 / 10));
        // Pressure has a ceiling, so only stalls show that the machine has become busier still.
        let has_stalled =
            run.stalls().overlap_s(last.healed_s, last.ended_s) > 0.1 * (last.ended_s - last.healed_s);
        !has_stalled && prompt.count() > 1 && is_overloaded(last.began_s - BEFORE_S..last.began_s)
    };
    let has_timed_out = match finding.rule {
        Rule::Steady => last.state == State::Unanswered && !was_prompt(),
        Rule::Restarts => finding.members.iter().all(|member| !run.exits.contains_key(&member.id)),
        Rule::Serves | Rule::NoOutage | Rule::Limit { implied: Some(_), .. } => true,
        _ => false,
    };
    (has_timed_out && is_overloaded(last.began_s..f64::INFINITY))
        .then(|| (None, "this machine had no CPU time left".to_owned()))
}
