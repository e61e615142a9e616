//! Works out which write each operation saw. The shapes of the values have been checked before.

use std::collections::HashMap;

use serde_json::Value;

use super::{
    Decision, LOST_WRITE, Violation,
    order::{INITIAL, Version, Versions},
};
use crate::{
    Options, Type,
    history::Op,
    object::Object,
    value::{Atoms, show},
};

impl<'h> Versions<'h> {
    fn new(value: Value) -> Self {
        Self(vec![Version { value, ..Version::default() }])
    }

    fn add(&mut self, write: &'h Op, value: Value) -> usize {
        self.0.push(Version { write: Some(write), value, ..Version::default() });
        self.0.len() - 1
    }

    /// Notes that a version existed.
    fn observe(&mut self, version: usize, witness: &'h Op) -> Decision<'h> {
        let write = self.0[version].write;
        if write.is_some_and(|write| write.outcome == Type::Fail) {
            let why = format!("{} was seen, although writing it was reported as failed", self.show(version));
            return Err(Violation::new("Failed write visible", why, [write, Some(witness)]));
        }
        self.0[version].witness.get_or_insert(witness);
        Ok(())
    }

    /// Notes that `next` directly followed `previous`.
    fn link(&mut self, previous: usize, next: usize, witness: &'h Op) -> Decision<'h> {
        self.observe(previous, witness)?;
        self.observe(next, witness)?;
        let ops =
            |other: usize| [self.0[other].write, self.0[other].witness, self.0[next].write, Some(witness)];
        if let Some(other) = self.0[previous].next.filter(|other| *other != next) {
            let [base, one, another] = [previous, other, next].map(|version| self.show(version));
            let why = format!("both {one} and {another} directly followed {base}");
            let head =
                std::iter::successors(Some(previous), |at| self.0[*at].previous).take(self.0.len()).last();
            let rival = self.0[other].write.map_or(0, |write| write.begin);
            let open =
                head.and_then(|head| self.0[head].write).filter(|write| !write.is_ok() || write.end > rival);
            let kind = if open.is_some() { "Applied twice or lost write" } else { LOST_WRITE };
            return Err(Violation::new(kind, why, ops(other).into_iter().chain([open])));
        }
        if let Some(other) = self.0[next].previous.filter(|other| *other != previous) {
            let [value, one, another] = [next, other, previous].map(|version| self.show(version));
            let why = format!("{value} directly followed both {one} and {another}");
            return Err(Violation::new("Applied twice or reordered", why, ops(next)));
        }
        self.0[previous].next = Some(next);
        self.0[next].previous = Some(previous);
        Ok(())
    }
}

fn unexpected<'h>(value: &Value, ops: [Option<&'h Op>; 2]) -> Violation<'h> {
    Violation::new("Unexpected value", format!("{} was seen, which no writes produce", show(value)), ops)
}

/// Decides a register; `None` if a value is written twice.
pub(crate) fn register<'h>(object: &Object<'h>, options: &Options) -> Option<Decision<'h>> {
    let mut atoms = Atoms::default();
    let mut versions = Versions::new(options.initial.clone());
    let mut by_value = HashMap::from([(atoms.of(&options.initial), INITIAL)]);
    // What the `cas` of a version expects.
    let mut expected = HashMap::new();
    for &op in object.ops.iter().filter(|op| object.f(op) != "read") {
        let mut value = object.argument(op);
        if object.f(op) == "cas" {
            expected.insert(versions.0.len(), value[0].take());
            value = value[1].take();
        }
        if by_value.insert(atoms.of(&value), versions.add(op, value)).is_some() {
            return None;
        }
    }
    let mut find =
        |value: &Value, ops| by_value.get(&atoms.of(value)).copied().ok_or_else(|| unexpected(value, ops));
    let traced = object.ops.iter().filter(|op| op.is_ok()).try_for_each(|&op| {
        let mut version = match object.f(op) {
            "read" => {
                let version = find(&object.result(op), [Some(op), None])?;
                versions.observe(version, op)?;
                versions.0[version].reads.push(op);
                version
            }
            "cas" => find(&object.argument(op)[1], [Some(op), None])?,
            _ => return Ok(()),
        };
        // A `cas` of unknown outcome whose value was seen has found what it expected.
        while let Some(value) = expected.remove(&version) {
            let previous = find(&value, [Some(op), versions.0[version].write])?;
            versions.link(previous, version, op)?;
            version = previous;
        }
        Ok(())
    });
    Some(traced.and_then(|()| versions.decide()))
}

/// Decides a string; `None` if one written value begins with another, so that a result may be split in several ways.
pub(crate) fn text<'h>(object: &Object<'h>) -> Option<Decision<'h>> {
    let mut versions = Versions::new("".into());
    let mut pieces = Vec::new();
    for &op in object.ops.iter().filter(|op| object.f(op) != "get") {
        let value = object.argument(op);
        let piece = value.as_str().filter(|piece| !piece.is_empty())?.to_owned();
        pieces.push((piece, versions.add(op, value), op));
    }
    pieces.sort_unstable_by(|one, other| one.0.cmp(&other.0));
    if pieces.windows(2).any(|pair| pair[1].0.starts_with(&pair[0].0)) {
        return None;
    }
    let mut last_read = vec![None; versions.0.len()];
    let traced = object.ops.iter().filter(|op| op.is_ok() && object.f(op) == "get").try_for_each(|&read| {
        let result = object.result(read);
        let unexpected = || unexpected(&result, [Some(read), None]);
        let mut rest = result.as_str().unwrap_or_default();
        let mut version = INITIAL;
        while !rest.is_empty() {
            let candidates = &pieces[..pieces.partition_point(|(piece, ..)| piece.as_str() <= rest)];
            let &(ref piece, next, write) = candidates.last().ok_or_else(unexpected)?;
            rest = rest.strip_prefix(piece.as_str()).ok_or_else(unexpected)?;
            if last_read[next].replace(read.begin) == Some(read.begin) {
                let why = format!("{} was written once, but a read has it twice", versions.show(next));
                return Err(Violation {
                    answer: Some(read),
                    ..Violation::new("Applied twice", why, [Some(write), Some(read)])
                });
            }
            if object.f(write) == "append" {
                versions.link(version, next, read)?;
            } else if version != INITIAL {
                return Err(unexpected());
            }
            version = next;
        }
        versions.0[version].reads.push(read);
        versions.observe(version, read)
    });
    Some(traced.and_then(|()| versions.decide()))
}
