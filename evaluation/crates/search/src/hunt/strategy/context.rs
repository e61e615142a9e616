//! What strategies know of the system, and how they make faults for it.

use std::{collections::BTreeSet, ops::Range, time::Duration};

use loadgen_calls::Protocol;
use loadgen_judge::service::may_cure;
use loadgen_scenario::{
    After, Fault, Inventory, Member, MemberInfo, Scenario, Target, Trigger, fault::FaultKind,
};
use rand::RngExt as _;
use rand_chacha::ChaCha8Rng;

use crate::hunt::{
    calls::CallPoints,
    growth::Leak,
    plan::Settings,
    shard::Shard,
    trial::{self, Avoided},
};

/// The load between the steady state and the next fault, so that work is in progress, s.
const LEAD_IN: Range<f64> = 0.5..1.0;

/// A run that has started gets a trial of up to this length, however little time is left.
const FIRST_TRIAL: Duration = Duration::from_secs(15);

/// What a hunt knows of its system.
pub(crate) struct Knowledge {
    /// The user's scenario, without faults.
    pub(crate) base: Scenario,
    pub(crate) settings: Settings,
    pub(crate) inventory: Inventory,
    /// The types of faults to inject into members.
    pub(crate) kinds: Vec<FaultKind>,
    /// Those for calls and requests.
    pub(crate) message_kinds: Vec<FaultKind>,
    pub(crate) calls: CallPoints,
    /// The calls that probes have reset.
    pub(crate) probed: BTreeSet<String>,
    /// The latest elections.
    pub(crate) elections_s: Vec<f64>,
    /// The highest rate that a run has sustained, with some room to spare.
    pub(crate) sustained_rate: f64,
    pub(crate) leak: Leak,
}

impl Knowledge {
    /// Whether the nodes themselves keep the data. Stateless replicas are no cluster.
    pub(crate) fn is_store(&self) -> bool {
        let Self { base, inventory, .. } = self;
        let (services, nodes): (Vec<_>, Vec<_>) =
            inventory.members().iter().partition(|info| info.member.service().is_some());
        let is_replicated = nodes.len() > 1 && nodes.iter().all(|node| node.has_volume());
        let has_data = base.checks_history() || (base.runs_commands() && nodes.len() > 1);
        base.cluster.names_leader()
            || (has_data && (is_replicated || !services.iter().any(|one| one.has_volume())))
    }

    /// The protocols in which other members call this one.
    pub(crate) fn protocols_served_by(&self, member: &Member) -> BTreeSet<Protocol> {
        let served = BTreeSet::from_iter(
            self.calls.0.iter().map(|(point, about)| (&point.call.callee, about.protocol)),
        );
        let own =
            served.into_iter().filter(|(callee, _)| self.base.cluster.members_named(callee).contains(member));
        own.map(|(_, protocol)| protocol).collect()
    }

    /// Whether the load or another member calls it, so that it serves several requests at once.
    pub(crate) fn is_called(&self, member: &Member) -> bool {
        member.service().is_none() || !self.protocols_served_by(member).is_empty()
    }

    /// Whether faults of this type are injected.
    pub(crate) fn uses(&self, kind: &FaultKind) -> bool {
        self.kinds
            .iter()
            .chain(&self.message_kinds)
            .any(|own| (own.name(), own.capability()) == (kind.name(), kind.capability()))
    }

    /// From the loss of a leader until there is another. It is below the median, because a busy machine only adds time.
    pub(crate) fn election(&self) -> Duration {
        let mut sorted = self.elections_s.clone();
        sorted.sort_by(f64::total_cmp);
        Duration::from_secs_f64(sorted.get(sorted.len() / 3).unwrap_or(&0.6).clamp(0.4, 15.0))
    }

    /// With less time left, no further run is worth its start.
    pub(crate) fn last_start(&self) -> Duration {
        (8 * self.election()).max(FIRST_TRIAL.min(self.settings.time_limit / 10))
    }

    /// The members that can take a fault. Those on which others tend to depend come first.
    pub(crate) fn targets(&self, kind: &FaultKind) -> Vec<&MemberInfo> {
        let mut targets = self.inventory.targets(kind);
        targets.sort_by_key(|info| (!info.has_volume(), info.member.service().is_none()));
        targets
    }

