//! A small cluster in which everything can go wrong, and a search that tries every order of events.

use std::{
    collections::{BTreeMap, HashSet},
    hash::Hash,
    mem,
    time::Duration,
};

use veil_types::NodeId;

use crate::{Election, ElectionTiming, Epoch, Message, Outgoing, Situation};

/// With these timeouts, a node may stop waiting at any moment.
const IMPATIENT: ElectionTiming = ElectionTiming {
    heartbeat: Duration::ZERO,
    failure_timeout: Duration::ZERO,
    answer_timeout: Duration::ZERO,
};
/// By then, all timeouts of the first elections have expired.
const EXPIRED: Duration = Duration::from_secs(3_600);
/// Longer than a node waits for the coordinator.
const A_WHILE: Duration = Duration::from_secs(4);
/// More messages without a pause mean that the nodes never stop.
const MAX_MESSAGES: usize = 10_000;

/// A strategy that can be searched.
pub trait Machine: Election + Clone + Eq + Hash {
    /// How many leaders the log may get during the search.
    const TERMS: u8 = 0;

    /// Begins to take part as node `id`.
    fn begin(id: NodeId) -> Self;
}

/// How many messages of each kind were sent.
pub type Sent = BTreeMap<&'static str, usize>;

/// A cluster at one moment. Nodes are numbered from 1.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct ClusterState<M> {
    /// The load of each node.
    loads: &'static [u32],
    timing: ElectionTiming,
    now: Duration,
    /// `None` while a node is down.
    nodes: Vec<Option<M>>,
    /// Messages in flight with sender and receiver.
    mail: Vec<(NodeId, NodeId, Message)>,
    /// The leader of the log, of which nodes learn with their next tick.
    leader: Option<Epoch>,
    /// How many nodes may still crash, and how many leaders the log may still get.
    crashes: u8,
    terms: u8,
}

fn number(index: usize) -> NodeId {
    index as NodeId + 1
}

fn index(node: NodeId) -> usize {
    node as usize - 1
}

impl<M: Machine> ClusterState<M> {
    /// All nodes have just started.
    pub fn new(loads: &'static [u32]) -> Self {
        Self {
            loads,
            timing: ElectionTiming::default(),
            now: Duration::ZERO,
            nodes: (0..loads.len()).map(|node| Some(M::begin(number(node)))).collect(),
            mail: Vec::new(),
            leader: None,
            crashes: 1,
            terms: M::TERMS,
        }
    }

    /// Takes a node down.
    pub fn crash(&mut self, node: NodeId) {
        self.nodes[index(node)] = None;
    }

    /// All nodes notice that the process of this one has ended.
    pub fn lose(&mut self, gone: NodeId) -> Result<(), String> {
        for node in 0..self.nodes.len() {
            self.act(node, |machine, at| {
                machine.lose(gone, at);
                Vec::new()
            })?;
        }
        Ok(())
    }

    /// The epochs of all nodes that coordinate.
    pub fn coordinators(&self) -> Vec<Epoch> {
        let nodes = self.nodes.iter().flatten().filter(|node| node.coordinates());
        nodes.filter_map(|node| node.epoch()).collect()
    }

    /// The coordinator on whom all nodes agree.
    pub fn coordinator(&self) -> Option<Epoch> {
        let [epoch] = self.coordinators()[..] else { return None };
        self.nodes.iter().flatten().all(|node| node.epoch() == Some(epoch)).then_some(epoch)
    }

