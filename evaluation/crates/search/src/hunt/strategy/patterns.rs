//! Draws episodes: a few faults that trigger each other, aimed at one risky moment.

use std::{ops::Range, time::Duration};

use loadgen_scenario::{
    After::{self, Election, Heal, Injection, Steady},
    Cluster, Fault,
    Target::{self, Others, Same},
    Trigger,
    fault::{Clock, Cut, DropConnections, FaultKind, Link, Partition, Reach},
};
use rand::{RngExt as _, seq::IndexedRandom as _};
use rand_chacha::ChaCha8Rng;

use super::Context;
use crate::hunt::trial;

// A name that is repeated is drawn more often.
const CRASH: &[&str] = &["power_cut", "power_cut", "power_cut", "kill"];
/// Clients still reach the node.
const CUT: &[&str] = &["partition", "partition", "partition", "one_way"];
const SILENCE: &[&str] = &["partition", "partition", "pause", "kill", "power_cut", "ignore"];
const ALL: Target = Target::All;

// In election times.
const LEAD_IN: Range<f64> = 0.3..1.5;
const AT_ONCE: Range<f64> = 0.0..0.05;
const BRIEF: Range<f64> = 0.1..0.5;
const MEDIUM: Range<f64> = 1.0..2.0;
const LONG: Range<f64> = 3.5..5.5;

/// Adds faults to an episode; `None` if the run lacks their types.
pub(super) type Pattern = fn(&mut Episode) -> Option<()>;

/// The patterns that aim at a risky moment. Those that depend least on a race come first.
pub(super) const AIMED: [Pattern; 18] = [
    blackout,
    depose,
    catch_up,
    fail_syncs,
    reinstate,
    turn_clocks_back,
    lose_quorum,
    skew,
    lose_replies,
    fill_disks,
    churn,
    repair_disks,
    delay_syncs,
    stack,
    crash_voters,
    crash_later,
    forget_connections,
    long_absence,
];

/// Draws an episode, unless the pattern does not apply. `guess` is the node that was last taken for the leader.
pub(super) fn draw(pattern: Pattern, guess: &mut u64, context: &mut Context) -> Option<Vec<Fault>> {
    let known = context.known;
    let (cluster, election) = (&known.base.cluster, known.election());
    let mut kinds = known.kinds.clone();
    kinds.retain(|kind| {
        let nodes = known.targets(kind).into_iter().filter(|info| info.member.service().is_none());
        !kind.properties().destroys_data && nodes.count() == cluster.nodes as usize
    });
    let timeout = known.base.load.timeout.div_duration_f64(election).clamp(2.0, 10.0);
    let mut episode =
        Episode { cluster, kinds: &kinds, election, timeout, guess, rng: context.rng, faults: Vec::new() };
    (if known.settings.is_random { random } else { pattern })(&mut episode)?;
    let faults = episode.faults;
    context.allows(&faults).then_some(faults)
}

/// Draws episodes of one pattern until they last for about `length`.
pub(super) fn repeat(pattern: Pattern, length: Duration, context: &mut Context) -> Option<Vec<Fault>> {
    let (mut faults, mut guess) = (Vec::new(), context.rng.random_range(0..9));
    while Fault::trials(&faults).map(trial::longest).sum::<Duration>() < length {
        let mut later = Context { earlier: &faults, ..context.fresh() };
        let Some(episode) = draw(pattern, &mut guess, &mut later) else { break };
        faults.extend(episode);
    }
    Some(faults).filter(|faults| !faults.is_empty())
}

/// An episode that is being drawn.
pub(super) struct Episode<'a> {
    cluster: &'a Cluster,
    /// The types of faults of this run.
    kinds: &'a [FaultKind],
    election: Duration,
    /// The timeout of clients, in election times.
    timeout: f64,
    /// The node that was last taken for the leader.
    guess: &'a mut u64,
    rng: &'a mut ChaCha8Rng,
    faults: Vec<Fault>,
}

