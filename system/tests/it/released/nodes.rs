//! The folders, dumps and sealed images of all releases.

use std::{
    fs,
    sync::Arc,
    time::{Duration, UNIX_EPOCH},
};

use tokio::io::AsyncWriteExt as _;
use veil_client::{Client, Credential};
use veil_crypto::{
    identity::{KeyPair, Password},
    seal::{SealedFile, reveal},
};
use veil_directory::{
    Backup, CLUSTER_VERSIONS, MAX_ASKS_OF_ONE, MAX_NOTICES_OF_ONE, Notice, PREVIOUS_CLUSTER_VERSION,
    extension::hold::OldViews,
};
use veil_env::network::Network as _;
use veil_node::NodeConfig;
use veil_types::ImageId;
use veil_user::{Sight, UserError, load_directory};
use veil_wire::tls::{AuthorityCertificate, Certificate, NodeTls};

use super::{Cluster, FIRST, Release, TIMEOUT, address, releases};

/// Opens the sealed lake, and returns how many views are left.
pub async fn view(release: &Release, cluster: &Cluster, user: &str) -> Option<u32> {
    let file = SealedFile::read(&release.read("lake.sealed.png")).unwrap();
    let sight = cluster.user(user).await.view(&file, || Ok::<_, UserError>(())).await.unwrap();
    let Sight::Original(viewed) = sight else { panic!("{sight:?}") };
    assert_eq!(viewed.original, release.read("lake.png"));
    let left = viewed.views_left;
    viewed.settle().unwrap();
    left
}

#[test_support::simulated]
async fn a_single_node_opens_whole_with_and_without_a_snapshot() {
    for name in releases() {
        for (folder, left) in [("one", 4), ("one-with-snapshot", 3)] {
            let release = Release::revive(&name);
            let mut cluster = release.cluster(folder);
            assert_eq!(cluster.data(1).join("snapshot").exists(), folder != "one");
            cluster.start(&[1]).await;
            cluster.assert_as_dumped().await;
            assert_eq!(view(&release, &cluster, "ben").await, Some(left - 1), "{name} {folder}");
            let hash = cluster.hash().await;
            cluster.stop().await;
            cluster.start(&[1]).await;
            assert_eq!(cluster.hash().await, hash);
            cluster.stop().await;
        }
    }
}

#[test_support::simulated]
async fn three_nodes_open_whole_and_agree() {
    for name in releases() {
        let release = Release::revive(&name);
        let mut cluster = release.cluster("three");
        // These two elect a leader that lacks what only node 1 has, which nobody has acknowledged.
        cluster.start(&[2, 3]).await;
        cluster.assert_as_dumped().await;
        cluster.start(&[1]).await;
        cluster.hash().await;
        assert_eq!(view(&release, &cluster, "ben").await, Some(1), "{name}");
        let members = cluster.client.operator().members().timeout(TIMEOUT).await.unwrap();
        let members: Vec<_> = members.iter().map(|role| (role.member.cluster.as_str(), role.voter)).collect();
        assert_eq!(members, [("127.0.0.1:7201", true), ("127.0.0.1:7202", true), ("127.0.0.1:7203", true)]);
        cluster.hash().await;
        cluster.stop().await;
    }
}

async fn version_of_leader(client: &Client) -> u16 {
    let (_, leader) = client.leader().await.unwrap();
    client.node(&leader.client).versions(TIMEOUT).await.unwrap().cluster
}

#[test_support::simulated]
async fn a_majority_serves_its_first_client_at_the_version_of_the_previous_release() {
    for name in releases() {
        let release = Release::revive(&name);
        let mut cluster = release.cluster("three");
        cluster.start(&[2, 3]).await;
        cluster.user("anna").await.devices().await.unwrap();
        assert_eq!(view(&release, &cluster, "ben").await, Some(1), "{name}");
        assert_eq!(version_of_leader(&cluster.client).await, PREVIOUS_CLUSTER_VERSION, "{name}");
        cluster.start(&[1]).await;
        cluster.hash().await;
        assert_eq!(version_of_leader(&cluster.client).await, CLUSTER_VERSIONS.newest, "{name}");
        cluster.stop().await;
    }
}

