//! Cluster keys: how they are reported and replaced.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use veil_client::{Client, ClientError, Keys};
use veil_crypto::{
    identity::{ClusterKeys, SessionToken},
    seal::SealedFile,
};
use veil_directory::{DumpCursor, EndSession, Record, Refusal, Restore};
use veil_env::Entropy;
use veil_node::{NodeError, RaftConfig};
use veil_types::ImageId;
use veil_wire::{
    alarm::Alarm,
    client::{Answer, Asked, Reply, Request, RewrapError, ServiceError},
    frame::Link,
    links::Links,
};

use super::{
    harness::{Cluster, TIMEOUT, alarmed, join, leader, log_in, name, soon, timed_out, until_risen},
    photo,
};

/// Asks one node for the keys that it shows to this session.
async fn keys_of(cluster: &Cluster, id: u64, session: &SessionToken) -> Answer {
    let links = Links::<Asked, Answer>::new(Arc::new(cluster.network.clone()), Link::Client, 1);
    let ask = Asked { session: Some(session.clone()), request: Request::Keys };
    links.ask(&cluster.members[&id].client, &ask, TIMEOUT).await.unwrap()
}

/// Asks each node for the cluster's key and the user's finder key.
async fn told_by_each(cluster: &Cluster, session: &SessionToken) -> Vec<Keys> {
    let mut told = Vec::new();
    for id in cluster.nodes.keys() {
        loop {
            match keys_of(cluster, *id, session).await {
                Ok(Reply::Keys { cluster, finder }) => break told.push(Keys { cluster, finder }),
                // This node has not heard from a leader yet.
                Err(
                    ServiceError::OutcomeUnknown(_)
                    | ServiceError::NotLeader(_)
                    | ServiceError::Unconfirmed(_),
                ) => {
                    tokio::time::sleep(Duration::from_millis(10)).await;
                }
                other => panic!("node {id}: {other:?}"),
            }
        }
    }
    told
}

#[test_support::simulated]
async fn every_node_tells_the_same_keys_and_another_cluster_others() {
    let cluster = Cluster::start(3, RaftConfig::default()).await;
    let client = cluster.client();
    let ben = join(&client, "ben").await;
    let told = told_by_each(&cluster, ben.session().unwrap()).await;
    let (public, finder) = (cluster.keys.public(), cluster.keys.finder(&name("ben")));
    assert_eq!(told, vec![Keys { cluster: public, finder }; 3]);
    assert_eq!(ben.keys().deadline(soon()).await.unwrap(), told[0]);
    let anna = join(&client, "anna").await.keys().deadline(soon()).await.unwrap();
    assert_eq!(anna.cluster, public);
    assert_ne!(anna.finder, told[0].finder);
    // Without a session there is no finder key, and none is returned.
    let nobody = client.keys().deadline(soon()).await;
    assert_eq!(nobody, Err(ClientError::Refused(Refusal::NoSession)));

    let other = Cluster::start(1, RaftConfig::default()).await;
    let ben = join(&other.client(), "ben").await;
    let elsewhere = ben.keys().deadline(soon()).await.unwrap();
    assert_ne!(elsewhere.cluster, told[0].cluster);
    assert_ne!(elsewhere.finder, told[0].finder);
}

