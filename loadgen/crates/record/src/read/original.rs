//! The summary that another version of the program wrote. A new report replaces `summary.json`, so it keeps a copy.

use std::path::Path;

use crate::{Manifest, formats, untrusted};
use serde::Deserialize;

/// The maximum length of a version, bytes.
const MAX_VERSION: usize = 64;

/// What another version of the program concluded from a run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OriginalSummary {
    /// `pass`, `fail` or `inconclusive`.
    pub verdict: &'static str,
    /// The version of that program.
    pub version: String,
    /// The whole file.
    pub text: String,
}

/// The fields of a summary that are read.
#[derive(Deserialize)]
struct Head {
    verdict: String,
    versions: Option<Programs>,
}

#[derive(Deserialize)]
struct Programs {
    evaluation: String,
}

impl OriginalSummary {
    /// The name of the copy.
    pub const FILE: &str = "summary.original.json";
    /// The size up to which a summary is read, bytes.
    pub const MAX_BYTES: u64 = 64 << 20;

    /// The copy or, until there is one, a `summary.json` of another version. A damaged file counts as none, because the
    /// recordings do not depend on it.
    pub(crate) fn read(folder: &Path, manifest: &Manifest) -> Option<Self> {
        let read = |name: &str| {
            let text = untrusted::read_text(&folder.join(name), Self::MAX_BYTES).ok()?;
            let head: Head = serde_json::from_str(&text).ok()?;
            let verdict = ["pass", "fail", "inconclusive"].into_iter().find(|name| *name == head.verdict)?;
            let version = head.versions.map_or_else(|| manifest.version.clone(), |both| both.evaluation);
            (version.len() <= MAX_VERSION).then_some(Self { verdict, version, text })
        };
        let is_other = |summary: &Self| summary.version != env!("CARGO_PKG_VERSION");
        read(Self::FILE).or_else(|| read(formats::SUMMARY.file).filter(is_other))
    }
}
