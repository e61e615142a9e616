//! Which images a peer fetches by itself, if there are very many.

use std::{
    collections::{BTreeMap, BTreeSet},
    future::pending,
    time::Duration,
};

use futures_util::future::try_join_all;
use tokio::sync::mpsc::unbounded_channel;
use veil_client::Credential;
use veil_crypto::{ContentKey, seal::BodyHash};
use veil_directory::{AnswerJoin, AskToJoin, CreateGroup, PAGE_LIMIT, SealedByOwner};
use veil_node::RaftConfig;
use veil_peer::{self as peer, Accept, Event, OnEvent, Settings};
use veil_types::{GroupName, Media, UserName};
use veil_user::{Device, Home, OnProgress};

use super::harness::{Cluster, join, key, name, soon};

/// How many images are recorded at a time.
const AT_ONCE: usize = 50;

/// An image of anna's.
fn sealed(title: &str, grants: &[(UserName, u32)], group_grants: &[(GroupName, u32)]) -> SealedByOwner {
    SealedByOwner {
        owner: name("anna"),
        owner_key: key("anna").public(),
        key: ContentKey::from_bytes([7; 32]),
        media: Media::Png,
        length: 1,
        digest: [7; 32],
        body: BodyHash([7; BodyHash::LEN]),
        grants: BTreeMap::from_iter(grants.iter().cloned()),
        group_grants: BTreeMap::from_iter(group_grants.iter().cloned()),
        title: title.to_owned(),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_images_for_a_group_are_accepted_however_many_they_are() {
    let cluster = Cluster::start(1, RaftConfig::default()).await;
    let client = cluster.client();
    let (anna, ben, family): (_, _, GroupName) =
        (join(&client, "anna").await, name("ben"), "family".parse().unwrap());
    let folder = tempfile::tempdir().unwrap();
    let (timeout, on_progress) = (Duration::from_secs(30), OnProgress::new(drop));
    let device = Device { home: Home::new(folder.path()), client, timeout, on_progress };
    let registered = device.register(&ben, None, None).await.unwrap();
    device.log_in(&ben, &Credential::Key(registered.pair)).await.unwrap();
    let me = device.logged_in(None).await.unwrap();

    let create = CreateGroup { user: name("anna"), group: family.clone() };
    anna.create_group(create).deadline(soon()).await.unwrap();
    let ask = AskToJoin { user: ben.clone(), group: family.clone() };
    me.client.ask_to_join(ask).deadline(soon()).await.unwrap();
    let accept = AnswerJoin { admin: name("anna"), group: family.clone(), user: ben.clone(), accept: true };
    anna.answer_join(accept).deadline(soon()).await.unwrap();
    let record = |image: SealedByOwner| anna.record_image(image).deadline(soon()).into_future();
    let mut count = 0;
    while count <= PAGE_LIMIT {
        let images = (0..AT_ONCE).map(|_| record(sealed("for the family", &[], &[(family.clone(), 1)])));
        count += try_join_all(images).await.unwrap().len();
    }
    record(sealed("for ben", &[(ben, 1)], &[])).await.unwrap();

    let (tell, mut events) = unbounded_channel();
    let on_event = OnEvent::new(move |event| drop(tell.send(event)));
    let accept = Accept::Only { users: BTreeSet::new(), groups: [family].into() };
    let settings = Settings { accept, ..Settings::default() };
    let first_not_accepted = async {
        loop {
            if let Event::NotAccepted { subject } = events.recv().await.unwrap() {
                return subject.title;
            }
        }
    };
    tokio::select! {
        ended = peer::run(me, settings, peer::Hooks::default(), on_event, pending()) => panic!("{ended:?}"),
        title = first_not_accepted => assert_eq!(title, "for ben"),
    }
}
