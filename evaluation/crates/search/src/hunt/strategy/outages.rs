//! Keeps a member away for a minute. By then, clients have used up their retries, and sessions and leases have expired.

use std::time::Duration;

use super::{Context, Proposal, Strategy};

const LENGTH: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(super) struct Outages {
    turn: usize,
}

impl Strategy for Outages {
    fn propose(&mut self, context: &mut Context) -> Option<Proposal> {
        if context.left.min(context.known.settings.length.unwrap_or(Duration::MAX)) < LENGTH {
            return None;
        }
        let (pairs, seconds) =
            (context.known.pairs(&["stop", "partition", "kill", "pause"]), LENGTH.as_secs_f64());
        let faults = context.in_turn(&mut self.turn, &pairs, |context, (kind, member)| {
            vec![context.fault(kind, member, seconds..seconds + 0.1)]
        });
        faults.map(Proposal::Trials)
    }
}