#[test_support::simulated]
async fn keys_are_told_by_who_is_sure_that_the_session_lives_and_nobody_else() {
    let mut cluster = Cluster::start(3, RaftConfig::default()).await;
    let client: Client = cluster.client();
    let ben = join(&client, "ben").await;
    let lost = log_in(&client, "ben").await.session().unwrap().clone();
    let before = told_by_each(&cluster, &lost).await[0].clone();
    let led = leader(&client).await;
    let slow = *cluster.nodes.keys().find(|id| **id != led).unwrap();
    cluster.wires.cut_off(slow);
    let end = EndSession { user: name("ben"), session: lost.id() };
    ben.end_session(end).deadline(soon()).await.unwrap();
    // In its copy of the directory, the session is still valid.
    let unsure =
        |answer: &Answer| matches!(answer, Err(ServiceError::Unconfirmed(_) | ServiceError::NotLeader(_)));
    let answer = keys_of(&cluster, slow, &lost).await;
    assert!(unsure(&answer), "{answer:?}");
    cluster.wires.heal(slow);
    loop {
        match keys_of(&cluster, slow, &lost).await {
            Err(ServiceError::Declined(Refusal::NoSession)) => break,
            answer => assert!(unsure(&answer), "{answer:?}"),
        }
    }
    // Without a majority, no node can confirm the session.
    for id in cluster.nodes.keys().copied().filter(|id| *id != slow).collect::<Vec<_>>() {
        assert_eq!(ben.keys().deadline(soon()).await.unwrap(), before);
        cluster.stop_node(id).await;
    }
    let answer = keys_of(&cluster, slow, ben.session().unwrap()).await;
    assert!(unsure(&answer), "{answer:?}");
}

/// Whether a file in the node's folder contains these bytes.
fn is_on_disk(folder: &std::path::Path, bytes: &[u8]) -> bool {
    std::fs::read_dir(folder).unwrap().any(|entry| {
        let path = entry.unwrap().path();
        match path.is_dir() {
            true => is_on_disk(&path, bytes),
            false => std::fs::read(path).unwrap().windows(bytes.len()).any(|window| window == bytes),
        }
    })
}

#[test_support::simulated]
async fn content_keys_lie_wrapped_and_move_under_a_new_key() {
    let mut cluster = Cluster::start(3, RaftConfig { snapshot_every: 16, ..RaftConfig::default() }).await;
    let client = cluster.client();
    let (anna, ben) = (join(&client, "anna").await, join(&client, "ben").await);
    let seal = |views| {
        let grants = BTreeMap::from([(name("ben"), views)]);
        anna.seal(name("anna"), grants, photo()).deadline(soon())
    };
    let mut images = Vec::new();
    for _ in 0..20 {
        images.push(seal(9).await.unwrap());
    }
    let open = async |sealed: &veil_client::Sealed| {
        let opened = ben.open_view(name("ben"), sealed.image).deadline(soon()).await.unwrap();
        assert_eq!(SealedFile::read(&sealed.png).unwrap().open(&opened.key).unwrap(), photo());
        opened.key
    };
    let first_key = open(&images[0]).await;

    // A key that some members lack is not used.
    let mut keys = cluster.keys.clone();
    let number = Entropy::from_seed(1).draw(|rng| keys.add_key(rng));
    let led = leader(&client).await;
    cluster.shared[&led].replace(keys.clone(), |number| number == 1).unwrap();
    let refused = client.operator().rewrap().deadline(soon()).await.unwrap_err();
    let missing =
        |error: &ClientError| matches!(error, ClientError::Rewrap(RewrapError::KeyMissing { number: 2, .. }));
    assert!(missing(&refused), "{refused}");
    for shared in cluster.shared.values() {
        shared.replace(keys.clone(), |number| number == 1).unwrap();
    }
    assert_eq!(
        anna.operator().rewrap().deadline(soon()).await,
        Err(ClientError::Refused(Refusal::OperatorsOnly))
    );
    assert_eq!(client.operator().rewrap().deadline(soon()).await, Ok((number, 20)));
    assert_eq!(client.operator().rewrap().deadline(soon()).await, Ok((number, 0)));
    for sealed in &images {
        open(sealed).await;
    }
    open(&seal(1).await.unwrap()).await;

    // The first key is no longer needed, and all nodes restart without it.
    cluster.keys = keys;
    for id in 1..=3 {
        cluster.stop_node(id).await;
        assert!(!is_on_disk(cluster.disks[&id].path(), first_key.as_bytes()), "a content key is on disk");
        cluster.start_node(id).await;
    }
    assert_eq!(open(&images[0]).await, first_key);
}

