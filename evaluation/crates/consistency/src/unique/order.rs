//! Compares the order of an object's versions with real time.

use serde_json::Value;

use super::{Decision, LOST_WRITE, Violation};
use crate::{
    history::{NONE, Op},
    value::show,
};

/// The index of the version that nobody wrote.
pub(super) const INITIAL: usize = 0;

/// The state that one write leaves.
#[derive(Default)]
pub(super) struct Version<'h> {
    /// `None` for the initial state.
    pub write: Option<&'h Op>,
    /// What was written or appended.
    pub value: Value,
    /// A successful operation that shows that the write took effect, besides its own answer.
    pub witness: Option<&'h Op>,
    /// The version that it is known to build on.
    pub previous: Option<usize>,
    pub next: Option<usize>,
    pub reads: Vec<&'h Op>,
}

/// An operation, and the version that it wrote or read.
#[derive(Clone, Copy)]
struct Step<'h> {
    op: &'h Op,
    version: usize,
}

/// Versions that build on each other.
struct Chain<'h> {
    head: usize,
    /// The operation that completed first; `None` for the chain of the initial state, which precedes everything.
    first: Option<Step<'h>>,
    /// The operation that was invoked last.
    last: Step<'h>,
}

impl Chain<'_> {
    fn must_precede(&self, other: &Self) -> bool {
        self.first.is_none_or(|first| deadline(first.op) < other.last.op.begin)
    }
}

/// The event by which an operation has taken effect.
fn deadline(op: &Op) -> u32 {
    if op.is_ok() { op.end } else { NONE }
}

/// All versions of an object.
pub(super) struct Versions<'h>(pub Vec<Version<'h>>);

impl<'h> Versions<'h> {
    pub fn show(&self, version: usize) -> String {
        show(&self.0[version].value)
    }

    /// A version, and those that build on it.
    fn successors(&self, version: usize) -> impl Iterator<Item = usize> {
        std::iter::successors(Some(version), move |at| self.0[*at].next.filter(|next| *next != version))
    }

    pub fn decide(&self) -> Decision<'h> {
        let mut chains = Vec::new();
        let mut is_chained = vec![false; self.0.len()];
        // An append that nobody saw is a chain too: like a `put`, it fits only where another chain has ended.
        for head in (0..self.0.len()).filter(|at| self.0[*at].previous.is_none()) {
            self.successors(head).for_each(|version| is_chained[version] = true);
            let Version { write, witness, .. } = self.0[head];
            if witness.is_some() || write.is_some_and(Op::is_ok) {
                chains.extend(self.chain(head)?);
            }
        }
        if let Some(version) = is_chained.iter().position(|is_chained| !is_chained) {
            let why = format!("writing {} depends on its own result", self.show(version));
            let cycle = self.successors(version).flat_map(|at| [self.0[at].write, self.0[at].witness]);
            return Err(Violation::new("Future read", why, cycle));
        }

        // Real time is an interval order, so any cycle among chains contains one of two.
        chains.sort_by_key(|chain| chain.first.map(|first| deadline(first.op)));
        let mut latest: Vec<&Chain> = Vec::new();
        for (at, chain) in chains.iter().enumerate() {
            let before = chains[..at].partition_point(|earlier| earlier.must_precede(chain));
            if let (Some(earlier), Some(first)) = (latest[..before].last(), chain.first)
                && chain.must_precede(earlier)
            {
                return Err(self.interrupted(earlier, chain, first));
            }
            let outlasting = latest.last().copied().filter(|other| other.last.op.begin > chain.last.op.begin);
            latest.push(outlasting.unwrap_or(chain));
        }
        Ok(())
    }

    /// Checks the order within the chain that begins with this version.
    fn chain(&self, head: usize) -> Result<Option<Chain<'h>>, Violation<'h>> {
        let mut first: Option<Step> = None;
        let mut last: Option<Step> = None;
        for version in self.successors(head) {
            // The reads of a version can have any order.
            for ops in [self.0[version].write.as_slice(), &self.0[version].reads] {
                let steps = ops.iter().map(|&op| Step { op, version });
                let done = steps.clone().min_by_key(|step| deadline(step.op));
                if let (Some(done), Some(late)) = (done, last)
                    && deadline(done.op) < late.op.begin
                {
                    return Err(self.reversed(done, late));
                }
                first = first.into_iter().chain(done).min_by_key(|step| deadline(step.op));
                last = steps.chain(last).max_by_key(|step| step.op.begin);
            }
        }
        Ok(last.map(|last| Chain { head, first: first.filter(|_| head != INITIAL), last }))
    }

    fn is_write(&self, step: Step) -> bool {
        self.0[step.version].write == Some(step.op)
    }

    /// An operation, with the one that shows its place in its chain if it does not do so itself.
    fn evidence(&self, step: Step<'h>) -> [Option<&'h Op>; 2] {
        let version = &self.0[step.version];
        [Some(step.op), version.witness.filter(|_| self.is_write(step) && version.previous.is_some())]
    }

    /// `done` follows `late` in their chain, but completed before that was invoked.
    fn reversed(&self, done: Step<'h>, late: Step<'h>) -> Violation<'h> {
        if !self.is_write(late) {
            return self.missed(done, late);
        }
        let kind = if self.is_write(done) { "Reordered writes" } else { "Future read" };
        let why =
            format!("an operation depends on {}, which was only written later", self.show(late.version));
        Violation::new(kind, why, self.evidence(done).into_iter().chain([Some(late.op)]))
    }

    /// `late` found an older state than `done`, which had completed.
    fn missed(&self, done: Step<'h>, late: Step<'h>) -> Violation<'h> {
        let is_read_later = |version: &Version| version.reads.iter().any(|read| read.begin > late.op.begin);
        let kind = if self.is_write(late) {
            LOST_WRITE
        } else if self.successors(done.version).any(|at| is_read_later(&self.0[at])) {
            "Stale read"
        } else if self.0.iter().any(is_read_later) {
            // It was overwritten before another read could tell.
            "Stale read or lost write"
        } else {
            LOST_WRITE
        };
        let how = if self.is_write(done) { "acknowledged" } else { "read" };
        let why =
            format!("{} was {how}, but a later operation found an older value", self.show(done.version));
        let missed = self.is_write(done).then_some(done.op);
        let [found, witness] = self.evidence(late);
        Violation {
            missed,
            answer: witness.or(found),
            ..Violation::new(kind, why, [self.evidence(done), self.evidence(late)].concat())
        }
    }

    /// `new`, whose first completion is `done`, took effect in the midst of `old`.
    fn interrupted(&self, old: &Chain<'h>, new: &Chain<'h>, done: Step<'h>) -> Violation<'h> {
        let mut violation = self.missed(done, old.last);
        let Some(first) = old.first else { return violation };
        violation.ops.extend(self.evidence(first).into_iter().flatten());
        if done.op.begin < deadline(first.op) {
            violation.ops.extend(self.evidence(new.last).into_iter().flatten());
            violation.kind = "Conflicting orders";
            violation.answer = None;
            violation.why =
                format!("{} took effect both before and after {}", self.show(old.head), self.show(new.head));
        } else if let Some(write) = self.0[old.head].write.filter(|write| deadline(write) > done.op.begin) {
            violation.ops.push(write);
            violation.kind = "Applied twice";
            violation.why = format!(
                "{} was seen, replaced by {} while its write had no answer, and seen again; a stale read or a lost \
                 write can look the same",
                self.show(old.head),
                self.show(new.head)
            );
        }
        violation
    }
}
