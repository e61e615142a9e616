//! `veil cluster recover`: continues with one node after most disks were lost.

use std::{path::PathBuf, sync::Arc};

use anyhow::Context;
use clap::Args;
use serde_json::json;
use veil_config::NodeConfig;
use veil_consensus::{
    DiskId,
    raft::{Survivor, SurvivorContents},
};
use veil_directory::extension::hold::OldViews;
use veil_env::{
    Entropy,
    disk::Folder,
    network::{Network, Tcp, loopback::Loopback},
    system_clock,
};
use veil_types::Member;
use veil_wire::tls::Tls;

use crate::cli::{
    Form, Stream, args::old_views::OldViewsArgs, block_on, complain, say, terminal::escape::shown,
};

/// Options of `veil cluster recover`.
#[derive(Debug, Args)]
pub struct RecoverArgs {
    /// The configuration file of the remaining node.
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// Recover the cluster. Without this option, nothing is changed.
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    views: OldViewsArgs,
    /// Print JSON, for scripts.
    #[arg(long)]
    json: bool,
}

/// Runs the command.
///
/// # Errors
/// If `--yes` is missing, other members still answer, or the folder cannot be used.
pub(super) fn recover(RecoverArgs { config, yes, views, json }: &RecoverArgs) -> anyhow::Result<()> {
    let config = NodeConfig::load(config)?;
    let name = || format!("data folder {}", shown(&config.data));
    let there = std::fs::metadata(&config.data).with_context(name)?;
    anyhow::ensure!(there.is_dir(), "{}: not a folder", name());
    let folder = Folder::create(&config.data).with_context(name)?;
    folder.check(config.id).with_context(name)?;
    let survivor = Survivor::open(config.id, Arc::new(folder.clone())).with_context(name)?;
    let living = block_on(async { Ok(survivor.living(&*network(&config)?).await) })?;
    let (contents, others) = (survivor.contents(), survivor.others().cloned().collect::<Vec<_>>());
    if let Some(Member { id, cluster, .. }) = living.first() {
        anyhow::bail!(
            "node {id} answers at {cluster}, and is not lost. With a majority of the members the cluster needs no recovery; \
             without one, stop it, and recover from the node whose log is the longest: this one has {}",
            in_words(&contents)
        );
    }
    if !json {
        tell(config.id, &contents, &others)?;
    }
    anyhow::ensure!(*yes, "nothing was changed: use --yes to make node {} the only member", config.id);
    let entries = match survivor.rollback_entries(system_clock()(), views.chosen()) {
        Err(refusal) if views.chosen() == OldViews::Keep => {
            complain(format_args!(
                "the loss is not recorded, so devices will not repeat their revocations: {refusal}"
            ));
            Vec::new()
        }
        entries => entries.context(
            "nothing was changed: the loss cannot be recorded, and only --keep-views does without",
        )?,
    };
    folder.claim(config.id).with_context(name)?;
    let fresh = DiskId::new(system_clock()(), Entropy::from_system().bits());
    survivor.recover(fresh, &entries).with_context(name)?;
    let SurvivorContents { last, term, committed, at_ms, users, images } = contents;
    let report = json!({
        "id": config.id, "last": last, "term": term, "committed": committed, "at_ms": at_ms,
        "users": users, "images": images, "members_before": others,
    });
    let text = format!(
        "node {} is the only member now. Start it; then start others with empty folders, and `veil member add` them\n{}",
        config.id,
        views.outcome()
    );
    Ok(Form::json_if(*json).say_done(Stream::Output, text, &report)?)
}

fn in_words(SurvivorContents { last, term, committed, at_ms, users, images }: &SurvivorContents) -> String {
    let at = std::time::UNIX_EPOCH + std::time::Duration::from_millis(*at_ms);
    format!(
        "entry {last} of term {term} as its last (known to be committed: {committed}), {users} users and {images} images, \
         the last change of {}",
        humantime::format_rfc3339_seconds(at)
    )
}

fn tell(id: u64, contents: &SurvivorContents, others: &[Member]) -> anyhow::Result<()> {
    say(format_args!("node {id} has {}", in_words(contents)))?;
    say("everything that the cluster has acknowledged and only the lost folders contained is lost")?;
    for Member { id, client, cluster } in others {
        say(format_args!("node {id} ({client}, {cluster}) does not answer, and will no longer be a member"))?;
    }
    say(
        "if the other nodes still run but cannot be reached from here, they will stop when they reach this node again, and \
         everything that they have acknowledged since is lost",
    )?;
    say("never start the other nodes with their old data folders: they could continue as the old cluster")?;
    Ok(())
}

/// The network between the nodes.
fn network(config: &NodeConfig) -> anyhow::Result<Arc<dyn Network>> {
    let routes = config.routes.iter().map(|route| (route.to.clone(), route.via.clone())).collect();
    let tcp: Arc<dyn Network> = Arc::new(Tcp { shared_port: false, routes });
    Ok(match &config.tls {
        Some(files) => Arc::new(Tls::cluster(tcp, &files.load_for(config.id)?)?),
        None => Arc::new(Loopback(tcp)),
    })
}
