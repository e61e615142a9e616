//! Makes nodes send requests again. On few keys, a write that is repeated undoes a later one.

use std::time::Duration;

use super::{Context, Proposal, Strategy, patterns};
use crate::hunt::plan::Plan;

const LENGTH: Duration = Duration::from_secs(6);

#[derive(Default)]
pub(super) struct Retries;

impl Strategy for Retries {
    fn propose(&mut self, context: &mut Context) -> Option<Proposal> {
        let known = Some(context.known).filter(|known| known.base.cluster.nodes > 1)?;
        let faults = patterns::repeat(patterns::provoke_retries, LENGTH, &mut context.fresh())?;
        let mut plan = Plan::only(&known.base, &faults);
        plan.set_contention(&known.settings, (4, 40));
        Some(Proposal::Run(plan.into()))
    }
}
