//! Online peers, when peers and leaders crash.

use std::time::Duration;

use veil_client::{Client, ClientError};
use veil_directory::{Refusal, SetKeepers};
use veil_node::RaftConfig;
use veil_types::ImageId;
use veil_wire::client::MAX_OFFERS;

use super::harness::{Cluster, join, leader, name, soon, steady, until_risen};

const PAUSE: Duration = Duration::from_millis(20);

/// The addresses of a user's peers, as another user sees them.
async fn addresses(of: &str, asked_by: &Client) -> Vec<String> {
    let (peers, _) = asked_by.locate(name(of)).deadline(soon()).await.unwrap();
    peers.into_iter().map(|peer| peer.address).collect()
}

async fn wait_until_at(of: &str, asked_by: &Client, expected: &[&str]) {
    let deadline = soon();
    loop {
        let found = addresses(of, asked_by).await;
        if found == expected {
            return;
        }
        assert!(tokio::time::Instant::now() < deadline, "{of} is at {found:?}, expected {expected:?}");
        tokio::time::sleep(PAUSE).await;
    }
}

#[test_support::simulated]
async fn peers_come_go_and_crash_and_the_log_does_not_grow() {
    let cluster = Cluster::start(3, steady()).await;
    let client = cluster.client();
    let (anna, ben) = (join(&client, "anna").await, join(&client, "ben").await);
    until_risen(&client, leader(&client).await).await;
    let address = &cluster.members[&leader(&client).await].client;
    let before = client.node(address).status(soon() - tokio::time::Instant::now()).await.unwrap().last_log;

    let online = anna.go_online("10.0.0.1:5000".to_owned(), vec![ImageId(7)]).deadline(soon()).await.unwrap();
    let (peers, _) = ben.online(None).deadline(soon()).await.unwrap();
    assert_eq!(peers.len(), 1);
    let peer = (peers[0].user.as_str(), peers[0].address.as_str(), &peers[0].offers[..]);
    // Ben has nothing to do with the image that she offers.
    assert_eq!(peer, ("anna", "10.0.0.1:5000", &[][..]));

    // Ben cannot change Anna's address.
    let bens = ben.go_online("10.0.0.2:6000".to_owned(), vec![]).deadline(soon()).await.unwrap();
    assert_eq!(addresses("anna", &ben).await, ["10.0.0.1:5000"]);
    let bad = ben.go_online("nowhere".to_owned(), vec![]).deadline(soon()).await.err().unwrap();
    assert!(matches!(bad, ClientError::Presence(_)), "{bad}");
    assert_eq!(client.online(None).deadline(soon()).await, Err(ClientError::Refused(Refusal::NoSession)));

    online.leave().deadline(soon()).await.unwrap();
    assert!(addresses("anna", &ben).await.is_empty());
    // A dropped peer sends nothing more, as if it had crashed.
    drop(bens);
    wait_until_at("ben", &anna, &[]).await;
    let after = client.node(address).status(soon() - tokio::time::Instant::now()).await.unwrap().last_log;
    assert_eq!(after, before, "presence was put into the log");
}

#[test_support::simulated]
async fn a_new_leader_is_told_who_is_online() {
    let mut cluster = Cluster::start(3, RaftConfig::default()).await;
    let client = cluster.client();
    let (anna, ben) = (join(&client, "anna").await, join(&client, "ben").await);
    let _online = anna.go_online("10.0.0.1:5000".to_owned(), vec![]).deadline(soon()).await.unwrap();
    let first = leader(&client).await;
    cluster.stop_node(first).await;
    wait_until_at("anna", &ben, &["10.0.0.1:5000"]).await;
    assert_ne!(leader(&client).await, first);
}

#[test_support::simulated]
async fn a_keeper_is_asked_for_images_beyond_those_that_it_can_announce() {
    let cluster = Cluster::start(3, steady()).await;
    let client = cluster.client();
    let anna = join(&client, "anna").await;
    let ben = join(&client, "ben").await;
    let carl = join(&client, "carl").await;
    anna.set_keepers(SetKeepers { user: name("anna"), keepers: vec![name("carl")] })
        .deadline(soon())
        .await
        .unwrap();
    let grants = std::collections::BTreeMap::from([(name("ben"), 1)]);
    let image = anna.seal(name("anna"), grants, super::photo()).deadline(soon()).await.unwrap().image;
    for (count, listed) in [(MAX_OFFERS - 1, 0), (MAX_OFFERS, 1)] {
        let others = (0..count as u128).map(ImageId).collect();
        let _online = carl.go_online("carl:1".to_owned(), others).deadline(soon()).await.unwrap();
        assert_eq!(ben.holders(image).deadline(soon()).await.unwrap().0.len(), listed);
    }
}
