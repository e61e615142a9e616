//! `veil restore`: updates the permissions in sealed files, and gets missing files back.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use clap::Args;
use serde_json::{Value, json};
use veil_directory::Listing;
use veil_env::{network::Tcp, os_error::with_causes};
use veil_peer::{DownloadError, Downloaded, Library, OnEvent, fetch_missing, set_damaged_aside};
use veil_types::ImageId;
use veil_user::{LoggedIn, Restoration, Restored, RestoredFile};

use crate::cli::{
    Unprinted,
    args::session::UserArgs,
    complain, say, say_json,
    terminal::escape::{in_json, one_line, shown},
};

/// Update the permissions in your sealed files, and get missing files back.
///
/// Without FOLDER, this restores your library, for instance after a disk was lost. Missing images are fetched from the
/// peers of others who have them: your own images, and those that you may view, except those of strangers. Repeat the
/// command if somebody was offline. A damaged file gets the ending .damaged, and its image counts as missing.
///
/// With FOLDER, nothing is fetched. The command updates the .png files in it, but not in subfolders, and lists your own
/// images that are missing there. The names of the files do not matter.
///
/// Exits with 1 if a file could not be updated or fetched.
#[derive(Debug, Args)]
pub(crate) struct RestoreArgs {
    /// A folder with sealed files, instead of your library.
    folder: Option<PathBuf>,
    #[command(flatten)]
    who: UserArgs,
}

pub(crate) async fn run(args: RestoreArgs) -> anyhow::Result<()> {
    let RestoreArgs { folder, who } = args;
    let me = who.logged_in().await?;
    let mut report = Report { is_json: who.cluster.json, ..Report::default() };
    match folder {
        Some(folder) => {
            let missing = report.files(me.restore(&folder).await?)?;
            for line in missing.iter().filter(|line| line.owner == me.user) {
                report.missing(line, None)?;
            }
        }
        None => restore_library(&me, &mut report).await?,
    }
    report.end()
}

/// Updates the user's library, and fetches what is missing there.
async fn restore_library(me: &LoggedIn, report: &mut Report) -> anyhow::Result<()> {
    let library = Library::location(&me.home, &me.user)?;
    // An empty folder replaces a library that is lost. Without one, its drive may only be missing.
    let library = if library.folder().is_dir() { library } else { Library::of(&me.home, &me.user)? };
    if !library.exists() {
        drop(library.keep(&me.user)?);
    }
    for (image, path) in set_damaged_aside(&library, me.timeout)? {
        report.file("damaged", Some(image), &path, None)?;
    }
    me.recover_from_keepers().await?.iter().for_each(|line| complain(one_line(line)));
    let missing = report.files(me.restore(library.folder()).await?)?;
    let on_result = |line: &Listing, fetched: Result<Downloaded, DownloadError>| -> anyhow::Result<()> {
        match fetched {
            Ok(fetched) => report.file("fetched", Some(line.image), &fetched.path, None)?,
            Err(error) => report.missing(line, Some(with_causes(&error)))?,
        }
        Ok(())
    };
    let network = Arc::new(Tcp::default());
    fetch_missing(me, network, &library, &missing, OnEvent::new(complain), on_result).await
}

/// What was done. Text is printed line by line, JSON in the end.
#[derive(Default)]
struct Report {
    is_json: bool,
    files: Vec<Value>,
    missing: Vec<Value>,
    /// Number of files that could not be updated.
    failed: usize,
    /// Number of images that could not be fetched.
    unfetched: usize,
}

impl Report {
    /// Reports the existing files. Returns the missing ones.
    fn files(&mut self, restored: Restored) -> Result<Vec<Listing>, Unprinted> {
        let Restored { files, missing } = restored;
        for RestoredFile { path, image, outcome } in &files {
            self.failed += usize::from(matches!(outcome, Restoration::Failed(_)));
            let (outcome, reason) = in_words(outcome);
            self.file(outcome, *image, path, reason)?;
        }
        Ok(missing)
    }

    fn file(
        &mut self,
        outcome: &str,
        image: Option<ImageId>,
        path: &Path,
        reason: Option<String>,
    ) -> Result<(), Unprinted> {
        let image = image.map(|image| image.to_string());
        if !self.is_json {
            let (image, reason) = (image.as_deref().unwrap_or("-"), after_colon(reason.as_deref()));
            say(format_args!("{outcome:8}  {image:32}  {}{reason}", shown(path)))?;
        }
        self.files
            .push(json!({ "file": in_json(path), "image": image, "outcome": outcome, "reason": reason }));
        Ok(())
    }

    fn missing(&mut self, line: &Listing, reason: Option<String>) -> Result<(), Unprinted> {
        let Listing { image, title, .. } = line;
        if !self.is_json {
            let reason = after_colon(reason.as_deref());
            say(format!("missing   {image}  {}{reason}", one_line(title)).trim_end())?;
        }
        self.unfetched += usize::from(reason.is_some());
        self.missing.push(json!({ "image": image.to_string(), "title": title, "reason": reason }));
        Ok(())
    }

    fn end(self) -> anyhow::Result<()> {
        let Self { is_json, files, missing, failed, unfetched } = self;
        if is_json {
            say_json(&json!({ "files": files, "missing": missing }))?;
        } else if files.is_empty() && missing.is_empty() {
            say("no sealed images here, and none missing")?;
        }
        anyhow::ensure!(failed == 0, "{failed} of {} files could not be brought up to date", files.len());
        anyhow::ensure!(
            unfetched == 0,
            "{unfetched} of the missing images could not be fetched: repeat the command later"
        );
        Ok(())
    }
}

fn after_colon(reason: Option<&str>) -> String {
    reason.map_or(String::new(), |reason| format!(": {reason}"))
}

fn in_words(outcome: &Restoration) -> (&'static str, Option<String>) {
    match outcome {
        Restoration::Updated => ("updated", None),
        Restoration::Current => ("current", None),
        Restoration::Unknown => ("unknown", Some("the directory knows no such image for you".to_owned())),
        Restoration::Failed(error) => ("failed", Some(with_causes(error))),
    }
}
