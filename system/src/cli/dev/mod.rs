//! `veil dev`: runs a cluster on this machine, to try things out.

mod folder;
mod guide;
mod nodes;
mod photo;

use std::{path::PathBuf, sync::Arc, time::Duration};

use clap::Args;
use tokio::time::{Instant, sleep};
use veil_client::Client;
use veil_env::{files::interrupt::shutdown_signal, network::Tcp};
use veil_types::NodeId;

use self::{
    folder::{DevFolder, NODES},
    guide::Guide,
    nodes::Nodes,
};
use super::{
    args::{session::HomeArgs, trust::TrustArgs},
    complain, say,
};

/// How long the nodes may take to elect a leader. They may have to replay long logs.
const START_TIMEOUT: Duration = Duration::from_secs(60);
/// Time limit for the status of a node.
const STATUS_TIMEOUT: Duration = Duration::from_millis(500);
/// Time between requests for the status.
const PAUSE: Duration = Duration::from_millis(50);

/// Run a cluster on this machine, to try things out.
///
/// Starts three nodes with TLS, waits until they serve, and prints the commands to type next. Runs until
/// Ctrl-C, SIGTERM or a terminal hangup, and then removes everything. If a node exits unexpectedly, prints
/// the reason and exits with 1.
#[derive(Debug, Args)]
pub(super) struct DevArgs {
    /// Create the cluster in DIR and keep it, with all users and images. If DIR already contains one,
    /// continue with it.
    #[arg(long, value_name = "DIR")]
    keep: Option<PathBuf>,
    /// Use the ports BASE, BASE+1 and BASE+2 for clients, and those 100 higher between the nodes. The default
    /// is any free ports.
    #[arg(long, value_name = "BASE", value_parser = clap::value_parser!(u16).range(1..=65433))]
    port: Option<u16>,
    /// The number of nodes. Tests that are not about the cluster start only one.
    #[arg(long, hide = true, default_value_t = NODES, value_parser = clap::value_parser!(NodeId).range(1..=NODES))]
    size: NodeId,
}

pub(super) async fn run(args: DevArgs) -> anyhow::Result<()> {
    // Do this before any file is created that would be left behind.
    let stop = shutdown_signal()?;
    let folder = DevFolder::prepare(args.keep, args.port, args.size)?;
    let mut nodes = Nodes::start(&folder)?;
    let guide = Guide::new(&folder, nodes.pids())?;
    let serving = async {
        wait_for_a_leader(&folder).await?;
        if let Err(unsaid) = say(&guide) {
            // The cluster works anyway, and the file for shells contains its addresses.
            complain(unsaid);
        }
        folder.write_environment(&guide.environment())?;
        std::future::pending().await
    };
    let done = tokio::select! {
        biased;
        () = stop => Ok(()),
        ended = nodes.first_to_end() => Err(ended),
        failed = serving => failed,
    };
    nodes.end(folder.is_kept()).await;
    folder.leave()?;
    done
}

/// Waits until all nodes know the same leader.
async fn wait_for_a_leader(folder: &DevFolder) -> anyhow::Result<()> {
    let trust = TrustArgs { ca: Some(folder.authority()), ..TrustArgs::default() };
    let addresses: Vec<_> = folder.members().iter().map(|member| member.client.clone()).collect();
    let network = trust.network(Arc::new(Tcp::default()), &addresses, &HomeArgs::default())?;
    let client = Client::new(network, addresses, 1)?;
    let deadline = Instant::now() + START_TIMEOUT;
    while Instant::now() < deadline {
        let asking = client.nodes().iter().map(|address| client.node(address).status(STATUS_TIMEOUT));
        let answers = futures_util::future::join_all(asking).await;
        let leaders = answers.into_iter().map(|answer| answer.ok()?.leadership.leader);
        let leaders: Option<Vec<_>> = leaders.collect();
        if leaders.is_some_and(|leaders| leaders.windows(2).all(|pair| pair[0] == pair[1])) {
            return Ok(());
        }
        sleep(PAUSE).await;
    }
    anyhow::bail!("the nodes have not agreed on a leader within {START_TIMEOUT:?}")
}