/// A cluster with an image that ben may view nine times. Its content key is encrypted with a new
/// key-encryption key. Also returns the keys from before.
async fn with_a_new_key(size: u64) -> (Cluster, ClusterKeys, Client, ImageId) {
    let mut cluster = Cluster::start(size, RaftConfig::default()).await;
    let client = cluster.client();
    let (anna, ben) = (join(&client, "anna").await, join(&client, "ben").await);
    let grants = BTreeMap::from([(name("ben"), 9)]);
    let sealed = anna.seal(name("anna"), grants, photo()).deadline(soon()).await.unwrap();
    let old = cluster.keys.clone();
    Entropy::from_seed(1).draw(|rng| cluster.keys.add_key(rng));
    for shared in cluster.shared.values() {
        shared.replace(cluster.keys.clone(), |number| number == 1).unwrap();
    }
    assert_eq!(client.operator().rewrap().deadline(soon()).await, Ok((2, 1)));
    (cluster, old, ben, sealed.image)
}

/// Views that ben has left.
async fn left(ben: &Client, image: ImageId) -> Vec<u32> {
    let details = ben.image(name("ben"), image).deadline(soon()).await.unwrap();
    details.grants.iter().map(|(_, grant)| grant.left).collect()
}

#[test_support::simulated]
async fn a_view_whose_key_cannot_be_told_is_not_taken() {
    let (cluster, old, ben, image) = with_a_new_key(1).await;
    let new = cluster.keys.clone();
    cluster.shared[&1].replace(old, |_| false).unwrap();
    let timeout = Duration::from_secs(3);
    let refused =
        timed_out(async || ben.open_view(name("ben"), image).timeout(timeout).await.map(drop)).await;
    assert!(refused.contains("key-encryption key 2"), "{refused}");
    assert_eq!(left(&ben, image).await, [9]);
    assert!(alarmed(&ben, &cluster, 1, Some(Alarm::Keys)).await.contains("key-encryption key 2 is in use"));
    // The key file is restored from its backup.
    cluster.shared[&1].replace(new, |_| true).unwrap();
    alarmed(&ben, &cluster, 1, None).await;
    ben.open_view(name("ben"), image).deadline(soon()).await.unwrap();
    assert_eq!(left(&ben, image).await, [8]);
}

