use std::fs;

use bytes::Bytes;
use stego::{Cover, Raster};
use veil_crypto::{
    identity::{ClusterKeys, KeyPair},
    seal::Ticket,
};
use veil_user::{
    Home,
    sealed_copy::fixtures::{saved, seal},
};

use super::*;
use crate::transfer::{Holdings as _, Manifest, SignedThumbnail, TransferRefusal};

const IMAGE: ImageId = ImageId(9);

#[tokio::test]
async fn an_own_image_is_handed_on_whatever_happens_to_its_files_and_to_the_key() {
    let folder = tempfile::tempdir().unwrap();
    let (home, anna): (_, UserName) = (Home::new(folder.path().join("home")), "anna".parse().unwrap());
    drop(home.key_or_new(&anna).unwrap());
    let library = Library::at(folder.path().join("library"));
    let _kept = library.keep(&anna).unwrap();
    // An editor has saved the first file again, so it is no copy any more.
    fs::write(library.path_for(IMAGE, "Lake"), saved()).unwrap();
    let copy = library.folder().join("z.png");
    fs::write(&copy, seal(b"as if it were a JPEG", &Cover::standard()).0).unwrap();
    let (key, cluster) =
        (OwnKey::new(home.clone(), anna.clone()), ClusterKeys::from_secret([1; 32]).public());
    let clock = veil_env::system_clock();
    let live_library = LiveLibrary::open(library, anna.clone(), key.clone(), cluster, clock).await.unwrap();
    let root = || {
        let holding = live_library.0.open(IMAGE, &anna).unwrap();
        holding.manifest().verify(IMAGE, &key.read().unwrap().public()).unwrap().root
    };
    let first = root();

    home.draw_next_key(&anna).unwrap();
    home.adopt_next_key(&anna).unwrap();
    assert_eq!(root(), first);

    // Sealed again with another cover.
    let channels = (0..512 * 23 * 3).map(|at| (at / 99) as u8).collect();
    let cover = Raster::new(512, 23, channels).unwrap().into();
    fs::write(&copy, seal(b"as if it were a JPEG", &cover).0).unwrap();
    live_library.look().await.unwrap();
    assert_ne!(root(), first);
}

#[tokio::test]
async fn what_the_cluster_has_not_signed_is_not_signed_by_the_owner_either() {
    let folder = tempfile::tempdir().unwrap();
    let (home, anna): (_, UserName) = (Home::new(folder.path().join("home")), "anna".parse().unwrap());
    drop(home.key_or_new(&anna).unwrap());
    let library = Library::at(folder.path().join("library"));
    let _kept = library.keep(&anna).unwrap();
    library.put(IMAGE, "Lake", &seal(b"original", &Cover::standard()).0).unwrap();
    let (key, cluster) = (OwnKey::new(home, anna.clone()), ClusterKeys::from_secret([2; 32]).public());
    let live_library =
        LiveLibrary::open(library, anna.clone(), key, cluster, veil_env::system_clock()).await.unwrap();
    assert_eq!(live_library.0.open(IMAGE, &anna).unwrap_err(), TransferRefusal::Unreadable);
}

#[tokio::test]
async fn viewers_get_the_thumbnail_and_keepers_do_not() {
    let folder = tempfile::tempdir().unwrap();
    let (anna, own): (UserName, _) = ("anna".parse().unwrap(), KeyPair::from_seed([1; 32]));
    let library = Library::at(folder.path());
    let _kept = library.keep(&anna).unwrap();
    let shown = SignedThumbnail::sign(IMAGE, Bytes::from_static(b"small"), &own);
    library.show_thumbnail(IMAGE, &shown).unwrap();
    let (cluster, clock) = (ClusterKeys::from_secret([1; 32]), veil_env::system_clock());
    let ticket = Ticket {
        image: IMAGE,
        fetcher: "carl".parse().unwrap(),
        fetcher_key: KeyPair::from_seed([2; 32]).public(),
        owner: anna.clone(),
        owner_key: own.public(),
        sealing_key: own.public(),
        expires_ms: clock(),
        may_view: true,
    };
    let live_library =
        LiveLibrary::open(library, anna, OwnKey::Given(own), cluster.public(), clock).await.unwrap();
    for (may_view, expected) in [(true, Ok(shown)), (false, Err(TransferRefusal::Denied))] {
        let permit = Ticket { may_view, ..ticket.clone() }.sign(&cluster).unwrap();
        assert_eq!(live_library.thumbnail(&ticket.fetcher_key, IMAGE, &permit).await, expected);
    }
}

#[tokio::test]
async fn images_of_strangers_are_offered_last_however_new_they_are() {
    let folder = tempfile::tempdir().unwrap();
    let (carl, key): (UserName, _) = ("carl".parse().unwrap(), KeyPair::from_seed([1; 32]));
    let library = Library::at(folder.path());
    let _kept = library.keep(&carl).unwrap();
    library.put(IMAGE, "Lake", &seal(b"original", &Cover::standard()).0).unwrap();
    let file = library.items().unwrap().remove(0);
    let manifest = Some(Manifest { image: IMAGE, length: 1, root: [0; 32] }.sign(&key));
    let (cluster, clock) = (ClusterKeys::from_secret([1; 32]).public(), veil_env::system_clock());
    let live_library = LiveLibrary::open(library, carl, OwnKey::Given(key), cluster, clock).await.unwrap();
    let items = [(1, "anna"), (2, "mallory"), (3, "carl"), (4, "mallory")].map(|(id, owner)| {
        let (path, owner) = (id.to_string().into(), owner.parse().unwrap());
        Item { path, image: ImageId(id), owner, manifest, ..file.clone() }
    });
    *live_library.0.scan.lock() = Scan::of(items);
    assert_eq!(live_library.offers(|owner| owner.as_str() == "mallory"), [3, 1, 4, 2].map(ImageId));
}
