//! What releases after the first one have stored on a user's device.

use veil_crypto::identity::KeyPair;
use veil_directory::Registration;
use veil_peer::Library;
use veil_user::{Home, Invitation, QueuedChange};
use veil_wire::tls::AuthorityCertificate;

use super::{FIRST, Release, TIMEOUT, nodes::view, releases};

fn later_releases() -> impl Iterator<Item = String> {
    releases().into_iter().filter(|name| name != FIRST)
}

#[test_support::simulated]
async fn a_queued_change_a_pending_view_and_an_invitation_take_effect_once() {
    for name in later_releases() {
        let release = Release::revive(&name);
        let mut cluster = release.cluster("three");
        cluster.start(&[1, 2, 3]).await;

        let queue = cluster.user("anna").await.queue();
        let waiting = queue.waiting().unwrap();
        assert!(
            matches!(&waiting[..], [only] if matches!(&only.change, QueuedChange::Grant(set) if set.views == 9))
        );
        queue.deliver(TIMEOUT, drop).await.unwrap();
        assert_eq!(cluster.views_left("ben").await, 9);

        // The release has used one of two views, and has not saved the picture.
        assert_eq!(cluster.views_left("carl2").await, 1);
        assert_eq!(view(&release, &cluster, "carl2").await, Some(1));
        assert_eq!(view(&release, &cluster, "carl2").await, Some(0));

        let invitation: Invitation = release.text("invitation").parse().unwrap();
        let (user, key) = ("fritz".parse().unwrap(), KeyPair::from_seed([1; 32]).public());
        let registration = Registration { user, key, password: None };
        cluster
            .client
            .register_invited(registration, invitation.token.unwrap())
            .timeout(TIMEOUT)
            .await
            .unwrap();
        cluster.stop().await;
    }
}

#[test]
fn joined_clusters_rules_and_libraries_are_read() {
    for name in later_releases() {
        let release = Release::unpack(&name);
        let authority = AuthorityCertificate::from_pem(&release.read("three/ca.pem")).unwrap().fingerprint();
        let joined = Home::new(release.at("joined"));
        let cluster = joined.clusters().find(None).unwrap().unwrap();
        assert_eq!((cluster.name.as_str(), cluster.fingerprint), ("friends", authority));
        assert_eq!(joined.of_cluster(&cluster.name).last_user().unwrap().unwrap().as_str(), "erik");

        let (home, anna) = (Home::new(release.at("home")), "anna".parse().unwrap());
        let rules = home.answer_rules(&anna).unwrap();
        assert_eq!((rules.contacts, rules.users), (1, [("ben".parse().unwrap(), 2)].into()));
        let items = Library::of(&home, &anna).unwrap().items().unwrap();
        let watched = items.iter().find(|item| item.image.to_string() == release.text("fetched.id"));
        assert_eq!(watched.unwrap().owner, anna);
    }
}
