//! Disturbs the start of a member. After a reboot, nothing keeps the order of `depends_on`.

use loadgen_scenario::After;

use super::{Context, Proposal, Strategy};

#[derive(Default)]
pub(super) struct Startup {
    turn: usize,
}

impl Strategy for Startup {
    fn propose(&mut self, context: &mut Context) -> Option<Proposal> {
        let kills = context.known.pairs(&["kill"]);
        let pairs = Vec::from_iter(
            kills.iter().flat_map(|away| kills.iter().rev().map(move |starting| (*away, starting.1))),
        );
        let faults = context.in_turn(&mut self.turn, &pairs, |context, ((kill, away), starting)| {
            let restart = context.fault(kill, starting, 0.1..0.3);
            match away == starting {
                true => vec![restart.clone(), context.after(After::Heal, 0.0..0.5, restart)],
                false => vec![
                    context.fault(kill, away, 4.0..6.0),
                    context.after(After::Injection, 0.0..0.1, restart),
                ],
            }
        });
        faults.map(Proposal::Trials)
    }
}
