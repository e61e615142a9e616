//! Tests what remains after a loss of power, and disks that hang or fail.

use std::collections::BTreeSet;

use super::{content::SECTOR, *};

const LONG: Duration = Duration::from_secs(1);

/// What remains of `work` after a loss of power, for many seeds.
fn left(
    work: impl Fn(&SimulatedFiles, &Path),
    look: impl Fn(&SimulatedFiles, &Path) -> String,
) -> BTreeSet<String> {
    let folder = Path::new("/data");
    let of_seed = |seed| {
        let files = SimulatedFiles::new(seed, Duration::ZERO);
        files.create_folder(folder).unwrap();
        files.sync_folder(Path::new("/")).unwrap();
        work(&files, folder);
        look(&files.lose_power(Instant::now() + LONG), folder)
    };
    (0..200).map(of_seed).collect()
}

fn text(files: &SimulatedFiles, path: &Path) -> String {
    let Ok(file) = files.open(path) else { return "none".to_owned() };
    let mut bytes = vec![0; file.length().unwrap() as usize];
    file.read_at(&mut bytes, 0).unwrap();
    String::from_utf8(bytes).unwrap().replace('\0', "")
}

fn set(texts: &[&str]) -> BTreeSet<String> {
    texts.iter().map(|text| (*text).to_owned()).collect()
}

#[test]
fn a_file_survives_for_certain_only_with_its_bytes_and_its_name_synced() {
    let write = |synced: bool, named: bool| {
        let work = move |files: &SimulatedFiles, folder: &Path| {
            let file = files.create(&folder.join("a")).unwrap();
            file.write_at(b"bytes", 0).unwrap();
            if synced {
                file.sync().unwrap();
            }
            if named {
                files.sync_folder(folder).unwrap();
            }
        };
        left(work, |files, folder| text(files, &folder.join("a")))
    };
    assert_eq!(write(true, true), set(&["bytes"]));
    assert_eq!(write(true, false), set(&["bytes", "none"]));
    assert_eq!(write(false, true), set(&["bytes", ""]));
}

#[test]
fn a_rename_happens_or_does_not() {
    let work = |files: &SimulatedFiles, folder: &Path| {
        for (name, bytes) in [("old", b"1"), ("new", b"2")] {
            let file = files.create(&folder.join(name)).unwrap();
            file.write_at(bytes, 0).unwrap();
            file.sync().unwrap();
        }
        files.sync_folder(folder).unwrap();
        files.rename(&folder.join("new"), &folder.join("old")).unwrap();
    };
    let look = |files: &SimulatedFiles, folder: &Path| {
        ["old", "new"].map(|name| text(files, &folder.join(name))).join(" ")
    };
    assert_eq!(left(work, look), set(&["1 2", "2 none"]));
}

#[test]
fn a_write_is_torn_between_sectors_and_a_sync_that_has_not_ended_promises_nothing() {
    let files = |seed| {
        let files = SimulatedFiles::new(seed, LONG);
        let path = Path::new("/a");
        let file = files.create(path).unwrap();
        file.write_at(&[b'x'; 2 * SECTOR], 0).unwrap();
        let end = Instant::now() + LONG / 4;
        let _ = executor::simulate(|| (file.sync(), files.sync_folder(Path::new("/"))));
        text(&files.lose_power(end), path)
    };
    let left: BTreeSet<_> = (0..500).map(|seed| files(seed).len()).collect();
    assert_eq!(left, BTreeSet::from([0, "none".len(), SECTOR, 2 * SECTOR]));
}

#[test]
fn a_full_disk_takes_what_it_has_room_for() {
    let files = SimulatedFiles::new(1, Duration::ZERO);
    let file = files.create(Path::new("/a")).unwrap();
    file.reserve(10).unwrap();
    files.fill(true);
    file.write_at(b"inside", 0).unwrap();
    assert_eq!(file.write_at(b"beyond", 8).unwrap_err().kind(), io::ErrorKind::StorageFull);
    files.fill(false);
    file.write_at(b"beyond", 8).unwrap();
}

