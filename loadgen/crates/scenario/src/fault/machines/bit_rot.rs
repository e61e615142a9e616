//! `bit_rot`: bits flip in the node's files, or the files are truncated.

use loadgen_cluster::disk::Corruption;

use super::rotting::Rotting;
use crate::{
    document::{Invalid, Item, quoted, size},
    fault::{
        Capability, Definition, Effect, FaultKey, ProcessState, Properties, Setting, Site, nodes::replace,
    },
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
    fn properties(&self) -> Properties {
        Properties {
            name: "bit_rot",
            about: "its files are damaged; restarted, and replaced or repaired if it refuses them",
            participle: "left with damaged files",
            capability: Capability::Disk,
            process_state: ProcessState::Unstable,
            restarts_real_nodes: true,
            // If a majority loses data, it is lost for good.
            has_one_target: true,
            // The members can only be changed while all other nodes are available.
            affected: |nodes| nodes,
            least_recovery: replace::RECOVERY,
            destroys_data: true,
            not_simulated: (*self != Self::default()).then_some("files, bits and truncate need real nodes"),
            contradiction: self
                .bits
                .and(self.truncate.0)
                .map(|_| ("has both bits and truncate", "one of them")),
            ..Properties::DEFAULT
        }
    }

    fn effect(&self, site: &Site) -> Box<dyn Effect> {
        let how = self.truncate.0.unwrap_or(Corruption::Flip(self.bits.unwrap_or(1)));
        Box::new(Rotting::new(site, self.files.as_deref().unwrap_or("*"), how))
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
