//! Reports the cycles of dependencies between transactions that an isolation level forbids.

mod graph;

use std::collections::{HashMap, HashSet};

use self::graph::{Arc, Graph, Pattern};
use crate::{
    Dependency::{self, Realtime, Rw, Wr, Ww},
    Edge, Level,
    findings::Findings,
    history::NONE,
    isolation::Order,
    object::Object,
};

/// Adya's classes of cycles.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Class {
    G0,
    G1c,
    GSingle,
    GNonadjacent,
    G2,
}

impl Class {
    fn of(cycle: &[Arc]) -> Self {
        let count = |kind| cycle.iter().filter(|arc| arc.kind == kind).count();
        let mut pairs = cycle.iter().zip(cycle.iter().cycle().skip(1));
        match (count(Rw), count(Wr)) {
            (0, 0) => Self::G0,
            (0, _) => Self::G1c,
            (1, _) => Self::GSingle,
            _ if pairs.any(|(one, next)| one.kind == Rw && next.kind == Rw) => Self::G2,
            _ => Self::GNonadjacent,
        }
    }

    /// Its names without an order, with that of sessions and with real time, and what such a cycle has.
    fn words(self) -> ([&'static str; 3], &'static str) {
        match self {
            Self::G0 => (["G0", "G0-process", "G0-realtime"], "of writes"),
            Self::G1c => {
                (["G1c", "G1c-process", "G1c-realtime"], "in which information flows back to its source")
            }
            Self::GSingle => {
                (["G-single", "G-single-process", "G-single-realtime"], "with one read that misses a write")
            }
            Self::GNonadjacent => (
                ["G-nonadjacent", "G-nonadjacent-process", "G-nonadjacent-realtime"],
                "with several reads that miss a write, none next to another",
            ),
            Self::G2 => (["G2", "G2-process", "G2-realtime"], "with adjacent reads that miss a write"),
        }
    }
}

/// What a checker knows about the arcs that it has added.
pub(crate) struct Evidence<'a> {
    /// Whether an arc was inferred from the order of sessions or from real time.
    pub assumes_order: &'a dyn Fn(&Arc) -> bool,
    /// An arc in words, given the numbers of its transactions in the text.
    pub label: &'a dyn Fn(&Arc, usize, usize) -> String,
}

/// A graph under construction.
pub(crate) struct Builder {
    arcs: Vec<Arc>,
    vertices: u32,
}

impl Builder {
    pub fn new(object: &Object) -> Self {
        Self { arcs: Vec::new(), vertices: object.ops.len() as u32 }
    }

    pub fn link(&mut self, from: u32, to: u32, kind: Dependency, evidence: u32) {
        if from != to && from != NONE {
            self.arcs.push(Arc { from, to, kind, evidence });
        }
    }

    pub fn junction(&mut self) -> u32 {
        self.vertices += 1;
        self.vertices - 1
    }

    /// Adds a chain of junctions as the time line. A transaction enters it when it completes, and is reached from it when
    /// it is invoked.
    fn real_time(&mut self, object: &Object, is_committed: &[bool]) {
        let ops = object.ops.iter().zip(0_u32..);
        let mut ends: Vec<_> =
            ops.clone().filter(|(op, _)| op.is_ok()).map(|(op, at)| (op.end, at)).collect();
        ends.sort_unstable();
        let mut ends = ends.into_iter().peekable();
        let mut now = NONE;
        for (op, transaction) in ops.filter(|(_, at)| is_committed[*at as usize]) {
            if ends.peek().is_some_and(|(end, _)| *end < op.begin) {
                let next = self.junction();
                self.link(now, next, Realtime, NONE);
                now = next;
            }
            while let Some((_, ended)) = ends.next_if(|(end, _)| *end < op.begin) {
                self.link(ended, now, Realtime, NONE);
            }
            self.link(now, transaction, Realtime, NONE);
        }
    }

