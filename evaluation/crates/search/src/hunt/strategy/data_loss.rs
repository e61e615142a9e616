//! Destroys the data of one node. Any further fault could take the last copy, so this has a run of its own.

use super::{Context, Proposal, Strategy};
use crate::hunt::plan::Plan;

#[derive(Default)]
pub(super) struct DataLoss {
    turn: usize,
}

impl Strategy for DataLoss {
    fn propose(&mut self, context: &mut Context) -> Option<Proposal> {
        let known = context.known;
        let names = Vec::from_iter(
            known.kinds.iter().filter(|kind| kind.properties().destroys_data).map(|kind| kind.name()),
        );
        let mut pairs = known.pairs(&names);
        pairs.sort_by_key(|(_, member)| member.to_string());
        let faults = context.fresh().in_turn(&mut self.turn, &pairs, |context, (kind, member)| {
            vec![context.fault(kind, member, 0.2..3.0)]
        })?;
        Some(Proposal::Run(Plan::only(&known.base, &faults).into()))
    }
}