impl Episode<'_> {
    /// One of these types, with random settings.
    fn among(&mut self, names: &[&str]) -> Option<FaultKind> {
        let kinds: Vec<_> =
            names.iter().filter_map(|name| self.kinds.iter().find(|kind| kind.name() == *name)).collect();
        let mut kind = (*kinds.choose(self.rng)?).clone();
        self.cluster.draw_settings(&mut kind, self.rng);
        Some(kind)
    }

    fn time(&mut self, elections: Range<f64>) -> Duration {
        let time = self.election.mul_f64(self.rng.random_range(elections));
        Duration::from_millis(time.as_millis() as u64 / 10 * 10)
    }

    /// Without `status`, the nodes take turns: one that was just deposed is the least likely to lead.
    fn leader(&mut self) -> Target {
        *self.guess = *self.guess % u64::from(self.cluster.nodes) + 1;
        if self.cluster.names_leader() { Target::Leader } else { Target::node(*self.guess) }
    }

    fn follower(&self) -> Target {
        if self.cluster.names_leader() && self.cluster.nodes > 1 { Target::Follower } else { Target::Random }
    }

    /// Adds a fault. The first one waits for the steady state instead of the event.
    fn push(&mut self, event: (After, Range<f64>), kind: &FaultKind, target: Target, length: Range<f64>) {
        let (after, wait) = match event {
            _ if self.faults.is_empty() => (Steady, LEAD_IN),
            (Election, _) if !self.cluster.names_leader() => (Injection, 0.8..1.4),
            event => event,
        };
        let trigger = Trigger { after, wait: self.time(wait) };
        let heal = (!kind.properties().heals_by_itself).then(|| self.time(length));
        let target = kind.own_targets(self.cluster.nodes).map_or(target, Target::Members);
        self.faults.push(Fault { heal, trigger: Some(trigger), ..Fault::new(kind.clone(), target) });
    }

    fn then(
        &mut self,
        event: (After, Range<f64>),
        names: &[&str],
        target: Target,
        length: Range<f64>,
    ) -> Option<()> {
        let kind = self.among(names).filter(|_| target != Others || self.cluster.nodes > 1)?;
        self.push(event, &kind, target, length);
        Some(())
    }

    fn now(&mut self, names: &[&str], target: Target, length: Range<f64>) -> Option<()> {
        self.then((Injection, AT_ONCE), names, target, length)
    }

    /// Slows the links between nodes down, which widens every race. They break at this share of the packets.
    fn slow_links(&mut self, resets: f64, length: Range<f64>) -> Option<()> {
        self.among(&["link"])?;
        let mut link = Link { links: Reach::Nodes, ..Link::default() };
        link.quality.delay = self.time(0.025..0.07);
        link.quality.jitter = link.quality.delay;
        link.quality.resets = resets;
        self.push((Injection, AT_ONCE), &link.into(), ALL, length);
        Some(())
    }

    /// Gives the node of the previous fault a head start in an election, so that clients see its state.
    fn promote(&mut self) -> Option<()> {
        self.then((Heal, 0.7..1.5), &["kill", "power_cut"], Others, BRIEF)
    }
}

/// Any fault, at any node.
pub(super) fn random(episode: &mut Episode) -> Option<()> {
    let name = episode.kinds.choose(episode.rng)?.name();
    let kind = episode.among(&[name])?;
    let is_wide = kind.properties().may_hit_majority || kind.properties().is_tolerable;
    let target = match episode.rng.random_range(0..6) {
        0 if is_wide => ALL,
        1 if is_wide => Target::Majority,
        2 | 3 => episode.leader(),
        _ => Target::Random,
    };
    episode.push((Injection, AT_ONCE), &kind, target, BRIEF.start..LONG.end);
    Some(())
}

/// All nodes crash at once. A second crash shows what the recovery from the first has damaged.
pub(super) fn blackout(episode: &mut Episode) -> Option<()> {
    episode.now(CRASH, ALL, BRIEF)?;
    if episode.rng.random() {
        episode.then((Heal, 2.0..3.0), CRASH, ALL, BRIEF)?;
    }
    Some(())
}

/// The leader is replaced while clients still reach it.
fn depose(episode: &mut Episode) -> Option<()> {
    let leader = episode.leader();
    episode.now(CUT, leader, LONG)?;
    if episode.rng.random() {
        episode.promote();
    }
    Some(())
}

/// The same, and its time of day does not tell it.
fn skew(episode: &mut Episode) -> Option<()> {
    episode.among(&["clock"])?;
    let leader = episode.leader();
    if episode.rng.random() {
        let stopped = Clock { stopped: true, ..Clock::default() };
        episode.push((Injection, AT_ONCE), &stopped.into(), leader, LONG);
        return episode.now(&["partition"], Same, LONG);
    }
    episode.now(&["partition"], leader, LONG)?;
    let behind = Clock { behind: Duration::from_secs(10), ..Clock::default() };
    episode.push((Injection, 0.03..0.15), &behind.into(), Same, LONG);
    Some(())
}

