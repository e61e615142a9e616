//! Adding and removing members.

use std::{sync::Arc, time::Duration};

use tokio::{task::JoinHandle, time::Instant};
use veil_client::{Client, ClientError};
use veil_consensus::{
    DiskId,
    raft::{ClusterAnswer, ClusterRequest, NodeIdentity},
};
use veil_directory::CLUSTER_VERSIONS;
use veil_election::balance::{PolicyName, TaskRecord};
use veil_env::network::Network;
use veil_node::RaftConfig;
use veil_types::{Member, UserName};
use veil_wire::{
    client::{AddressOf, Answer, Asked, MemberError, NodeStatus, NodeVersions, Reply, Request},
    connections::Connections,
    frame::Link,
    server::{Caller, Service, serve},
};

use super::{
    harness::{
        Cluster, TIMEOUT, Writer, join, leader, member, name, register, register_many, soon, steady, voters,
    },
    photo,
};

/// Checks that these nodes are equal and hold all acknowledged users.
async fn check_nothing_lost(cluster: &Cluster, client: &Client, ids: &[u64], acknowledged: &[UserName]) {
    let index = register_many(cluster, client, 0..1).await;
    for id in &ids[1..] {
        cluster.wait_until_equal(client, [ids[0], *id], index).await;
    }
    let users = client.node(&cluster.members[&ids[0]].client).users(TIMEOUT).await.unwrap();
    let lost: Vec<_> = acknowledged.iter().filter(|user| users.binary_search(user).is_err()).collect();
    assert!(lost.is_empty(), "acknowledged and lost: {lost:?}");
}

#[test_support::simulated]
async fn three_grow_to_five_and_shrink_to_three_under_writes() {
    let mut cluster = Cluster::start(3, RaftConfig { snapshot_every: 64, ..RaftConfig::default() }).await;
    let client = cluster.client();
    register_many(&cluster, &client, 100..300).await;
    let writer = Writer::start(&client);
    for id in [4, 5] {
        cluster.grow(&client, id).await;
    }
    assert_eq!(voters(&client).await, [1, 2, 3, 4, 5]);
    for id in [2, 3] {
        client.operator().remove_member(id).deadline(soon()).await.unwrap();
        cluster.stop_node(id).await;
    }
    assert_eq!(voters(&client).await, [1, 4, 5]);
    let acknowledged = writer.finish().await;
    check_nothing_lost(&cluster, &client, &[1, 4, 5], &acknowledged).await;
    // The new nodes have votes: each of them forms a majority with node 1.
    cluster.stop_node(5).await;
    register_many(&cluster, &client, 1..5).await;
}

#[test_support::simulated]
async fn a_learner_seals_and_is_not_needed_for_a_majority() {
    let mut cluster = Cluster::start(1, RaftConfig::default()).await;
    let client = cluster.client();
    let anna = join(&client, "anna").await;
    cluster.sealing.policy = PolicyName::RoundRobin;
    cluster.stop_node(1).await;
    cluster.start_node(1).await;
    cluster.start_node(2).await;
    for _ in 0..2 {
        client.operator().add_learner(member(2)).deadline(soon()).await.unwrap();
        let members = client.operator().members().deadline(soon()).await.unwrap();
        let roles: Vec<_> = members.iter().map(|role| (role.member.id, role.voter)).collect();
        assert_eq!(roles, [(1, true), (2, false)]);
    }
    // It gets tasks as soon as its load is known.
    let is_at_learner = |task: &TaskRecord| task.worker == 2;
    while !client.operator().tasks().deadline(soon()).await.unwrap().iter().any(is_at_learner) {
        anna.seal(name("anna"), Default::default(), photo()).deadline(soon()).await.unwrap();
    }
    cluster.stop_node(2).await;
    register_many(&cluster, &client, 0..5).await;
    cluster.start_node(2).await;
    client.operator().add_member(member(2)).deadline(soon()).await.unwrap();
    assert_eq!(voters(&client).await, [1, 2]);
}

