//! Crashes a member while another is slow or away. It then has more work half done.

use loadgen_scenario::After;
use rand::seq::IndexedRandom as _;

use super::{Context, Proposal, Strategy};

#[derive(Default)]
pub(super) struct Overlaps {
    turn: usize,
}

impl Strategy for Overlaps {
    fn propose(&mut self, context: &mut Context) -> Option<Proposal> {
        let mut crashes = context.known.pairs(&["power_cut", "kill"]);
        // The callers come first.
        crashes.reverse();
        let faults = context.in_turn(&mut self.turn, &crashes, |context, (kind, member)| {
            let mut others = context.known.pairs(&["link", "pause", "slow_sync", "partition", "kill"]);
            others.retain(|(_, other)| other != member);
            let Some((first, other)) = others.choose(context.rng) else { return Vec::new() };
            let crash = context.fault(kind, member, 0.2..0.8);
            vec![context.fault(first, other, 1.5..2.5), context.after(After::Injection, 0.5..1.0, crash)]
        });
        faults.map(Proposal::Trials)
    }
}
