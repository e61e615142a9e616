//! `veil tasks`: shows which node seals which image.

use clap::Args;
use veil_election::balance::{TaskRecord, TaskState};

use crate::cli::{ClusterArgs, say};

/// Show the sealing tasks that are running on nodes, and the latest finished ones.
///
/// Images that owners seal on their own devices are not listed. Requires an operator: with TLS, give --operator.
#[derive(Debug, Args)]
pub(crate) struct TasksArgs {
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub(crate) async fn run(TasksArgs { cluster }: TasksArgs) -> anyhow::Result<()> {
    let tasks = cluster.client()?.operator().tasks().deadline(cluster.deadline()).await?;
    if cluster.json {
        return Ok(say(serde_json::to_string(&tasks)?)?);
    }
    if tasks.is_empty() {
        return Ok(say("no node has sealed an image lately")?);
    }
    say(format_args!("{:32}  {:>6}  {:12}  {:>9}  WORKERS", "IMAGE", "WORKER", "STATE", "AGE"))?;
    for TaskRecord { image, worker, state, age_ms, workers } in tasks {
        let state = match state {
            TaskState::Assigned => "assigned",
            TaskState::Acknowledged => "acknowledged",
            TaskState::Orphaned => "orphaned",
        };
        say(format_args!("{image}  {worker:>6}  {state:12}  {:>9}  {workers}", format!("{age_ms} ms")))?;
    }
    Ok(())
}
