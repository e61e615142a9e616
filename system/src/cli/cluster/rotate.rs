//! `veil cluster add-key`, `rewrap` and `drop-key`: replace the key-encryption key in three steps.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::Context;
use clap::Args;
use serde_json::json;
use veil_crypto::identity::{ClusterKeys, KeyNumber};
use veil_directory::extension::old_keys::{KeyNeeds, KeyUse, RetireKey};
use veil_env::{Entropy, moment};

use super::{all_in_json, handout::Handout, running::RunningArgs};
use crate::cli::{
    ClusterArgs, block_on,
    terminal::{
        escape::shown,
        print::{Form, Stream},
    },
};

/// How long `add-key` waits for the cluster, which it can do without.
const BRIEF: Duration = Duration::from_secs(2);

/// Options of `veil cluster add-key`.
#[derive(Debug, Args)]
pub struct AddKeyArgs {
    /// The folder made by `veil cluster init`.
    #[arg(value_name = "DIR")]
    folder: PathBuf,
    #[command(flatten)]
    running: RunningArgs,
    /// Print JSON, for scripts.
    #[arg(long)]
    json: bool,
}

/// Options of `veil cluster drop-key`.
#[derive(Debug, Args)]
pub struct DropKeyArgs {
    /// The folder made by `veil cluster init`.
    #[arg(value_name = "DIR")]
    folder: PathBuf,
    /// The number of the key.
    #[arg(value_name = "NUMBER")]
    number: KeyNumber,
    /// Delete it even if photos that were deleted in the last 30 days can then not be undeleted.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    running: RunningArgs,
    /// Print JSON, for scripts.
    #[arg(long)]
    json: bool,
}

/// Options of `veil cluster rewrap`.
#[derive(Debug, Args)]
pub struct RewrapArgs {
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[cfg(test)]
impl AddKeyArgs {
    pub(super) fn of(folder: &Path) -> Self {
        Self { folder: folder.to_owned(), running: RunningArgs::default(), json: true }
    }
}

#[cfg(test)]
impl DropKeyArgs {
    pub(super) fn of(folder: &Path, number: KeyNumber) -> Self {
        Self { folder: folder.to_owned(), number, force: true, running: RunningArgs::default(), json: true }
    }
}

pub(super) fn add_key(AddKeyArgs { folder, running, json }: &AddKeyArgs) -> anyhow::Result<()> {
    let (handout, mut keys) = read(folder)?;
    let newest = keys.ring().numbers().last().unwrap_or_default();
    // A further key does no harm, so this needs no answer.
    let needs = || {
        block_on(async {
            Ok(running
                .client(folder)?
                .query(KeyUse { number: newest })
                .timeout(running.timeout.min(BRIEF))
                .await?)
        })
    };
    if keys.ring().numbers().count() > 1 && needs().is_ok_and(|needs| needs.in_use < newest) {
        let text = format!(
            "key-encryption key {newest} is not in use yet, so none was added; when every node has its copy, `veil cluster rewrap`"
        );
        return say_changed(*json, text, newest, &[]);
    }
    let number = Entropy::from_system().draw(|random| keys.add_key(random));
    // Check that the result can be read before it is written.
    let text = keys.to_text();
    ClusterKeys::from_text(&text).with_context(|| shown(folder))?;
    let files = handout.replace_cluster_key(&text)?;
    let text = format!(
        "key-encryption key {number} is in {} files; when every node has its copy, `veil cluster rewrap`",
        files.len()
    );
    say_changed(*json, text, number, &files)
}

pub(super) fn drop_key(args: &DropKeyArgs) -> anyhow::Result<()> {
    let DropKeyArgs { folder, number, json, .. } = args;
    let (handout, mut keys) = read(folder)?;
    let newest = keys.ring().numbers().last().unwrap_or_default();
    anyhow::ensure!(
        (1..=newest).contains(number),
        "{}: there is no key-encryption key {number}",
        shown(folder)
    );
    anyhow::ensure!(newest != *number, "key-encryption key {number} is the newest: it is in use, or will be");
    if !keys.ring().numbers().any(|held| held == *number) {
        return say_changed(*json, format!("key-encryption key {number} was removed before"), *number, &[]);
    }
    block_on(retire(args)).with_context(|| format!("key-encryption key {number} was not removed"))?;
    keys.drop_key(*number);
    let files = handout.replace_cluster_key(&keys.to_text())?;
    let text = format!("key-encryption key {number} is removed from {} files", files.len());
    say_changed(*json, text, *number, &files)
}

/// Fails unless the cluster says that nothing needs the key.
async fn retire(
    &DropKeyArgs { ref folder, number, force, ref running, .. }: &DropKeyArgs,
) -> anyhow::Result<()> {
    let unknown = "cannot tell whether photos need it";
    let client = running.client(folder).context(unknown)?;
    let KeyNeeds { in_use, images, trash_until_ms } =
        client.query(KeyUse { number }).timeout(running.timeout).await.context(unknown)?;
    let advice = "run `veil cluster rewrap` until it succeeds";
    anyhow::ensure!(number < in_use, "key {in_use} is still the one in use: {advice}");
    anyhow::ensure!(images == 0, "{images} images still need it: {advice}");
    if let Some(until_ms) = trash_until_ms.filter(|_| !force) {
        anyhow::bail!(
            "photos that were deleted may need it to be undeleted, until {}: wait, or give them up with --force",
            moment(until_ms)
        );
    }
    Ok(client.execute(RetireKey { number }).timeout(running.timeout).await?)
}

fn say_changed(json: bool, text: String, number: KeyNumber, files: &[PathBuf]) -> anyhow::Result<()> {
    let json_text = json!({ "number": number, "files": all_in_json(files) });
    Ok(Form::json_if(json).say_done(Stream::Output, text, &json_text)?)
}

pub(super) fn rewrap(RewrapArgs { cluster }: &RewrapArgs) -> anyhow::Result<()> {
    let (under, count) =
        block_on(async { Ok(cluster.client()?.operator().rewrap().deadline(cluster.deadline()).await?) })?;
    cluster.done(
        format_args!("key-encryption key {under} is in use; {count} content keys were wrapped with it"),
        json!({ "number": under, "rewrapped": count }),
    )?;
    Ok(())
}

fn read(folder: &Path) -> anyhow::Result<(Handout<'_>, ClusterKeys)> {
    let handout = Handout::at(folder);
    let keys = handout.cluster_keys()?;
    Ok((handout, keys))
}
