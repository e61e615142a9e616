//! Keeps track of the coordinator, for faults that are injected there.

use std::{sync::Arc, time::Duration};

use futures_util::future::join_all;
use loadgen_cluster::Cluster;
use tokio::{sync::watch, time::sleep};
use veil_client::Client;
use veil_election::Epoch;

use super::healthy::connect;

/// How long a node may take to answer.
const TIMEOUT: Duration = Duration::from_secs(2);
/// The pause before a node is asked again.
const PAUSE: Duration = Duration::from_millis(50);

/// Publishes the latest epoch that any node knows. Only returns if no client can be created.
pub(super) async fn follow(cluster: Arc<dyn Cluster>, latest: watch::Sender<Option<Epoch>>) {
    match connect(&*cluster) {
        Ok(client) => {
            let asking = client.nodes().iter().map(|address| ask(&client, address, &latest));
            join_all(asking).await;
        }
        Err(error) => tracing::warn!(%error, "cannot query the coordinator"),
    }
}

/// Asks a node repeatedly. Never returns.
async fn ask(client: &Client, address: &str, latest: &watch::Sender<Option<Epoch>>) {
    loop {
        if let Ok(epoch) = client.node(address).coordinator(TIMEOUT).await {
            latest.send_if_modified(|known| {
                let is_later = epoch > *known;
                *known = epoch.max(*known);
                is_later
            });
        }
        sleep(PAUSE).await;
    }
}
