//! `veil directory`: backs up and restores the directory.

use std::{io::Write as _, path::PathBuf, time::Duration};

use anyhow::Context;
use clap::{Args, Subcommand};
use serde_json::json;
use veil_client::Client;
use veil_directory::Backup;
use veil_env::files::Readers;
use veil_user::{Dumped, LoadError, Loaded, dump_directory, load_directory};

use crate::cli::{
    ClusterArgs,
    args::old_views::OldViewsArgs,
    read_file,
    terminal::{
        escape::{in_json, shown},
        output::{ForceArgs, Output, STANDARD},
        print::put_with,
    },
};

/// How often the directory is read if it changes meanwhile.
const ATTEMPTS: usize = 3;
/// Maximum size of a dump, bytes: 4 GiB.
pub(crate) const DUMP_LIMIT: u64 = 4 << 30;

/// Dump or load the directory: the cluster's database of users, images and grants.
///
/// The file contains all users, groups, images, grants, requests and inboxes as JSON, but no sessions: after
/// a restore, everybody has to log in again. Content keys in it are encrypted with the cluster's
/// key-encryption keys, so a new cluster needs the same cluster.key. Passwords are hashed.
/// `veil cluster backup` keeps a dump together with the keys and the CA.
#[derive(Debug, Args)]
pub(crate) struct DirectoryArgs {
    #[command(subcommand)]
    command: DirectoryCommand,
}

#[derive(Debug, Subcommand)]
enum DirectoryCommand {
    /// Write the directory to a file, or to standard output.
    ///
    /// The directory is read page by page. If it changes meanwhile so that the records do not fit together, it
    /// is read again. A dump that could not be loaded is not written.
    Dump(DumpArgs),
    /// Restore a dump into a directory without users, groups and images.
    ///
    /// Before anything is changed, checks that the records are consistent, and that the cluster's cluster.key
    /// can decrypt the content keys.
    Load(LoadArgs),
}

#[derive(Debug, Args)]
struct DumpArgs {
    /// Where to write the dump; only you can read the file. The default is standard output, or -.
    #[arg(short, long, value_name = "FILE")]
    output: Option<PathBuf>,
    #[command(flatten)]
    force: ForceArgs,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Args)]
struct LoadArgs {
    /// The dump; - for standard input.
    file: PathBuf,
    /// Continue a load that was interrupted. Records that exist already must be identical.
    #[arg(long)]
    resume: bool,
    #[command(flatten)]
    views: OldViewsArgs,
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub(crate) async fn run(args: DirectoryArgs) -> anyhow::Result<()> {
    match args.command {
        DirectoryCommand::Dump(args) => dump(args).await,
        DirectoryCommand::Load(args) => load(args).await,
    }
}

async fn dump(DumpArgs { output, force, cluster }: DumpArgs) -> anyhow::Result<()> {
    let Some(path) = output.filter(|path| path.as_os_str() != STANDARD) else {
        put_with(|_| Ok(()))?;
        let (bytes, _) = loadable_dump(&cluster.client()?, cluster.timeout).await?;
        return Ok(put_with(|out| out.write_all(&bytes))?);
    };
    let name = || shown(&path);
    // The file gets its name when it is complete.
    let mut output = Output::prepare(&path, force.existing(), Readers::Owner, 0)?;
    let (bytes, dumped) = loadable_dump(&cluster.client()?, cluster.timeout).await.with_context(name)?;
    output.write_all(&bytes).with_context(name)?;
    output.finish()?;
    cluster.done(
        format_args!("{} records in {}", dumped.records, name()),
        json!({ "file": in_json(&path), "records": dumped.records, "consistent": dumped.consistent }),
    )
}

/// Reads the directory until its records fit together.
pub(crate) async fn loadable_dump(client: &Client, timeout: Duration) -> anyhow::Result<(Vec<u8>, Dumped)> {
    let mut attempt = 1;
    loop {
        let mut bytes = Vec::new();
        let dumped = dump_directory(client, &mut bytes, timeout).await?;
        if dumped.consistent {
            return Ok((bytes, dumped));
        }
        let mut directory = Backup::parse(&bytes)?;
        directory.fit_limits();
        match directory.into_portions() {
            Ok(_) => return Ok((bytes, dumped)),
            Err(_) if attempt < ATTEMPTS => attempt += 1,
            Err(refusal) => {
                return Err(refusal).context("the records are inconsistent: try again with less traffic");
            }
        }
    }
}

async fn load(LoadArgs { file, resume, views, cluster }: LoadArgs) -> anyhow::Result<()> {
    let name = || shown(&file);
    let json = read_file(&file, DUMP_LIMIT)?;
    let backup =
        Backup::parse(veil_types::text::decode(&json).with_context(name)?.as_bytes()).with_context(name)?;
    drop(json);
    let loaded = load_directory(&cluster.client()?, backup, resume, views.chosen(), cluster.timeout).await;
    let Loaded { records, restored } = match loaded {
        Err(LoadError::NotEmpty { what }) => anyhow::bail!(
            "the directory already has {what}: load a dump into an empty one, or continue with --resume"
        ),
        Err(error @ LoadError::CannotHold(_)) => anyhow::bail!("{error}, or load it with --keep-views"),
        Err(error @ (LoadError::Inconsistent(_) | LoadError::Keys(_))) => {
            return Err(error).with_context(name);
        }
        loaded => loaded?,
    };
    let text =
        format!("{restored} of {records} records restored; the others already existed\n{}", views.outcome());
    cluster.done(text, json!({ "records": records, "restored": restored }))
}