    /// Lets a node act, and collects what it sends.
    fn act(
        &mut self,
        node: usize,
        act: impl FnOnce(&mut M, &Situation<'_>) -> Vec<Outgoing>,
    ) -> Result<(), String> {
        let all = self.loads.iter().enumerate().map(|(other, load)| (number(other), *load));
        let others: Vec<_> = all.filter(|(other, _)| *other != number(node)).collect();
        let (load, leader, timing) = (self.loads[node], self.leader, &self.timing);
        let at = Situation { now: self.now, load, others: &others, leader, timing };
        let Some(machine) = &mut self.nodes[node] else { return Ok(()) };
        let before = machine.epoch();
        let outgoing = act(machine, &at);
        let after = machine.epoch();
        if after < before {
            return Err(format!("node {} goes back from {before:?} to {after:?}", number(node)));
        }
        self.mail.extend(outgoing.into_iter().map(|Outgoing { to, message }| (number(node), to, message)));
        Ok(())
    }

    /// Delivers all messages and the answers to them, except those between the nodes in `cut` and the others.
    fn deliver(&mut self, cut: &[NodeId], sent: &mut Sent) -> Result<(), String> {
        let mut count = 0;
        while !self.mail.is_empty() {
            for (from, to, message) in mem::take(&mut self.mail) {
                count += 1;
                *sent.entry(message.name()).or_default() += 1;
                if cut.contains(&from) == cut.contains(&to) {
                    self.act(index(to), |machine, at| machine.hear(from, message, at))?;
                }
            }
            if count > MAX_MESSAGES {
                return Err("the nodes never stop talking".to_owned());
            }
        }
        Ok(())
    }

    /// Lets time pass. Messages are quicker than all timeouts, and none is lost except between the nodes in `cut` and the
    /// others.
    pub fn pass(&mut self, time: Duration, cut: &[NodeId]) -> Result<Sent, String> {
        let (until, mut sent) = (self.now + time, Sent::new());
        loop {
            self.deliver(cut, &mut sent)?;
            for node in 0..self.nodes.len() {
                self.act(node, |machine, at| machine.tick(at))?;
                self.deliver(cut, &mut sent)?;
            }
            let due = self.nodes.iter().flatten().filter_map(|node| node.due()).min();
            self.now = due.map_or(until, |due| due.max(self.now + Duration::from_millis(1)));
            if self.now >= until {
                self.now = until;
                return Ok(sent);
            }
        }
    }

    /// Everything that can happen next. Lost messages are those that are never delivered.
    fn next(&self) -> Result<Vec<Self>, String> {
        let mut next = Vec::new();
        for place in 0..self.mail.len() {
            // The same message twice has the same effect, whichever arrives first.
            if place > 0 && self.mail[place] == self.mail[place - 1] {
                continue;
            }
            let mut cluster = self.clone();
            let (from, to, message) = cluster.mail.remove(place);
            cluster.act(index(to), |machine, at| machine.hear(from, message, at))?;
            next.push(cluster);
        }
        for node in 0..self.nodes.len() {
            let mut cluster = self.clone();
            if self.nodes[node].is_none() {
                cluster.nodes[node] = Some(M::begin(number(node)));
                next.push(cluster);
                continue;
            }
            cluster.act(node, |machine, at| machine.tick(at))?;
            next.push(cluster);
            if self.crashes > 0 {
                let mut cluster = self.clone();
                cluster.crash(number(node));
                cluster.crashes -= 1;
                next.push(cluster);
            }
            if self.terms > 0 {
                let mut cluster = self.clone();
                cluster.leader = Some(self.leader.unwrap_or_default().next(number(node)));
                cluster.terms -= 1;
                next.push(cluster);
            }
        }
        // The order in which messages were sent does not matter.
        next.iter_mut().for_each(|cluster| cluster.mail.sort_unstable());
        Ok(next)
    }

    fn check(&self) -> Result<(), String> {
        let mut epochs = self.coordinators();
        epochs.sort_unstable();
        match epochs.windows(2).find(|pair| pair[0] == pair[1]) {
            Some(pair) => Err(format!("two nodes coordinate in {}", pair[0])),
            None => Ok(()),
        }
    }

    /// Checks that a coordinator is found, and stays, once the network is calm.
    fn settle(mut self) -> Result<(), String> {
        self.timing = ElectionTiming::default();
        let Some(alive) = self.nodes.iter().position(Option::is_some) else { return Ok(()) };
        if self.leader.is_none_or(|leader| self.nodes[index(leader.node)].is_none()) {
            self.leader = Some(self.leader.unwrap_or_default().next(number(alive)));
        }
        let mut before = None;
        for _ in 0..10 {
            self.pass(A_WHILE, &[])?;
            let now = self.coordinator();
            if now.is_some() && now == before {
                return Ok(());
            }
            before = now;
        }
        Err("nobody is elected although the network is calm".to_owned())
    }

    /// Tries everything that can happen in this number of steps, and returns the number of different states.
    pub fn search(mut self, steps: usize) -> Result<usize, String> {
        self.now += EXPIRED;
        self.timing = IMPATIENT;
        self.check()?;
        let mut layer = vec![self.clone()];
        let mut seen = HashSet::from([self]);
        for _ in 0..steps {
            let mut found = Vec::new();
            for cluster in &layer {
                for cluster in cluster.next()? {
                    if !seen.insert(cluster.clone()) {
                        continue;
                    }
                    cluster.check()?;
                    let mut without_mail = cluster.clone();
                    without_mail.mail.clear();
                    without_mail.settle()?;
                    cluster.clone().settle()?;
                    found.push(cluster);
                }
            }
            layer = found;
        }
        Ok(seen.len())
    }

    /// Checks that a coordinator is found once the network is calm, whatever has happened before: each node may be down, or in
    /// any state that it can reach in its first `elections`. Tries every `step`th combination of these states, and returns how
    /// many it has tried.
    pub fn recover(loads: &'static [u32], elections: u64, step: usize) -> Result<usize, String> {
        let mut states: Vec<Vec<Option<M>>> = Vec::new();
        for node in 0..loads.len() {
            let reached = follow_one::<M>(number(node), loads, elections)?;
            states.push(reached.into_iter().map(Some).chain([None]).collect());
        }
        let combinations: usize = states.iter().map(Vec::len).product();
        let mut settled = HashSet::new();
        for combination in (0..combinations).step_by(step) {
            let mut cluster = Self::new(loads);
            let mut rest = combination;
            for (node, states) in cluster.nodes.iter_mut().zip(&states) {
                node.clone_from(&states[rest % states.len()]);
                rest /= states.len();
            }
            cluster.now = EXPIRED;
            cluster.leader = Some(Epoch { number: elections + 1, node: 1 });
            // After the first messages, there are few different states left.
            cluster.pass(Duration::ZERO, &[])?;
            if settled.insert(cluster.nodes.clone()) {
                cluster.settle()?;
            }
        }
        Ok(combinations.div_ceil(step))
    }
}

/// Follows every state that a node can reach in its first `elections`, whatever it hears and whenever it acts. Checks that it
/// coordinates only in epochs of its own, and that it never goes back to an earlier one. Then an epoch has at most one
/// coordinator, however many nodes there are, and whatever happens to their messages. Returns the states.
pub fn follow_one<M: Machine>(own: NodeId, loads: &[u32], elections: u64) -> Result<Vec<M>, String> {
    let nodes: Vec<NodeId> = (0..loads.len()).map(number).collect();
    let others: Vec<(NodeId, u32)> =
        nodes.iter().copied().zip(loads.iter().copied()).filter(|(node, _)| *node != own).collect();
    let later =
        (1..=elections).flat_map(|number| nodes.iter().map(move |node| Epoch { number, node: *node }));
    let epochs: Vec<Epoch> = [Epoch::default()].into_iter().chain(later).collect();
    let lines = [Vec::new(), nodes.clone(), nodes.iter().rev().copied().collect()];
    let mut messages: Vec<(NodeId, Message)> = Vec::new();
    for (from, epoch) in others.iter().flat_map(|(from, _)| epochs.iter().map(move |epoch| (*from, *epoch))) {
        messages.extend([0, u32::MAX].map(|load| (from, Message::Election { epoch, load })));
        messages.extend([(from, Message::Alive { epoch }), (from, Message::Probe { epoch })]);
        // Nobody else announces a coordinator.
        if epoch.node == from {
            for line in &lines {
                messages.push((from, Message::Coordinator { epoch, line: line.clone() }));
                messages.push((from, Message::Heartbeat { epoch, line: line.clone() }));
            }
        }
    }
    let load = loads[index(own)];
    let at = Situation { now: EXPIRED, load, others: &others, leader: None, timing: &IMPATIENT };
    let mut found = vec![M::begin(own)];
    let mut seen: HashSet<M> = found.iter().cloned().collect();
    let mut followed = 0;
    while let Some(before) = found.get(followed).cloned() {
        followed += 1;
        let after = |act: &dyn Fn(&mut M)| {
            let mut machine = before.clone();
            act(&mut machine);
            machine
        };
        let leaders = epochs.iter().copied().map(Some).chain([None]);
        let ticked = leaders.map(|leader| after(&|machine| drop(machine.tick(&Situation { leader, ..at }))));
        let heard = messages
            .iter()
            .map(|(from, message)| after(&|machine| drop(machine.hear(*from, message.clone(), &at))));
        let lost = others.iter().map(|(gone, _)| after(&|machine| machine.lose(*gone, &at)));
        for machine in ticked.chain(heard).chain(lost) {
            let epoch = machine.epoch();
            if epoch < before.epoch() {
                return Err(format!("a node goes back from {:?} to {epoch:?}", before.epoch()));
            }
            if machine.coordinates() && epoch.is_none_or(|epoch| epoch.node != own) {
                return Err(format!("node {own} coordinates in {epoch:?}"));
            }
            if epoch.is_none_or(|epoch| epoch.number <= elections) && seen.insert(machine.clone()) {
                found.push(machine);
            }
        }
    }
    Ok(found)
}
