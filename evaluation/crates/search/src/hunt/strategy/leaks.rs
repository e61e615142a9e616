//! Lets the system run without faults, since every restart hides a leak. Growth is followed up with longer runs.

use std::time::Duration;

use loadgen_scenario::{Implied, NodeResource, ResourceStatistic};

use super::{Context, Knowledge, Proposal, Strategy, aging};
use crate::hunt::{
    growth,
    plan::{Plan, change, peak_rate, stage},
};

/// The length of the run that looks for growth.
const SOAK: Duration = Duration::from_secs(20);

#[derive(Default)]
pub(super) struct Leaks {
    has_soaked: bool,
}

impl Strategy for Leaks {
    fn propose(&mut self, context: &mut Context) -> Option<Proposal> {
        let Knowledge { base, settings, leak, sustained_rate, inventory, .. } = context.known;
        let mut plan = Plan::only(base, &[]);
        let room = (settings.free_bytes as f64 / f64::from(2 * base.cluster.nodes)).min(growth::MAX_BYTES);
        if let Some(length) = leak.due(*sustained_rate, context.left, room) {
            let usual = peak_rate(&base.load);
            let rate = if settings.may_raise_rate(base) { *sustained_rate } else { usual };
            plan.set_stages(&[stage(length, rate)]);
            aging::fit_to_rate(&mut plan, context.known, length);
            let drawn = leak.vars.iter().filter(|(name, _)| settings.hunt.vars.contains_key(*name));
            plan.changes.extend(drawn.map(|(name, value)| change(&format!("vars.{name}"), value.clone())));
            plan.scenario.pass.limits.retain(|limit| {
                let measure = limit.resource().map(|metric| (metric.resource, metric.statistic));
                rate <= usual || measure == Some((NodeResource::Memory, ResourceStatistic::Max))
            });
            return Some(Proposal::Run(plan.into()));
        }
        // In a project, the nodes stay up for long while other services get their faults.
        let is_needless = inventory.members().len() > base.cluster.nodes as usize
            || (self.has_soaked && settings.hunt.vars.is_empty());
        if is_needless || leak.suspicion.is_some() || context.left < SOAK || settings.length.is_some() {
            return None;
        }
        self.has_soaked = true;
        plan.scenario.pass.implied.push(Implied::Recovered);
        plan.set_stages(&[stage(SOAK, peak_rate(&base.load))]);
        Some(Proposal::Run(plan.into()))
    }

    fn is_urgent(&self, known: &Knowledge) -> bool {
        known.leak.suspicion.is_some() && known.is_store()
    }
}