#[test_support::simulated]
async fn a_node_that_lacks_the_key_in_use_does_not_start() {
    let (mut cluster, old, ben, image) = with_a_new_key(1).await;
    ben.open_view(name("ben"), image).deadline(soon()).await.unwrap();
    cluster.stop_node(1).await;
    let (new, mut other, mut later) = (cluster.keys.clone(), old.clone(), cluster.keys.clone());
    Entropy::from_seed(2).draw(|rng| (other.add_key(rng), later.add_key(rng)));
    later.drop_key(2);
    for wrong in [old, other, later] {
        cluster.keys = wrong;
        let started = cluster.try_start_node(1).await;
        assert!(matches!(started, Err(NodeError::KeyMissing(2))), "{started:?}");
        // The log is still preparing its next segment, which ends with a real process.
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    cluster.keys = new;
    cluster.keys.drop_key(1);
    cluster.start_node(1).await;
    ben.open_view(name("ben"), image).deadline(soon()).await.unwrap();
}

#[test_support::simulated]
async fn a_retried_view_gets_its_key_after_the_old_key_was_dropped() {
    let (mut cluster, _, ben, image) = with_a_new_key(1).await;
    let request = ben.request_id();
    let view = || ben.open_view(name("ben"), image).request(request).deadline(soon());
    let first = view().await.unwrap();
    Entropy::from_seed(2).draw(|rng| cluster.keys.add_key(rng));
    cluster.shared[&1].replace(cluster.keys.clone(), |_| true).unwrap();
    cluster.client().operator().rewrap().deadline(soon()).await.unwrap();
    cluster.keys.drop_key(2);
    cluster.shared[&1].replace(cluster.keys.clone(), |_| false).unwrap();
    assert_eq!(view().await, Ok(first));
}

#[test_support::simulated]
async fn who_lacks_a_key_lets_another_lead_and_every_view_is_shown() {
    let (cluster, old, ben, image) = with_a_new_key(3).await;
    let led = leader(&ben).await;
    cluster.shared[&led].replace(old, |_| false).unwrap();
    alarmed(&ben, &cluster, led, Some(Alarm::Keys)).await;
    for expected in (0..9).rev() {
        // Even if it becomes the leader, it does not stay it.
        let _ = cluster.client().operator().transfer_leadership(Some(led)).deadline(soon()).await;
        ben.open_view(name("ben"), image).deadline(soon()).await.unwrap();
        assert_eq!(left(&ben, image).await, [expected]);
    }
    ben.leadership()
        .wait_for(|now| now.leader.as_ref().is_some_and(|leader| leader.id != led))
        .await
        .unwrap();
}

/// All records of a directory.
async fn dump(client: &Client) -> Vec<Record> {
    let mut records = Vec::new();
    for first in
        [DumpCursor::Settings, DumpCursor::Users(None), DumpCursor::Groups(None), DumpCursor::Images(None)]
    {
        let mut place = first;
        loop {
            let (_, page) = client.operator().dump(place.clone()).deadline(soon()).await.unwrap();
            let Some(last) = page.last() else { break };
            let next = last.next();
            let settings = matches!(last, Record::Settings(_));
            records.extend(page);
            if settings {
                break;
            }
            place = next;
        }
    }
    records
}

#[test_support::simulated]
async fn what_is_wrapped_under_keys_of_another_cluster_is_refused_and_nothing_is_brought() {
    let (theirs, ours) =
        (Cluster::start(1, RaftConfig::default()).await, Cluster::start(3, RaftConfig::default()).await);
    let (from, to) = (theirs.client(), ours.client());
    let anna = join(&from, "anna").await;
    anna.seal(name("anna"), BTreeMap::new(), photo()).deadline(soon()).await.unwrap();
    let records = dump(&from).await;
    let keys: Vec<_> = records
        .iter()
        .filter_map(|record| match record {
            Record::Image(image) | Record::Sealed(image, _) => Some((image.image, image.key().unwrap())),
            _ => None,
        })
        .collect();
    assert_eq!(keys.len(), 1);
    from.operator().check_keys(1, &keys).deadline(soon()).await.unwrap();
    from.operator().check_keys(1, &[]).deadline(soon()).await.unwrap();

    until_risen(&to, leader(&to).await).await;
    let address = &ours.members[&leader(&to).await].client;
    let before = to.node(address).hash(TIMEOUT).await.unwrap();
    let refused = |refused: ClientError| {
        let message = refused.to_string();
        assert!(message.contains(&format!("image {} refused", keys[0].0)), "{message}");
        assert!(
            message.contains("cannot be unwrapped with key-encryption key 1 of this node's cluster.key"),
            "{message}"
        );
    };
    refused(to.operator().check_keys(1, &keys).deadline(soon()).await.unwrap_err());
    let missing = to.operator().check_keys(2, &[]).deadline(soon()).await.unwrap_err().to_string();
    assert!(missing.contains("it uses key-encryption key 2"), "{missing}");
    // A restore is refused as well, even if the client has not checked the keys first.
    let restore = Restore { records: records.clone() };
    refused(to.operator().restore(restore).deadline(soon()).await.unwrap_err());
    // The first entry of a leader may be applied meanwhile. It changes nothing.
    assert_eq!(to.node(address).hash(TIMEOUT).await.unwrap().1, before.1);
    // Records without content keys can be restored, but only by operators.
    let users = records.iter().filter(|record| matches!(record, Record::User(_))).cloned().collect();
    assert_eq!(to.operator().restore(Restore { records: users }).deadline(soon()).await, Ok(1));
    let ben = join(&to, "ben").await;
    let stranger = ben.operator().check_keys(1, &keys).deadline(soon()).await;
    assert_eq!(stranger, Err(ClientError::Refused(Refusal::OperatorsOnly)));
}