#[test_support::simulated]
async fn a_node_from_before_the_previous_release_has_to_stop_and_the_errors_say_so() {
    let release = Release::revive("ac55e338");
    let mut cluster = release.cluster("three");
    let mut listener = cluster.network.listen(&address(1)).await.unwrap();
    let old = tokio::spawn(async move {
        let mut streams = Vec::new();
        loop {
            let (mut stream, _) = listener.accept().await.unwrap().0.await.unwrap();
            // Its hello, and the protocols 12 to 16.
            drop(stream.write_all(b"\0\0\0\x08VEIL\xfb\x0c\0\0\0\0\0\x02\x0c\x10").await);
            streams.push(stream);
        }
    });
    cluster.start(&[2, 3]).await;
    let register = async |id| {
        let client = Client::new(Arc::new(cluster.network.clone()), vec![address(id)], 1).unwrap();
        let key = KeyPair::from_seed([1; 32]).public();
        client.register("zoe".parse().unwrap(), key, None).await.map_err(|error| error.to_string())
    };
    for (id, who) in [(1, "cannot reach 127.0.0.1:7101"), (2, "node 1 cannot be a member")] {
        let error = register(id).await.unwrap_err();
        assert!([who, "protocol 16", "stop all nodes"].iter().all(|words| error.contains(words)), "{error}");
    }
    assert_eq!(version_of_leader(&cluster.client).await, 4);
    old.abort();
    register(2).await.unwrap();
    cluster.stop().await;
}

#[test_support::simulated]
async fn a_dump_loads_whole_and_its_users_log_in() {
    for name in releases() {
        let release = Release::revive(&name);
        let mut cluster = release.cluster("three");
        (1..=3).for_each(|id| fs::remove_dir_all(cluster.data(id)).unwrap());
        cluster.start(&[1, 2, 3]).await;
        load_directory(&cluster.client, cluster.released_dump(), false, OldViews::Keep, TIMEOUT)
            .await
            .unwrap();
        cluster.assert_as_dumped().await;
        let (anna, ben) = ("anna".parse().unwrap(), "ben".parse().unwrap());
        let password = Credential::Password(Password::try_from("correct horse".to_owned()).unwrap());
        cluster.device().log_in(&anna, &password).await.unwrap();
        cluster.device().log_in(&ben, &Credential::Key(cluster.home.own_key(&ben).unwrap())).await.unwrap();
        assert_eq!(view(&release, &cluster, "ben").await, Some(1), "{name}");
        cluster.stop().await;
    }
}

#[test]
fn a_dump_beyond_todays_limits_loses_only_the_surplus() {
    let mut dump = Backup::parse(&Release::unpack(FIRST).read("one/dump.json")).unwrap();
    let asked = dump.images.iter().find(|line| !line.image.requests.is_empty()).unwrap().clone();
    dump.images = vec![asked; MAX_ASKS_OF_ONE + 1];
    (1..).zip(&mut dump.images).for_each(|(id, line)| line.image.image = ImageId(id));
    dump.inboxes.truncate(1);
    let (inbox, count) = (&mut dump.inboxes[0], MAX_NOTICES_OF_ONE + 2);
    inbox.notices = vec![inbox.notices[0].clone(); count as usize];
    for (number, record) in (1..).zip(&mut inbox.notices) {
        let (image, owner) = (ImageId(number.into()), "ben".parse().unwrap());
        (record.number, record.posted.notice) = (number, Notice::Granted { image, owner, views_left: 1 });
    }
    inbox.last = count;
    assert!(dump.clone().into_portions().is_err());
    assert_eq!(dump.fit_limits(), (2, 1));
    let inbox = &dump.inboxes[0];
    assert_eq!((inbox.notices[0].number, inbox.dropped, inbox.last_dropped), (3, 2, 2));
    dump.into_portions().unwrap();
}

#[test]
fn configurations_and_certificates_are_read() {
    for name in releases() {
        let release = Release::unpack(&name);
        let config = NodeConfig::load(&release.at("three/n2/node.toml")).unwrap();
        assert_eq!((config.id, config.listen.cluster.as_str()), (2, "127.0.0.1:7202"));
        assert_eq!(
            (config.members[2].cluster.as_str(), config.raft.snapshot_every),
            ("127.0.0.1:7203", 20_000)
        );
        let files = config.tls.unwrap();
        let authority = AuthorityCertificate::from_pem(&release.read(files.authority)).unwrap();
        let certificate =
            Certificate::from_pem(&release.read(files.certificate), &release.read(files.key)).unwrap();
        certificate.check_number(2).unwrap();
        NodeTls::new(authority, certificate, UNIX_EPOCH + Duration::from_millis(release.time_ms())).unwrap();
    }
}

#[test]
fn what_was_hidden_is_revealed() {
    for name in releases() {
        let release = Release::unpack(&name);
        assert_eq!(reveal(&release.read("hidden.png"), "open sesame").unwrap(), release.read("lake.png"));
    }
}
