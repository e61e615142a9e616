//! `interruptions` in `run.json`: why a run ended early, or did not happen as planned.

use std::{collections::BTreeSet, path::Path};

use serde::{Deserialize, Serialize};

use crate::{
    Bounds, MAX_TIME_S, Manifest, RecordError, events::MAX_FAULTS, file, manifest, problems::MAX_DETAIL,
    untrusted,
};

/// The maximum number in a file.
const MAX_STORED: usize = 500;

/// What kept a run from being complete.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Cause {
    /// The user stopped the run.
    Stopped,
    /// `--abort-on-fail` stopped it.
    Aborted,
    /// A member crashed.
    Crash,
    /// A member did not start again.
    NotStarted,
    /// A fault found no target.
    NoTarget,
    /// A fault could not be injected, verified or healed.
    FaultFailed,
    /// A load generator failed.
    GeneratorFailed,
    /// A client program or template is defective.
    ClientFailed,
    /// A part of the history is missing or damaged.
    HistoryDamaged,
    /// The cause was not recorded.
    #[serde(other)]
    Unknown,
}

impl Cause {
    /// Its name in files.
    pub fn name(self) -> String {
        serde_json::json!(self).as_str().unwrap_or_default().to_owned()
    }
}

/// One difference between a run and its scenario.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Interruption {
    /// What happened.
    pub cause: Cause,
    /// The ID of the member, as in `events.csv`, if it concerns one.
    pub member: Option<u64>,
    /// The number of the fault in the scenario, if one ran into it.
    pub fault: Option<usize>,
    /// When that fault ran into it.
    pub at_s: Option<f64>,
    /// The error message.
    pub detail: String,
}

impl Interruption {
    /// One that concerns no member and no fault.
    pub fn new(cause: Cause, detail: impl ToString) -> Self {
        Self { cause, member: None, fault: None, at_s: None, detail: detail.to_string() }
    }

    /// Reads those of a run directory. Runs of earlier releases and killed runs have none: see [`crate::legacy`].
    ///
    /// # Errors
    /// If the manifest exists, but cannot be read or is malformed.
    pub fn read(run: &Path) -> Result<Vec<Self>, RecordError> {
        #[derive(Deserialize)]
        struct Stored {
            #[serde(default)]
            interruptions: Vec<Interruption>,
        }
        let path = run.join(file::MANIFEST);
        if !path.exists() {
            return Ok(Vec::new());
        }
        let text = untrusted::read_text(&path, manifest::MAX_BYTES)?;
        let Stored { interruptions } =
            serde_json::from_str(&text).map_err(|e| RecordError::malformed(&path, e))?;
        let bounds = Bounds::of(&path);
        bounds.count("interruptions", interruptions.len(), MAX_STORED)?;
        for one in &interruptions {
            bounds.most("interruptions.fault", one.fault.unwrap_or(0) as u64, MAX_FAULTS - 1)?;
            bounds.number("interruptions.at_s", one.at_s.unwrap_or(0.0), 0.0..=MAX_TIME_S)?;
            bounds.text("interruptions.detail", &one.detail, 4 * MAX_DETAIL)?;
        }
        Ok(interruptions)
    }

    /// Writes the manifest of a run directory with the first of each cause and member: thousands of faults may have failed
    /// for the same reason.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn write(run: &Path, manifest: &Manifest, mut interruptions: Vec<Self>) -> Result<(), RecordError> {
        let mut seen = BTreeSet::new();
        interruptions.retain(|one| seen.insert((one.cause, one.member)));
        interruptions.truncate(MAX_STORED);
        for one in &mut interruptions {
            one.detail = one.detail.chars().take(MAX_DETAIL).collect();
        }
        manifest.write_with(&run.join(file::MANIFEST), interruptions)
    }
}
