//! Linearizable reads from every node.

use std::time::Duration;

use tokio::time::Instant;
use veil_directory::{Query, question};
use veil_node::RaftConfig;
use veil_types::UserName;
use veil_wire::{
    client::{Answer, Asked, Consistency, Reply, Request, ServiceError},
    connection::Connection,
    frame::Link,
};

use super::harness::{Cluster, TIMEOUT, join, leader, name, register, soon};

/// A connection to one node.
struct Asking(Connection<Asked, Answer>);

impl Asking {
    async fn of(cluster: &Cluster, id: u64) -> Self {
        let address = &cluster.members[&id].client;
        Self(Connection::open(&cluster.network, address, Link::Client, TIMEOUT).await.unwrap())
    }

    async fn read(&self, query: Query) -> Answer {
        let request = Request::Read { query, consistency: Consistency::Linearizable };
        self.0.call(&Asked::unauthenticated(request)).await.unwrap()
    }

    /// What the node holds, and its maximum age in milliseconds. The age is unknown right after the node has
    /// ceased to lead.
    async fn stale_users(&self) -> (Vec<UserName>, u64) {
        let request =
            Request::Read { query: question::Users { after: None }.into(), consistency: Consistency::Stale };
        match self.0.call(&Asked::unauthenticated(request)).await.unwrap().unwrap() {
            Reply::Stale { age_ms, reply } => match *reply {
                Reply::Users(users) => (users, age_ms.unwrap_or(u64::MAX)),
                other => panic!("{other:?}"),
            },
            other => panic!("{other:?}"),
        }
    }

    async fn users(&self) -> Result<Vec<UserName>, ServiceError> {
        match self.read(question::Users { after: None }.into()).await? {
            Reply::Users(users) => Ok(users),
            other => panic!("{other:?}"),
        }
    }

    /// Repeats a linearizable read until it succeeds: on a busy machine, an election may interfere.
    async fn confirmed_users(&self) -> Vec<UserName> {
        loop {
            match self.users().await {
                Ok(users) => return users,
                Err(ServiceError::Unconfirmed(_) | ServiceError::NotLeader(_)) => {}
                Err(error) => panic!("{error}"),
            }
        }
    }
}

fn others(cluster: &Cluster, id: u64) -> Vec<u64> {
    cluster.nodes.keys().copied().filter(|node| *node != id).collect()
}

#[test_support::simulated]
async fn what_the_leader_has_acknowledged_every_node_reads_at_once() {
    let cluster = Cluster::start(3, RaftConfig::default()).await;
    let client = cluster.client();
    register(&client, "first", soon()).await.unwrap();
    let leader = leader(&client).await;
    let mut nodes = Vec::new();
    for id in others(&cluster, leader) {
        nodes.push(Asking::of(&cluster, id).await);
    }
    for number in 0..100 {
        let user = format!("user-{number}");
        register(&client, &user, soon()).await.unwrap();
        for node in &nodes {
            let users = node.confirmed_users().await;
            assert!(users.contains(&name(&user)), "{user} is missing");
        }
    }
}

#[test_support::simulated]
async fn a_follower_that_lags_waits_until_it_can_tell() {
    let cluster = Cluster::start(3, RaftConfig::default()).await;
    let client = cluster.client();
    register(&client, "first", soon()).await.unwrap();
    let slow = others(&cluster, leader(&client).await)[0];
    let node = Asking::of(&cluster, slow).await;
    cluster.wires.cut_off(slow);
    register(&client, "anna", soon()).await.unwrap();
    let reading = tokio::spawn(async move {
        // The first attempts may fail, because a follower gives up or calls an election.
        node.confirmed_users().await
    });
    // Enough time for a wrong answer.
    tokio::time::sleep(Duration::from_millis(50)).await;
    assert!(!reading.is_finished(), "a node that is cut off has answered");
    cluster.wires.heal(slow);
    assert!(reading.await.unwrap().contains(&name("anna")));
}

