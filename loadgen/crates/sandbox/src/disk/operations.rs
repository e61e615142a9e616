//! Counts file operations, and finds the one at which a breakpoint is hit.

use std::collections::BTreeMap;

use super::{glob, protocol::Operation};

/// Further or longer patterns are counted as `**`.
const MAX_PATTERNS: usize = 256;
const MAX_PATTERN_BYTES: usize = 200;

struct Breakpoint {
    at: Operation,
    has_matched: bool,
    skip: u32,
}

#[derive(Default)]
pub(super) struct Operations {
    pub(super) is_counting: bool,
    pub(super) counts: BTreeMap<Operation, u64>,
    breakpoint: Option<Breakpoint>,
}

impl Operations {
    pub(super) fn set_breakpoint(&mut self, at: Option<Operation>, skip: u32) {
        self.breakpoint = at.map(|at| Breakpoint { at, has_matched: false, skip });
    }

    /// Returns whether it hits the breakpoint, which is then removed.
    pub(super) fn note(&mut self, kind: &str, path: &str) -> bool {
        if self.is_counting {
            let mut key = Operation { kind: kind.to_owned(), path: pattern(path) };
            let is_full = self.counts.len() >= MAX_PATTERNS && !self.counts.contains_key(&key);
            if is_full || key.path.len() > MAX_PATTERN_BYTES {
                "**".clone_into(&mut key.path);
            }
            *self.counts.entry(key).or_default() += 1;
        }
        let Some(point) = &mut self.breakpoint else { return false };
        point.has_matched |= point.at.kind == kind && glob::matches(&point.at.path, path);
        if point.has_matched && point.skip == 0 {
            self.breakpoint = None;
            return true;
        }
        point.skip -= u32::from(point.has_matched);
        false
    }
}

/// A glob that matches the path, with `*` for numbers and for what looks random.
fn pattern(path: &str) -> String {
    let is_separator = |letter: char| !letter.is_ascii_alphanumeric();
    let mut glob = String::new();
    for part in path.split_inclusive(is_separator) {
        let word = part.trim_end_matches(is_separator);
        let stem = stem(word);
        glob.push_str(stem);
        if stem.is_empty() && !word.is_empty() && (glob.ends_with("*-") || glob.ends_with("*_")) {
            glob.pop();
        } else if stem != word {
            glob.push('*');
        }
        glob.extend(part[word.len()..].chars().map(|c| if "/._-".contains(c) { c } else { '?' }));
    }
    glob
}

/// The start of a word that is likely to be the same in the next file of its kind.
fn stem(word: &str) -> &str {
    let stem = word.trim_end_matches(|c: char| c.is_ascii_digit());
    let is_hex = (word.len() >= 4 || stem != word) && word.chars().all(|c| c.is_ascii_hexdigit());
    let is_mixed_case = stem.contains(char::is_lowercase) && stem.chars().skip(1).any(char::is_uppercase);
    if word.starts_with("tmp") {
        "tmp"
    } else if is_hex || is_mixed_case || stem.contains(char::is_numeric) {
        ""
    } else {
        stem
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_matches_its_path_without_numbers_and_random_parts() {
        for (path, expected) in [
            (".", "."),
            ("snap/0000000000000002-00000000000186a1.snap", "snap/*.snap"),
            ("MANIFEST-000012", "MANIFEST-*"),
            ("base/5/ib_logfile0", "base/*/ib_logfile*"),
            ("Data.db.XqzRtb", "Data.db.*"),
            ("tmpkqzwhxyv", "tmp*"),
            ("1b4e28ba-face-11d2-883f-0016d3cca427.sst", "*.sst"),
            ("[é] 1*", "????*?"),
        ] {
            assert_eq!(pattern(path), expected);
            assert!(glob::matches(expected, path), "{path}");
        }
    }

    #[test]
    fn patterns_are_bounded_and_every_operation_is_counted() {
        let mut operations = Operations { is_counting: true, ..Operations::default() };
        for index in 0..900 {
            operations.note("write", &format!("{}.{}", "x".repeat(index / 30), "y".repeat(index % 30)));
        }
        assert_eq!(operations.counts.len(), MAX_PATTERNS + 1);
        assert_eq!(operations.counts.values().sum::<u64>(), 900);
    }

    #[test]
    fn a_breakpoint_is_hit_once_so_many_operations_after_its_match() {
        let trace =
            [("write", "old"), ("unlink", "log"), ("unlink", "old"), ("sync", "."), ("unlink", "old")];
        for skip in 0..3 {
            let mut operations = Operations::default();
            operations.set_breakpoint(Some(Operation { kind: "unlink".into(), path: "o*".into() }), skip);
            let hits = (0..).zip(trace).filter(|(_, (kind, path))| operations.note(kind, path));
            assert_eq!(Vec::from_iter(hits.map(|(index, _): (u32, _)| index)), [2 + skip]);
        }
    }
}
