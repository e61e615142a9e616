//! `veil status`: shows all nodes.

use std::time::Duration;

use clap::Args;
use futures_util::future::join_all;
use serde_json::json;
use tokio::time::Instant;
use veil_client::AskError;
use veil_env::os_error::plain;
use veil_wire::{
    alarm::ActiveAlarm,
    client::{NodeTiming, NodeVersions},
};

use crate::cli::{ClusterArgs, say, say_json};

/// Time limit for a connection, which takes three round trips, and then for a node's answer.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Show each node's role, log position, load, version and alarms.
///
/// RTT is the round trip to the most distant member, and TIMEOUT how long the node waits for a silent leader while a
/// user is waiting. With --json, all round trips and timeouts are shown.
///
/// Exits with 1 if no node answers.
#[derive(Debug, Args)]
pub(crate) struct StatusArgs {
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub(crate) async fn run(args: StatusArgs) -> anyhow::Result<()> {
    let StatusArgs { cluster } = args;
    let client = &cluster.client()?;
    let asking = client.nodes().iter().map(|address| async move {
        let asked = Instant::now();
        let status = client.node(address).status(TIMEOUT).await;
        let delay = asked.elapsed();
        let answer = async {
            let (status, node) = (status?, client.node(address));
            let (versions, timing) = tokio::try_join!(node.versions(TIMEOUT), node.timing(TIMEOUT))?;
            Ok::<_, AskError>((status, versions, timing))
        };
        (answer.await, delay)
    });
    let (answers, delays): (Vec<_>, Vec<_>) = join_all(asking).await.into_iter().unzip();
    if cluster.json {
        let answers = answers.iter().zip(&delays);
        let rows = client.nodes().iter().zip(answers).map(|(address, (answer, delay))| match answer {
            Ok((status, versions, timing)) => json!({
                "address": address,
                "answer_ms": delay.as_secs_f64() * 1e3,
                "score": status.health.score(),
                "status": status,
                "timing": timing,
                "versions": versions,
            }),
            Err(error) => json!({ "address": address, "error": plain(&error.to_string()) }),
        });
        say_json(&rows.collect::<serde_json::Value>())?;
    } else {
        say(format_args!(
            "{:>4}  {:21}  {:>6}  {:>6}  {:>9}  {:>9}  {:>7}  {:>7}  {:>6}  {:>8}  {:>8}  {:>7}  CLUSTER",
            "NODE",
            "ADDRESS",
            "TERM",
            "LEADER",
            "APPLIED",
            "SNAPSHOT",
            "USERS",
            "IMAGES",
            "SCORE",
            "RTT",
            "TIMEOUT",
            "VERSION"
        ))?;
        for (address, answer) in client.nodes().iter().zip(&answers) {
            match answer {
                Ok((s, versions, NodeTiming { round_trips_us, timeouts_us, .. })) => say(format_args!(
                    "{:>4}  {address:21}  {:>6}  {:>6}  {:>9}  {:>9}  {:>7}  {:>7}  {:>6.1}  {:>8}  {:>8}  {:>7}  {}",
                    s.node,
                    s.leadership.term,
                    s.leadership.leader.as_ref().map_or("-".to_owned(), |leader| leader.id.to_string()),
                    s.applied,
                    s.snapshot,
                    s.users,
                    s.images,
                    s.health.score(),
                    millis(round_trips_us.values().max()),
                    millis(timeouts_us.get("ping")),
                    s.version,
                    cluster_version(versions),
                ))?,
                Err(error) => say(format_args!("   ?  {address:21}  {}", plain(&error.to_string())))?,
            }
        }
        for (status, ..) in answers.iter().flatten() {
            for ActiveAlarm { alarm, reason } in &status.alarms {
                say(format_args!("alarm {} of node {}: {reason}", alarm.name(), status.node))?;
            }
        }
    }
    anyhow::ensure!(answers.iter().any(Result::is_ok), "no node answers");
    Ok(())
}

fn millis(us: Option<&u64>) -> String {
    us.map_or("-".to_owned(), |us| format!("{:.1}ms", *us as f64 / 1e3))
}

/// The cluster version, and whether this node lets it rise.
fn cluster_version(versions: &NodeVersions) -> String {
    let NodeVersions { cluster, supported, .. } = *versions;
    match versions.allowed() {
        allowed if allowed > cluster => format!("{cluster}, ready for {allowed}"),
        _ if supported.newest > cluster => format!("{cluster}, held"),
        _ => cluster.to_string(),
    }
}
