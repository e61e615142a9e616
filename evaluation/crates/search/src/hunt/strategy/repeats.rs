//! Repeats a fault. Code that reconnects once may not do so twice, and a pool may lose a connection each time.

use super::{Context, Proposal, Strategy};

const TIMES: usize = 3;

#[derive(Default)]
pub(super) struct Repeats {
    turn: usize,
}

impl Strategy for Repeats {
    fn propose(&mut self, context: &mut Context) -> Option<Proposal> {
        let mut pairs = context.known.pairs(&["restart", "pause", "kill"]);
        // All three at the first member, on which others tend to depend, and then at the next.
        let members = Vec::from_iter(pairs.iter().map(|(_, member)| *member));
        pairs.sort_by_key(|(_, member)| members.iter().position(|other| other == member));
        let faults = context.in_turn(&mut self.turn, &pairs, |context, (kind, member)| {
            let seconds = if kind.ends_process() { 0.2..0.8 } else { 1.5..3.0 };
            vec![context.fault(kind, member, seconds); TIMES]
        });
        faults.map(Proposal::Trials)
    }
}
