//! Adapts the operations on registers and strings to the answers so far, so that they show more.

use std::collections::BTreeMap;

use loadgen_client::Op;
use loadgen_record::{Outcome, Reply};
use rand::{Rng, RngExt as _};

/// Of this many keys, one takes the writes that would overwrite an unread value of the others.
const GROUP: u32 = 4;
/// How many retired keys are remembered, for the users of a closed loop that are behind.
const RETIRED: usize = 4096;

#[derive(Debug, Default)]
struct Key {
    /// The value that was last read or acknowledged.
    current: Option<u64>,
    previous: Option<u64>,
    /// The value that was last sent, whatever became of it.
    sent: Option<u64>,
    /// The number of errors at the last read, if nothing was written since.
    read_at: Option<u64>,
}

/// What one generator knows of the keys.
#[derive(Debug)]
pub(super) struct Steering {
    /// The number of keys in use at a time.
    width: u32,
    keys: BTreeMap<u32, Key>,
    /// Any error may be a fault that has lost writes, so all keys need another read.
    errors: u64,
}

impl Steering {
    pub fn new(width: u32) -> Self {
        Self { width, keys: BTreeMap::new(), errors: 0 }
    }

    /// Moves a write away from a value that nobody has checked, and lets a `cas` expect a recent value.
    pub fn steer(&mut self, op: &mut Op, rng: &mut impl Rng) {
        let Some(mut number) = op.key.filter(|_| !matches!(op.f, "read" | "get")) else { return };
        if matches!(op.f, "write" | "put") {
            let first = number - number % self.width % GROUP;
            let end = first.saturating_add(GROUP.min(self.width - first % self.width));
            let is_checked =
                |key: &u32| self.keys.get(key).is_none_or(|key| key.read_at == Some(self.errors));
            number = (number..end).chain(first..number).find(is_checked).unwrap_or(first);
            op.key = Some(number);
        }
        let key = self.key(number);
        if op.f == "cas" {
            let expected = match rng.random_range(0..8) {
                0 => key.previous,
                1 | 2 => key.sent,
                _ => key.current.or(key.sent),
            };
            if let Some(expected) = expected {
                op.value[0] = expected.into();
            }
        }
        key.sent = written(op);
        key.read_at = None;
    }

    /// Takes note of an answer.
    pub fn learn(&mut self, op: &Op, outcome: &Outcome) {
        self.errors += u64::from(!matches!(outcome, Outcome::Ok(_)));
        let (Some(number), Outcome::Ok(Reply::Value(result))) = (op.key, outcome) else { return };
        let is_read = matches!(op.f, "read" | "get");
        let read_at = is_read.then_some(self.errors);
        let value = if is_read { result.parse().ok() } else { written(op) };
        let key = self.key(number);
        key.read_at = read_at;
        if value.is_some() && value != key.current {
            key.previous = std::mem::replace(&mut key.current, value);
        }
    }

    fn key(&mut self, number: u32) -> &mut Key {
        if self.keys.len() > self.width as usize + RETIRED {
            self.keys.pop_first();
        }
        self.keys.entry(number).or_default()
    }
}

/// The number that a `write` or a `cas` leaves.
fn written(op: &Op) -> Option<u64> {
    op.value.get(1).unwrap_or(&op.value).as_u64()
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng as _;
    use rand_chacha::ChaCha8Rng;
    use serde_json::{Value, json};

    use super::*;

    fn send(steering: &mut Steering, f: &'static str, value: Value, seed: u64) -> Op {
        let mut op = Op { f, key: Some(3), value };
        steering.steer(&mut op, &mut ChaCha8Rng::seed_from_u64(seed));
        op
    }

    fn read(steering: &mut Steering, value: u64) {
        steering
            .learn(&Op { key: Some(3), ..Op::plain("read") }, &Outcome::Ok(Reply::Value(value.to_string())));
    }

    #[test]
    fn most_cas_expect_the_current_value() {
        let mut steering = Steering::new(2);
        read(&mut steering, 500);
        let hits =
            (0..100).filter(|op| send(&mut steering, "cas", json!([0, op]), *op).value[0] == 500).count();
        assert!((50..90).contains(&hits), "{hits}");
    }

    #[test]
    fn a_value_is_read_before_it_is_overwritten_and_again_after_an_error() {
        let mut steering = Steering::new(2);
        let write = |steering: &mut Steering| send(steering, "write", json!(1), 0).key;
        assert_eq!([(); 3].map(|()| write(&mut steering)), [3, 2, 2].map(Some));
        read(&mut steering, 1);
        steering.learn(&Op::plain("read"), &Outcome::Unknown("timeout".into()));
        assert_eq!(write(&mut steering), Some(2));
        read(&mut steering, 1);
        assert_eq!(write(&mut steering), Some(3));
    }
}
