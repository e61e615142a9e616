//! The evidence that the test itself may have caused a failure.

use loadgen_record::{
    EventKind,
    evidence::{
        ABSOLUTE_WAITS, EvidenceRow,
        finding::{ACCEPTED, UNSHIFTED_TIMERS, UNWATCHED},
    },
    properties::{Modality, Source},
    trials::State,
};

use crate::{Finding, Kind, Observations, Rule};

pub(super) const LESS_LOAD: &str =
    "try a lower --rate, which is the rate in load.stages, or a longer load.timeout";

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

    /// What the evidence of an earlier fault says that it has left behind, if that taints the finding.
    fn taint(&self, row: &EvidenceRow) -> Option<&'static str> {
        let is_lasting = |applies| applies && !self.was_restarted(row);
        let (applies, what) = match &*row.what {
            ACCEPTED => (
                matches!(self.kind(), Kind::Crash | Kind::NotRecovered) && self.concerns(row),
                "damaged files",
            ),
            ABSOLUTE_WAITS => (
                is_lasting(self.lacks_service() && self.finding.rule != Rule::Restarts),
                "threads that wait for a time of the shifted clock",
            ),
            UNSHIFTED_TIMERS => (
                is_lasting(self.lacks_service() || self.is_crash_of(row)),
                "timers that ignore the shifted clock",
            ),
            UNWATCHED => (
                matches!(self.kind(), Kind::WrongAnswer | Kind::Diverged | Kind::NotRecovered)
                    || self.is_crash_of(row),
                "a disk that ignored sync_file_range, because its processes could not be traced",
            ),
            _ => return None,
        };
        applies.then_some(what)
    }
}

pub(super) fn tainted(case: &Case) -> Grounds {
    let earlier = case.run.faults.iter().filter(|fault| case.follows(fault.asked_s));
    earlier.flat_map(|fault| case.run.evidence.of(fault.index)).find_map(|row| {
        Some((Some(row.fault), format!("fault {} left {} with {}", row.fault, row.name, case.taint(row)?)))
    })
}

pub(super) fn overloaded_system(case: &Case) -> Grounds {
    if case.state() == Some(State::Overloaded) {
        return Some((None, format!("it worked while the load was paused; {LESS_LOAD}")));
    }
    let depends_on_load = matches!(case.finding.rule, Rule::Property(Source::Check | Source::Log, _));
    let is_late = matches!(case.state(), Some(State::Unanswered | State::Slow));
    let applies =
        case.run.trials.last()?.raised_rate && (is_late || depends_on_load) && case.finding.cause.is_none();
    applies.then(|| (None, "the hunt had raised the scenario's rate, which --rate prevents".to_owned()))
}

pub(super) fn dead_connections(Case { run, finding }: &Case) -> Grounds {
    let is_implied = matches!(finding.rule, Rule::Limit { implied: Some(_), .. } | Rule::NoOutage);
    let until_s = finding.span_s.filter(|_| finding.kind == Kind::Outage).map_or(run.end_s, |span| span.1);
    run.faults.iter().filter(|_| is_implied).find_map(|fault| {
        let timeout_s =
            run.scenario.faults.get(fault.index)?.kind.properties().dead_connection_timeout?.as_secs_f64();
        let text =
            format!("fault {} left dead connections, which may take {timeout_s} s to time out", fault.index);
        (0.0..timeout_s).contains(&(until_s - fault.asked_s)).then_some((Some(fault.index), text))
    })
}
