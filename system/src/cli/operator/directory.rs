//! `veil directory`: backs up and restores the directory.

use std::{
    io::{BufWriter, IntoInnerError, Write},
    path::PathBuf,
};

use anyhow::Context;
use clap::{Args, Subcommand};
use serde_json::json;
use veil_directory::extension::dump::FullDump;
use veil_env::files::Readers;
use veil_user::{DumpError, Dumped, LoadError, Loaded, dump_directory, load_dump};

use crate::cli::{
    ClusterArgs, complain, read_file,
    terminal::{
        escape::{in_json, shown},
        output::{ForceArgs, Output, STANDARD},
        print::{Unprinted, put_with},
    },
};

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
    /// The directory is read page by page. If it changes meanwhile, the file is marked as inconsistent: it
    /// may contain an image but not its owner, and cannot be loaded then. Repeat the dump when there is less
    /// traffic.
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
        let client = cluster.client()?;
        let mut out = BufWriter::new(std::io::stdout());
        let dumped = dump_directory(&client, &mut out, cluster.timeout).await;
        let dumped = dumped.map_err(|error| match error {
            DumpError::Write(error) => Unprinted::from(error).into(),
            error => anyhow::Error::new(error),
        })?;
        out.flush().map_err(Unprinted::from)?;
        warn_if_torn(&dumped);
        return Ok(());
    };
    let name = || shown(&path);
    // The file gets its name when it is complete.
    let output = Output::prepare(&path, force.existing(), Readers::Owner, 0)?;
    let client = cluster.client()?;
    let mut out = BufWriter::new(output);
    let dumped = dump_directory(&client, &mut out, cluster.timeout).await.with_context(name)?;
    let output = out.into_inner().map_err(IntoInnerError::into_error).with_context(name)?;
    output.finish()?;
    warn_if_torn(&dumped);
    cluster.done(
        format_args!("{} records in {}", dumped.records, name()),
        json!({ "file": in_json(&path), "records": dumped.records, "consistent": dumped.consistent }),
    )
}

fn warn_if_torn(dumped: &Dumped) {
    if !dumped.consistent {
        complain("the directory was changed while it was read: the dump may be inconsistent");
    }
}

async fn load(LoadArgs { file, resume, cluster }: LoadArgs) -> anyhow::Result<()> {
    let name = || shown(&file);
    let mut json = read_file(&file, DUMP_LIMIT)?;
    // Only a dump that an editor or PowerShell has saved needs a second copy.
    if !json.starts_with(b"{\"") {
        json = veil_types::text::decode(&json).with_context(name)?.into_bytes();
    }
    let backup = FullDump::parse(&json).with_context(name)?;
    drop(json);
    let loaded = load_dump(&cluster.client()?, backup, resume, cluster.timeout).await;
    let Loaded { records, restored } = match loaded {
        Err(LoadError::NotEmpty { what }) => anyhow::bail!(
            "the directory already has {what}: load a dump into an empty one, or continue with --resume"
        ),
        Err(error @ (LoadError::Inconsistent(_) | LoadError::Keys(_))) => {
            return Err(error).with_context(name);
        }
        loaded => loaded?,
    };
    let text = format!("{restored} of {records} records restored; the others already existed");
    cluster.done(text, json!({ "records": records, "restored": restored }))
}