#[test_support::simulated]
async fn leaders_are_removed_under_writes_and_disturb_nobody_afterwards() {
    // A long lease, for busy machines.
    let raft = RaftConfig { lease: Duration::from_millis(500), ..RaftConfig::default() };
    let mut cluster = Cluster::start(3, raft).await;
    let client = cluster.client();
    cluster.grow(&client, 4).await;
    let writer = Writer::start(&client);
    let mut left = vec![1, 2, 3, 4];
    for _ in 0..2 {
        let removed = leader(&client).await;
        client.operator().remove_member(removed).deadline(soon()).await.unwrap();
        left.retain(|id| *id != removed);
        assert_eq!(voters(&client).await, left);
        assert_ne!(leader(&client).await, removed);
    }
    // The removed nodes still run, long enough for a few elections if they stood for any.
    let term = client.leadership().borrow().term;
    tokio::time::sleep(Duration::from_secs(4)).await;
    assert_eq!(client.leadership().borrow().term, term);
    let acknowledged = writer.finish().await;
    check_nothing_lost(&cluster, &client, &left, &acknowledged).await;
}

#[test_support::simulated]
async fn the_last_member_stays() {
    let cluster = Cluster::start(3, RaftConfig::default()).await;
    let client = cluster.client();
    for id in [3, 1] {
        client.operator().remove_member(id).deadline(soon()).await.unwrap();
    }
    assert_eq!(voters(&client).await, [2]);
    let refused = client.operator().remove_member(2).deadline(soon()).await;
    assert_eq!(refused, Err(ClientError::Membership(MemberError::Last { id: 2 })));
    register_many(&cluster, &client, 0..5).await;
}

#[test_support::simulated]
async fn what_is_so_already_is_done_and_what_makes_no_sense_is_refused() {
    let mut cluster = Cluster::start(1, RaftConfig::default()).await;
    let client = cluster.client();
    for id in [2, 3] {
        cluster.grow(&client, id).await;
    }
    client.operator().add_member(member(2)).deadline(soon()).await.unwrap();
    client.operator().remove_member(7).deadline(soon()).await.unwrap();

    // Nothing listens at the other address.
    let elsewhere = "elsewhere:1".to_owned();
    for moved in [
        Member { client: elsewhere.clone(), ..member(2) },
        Member { cluster: elsewhere.clone(), ..member(2) },
        Member { client: elsewhere, ..member(3) },
    ] {
        let known = member(moved.id);
        let refused = client.operator().add_member(moved).deadline(soon()).await;
        assert_eq!(refused, Err(ClientError::Membership(MemberError::OtherAddress { known })));
    }

    let mistaken = Member { id: 4, ..member(2) };
    let refused = client.operator().add_member(mistaken).deadline(soon()).await;
    let (side, value, of) = (AddressOf::Clients, "n2:client".to_owned(), AddressOf::Clients);
    let taken = MemberError::AddressTaken { side, value, node: 2, of };
    assert_eq!(refused, Err(ClientError::Membership(taken)));

    // A member that is down remains a member.
    cluster.stop_node(3).await;
    client.operator().add_member(member(3)).deadline(soon()).await.unwrap();
    assert_eq!(voters(&client).await, [1, 2, 3]);
}

