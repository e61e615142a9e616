//! `veil node`: runs a node.

use std::{path::PathBuf, time::Duration};

use clap::Args;

use crate::cli::{args::published::PublishedArgs, say};

/// Run a node of a cluster.
///
/// Prints one line of JSON with the addresses at which it listens, and serves until SIGTERM or Ctrl-C, or
/// until its terminal is closed (unless started with nohup). Uses renewed certificates within seconds, or at
/// once after SIGHUP.
#[derive(Debug, Args)]
pub(crate) struct ServeArgs {
    /// The configuration file; see docs/reference/node-configuration.md.
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// Cap the cluster version at N, so that nodes can be rolled back to an older release; see
    /// docs/operating/upgrading.md.
    #[arg(long, value_name = "N", env = "VEIL_MAX_CLUSTER_VERSION", value_parser = clap::value_parser!(u16).range(1..))]
    max_cluster_version: Option<u16>,
    #[command(flatten)]
    published: PublishedArgs,
}

pub(crate) fn serve(args: &ServeArgs, listening: Duration) -> anyhow::Result<()> {
    let published = |id| args.published.address(id);
    Ok(veil_node::run_published(
        &args.config,
        args.max_cluster_version,
        listening,
        &published,
        &|addresses| {
            if let Err(unsaid) = say(addresses) {
                // The node serves even if the addresses could not be printed.
                tracing::warn!("{unsaid}; listening: {addresses}");
            }
        },
    )?)
}
