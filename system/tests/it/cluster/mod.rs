//! Whole clusters inside one process, over in-memory pipes.

mod accepting;
mod attack;
mod backup;
mod bandwidth;
mod clocks;
mod coordinating;
mod damage;
mod distance;
mod harness;
mod idle_peers;
mod keys;
mod leading;
mod links;
mod membership;
mod presence;
mod quotas;
mod reads;
mod recovery;
mod replacement;
mod sealing;
mod secured;
mod sessions;
mod sharing;
mod silence;
mod snapshots;
mod suspicion;
mod versions;
mod wires;

use std::{collections::BTreeMap, time::Duration};

use tokio::time::Instant;
use veil_client::ClientError;
use veil_crypto::seal::SealedFile;
use veil_directory::{Refusal, SetGrant};
use veil_node::RaftConfig;

use self::harness::{Cluster, join, key, leader, name, register, register_many, soon};

/// A small real PNG.
fn photo() -> bytes::Bytes {
    let pixels = image::RgbImage::from_fn(64, 48, |x, y| image::Rgb([x as u8, y as u8, 99]));
    let mut file = std::io::Cursor::new(Vec::new());
    pixels.write_to(&mut file, image::ImageFormat::Png).unwrap();
    file.into_inner().into()
}

#[test_support::simulated]
async fn seal_list_view_grant_and_go_on_without_the_leader() {
    let mut cluster = Cluster::start(3, RaftConfig::default()).await;
    let client = cluster.client();
    let (anna, ben) = (join(&client, "anna").await, join(&client, "ben").await);
    let original = photo();
    let grants = BTreeMap::from([(name("ben"), 2)]);
    let request = client.request_id();
    let sealed = anna
        .seal(name("anna"), grants.clone(), original.clone())
        .request(request)
        .deadline(soon())
        .await
        .unwrap();

    // A retry returns the same image, and it opens with the recorded key.
    let again =
        anna.seal(name("anna"), grants, original.clone()).request(request).deadline(soon()).await.unwrap();
    assert_eq!(again.image, sealed.image);
    // Whichever node sealed it, and whichever keys were tried: the body is the recorded one.
    let body = |png: &[u8]| SealedFile::read(png).unwrap().block.unverified().body.unwrap();
    let on_record = anna.block(sealed.image).deadline(soon()).await.unwrap().unverified().body.unwrap();
    assert_eq!([body(&sealed.png), body(&again.png)], [on_record; 2]);

    let listed = ben.list(name("ben"), None).deadline(soon()).await.unwrap().lines;
    assert_eq!((listed.len(), listed[0].views_left), (1, Some(2)));

    let view = client.request_id();
    let opened = ben.open_view(name("ben"), sealed.image).request(view).deadline(soon()).await.unwrap();
    assert_eq!(opened.views_left, Some(1));
    for png in [&sealed.png, &again.png] {
        assert_eq!(SealedFile::read(png).unwrap().open(&opened.key).unwrap(), original);
    }

    let leader = leader(&client).await;
    cluster.stop_node(leader).await;

    // After the change of leader, the retry gets the first answer, and a new request uses the last view.
    let retried = ben.open_view(name("ben"), sealed.image).request(view).deadline(soon()).await.unwrap();
    assert_eq!(retried, opened);
    let last = ben.open_view(name("ben"), sealed.image).deadline(soon()).await.unwrap();
    assert_eq!(last.views_left, Some(0));
    let refused = ben.open_view(name("ben"), sealed.image).deadline(soon()).await;
    let used_up = Refusal::QuotaUsedUp { image: sealed.image, viewer: name("ben") };
    assert_eq!(refused, Err(ClientError::Refused(used_up)));

    let grant = SetGrant { owner: name("anna"), image: sealed.image, viewer: name("ben"), views: 7 };
    assert_eq!(anna.set_grant(grant).deadline(soon()).await.unwrap(), 7);
    assert_ne!(client.leadership().borrow().leader.as_ref().map(|member| member.id), Some(leader));
}

