//! The keys with which a fault waits for a file operation or a call.

use std::time::Duration;

use loadgen_calls::Phase;
use loadgen_cluster::disk::FileOperation;

use super::{CallName, CallPoint, FaultKey};
use crate::{
    document::{Invalid, Item},
    keys::{ToToml, format::*},
};

const DEFAULT_WAIT: Duration = Duration::from_secs(10);

/// Where a fault interrupts its target. By default, that is wherever it happens to be.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct CrashPoint {
    /// The operation for which it waits.
    pub before: Option<FileOperation>,
    /// The call whose request it precedes.
    pub before_call: Option<CallName>,
    /// The call whose reply it precedes.
    pub before_reply: Option<CallName>,
    /// See [`CallPoint::previous`]. If it is empty, no read or write may precede the call.
    pub previous: Option<String>,
    /// See [`CallPoint::follows`].
    pub follows: Option<String>,
    /// How many such calls pass first; or how many file operations, beginning with that one.
    pub skip: Option<u32>,
    /// See [`Self::longest_wait`].
    pub within: Option<Duration>,
}

impl CrashPoint {
    /// The keys that wait for this call.
    pub fn at_call(CallPoint { call, previous, follows, phase }: CallPoint) -> Self {
        match phase {
            Phase::Request => Self { before_call: Some(call), previous, follows, ..Self::default() },
            Phase::Reply => Self { before_reply: Some(call), previous, follows, ..Self::default() },
        }
    }

    /// The call for which it waits.
    pub fn call(&self) -> Option<CallPoint> {
        let phase = if self.before_call.is_some() { Phase::Request } else { Phase::Reply };
        let call = self.before_call.as_ref().or(self.before_reply.as_ref())?.clone();
        let previous = self.previous.clone().filter(|name| !name.is_empty());
        Some(CallPoint { call, previous, follows: self.follows.clone(), phase })
    }

    /// After this time, a fault at a file operation is injected anyway, and one at a call is left out.
    pub fn longest_wait(&self) -> Duration {
        if *self == Self::default() { Duration::ZERO } else { self.within.unwrap_or(DEFAULT_WAIT) }
    }

    /// Those of a fault that can wait for file operations, for calls, or for both.
    pub(super) fn keys(&mut self, files: bool, calls: bool) -> impl Iterator<Item = FaultKey<'_>> {
        let call = || text().read(CallName::read).optional();
        let before = FaultKey::field(
            "before",
            &mut self.before,
            text().read(operation).optional(),
            "it waits for this [file operation](../testing/disks-and-clocks.md#crash-points), such as `\"rename *.snap\"`",
        );
        let of_calls = [
            FaultKey::field(
                "before_call",
                &mut self.before_call,
                call(),
                "it hits before this [call](../testing/calls.md) arrives, such as `\"app -> db: COMMIT\"`",
            ),
            FaultKey::field(
                "before_reply",
                &mut self.before_reply,
                call(),
                "it hits before the reply to this call arrives",
            ),
            FaultKey::field(
                "previous",
                &mut self.previous,
                string("the name of a call, such as \"UPDATE items\"").optional(),
                "the call must follow this read or write in its transaction; `\"\"` for none",
            ),
            FaultKey::field(
                "follows",
                &mut self.follows,
                string("the name of a call, such as \"POST /rpc\"").optional(),
                "the caller must just have ended this read or write at the same callee, on any connection",
            ),
        ];
        let shared = [
            FaultKey::field(
                "skip",
                &mut self.skip,
                count(0..=1_000_000).or(0).optional(),
                "this many such calls pass first; or this many file operations, beginning with that one",
            ),
            FaultKey::field(
                "within",
                &mut self.within,
                positive_duration().or(DEFAULT_WAIT).optional(),
                "the longest wait for the call or the operation",
            ),
        ];
        let of_calls = of_calls.into_iter().filter(move |_| calls);
        files
            .then_some(before)
            .into_iter()
            .chain(of_calls)
            .chain(shared.into_iter().filter(move |_| files || calls))
    }

    /// Says what is wrong, and what is expected.
    pub(super) fn check(&self, needs_call: bool) -> Result<(), (String, String)> {
        let given = self.before.iter().count() + self.before_call.iter().chain(&self.before_reply).count();
        let (wrong, expected) = match given {
            2.. => ("has several of before, before_call and before_reply", "one of them"),
            _ if self.call().is_none()
                && (needs_call || self.previous.is_some() || self.follows.is_some()) =>
            {
                ("names no call", "before_call or before_reply, such as \"app -> db: COMMIT\"")
            }
            0 if *self != Self::default() => (
                "has skip or within without before",
                "before = \"rename *.snap\", before_call or before_reply",
            ),
            _ => return Ok(()),
        };
        Err((wrong.to_owned(), expected.to_owned()))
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
