//! Repeats a fault. Code that reconnects once may not do so twice, and a pool may lose a connection each time.

use super::{Context, Proposal, Strategy};

const TIMES: usize = 3;

#[derive(Default)]
pub(super) struct Repeats {
    turn: usize,
}

impl Strategy for Repeats {
    fn propose(&mut self, context: &mut Context) -> Option<Proposal> {
        let pairs = context.known.pairs(&["restart", "kill", "pause"]);
        let faults = context.in_turn(&mut self.turn, &pairs, |context, (kind, member)| {
            let seconds = if kind.ends_process() { 0.2..0.8 } else { 1.5..3.0 };
            vec![context.fault(kind, member, seconds); TIMES]
        });
        faults.map(Proposal::Trials)
    }
}
