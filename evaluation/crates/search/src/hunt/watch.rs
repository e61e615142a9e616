//! After a crash, each member is once watched without a cure, since a failure may come late. No I/O.
//!
//! Trials follow one another within seconds, and most restart something. So the watches come last, when the search has had its time.

use std::{collections::BTreeSet, time::Duration};

use loadgen_run::search::Status;
use loadgen_scenario::{Fault, Member, fault::FaultKind};

use crate::hunt::strategy::{Context, Knowledge};

/// About how long a crash takes until the system works again.
const CRASH: Duration = Duration::from_secs(4);

/// The type of fault that crashes a member; `None` if the hunt may use none.
pub(crate) fn crash(known: &Knowledge) -> Option<&FaultKind> {
    ["kill", "power_cut"].into_iter().find_map(|name| known.kinds.iter().find(|kind| kind.name() == name))
}

/// The members that one calls, also through others.
fn reached(known: &Knowledge, from: &Member) -> BTreeSet<Member> {
    let links =
        BTreeSet::from_iter(known.calls.0.keys().map(|point| (&point.call.caller, &point.call.callee)));
    let named = |name: &str| known.base.cluster.members_named(name);
    let mut reached = BTreeSet::from([from.clone()]);
    for _ in &links {
        let own = links.iter().filter(|(caller, _)| named(caller).iter().any(|one| reached.contains(one)));
        reached.extend(Vec::from_iter(own.flat_map(|(_, callee)| named(callee))));
    }
    reached
}

/// Whether the crash of either could cure what that of the other has broken. Replicas run the same code, so that the last one
/// stands for all.
fn could_cure(known: &Knowledge, one: &Member, other: &Member) -> bool {
    let service = |member: &Member| match member {
        Member::Node(id) => Some(known.base.cluster.service_of(*id)),
        _ => None,
    };
    let are_replicas = service(one).is_some() && service(one) == service(other);
    let are_linked = || {
        known.calls.0.is_empty() || reached(known, one).contains(other) || reached(known, other).contains(one)
    };
    !are_replicas && are_linked()
}

/// The watches of a hunt.
#[derive(Default)]
pub(crate) struct Watches {
    /// The members whose watch has begun.
    begun: BTreeSet<Member>,
    /// Those whose watch has once been cut short.
    cut_short: BTreeSet<Member>,
    /// Those whose second try was, too.
    pub(crate) missed: BTreeSet<Member>,
}

impl Watches {
    /// The groups of members that are still to share a watch.
    fn open(&self, known: &Knowledge) -> Vec<Vec<Member>> {
        let Some(kind) = crash(known).filter(|_| !known.settings.watch.is_zero()) else { return Vec::new() };
        let members = known.targets(kind).into_iter().map(|info| &info.member);
        let mut groups = Vec::<Vec<Member>>::new();
        for member in
            members.filter(|one| !self.begun.contains(one) && known.settings.shard.owns_fault(kind, one))
        {
            match groups.iter_mut().find(|group| group.iter().all(|other| !could_cure(known, member, other)))
            {
                Some(group) => group.push(member.clone()),
                None => groups.push(vec![member.clone()]),
            }
        }
        groups
    }

    /// Whether any is still to come.
    pub(crate) fn are_open(&self, known: &Knowledge) -> bool {
        !self.open(known).is_empty()
    }

    /// Whether the next one is due when the hunt has this much time left. They get at most a quarter of the time limit.
    pub(crate) fn are_due(&self, known: &Knowledge, left: Duration) -> bool {
        let (most, least) = (known.settings.time_limit / 4, known.last_start());
        left <= most.max(least) && {
            let groups = self.open(known);
            let needed: Duration =
                groups.iter().map(|group| known.settings.watch + CRASH * group.len() as u32).sum();
            !groups.is_empty() && left <= needed.max(least)
        }
    }

    /// Begins the next one, for at most this many members.
    pub(crate) fn begin(&mut self, known: &Knowledge, most: usize) -> Option<Watch> {
        let mut members = self.open(known).into_iter().next()?;
        members.truncate(most);
        self.begun.extend(members.iter().cloned());
        Some(Watch { crashed: Vec::new(), members, watched_s: None })
    }

    /// Takes note of a watch whose run has ended too soon. Its members get one more.
    pub(crate) fn cut_short(&mut self, Watch { crashed, members, .. }: Watch) {
        // If none has crashed, the system may not work at all.
        let (tried, waiting) = if crashed.is_empty() { (members, crashed) } else { (crashed, members) };
        self.begun.retain(|member| !waiting.contains(member));
        for member in tried {
            if self.cut_short.insert(member.clone()) {
                self.begun.remove(&member);
            } else {
                self.missed.insert(member);
            }
        }
    }
}

/// A watch in progress.
#[derive(Clone)]
pub(crate) struct Watch {
    crashed: Vec<Member>,
    /// Those that are still to crash.
    members: Vec<Member>,
    /// Once all have, when the system worked again, and until when it has since, s.
    watched_s: Option<(f64, f64)>,
}

impl Watch {
    /// The next crash, if one is left.
    pub(crate) fn next_crash(&mut self, context: &mut Context) -> Option<Vec<Fault>> {
        let kind = crash(context.known)?;
        self.crashed.push(self.members.pop()?);
        let trial = vec![context.fault(kind, self.crashed.last()?, 0.5..1.0)];
        if context.allows(&trial) { Some(trial) } else { self.next_crash(context) }
    }

    /// Whether it is over. It counts from the first call after the last crash.
    pub(crate) fn is_over(&mut self, status: &Status, known: &Knowledge) -> bool {
        let from_s = self.watched_s.map_or(status.trial.ended_s, |(from_s, _)| from_s);
        self.watched_s = Some((from_s, status.elapsed_s.max(status.trial.ended_s)));
        self.so_far() >= Some(known.settings.watch)
    }

    /// For how long the system has worked since the last crash, if it has recovered from that.
    pub(crate) fn so_far(&self) -> Option<Duration> {
        self.watched_s.map(|(from_s, to_s)| Duration::from_secs_f64((to_s - from_s).max(0.0)))
    }
}
