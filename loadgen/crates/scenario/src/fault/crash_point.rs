//! The keys with which a crash waits for a file operation.

use std::time::Duration;

use loadgen_cluster::disk::FileOperation;

use super::FaultKey;
use crate::{
    document::{Invalid, Item},
    keys::{ToToml, format::*},
};

const DEFAULT_WAIT: Duration = Duration::from_secs(10);

/// Where a `kill` or `power_cut` interrupts its target. By default, that is wherever it happens to be.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct CrashPoint {
    /// The operation for which it waits.
    pub before: Option<FileOperation>,
    /// How many operations complete first, beginning with that one.
    pub skip: Option<u32>,
    /// See [`Self::longest_wait`].
    pub within: Option<Duration>,
}

impl CrashPoint {
    /// After this time, the fault is injected anyway.
    pub fn longest_wait(&self) -> Duration {
        self.before.as_ref().map_or(Duration::ZERO, |_| self.within.unwrap_or(DEFAULT_WAIT))
    }

    pub(super) fn keys(&mut self) -> [FaultKey<'_>; 3] {
        [
            FaultKey::field(
                "before",
                &mut self.before,
                text().read(operation).optional(),
                "it waits for this [file operation](../testing/disks-and-clocks.md#crash-points), such as `\"rename *.snap\"`",
            ),
            FaultKey::field(
                "skip",
                &mut self.skip,
                count(0..=1_000_000).or(0).optional(),
                "this many file operations complete first, beginning with that one",
            ),
            FaultKey::field(
                "within",
                &mut self.within,
                positive_duration().or(DEFAULT_WAIT).optional(),
                "the longest wait for the operation",
            ),
        ]
    }

    /// Says what is wrong, and what is expected.
    pub(super) fn check(&self) -> Result<(), (String, String)> {
        if self.before.is_none() && *self != Self::default() {
            let expected = "before = \"rename *.snap\" or another file operation";
            return Err(("has skip or within without before".to_owned(), expected.to_owned()));
        }
        Ok(())
    }
}

fn operation(item: &Item) -> Result<FileOperation, Invalid> {
    let expected = format!(
        "one of {}, and a pattern relative to the data folder, such as \"rename *.snap\"",
        FileOperation::KINDS.join(", ")
    );
    let text = item.string(&expected)?.trim();
    let (kind, path) = text.split_once(' ').map_or((text, "*"), |(kind, path)| (kind, path.trim()));
    if !FileOperation::KINDS.contains(&kind) {
        return Err(item.invalid(format_args!("{kind:?} is not a file operation"), expected));
    }
    if path.contains("{{") || path.split('/').any(|part| matches!(part, "" | "..")) {
        return Err(item.invalid(format_args!("{path:?} can match no file"), expected));
    }
    Ok(FileOperation { kind: kind.to_owned(), path: path.to_owned() })
}

impl ToToml for FileOperation {
    fn to_toml(&self) -> Option<String> {
        self.to_string().to_toml()
    }
}
