//! Infers the dependencies between transactions from the order of the elements.

use super::Check;
use crate::{
    Dependency::{Rw, Wr, Ww},
    cycles::{Builder, Evidence},
    history::NONE,
};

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
        let lists = self.lists;
        let mut graph = Builder::new(self.object);
        self.dependencies(&mut graph);
        let evidence = Evidence {
            assumes_order: &|_| false,
            label: &|arc, earlier, later| {
                let evidence = lists
                    .append(arc.evidence)
                    .map(|one| (lists.show_key(one.key), lists.atoms.show(one.element)));
                let (key, element) = evidence.unwrap_or_default();
                match arc.kind {
                    Ww => format!("T{later} appended {element} to {key} after T{earlier} had appended to it"),
                    Wr => format!("T{later} read {element} in {key}, which T{earlier} appended"),
                    _ => format!("T{earlier} read {key} without {element}, which T{later} appended"),
                }
            },
        };
        graph.report_cycles(self.object, self.level, &self.is_committed, &evidence, self.findings);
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
            let mut version = lists.version(lists.roots[key]);
            let mut last = NONE;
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
}
