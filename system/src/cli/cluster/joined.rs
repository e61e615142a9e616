//! `veil cluster list` and `veil cluster use`: the clusters that were joined on this device.

use clap::Args;
use serde_json::{Value, json};
use veil_env::network::address::AddressList;
use veil_types::ClusterName;
use veil_user::JoinedCluster;

use crate::cli::{
    args::session::HomeArgs,
    say, say_json,
    terminal::print::{Form, Stream},
};

/// Options of `veil cluster list`.
#[derive(Debug, Args)]
pub struct ListArgs {
    #[command(flatten)]
    home: HomeArgs,
    /// Print JSON, for scripts.
    #[arg(long)]
    json: bool,
}

/// Options of `veil cluster use`.
#[derive(Debug, Args)]
pub struct UseArgs {
    /// The cluster, as `veil cluster list` shows it.
    name: ClusterName,
    /// Its new addresses, separated by commas, if it has moved.
    #[arg(long, value_name = "HOST:PORT")]
    nodes: Option<AddressList>,
    #[command(flatten)]
    home: HomeArgs,
    /// Print JSON, for scripts.
    #[arg(long)]
    json: bool,
}

pub(super) fn list(ListArgs { home, json }: &ListArgs) -> anyhow::Result<()> {
    let (clusters, current) = home.home()?.clusters().list()?;
    let is_current = |cluster: &JoinedCluster| current.as_ref() == Some(&cluster.name);
    if *json {
        let rows = clusters.iter().map(|cluster| {
            json!({
                "cluster": cluster.name.as_str(),
                "current": is_current(cluster),
                "nodes": cluster.nodes,
                "fingerprint": cluster.fingerprint.to_string(),
            })
        });
        return Ok(say_json(&Value::from_iter(rows))?);
    }
    if clusters.is_empty() {
        say("this device has not joined a cluster: `veil join INVITATION`")?;
    }
    let width = clusters.iter().map(|cluster| cluster.name.as_str().len()).max().unwrap_or_default();
    for cluster in &clusters {
        let mark = if is_current(cluster) { '*' } else { ' ' };
        say(format_args!("{mark} {:width$}  {}", cluster.name.as_str(), cluster.nodes.join(",")))?;
    }
    Ok(())
}

pub(super) fn make_current(UseArgs { name, nodes, home, json }: &UseArgs) -> anyhow::Result<()> {
    let clusters = home.home()?.clusters();
    match nodes.as_ref().zip(clusters.find(Some(name))?) {
        Some((nodes, known)) => {
            clusters.remember(&JoinedCluster { nodes: nodes.as_slice().to_vec(), ..known })?;
        }
        None => clusters.make_current(name)?,
    }
    let text = format!("commands use cluster {name} from now on");
    Ok(Form::json_if(*json).say_done(Stream::Output, text, &json!({ "cluster": name.as_str() }))?)
}
