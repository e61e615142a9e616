//! Sealing by users on their own devices, and by nodes.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use stego::Cover;
use veil_client::{Client, ClientError, Credential};
use veil_crypto::{
    identity::Password,
    seal::{SealedFile, has_location},
};
use veil_directory::Refusal;
use veil_election::balance::{TaskRecord, TaskState};
use veil_node::RaftConfig;
use veil_types::UserName;
use veil_user::{Device, Home, LoggedIn, OnProgress, Sealer, UserError};
use veil_wire::client::NewImage;

use super::{
    harness::{Cluster, join, name, soon, steady},
    photo,
};

/// A new device without keys or sessions.
pub fn device(client: &Client) -> (Device, tempfile::TempDir) {
    let folder = tempfile::tempdir().unwrap();
    let (timeout, on_progress) = (Duration::from_secs(30), OnProgress::new(drop));
    (Device { home: Home::new(folder.path()), client: client.clone(), timeout, on_progress }, folder)
}

fn password() -> Password {
    Password::try_from("correct horse".to_owned()).unwrap()
}

pub async fn registered(device: Device, user: &UserName) -> LoggedIn {
    let key = device.register(user, Some(password()), None).await.unwrap();
    device.log_in(user, &Credential::Key(key.pair)).await.unwrap();
    device.logged_in(None).await.unwrap()
}

fn for_ben(owner: &UserName) -> NewImage {
    NewImage { grants: BTreeMap::from([(name("ben"), 9)]), ..NewImage::of(owner.clone()) }
}

fn here() -> Sealer {
    Sealer::Device(Arc::new(Cover::standard()))
}

#[test_support::simulated]
async fn what_an_owner_seals_on_any_device_opens_like_what_a_node_seals() {
    let cluster = Cluster::start(3, RaftConfig::default()).await;
    let client = cluster.client();
    let (ben, user) = (join(&client, "ben").await, name("anna"));
    let ((laptop, _one), (phone, _two)) = (device(&client), device(&client));
    let laptop = registered(laptop, &user).await;
    // The phone does not have Anna's key, and cannot know it.
    phone.log_in(&user, &Credential::Password(password())).await.unwrap();
    let phone = phone.logged_in(None).await.unwrap();
    for (me, sealer) in [(&laptop, here()), (&phone, here()), (&laptop, Sealer::Node)] {
        let first = me.begin_seal(for_ben(&user), photo()).await.unwrap().seal(sealer).await.unwrap().answer;
        // The file was not saved. The same request gets the same image, whoever seals it now.
        let mut sealed = None;
        for again in [here(), Sealer::Node] {
            drop(sealed.take());
            let again = me.begin_seal(for_ben(&user), photo()).await.unwrap().seal(again).await.unwrap();
            assert_eq!(again.answer.image, first.image);
            let body = |png: &[u8]| SealedFile::read(png).unwrap().block.unverified().body;
            assert_eq!(body(&again.answer.png), body(&first.png));
            sealed = Some(again);
        }
        let sealed = sealed.unwrap().settle().unwrap();
        let opened = ben.open_view(name("ben"), sealed.image).deadline(soon()).await.unwrap();
        assert_eq!(SealedFile::read(&sealed.png).unwrap().open(&opened.key).unwrap(), photo());
    }
    assert_eq!(ben.list(name("ben"), None).deadline(soon()).await.unwrap().lines.len(), 3);
}

#[test_support::simulated]
async fn the_library_removes_a_location_unless_it_is_to_be_kept() {
    let cluster = Cluster::start(1, RaftConfig::default()).await;
    let (device, _folder) = device(&cluster.client());
    let anna = registered(device, &name("anna")).await;
    let image = || NewImage::of(name("anna"));
    let located = || crate::commands::photos::located_photo().into();
    let on_device = anna.begin_seal(image(), located()).await.unwrap().seal(here()).await.unwrap();
    for (sealed, is_kept) in [
        (on_device.settle().unwrap(), false),
        (anna.client.seal(name("anna"), BTreeMap::new(), located()).await.unwrap(), false),
        (anna.client.seal_with_location(image(), located()).await.unwrap(), true),
    ] {
        let key = anna.client.open_view(name("anna"), sealed.image).await.unwrap().key;
        assert_eq!(has_location(&SealedFile::read(&sealed.png).unwrap().open(&key).unwrap()), is_kept);
    }
}

#[test_support::simulated]
async fn where_only_nodes_may_seal_a_device_does_not() {
    let mut cluster = Cluster::start(1, RaftConfig::default()).await;
    let client = cluster.client();
    join(&client, "ben").await;
    let (device, _folder) = device(&client);
    let anna = registered(device, &name("anna")).await;
    cluster.sealing.on_devices = false;
    cluster.stop_node(1).await;
    cluster.start_node(1).await;
    let image = for_ben(&anna.user);
    let refused = anna.begin_seal(image.clone(), photo()).await.unwrap().seal(here()).await.unwrap_err();
    let by_nodes_only = ClientError::Refused(Refusal::SealedByNodesOnly);
    assert!(matches!(&refused, UserError::Client(error) if *error == by_nodes_only), "{refused:?}");
    let either = Sealer::DeviceOrNode(Arc::new(Cover::standard()));
    anna.begin_seal(image, photo()).await.unwrap().seal(either).await.unwrap().settle().unwrap();
}

#[test_support::simulated]
async fn the_coordinator_knows_who_sealed_what_until_the_client_has_it() {
    let cluster = Cluster::start(3, steady()).await;
    let client = cluster.client();
    let anna = join(&client, "anna").await;
    let sealed = anna.seal(name("anna"), BTreeMap::new(), photo()).deadline(soon()).await.unwrap();
    // The client acknowledges the result without waiting for an answer.
    let task = loop {
        let tasks = client.operator().tasks().deadline(soon()).await.unwrap();
        let ended = |task: &TaskRecord| task.image == sealed.image && task.state != TaskState::Assigned;
        match tasks.into_iter().find(ended) {
            Some(task) => break task,
            None => tokio::time::sleep(Duration::from_millis(10)).await,
        }
    };
    assert_eq!(task.state, TaskState::Acknowledged);
    assert!(cluster.nodes.contains_key(&task.worker), "{task:?}");
}
