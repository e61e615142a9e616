//! The cluster version.

use std::time::Duration;

use tokio::time::{Instant, sleep};
use veil_client::Client;
use veil_directory::{CLUSTER_VERSIONS, PREVIOUS_CLUSTER_VERSION as PREVIOUS};
use veil_node::RaftConfig;

use super::harness::{Cluster, TIMEOUT, member, register, register_many, soon, until_risen};

/// Far longer than the leader takes to raise the version.
const LONG: Duration = Duration::from_secs(5);

async fn version_at(client: &Client, id: u64) -> u16 {
    client.node(&member(id).client).versions(TIMEOUT).await.unwrap().cluster
}

#[test_support::simulated]
async fn a_new_cluster_takes_its_first_change_at_the_highest_version_that_its_members_allow() {
    for (holds, expected) in [(vec![], CLUSTER_VERSIONS.newest), (vec![(3, PREVIOUS)], PREVIOUS)] {
        let cluster = Cluster::held(3, RaftConfig::default(), holds.into_iter().collect()).await;
        let client = cluster.client();
        register(&client, "anna", soon()).await.unwrap();
        assert_eq!(version_at(&client, client.leader().await.unwrap().1.id).await, expected);
    }
}

/// The previous release could be started like that.
#[test_support::simulated]
async fn a_member_that_holds_it_too_low_is_named() {
    let cluster = Cluster::held(3, RaftConfig::default(), [(3, PREVIOUS - 1)].into()).await;
    let refused = register(&cluster.client(), "anna", Instant::now() + LONG).await.unwrap_err().to_string();
    assert!(
        refused.starts_with("not done") && refused.contains("node 3 holds the cluster version at 4"),
        "{refused}"
    );
}

#[test_support::simulated]
async fn it_rises_only_when_every_member_answers_and_allows_it() {
    let mut cluster = Cluster::held(3, RaftConfig::default(), [(3, PREVIOUS)].into()).await;
    let client = cluster.client();
    client.leader().await.unwrap();
    sleep(LONG).await;
    assert_eq!(version_at(&client, 1).await, PREVIOUS, "one node holds it");
    // It may come back with the previous release.
    cluster.stop_node(3).await;
    sleep(LONG).await;
    assert_eq!(version_at(&client, 1).await, PREVIOUS, "one node is down");
    cluster.holds.clear();
    cluster.start_node(3).await;
    for id in 1..=3 {
        until_risen(&client, id).await;
    }
}

#[test_support::simulated]
async fn a_new_member_learns_it_from_a_snapshot_and_cannot_lower_it() {
    let raft = RaftConfig { snapshot_every: 20, keep_entries: 20, ..RaftConfig::default() };
    let mut cluster = Cluster::start(3, raft).await;
    let client = cluster.client();
    until_risen(&client, 1).await;
    register_many(&cluster, &client, 0..100).await;
    for id in 1..=3 {
        while client.node(&member(id).client).status(TIMEOUT).await.unwrap().first_log < 20 {
            sleep(Duration::from_millis(20)).await;
        }
    }
    cluster.holds.insert(4, PREVIOUS);
    cluster.grow(&client, 4).await;
    until_risen(&client, 4).await;
}
