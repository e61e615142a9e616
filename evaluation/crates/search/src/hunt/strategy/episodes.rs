//! Aims at the risky moments of a data store, with one pattern of faults after the other.

use rand::seq::SliceRandom as _;

use super::{
    Context, Proposal, Strategy,
    patterns::{self, AIMED, Pattern},
};

/// How many random faults each round has after the first.
const RANDOM: usize = 6;

pub(super) struct Episodes {
    /// Patterns are drawn without replacement, so that a short hunt tries all.
    due: Vec<Pattern>,
    /// The node that was last taken for the leader.
    guess: u64,
}

impl Default for Episodes {
    fn default() -> Self {
        Self { due: AIMED.into(), guess: 0 }
    }
}

impl Episodes {
    fn take(&mut self, context: &mut Context) -> Option<Proposal> {
        let mut due = self.due.iter().enumerate();
        let (index, faults) = due.find_map(|(index, pattern)| {
            Some((index, patterns::draw(*pattern, &mut self.guess, context)?))
        })?;
        self.due.remove(index);
        Some(Proposal::Trials(faults))
    }
}

impl Strategy for Episodes {
    fn propose(&mut self, context: &mut Context) -> Option<Proposal> {
        // An application without services keeps its own files.
        if !context.known.is_store() && context.known.inventory.members().len() > 1 {
            return None;
        }
        self.take(context).or_else(|| {
            self.due = [&AIMED[..], &[patterns::random as Pattern; RANDOM]].concat();
            self.due.shuffle(context.rng);
            self.take(context)
        })
    }
}
