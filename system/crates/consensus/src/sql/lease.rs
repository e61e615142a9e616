//! Who leads: the process that holds the lease in the database.
//!
//! Leases only decide who tries to append. The epoch guarantees that no other process succeeds, because the database
//! checks it in the transaction of every append. So wrong clocks, pauses and lost messages only cost time. Across
//! servers of Galera, an append can race with the change of the epoch; the key of the log then admits one of two rows.

use std::time::Duration;

use veil_types::NodeId;

use super::store::Head;

/// How long a lease lasts. If a leader dies, another node leads after this time.
pub(super) const LEASE: Duration = Duration::from_secs(1);
/// How often the leader renews its lease.
pub(super) const RENEW: Duration = Duration::from_millis(250);

/// What a process knows about itself.
#[derive(Debug, Clone, Copy)]
pub(super) struct Own<'a> {
    pub id: NodeId,
    pub process: &'a str,
    /// The epoch in which it leads.
    pub leads_in: Option<u64>,
    /// The epoch when it looked for the first time; `None` if it has not looked before.
    pub first_epoch: Option<u64>,
    /// Whether the process is stopping, and must not lead any more.
    pub is_leaving: bool,
}

/// What a process has to do, given the state of the database.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Duty {
    /// Follow the current or next leader.
    Follow,
    /// Continue to lead.
    Lead,
    /// Take the lease.
    Take,
    /// End, because a process that was started later runs as the same node.
    GiveWay,
}

/// Decides what to do.
pub(super) fn duty(head: &Head, own: Own<'_>) -> Duty {
    let lease = &head.lease;
    let is_for_this_node = lease.holder == Some(own.id);
    if is_for_this_node && lease.process == own.process && own.leads_in == Some(lease.epoch) {
        return Duty::Lead;
    }
    let is_of_another_process = !lease.process.is_empty() && lease.process != own.process;
    if is_for_this_node && is_of_another_process && own.first_epoch.is_some_and(|first| first < lease.epoch) {
        return Duty::GiveWay;
    }
    let votes = head.members.iter().any(|role| role.voter && role.member.id == own.id);
    // A lease of an earlier process of this node need not expire first.
    match votes && !own.is_leaving && (is_for_this_node || !is_held(head)) {
        true => Duty::Take,
        false => Duty::Follow,
    }
}

/// Whether the lease is still valid. If it seems to last much longer than any lease can, the clock of the database was
/// set back. A little longer is normal: the database reads its clock before it reads the lease, which may be renewed in
/// between.
pub(super) fn is_held(head: &Head) -> bool {
    head.lease.holder.is_some() && !head.lease.left.is_zero() && head.lease.left < 2 * LEASE
}

#[cfg(test)]
mod tests {
    use veil_types::Member;
    use veil_wire::client::MemberRole;

    use super::*;
    use crate::sql::{batch::LogPosition, store::Lease};

    const OWN: Own<'static> =
        Own { id: 1, process: "own", leads_in: None, first_epoch: Some(4), is_leaving: false };

    /// What node 1 does if this is the lease of epoch 7. There are two voters and a learner.
    fn duty_if(holder: Option<NodeId>, process: &str, left: Duration, own: Own<'_>) -> Duty {
        let role = |id| MemberRole { member: Member { id, ..Member::default() }, voter: id < 3 };
        let lease = Lease { epoch: 7, holder, process: process.to_owned(), left };
        let members = (1..=3).map(role).collect();
        duty(&Head { lease, now_ms: 0, members, at: LogPosition::default(), first: 0, snapshot: 0 }, own)
    }

    #[test]
    fn a_lease_is_taken_when_it_has_ended_or_was_left_to_the_node() {
        for (holder, process, left, expected) in [
            (Some(2), "other", LEASE, Duty::Follow),
            (Some(2), "other", LEASE + Duration::from_millis(1), Duty::Follow),
            (Some(2), "other", Duration::ZERO, Duty::Take),
            (Some(2), "other", 2 * LEASE, Duty::Take),
            (Some(2), "", LEASE, Duty::Follow),
            (Some(1), "", LEASE, Duty::Take),
            (None, "", LEASE, Duty::Take),
            // It does not know whether it got the lease.
            (Some(1), "own", LEASE, Duty::Take),
        ] {
            assert_eq!(duty_if(holder, process, left, OWN), expected, "{holder:?} {process:?} {left:?}");
        }
        let leaving = Own { is_leaving: true, ..OWN };
        assert_eq!(duty_if(None, "", Duration::ZERO, leaving), Duty::Follow);
        let learner = Own { id: 3, ..OWN };
        assert_eq!(duty_if(None, "", Duration::ZERO, learner), Duty::Follow);
    }

    #[test]
    fn a_leader_leads_until_the_epoch_is_another_one() {
        let leader = |epoch| Own { leads_in: Some(epoch), ..OWN };
        // It can be renewed at any time, as long as nobody else has taken it.
        assert_eq!(duty_if(Some(1), "own", Duration::ZERO, leader(7)), Duty::Lead);
        assert_eq!(duty_if(Some(2), "other", LEASE, leader(6)), Duty::Follow);
    }

    #[test]
    fn of_two_processes_of_a_node_the_later_one_stays() {
        assert_eq!(duty_if(Some(1), "other", LEASE, OWN), Duty::GiveWay);
        // These processes were started after the other one.
        for first_epoch in [None, Some(7)] {
            assert_eq!(duty_if(Some(1), "other", LEASE, Own { first_epoch, ..OWN }), Duty::Take);
        }
    }
}