#[test_support::simulated]
async fn what_cannot_be_sealed_is_refused_with_the_reason() {
    let cluster = Cluster::start(1, RaftConfig::default()).await;
    let client = cluster.client();
    let anna = join(&client, "anna").await;
    let seal =
        |owner: &str, bytes: Vec<u8>| anna.seal(name(owner), BTreeMap::new(), bytes.into()).deadline(soon());
    let not_a_picture = seal("anna", b"GIF89a and so on".to_vec()).await.unwrap_err();
    assert!(matches!(not_a_picture, ClientError::BadOriginal(_)), "{not_a_picture:?}");
    let too_long = seal("anna", vec![0; (16 << 20) + 1]).await.unwrap_err();
    assert!(too_long.to_string().contains("16777216"), "{too_long}");
    let stranger = seal("zoe", photo().to_vec()).await.unwrap_err();
    let not_you = Refusal::NotYou { user: name("zoe"), you: name("anna") };
    assert_eq!(stranger, ClientError::Refused(not_you));
}

#[test_support::simulated]
async fn without_a_majority_nothing_is_acknowledged() {
    let mut cluster = Cluster::start(3, RaftConfig::default()).await;
    let client = cluster.client();
    register(&client, "anna", soon()).await.unwrap();
    cluster.stop_node(2).await;
    cluster.stop_node(3).await;
    let deadline = Instant::now() + Duration::from_millis(800);
    let lost = register(&client, "ben", deadline).await.unwrap_err();
    assert!(
        matches!(lost, ClientError::TimedOut { .. } | ClientError::OutcomeUnknown { .. }),
        "acknowledged or refused without a majority: {lost:?}"
    );
}

/// A node that was down catches up, from the log or from a snapshot.
async fn catch_up(snapshot_every: u64) -> u64 {
    let raft = RaftConfig { snapshot_every, keep_entries: snapshot_every, ..RaftConfig::default() };
    let mut cluster = Cluster::start(3, raft).await;
    let client = cluster.client();
    register_many(&cluster, &client, 0..20).await;
    let leader = leader(&client).await;
    let away = if leader == 3 { 2 } else { 3 };
    cluster.stop_node(away).await;
    let index = register_many(&cluster, &client, 20..200).await;
    cluster.start_node(away).await;
    cluster.wait_until_equal(&client, [leader, away], index).await;
    let address = &cluster.members[&away].client;
    let users = client.node(address).users(Duration::from_secs(5)).await.unwrap();
    assert_eq!(users.len(), 200);
    client.node(address).status(Duration::from_secs(5)).await.unwrap().snapshot
}

#[test_support::simulated]
async fn a_node_that_was_away_catches_up_from_the_log() {
    assert_eq!(catch_up(10_000).await, 0);
}

#[test_support::simulated]
async fn a_node_that_was_away_too_long_catches_up_from_a_snapshot() {
    // The node missed 180 entries, and at most 32 of them are left in the leader's log.
    assert!(catch_up(32).await > 20);
}

#[test_support::simulated]
async fn all_nodes_restart_from_their_folders_and_nothing_is_missing() {
    // Small values, so that the restart finds a snapshot, a purged log, and entries after the snapshot.
    let raft = RaftConfig { snapshot_every: 32, keep_entries: 32, ..RaftConfig::default() };
    let mut cluster = Cluster::start(3, raft).await;
    let client = cluster.client();
    let index = register_many(&cluster, &client, 0..100).await;
    let retried = client.request_id();
    client.register(name("zoe"), key("zoe").public(), None).request(retried).deadline(soon()).await.unwrap();
    for id in 1..=3 {
        cluster.stop_node(id).await;
    }
    for id in 1..=3 {
        cluster.start_node(id).await;
    }
    cluster.wait_until_equal(&client, [1, 2], index).await;
    cluster.wait_until_equal(&client, [2, 3], index).await;
    // The retry gets the first answer, not "already exists".
    client.register(name("zoe"), key("zoe").public(), None).request(retried).deadline(soon()).await.unwrap();
    let taken = register(&client, "user-7", soon()).await;
    assert_eq!(taken, Err(ClientError::Refused(Refusal::NameTaken { user: name("user-7") })));
}

#[test_support::simulated]
async fn a_leader_that_is_stopped_in_order_hands_over_first() {
    // Within this test, no node stands for election on its own.
    let raft = RaftConfig { lease: Duration::from_secs(600), ..RaftConfig::default() };
    let mut cluster = Cluster::start(3, raft).await;
    let client = cluster.client();
    register_many(&cluster, &client, 0..10).await;
    let first = leader(&client).await;
    cluster.stop_node(first).await;
    register_many(&cluster, &client, 10..20).await;
    let second = leader(&client).await;
    assert_ne!(first, second);
}
