//! What can be told of a trial from its faults alone.

use std::{collections::BTreeSet, time::Duration};

use humantime::format_duration;
use loadgen_calls::control::Action;
use loadgen_scenario::{
    After, Cluster, Fault, Inventory, Target,
    fault::{BreakCall, CallName, Capability, Duplicate, FaultKind, ProcessState},
};

use crate::hunt::calls::CallPoints;

/// Faults that exercise the same code.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Family {
    /// Connections are closed or refused.
    Restart,
    /// Connections die, and nobody is told.
    Silence,
    /// Answers are late or missing for a while.
    Delay,
    Storage,
    Clock,
    Duplicate,
}

impl Family {
    fn of(kind: &FaultKind) -> Self {
        match kind.capability() {
            Capability::Clock => Self::Clock,
            Capability::Power => Self::Storage,
            Capability::Requests => Self::Duplicate,
            _ if kind.process_state() == ProcessState::Unstable => Self::Storage,
            _ if kind.properties().dead_connection_timeout.is_some() => Self::Silence,
            _ if kind.ends_process()
                || ["drop_connections", "reset_call", "reject_call"].contains(&kind.name()) =>
            {
                Self::Restart
            }
            _ => Self::Delay,
        }
    }
}

/// A fault without its times and its replica. The same symptom after unrelated triggers is probably another bug.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Trigger {
    pub(crate) kind: &'static str,
    family: Family,
    /// `None` for the nodes.
    service: Option<String>,
    pub(crate) call: Option<CallName>,
}

impl Trigger {
    pub(crate) fn all(faults: &[Fault]) -> BTreeSet<Self> {
        let of = |fault: &Fault| Self {
            kind: fault.kind.name(),
            family: Family::of(&fault.kind),
            service: service(fault),
            call: fault.kind.crash_point().call().map(|point| point.call),
        };
        faults.iter().map(of).collect()
    }

    pub(crate) fn resembles(&self, other: &Self) -> bool {
        match (&self.call, &other.call) {
            // One bug shows at several calls, and in several ways.
            (Some(own), Some(other)) => own.caller == other.caller,
            _ => (self.family, &self.service) == (other.family, &other.service),
        }
    }
}

/// Trials that would only show again what is known.
#[derive(Debug, Clone)]
pub(crate) struct Avoided {
    pub(crate) triggers: BTreeSet<Trigger>,
    /// Whether that includes other faults of their families.
    pub(crate) is_broad: bool,
}

impl Avoided {
    pub(crate) fn covers(&self, trial: &[Fault]) -> bool {
        let own = Trigger::all(trial);
        let is_same =
            |one: &Trigger, known: &Trigger| (one.kind, &one.service) == (known.kind, &known.service);
        // The other calls of the same services are still worth trying.
        if self.triggers.iter().any(|known| known.call.is_some()) {
            let mut calls = own.iter().filter(|one| one.call.is_some());
            return calls.any(|one| {
                self.triggers.iter().any(|known| one.call == known.call && (self.is_broad || one == known))
            });
        }
        let has = |known: &Trigger| {
            own.iter().any(|one| one.resembles(known) && (self.is_broad || is_same(one, known)))
        };
        !self.triggers.is_empty() && self.triggers.iter().all(has)
    }
}

fn service(fault: &Fault) -> Option<String> {
    fault.target.members().first()?.service().map(str::to_owned)
}

/// Whether a correct system must survive these faults in this order.
pub(crate) fn is_survivable(faults: &[Fault], inventory: &Inventory) -> bool {
    let is_power_cut = |fault: &Fault| fault.kind.capability() == Capability::Power;
    faults.iter().enumerate().all(|(index, fault)| match (&fault.kind, &faults[index + 1..]) {
        (kind, _) if kind.properties().destroys_data => faults.len() == 1,
        // Only the crash that follows ends it.
        (kind, later) if fault.heal.is_none() && !kind.properties().heals_by_itself => {
            later.first().is_some_and(|next| {
                is_power_cut(next)
                    && next.target == Target::Same
                    && next.trigger.is_some_and(|trigger| trigger.after == After::Injection)
            })
        }
        // A member that restarts after a failed sync reads data from the page cache that is not on its disk, and cannot
        // know. So the power fails before that restart, or never.
        (kind, later) if kind.properties().fails_syncs => {
            !later.iter().any(|one| is_power_cut(one) && service(one) == service(fault))
        }
        // A graceful shutdown may wait for a request on a dead connection, as that of etcd does. Compose then kills it.
        (kind, later) if kind.properties().dead_connection_timeout.is_some() && !inventory.has_project() => {
            later.iter().all(|fault| fault.kind.process_state() != ProcessState::Stopped)
        }
        _ => true,
    })
}

