//! Albums, WebP photos, paired devices, keepers and backups, which releases after the second one have stored.

use std::{fs, path::Path};

use veil_client::Credential;
use veil_crypto::seal::SealedFile;
use veil_peer::Library;
use veil_user::{Home, LoggedIn, Sight, UserError};

use super::{Cluster, FIRST, Release, SECOND, THIRD, TIMEOUT, files, releases};

/// The photos of the album, oldest first.
const PHOTOS: [&str; 3] = ["lake.png", "party.png", "dot.webp"];

fn with_albums() -> impl Iterator<Item = Release> {
    let mut names = releases();
    names.retain(|name| name != FIRST && name != SECOND);
    assert!(!names.is_empty());
    names.into_iter().map(|name| Release::revive(&name))
}

pub async fn started(release: &Release, name: &str) -> Cluster {
    let mut cluster = release.cluster(name);
    cluster.start(&[1, 2, 3]).await;
    cluster.assert_as_dumped().await;
    cluster
}

/// The photo in a sealed file, if the user may view it.
async fn open(me: &LoggedIn, sealed: &Path) -> Option<Vec<u8>> {
    let file = SealedFile::read(&fs::read(sealed).unwrap()).unwrap();
    let Sight::Original(viewed) = me.view(&file, || Ok::<_, UserError>(())).await.unwrap() else {
        return None;
    };
    let original = viewed.original.clone();
    viewed.settle().unwrap();
    Some(original)
}

async fn assert_all_but_the_party_open(release: &Release, ben: &LoggedIn, photos: &[&str]) {
    for &photo in photos {
        let opened = open(ben, &release.at(format!("albums/{photo}.sealed.png"))).await;
        assert_eq!(opened, (photo != "party.png").then(|| release.read(photo)), "{photo}");
    }
}

/// Asserts that a library has all photos, each with the manifest that is needed to pass it on.
async fn assert_holds_the_album(release: &Release, library: &Library, anna: &LoggedIn) {
    let items = library.items().unwrap();
    assert_eq!(items.len(), PHOTOS.len());
    for (item, photo) in items.iter().zip(PHOTOS) {
        assert!(item.manifest.is_some(), "{photo}");
        assert_eq!(open(anna, &item.path).await, Some(release.read(photo)), "{photo}");
    }
}

/// The views that a user has left of each photo of the album.
async fn views_left(me: &LoggedIn) -> Vec<u32> {
    let albums = me.albums().await.unwrap();
    let [album] = &albums[..] else { panic!("{albums:?}") };
    assert_eq!((album.owner.as_str(), album.name.as_str()), ("anna", "Été"));
    album.photos.iter().map(|line| line.views_left.unwrap()).collect()
}

#[test_support::simulated]
async fn an_album_with_a_webp_photo_opens_and_its_revoked_photo_stays_revoked() {
    for release in with_albums() {
        let mut cluster = started(&release, "albums").await;
        let ben = cluster.user("ben").await;
        assert_eq!(views_left(&ben).await, [2, 0, 2]);
        assert_all_but_the_party_open(&release, &ben, &PHOTOS).await;

        let anna = cluster.user("anna").await;
        let image = anna.view_requests().await.unwrap()[0].0;
        let approval = anna.approval(image, &ben.user, None).await.unwrap();
        assert_eq!((approval.taken_back, approval.uncertain), (1, 0));
        anna.submit_all(approval.changes, drop).await.unwrap();
        assert_eq!(views_left(&ben).await, [5, 0, 5]);
        cluster.stop().await;
    }
}

/// That release did not record why a grant has ended, so only the device that revoked it knows.
#[test_support::simulated]
async fn approving_an_album_on_another_device_leaves_out_a_photo_that_may_have_been_taken_back() {
    let release = Release::revive(THIRD);
    let hints = files(&release.at("home-of-albums")).into_keys();
    for hint in hints.filter(|path| path.extension().is_some_and(|ending| ending == "revoked")) {
        fs::remove_file(hint).unwrap();
    }
    let mut cluster = started(&release, "albums").await;
    let (anna, ben) = (cluster.user("anna").await, cluster.user("ben").await);
    let image = anna.view_requests().await.unwrap()[0].0;
    let approval = anna.approval(image, &ben.user, None).await.unwrap();
    assert_eq!((approval.taken_back, approval.uncertain), (0, 1));
    anna.submit_all(approval.changes, drop).await.unwrap();
    assert_eq!(views_left(&ben).await, [5, 0, 5]);
    cluster.stop().await;
}

#[test_support::simulated]
async fn a_paired_device_has_its_session_the_key_and_the_photos() {
    for release in with_albums() {
        let mut cluster = started(&release, "albums").await;
        let paired = Home::new(release.at("paired"));
        cluster.home = paired.of_cluster(&paired.clusters().find(None).unwrap().unwrap().name);
        let anna = cluster.user("anna").await;
        assert_eq!(anna.albums().await.unwrap()[0].photos.len(), PHOTOS.len());
        assert_holds_the_album(&release, &Library::of(&cluster.home, &anna.user).unwrap(), &anna).await;
        let key = Credential::Key(cluster.home.own_key(&anna.user).unwrap());
        cluster.device().log_in(&anna.user, &key).await.unwrap();
        cluster.stop().await;
    }
}

#[test_support::simulated]
async fn a_keeper_is_still_named_and_holds_the_photos() {
    for release in with_albums() {
        let mut cluster = started(&release, "albums").await;
        let anna = cluster.user("anna").await;
        let keepers = anna.client.keepers(anna.user.clone()).timeout(TIMEOUT).await.unwrap();
        assert_eq!(keepers.iter().map(|keeper| keeper.as_str()).collect::<Vec<_>>(), ["carl"]);
        assert_holds_the_album(&release, &Library::of(&cluster.home, &keepers[0]).unwrap(), &anna).await;
        cluster.stop().await;
    }
}

#[test]
fn a_keeper_still_agrees() {
    let release = Release::unpack("23d34971");
    let owners = Home::new(release.at("home-of-albums")).keeps_for(&"carl".parse().unwrap()).unwrap();
    assert_eq!(Vec::from_iter(owners.iter().map(|owner| owner.as_str())), ["anna"]);
}

/// Restores `albums/backup{suffix}.tar`, which has these photos.
async fn assert_restores_whole(suffix: &str, photos: &[&str]) {
    for release in with_albums() {
        release.restore(&format!("albums/backup{suffix}.tar"), &format!("albums/dump{suffix}.json"));
        for file in ["ca.pem", "ca.key", "n1/cluster.key"] {
            assert_eq!(release.text(&format!("restored/{file}")), release.text(&format!("albums/{file}")));
        }
        let mut cluster = started(&release, "restored").await;
        let ben = "ben".parse().unwrap();
        cluster.device().log_in(&ben, &Credential::Key(cluster.home.own_key(&ben).unwrap())).await.unwrap();
        assert_all_but_the_party_open(&release, &cluster.user("ben").await, photos).await;
        cluster.stop().await;
    }
}

#[test_support::simulated]
async fn a_backup_restores_whole() {
    assert_restores_whole("-before-webp", &PHOTOS[..2]).await;
    assert_restores_whole("", &PHOTOS).await;
}
