//! Turns a browser's recording, an HTTP Archive, into a flow, and compares a replay of that flow with the recording. No I/O.
//!
//! `archive` reads the requests, and `session` keeps those of one server as its user made them. `journey` makes a template
//! of each, with the help of `sources` and `secrets`, and `render` writes the scenario.

mod archive;
mod body;
mod compare;
mod exchange;
mod expect;
mod fields;
mod fresh;
mod journey;
mod login;
mod render;
mod secrets;
mod session;
mod sources;
#[cfg(test)]
mod tests;
mod words;

use std::collections::BTreeMap;

use loadgen_scenario::{ScenarioError, ScenarioText};
use url::{Host, Url};

pub use self::compare::{Difference, Reference, Replay};
use self::{archive::Archive, journey::Journey};

/// The maximum size of a recording, bytes.
pub const MAX_FILE: u64 = 1 << 30;

/// Why a recording cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum HarError {
    /// It is a ZIP or gzip file.
    #[error("it is compressed; unpack it first")]
    Compressed,
    /// It is not text.
    #[error(transparent)]
    Encoding(#[from] veil_types::text::NotText),
    /// It is not JSON, or has no list of entries.
    #[error("it is not a whole HAR file: {0}")]
    Malformed(serde_json::Error),
    /// No request is left to send.
    #[error("it has no request to send{0}")]
    Empty(String),
    /// The user has named a server that it lacks.
    #[error("it has no request to {wanted}; its servers are {servers}")]
    NoSuchServer {
        /// As it was typed.
        wanted: String,
        /// Those that it has.
        servers: String,
    },
    /// It is of another application than the scenario.
    #[error("it has none of the requests of the scenario's flows")]
    Unrelated,
    /// The scenario to add to cannot be read.
    #[error("the scenario is not TOML: {0}")]
    Existing(Box<toml::de::Error>),
    /// The result is not a valid scenario.
    #[error("the flow does not fit: {0}")]
    Invalid(Box<ScenarioError>),
}

/// What a recording becomes.
#[derive(Debug)]
pub struct Conversion {
    /// A scenario, or the text to append to an existing one.
    pub text: String,
    /// The bodies and uploads that it sends, by their paths relative to the scenario.
    pub files: BTreeMap<String, Vec<u8>>,
    /// What its user should know.
    pub notes: Vec<String>,
    /// The server of its requests, unless that is this machine.
    pub remote: Option<String>,
}

/// Converts the requests to one server: the one at `origin`, or else the one that looks like the application.
///
/// # Errors
/// If `har` is no recording, has no request to that server, or does not fit into the `existing` scenario.
pub fn convert(har: &[u8], origin: Option<&str>, existing: Option<&str>) -> Result<Conversion, HarError> {
    let existing = existing.map(|text| text.trim_start_matches('\u{feff}'));
    let tables = existing.map(str::parse::<toml::Table>).transpose();
    let tables = tables.map_err(|error| HarError::Existing(error.into()))?;
    let archive = Archive::parse(har)?;
    let origin = archive.choose(origin)?;
    let mut recording = archive.into_recording(origin);
    let all = recording.exchanges.len();
    let room = (ScenarioText::MAX_BYTES as usize).saturating_sub(existing.map_or(0, str::len));
    let mut count = recording.fitting();
    let (journey, text) = loop {
        let journey = Journey::of(&recording.exchanges[..count], recording.expiry.clone());
        let text = render::scenario(&journey, &recording.origin, tables.as_ref());
        if text.len() <= room || count == 1 {
            break (journey, text);
        }
        count = (count * room / text.len() * 9 / 10).max(1);
    };
    let whole = ScenarioText::generated("the scenario", [existing.unwrap_or_default(), &text].concat());
    let parsed = whole.with_default_node().with_default_stages().scenario(&[]);
    parsed.map_err(|error| HarError::Invalid(error.into()))?;

    let mut notes = std::mem::take(&mut recording.notes);
    notes.extend(
        (count < all)
            .then(|| format!("warning: only the first {count} of {all} requests fit into a scenario")),
    );
    notes.extend(journey.notes.into_lines());
    notes.extend(
        existing.map(|_| "the rate in load.stages counts whole flows, so it may need to be lower".to_owned()),
    );
    let remote = Some(recording.origin).filter(|origin| !is_local(origin));
    Ok(Conversion { text, files: journey.files, notes, remote })
}

fn is_local(origin: &str) -> bool {
    match Url::parse(origin).as_ref().map(Url::host) {
        Ok(Some(Host::Domain(name))) => name == "localhost" || name.ends_with(".localhost"),
        Ok(Some(Host::Ipv4(address))) => address.is_loopback() || address.is_unspecified(),
        Ok(Some(Host::Ipv6(address))) => address.is_loopback() || address.is_unspecified(),
        _ => false,
    }
}
