//! `veil fetch`: gets sealed images from other users' peers.

use std::{ffi::OsString, path::PathBuf, sync::Arc};

use clap::Args;
use indicatif::{ProgressBar, ProgressStyle};
use serde_json::{Value, json};
use veil_client::ClientError;
use veil_directory::Refusal;
use veil_env::{network::Tcp, stderr::is_quiet};
use veil_peer::{
    DownloadError, Downloaded, Downloads, FindError, Library, Named, OnEvent, find,
    transfer::{FetchProgress, unrelated_part},
};
use veil_types::ImageId;
use veil_user::UserError;

use crate::cli::{
    ClusterArgs,
    args::{image::is_album, session::UserArgs},
    complain,
    images::several::each,
    say_json,
    terminal::escape::{in_json, shown},
};

/// Fetch sealed images from whoever has them and is online.
///
/// The files go into your library, or into the current folder if you have never run `veil peer`. Images that are in your
/// library already are not fetched again. If a transfer is interrupted, repeat the command: it continues where it has
/// stopped. If one of several images cannot be fetched, the others are, and the command exits with 1.
#[derive(Debug, Args)]
pub(crate) struct FetchArgs {
    /// The ids or titles of the images.
    #[arg(required = true, value_name = "IMAGE")]
    images: Vec<OsString>,
    /// Where to write the sealed file of a single image.
    #[arg(short, long, value_name = "FILE")]
    output: Option<PathBuf>,
    #[command(flatten)]
    who: UserArgs,
}

pub(crate) async fn run(args: FetchArgs) -> anyhow::Result<()> {
    let FetchArgs { images, output, who } = args;
    let count = images.len();
    anyhow::ensure!(output.is_none() || count == 1, "--output is for a single image, and there are {count}");
    if let Some(part) = output.as_deref().and_then(unrelated_part) {
        anyhow::bail!("{}: this file is in the way: move it, or choose another --output", shown(&part));
    }
    let me = who.logged_in().await?;
    let library =
        output.is_none().then(|| Library::of(&me.home, &me.user)).transpose()?.filter(Library::exists);
    let downloads = Downloads::of(&me, Arc::new(Tcp::default())).await?;
    let mut number = 0;
    let fetched = each(images, async |named| {
        number += 1;
        let name = named.to_string_lossy();
        let Named { image, title } = match find(&me, &name, None).await {
            Err(FindError::Unknown { .. }) if is_album(&me, &name).await => anyhow::bail!(
                "{}: this is an album: name its photos, which `veil list` shows, or run `veil peer` to get them all",
                shown(named.as_ref())
            ),
            found => found?,
        };
        if let Some(library) = &library
            && let Some(path) = library.intact(&me, image, &title).await?
        {
            let (file, bytes) = (in_json(&path), path.metadata()?.len());
            let report = json!({ "image": image.to_string(), "file": file, "bytes": bytes, "from": [] });
            return who.cluster.done(format_args!("{} is here already", shown(&path)), report);
        }
        let path = match (&output, &library) {
            (Some(output), _) => output.clone(),
            (None, Some(library)) => library.path_for(image, &title),
            (None, None) => Library::at("").path_for(image, &title),
        };
        let bar = Bar::new(number, count, who.cluster.json || is_quiet())?;
        let fetched = fetch(&downloads, image, path, library.as_ref(), bar, &who.cluster).await;
        match fetched.as_ref().err().and_then(|error| error.downcast_ref()) {
            Some(DownloadError::User(UserError::Client(ClientError::Refused(
                refusal @ Refusal::QuotaUsedUp { .. },
            )))) => anyhow::bail!(me.explain(refusal).await),
            _ => fetched,
        }
    });
    fetched.await?.settle()
}

/// Fetches an image, and prints its progress and what was done.
async fn fetch(
    downloads: &Downloads,
    image: ImageId,
    path: PathBuf,
    library: Option<&Library>,
    mut bar: Bar,
    cluster: &ClusterArgs,
) -> anyhow::Result<()> {
    let drawn = bar.drawn.clone();
    let downloads = downloads.clone().telling(OnEvent::new(move |event| drawn.suspend(|| complain(event))));
    let mut unsaid = Ok(());
    let mut on_progress = |progress: FetchProgress| {
        bar.show(progress);
        if cluster.json && unsaid.is_ok() {
            let FetchProgress { verified, total } = progress;
            let line = json!({ "image": image.to_string(), "verified": verified, "total": total });
            unsaid = say_json(&line);
        }
    };
    let downloaded = downloads.download(image, path, library, &mut on_progress).await;
    bar.drawn.finish_and_clear();
    let Downloaded { path, bytes, from } = downloaded?;
    let names: Vec<_> = from.iter().map(|(user, address, _)| format!("{user} at {address}")).collect();
    let text = format!("fetched {} ({bytes} bytes) from {}", shown(&path), names.join(" and "));
    let from = from
        .iter()
        .map(|(user, address, bytes)| json!({ "user": user.as_str(), "address": address, "bytes": bytes }));
    let report = json!({
        "image": image.to_string(),
        "file": in_json(&path),
        "bytes": bytes,
        "from": Value::from_iter(from),
    });
    cluster.done(text, report)?;
    Ok(unsaid?)
}

/// Shows how much of a file is there.
struct Bar {
    drawn: ProgressBar,
    has_begun: bool,
}

impl Bar {
    /// The bar of one of `count` images. Draws nothing without a terminal.
    fn new(number: usize, count: usize, is_hidden: bool) -> anyhow::Result<Self> {
        let drawn = if is_hidden { ProgressBar::hidden() } else { ProgressBar::no_length() };
        drawn.set_style(ProgressStyle::with_template(
            "{prefix}{bar:32} {decimal_bytes} of {decimal_total_bytes}, {decimal_bytes_per_sec}, {eta} left",
        )?);
        if count > 1 {
            drawn.set_prefix(format!("{number} of {count}  "));
        }
        Ok(Self { drawn, has_begun: false })
    }

    fn show(&mut self, FetchProgress { verified, total }: FetchProgress) {
        self.drawn.set_length(total);
        self.drawn.set_position(verified);
        if !self.has_begun {
            // An earlier attempt may have fetched this part, so it says nothing about the current speed.
            self.drawn.reset_eta();
            self.drawn.tick();
            self.has_begun = true;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_an_earlier_attempt_has_fetched_does_not_count_as_speed() {
        let mut bar = Bar::new(1, 1, true).unwrap();
        bar.show(FetchProgress { verified: 1 << 40, total: 1 << 41 });
        // At first, no time has passed, and the speed is not a number.
        let speed = bar.drawn.per_sec().max(0.0);
        assert!(speed < 1.0, "{speed} bytes a second");
    }
}
