//! Infers the dependencies between transactions, and reports the cycles that the isolation level forbids.

use std::collections::HashSet;

use super::{
    Check,
    graph::{Arc, Graph, Pattern},
};
use crate::{
    Dependency::{self, Realtime, Rw, Wr, Ww},
    Edge, Isolation,
    history::NONE,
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

    /// Its name, that with real-time order, and what such a cycle has.
    fn words(self) -> (&'static str, &'static str, &'static str) {
        match self {
            Self::G0 => ("G0", "G0-realtime", "of writes"),
            Self::G1c => ("G1c", "G1c-realtime", "in which information flows back to its source"),
            Self::GSingle => ("G-single", "G-single-realtime", "with one read that misses a write"),
            Self::GNonadjacent => (
                "G-nonadjacent",
                "G-nonadjacent-realtime",
                "with several reads that miss a write, none next to another",
            ),
            Self::G2 => ("G2", "G2-realtime", "with adjacent reads that miss a write"),
        }
    }
}

/// A graph under construction.
struct Builder {
    arcs: Vec<Arc>,
    vertices: u32,
}

impl Builder {
    fn link(&mut self, from: u32, to: u32, kind: Dependency, append: u32) {
        if from != to && from != NONE {
            self.arcs.push(Arc { from, to, kind, append });
        }
    }

    fn junction(&mut self) -> u32 {
        self.vertices += 1;
        self.vertices - 1
    }
}

/// The end of a list.
#[derive(Clone, Default)]
struct Tail {
    /// The committed appends that nobody read. They come after all that were read, in an unknown order.
    unread: Vec<u32>,
    /// The transactions that read the longest version.
    readers: Vec<u32>,
}

