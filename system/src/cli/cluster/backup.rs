//! `veil cluster backup`: writes everything that users depend on to one file.

use std::{io::Write as _, path::PathBuf};

use anyhow::Context;
use clap::Args;
use serde_json::json;
use veil_directory::extension::second_copies::{BackedUp, RecordBackup};
use veil_env::{files::Readers, os_error::with_causes};

use super::{archive::Archive, handout::Handout, read_authority, restore::verify, running::RunningArgs};
use crate::cli::{
    Form, complain,
    operator::directory::loadable_dump,
    terminal::{
        escape::in_json,
        output::{ForceArgs, Output},
    },
};

/// Back up a running cluster to one file.
///
/// The file has the directory, the cluster's keys, its CA and the nodes' settings, and is checked before it is
/// written. Whoever has it can open every image and act as the cluster: keep it as safe as ca.key.
#[derive(Debug, Args)]
pub(crate) struct BackupArgs {
    /// The folder made by `veil cluster init`.
    #[arg(value_name = "DIR")]
    folder: PathBuf,
    /// Where to write the backup, a tar archive that only you can read; - for standard output.
    #[arg(short, long, value_name = "FILE")]
    output: PathBuf,
    #[command(flatten)]
    force: ForceArgs,
    #[command(flatten)]
    running: RunningArgs,
    /// Print JSON, for scripts.
    #[arg(long)]
    json: bool,
}

pub(super) async fn run(args: BackupArgs) -> anyhow::Result<()> {
    let BackupArgs { folder, output, force, running, json } = args;
    let handout = Handout::at(&folder);
    let (authority, keys) = (read_authority(&folder)?.to_pem(), handout.cluster_keys()?);
    let (mut configs, client, timeout) = (handout.configs()?, running.client(&folder)?, running.timeout);
    let mut output = Output::prepare(&output, force.existing(), Readers::Owner, 0)?;

    let roles = client.operator().members().timeout(timeout).await?;
    let members: Vec<_> = roles.into_iter().filter(|role| role.voter).map(|role| role.member).collect();
    configs.retain(|id, _| members.iter().any(|member| member.id == *id));
    let (dump, dumped) = loadable_dump(&client, timeout).await?;
    let archive = Archive { authority, keys, members, configs, dump };
    let directory = archive.directory()?;
    let (users, images, consistent) = (directory.users.len(), directory.images.len(), dumped.consistent);
    let newest_ms = directory.users.iter().map(|user| user.registered_ms).max().unwrap_or(0);
    // It may lack somebody who registered while it was read.
    let registered_ms = if consistent { newest_ms } else { newest_ms.min(directory.taken_ms) };
    let state = BackedUp { registered_ms, wrapping_key: directory.settings.wrapping_key };
    drop(directory);

    let mut bytes = Vec::new();
    archive.write(&mut bytes)?;
    drop(archive);
    verify(&bytes, &folder).await.context("no backup was written, because a trial restore failed")?;
    output.write_all(&bytes).with_context(|| format!("{} cannot be written", output.name()))?;
    let text = format!("{users} users, {images} images, the keys and the CA are in {}", output.name());
    let report =
        json!({ "file": in_json(output.path()), "users": users, "images": images, "consistent": consistent });
    let stream = output.beside();
    output.finish()?;
    if let Err(error) = client.execute(RecordBackup(state)).timeout(timeout).await {
        complain(format_args!(
            "the backup is complete, but users are not told of it: {}",
            with_causes(&error)
        ));
    }
    if users == 0 {
        complain(
            "warning: nobody has registered yet. Back up again after that: an account that a backup lacks loses all its photos, even those that keepers hold",
        );
    }
    Ok(Form::json_if(json).say_done(stream, text, &report)?)
}