    /// Each of these types of faults that is in use, with each member that can take it.
    pub(crate) fn pairs(&self, names: &[&str]) -> Vec<(&FaultKind, &Member)> {
        let kinds = names.iter().filter_map(|name| self.kinds.iter().find(|kind| kind.name() == *name));
        kinds.flat_map(|kind| self.targets(kind).into_iter().map(move |info| (kind, &info.member))).collect()
    }
}

/// The moment at which a strategy is asked.
pub(crate) struct Context<'a> {
    pub(crate) known: &'a Knowledge,
    /// The faults that the running system has had.
    pub(crate) earlier: &'a [Fault],
    /// Whether it runs on faulty disks, and uses them.
    pub(crate) has_disks: bool,
    /// Whether its calls are observed.
    pub(crate) has_calls: bool,
    pub(crate) avoided: &'a [Avoided],
    /// Whether a member is being watched after a crash, so that no trial may cure it.
    pub(crate) is_watching: bool,
    /// The time that the hunt has left.
    pub(crate) left: Duration,
    pub(crate) rng: &'a mut ChaCha8Rng,
}

impl Context<'_> {
    /// Whether these trials may come next.
    pub(crate) fn allows(&self, faults: &[Fault]) -> bool {
        let Knowledge { settings, inventory, base, .. } = self.known;
        let has_one_target = |trial: &[Fault]| {
            let is_first = |target: &Target| {
                *target == Target::Same || (*target == trial[0].target && !target.members().is_empty())
            };
            trial[0].target.count(base.cluster.nodes as usize) == 1
                && trial[1..].iter().all(|fault| is_first(&fault.target))
        };
        let is_wanted = |trial| {
            (!settings.one_node || has_one_target(trial))
                && !self.avoided.iter().any(|known| known.covers(trial))
        };
        let least = if self.earlier.is_empty() { FIRST_TRIAL } else { Duration::ZERO };
        let is_in_time = trial::length(faults) <= least.max(self.left + settings.time_limit / 20);
        !faults.is_empty()
            && is_in_time
            && !(self.is_watching && faults.iter().any(may_cure))
            && Fault::trials(faults).all(is_wanted)
            && faults.iter().all(|fault| inventory.refusal(fault).is_none())
            && trial::is_survivable(&[self.earlier, faults].concat(), inventory)
    }

    /// The same moment for a fresh copy of the system.
    pub(crate) fn fresh(&mut self) -> Context<'_> {
        Context { earlier: &[], is_watching: false, rng: self.rng, ..*self }
    }

    /// Goes through `choices` from `turn` on, and returns the first trials that are allowed. Shards take turns.
    pub(crate) fn in_turn<T>(
        &mut self,
        turn: &mut usize,
        choices: &[T],
        draw: impl Fn(&mut Self, &T) -> Vec<Fault>,
    ) -> Option<Vec<Fault>> {
        let Shard { index, count } = self.known.settings.shard;
        choices.iter().find_map(|_| {
            let faults = draw(self, &choices[(*turn * count + index) % choices.len()]);
            *turn += 1;
            self.allows(&faults).then_some(faults)
        })
    }

    /// The first fault of a trial, with random settings.
    pub(crate) fn fault(&mut self, kind: &FaultKind, member: &Member, seconds: Range<f64>) -> Fault {
        let (cluster, mut kind) = (&self.known.base.cluster, kind.clone());
        cluster.draw_settings(&mut kind, self.rng);
        let members = kind.own_targets(cluster.nodes).unwrap_or_else(|| vec![member.clone()]);
        let heal = self.time(seconds).min(self.known.settings.length.unwrap_or(Duration::MAX));
        let fault = Fault {
            heal: (!kind.properties().heals_by_itself).then_some(heal),
            ..Fault::new(kind, Target::Members(members))
        };
        self.after(After::Steady, LEAD_IN, fault)
    }

    /// Lets a fault follow this event by some seconds.
    pub(crate) fn after(&mut self, after: After, seconds: Range<f64>, fault: Fault) -> Fault {
        Fault { trigger: Some(Trigger { after, wait: self.time(seconds) }), ..fault }
    }

    fn time(&mut self, seconds: Range<f64>) -> Duration {
        Duration::from_millis((self.rng.random_range(seconds) * 10.0) as u64 * 100)
    }
}
