//! Seals while the coordinator dies, whichever way it is elected.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use tokio::time::Instant;
use veil_client::{Client, ClientError};
use veil_consensus::raft::{ClusterAnswer, ClusterRequest};
use veil_crypto::seal::SealedFile;
use veil_directory::Refusal;
use veil_election::{
    CoordinatorAnswer, CoordinatorRequest, Detection, Epoch, Strategy,
    balance::{TaskAnswer, TaskRecord, TaskRequest, TaskState},
};
use veil_env::network::Pipes;
use veil_node::{CoordinatorConfig, RaftConfig};
use veil_types::{ImageId, RequestId};
use veil_wire::{
    client::{Answer, Asked, NewImage, Reply, Request},
    frame::Link,
    links::Links,
};

use super::{
    harness::{Cluster, TIMEOUT, join, leader, name, soon},
    photo,
};

async fn seal(anna: &Client) -> ImageId {
    anna.seal(name("anna"), BTreeMap::new(), photo()).deadline(soon()).await.unwrap().image
}

/// Seals until the coordinator knows that the client has a result.
async fn seal_until_acknowledged(client: &Client, anna: &Client) {
    let mut sealed = BTreeSet::new();
    loop {
        sealed.insert(seal(anna).await);
        let tasks = client.operator().tasks().deadline(soon()).await.unwrap();
        let is_done =
            |task: &TaskRecord| task.state == TaskState::Acknowledged && sealed.contains(&task.image);
        if tasks.iter().any(is_done) {
            return;
        }
    }
}

