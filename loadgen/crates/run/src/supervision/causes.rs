//! Decides which fault, if any, explains an exit.

use std::time::Duration;

use loadgen_cluster::{
    FIRST_SERVICE,
    supervision::{Exit, Restart, SUCCESSFUL_START},
};
use loadgen_scenario::fault::{
    Capability, FaultKind,
    ProcessState::{Killed, Paused, Stopped, Unstable},
};
use veil_types::NodeId;

/// A fault on one member. Times are since the start of the load.
#[derive(Debug, Clone)]
pub(super) struct Hit {
    pub(super) fault: usize,
    pub(super) kind: FaultKind,
    pub(super) member: NodeId,
    pub(super) from: Duration,
    /// [`Duration::MAX`] while it is active.
    pub(super) to: Duration,
}

impl Hit {
    pub(super) fn ends_process(&self) -> bool {
        self.kind.ends_process()
    }

    pub(super) fn is_on_disk(&self) -> bool {
        matches!(self.kind.capability(), Capability::Disk | Capability::DiskSpace)
    }

    /// Whether its member, if it is down, stays down until the heal.
    pub(super) fn keeps_down(&self) -> bool {
        self.ends_process() || self.is_on_disk() || self.kind.process_state() == Paused
    }

    fn returns_disk_errors(&self) -> bool {
        self.kind.process_state() == Unstable
    }

    /// A process learns of a broken connection only when it next uses it, however late that is.
    fn breaks_connections(&self) -> bool {
        matches!(self.kind.process_state(), Killed | Stopped | Paused | Unstable)
            || matches!(self.kind.capability(), Capability::Network | Capability::Calls | Capability::Command)
    }

    /// Whether it was active at this time or just before: a service that runs again may not serve yet.
    fn lingers_at(&self, time: Duration) -> bool {
        (self.from..=self.to.saturating_add(SUCCESSFUL_START)).contains(&time)
    }
}

/// The index of the hit that explains an exit, which is noticed `now`: the first active one, or else the last one healed.
/// A member that `is_starting` has not been ready since its start.
pub(super) fn explain(
    hits: &[Hit],
    member: NodeId,
    exit: &Exit,
    is_starting: bool,
    now: Duration,
) -> Option<usize> {
    let started = now.checked_sub(exit.age);
    let causes = hits.iter().enumerate().rev().filter(|(_, hit)| {
        let is_own = hit.member == member;
        let has_failed_start =
            (is_starting || exit.age < SUCCESSFUL_START) && started.is_some_and(|time| hit.lingers_at(time));
        match exit.restart {
            _ if exit.follows_disk_error => is_own && hit.returns_disk_errors(),
            _ if exit.is_fatal => false,
            // The run has started it without regard to `depends_on`.
            Restart::NoPolicy => {
                !is_own
                    && hit.member.max(member) >= FIRST_SERVICE
                    && hit.breaks_connections()
                    && has_failed_start
            }
            _ if is_own && (hit.ends_process() || hit.is_on_disk()) => false,
            _ if hit.breaks_connections() => started <= Some(hit.to) || has_failed_start,
            _ => started <= Some(hit.to) && hit.lingers_at(now),
        }
    });
    causes.max_by_key(|(_, hit)| hit.to).map(|(index, _)| index)
}

#[cfg(test)]
mod tests {
    use super::*;

    const APP: NodeId = 1;
    const DB: NodeId = FIRST_SERVICE;

    /// Whether a fault from 20 s to 25 s explains the exit of an application that ran in these seconds.
    fn explains(name: &str, member: NodeId, life: [u64; 2], exit: &Exit) -> bool {
        let [from, to, started, now] = [20, 25, life[0], life[1]].map(Duration::from_secs);
        let hit = Hit { fault: 0, kind: FaultKind::named(name).unwrap(), member, from, to };
        explain(&[hit], APP, &Exit { age: now.saturating_sub(started), ..exit.clone() }, false, now).is_some()
    }

    #[test]
    fn a_policy_covers_the_processes_that_a_fault_has_disturbed() {
        let exit = Exit { restart: Restart::After(Duration::ZERO), ..Exit::default() };
        for (name, member, life, expected) in [
            ("kill", DB, [0, 21], true),
            ("kill", DB, [0, 900], true),
            ("kill", DB, [26, 27], true),
            ("kill", DB, [26, 40], false),
            ("kill", APP, [24, 27], false),
            ("partition", APP, [0, 900], true),
            ("throttle", DB, [0, 24], true),
            ("throttle", DB, [0, 900], false),
        ] {
            assert_eq!(explains(name, member, life, &exit), expected, "{name} of {member}, {life:?}");
        }
        assert!(!explains("kill", DB, [0, 21], &Exit { is_fatal: true, ..exit }));
    }

    #[test]
    fn a_slow_start_of_a_service_may_fail_while_a_node_is_away() {
        let [from, to, age, now] = [20, 25, 14, 40].map(Duration::from_secs);
        let hits = [Hit { fault: 0, kind: FaultKind::named("kill").unwrap(), member: APP, from, to }];
        let exit = Exit { age, ..Exit::default() };
        assert_eq!(
            [true, false].map(|is_starting| explain(&hits, DB, &exit, is_starting, now)),
            [Some(0), None]
        );
    }

    #[test]
    fn without_a_policy_only_a_disk_error_or_a_start_during_a_fault_explains_an_exit() {
        let exit = Exit::default();
        assert!(!explains("kill", DB, [19, 21], &exit));
        assert!(explains("kill", DB, [22, 23], &exit));
        assert!(!explains("disk_full", APP, [0, 900], &exit));
        assert!(explains("disk_full", APP, [0, 900], &Exit { follows_disk_error: true, ..exit }));
    }
}
