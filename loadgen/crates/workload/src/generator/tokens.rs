//! Chooses the token with which a lock is released, so that the lock never stays with a client that does not know it.

use std::collections::VecDeque;

use loadgen_client::Op;
use loadgen_record::{Outcome, Reply};

/// The tokens of this generator that may hold the lock.
#[derive(Debug, Default)]
pub(super) struct Tokens {
    likely: VecDeque<u64>,
    /// Their release was declined, but their acquire may still arrive.
    unlikely: VecDeque<u64>,
}

impl Tokens {
    /// Gives a release the next token, in turn.
    pub(super) fn assign(&mut self, op: &mut Op) {
        let tokens = if self.likely.is_empty() { &mut self.unlikely } else { &mut self.likely };
        if let Some(token) = tokens.front().filter(|_| op.f == "release") {
            op.value = (*token).into();
            tokens.rotate_left(1);
        }
    }

    pub(super) fn observe(&mut self, op: &Op, outcome: &Outcome) {
        let Some(token) = op.value.as_u64() else { return };
        let remove =
            |tokens: &mut VecDeque<u64>| tokens.remove(tokens.iter().rposition(|one| *one == token)?);
        match (op.f, outcome) {
            ("acquire", Outcome::Ok(Reply::Value(_))) => self.likely.push_front(token),
            ("acquire", Outcome::Unknown(_)) => self.likely.push_back(token),
            ("release", Outcome::Ok(Reply::Refused)) => self.unlikely.extend(remove(&mut self.likely)),
            ("release", Outcome::Ok(_)) => {
                _ = remove(&mut self.likely).or_else(|| remove(&mut self.unlikely));
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_acquire_of_unknown_outcome_is_released_until_that_succeeds() {
        let mut tokens = Tokens::default();
        tokens.observe(&Op { value: 7.into(), ..Op::plain("acquire") }, &Outcome::Unknown(String::new()));
        let replies = [Reply::Refused, Reply::Refused, Reply::Value("7".into()), Reply::Refused];
        let released = replies.map(|reply| {
            let mut op = Op::plain("release");
            tokens.assign(&mut op);
            tokens.observe(&op, &Outcome::Ok(reply));
            op.value.as_u64()
        });
        assert_eq!(released, [Some(7), Some(7), Some(7), None]);
    }
}
