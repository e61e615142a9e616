//! Why operations were not answered.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::Outcome;

/// The maximum number of different reasons.
const MAX_REASONS: usize = 10;
/// The label for all other reasons.
const OTHERS: &str = "other reasons";
/// How much of an answer is examined, characters. A bad node may send a lot.
const EXAMINED: usize = 2_000;

/// The reasons why operations were not answered, with the number of operations for each. Above a limit, further reasons
/// are counted together.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Reasons(BTreeMap<String, u64>);

impl Reasons {
    /// Counts an operation that ended, if it was not answered.
    pub fn end(&mut self, name: &str, outcome: &Outcome) {
        if let Some(reason) = reason(outcome) {
            self.count(format!("{name}: {reason}"), 1);
        }
    }

    /// Counts an operation that was not sent.
    pub fn shed(&mut self, name: &str) {
        self.count(format!("{name}: too many operations were in flight"), 1);
    }

    /// Adds this many operations with this reason.
    pub fn count(&mut self, reason: String, operations: u64) {
        let known = self.0.len() < MAX_REASONS || self.0.contains_key(&reason);
        *self.0.entry(if known { reason } else { OTHERS.to_owned() }).or_default() += operations;
    }

    /// Adds the counts of other reasons. The limit on different reasons still holds.
    pub fn merge(&mut self, other: &Self) {
        other.0.iter().for_each(|(reason, operations)| self.count(reason.clone(), *operations));
    }

    /// Whether there are no reasons.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Each reason with its number of operations, by name.
    pub fn iter(&self) -> impl Iterator<Item = (&str, u64)> {
        self.0.iter().map(|(reason, operations)| (reason.as_str(), *operations))
    }
}

/// Why an operation was not answered. Nodes, times and numbers are replaced, so that equal reasons are counted
/// together.
pub fn reason(outcome: &Outcome) -> Option<String> {
    let text = match outcome {
        Outcome::Ok(_) => return None,
        Outcome::Failed(why) | Outcome::Unknown(why) => why.clone(),
        Outcome::Refused(refusal) => refusal.to_string(),
    };
    let mut text: String = text.chars().take(EXAMINED).collect();
    // Parentheses contain details, such as all addresses that were tried.
    while let Some((before, rest)) = text.split_once(" (")
        && let Some((_, after)) = rest.split_once(')')
    {
        text = format!("{before}{after}");
    }
    let has_status = status_of(&text).is_some();
    let text = without_ids(&text, has_status);
    let word = |(index, word): (usize, &str)| match index == 0 && has_status {
        true => word.to_owned(),
        false => alike(word),
    };
    let words: Vec<String> = text.split_whitespace().enumerate().map(word).collect();
    let told = words.join(" ").replace("within some time", "in time").replace(" after some time", "");
    Some(told.chars().filter(|c| !veil_types::is_unprintable(*c)).take(200).collect())
}

/// The HTTP status with which a reason begins, such as `404 Not Found`. It tells errors apart.
pub fn status_of(reason: &str) -> Option<&str> {
    let head = reason.split(':').next()?;
    head.split_whitespace().next().filter(|code| code.len() == 3 && code.parse::<u16>().is_ok()).map(|_| head)
}

/// Replaces UUIDs, and in an HTTP response any longer mix of letters and digits.
fn without_ids(text: &str, is_response: bool) -> String {
    let is_separator = |c: char| !c.is_ascii_alphanumeric() && c != '-' && c != '_';
    let parts = text.split_inclusive(is_separator).flat_map(|part| {
        let (word, separator) = part.split_at(part.trim_end_matches(is_separator).len());
        let is_hex = word.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b'-');
        let is_mixed = word.contains(char::is_numeric) && !is_time(word);
        let is_id = (is_hex && word.len() == 36) || (is_response && word.len() >= 6 && (is_hex || is_mixed));
        [if is_id { "N" } else { word }, separator]
    });
    parts.collect()
}

/// A word of a reason, or its replacement if it is a node, a time or a number.
fn alike(word: &str) -> String {
    let (bare, mark) = word.split_at(word.trim_end_matches([',', ';', ':']).len());
    if is_node(bare) {
        return format!("a node{mark}");
    }
    if is_time(bare) {
        return format!("some time{mark}");
    }
    let mut plain = String::new();
    for c in word.chars() {
        match c.is_ascii_digit() {
            true if plain.ends_with('N') => {}
            true => plain.push('N'),
            false => plain.push(c),
        }
    }
    plain
}

/// Whether this is an address, such as `127.0.0.1:7101`, or the name of a process, such as `n1`.
fn is_node(word: &str) -> bool {
    let is_number = |text: &str| text.parse::<u64>().is_ok();
    word.strip_prefix('n').is_some_and(is_number)
        || word.rsplit_once(':').is_some_and(|(host, port)| !host.is_empty() && is_number(port))
}

/// Whether this is a time with its unit, such as `499.9ms`.
fn is_time(word: &str) -> bool {
    let number = word.trim_end_matches(char::is_alphabetic);
    matches!(&word[number.len()..], "s" | "ms" | "µs" | "ns") && number.parse::<f64>().is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reasons_are_those_of_all_nodes_and_can_be_read() {
        for (why, told) in [
            (
                "outcome unknown after 2.0s, the request may have taken effect: 127.0.0.1:7101 did not answer within \
                 499.87ms",
                "outcome unknown, the request may have taken effect: a node did not answer in time",
            ),
            (
                "not done within 2.0s: cannot reach [::1]:7102: refused",
                "not done in time: cannot reach a node: refused",
            ),
            (
                "no node answered within 2.0s (127.0.0.1:7101, 127.0.0.1:7102): cannot reach 127.0.0.1:7101: refused",
                "no node answered in time: cannot reach a node: refused",
            ),
            (
                "n2: busy: 1024 tasks are waiting, the limit is 1024",
                "a node: busy: N tasks are waiting, the limit is N",
            ),
            ("404 Not Found: no order \"ord_9fKx2\"", "404 Not Found: no order \"N\""),
            ("lost 123e4567-e89b-42d3-a456-426614174000.", "lost N."),
            ("u0000007\u{1b}[1m has no views left", "uN[Nm has no views left"),
        ] {
            assert_eq!(reason(&Outcome::Unknown(why.to_owned())).as_deref(), Some(told));
        }
        assert_eq!(reason(&Outcome::Ok(crate::Reply::Done)), None);
        let endless = format!("busy{}", " (x)".repeat(1 << 20));
        assert_eq!(reason(&Outcome::Unknown(endless)).as_deref(), Some("busy"));
    }

    #[test]
    fn no_more_reasons_are_kept_than_a_person_reads() {
        let mut reasons = Reasons::default();
        (0..100).for_each(|i| reasons.count("x".repeat(i), 1));
        assert_eq!((reasons.0.len(), reasons.0[OTHERS]), (MAX_REASONS + 1, 90));
    }
}