/// A deposed leader returns with a long log that was never committed, when its successor has committed a little and is gone.
fn reinstate(episode: &mut Episode) -> Option<()> {
    let (old, new) = (episode.leader(), episode.leader());
    episode.now(&["partition"], old, LONG)?;
    episode.then((Election, 0.3..0.7), &["partition", "kill"], new, LONG.end..LONG.end + 1.0)
}

/// The time of day goes back everywhere while writes go on, as when a time server is corrected.
fn turn_clocks_back(episode: &mut Episode) -> Option<()> {
    episode.among(&["clock"])?;
    let behind = Clock { behind: Duration::from_secs(10), ..Clock::default() };
    episode.push((Injection, AT_ONCE), &behind.into(), ALL, MEDIUM);
    Some(())
}

/// Each new leader is lost just after its election, with entries that only it has.
fn churn(episode: &mut Episode) -> Option<()> {
    if episode.rng.random() {
        episode.slow_links(0.0, 5.0..7.0);
    }
    for round in 0..episode.rng.random_range(3..=5) {
        let leader = episode.leader();
        let event = if round == 0 { (Injection, BRIEF) } else { (Election, 0.0..0.15) };
        episode.then(event, &["partition", "partition", "partition", "kill"], leader, 1.7..2.8)?;
    }
    Some(())
}

/// A node falls far behind, and meets another fault while or after it catches up.
fn catch_up(episode: &mut Episode) -> Option<()> {
    episode.now(SILENCE, episode.follower(), 3.0..7.0)?;
    match episode.rng.random_range(0..4) {
        0 => episode.then((Heal, 0.0..1.0), CRASH, Same, BRIEF)?,
        // It stands for election with its old log.
        1 => return episode.then((Injection, 2.5..3.0), CRASH, Others, MEDIUM),
        _ => {}
    }
    episode.promote()
}

/// A node is away while the others compact their logs, and try to reconnect again and again.
fn long_absence(episode: &mut Episode) -> Option<()> {
    let length = Duration::from_secs(15).div_duration_f64(episode.election);
    episode.now(&["kill"], episode.follower(), length..length + 1.0)?;
    episode.promote()
}

/// A node that has a fault gets a second one.
fn stack(episode: &mut Episode) -> Option<()> {
    let leader = episode.leader();
    episode.now(
        &["partition", "one_way", "bridge", "flapping", "throttle", "clock", "slow_sync"],
        leader,
        LONG,
    )?;
    episode.then((Injection, 0.2..2.0), &["kill", "power_cut", "pause", "stop"], Same, 0.1..2.0)
}

/// All nodes lose power while their syncs fail.
fn fail_syncs(episode: &mut Episode) -> Option<()> {
    episode.now(&["disk_error"], ALL, LONG)?;
    // The power cut ends it, however late that comes.
    episode.faults.last_mut()?.heal = None;
    episode.then((Injection, MEDIUM), &["power_cut"], Same, BRIEF)
}

/// Disks fail for a moment, and their nodes have to recover without being restarted.
fn repair_disks(episode: &mut Episode) -> Option<()> {
    let leader = episode.leader();
    episode.now(&["disk_error"], leader, MEDIUM)?;
    episode.then((Heal, 2.0..3.0), &["disk_full"], Same, MEDIUM)
}

/// All connections die silently, as when a router restarts.
fn forget_connections(episode: &mut Episode) -> Option<()> {
    let drawn = *episode.among(&["drop_connections"])?.downcast::<DropConnections>()?;
    episode.push((Injection, AT_ONCE), &DropConnections { reset: false, ..drawn }.into(), ALL, MEDIUM);
    Some(())
}

/// All nodes crash during or after a time without disk space.
fn fill_disks(episode: &mut Episode) -> Option<()> {
    episode.now(&["disk_full"], ALL, 1.5..2.5)?;
    episode.then((Injection, 1.0..3.0), CRASH, Same, BRIEF)
}

/// All nodes lose power in the middle of a sync.
fn delay_syncs(episode: &mut Episode) -> Option<()> {
    episode.now(&["slow_sync"], ALL, MEDIUM)?;
    episode.then((Injection, 0.3..1.0), &["power_cut"], Same, BRIEF)
}

