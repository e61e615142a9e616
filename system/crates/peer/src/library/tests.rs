use std::time::Duration;

use stego::Cover;
use veil_user::{Reading, sealed_copy::fixtures::seal};

use super::*;
use crate::transfer::{HashCache, Holding};

const IMAGE: ImageId = ImageId(9);

/// A sealed image of anna.
fn sealed() -> Vec<u8> {
    seal(b"original", &Cover::standard()).0
}

struct Scene {
    _folder: tempfile::TempDir,
    library: Library,
    user: UserName,
}

impl Scene {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let library = Library::at(folder.path().join("library"));
        Self { _folder: folder, library, user: "ben".parse().unwrap() }
    }
}

#[test]
fn a_library_is_kept_by_one_peer_at_a_time() {
    let Scene { _folder, library, user } = Scene::new();
    assert!(!library.exists());
    let kept = library.keep(&user).unwrap();
    assert!(library.exists());
    let refused = library.keep(&user).unwrap_err().to_string();
    assert!(refused.starts_with("another peer of ben is running already"), "{refused}");
    drop(kept);
    library.keep(&user).unwrap();
}

#[test]
fn files_that_come_change_and_go_are_noticed_once() {
    let Scene { _folder, library, user } = Scene::new();
    let _kept = library.keep(&user).unwrap();
    let mut scan = Scan::default();
    assert!(library.update(&mut scan).unwrap().is_empty());
    let path = library.put(IMAGE, "Lake", &sealed()).unwrap();
    fs::write(library.folder().join("other.png"), "no picture").unwrap();
    let changes = library.update(&mut scan).unwrap();
    assert_eq!((&changes.new, changes.gone.len()), (&vec![path.clone()], 0));
    assert!(library.update(&mut scan).unwrap().is_empty());
    let items = library.items().unwrap();
    assert_eq!((items.len(), items[0].image, items[0].owner.as_str()), (1, IMAGE, "anna"));
    assert_eq!(items[0].title(), "Lake");
    // A manifest was there before the file.
    let key = veil_crypto::identity::KeyPair::from_seed([1; 32]);
    let holding = Holding::sign(&path, IMAGE, &key, &HashCache::default()).unwrap();
    holding.manifest().write(&library.manifest_file(IMAGE)).unwrap();
    assert_eq!(library.put(IMAGE, "Lake", &sealed()).unwrap(), path);
    assert_eq!(library.update(&mut scan).unwrap().new, std::slice::from_ref(&path));
    assert_eq!(scan.items().next().unwrap().manifest.as_ref(), Some(holding.manifest()));
    assert!(scan.items().next().unwrap().has_given_name());
    fs::remove_file(&path).unwrap();
    assert_eq!(library.update(&mut scan).unwrap().gone, [path]);
    assert_eq!(scan.items().count(), 0);
    // It is remembered that it was there.
    assert!(library.ever_fetched().contains(&IMAGE));
}

#[test]
fn an_image_whose_permissions_were_half_written_stays_in_the_library() {
    let Scene { _folder, library, user } = Scene::new();
    let _kept = library.keep(&user).unwrap();
    let mut torn = sealed();
    // The checksum of the rows with the block is wrong, and the block itself is intact.
    torn[100] ^= 0x10;
    let path = library.put(IMAGE, "Lake", &torn).unwrap();
    assert_eq!(library.items().unwrap().len(), 1);
    Reading::open(&path, Duration::ZERO).unwrap().read().unwrap();
}

#[test]
fn incomplete_files_belong_to_images_and_have_sizes() {
    let Scene { _folder, library, user } = Scene::new();
    let _kept = library.keep(&user).unwrap();
    fs::write(library.path_for(IMAGE, "The lake").with_added_extension("part"), [7; 10]).unwrap();
    fs::write(library.folder().join("other.part"), [7; 10]).unwrap();
    assert_eq!(library.partial_images().unwrap(), BTreeMap::from([(IMAGE, 10)]));
    assert_eq!(library.begun(IMAGE), Some(library.path_for(IMAGE, "The lake")));
    assert_eq!(library.begun(ImageId(8)), None);
    assert!(library.ever_fetched().is_empty());
    library.discard_begun(ImageId(8)).unwrap();
    library.discard_begun(IMAGE).unwrap();
    assert_eq!(library.partial().unwrap(), ["other"]);
}

#[test]
fn the_index_remembers_and_a_damaged_one_is_made_again() {
    let Scene { _folder, library, user } = Scene::new();
    let _kept = library.keep(&user).unwrap();
    library.put(IMAGE, "Lake", &sealed()).unwrap();
    let items = library.items().unwrap();
    let index = library.index();
    index.write(&items, &[]);
    drop(index);
    let index = library.index();
    assert_eq!(index.items(), items);
    index.write(&[], &[items[0].path.clone()]);
    assert_eq!(index.items(), []);
    drop(index);
    fs::write(library.hidden().join("index.redb"), [7; 10_000]).unwrap();
    let index = library.index();
    assert_eq!(index.items(), []);
    index.write(&items, &[]);
    assert_eq!(index.items(), items);
}

#[tokio::test]
async fn the_bell_rings_for_new_files() {
    let Scene { _folder, library, user } = Scene::new();
    let _kept = library.keep(&user).unwrap();
    let bell = library.bell().unwrap();
    library.put(IMAGE, "Lake", &sealed()).unwrap();
    bell.rung().await.unwrap();
    // Without a peer, nobody waits.
    drop(bell);
    library.put(IMAGE, "Lake", &sealed()).unwrap();
}

#[test]
fn a_file_that_cannot_be_read_for_a_while_is_read_again() {
    let Scene { _folder, library, user } = Scene::new();
    let _kept = library.keep(&user).unwrap();
    let (path, mut scan) = (library.put(IMAGE, "Lake", &sealed()).unwrap(), Scan::default());
    // Permissions would not stop root.
    fs::create_dir_all(library.manifest_file(IMAGE)).unwrap();
    assert!(library.update(&mut scan).unwrap().is_empty());
    assert_eq!((scan.unread(), library.read_item(&path).is_ok()), (vec![path.clone()], false));
    fs::remove_dir(library.manifest_file(IMAGE)).unwrap();
    assert!(library.read_item(&path).is_ok());
    assert_eq!(library.update(&mut scan).unwrap().new, [path]);
}
