//! Nodes with a wrong clock. Only the node itself is affected.

use std::time::Duration;

use veil_client::{Client, ClientError};
use veil_directory::{Refusal, question};
use veil_env::system_clock;
use veil_node::RaftConfig;
use veil_types::RequestId;
use veil_wire::{
    alarm::Alarm,
    client::{Answer, Asked, Consistency, Request, ServiceError, TransferError},
    connection::Connection,
    frame::Link,
};

use super::{
    harness::{
        Cluster, TIMEOUT, Writer, alarmed, join, key, leader, name, register, soon, steady, timed_out,
        until_risen,
    },
    photo,
};

const YEAR_MS: i64 = 365 * 24 * 3_600_000;

/// Waits until a node other than `id` leads.
async fn leader_but(client: &Client, id: u64) -> u64 {
    let mut leadership = client.leadership();
    let known = leadership.wait_for(|now| now.leader.as_ref().is_some_and(|leader| leader.id != id)).await;
    known.unwrap().leader.as_ref().unwrap().id
}

/// A request id from a client whose clock is ahead by this much.
fn request_at(client: &Client, ahead_ms: i64) -> RequestId {
    RequestId::new(system_clock()().saturating_add_signed(ahead_ms), client.request_id().0)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_whose_clock_goes_wrong_hands_over_and_nobody_notices() {
    for ahead_ms in [YEAR_MS, -YEAR_MS] {
        let mut cluster = Cluster::start(3, RaftConfig::default()).await;
        let client = cluster.client();
        let anna = join(&client, "anna").await;
        let writer = Writer::start(&client);
        let reading = tokio::spawn({
            let anna = anna.clone();
            async move {
                loop {
                    anna.list(name("anna"), None).deadline(soon()).await.unwrap();
                }
            }
        });
        let wrong = leader(&client).await;
        cluster.set_clock(wrong, ahead_ms);
        leader_but(&client, wrong).await;
        let message = alarmed(&client, &cluster, wrong, Some(Alarm::Clock)).await;
        let direction = if ahead_ms > 0 { "ahead of" } else { "behind" };
        let expected = format!("this node's clock is 365 days {direction} the clocks of nodes ");
        assert!(
            message.starts_with(&expected) || message.contains(&format!("364 days {direction}")),
            "{message}"
        );
        // The other nodes are unaffected, and so is the directory's clock.
        for id in (1..=3).filter(|id| *id != wrong) {
            alarmed(&client, &cluster, id, None).await;
        }
        // Nobody can transfer the leadership to it.
        loop {
            match client.operator().transfer_leadership(Some(wrong)).deadline(soon()).await {
                Err(ClientError::Transfer(TransferError::WrongClock { id, .. })) if id == wrong => break,
                // The leader did not know that clock yet and stepped back, and another node was elected.
                Err(ClientError::Transfer(TransferError::Elsewhere { .. })) => {}
                other => panic!("{other:?}"),
            }
        }
        let next = leader_but(&client, wrong).await;
        // Nor is it elected: of the two nodes that are left, the other one wins.
        let third = 6 - wrong - next;
        cluster.stop_node(next).await;
        assert_eq!(leader_but(&client, next).await, third);
        register(&client, "without-two", soon()).await.unwrap();
        cluster.start_node(next).await;
        // Requests through this node still work, and the session is valid.
        let seal = anna.seal(name("anna"), [].into(), photo()).deadline(soon()).await.unwrap();
        assert_eq!(anna.list(name("anna"), None).deadline(soon()).await.unwrap().lines[0].image, seal.image);

        cluster.set_clock(wrong, 0);
        alarmed(&client, &cluster, wrong, None).await;
        // The leader learns of it a little later than the node itself.
        loop {
            match client.operator().transfer_leadership(Some(wrong)).deadline(soon()).await {
                Err(ClientError::Transfer(TransferError::WrongClock { .. })) => {
                    tokio::time::sleep(Duration::from_millis(10)).await;
                }
                moved => break drop(moved.unwrap()),
            }
        }
        register(&client, "again-there", soon()).await.unwrap();
        assert!(!reading.is_finished(), "a read failed");
        reading.abort();
        writer.finish().await;
    }
}

#[test_support::simulated]
async fn a_follower_whose_clock_is_wrong_ends_no_session_and_does_not_become_the_leader() {
    let mut cluster = Cluster::start(3, RaftConfig::default()).await;
    let client = cluster.client();
    let anna = join(&client, "anna").await;
    let leads = leader(&client).await;
    let (wrong, right) = (leads % 3 + 1, (leads + 1) % 3 + 1);
    cluster.set_clock(wrong, YEAR_MS);
    // The node itself answers, or says that it does not know the leader.
    let address = &cluster.members[&wrong].client;
    let connection =
        Connection::<Asked, Answer>::open(&cluster.network, address, Link::Client, TIMEOUT).await;
    let connection = connection.unwrap();
    for _ in 0..20 {
        for consistency in [Consistency::Linearizable, Consistency::Stale] {
            let query = question::List { user: name("anna"), after: None }.into();
            let session = anna.session().cloned();
            let asked = Asked { session, request: Request::Read { query, consistency } };
            let answer = connection.call(&asked).await.unwrap();
            // On a busy machine, a majority may not confirm the read in time.
            let unsure = matches!(answer, Err(ServiceError::Unconfirmed(_) | ServiceError::NotLeader(_)));
            let expected = matches!(answer, Ok(_) | Err(ServiceError::Behind));
            assert!(
                expected || (unsure && consistency == Consistency::Linearizable),
                "{consistency:?}: {answer:?}"
            );
        }
    }
    // Clients that use this node are served as well.
    let there = Client::new(
        std::sync::Arc::new(cluster.network.clone()),
        vec![cluster.members[&wrong].client.clone()],
        1,
    );
    let there = there.unwrap().in_session(anna.session().unwrap().clone());
    for _ in 0..20 {
        there.list(name("anna"), None).deadline(soon()).await.unwrap();
        there.reading_stale().0.list(name("anna"), None).deadline(soon()).await.unwrap();
    }
    alarmed(&client, &cluster, wrong, Some(Alarm::Clock)).await;
    // A login with a challenge from this node succeeds.
    let token = there.draw_token();
    let session = veil_client::NewSession { token, device: "test".to_owned(), lifetime_ms: 3_600_000 };
    let credential = veil_client::Credential::Key(key("anna"));
    there.log_in(name("anna"), &credential, &session).deadline(soon()).await.unwrap();
    cluster.stop_node(leads).await;
    assert_eq!(leader_but(&client, leads).await, right);
    register(&client, "ben", soon()).await.unwrap();
    anna.list(name("anna"), None).deadline(soon()).await.unwrap();
}

#[test_support::simulated]
async fn a_client_whose_clock_is_wrong_is_told_so_at_once_and_nothing_is_logged() {
    let cluster = Cluster::start(3, steady()).await;
    let client = cluster.client();
    register(&client, "anna", soon()).await.unwrap();
    let leads = leader(&client).await;
    until_risen(&client, leads).await;
    let log = async || client.node(&cluster.members[&leads].client).status(TIMEOUT).await.unwrap().last_log;
    let before = log().await;
    for ahead_ms in [YEAR_MS, -YEAR_MS] {
        let request = request_at(&client, ahead_ms);
        let refused =
            client.register(name("ben"), key("ben").public(), None).request(request).deadline(soon()).await;
        let Err(ClientError::Refused(Refusal::RequestOutOfTime { off_ms, .. })) = refused else {
            panic!("{refused:?}")
        };
        assert!(off_ms.abs_diff(YEAR_MS as u64) < 60_000, "{off_ms}");
    }
    assert_eq!(log().await, before);
}

#[test_support::simulated]
async fn an_operator_sets_a_directory_right_that_is_a_year_ahead() {
    let mut cluster = Cluster::start(3, RaftConfig::default()).await;
    let client = cluster.client();
    let anna = join(&client, "anna").await;
    // If all clocks are wrong by the same amount, including the client's, nobody can tell.
    (1..=3).for_each(|id| cluster.set_clock(id, YEAR_MS));
    let ahead = request_at(&client, YEAR_MS);
    client.register(name("ben"), key("ben").public(), None).request(ahead).deadline(soon()).await.unwrap();
    (1..=3).for_each(|id| cluster.set_clock(id, 0));

    let leads = leader(&client).await;
    let message = alarmed(&client, &cluster, leads, Some(Alarm::DirectoryClock)).await;
    assert!(
        message.contains("days ahead of the nodes'") && message.contains("veil cluster set-clock"),
        "{message}"
    );
    let carl = client.request_id();
    let refused =
        client.register(name("carl"), key("carl").public(), None).request(carl).deadline(soon()).await;
    assert!(matches!(refused, Err(ClientError::Refused(Refusal::RequestOutOfTime { .. }))), "{refused:?}");
    // Only operators may do this.
    let session = anna.operator().set_clock().deadline(soon()).await;
    assert!(matches!(session, Err(ClientError::Refused(_))), "{session:?}");

    let (was_ms, clock_ms) = client.operator().set_clock().deadline(soon()).await.unwrap();
    assert!((was_ms - clock_ms).abs_diff(YEAR_MS as u64) < 60_000, "{was_ms}, {clock_ms}");
    client.register(name("carl"), key("carl").public(), None).request(carl).deadline(soon()).await.unwrap();
    for id in 1..=3 {
        alarmed(&client, &cluster, id, None).await;
    }
    // This also holds for a node that starts from its log or a snapshot.
    cluster.stop_node(leads).await;
    cluster.start_node(leads).await;
    register(&client, "dora", soon()).await.unwrap();
    let anna = super::harness::log_in(&client, "anna").await;
    anna.list(name("anna"), None).deadline(soon()).await.unwrap();
}

#[test_support::simulated]
async fn of_two_nodes_that_disagree_neither_is_believed_and_both_say_so() {
    let mut cluster = Cluster::start(2, RaftConfig::default()).await;
    let client = cluster.client();
    register(&client, "anna", soon()).await.unwrap();
    let wrong = leader(&client).await;
    cluster.set_clock(wrong, YEAR_MS);
    for id in 1..=2 {
        let message = alarmed(&client, &cluster, id, Some(Alarm::Clock)).await;
        assert!(message.contains("no majority says which one is wrong"), "{message}");
    }
    // It rejects changes from clients whose clock differs, and says why.
    let deadline = || tokio::time::Instant::now() + Duration::from_secs(1);
    let last = timed_out(async || register(&client, "ben", deadline()).await).await;
    assert!(last.contains("no majority of the nodes says which one is right"), "{last}");
    // The other node accepts them.
    client.operator().transfer_leadership(Some(3 - wrong)).deadline(soon()).await.unwrap();
    register(&client, "ben", soon()).await.unwrap();
}