/// Requests time out at a leader without a quorum, and may still commit afterwards.
fn lose_quorum(episode: &mut Episode) -> Option<()> {
    let length = 0.6 * episode.timeout..1.3 * episode.timeout;
    let name = episode.among(&["pause", "pause", "kill", "partition"])?.name();
    (0..episode.cluster.nodes.div_ceil(2))
        .try_for_each(|_| episode.now(&[name], episode.follower(), length.clone()))
}

/// Requests arrive, but their replies do not, so that they are retried.
fn lose_replies(episode: &mut Episode) -> Option<()> {
    if episode.rng.random() {
        return episode.slow_links(0.03, LONG);
    }
    let leader = episode.leader();
    episode.now(&["flapping", "one_way", "pause"], leader, LONG)
}

/// Nodes crash during an election whose candidates may not hear each other.
fn crash_voters(episode: &mut Episode) -> Option<()> {
    episode.slow_links(0.0, 4.0..6.0);
    let leader = episode.leader();
    episode.now(&["bridge", "partition"], leader, 4.0..6.0)?;
    episode.now(CRASH, Same, BRIEF)?;
    episode.then((Election, AT_ONCE), CRASH, episode.follower(), 0.03..0.1)?;
    episode.then((Heal, 0.2..1.0), CRASH, Same, 0.03..0.1)
}

/// A node is cut off for so long that it needs a snapshot, which may then come over a slow link.
pub(super) fn miss_snapshot(episode: &mut Episode) -> Option<()> {
    let second = 1.0 / episode.election.as_secs_f64();
    let length = (episode.rng.random_range(8.0..16.0) * second).max(LONG.start);
    let target = if episode.rng.random_ratio(3, 4) { episode.leader() } else { episode.follower() };
    episode.among(&["partition"])?;
    // After a silent cut, TCP may still deliver what the node has missed.
    let cut = if episode.rng.random_ratio(4, 5) { Cut::Reset } else { Cut::Silent };
    episode.push((Injection, AT_ONCE), &Partition { cut }.into(), target, length..length + 0.01);
    if episode.among(&["link"]).is_some() && episode.rng.random_ratio(1, 3) {
        let mut link = Link { links: Reach::Nodes, ..Link::default() };
        link.quality.jitter = Duration::from_millis(40);
        link.quality.rate = Some(250_000);
        episode.push(
            (Injection, length - 0.5..length - 0.4),
            &link.into(),
            Same,
            3.0 * second..3.0 * second + 1.0,
        );
    }
    Some(())
}

/// Messages are late or lost for long enough that a node sends a request again, and the first one still arrives.
pub(super) fn provoke_retries(episode: &mut Episode) -> Option<()> {
    let target = if episode.rng.random() { episode.follower() } else { ALL };
    if episode.among(&["link"]).is_none() || episode.rng.random_ratio(1, 4) {
        let target = if episode.rng.random() { episode.follower() } else { episode.leader() };
        return episode.now(&["one_way", "pause"], target, 0.4..episode.timeout);
    }
    let mut link = Link { links: Reach::Nodes, ..Link::default() };
    // The timeout of a retry is unknown, but shorter than that of the clients.
    let most = episode.timeout / episode.rng.random_range(1.0..4.0_f64).exp2();
    link.quality.delay = episode.time(most / 2.0..most);
    link.quality.jitter = link.quality.delay;
    link.quality.loss = *[0.0, 0.1].choose(episode.rng)?;
    link.quality.resets = *[0.0, 0.0, 0.05].choose(episode.rng)?;
    episode.push((Injection, AT_ONCE), &link.into(), target, LONG);
    Some(())
}

/// Nodes crash some writes after their disks were full, which may have left a hole in a log. Or their power fails after
/// their clocks went back, which may have stopped periodic syncs.
fn crash_later(episode: &mut Episode) -> Option<()> {
    if episode.among(&["clock"]).is_some() && episode.rng.random() {
        let behind = Clock { behind: Duration::from_secs(10), ..Clock::default() };
        episode.push((Injection, AT_ONCE), &behind.into(), ALL, LONG);
        return episode.then((Injection, 2.0..3.0), &["power_cut"], Same, BRIEF);
    }
    episode.now(&["disk_full"], ALL, MEDIUM)?;
    episode.then((Heal, 3.0..4.0), CRASH, Same, BRIEF)?;
    episode.then((Heal, 2.0..3.0), CRASH, Same, BRIEF)
}
