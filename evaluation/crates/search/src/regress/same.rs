//! Finds what is on both sides of a comparison. A version that is compared with itself always holds.

use std::{collections::BTreeSet, fs, path::Path};

use anyhow::Context as _;
use loadgen_record::{Manifest, file, untrusted};
use ring::digest::{Context, SHA256};

use crate::runs::Run;

/// What to do about it.
pub(super) const ADVICE: &str = "for an A/A run, add --allow-same";
/// The maximum size of a file that identifies a recording, bytes.
const MAX_BYTES: u64 = 256 << 20;

/// The runs of the head that are also runs of the base, or copies of them.
pub(super) fn recordings<'a>(base: &[Run], head: &'a [Run]) -> Vec<&'a Run> {
    let base: BTreeSet<Vec<u8>> = base.iter().map(|run| identity(&run.path)).collect();
    head.iter().filter(|run| base.contains(&identity(&run.path))).collect()
}

/// The hash of a recording. Its manifest has that of its history.
fn identity(run: &Path) -> Vec<u8> {
    let mut hash = Context::new(&SHA256);
    let manifest =
        Manifest::read(&run.join(file::MANIFEST)).or_else(|_| Manifest::read(&run.join(file::UNFINISHED)));
    hash.update(format!("{:?}", manifest.ok()).as_bytes());
    for name in [file::EVENTS, file::NODES] {
        // The run was read a moment ago, so only a file that it need not have is missing.
        hash.update(untrusted::read_text(&run.join(name), MAX_BYTES).unwrap_or_default().as_bytes());
    }
    hash.finish().as_ref().to_vec()
}

/// Whether two executables have the same content.
pub(super) fn programs([base, head]: [&Path; 2]) -> anyhow::Result<bool> {
    let read = |path: &Path| fs::read(path).with_context(|| path.display().to_string());
    Ok(read(base)? == read(head)?)
}
