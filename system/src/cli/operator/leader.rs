//! `veil leader`: shows the leader, and transfers the leadership.

use clap::{Args, Subcommand};
use serde_json::json;
use veil_types::{Member, NodeId};

use crate::cli::ClusterArgs;

/// Show the leader, or transfer the leadership.
///
/// The leader orders all changes and confirms reads. Any voter can be the leader. If it dies, the others
/// elect a new one.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct LeaderArgs {
    #[command(subcommand)]
    command: Option<LeaderCommand>,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Subcommand)]
enum LeaderCommand {
    Transfer(TransferArgs),
}

/// Transfer the leadership to another node without a failed request.
///
/// Use this before you take down the leader's machine. (A node that is stopped with SIGTERM does it by
/// itself.) The new leader first receives everything that the old one has, and is then elected within
/// milliseconds. Requires an operator: with TLS, give --operator.
#[derive(Debug, Args)]
struct TransferArgs {
    /// The new leader. The default is the voter with the most complete log.
    #[arg(long, value_name = "NODE")]
    to: Option<NodeId>,
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub(crate) async fn run(args: LeaderArgs) -> anyhow::Result<()> {
    match args.command {
        None => show(args.cluster).await,
        Some(LeaderCommand::Transfer(args)) => transfer(args).await,
    }
}

async fn show(cluster: ClusterArgs) -> anyhow::Result<()> {
    let (term, leader) = cluster.client()?.leader().deadline(cluster.deadline()).await?;
    let Member { id, client, .. } = &leader;
    let text = format!("node {id} at {client} leads, in term {term}");
    cluster.print(text, json!({ "leader": leader, "term": term }))?;
    Ok(())
}

async fn transfer(TransferArgs { to, cluster }: TransferArgs) -> anyhow::Result<()> {
    let (client, deadline) = (cluster.client()?, cluster.deadline());
    let (_, before) = client.leader().deadline(deadline).await?;
    let leader = client.operator().transfer_leadership(to).deadline(deadline).await?;
    let text = format!("node {} leads, after node {}", leader.id, before.id);
    cluster.done(text, json!({ "before": before, "leader": leader }))?;
    Ok(())
}
