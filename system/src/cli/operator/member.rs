//! `veil member`: lists, adds and removes members.

use clap::{Args, Subcommand};
use serde_json::json;
use veil_env::network::address;
use veil_types::{Member, NodeId};

use crate::cli::{ClusterArgs, say, say_json};

/// List, add and remove members of the cluster.
#[derive(Debug, Args)]
pub(crate) struct MemberArgs {
    #[command(subcommand)]
    command: MemberCommand,
}

#[derive(Debug, Subcommand)]
enum MemberCommand {
    List(ListArgs),
    Add(AddArgs),
    Remove(RemoveArgs),
}

/// List the members, as known to the leader.
#[derive(Debug, Args)]
struct ListArgs {
    #[command(flatten)]
    cluster: ClusterArgs,
}

/// Add a node to the cluster, and wait until it has caught up and has a vote.
///
/// Start the node first. It must be reachable at both addresses and catch up within
/// 80 % of --timeout; otherwise it is not added. Does nothing if it is a member already.
#[derive(Debug, Args)]
struct AddArgs {
    /// The node ID, as in its configuration.
    id: NodeId,
    /// The address for clients.
    #[arg(long, value_name = "HOST:PORT", value_parser = address::parse)]
    client: String,
    /// The address for other nodes.
    #[arg(long, value_name = "HOST:PORT", value_parser = address::parse)]
    cluster: String,
    /// Add a learner: a node without a vote, which seals images and answers reads. Add it again without this option to
    /// give it a vote.
    #[arg(long)]
    no_vote: bool,
    #[command(flatten)]
    connection: ClusterArgs,
}

/// Remove a node from the cluster. It may be down; if it runs, stop it afterwards.
///
/// Does nothing if it is not a member.
#[derive(Debug, Args)]
struct RemoveArgs {
    /// The node ID.
    id: NodeId,
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub(crate) async fn run(args: MemberArgs) -> anyhow::Result<()> {
    match args.command {
        MemberCommand::List(args) => list(args).await,
        MemberCommand::Add(args) => add(args).await,
        MemberCommand::Remove(args) => remove(args).await,
    }
}

async fn list(ListArgs { cluster }: ListArgs) -> anyhow::Result<()> {
    let members = cluster.client()?.operator().members().deadline(cluster.deadline()).await?;
    if cluster.json {
        return Ok(say_json(&json!(members))?);
    }
    say(format_args!("{:>4}  {:21}  {:21}  ROLE", "NODE", "CLIENTS", "NODES"))?;
    for role in members {
        let Member { id, client, cluster } = role.member;
        let is = if role.voter { "voter" } else { "learner" };
        say(format_args!("{id:>4}  {client:21}  {cluster:21}  {is}"))?;
    }
    Ok(())
}

async fn add(AddArgs { id, client, cluster, no_vote, connection }: AddArgs) -> anyhow::Result<()> {
    let (member, node) = (Member { id, client, cluster }, connection.client()?);
    let adding = match no_vote {
        true => node.operator().add_learner(member),
        false => node.operator().add_member(member),
    };
    adding.deadline(connection.deadline()).await?;
    connection.done(format_args!("node {id} is a member"), json!({ "id": id, "member": true }))?;
    Ok(())
}

async fn remove(RemoveArgs { id, cluster }: RemoveArgs) -> anyhow::Result<()> {
    cluster.client()?.operator().remove_member(id).deadline(cluster.deadline()).await?;
    cluster.done(format_args!("node {id} is not a member"), json!({ "id": id, "member": false }))?;
    Ok(())
}