/// Waits until a node of the cluster coordinates in a later epoch.
async fn elected_after(cluster: &Cluster, before: Option<Epoch>) -> Epoch {
    loop {
        let known = cluster.nodes.values().map(|node| node.coordination());
        let own = known.filter(|coordination| coordination.is_own).filter_map(|own| own.epoch);
        if let Some(epoch) = own.max().filter(|epoch| Some(*epoch) > before) {
            return epoch;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// Short timeouts, so that the tests are quick.
fn brisk(strategy: Strategy) -> CoordinatorConfig {
    let [heartbeat, answer_timeout, failure_timeout] = [50, 200, 500].map(Duration::from_millis);
    CoordinatorConfig { heartbeat, failure_timeout, answer_timeout, ..CoordinatorConfig::of(strategy) }
}

async fn seals_go_on_without_the_coordinator(config: CoordinatorConfig) {
    let mut cluster = Cluster::coordinated(3, config).await;
    let client = cluster.client();
    let anna = join(&client, "anna").await;
    seal_until_acknowledged(&client, &anna).await;
    let first = elected_after(&cluster, None).await;
    cluster.crash_node(first.node);
    seal_until_acknowledged(&client, &anna).await;
    let second = elected_after(&cluster, Some(first)).await;
    assert_ne!(first.node, second.node);
    let known = client.node(&cluster.members[&second.node].client).coordinator(TIMEOUT).await.unwrap();
    assert!(known >= Some(second), "{known:?}");
}

#[test_support::simulated]
async fn seals_go_on_without_the_coordinator_of_raft() {
    seals_go_on_without_the_coordinator(brisk(Strategy::Raft)).await;
}

#[test_support::simulated]
async fn seals_go_on_without_the_coordinator_of_load_bully() {
    seals_go_on_without_the_coordinator(brisk(Strategy::LoadBully)).await;
}

#[test_support::simulated]
async fn seals_go_on_without_the_coordinator_of_next_in_line() {
    seals_go_on_without_the_coordinator(brisk(Strategy::NextInLine)).await;
}

#[test_support::simulated]
async fn a_coordinator_whose_process_has_ended_is_replaced_before_its_heartbeats_are_missed() {
    // Within this test, nobody misses a heartbeat.
    let failure_timeout = Duration::from_secs(600);
    for strategy in [Strategy::LoadBully, Strategy::NextInLine] {
        let config = CoordinatorConfig { detect: Detection::Suspicion, failure_timeout, ..brisk(strategy) };
        seals_go_on_without_the_coordinator(config).await;
    }
}

#[test_support::simulated]
async fn a_coordinator_that_hears_nobody_is_replaced_although_it_is_heard() {
    for strategy in [Strategy::LoadBully, Strategy::NextInLine] {
        let cluster = Cluster::coordinated(3, brisk(strategy)).await;
        let client = cluster.client();
        let anna = join(&client, "anna").await;
        seal(&anna).await;
        let first = elected_after(&cluster, None).await;
        cluster.wires.deafen(first.node);
        // It may still win an election before it notices that it is cut off.
        let mut last = first;
        while last.node == first.node {
            last = elected_after(&cluster, Some(last)).await;
        }
        seal(&anna).await;
    }
}

#[test_support::simulated]
async fn whoever_wins_an_election_knows_what_it_has_sent_with_every_strategy() {
    for strategy in Strategy::ALL {
        let mut cluster = Cluster::coordinated(3, brisk(strategy)).await;
        let client = cluster.client();
        join(&client, "anna").await;
        let first = elected_after(&cluster, None).await;
        cluster.crash_node(first.node);
        let second = elected_after(&cluster, Some(first)).await;
        let winner = &cluster.members[&second.node].client;
        loop {
            let cost = client.node(winner).election_cost(TIMEOUT).await.unwrap();
            // At least one message to each of the others, and none is empty.
            if cost.won > 0 && cost.messages >= 2 && cost.bytes > cost.messages {
                break;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
}

/// Most of these tasks end soon, because workers refuse what is no picture.
#[test_support::simulated]
async fn after_thousands_of_tasks_and_the_death_of_two_workers_no_task_is_left() {
    const CLIENTS: usize = 32;
    const TASKS: usize = 100;
    // A long lease, for busy machines.
    let raft = RaftConfig { lease: Duration::from_millis(500), ..RaftConfig::default() };
    let mut cluster = Cluster::start(5, raft).await;
    let client = cluster.client();
    let anna = join(&client, "anna").await;
    let ended = Arc::new(AtomicUsize::new(0));
    let sealing: Vec<_> = (0..CLIENTS)
        .map(|_| {
            let (anna, ended) = (anna.clone(), ended.clone());
            tokio::spawn(async move {
                for task in 0..TASKS {
                    if task % 25 == 0 {
                        seal(&anna).await;
                    } else {
                        let no_picture = Bytes::from_static(b"GIF89a");
                        let refused = anna.seal(name("anna"), BTreeMap::new(), no_picture).deadline(soon());
                        assert!(refused.await.is_err());
                    }
                    ended.fetch_add(1, Ordering::Relaxed);
                }
            })
        })
        .collect();
    for third in [1, 2] {
        while ended.load(Ordering::Relaxed) < third * CLIENTS * TASKS / 3
            && sealing.iter().any(|client| !client.is_finished())
        {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        let leading = leader(&client).await;
        let worker = cluster.nodes.keys().copied().find(|id| *id != leading).unwrap();
        cluster.crash_node(worker);
    }
    for client in sealing {
        client.await.unwrap();
    }
    // The last acknowledgements may still be on their way.
    loop {
        let tasks = client.operator().tasks().deadline(soon()).await.unwrap();
        if tasks.iter().all(|task| task.state != TaskState::Assigned) {
            break;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// Cuts off the coordinator until another node coordinates as well. Returns both epochs, the earlier one first.
async fn split(cluster: &Cluster) -> [Epoch; 2] {
    loop {
        let first = elected_after(cluster, None).await;
        cluster.wires.cut_off(first.node);
        let second = elected_after(cluster, Some(first)).await;
        // It may have had a successor before it was cut off.
        if first.node != second.node && cluster.nodes[&first.node].coordination().is_own {
            return [first, second];
        }
        cluster.wires.heal(first.node);
    }
}

/// The worker that this coordinator assigns to a task when the leader asks it.
async fn assigned_by(cluster: &Cluster, coordinator: u64, task: RequestId) -> u64 {
    let network = Arc::new(cluster.network.clone());
    let links = Links::<ClusterRequest, ClusterAnswer>::new(network, Link::Cluster, 1);
    let assign = TaskRequest::Assign { task: Some(task), avoid: Vec::new() };
    let assign = ClusterRequest::Coordinate(CoordinatorRequest::Task(assign));
    match links.ask(&cluster.members[&coordinator].cluster, &assign, TIMEOUT).await {
        Ok(ClusterAnswer::Coordinated(CoordinatorAnswer::Task(TaskAnswer::Worker { node }))) => node,
        other => panic!("node {coordinator} assigns nothing: {other:?}"),
    }
}

/// Has the node at this address seal an image, and returns the sealed file.
async fn sealed_at(network: Pipes, address: String, seal: Asked) -> Bytes {
    let links = Links::<Asked, Answer>::new(Arc::new(network), Link::Client, 1);
    let deadline = soon();
    loop {
        match links.ask(&address, &seal, Duration::from_secs(15)).await {
            Ok(Ok(Reply::Sealed { png, .. })) => return png,
            other => assert!(Instant::now() < deadline, "{address} does not seal: {other:?}"),
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

#[test_support::simulated]
async fn two_coordinators_in_a_partition_cost_duplicate_work_and_the_result_is_the_same() {
    let cluster = Cluster::coordinated(3, brisk(Strategy::LoadBully)).await;
    let client = cluster.client();
    let (anna, ben) = (join(&client, "anna").await, join(&client, "ben").await);
    // Every node must know the session: one of them hears nothing more.
    let leading = leader(&client).await;
    let applied = client.node(&cluster.members[&leading].client).status(TIMEOUT).await.unwrap().applied;
    for id in cluster.nodes.keys() {
        cluster.wait_until_equal(&client, [leading, *id], applied).await;
    }

    let [first, second] = split(&cluster).await;
    let request = client.request_id();
    let workers =
        [assigned_by(&cluster, first.node, request).await, assigned_by(&cluster, second.node, request).await];
    // The others do not get the orders of the coordinator that is cut off, so it does the task itself.
    assert!(workers[0] == first.node && workers[1] != first.node, "{workers:?}");

    let image = NewImage { grants: BTreeMap::from([(name("ben"), 1)]), ..NewImage::of(name("anna")) };
    let seal = Asked {
        session: anna.session().cloned(),
        request: Request::Seal { request, image, original: photo(), time_left_ms: u64::MAX },
    };
    let [apart, among_others] = workers.map(|worker| {
        let address = cluster.members[&worker].client.clone();
        tokio::spawn(sealed_at(cluster.network.clone(), address, seal.clone()))
    });
    let among_others = among_others.await.unwrap();
    cluster.wires.heal(first.node);
    let files = [apart.await.unwrap(), among_others].map(|png| SealedFile::read(&png).unwrap());

    // There is one image with one view, and both files hold it.
    assert_eq!(ben.list(name("ben"), None).deadline(soon()).await.unwrap().lines.len(), 1);
    let key = ben.open_view(name("ben"), ImageId(request.0)).deadline(soon()).await.unwrap().key;
    for file in files {
        assert_eq!(file.open(&key).unwrap(), photo());
    }
    let again = ben.open_view(name("ben"), ImageId(request.0)).deadline(soon()).await;
    assert!(matches!(again, Err(ClientError::Refused(Refusal::QuotaUsedUp { .. }))), "{again:?}");
    // Only the later coordinator is left.
    while cluster.nodes.values().filter(|node| node.coordination().is_own).count() != 1 {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    assert!(elected_after(&cluster, Some(first)).await >= second);
}