impl Check<'_> {
    pub(super) fn cycles(&mut self) {
        let (ops, transactions) = (&self.object.ops, self.object.ops.len() as u32);
        let is_strict =
            self.isolation == Isolation::StrictSerializable && !self.object.history.lacks_invocations;
        let mut builder = Builder { arcs: Vec::new(), vertices: transactions };
        self.dependencies(&mut builder);
        if is_strict {
            self.real_time(&mut builder);
        }
        let graph = Graph::new(transactions, builder.vertices, builder.arcs);

        let forbids_g2 = self.forbids_g_single() && self.isolation != Isolation::SnapshotIsolation;
        let searches: [(bool, &[Dependency], &[Class]); 4] = [
            (true, &[Ww], &[Class::G0]),
            (self.forbids_g1(), &[Wr, Ww], &[Class::G1c]),
            (self.forbids_g_single(), &[Rw, Wr, Ww], &[Class::GSingle, Class::GNonadjacent]),
            (forbids_g2, &[Rw, Wr, Ww], &[Class::G2]),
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
        if is_strict {
            let known: HashSet<u32> = cycles.iter().flatten().map(|arc| arc.from).collect();
            let end = |vertex: u32| ops.get(vertex as usize).map(|op| (!op.is_ok(), op.end, op.begin));
            cycles.extend(graph.cycles(&Pattern {
                kinds: &[Rw, Wr, Ww, Realtime],
                has_adjacent_rw: true,
                // Every cycle has an arc to a transaction that ended earlier, and there are few of those.
                needs: &|arc| arc.kind != Realtime && end(arc.to) < end(arc.from),
                accepts: &|cycle| {
                    cycle.iter().any(|arc| arc.kind == Realtime)
                        && !cycle.iter().all(|arc| known.contains(&arc.from))
                },
            }));
        }
        cycles.sort_by_key(Vec::len);
        cycles.iter().for_each(|cycle| self.report_cycle(cycle));
    }

    fn dependencies(&self, graph: &mut Builder) {
        let lists = self.lists;
        let writer = |append: u32| {
            let transaction = lists.append(append).map(|append| append.transaction);
            transaction.filter(|transaction| self.is_committed[*transaction as usize])
        };
        let mut tails = vec![Tail::default(); lists.roots.len()];
        for (number, append) in lists.appends.iter().enumerate() {
            if append.version == NONE && append.is_final && writer(number as u32).is_some() {
                tails[append.key as usize].unread.push(number as u32);
            }
        }
        // A read after an append of its own transaction adds nothing to the order of the appends.
        for read in lists.reads.iter().filter(|read| read.own == NONE) {
            let version = lists.version(read.version);
            if !self.is_ordered[version.key as usize] {
                continue;
            }
            graph.link(writer(version.append).unwrap_or(NONE), read.transaction, Wr, version.append);
            if lists.append(version.append).is_some_and(|append| !append.is_final) {
                continue;
            }
            match lists.versions.get(version.child as usize) {
                Some(next) => {
                    if let Some(next_writer) = writer(next.append) {
                        graph.link(read.transaction, next_writer, Rw, next.append);
                    }
                }
                None => tails[version.key as usize].readers.push(read.transaction),
            }
        }
        for (key, tail) in tails.iter().enumerate().filter(|(key, _)| self.is_ordered[*key]) {
            let (mut version, mut last) = (lists.version(lists.roots[key]), NONE);
            while let Some(next) = lists.versions.get(version.child as usize) {
                if let Some(next_writer) = writer(next.append) {
                    graph.link(last, next_writer, Ww, next.append);
                    last = next_writer;
                }
                version = next;
            }
            if tail.unread.is_empty() {
                continue;
            }
            // Through the junction, a reader with an unread append would precede itself, so it gets arcs of its own. A
            // second such reader is a lost update, which is reported anyway.
            let owner = |append: &u32| lists.appends[*append as usize].transaction;
            let (updaters, readers): (Vec<u32>, Vec<u32>) = tail
                .readers
                .iter()
                .partition(|reader| tail.unread.binary_search_by_key(*reader, owner).is_ok());
            let junction = graph.junction();
            for reader in readers {
                graph.link(reader, junction, Rw, NONE);
            }
            for append in &tail.unread {
                graph.link(last, owner(append), Ww, *append);
                graph.link(junction, owner(append), Rw, *append);
                graph.link(updaters.first().copied().unwrap_or(NONE), owner(append), Rw, *append);
            }
        }
    }

    /// Adds a chain of junctions as the time line. A transaction enters it when it completes, and is reached from it when
    /// it is invoked.
    fn real_time(&self, graph: &mut Builder) {
        let ops = self.object.ops.iter().zip(0_u32..);
        let mut ends: Vec<_> =
            ops.clone().filter(|(op, _)| op.is_ok()).map(|(op, at)| (op.end, at)).collect();
        ends.sort_unstable();
        let (mut ends, mut now) = (ends.into_iter().peekable(), NONE);
        for (op, transaction) in ops.filter(|(_, at)| self.is_committed[*at as usize]) {
            if ends.peek().is_some_and(|(end, _)| *end < op.begin) {
                let next = graph.junction();
                graph.link(now, next, Realtime, NONE);
                now = next;
            }
            while let Some((_, ended)) = ends.next_if(|(end, _)| *end < op.begin) {
                graph.link(ended, now, Realtime, NONE);
            }
            graph.link(now, transaction, Realtime, NONE);
        }
    }

    fn report_cycle(&mut self, cycle: &[Arc]) {
        let Self { object, lists, .. } = *self;
        let (plain, realtime, what) = Class::of(cycle).words();
        let name = if cycle.iter().any(|arc| arc.kind == Realtime) { realtime } else { plain };
        self.findings.add_cycle(name, || {
            let mut cycle = cycle.to_vec();
            let earliest = (0..cycle.len()).min_by_key(|at| cycle[*at].from).unwrap_or(0);
            cycle.rotate_left(earliest);
            let edge = |(from, arc): (usize, &Arc)| {
                let to = (from + 1) % cycle.len();
                let (earlier, later) = (from + 1, to + 1);
                let evidence = lists
                    .append(arc.append)
                    .map(|one| (lists.show_key(one.key), lists.atoms.show(one.element)));
                let (key, element) = evidence.unwrap_or_default();
                let label = match arc.kind {
                    Ww => format!("T{later} appended {element} to {key} after T{earlier} had appended to it"),
                    Wr => format!("T{later} read {element} in {key}, which T{earlier} appended"),
                    Rw => format!("T{earlier} read {key} without {element}, which T{later} appended"),
                    Realtime => format!("T{earlier} completed before T{later} was invoked"),
                };
                Edge { from, to, kind: arc.kind, label }
            };
            (
                format!(
                    "Each of these {} transactions must precede the next, in a cycle {what}.",
                    cycle.len()
                ),
                cycle.iter().map(|arc| object.show(object.ops[arc.from as usize])).collect(),
                cycle.iter().enumerate().map(edge).collect(),
            )
        });
    }
}
