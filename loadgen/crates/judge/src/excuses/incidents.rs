//! What happens while a run goes on, and the evidence that a fault explains it.

use std::time::Duration;

use loadgen_cluster::{
    MemberKind,
    supervision::{Exit, Restart, SUCCESSFUL_START},
};
use loadgen_record::{Event, EventKind};
use loadgen_scenario::{
    Fault,
    fault::{
        Capability, FaultKind,
        ProcessState::{Killed, Paused, Stopped, Unstable},
    },
};

use super::AFTERMATH;
use crate::service::SLOWDOWN;

/// A program notices a broken connection when it next uses it, or when that times out.
const RECONNECT: Duration = Duration::from_secs(60);
const DISK_ERRORS: [&str; 3] = ["input/output error", "i/o error", "no space left"];
/// A program that panics with one of these gives up, and relies on a restart. Its exit is judged as any other.
const CONNECTION_ERRORS: [&str; 8] = [
    "connection refused",
    "connection reset",
    "broken pipe",
    "i/o timeout",
    "no route to host",
    "no such host",
    "dial tcp",
    "the database system is",
];
/// A faster poll has not waited in a queue that could delay a job, s.
const QUEUED_S: f64 = 0.25;

/// A fault on one member. Times are since the start of the load.
#[derive(Debug, Clone)]
pub struct Hit {
    /// Its number in the scenario.
    pub fault: usize,
    /// Its type.
    pub kind: FaultKind,
    /// The ID of the member.
    pub member: u64,
    /// When it was requested.
    pub from: Duration,
    /// When its heal was complete; [`Duration::MAX`] while it is active.
    pub to: Duration,
}

impl Hit {
    /// Those of a run with these faults.
    pub fn all(events: &[Event], faults: &[Fault]) -> Vec<Self> {
        let of = |kind| events.iter().filter(move |event| event.event == kind);
        let time = |at_s: f64| Duration::try_from_secs_f64(at_s).unwrap_or_default();
        let hits = of(EventKind::Fault).filter_map(|injection| {
            let heals = of(EventKind::Heal).filter(|heal| heal.fault == injection.fault);
            Some(Self {
                fault: injection.fault?,
                kind: faults.get(injection.fault?)?.kind.clone(),
                member: injection.node,
                from: time(injection.invoked_s),
                to: heals.map(|heal| time(heal.completed_s)).max().unwrap_or(Duration::MAX),
            })
        });
        hits.collect()
    }

    /// Whether it affects the member's disk.
    pub fn is_on_disk(&self) -> bool {
        matches!(self.kind.capability(), Capability::Disk | Capability::DiskSpace)
    }

    /// Whether its member, if it is down, stays down until the heal.
    pub fn keeps_down(&self) -> bool {
        self.kind.ends_process() || self.is_on_disk() || self.kind.process_state() == Paused
    }

    fn returns_disk_errors(&self) -> bool {
        self.kind.process_state() == Unstable
    }

    fn breaks_connections(&self) -> bool {
        matches!(self.kind.process_state(), Killed | Stopped | Paused | Unstable)
            || matches!(self.kind.capability(), Capability::Network | Capability::Calls | Capability::Command)
    }
}

/// Something that is a failure, unless there is an excuse for it.
#[derive(Debug, Clone, Copy)]
pub struct Incident<'a> {
    /// The ID of the member, if it concerns one.
    pub member: Option<u64>,
    /// When it was noticed, since the start of the load.
    pub at: Duration,
    /// What it is.
    pub symptom: Symptom<'a>,
}

/// The kinds of incidents.
#[derive(Debug, Clone, Copy)]
pub enum Symptom<'a> {
    /// A member has exited.
    Exit {
        /// How.
        exit: &'a Exit,
        /// Whether it had not been ready since its start.
        is_starting: bool,
    },
    /// A member has logged a panic or a failed assertion, with this message in lower case.
    Panic(&'a str),
    /// A test command has failed or timed out.
    Command {
        /// When the last success was started that had ended before this execution; zero if there was none.
        last_success: Duration,
    },
    /// A flow has polled in vain until its deadline.
    MissedDeadline {
        /// The HTTP status of the last poll, if it got a response.
        status: Option<u16>,
        /// The lower latency of the last two polls, s.
        latency_s: f64,
        /// The lowest latency of any such poll, s.
        fastest_s: f64,
        /// Whether polling may have overloaded the system earlier in the run.
        follows_overload: bool,
    },
}

