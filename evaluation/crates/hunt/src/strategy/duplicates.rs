//! Sends each idempotent write twice. In a row, that tests deduplication; together, whether that is atomic.

use loadgen_scenario::{
    Member,
    fault::{Duplicate, FaultKind},
};

use super::{Context, Proposal, Strategy};

#[derive(Default)]
pub(super) struct Duplicates {
    turn: usize,
}

impl Strategy for Duplicates {
    fn propose(&mut self, context: &mut Context) -> Option<Proposal> {
        let (known, all) = (context.known, Duplicate::default());
        let choices = [true, false].map(|together| FaultKind::from(Duplicate { together, ..all.clone() }));
        // Later trials are long enough for rare requests.
        let length_s = (1 + self.turn.min(8)) as f64;
        let choices = Some(choices).filter(|_| known.uses(&all.into()))?;
        let faults = context.in_turn(&mut self.turn, &choices, |context, kind| {
            vec![context.fault(kind, &Member::Node(1), length_s..length_s + 0.5)]
        });
        faults.map(Proposal::Trials)
    }
}
