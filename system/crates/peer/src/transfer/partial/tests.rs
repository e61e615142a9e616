use veil_crypto::identity::KeyPair;

use super::*;
use crate::transfer::{Manifest, PieceHashes};

const IMAGE: ImageId = ImageId(9);

fn owner() -> KeyPair {
    KeyPair::from_seed([1; 32])
}

/// Describes a file of three pieces, all the same.
fn description() -> Description {
    let read = |_, buffer: &mut [u8]| {
        buffer.fill(7);
        Ok(())
    };
    let hashes = PieceHashes::compute(40_000, read).unwrap();
    let manifest = Manifest { image: IMAGE, length: 40_000, root: hashes.root() }.sign(&owner());
    Description { manifest, hashes }
}

fn opened(folder: &Path) -> PartialFile {
    PartialFile::open(&folder.join("photo.png"), IMAGE, Some(&owner().public()), 2).unwrap()
}

const PIECE: &[u8] = &[7; PIECE_LEN];
/// Length of the last piece, bytes.
const LAST: usize = 40_000 - 2 * PIECE_LEN;

#[test]
fn a_full_disk_is_told_and_what_is_there_is_kept() {
    let folder = tempfile::tempdir().unwrap();
    let mut partial = opened(folder.path());
    assert!(partial.describe(description()).unwrap());
    partial.store(0, &[1], PIECE).unwrap();
    let full_disk = File::options().write(true).open("/dev/full").unwrap();
    let file = std::mem::replace(&mut partial.file, Arc::new(full_disk.into()));
    let full = partial.store(0, &[0], PIECE).unwrap_err();
    assert!(matches!(full, StoreError::File(PartialError::Full)), "{full}");
    assert_eq!(partial.progress(), Some((40_000 - 2 * PIECE_LEN as u64, 40_000)));
    drop((partial, file));
    assert_eq!(opened(folder.path()).order(0, 9).unwrap().pieces, [0..1, 2..3]);
}

#[test]
fn each_piece_counts_once_and_late_ones_change_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let partial = opened(folder.path());
    assert_eq!(partial.order(0, 9), Some(Order { root: None, pieces: vec![0..u32::MAX] }));
    assert!(partial.describe(description()).unwrap());
    partial.store(0, &[1], PIECE).unwrap();
    partial.store(1, &[0, 1], &[7; 2 * PIECE_LEN]).unwrap();
    assert_eq!(partial.delivered(), [PIECE_LEN as u64; 2]);
    *partial.is_open.write() = false;
    partial.store(0, &[2], &PIECE[..LAST]).unwrap();
    assert_eq!(partial.order(0, 9).unwrap().pieces, [2..3]);
}

#[test]
fn pieces_before_a_wrong_one_are_kept_in_whatever_order_they_come() {
    // Where the wrong byte is, which piece contains it, and what is missing then.
    let cases = [(0, 2, vec![0..3]), (LAST, 0, vec![0..2]), (LAST + PIECE_LEN, 1, vec![1..2])];
    for (at, wrong, missing) in cases {
        let folder = tempfile::tempdir().unwrap();
        let partial = opened(folder.path());
        assert!(partial.describe(description()).unwrap());
        let mut bytes = vec![7; 40_000];
        bytes[at] = 8;
        let refused = partial.store(0, &[2, 0, 1], &bytes).unwrap_err();
        assert!(matches!(refused, StoreError::WrongBytes { piece } if piece == wrong), "{refused}");
        assert_eq!(partial.order(0, 9).unwrap().pieces, missing);
        drop(partial);
        assert_eq!(opened(folder.path()).order(0, 9).unwrap().pieces, missing);
    }
}

#[test]
fn a_signed_file_that_is_no_sealed_image_is_not_kept() {
    let folder = tempfile::tempdir().unwrap();
    let partial = opened(folder.path());
    assert!(partial.describe(description()).unwrap());
    let (_, block) = veil_user::sealed_copy::fixtures::seal(b"original", &stego::Cover::standard());
    let refused = partial.finish(&block, None).unwrap_err();
    assert!(matches!(refused, PartialError::NotSealed(_)), "{refused}");
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0);
}

#[test]
fn a_link_in_the_place_of_the_partial_file_is_not_followed() {
    let folder = tempfile::tempdir().unwrap();
    let target = folder.path().join("target");
    fs::write(&target, "mine").unwrap();
    std::os::unix::fs::symlink(&target, folder.path().join("photo.png.part")).unwrap();
    let refused =
        PartialFile::open(&folder.path().join("photo.png"), IMAGE, Some(&owner().public()), 1).unwrap_err();
    assert!(matches!(refused, PartialError::Io(_)), "{refused}");
    assert_eq!(fs::read(&target).unwrap(), b"mine");
}

#[test]
fn a_download_that_a_release_has_begun_continues_and_a_newer_one_is_left_alone() {
    for release in ["facbc0a", "23ee089", "1bb21084", "23d34971", "ac55e338", "4e641b35"] {
        let folder = tempfile::tempdir().unwrap();
        test_support::stored::unpack(release, folder.path());
        let at = |name: &str| folder.path().join(name);
        let image = fs::read_to_string(at("fetched.id")).unwrap().parse().unwrap();
        let owner = veil_user::Home::new(at("home")).own_key(&"anna".parse().unwrap()).unwrap().public();
        let (there, total) =
            PartialFile::open(&at("fetched.png"), image, Some(&owner), 1).unwrap().progress().unwrap();
        assert!(0 < there && there < total, "{there} of {total}");

        let library = crate::Library::at(folder.path());
        let path = library.path_for(image, "newer");
        let part = beside(&path, ".part");
        let info = beside(&path, ".part.info");
        fs::write(&part, "pieces").unwrap();
        fs::write(&info, b"VEILPART\x02").unwrap();
        let error = PartialFile::open(&path, image, Some(&owner), 1).unwrap_err().to_string();
        assert!(
            error.ends_with(".part.info: version is 2, this program reads 1: upgrade the program"),
            "{error}"
        );
        assert!(library.discard_begun(image).is_err());
        assert_eq!([fs::read(part).unwrap(), fs::read(info).unwrap()], [&b"pieces"[..], b"VEILPART\x02"]);
    }
}