#[test]
fn one_write_in_two_meets_what_is_wrong_with_the_disk() {
    let files = SimulatedFiles::new(1, Duration::ZERO);
    let file = files.create(Path::new("/a")).unwrap();
    files.disturb(Some(DiskTrouble::Fails));
    let failed = (0..200).filter(|_| file.write_at(b"x", 0).is_err()).count();
    assert!((60..140).contains(&failed), "{failed} of 200");
    files.disturb(Some(DiskTrouble::Hangs(LONG)));
    let seconds_for = |writes| {
        executor::simulate(|| {
            let began = executor::now();
            (0..writes).for_each(|_| file.write_at(b"x", 0).unwrap());
            (executor::now() - began).as_secs()
        })
    };
    let late: u64 = (0..200).map(|_| seconds_for(1)).sum();
    assert!((60..140).contains(&late), "{late} s late");
    assert_eq!(seconds_for(200), 2, "one piece of work hangs twice at most");
    files.disturb(None);
    (0..200).for_each(|_| file.write_at(b"x", 0).unwrap());
}

#[test]
fn what_a_failed_sync_has_left_out_is_not_written_by_the_next_one() {
    let (mut content, now) = (Content::default(), Instant::now());
    let mut random = ChaCha8Rng::seed_from_u64(1);
    let mut left = |content: &Content| content.lose_power(now + LONG, Fate::Lost, &mut random).bytes;
    content.write(Write::Bytes(0, b"bytes".to_vec()));
    content.give_up();
    content.sync(now);
    assert_eq!(content.now.bytes, b"bytes", "it can still be read");
    assert_eq!(left(&content), b"");
    content.write(Write::Bytes(0, b"bytes".to_vec()));
    content.sync(now);
    assert_eq!(left(&content), b"bytes");
}

#[test]
fn one_bit_is_flipped_and_stays_so_when_the_power_fails() {
    let files = SimulatedFiles::new(1, Duration::ZERO);
    assert_eq!(files.flip_bit(), None, "nothing is written yet");
    let path = Path::new("/a");
    let file = files.create(path).unwrap();
    file.write_at(&[0; 64], 0).unwrap();
    file.sync().unwrap();
    files.sync_folder(Path::new("/")).unwrap();
    let (flipped, at) = files.flip_bit().unwrap();
    assert_eq!(flipped, path);
    for files in [&files, &files.lose_power(Instant::now() + LONG)] {
        let mut bytes = [0_u8; 64];
        files.open(path).unwrap().read_at(&mut bytes, 0).unwrap();
        assert_eq!(bytes[at].count_ones(), 1);
        assert_eq!(bytes.iter().filter(|byte| **byte != 0).count(), 1);
    }
}

#[test]
fn a_failure_is_remembered_until_the_next_start() {
    let files = SimulatedFiles::new(1, Duration::ZERO);
    files.create_folder(Path::new("/data")).unwrap();
    let file = files.create(Path::new("/data/a")).unwrap();
    files.fill(true);
    assert!(!files.has_failed());
    file.write_at(b"bytes", 0).unwrap_err();
    files.fill(false);
    assert!(files.has_failed());
    files.begin();
    assert!(!files.has_failed());
    files.flip_bit();
    assert!(files.has_failed());
}

#[test]
fn work_that_is_ahead_of_the_clock_leaves_nothing_if_the_power_fails_before_its_time() {
    executor::simulate(|| {
        let (files, path) = (SimulatedFiles::new(1, Duration::from_millis(1)), Path::new("/a"));
        let at = Instant::now();
        executor::sleep(LONG);
        let file = files.create(path).unwrap();
        file.write_at(b"bytes", 0).unwrap();
        file.sync().unwrap();
        // The second sync has found the name synced, and took it for permanent.
        for _ in 0..2 {
            files.sync_folder(Path::new("/")).unwrap();
        }
        assert_eq!(text(&files.lose_power(at), path), "none");
    });
}