#[test_support::simulated]
async fn an_address_at_which_the_node_is_not_is_refused_before_anything_changes() {
    let mut cluster = Cluster::start(3, steady()).await;
    let client = cluster.client();
    register_many(&cluster, &client, 0..3).await;
    for id in [4, 5] {
        cluster.start_node(id).await;
    }
    // The leader waits for four fifths of this time. The rest must be enough for its answer to arrive.
    let soon = || Instant::now() + Duration::from_secs(10);
    let add = async |at: (&str, &str)| {
        let member = Member { id: 4, client: at.0.to_owned(), cluster: at.1.to_owned() };
        let refused = client.operator().add_member(member).deadline(soon()).await.unwrap_err();
        assert_eq!(voters(&client).await, [1, 2, 3], "{refused}");
        refused.to_string()
    };
    for (at, message) in [
        (
            ("n3:client", "n4:cluster"),
            "the address for clients, n3:client, is already that of node 3 for clients",
        ),
        (
            ("n4:client", "n3:cluster"),
            "the address for nodes, n3:cluster, is already that of node 3 for nodes",
        ),
        (
            ("n3:cluster", "n4:cluster"),
            "the address for clients, n3:cluster, is already that of node 3 for nodes",
        ),
        (
            ("n4:client", "n4:client"),
            "the address for nodes, n4:client, is invalid: it is also the address for clients",
        ),
        (
            ("n5:client", "n4:cluster"),
            "the address for clients, n5:client, does not belong to node 4: node 5 answers there",
        ),
        (
            ("n4:client", "n5:cluster"),
            "the address for nodes, n5:cluster, does not belong to node 4: node 5 answers there",
        ),
        // Both are wrong, and either may be found first.
        (("n4:cluster", "n5:cluster"), "does not belong to node 4: "),
        (
            ("n4:cluster", "n6:cluster"),
            "the address for clients, n4:cluster, does not belong to node 4: that address is for nodes",
        ),
        (
            ("n4:client", "n5:client"),
            "the address for nodes, n5:client, does not belong to node 4: that address is for clients",
        ),
        (("n6:client", "n4:cluster"), "nothing answers at that client address"),
        (("n4:client", "n6:cluster"), "nothing answers at that cluster address"),
    ] {
        let refused = add(at).await;
        assert!(refused.contains(message), "{at:?}: {refused}");
    }
    client.operator().add_member(member(4)).deadline(soon()).await.unwrap();
    assert_eq!(voters(&client).await, [1, 2, 3, 4]);
}

/// Another process with the same node id.
#[test_support::simulated]
async fn both_addresses_have_to_be_those_of_one_process() {
    let mut cluster = Cluster::start(1, RaftConfig::default()).await;
    let client = cluster.client();
    cluster.start_node(4).await;
    let other = OnlyStatus::of(4, &client).await;
    let elsewhere = cluster.network.listen("elsewhere:client").await.unwrap();
    let elsewhere = tokio::spawn(serve(elsewhere, Link::Client, Arc::new(other), Connections::default()));
    let mixed = Member { client: "elsewhere:client".to_owned(), ..member(4) };
    let refused = client.operator().add_member(mixed).deadline(soon()).await.unwrap_err().to_string();
    assert!(
        refused.contains("it is not the same node as the node 4 that answers at n4:cluster"),
        "{refused}"
    );
    assert_eq!(voters(&client).await, [1]);
    elsewhere.abort();
}

/// A node that answers nothing but clients' requests for its status.
struct OnlyStatus(NodeStatus);

impl OnlyStatus {
    /// The status of node `id`, with the disk that [`OnlyPolite`] reports.
    async fn of(id: u64, client: &Client) -> Self {
        let status = client.node(&member(1).client).status(TIMEOUT).await.unwrap();
        Self(NodeStatus { node: id, disk: DiskId::new(1, 2).to_string(), ..status })
    }
}

impl Service for OnlyStatus {
    type Request = Asked;
    type Answer = Answer;

    async fn answer(self: Arc<Self>, _caller: Caller, asked: Asked) -> Answer {
        match asked.request {
            Request::Status => Ok(Reply::Status(Box::new(self.0.clone()))),
            Request::Versions => {
                Ok(Reply::Versions(NodeVersions { cluster: 1, supported: CLUSTER_VERSIONS, held_at: None }))
            }
            _ => std::future::pending().await,
        }
    }
}

/// A node that answers other nodes with its identity, and nothing else.
struct OnlyPolite(u64);