impl Incident<'_> {
    /// The exit, if a program may have chosen it, and no disk error has caused it.
    fn deliberate_exit(&self) -> Option<&Exit> {
        let Symptom::Exit { exit, .. } = self.symptom else { return None };
        (!exit.follows_disk_error && !exit.is_fatal).then_some(exit)
    }

    /// Whether the process was started during the fault or just after it, and did not get far. A service that runs again may
    /// not serve yet.
    fn has_failed_start(&self, hit: &Hit) -> bool {
        let Symptom::Exit { exit, is_starting } = self.symptom else { return false };
        let disturbed = hit.from..=hit.to.saturating_add(SUCCESSFUL_START);
        (is_starting || exit.age < SUCCESSFUL_START)
            && self.at.checked_sub(exit.age).is_some_and(|started| disturbed.contains(&started))
    }

    /// If a policy restarts the member, and the fault has not replaced its process: whether that was started before the heal.
    fn has_run_during(&self, hit: &Hit) -> Option<bool> {
        let exit = self.deliberate_exit().filter(|exit| exit.restart != Restart::NoPolicy)?;
        let is_replaced = self.member == Some(hit.member) && (hit.kind.ends_process() || hit.is_on_disk());
        (!is_replaced).then(|| self.at.checked_sub(exit.age) <= Some(hit.to))
    }

    fn is_within(&self, time: Duration, hit: &Hit) -> bool {
        self.at <= hit.to.saturating_add(time)
    }

    fn names(&self, errors: &[&str]) -> bool {
        matches!(self.symptom, Symptom::Panic(message) if errors.iter().any(|error| message.contains(error)))
    }
}

pub(super) fn follows_disk_error(incident: &Incident, hit: &Hit) -> bool {
    let names_disk = incident.names(&DISK_ERRORS);
    incident.member == Some(hit.member)
        && match incident.symptom {
            Symptom::Exit { exit, .. } => exit.follows_disk_error && hit.returns_disk_errors(),
            Symptom::Panic(_) if hit.returns_disk_errors() => {
                names_disk || hit.kind.properties().destroys_data || incident.is_within(AFTERMATH, hit)
            }
            // In a power cut, a process may outlive its disk for a moment.
            _ => names_disk && incident.at <= hit.to,
        }
}

/// The run has started the member without regard to `depends_on`.
pub(super) fn fails_to_start(incident: &Incident, hit: &Hit) -> bool {
    incident.deliberate_exit().is_some_and(|exit| exit.restart == Restart::NoPolicy)
        && incident.member.into_iter().chain([hit.member]).any(|id| MemberKind::of(id) == MemberKind::Service)
        && incident.member != Some(hit.member)
        && hit.breaks_connections()
        && incident.has_failed_start(hit)
}

pub(super) fn panics_at_start(incident: &Incident) -> bool {
    incident.at.is_zero() && incident.names(&CONNECTION_ERRORS)
}

pub(super) fn has_lost_connection(incident: &Incident, hit: &Hit) -> bool {
    incident.names(&CONNECTION_ERRORS)
        || (hit.breaks_connections()
            && incident.has_run_during(hit).is_some_and(|has| has || incident.has_failed_start(hit)))
}

/// A member that is only slowed down may give up on a connection too.
pub(super) fn loses_connection(incident: &Incident, hit: &Hit) -> bool {
    (incident.is_within(RECONNECT, hit) && has_lost_connection(incident, hit))
        || (incident.is_within(SUCCESSFUL_START, hit) && incident.has_run_during(hit) == Some(true))
}

pub(super) fn command_is_disturbed(incident: &Incident, hit: &Hit) -> bool {
    matches!(incident.symptom, Symptom::Command { last_success } if last_success < hit.to)
}

