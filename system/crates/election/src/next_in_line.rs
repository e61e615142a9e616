//! `next_in_line`: the coordinator announces an ordered list of successors, the *line* (Gholipour et al. 2009, DOI
//! 10.1109/CTRQ.2009.32).
//!
//! A node that does not hear the coordinator takes over if it is the first in line. Otherwise it probes the first one, which
//! takes over if it is alive; if not, the next one is probed. Only when nobody in line is left is there an election, as in
//! [`load_bully`](crate::load_bully).

use std::time::Duration;

use veil_types::{
    NodeId,
    mutant::{Mutant, is_planted},
};

use crate::{Election, Epoch, LoadBully, Message, NODES_MAX, Outgoing, Situation};

/// The strategy `next_in_line` on one node.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct NextInLine {
    id: NodeId,
    /// Holds the elections, and does everything that does not concern the line.
    bully: LoadBully,
    /// The successors of the coordinator that may be alive.
    line: Vec<NodeId>,
    /// The node in line that was probed, and how long it has to take over.
    probing: Option<(NodeId, Duration)>,
}

impl NextInLine {
    /// Node `id`, which has just started. It looks for a coordinator at once.
    pub fn new(id: NodeId) -> Self {
        Self { id, bully: LoadBully::new(id), line: Vec::new(), probing: None }
    }

    /// Another node does not hear the coordinator of `epoch`, and this node is the next in line.
    fn answer_probe(&mut self, from: NodeId, epoch: Epoch, at: &Situation<'_>) -> Vec<Outgoing> {
        if self.bully.coordinates() {
            return vec![Outgoing { to: from, message: self.bully.announcement() }];
        }
        if Some(epoch) < self.bully.epoch() {
            return vec![Outgoing { to: from, message: self.bully.alive() }];
        }
        self.bully.catch_up(epoch, at);
        self.bully.take_over(at)
    }

    /// Finds a successor for a coordinator that is silent.
    fn succeed(&mut self, at: &Situation<'_>) -> Vec<Outgoing> {
        if let Some((probed, until)) = self.probing {
            if at.now < until {
                return Vec::new();
            }
            self.probing = None;
            self.line.retain(|node| *node != probed || is_planted(Mutant::UndeadSuccessor));
        }
        let is_member = |node: NodeId| node == self.id || at.others.iter().any(|(other, _)| *other == node);
        match self.line.iter().copied().find(|node| is_member(*node)) {
            None => self.bully.tick(at),
            Some(first) if first == self.id => self.bully.take_over(at),
            Some(first) => {
                self.probing = Some((first, at.now + at.timing.answer_timeout));
                let probe = Message::Probe { epoch: self.bully.epoch().unwrap_or_default() };
                vec![Outgoing { to: first, message: probe }]
            }
        }
    }

    /// Adds the successors to the messages that announce this node as the coordinator, the least loaded one first.
    fn with_line(mut outgoing: Vec<Outgoing>, at: &Situation<'_>) -> Vec<Outgoing> {
        let mut others: Vec<(u32, NodeId)> = at.others.iter().map(|(id, load)| (*load, *id)).collect();
        others.sort_unstable();
        for Outgoing { message, .. } in &mut outgoing {
            if let Message::Coordinator { line, .. } | Message::Heartbeat { line, .. } = message {
                *line = others.iter().map(|(_, id)| *id).take(NODES_MAX).collect();
            }
        }
        outgoing
    }
}

impl Election for NextInLine {
    fn hear(&mut self, from: NodeId, message: Message, at: &Situation<'_>) -> Vec<Outgoing> {
        let outgoing = match message {
            Message::Probe { epoch } => self.answer_probe(from, epoch, at),
            Message::Coordinator { epoch, ref line } | Message::Heartbeat { epoch, ref line } => {
                let line = line.clone();
                let outgoing = self.bully.hear(from, message, at);
                if self.bully.epoch() == Some(epoch) && !self.bully.coordinates() {
                    self.line = line;
                    self.probing = None;
                }
                outgoing
            }
            Message::Election { .. } | Message::Alive { .. } => self.bully.hear(from, message, at),
        };
        if !self.bully.is_deserted(at.now) {
            self.probing = None;
        }
        Self::with_line(outgoing, at)
    }

    fn tick(&mut self, at: &Situation<'_>) -> Vec<Outgoing> {
        let outgoing = match self.bully.is_deserted(at.now) {
            true => self.succeed(at),
            false => self.bully.tick(at),
        };
        Self::with_line(outgoing, at)
    }

    fn lose(&mut self, node: NodeId, at: &Situation<'_>) {
        self.bully.lose(node, at);
    }

    fn due(&self) -> Option<Duration> {
        self.probing.map(|(_, until)| until).or_else(|| self.bully.due())
    }

    fn epoch(&self) -> Option<Epoch> {
        self.bully.epoch()
    }

    fn coordinates(&self) -> bool {
        self.bully.coordinates()
    }
}
