//! `init har`, and the recording that `try` compares with. Neither sends anything.

use std::{fs, path::Path};

use crate::recording::{Conversion, MAX_FILE, convert};
use anyhow::{Context as _, ensure};
use loadgen_console as console;
use veil_env::files::{self, Existing, write_whole};

/// What `init` calls it.
pub(super) const NAME: &str = "har";

pub(super) fn read(file: &Path) -> std::io::Result<Vec<u8>> {
    files::text::read(file, MAX_FILE)
}

/// Writes a new scenario, or adds to the one that is named.
pub(super) fn write(file: &Path, origin: Option<&str>, scenario: Option<&Path>) -> anyhow::Result<()> {
    let path = scenario.unwrap_or(Path::new("scenario.toml"));
    let exists = path.symlink_metadata().is_ok();
    ensure!(
        !exists || scenario.is_some(),
        "scenario.toml exists: nothing was written; add the flow to it with `--scenario scenario.toml`, or name another file"
    );
    let existing =
        exists.then(|| fs::read_to_string(path)).transpose().with_context(|| path.display().to_string())?;
    let converted = || anyhow::Ok(convert(&read(file)?, origin, existing.as_deref())?);
    let Conversion { text, files, notes, remote } =
        converted().with_context(|| format!("{}: nothing was written", file.display()))?;
    // An existing scenario has its own nodes.
    if let Some(remote) = remote.filter(|_| origin.is_none() && !exists) {
        anyhow::bail!(
            "{}: nothing was written: the load would repeat your requests at {remote}, which is not this machine. If that \
             is right, add `--origin {remote}`. To send them to another system, name its scenario with `--scenario FILE`",
            file.display()
        );
    }
    for (name, content) in files {
        // Its path has the hash of its content, so one that exists is the same, or the user has edited it.
        let body = path.with_file_name("").join(name);
        if body.symlink_metadata().is_err() {
            let written = fs::create_dir_all(body.with_file_name(""))
                .and_then(|()| write_whole(&body, &content, Existing::Kept));
            written.with_context(|| body.display().to_string())?;
        }
        console::print(&format!("{}\n", veil_types::shown(&body)))?;
    }
    let root = existing.as_deref().and_then(|text| text.parse::<toml::Table>().ok()).unwrap_or_default();
    let has_data =
        root.contains_key("database") || root.get("node").is_some_and(|node| node.get("compose").is_some());
    let next = if has_data { "hunt --learn" } else { "run" };
    let whole = existing.unwrap_or_default() + &text;
    write_whole(path, whole.as_bytes(), if exists { Existing::Replaced } else { Existing::Kept })
        .with_context(|| path.display().to_string())?;
    console::print(&format!("{}\n", path.display()))?;
    notes.iter().for_each(|note| console::aside(note.replace(veil_types::is_unprintable, " ")));
    console::remark(format_args!(
        "next: `evaluation try {0} --recording {1}`, then `evaluation {next} {0}`",
        path.display(),
        file.display()
    ));
    Ok(())
}
