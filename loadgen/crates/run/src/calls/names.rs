//! Finds the values in the names of calls that look like words, by their number. No I/O.

use std::collections::{BTreeMap, BTreeSet};

/// If more different parts than this follow the same start, they are values.
const MAX_SIBLINGS: usize = 16;
/// The most starts that are remembered.
const MAX_STARTS: usize = 10_000;

/// The parts that have followed each start of a name.
#[derive(Default)]
pub(super) struct Names(BTreeMap<String, BTreeSet<String>>);

impl Names {
    /// Takes note of a name, and returns it with `*` for what is known to be a value.
    pub(super) fn learn(&mut self, name: &str, separators: &[char]) -> String {
        // An operation may follow the path. Programmers name those, however many there are.
        let (name, operation) =
            name.split_at(name.match_indices(' ').nth(1).map_or(name.len(), |(at, _)| at));
        let mut masked = String::new();
        for piece in name.split_inclusive(separators) {
            let part = piece.trim_end_matches(separators);
            // The first part is a method or a command.
            let is_value = !masked.is_empty() && !part.is_empty() && self.is_value(&masked, part);
            masked.extend([if is_value { "*" } else { part }, &piece[part.len()..]]);
        }
        masked + operation
    }

    fn is_value(&mut self, start: &str, part: &str) -> bool {
        if self.0.len() == MAX_STARTS && !self.0.contains_key(start) {
            return true;
        }
        let siblings = self.0.entry(start.to_owned()).or_default();
        siblings.extend((siblings.len() <= MAX_SIBLINGS).then(|| part.to_owned()));
        siblings.len() > MAX_SIBLINGS
    }
}