    /// Adds the real-time order within each process. A transaction of unknown outcome precedes nothing.
    fn sessions(&mut self, object: &Object, is_committed: &[bool]) {
        let mut latest = HashMap::new();
        for (op, transaction) in object.ops.iter().zip(0_u32..).filter(|(_, at)| is_committed[*at as usize]) {
            let now = latest.entry(object.history.process(op)).or_insert(NONE);
            self.link(*now, transaction, Realtime, NONE);
            if op.is_ok() {
                // Junctions let a cycle skip the transactions in between.
                let next = self.junction();
                self.link(transaction, next, Realtime, NONE);
                self.link(std::mem::replace(now, next), next, Realtime, NONE);
            }
        }
    }

    pub fn report_cycles(
        mut self,
        object: &Object,
        level: Level,
        is_committed: &[bool],
        evidence: &Evidence,
        findings: &mut Findings,
    ) {
        match level.order {
            Some(Order::RealTime) => self.real_time(object, is_committed),
            Some(Order::Session) => self.sessions(object, is_committed),
            None => {}
        }
        let graph = Graph::new(object.ops.len() as u32, self.vertices, self.arcs);
        let searches: [(bool, &[Dependency], &[Class]); 4] = [
            (true, &[Ww], &[Class::G0]),
            (level.forbids_g1(), &[Wr, Ww], &[Class::G1c]),
            (level.forbids_g_single(), &[Rw, Wr, Ww], &[Class::GSingle, Class::GNonadjacent]),
            (level.forbids_g2(), &[Rw, Wr, Ww], &[Class::G2]),
        ];
        let mut cycles = Vec::new();
        for (_, kinds, classes) in searches.into_iter().filter(|(is_forbidden, ..)| *is_forbidden) {
            cycles.extend(graph.cycles(&Pattern {
                kinds,
                has_adjacent_rw: classes == [Class::G2],
                needs: &|arc| arc.kind == kinds[0],
                accepts: &|cycle| classes.contains(&Class::of(cycle)),
            }));
        }
        if level.order.is_some() {
            let known: HashSet<u32> = cycles.iter().flatten().map(|arc| arc.from).collect();
            let end = |vertex: u32| object.ops.get(vertex as usize).map(|op| (!op.is_ok(), op.end, op.begin));
            cycles.extend(graph.cycles(&Pattern {
                kinds: if level.forbids_g_single() { &[Rw, Wr, Ww, Realtime] } else { &[Wr, Ww, Realtime] },
                has_adjacent_rw: level.forbids_g2(),
                // Every cycle has an arc to a transaction that ended earlier, and there are few of those.
                needs: &|arc| arc.kind != Realtime && end(arc.to) < end(arc.from),
                accepts: &|cycle| {
                    cycle.iter().any(|arc| arc.kind == Realtime)
                        && (level.forbids_g2() || Class::of(cycle) != Class::G2)
                        && !cycle.iter().all(|arc| known.contains(&arc.from))
                },
            }));
        }
        cycles.sort_by_key(Vec::len);
        cycles.into_iter().for_each(|cycle| report(object, level, cycle, evidence, findings));
    }
}

fn report(object: &Object, level: Level, mut cycle: Vec<Arc>, evidence: &Evidence, findings: &mut Findings) {
    let ([plain, process, realtime], what) = Class::of(&cycle).words();
    let needs_order = cycle.iter().any(|arc| arc.kind == Realtime || (evidence.assumes_order)(arc));
    let (name, by) = match level.order.filter(|_| needs_order) {
        None => (plain, ""),
        Some(Order::Session) => (process, " by the same process"),
        Some(Order::RealTime) => (realtime, ""),
    };
    findings.add_cycle(name, || {
        let earliest = (0..cycle.len()).min_by_key(|at| cycle[*at].from).unwrap_or(0);
        cycle.rotate_left(earliest);
        let edge = |(from, arc): (usize, &Arc)| {
            let to = (from + 1) % cycle.len();
            let label = match arc.kind {
                Realtime => format!("T{} completed before T{} was invoked{by}", from + 1, to + 1),
                _ => (evidence.label)(arc, from + 1, to + 1),
            };
            Edge { from, to, kind: arc.kind, label }
        };
        (
            format!("Each of these {} transactions must precede the next, in a cycle {what}.", cycle.len()),
            cycle.iter().map(|arc| object.show(object.ops[arc.from as usize])).collect(),
            cycle.iter().enumerate().map(edge).collect(),
        )
    });
}