pub(super) fn poll_is_unanswered(incident: &Incident) -> bool {
    matches!(incident.symptom, Symptom::MissedDeadline { status: None, .. })
}

pub(super) fn polls_overload(incident: &Incident) -> bool {
    let Symptom::MissedDeadline { status, latency_s, fastest_s, follows_overload } = incident.symptom else {
        return false;
    };
    follows_overload || matches!(status, Some(429 | 503)) || latency_s > QUEUED_S.max(SLOWDOWN * fastest_s)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::excuses::explain;

    const APP: u64 = 1;
    const DB: u64 = MemberKind::Service.number(0);

    /// The excuse that a fault from 20 s to 25 s is for the exit of a member that ran in these seconds.
    fn excuse(
        fault: (&str, u64),
        member: u64,
        life: [u64; 2],
        exit: &Exit,
        is_starting: bool,
    ) -> &'static str {
        let [from, to, started, at] = [20, 25, life[0], life[1]].map(Duration::from_secs);
        let hit = Hit { fault: 0, kind: FaultKind::named(fault.0).unwrap(), member: fault.1, from, to };
        let exit = &Exit { age: at.saturating_sub(started), ..exit.clone() };
        let incident = Incident { member: Some(member), at, symptom: Symptom::Exit { exit, is_starting } };
        explain(&incident, &[hit]).map_or("none", |(excuse, _)| excuse.name)
    }

    #[test]
    fn a_policy_covers_the_processes_that_a_fault_has_disturbed_for_a_minute() {
        let exit = Exit { restart: Restart::After(Duration::ZERO), ..Exit::default() };
        for (fault, life, expected) in [
            (("kill", DB), [0, 21], "lost_connection"),
            (("kill", DB), [0, 85], "lost_connection"),
            (("kill", DB), [0, 86], "late_lost_connection"),
            (("kill", DB), [26, 27], "lost_connection"),
            (("kill", DB), [26, 40], "none"),
            (("kill", APP), [24, 27], "none"),
            (("partition", APP), [0, 900], "late_lost_connection"),
            (("throttle", DB), [0, 24], "lost_connection"),
            (("throttle", DB), [0, 900], "none"),
        ] {
            assert_eq!(excuse(fault, APP, life, &exit, false), expected, "{fault:?}, {life:?}");
        }
        assert_eq!(excuse(("kill", DB), APP, [0, 21], &Exit { is_fatal: true, ..exit }, false), "none");
    }

    #[test]
    fn a_slow_start_of_a_service_may_fail_while_a_node_is_away() {
        let excuses = [true, false]
            .map(|is_starting| excuse(("kill", APP), DB, [26, 40], &Exit::default(), is_starting));
        assert_eq!(excuses, ["start_without_dependency", "none"]);
    }

    #[test]
    fn without_a_policy_only_a_disk_error_or_a_start_during_a_fault_explains_an_exit() {
        let exit = Exit::default();
        assert_eq!(excuse(("kill", DB), APP, [19, 21], &exit, false), "none");
        assert_eq!(excuse(("kill", DB), APP, [22, 23], &exit, false), "start_without_dependency");
        assert_eq!(excuse(("disk_full", APP), APP, [0, 900], &exit, false), "none");
        let exit = Exit { follows_disk_error: true, ..exit };
        assert_eq!(excuse(("disk_full", APP), APP, [0, 900], &exit, false), "disk_error");
    }

    #[test]
    fn a_missed_deadline_is_in_doubt_only_if_the_polls_show_overload() {
        for (status, latency_s, fastest_s, is_excused) in [
            (200, 0.1, 0.001, false),
            (404, 0.1, 0.001, false),
            (200, 0.9, 0.3, false),
            (200, 0.9, 0.02, true),
            (503, 0.0, 0.0, true),
        ] {
            let symptom = Symptom::MissedDeadline {
                status: Some(status),
                latency_s,
                fastest_s,
                follows_overload: false,
            };
            let excuse = explain(&Incident { member: None, at: Duration::from_secs(9), symptom }, &[]);
            assert_eq!(excuse.is_some(), is_excused, "{symptom:?}");
        }
    }
}
