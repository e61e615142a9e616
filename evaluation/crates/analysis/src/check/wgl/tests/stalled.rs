//! Histories of one grant under an open load, with stalls.

use super::*;
use evaluation_consistency::wgl::mixed;

/// What stands still.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stall {
    /// Nothing takes effect. Afterwards, the connections are served in turn, many operations at a time.
    Server,
    /// The same, but the times of the answers say nothing about their order.
    Answers,
    /// Nothing is sent. Afterwards, all is sent at once, and takes effect in any order.
    Generator,
}

/// A load with an operation every millisecond: 60 % views, 10 % settings and 30 % listings.
#[derive(Debug, Clone, Copy)]
pub(super) struct Stalled {
    pub seed: u64,
    pub stall: Stall,
    pub stalls: i64,
    /// The number of operations that are due in each stall.
    pub crowd: i64,
    /// So many of a hundred operations in a stall get no answer. Half of these take effect.
    pub unknown: i64,
}

impl Stalled {
    pub(super) fn operations(self) -> Vec<Operation<Views>> {
        let mut drawn = mixed(self.seed);
        let mut below = |limit: i64| {
            drawn = mixed(drawn);
            (drawn >> 1) as i64 % limit
        };
        let (period, length) = (3_000 * self.crowd, 1_000 * self.crowd);
        let mut sketches = Vec::new();
        for due in (0..self.stalls * period).step_by(1_000) {
            let (start, since) = (due - due % period, due % period);
            // What has piled up is worked off five times as fast as it came.
            let is_late = since < length * 5 / 4;
            let (resumed, turn) = (start + length, start + length + since / 5);
            let (begin, effect, end) = match self.stall {
                _ if !is_late => (due, due + below(1_000), due + 1_000 + below(1_000)),
                Stall::Server => {
                    let effect = turn + below(4) * length / 50;
                    (due, effect, effect + below(length / 50))
                }
                Stall::Answers => (due, turn, turn.max(resumed + length / 4) + below(1_000)),
                Stall::Generator => {
                    let begin = due.max(resumed + since / 100);
                    let effect = begin + below(length / 5);
                    (begin, effect, effect + below(length / 10))
                }
            };
            let call = match below(10) {
                0 => Call::Set(below(21) as u32),
                1..4 => Call::List,
                _ => Call::Take,
            };
            let is_lost = is_late && call != Call::List && below(100) < self.unknown;
            sketches.push((effect, begin, (!is_lost).then_some(end), call, !is_lost || below(2) == 0));
        }
        sketches.sort_by_key(|(effect, ..)| *effect);
        let (mut story, mut left, mut used) = (Story::default().sealed((-2, -1), 20), 20, 0);
        for (_, begin, end, call, happens) in sketches {
            let reply = happens.then(|| match call {
                Call::Set(views) => {
                    left = views;
                    Reply::Left(left)
                }
                Call::List => Reply::Listed(left),
                _ if left == 0 => Reply::UsedUp,
                _ => {
                    (left, used) = (left - 1, used + 1);
                    Reply::Left(left)
                }
            });
            story = story.tell(call, (begin, end.unwrap_or(0)), end.and(reply));
        }
        story.read((self.stalls + 1) * period, left, used).operations()
    }
}
