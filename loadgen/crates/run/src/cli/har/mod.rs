//! `init har`: turns a browser's recording into a flow. It sends nothing.

mod recording;
mod render;
mod sources;
mod steps;
#[cfg(test)]
mod tests;
mod words;

use std::{fs::File, io::Write as _, path::Path};

use anyhow::{Context as _, ensure};
use loadgen_console as console;
use loadgen_scenario::ScenarioText;
use veil_env::files;

use self::{recording::Recording, steps::Journey};

/// What `init` calls it.
pub(super) const NAME: &str = "har";
const MAX_FILE: u64 = 1 << 30;

/// Writes a new scenario, or adds to the one that is named.
pub(super) fn write(file: &Path, scenario: Option<&Path>) -> anyhow::Result<()> {
    let path = scenario.unwrap_or(Path::new("scenario.toml"));
    let exists = path.symlink_metadata().is_ok();
    ensure!(
        !exists || scenario.is_some(),
        "scenario.toml exists: nothing was written; add the flow to it with `--scenario scenario.toml`, or name another file"
    );
    let existing = exists
        .then(|| std::fs::read_to_string(path))
        .transpose()
        .with_context(|| path.display().to_string())?;
    let read = || convert(&files::text::take(File::open(file)?, MAX_FILE)?, existing.as_deref());
    let (text, notes) = read().with_context(|| format!("{}: nothing was written", file.display()))?;
    let opened = File::options().append(true).create_new(!exists).open(path);
    opened
        .and_then(|mut file| file.write_all(text.as_bytes()))
        .with_context(|| path.display().to_string())?;
    console::print(&format!("{}\n", path.display()))?;
    notes.iter().for_each(|note| console::aside(note.replace(veil_types::is_unprintable, " ")));
    console::remark(format_args!("next: `evaluation try {0}`, then `evaluation run {0}`", path.display()));
    Ok(())
}

/// A scenario, or the text to append to an existing one, and what its user should know.
fn convert(har: &[u8], existing: Option<&str>) -> anyhow::Result<(String, Vec<String>)> {
    let existing = existing.map(|text| text.trim_start_matches('\u{feff}'));
    let tables = existing.map(str::parse::<toml::Table>).transpose().context("the scenario is not TOML")?;
    let Recording { origin, exchanges, mut notes } = Recording::parse(har)?;
    let journey = Journey::of(&exchanges);
    let text = render::scenario(&journey, &origin, tables.as_ref());
    let whole = ScenarioText::generated("the scenario", [existing.unwrap_or_default(), &text].concat());
    whole.with_default_node().with_default_stages().scenario(&[]).context("the flow does not fit")?;
    notes.extend(journey.notes);
    notes.extend(
        existing.map(|_| "the rate in load.stages counts whole flows, so it may need to be lower".to_owned()),
    );
    Ok((text, notes))
}
