//! `bit_rot`: bits flip in the node's files, or the files are truncated.

use std::time::Duration;

use loadgen_cluster::disk::Corruption;
use veil_types::NodeId;

use super::rotting::Rotting;
use crate::{
    document::{Invalid, Item, quoted, size},
    fault::{Capability, Definition, Effect, FaultKey, ProcessState, Setting, nodes::replace},
    keys::format::*,
};

const MAX_BITS: u32 = 100_000;

/// Which files are damaged, and how.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct BitRot {
    files: Option<String>,
    bits: Option<u32>,
    truncate: Truncate,
}

impl Definition for BitRot {
    fn name(&self) -> &'static str {
        "bit_rot"
    }

    fn about(&self) -> &'static str {
        "its files are damaged; restarted, and replaced or repaired if it refuses them"
    }

    fn participle(&self) -> &'static str {
        "left with damaged files"
    }

    fn capability(&self) -> Capability {
        Capability::Disk
    }

    fn process_state(&self) -> ProcessState {
        ProcessState::Unstable
    }

    fn restarts_real_nodes(&self) -> bool {
        true
    }

    /// If a majority loses data, it is lost for good.
    fn has_one_target(&self) -> bool {
        true
    }

    fn least_nodes(&self) -> u32 {
        1
    }

    /// The members can only be changed while all other nodes are available.
    fn affected(&self, nodes: usize) -> usize {
        nodes
    }

    fn recovery(&self, usually: Duration) -> Duration {
        usually.max(replace::RECOVERY)
    }

    fn destroys_data(&self) -> bool {
        true
    }

    fn effect(&self, _: &[NodeId], node: NodeId) -> Box<dyn Effect> {
        let how = self.truncate.0.unwrap_or(Corruption::Flip(self.bits.unwrap_or(1)));
        Box::new(Rotting::new(node, self.files.as_deref().unwrap_or("*"), how))
    }

    fn not_simulated(&self, nodes: u32) -> Option<&'static str> {
        let has_settings = *self != Self::default();
        has_settings
            .then_some("files, bits and truncate need real nodes")
            .or((nodes < 3).then_some("it replaces the node, so cluster.nodes must be at least 3"))
    }

    fn keys(&mut self) -> Vec<FaultKey<'_>> {
        vec![
            FaultKey::field(
                "files",
                &mut self.files,
                text().read(pattern).or("*").optional(),
                "a glob pattern for the files in the data folder. Without `/`, it matches their names",
            ),
            FaultKey::field(
                "bits",
                &mut self.bits,
                count(1..=MAX_BITS).or(1).optional(),
                "how many bits flip in each of them",
            ),
            FaultKey::new(
                "truncate",
                &mut self.truncate,
                either(flag(), text()).or(false),
                "instead, each loses this size at its end; with `true`, a random part",
            ),
        ]
    }

    fn contradiction(&self) -> Option<(&'static str, &'static str)> {
        self.bits.and(self.truncate.0).map(|_| ("has both bits and truncate", "one of them"))
    }
}

fn pattern(item: &Item) -> Result<String, Invalid> {
    const EXPECTED: &str = "a pattern relative to the data folder, such as \"*.wal\"";
    let pattern = item.string(EXPECTED)?;
    if pattern.contains("{{") || pattern.split('/').any(|part| matches!(part, "" | "." | "..")) {
        return Err(item.invalid(format_args!("{pattern:?} can match no file"), EXPECTED));
    }
    Ok(pattern.to_owned())
}

#[derive(Debug, Clone, PartialEq, Default)]
struct Truncate(Option<Corruption>);

impl Setting for Truncate {
    fn read(&mut self, item: &Item) -> Result<(), Invalid> {
        self.0 = match item.boolean() {
            Ok(truncates) => truncates.then_some(Corruption::Truncate(None)),
            Err(_) => Some(Corruption::Truncate(Some(item.bytes()?))),
        };
        Ok(())
    }

    fn write(&self) -> Option<String> {
        let Corruption::Truncate(bytes) = self.0? else { return None };
        Some(bytes.map_or_else(|| "true".to_owned(), |bytes| quoted(&size(bytes))))
    }
}
