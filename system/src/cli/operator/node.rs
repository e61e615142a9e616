//! `veil node`: runs a node.

use std::path::PathBuf;

use anyhow::Context;
use clap::Args;

use crate::cli::{say, terminal::log};

/// Run a node of a cluster.
///
/// Prints one line of JSON with the addresses at which it listens, and serves until SIGTERM or Ctrl-C, or
/// until its terminal is closed (unless started with nohup). Uses renewed certificates within seconds, or at
/// once after SIGHUP.
#[derive(Debug, Args)]
pub(crate) struct NodeArgs {
    /// The configuration file; see docs/node-configuration.md.
    #[arg(long, value_name = "FILE")]
    pub(crate) config: PathBuf,
}

pub(crate) fn run(args: &NodeArgs) -> anyhow::Result<()> {
    log::detach().context("cannot start a thread")?;
    let served = veil_node::run(&args.config, &|addresses| {
        if let Err(unsaid) = say(addresses) {
            // The node serves even if the addresses could not be printed.
            tracing::warn!("{unsaid}; listening: {addresses}");
        }
    });
    log::settle();
    Ok(served?)
}
