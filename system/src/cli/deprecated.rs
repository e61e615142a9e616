//! Commands of the first release that have been replaced. They work as they did, and the help does not list them.

use std::{
    collections::BTreeSet,
    ffi::OsString,
    path::{Path, PathBuf},
};

use anyhow::Context;
use clap::{Args, Subcommand};
use serde_json::json;
use veil_crypto::seal::SealedFile;
use veil_directory::AskForViews;
use veil_env::{
    files::interrupt::shutdown_signal,
    network::{Network as _, Tcp},
};
use veil_types::{ImageId, count_of};

use super::{
    args::{
        file::{LOCK_TIMEOUT, read_sealed},
        image::image_of,
        session::UserArgs,
    },
    terminal::escape::shown,
};

#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// Ask the owner of an image for views of it. Deprecated: use `veil request`.
    #[command(hide = true)]
    Ask(AskArgs),
    /// Be online until Ctrl-C, without handing out anything. Deprecated: use `veil peer`.
    #[command(hide = true)]
    Stay(StayArgs),
}

#[derive(Debug, Args)]
pub(super) struct AskArgs {
    /// The image: its id, or the sealed file.
    image: OsString,
    /// The number of views.
    views: u32,
    /// A message to the owner: at most 200 characters, on one line.
    #[arg(long, value_name = "TEXT", default_value = "")]
    note: String,
    #[command(flatten)]
    who: UserArgs,
}

#[derive(Debug, Args)]
pub(super) struct StayArgs {
    /// A folder with sealed images (PNG) to offer.
    folder: Option<PathBuf>,
    /// Where others reach you. Port 0 takes a free one.
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:0")]
    listen: String,
    #[command(flatten)]
    who: UserArgs,
}

pub(super) async fn run(command: Command) -> anyhow::Result<()> {
    match command {
        Command::Ask(args) => ask(args).await,
        Command::Stay(args) => stay(args).await,
    }
}

/// Unlike `veil request`, it queues nothing: scripts expect it to fail if the cluster does not answer.
async fn ask(AskArgs { image, views, note, who }: AskArgs) -> anyhow::Result<()> {
    let me = who.logged_in().await?;
    let image = image_of(&me, &image, &me.user).await?;
    let ask = AskForViews { user: me.user.clone(), image, views, note };
    me.client.ask_for_views(ask).timeout(me.timeout).await?;
    let text = format!("asked for {} of {image}; the answer will be in your inbox", count_of(views, "view"));
    who.cluster.done(text, json!({ "image": image.to_string(), "views": views }))
}

async fn stay(StayArgs { folder, listen, who }: StayArgs) -> anyhow::Result<()> {
    let me = who.logged_in().await?;
    let offers = match &folder {
        Some(folder) => sealed_images(folder).with_context(|| shown(folder))?,
        None => Vec::new(),
    };
    let end = shutdown_signal().context("signals cannot be watched")?;
    let listener =
        Tcp::default().listen(&listen).await.with_context(|| format!("cannot listen on {listen}"))?;
    let (address, count) = (listener.local_address(), offers.len());
    let online = me.client.go_online(address.clone(), offers).timeout(me.timeout).await?;
    who.cluster.print(
        format_args!("{} is online at {address} until Ctrl-C; images offered: {count}", me.user),
        json!({ "user": me.user.as_str(), "address": address, "offers": count }),
    )?;
    end.await;
    Ok(online.leave().timeout(me.timeout).await?)
}

/// The sealed images in a folder. Other files are skipped.
fn sealed_images(folder: &Path) -> anyhow::Result<Vec<ImageId>> {
    let mut images = BTreeSet::new();
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        if path.extension().is_some_and(|ending| ending.eq_ignore_ascii_case("png")) && path.is_file() {
            let sealed = SealedFile::read(&read_sealed(&path, LOCK_TIMEOUT)?);
            images.extend(sealed.ok().map(|file| file.block.unverified().image));
        }
    }
    Ok(images.into_iter().collect())
}