#[test_support::simulated]
async fn a_node_that_is_cut_off_does_not_answer_from_what_it_has() {
    let cluster = Cluster::start(3, RaftConfig::default()).await;
    let client = cluster.client();
    register(&client, "first", soon()).await.unwrap();
    let old = leader(&client).await;
    for id in [old, others(&cluster, old)[0]] {
        let node = Asking::of(&cluster, id).await;
        assert!(node.confirmed_users().await.contains(&name("first")));
        cluster.wires.cut_off(id);
        // A node that is not cut off leads.
        register(&client, &format!("without-{id}"), soon()).await.unwrap();
        for _ in 0..3 {
            let refused = node.users().await;
            assert!(
                matches!(refused, Err(ServiceError::Unconfirmed(_) | ServiceError::NotLeader(_))),
                "{refused:?}"
            );
        }
        cluster.wires.heal(id);
        loop {
            if let Ok(users) = node.users().await {
                assert!(users.contains(&name(&format!("without-{id}"))), "{users:?}");
                break;
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stale_reads_are_answered_by_whoever_is_cut_off_and_tell_their_age() {
    let cluster = Cluster::start(3, RaftConfig::default()).await;
    let client = cluster.client();
    register(&client, "first", soon()).await.unwrap();
    let old = leader(&client).await;
    for id in [others(&cluster, old)[0], old] {
        let node = Asking::of(&cluster, id).await;
        // The read is linearizable, so the node holds the user, and its data is no older than a heartbeat.
        assert!(node.confirmed_users().await.contains(&name("first")));
        while node.stale_users().await.1 > 1_000 {}
        cluster.wires.cut_off(id);
        register(&client, &format!("without-{id}"), soon()).await.unwrap();
        // The user is acknowledged, but the node does not know it: its data must be older than that.
        let acknowledged = Instant::now();
        loop {
            let since = acknowledged.elapsed().as_millis();
            let (users, age_ms) = node.stale_users().await;
            assert!(users.contains(&name("first")) && !users.contains(&name(&format!("without-{id}"))));
            assert!(u128::from(age_ms) >= since, "{age_ms} ms, {since} ms after what is missing");
            if age_ms >= 1_500 {
                break;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        cluster.wires.heal(id);
        loop {
            let (users, age_ms) = node.stale_users().await;
            if age_ms < 1_000 {
                assert!(users.contains(&name(&format!("without-{id}"))), "{age_ms} ms old: {users:?}");
                break;
            }
        }
    }
}

#[test_support::simulated]
async fn what_a_user_reads_stale_comes_from_one_node_that_lives() {
    let mut cluster = Cluster::start(3, RaftConfig::default()).await;
    let client = cluster.client();
    let anna = join(&client, "anna").await;
    let old = leader(&client).await;
    // All nodes know the session.
    for id in others(&cluster, old) {
        Asking::of(&cluster, id).await.confirmed_users().await;
        // Wait for it to end: a crashed node in this process may still answer once.
        cluster.stop_node(id).await;
    }
    // A leader that has just stepped down, because it lost its majority, does not know the age of its data.
    let (reading, _) = anna.reading_stale();
    assert_eq!(reading.list(name("anna"), None).deadline(soon()).await.unwrap().lines, []);
    let deadline = Instant::now() + Duration::from_millis(300);
    assert!(anna.list(name("anna"), None).deadline(deadline).await.is_err(), "without a majority");
}

#[test_support::simulated]
async fn a_deposed_leader_refuses_nothing_because_of_what_it_has_missed() {
    let cluster = Cluster::start(3, RaftConfig::default()).await;
    let client = cluster.client();
    register(&client, "first", soon()).await.unwrap();
    let old = leader(&client).await;
    let node = Asking::of(&cluster, old).await;
    cluster.wires.cut_off(old);
    let token = client.draw_token();
    let read =
        Request::Read { query: question::Users { after: None }.into(), consistency: Consistency::Stale };
    // The next leader may have opened this session.
    let answer = node.0.call(&Asked { session: Some(token), request: read }).await.unwrap();
    assert_eq!(answer, Err(ServiceError::Behind));
    let in_use = cluster.keys.ring().numbers().next().unwrap();
    let check = Asked::unauthenticated(Request::CheckKeys { in_use, keys: Vec::new() });
    let answer = node.0.call(&check).await.unwrap();
    assert!(matches!(answer, Err(ServiceError::NotLeader(_) | ServiceError::Unconfirmed(_))), "{answer:?}");
}

#[test]
#[cfg(debug_assertions)]
fn planted_bugs_are_found() {
    use veil_types::mutant::{Mutant, assert_found_by};
    assert_found_by(Mutant::DeposedRefusal, a_deposed_leader_refuses_nothing_because_of_what_it_has_missed);
    assert_found_by(
        Mutant::UnconfirmedKeyCheck,
        a_deposed_leader_refuses_nothing_because_of_what_it_has_missed,
    );
}
