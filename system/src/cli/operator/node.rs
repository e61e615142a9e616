//! `veil node`: runs a node.

use std::{path::PathBuf, time::Duration};

use clap::Args;
use veil_directory::PREVIOUS_CLUSTER_VERSION;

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
    /// Cap the cluster version at N, so that nodes can be rolled back to the previous release; see
    /// docs/operating/upgrading.md.
    #[arg(long, value_name = "N", env = "VEIL_MAX_CLUSTER_VERSION", value_parser = cluster_version)]
    max_cluster_version: Option<u16>,
    #[command(flatten)]
    published: PublishedArgs,
}

pub(crate) fn serve(args: &ServeArgs, listening: Duration) -> anyhow::Result<()> {
    let published = |id| args.published.address(id);
    Ok(veil_node::run(&args.config, args.max_cluster_version, listening, &published, &|addresses| {
        if let Err(unsaid) = say(addresses) {
            // The node serves even if the addresses could not be printed.
            tracing::warn!("{unsaid}; listening: {addresses}");
        }
    })?)
}

fn cluster_version(text: &str) -> anyhow::Result<u16> {
    let version = text.parse()?;
    anyhow::ensure!(
        version >= PREVIOUS_CLUSTER_VERSION,
        "a rolling upgrade is from the previous release, at cluster version {PREVIOUS_CLUSTER_VERSION}. From an earlier \
         one, stop all nodes, and then start them without this option"
    );
    Ok(version)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cluster_version_is_not_held_for_a_release_before_the_previous_one() {
        assert_eq!(cluster_version("5").unwrap(), 5);
        assert!(cluster_version("4").unwrap_err().to_string().contains("stop all nodes"));
    }
}