/// Whether two faults do the same to the same processes, or both leave all processes alone.
pub(crate) fn is_alike(one: &Fault, other: &Fault) -> bool {
    let state = one.kind.process_state();
    state == other.kind.process_state() && (state == ProcessState::Untouched || one.target == other.target)
}

/// Whether several faults at calls share this trial only to save time.
pub(crate) fn is_shared(trial: &[Fault]) -> bool {
    let at_calls = trial.iter().filter(|fault| is_aimed(fault)).count();
    // Of a pair that waits at once, one may be the cause of the other's call.
    at_calls > 2 || (at_calls == 2 && trial[1].trigger.is_some())
}

/// A trial for each fault of a shared one; `None` for any other. One whose call only follows errors keeps the faults that cause those.
pub(crate) fn split(trial: &[Fault], points: &CallPoints) -> Option<Vec<Fault>> {
    let needs_cause = |fault: &&Fault| {
        let known = fault.kind.crash_point().call().and_then(|point| points.0.get(&point));
        known.is_some_and(|known| known.cause.is_some())
    };
    let (own, cause) = match trial.iter().take_while(needs_cause).count() {
        0 => (trial, &[][..]),
        count => trial.split_at(count),
    };
    let apart = own.iter().flat_map(|fault| {
        std::iter::once(Fault { trigger: trial[0].trigger, ..fault.clone() }).chain(cause.iter().cloned())
    });
    (is_shared(trial) && own.len() > 1 && own.iter().all(is_aimed)).then(|| apart.collect())
}

/// Whether a fault acts on a certain call or request.
pub(crate) fn is_aimed(fault: &Fault) -> bool {
    fault.kind.requirement().is_of_messages()
}

/// The longest time for which one of these faults is active.
pub(crate) fn longest(faults: &[Fault]) -> Duration {
    faults.iter().filter_map(|fault| fault.heal).max().unwrap_or_default()
}

/// About how long these trials take at least.
pub(crate) fn length(faults: &[Fault]) -> Duration {
    Fault::trials(faults).map(|trial| longest(trial) + Duration::from_secs(1)).sum()
}

/// `kill of db for 1s; pause of n1 for 2s`.
pub(crate) fn describe_all(faults: &[Fault], cluster: &Cluster) -> String {
    if faults.is_empty() {
        return "waiting for a call to break".to_owned();
    }
    if is_shared(faults) && faults.iter().all(is_aimed) {
        let kinds = BTreeSet::from_iter(faults.iter().map(|fault| fault.kind.name()));
        return format!("{} at {} call points", Vec::from_iter(kinds).join(", "), faults.len());
    }
    let (at_calls, others): (Vec<_>, Vec<_>) =
        faults.iter().cloned().partition(|fault| is_shared(faults) && is_aimed(fault));
    let shared = (!at_calls.is_empty()).then(|| describe_all(&at_calls, cluster));
    Vec::from_iter(shared.into_iter().chain(others.iter().map(|fault| describe(fault, cluster)))).join("; ")
}

/// `kill of leader for 200ms, 50ms after the election`.
pub(crate) fn describe(fault: &Fault, cluster: &Cluster) -> String {
    let length = fault.heal.map(|heal| format!(" for {}", format_duration(heal)));
    let trigger = fault.trigger.filter(|trigger| trigger.after.is_of_previous());
    let moment = trigger
        .map(|trigger| format!(", {} after the {}", format_duration(trigger.wait), trigger.after.name()));
    let point = fault.kind.crash_point().before.as_ref().map(|operation| format!(" at `{operation}`"));
    if let Some(call) = fault.kind.crash_point().call() {
        let detail = match fault.kind.downcast() {
            Some(BreakCall { action: Action::Reject(status), .. }) => format!(" with {status}"),
            Some(_) => String::new(),
            None => format!(" of {}", cluster.label(&fault.target)),
        };
        return format!("{}{detail} at {call}{}", fault.kind.name(), length.unwrap_or_default());
    }
    if let Some(Duplicate { together, .. }) = fault.kind.downcast() {
        return format!(
            "duplicate_request {}{}",
            if *together { "together" } else { "in a row" },
            length.unwrap_or_default()
        );
    }
    format!(
        "{}{} of {}{}{}{}",
        if fault.kind.properties().dead_connection_timeout.is_some() { "silent " } else { "" },
        fault.kind.name(),
        cluster.label(&fault.target),
        point.unwrap_or_default(),
        length.unwrap_or_default(),
        moment.unwrap_or_default()
    )
}