impl OnlyPolite {
    /// Serves at both addresses of node `id`.
    async fn begin(id: u64, cluster: &Cluster, client: &Client) -> [JoinHandle<()>; 2] {
        let nodes = cluster.network.listen(&member(id).cluster).await.unwrap();
        let clients = cluster.network.listen(&member(id).client).await.unwrap();
        let status = OnlyStatus::of(id, client).await;
        [
            tokio::spawn(serve(nodes, Link::Cluster, Arc::new(Self(id)), Connections::default())),
            tokio::spawn(serve(clients, Link::Client, Arc::new(status), Connections::default())),
        ]
    }
}

impl Service for OnlyPolite {
    type Request = ClusterRequest;
    type Answer = ClusterAnswer;

    async fn answer(self: Arc<Self>, _caller: Caller, request: ClusterRequest) -> ClusterAnswer {
        match request {
            ClusterRequest::Greet => ClusterAnswer::Identity(NodeIdentity {
                node: self.0,
                disk: DiskId::new(1, 2),
                run: DiskId::new(3, 4),
                empty: true,
                held: None,
            }),
            _ => std::future::pending().await,
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_does_not_catch_up_is_no_member_and_the_others_go_on() {
    let cluster = Cluster::start(3, steady()).await;
    let client = cluster.client();
    register_many(&cluster, &client, 0..5).await;
    let polite = OnlyPolite::begin(5, &cluster, &client).await;
    // Nothing listens at node 4's address. Node 5 listens, but accepts no entries.
    let writer = Writer::start(&client);
    for id in [4, 5] {
        let began = Instant::now();
        let refused = client
            .operator()
            .add_member(member(id))
            .deadline(began + Duration::from_secs(10))
            .await
            .unwrap_err();
        let not_caught_up = matches!(refused, ClientError::Membership(MemberError::NotCaughtUp { id: found, .. }) if found == id);
        assert!(not_caught_up, "{refused:?}");
        assert!(began.elapsed() < Duration::from_secs(12), "took {:?}", began.elapsed());
        assert_eq!(voters(&client).await, [1, 2, 3]);
    }
    writer.finish().await;
    polite.iter().for_each(JoinHandle::abort);
}

#[test_support::simulated]
async fn a_client_follows_to_members_that_it_was_not_told_of() {
    let mut cluster = Cluster::start(1, RaftConfig::default()).await;
    let client = cluster.client();
    for id in [2, 3, 4] {
        cluster.grow(&client, id).await;
    }
    client.operator().remove_member(1).deadline(soon()).await.unwrap();
    cluster.stop_node(1).await;
    // The only address that the client was given is gone. Next, the leader that it knows is gone too, without
    // a transfer, so nobody tells the client who leads now.
    assert_eq!(voters(&client).await, [2, 3, 4]);
    let gone = leader(&client).await;
    cluster.crash_node(gone);
    register(&client, "zoe", soon()).await.unwrap();
    assert_ne!(leader(&client).await, gone);
}

#[test_support::simulated]
async fn the_next_leader_goes_on_with_what_the_last_one_began() {
    let mut cluster = Cluster::start(3, RaftConfig::default()).await;
    let client = cluster.client();
    let polite = OnlyPolite::begin(4, &cluster, &client).await;
    let adding = tokio::spawn({
        let client = client.clone();
        async move {
            client.operator().add_member(member(4)).deadline(Instant::now() + Duration::from_secs(15)).await
        }
    });
    while client.operator().members().deadline(soon()).await.unwrap().iter().all(|role| role.voter) {
        tokio::task::yield_now().await;
    }
    cluster.crash_node(leader(&client).await);
    // The refusal of the second node does not tell what the first one did with the request.
    let refused = adding.await.unwrap().unwrap_err();
    let not_caught_up =
        |last: &str| last.starts_with("node 4 has not caught up") && last.contains("is not a member");
    assert!(
        matches!(&refused, ClientError::OutcomeUnknown { last, .. } if not_caught_up(last)),
        "{refused:?}"
    );
    assert_eq!(voters(&client).await, [1, 2, 3]);
    polite.iter().for_each(JoinHandle::abort);
}
