//! The log store: what it keeps, and what it refuses.

use openraft::{
    EntryPayload, RaftLogReader,
    entry::RaftEntry,
    storage::{IOFlushed, RaftLogStorage, RaftLogStorageExt},
};
use veil_crypto::identity::PublicKey;
use veil_directory::Register;
use veil_env::disk::Folder;

use super::*;
use crate::raft::{
    encoding,
    log::TAIL_LIMIT,
    types::{Entry, LogId, Proposal, Vote},
};

fn id(term: u64, index: u64) -> LogId {
    LogId::new(openraft::vote::leader_id_std::CommittedLeaderId::new(term), index)
}

fn entry(term: u64, index: u64) -> Entry {
    let user = format!("u{index}").parse().unwrap();
    let register = Register { user, key: PublicKey::from_bytes([index as u8; 32]), password: None };
    let action = Action::Register(register);
    let command =
        Command { request: RequestId(u128::from(index)), at_ms: 7, actor: Actor::Unauthenticated, action };
    Entry::new(id(term, index), EntryPayload::Normal(Proposal::new(&command).unwrap()))
}

/// Opens a log in `folder`. Also returns a receiver that completes when the log is closed.
fn open(folder: &tempfile::TempDir) -> (LogStore, Closed) {
    let disk = Folder::create(folder.path()).unwrap();
    LogStore::open(disk.open_log().unwrap(), DiskId::default(), Stages::default()).unwrap()
}

async fn close(log: LogStore, closed: Closed) {
    drop(log);
    closed.await.unwrap_err();
}

async fn indices(log: &mut LogStore) -> Vec<(u64, u64)> {
    let entries = log.try_get_log_entries(..).await.unwrap();
    entries.iter().map(|entry| (entry.log_id.committed_leader_id().term, entry.log_id.index)).collect()
}

#[tokio::test]
async fn disk_log_vote_and_committed_survive_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let disk = Folder::create(folder.path()).unwrap();
    let number = DiskId::new(7, 7);
    let (mut log, closed) = LogStore::open(disk.open_log().unwrap(), number, Stages::default()).unwrap();
    log.save_vote(&Vote::new(3, 2)).await.unwrap();
    log.save_committed(Some(id(1, 2))).await.unwrap();
    log.blocking_append((1..=9).map(|index| entry(1, index))).await.unwrap();
    close(log, closed).await;

    let (mut log, closed) = open(&folder);
    assert_eq!(log.disk(), number);
    assert_eq!(log.read_vote().await.unwrap(), Some(Vote::new(3, 2)));
    assert_eq!(log.read_committed().await.unwrap(), Some(id(1, 2)));
    assert_eq!(log.try_get_log_entries(9..).await.unwrap(), [entry(1, 9)]);
    // Truncated and purged entries do not come back.
    log.truncate_after(Some(id(1, 5))).await.unwrap();
    log.blocking_append([entry(4, 6), entry(4, 7)]).await.unwrap();
    log.purge(id(1, 3)).await.unwrap();
    close(log, closed).await;

    let (mut log, closed) = open(&folder);
    assert_eq!(indices(&mut log).await, [(1, 4), (1, 5), (4, 6), (4, 7)]);
    let state = log.get_log_state().await.unwrap();
    assert_eq!((state.last_purged_log_id, state.last_log_id), (Some(id(1, 3)), Some(id(4, 7))));
    close(log, closed).await;
}

#[tokio::test]
async fn entries_older_than_those_in_memory_are_read_from_disk() {
    let folder = tempfile::tempdir().unwrap();
    let (mut log, closed) = open(&folder);
    let many = TAIL_LIMIT as u64 + 100;
    log.blocking_append((1..=many).map(|index| entry(1, index))).await.unwrap();
    // The writer trims the memory after it has reported a write. The next write waits for that.
    log.save_vote(&Vote::new(1, 1)).await.unwrap();
    let old = log.try_get_log_entries(1..200).await.unwrap();
    assert_eq!(old.len(), 199);
    assert_eq!(old[0], entry(1, 1));
    let across = log.try_get_log_entries(90..120).await.unwrap();
    assert_eq!(
        across.iter().map(|entry| entry.log_id.index).collect::<Vec<_>>(),
        (90..120).collect::<Vec<_>>()
    );
    close(log, closed).await;
}

#[tokio::test]
async fn a_follower_far_behind_is_served_in_pieces_that_fit_a_frame() {
    let folder = tempfile::tempdir().unwrap();
    let (mut log, closed) = open(&folder);
    // Each is encoded once.
    let proposal = |action| {
        let command = Command { request: RequestId(1), at_ms: 7, actor: Actor::Operator, action };
        Proposal::new(&command).unwrap()
    };
    let keys = vec![(veil_types::ImageId(7), wrapped()); 1_000];
    let large = proposal(Action::Rewrap(veil_directory::Rewrap { under: 1, keys }));
    let small = proposal(Action::Restore(veil_directory::Restore { records: Vec::new() }));
    let entry = |index: u64| {
        let proposal = if index.is_multiple_of(2) { &large } else { &small };
        Entry::new(id(1, index), EntryPayload::Normal(proposal.clone()))
    };
    let size = |entries: &[Entry]| -> usize {
        entries.iter().map(|entry| encoding::encode(entry).unwrap().len()).sum()
    };
    log.blocking_append((1..=2_000).map(entry)).await.unwrap();
    let check = async |log: &mut LogStore, from_disk: bool| {
        let mut next = 1;
        while next <= 2_000 {
            let piece = log.limited_get_log_entries(next, 2_001).await.unwrap();
            assert!(!piece.is_empty() && piece[0].log_id.index == next);
            assert!(piece.len() == 1 || size(&piece) <= 4 << 20, "{} bytes at {next}", size(&piece));
            next += piece.len() as u64;
        }
        assert_eq!(next, 2_001, "from disk: {from_disk}");
    };
    check(&mut log, false).await;
    close(log, closed).await;
    // After reopening, the newest entries are in memory, up to the limit. The rest is read from disk.
    let (mut log, closed) = open(&folder);
    check(&mut log, true).await;
    close(log, closed).await;
}

pub(super) fn wrapped() -> veil_crypto::identity::WrappedKey {
    let keys = veil_crypto::identity::ClusterKeys::from_secret([1; 32]);
    let content = veil_crypto::ContentKey::from_bytes([1; 32]);
    keys.ring().wrap(1, veil_types::ImageId(7), &content, [0; 12]).unwrap()
}

#[tokio::test]
async fn an_entry_that_does_not_follow_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let (mut log, closed) = open(&folder);
    let error = log.blocking_append([entry(1, 1), entry(1, 2), entry(1, 4)]).await.unwrap_err();
    assert!(error.to_string().contains("gap before entry 4"), "{error}");
    close(log, closed).await;
}

#[tokio::test]
async fn one_folder_is_in_use_by_one_log_at_a_time() {
    let folder = tempfile::tempdir().unwrap();
    let (log, closed) = open(&folder);
    let disk = Folder::create(folder.path()).unwrap();
    let refused = disk.open_log().map(drop).unwrap_err();
    assert_eq!(refused.kind(), io::ErrorKind::ResourceBusy, "{refused}");
    close(log, closed).await;
    disk.open_log().unwrap();
}

#[test]
fn the_log_of_an_earlier_version_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("log.redb"), "redb").unwrap();
    let refused = Folder::create(folder.path()).unwrap().open_log().map(drop).unwrap_err();
    assert_eq!(refused.kind(), io::ErrorKind::InvalidData, "{refused}");
    assert!(!folder.path().join("log").exists());
}

#[tokio::test]
async fn committed_ids_are_written_with_what_comes_next() {
    let memory = Memory::default();
    let (mut log, closed) =
        LogStore::open(memory.open_log().unwrap(), DiskId::default(), Stages::default()).unwrap();
    // No sync succeeds, so nothing is acknowledged.
    memory.fail_after(0);
    log.save_committed(Some(id(1, 2))).await.unwrap();
    memory.crash(&Crash::Prefix(0));
    log.save_vote(&Vote::new(1, 1)).await.unwrap();
    close(log, closed).await;
    let (mut log, _closed) =
        LogStore::open(memory.open_log().unwrap(), DiskId::default(), Stages::default()).unwrap();
    assert_eq!(log.read_committed().await.unwrap(), Some(id(1, 2)));
}

#[tokio::test]
async fn on_a_slow_disk_a_vote_waits_for_its_sync() {
    let delay = Duration::from_millis(20);
    let slow = SlowDisk::new(Arc::new(Memory::default()), delay);
    let (mut log, closed) =
        LogStore::open(slow.open_log().unwrap(), DiskId::default(), Stages::default()).unwrap();
    let begun = std::time::Instant::now();
    log.save_vote(&Vote::new(1, 1)).await.unwrap();
    assert!(begun.elapsed() >= delay);
    close(log, closed).await;
}

/// Other nodes may commit these entries, and this one may apply them. They count until they are on disk.
#[tokio::test]
async fn what_a_slow_disk_has_yet_to_write_is_counted() {
    let slow = SlowDisk::new(Arc::new(Memory::default()), Duration::ZERO);
    let hang = slow.hang();
    let (mut log, closed) =
        LogStore::open(slow.open_log().unwrap(), DiskId::default(), Stages::default()).unwrap();
    let extent = log.extent();
    assert_eq!(extent.unwritten(), (0, 0));
    let size = |entries: std::ops::Range<u64>| {
        entries.map(|index| encoding::encode(&entry(1, index)).unwrap().len()).sum::<usize>()
    };
    hang.begin();
    log.append((0..700).map(|index| entry(1, index)), IOFlushed::noop()).await.unwrap();
    assert_eq!(extent.unwritten(), (700, size(0..700)));
    hang.end();
    log.save_vote(&Vote::new(1, 1)).await.unwrap();
    assert_eq!(extent.unwritten(), (0, 0));
    log.append((700..800).map(|index| entry(1, index)), IOFlushed::noop()).await.unwrap();
    log.truncate_after(Some(id(1, 749))).await.unwrap();
    assert_eq!(extent.unwritten(), (0, 0));
    hang.begin();
    log.append((750..760).map(|index| entry(1, index)), IOFlushed::noop()).await.unwrap();
    log.purge(id(1, 754)).await.unwrap();
    assert_eq!(extent.unwritten().1, size(755..760));
    hang.end();
    log.save_vote(&Vote::new(2, 1)).await.unwrap();
    assert_eq!(extent.unwritten(), (0, 0));
    close(log, closed).await;
}

/// The content of a log, if it can be opened.
async fn reopened(folder: &std::path::Path) -> io::Result<(Option<Vote>, Vec<Entry>)> {
    let disk = Folder::create(folder)?;
    let opened = LogStore::open(disk.open_log()?, DiskId::default(), Stages::default());
    let (mut log, closed) = opened.map_err(io::Error::other)?;
    let held = (log.read_vote().await?, log.try_get_log_entries(..).await?);
    close(log, closed).await;
    Ok(held)
}

#[tokio::test]
async fn a_damaged_log_is_refused_or_holds_all_that_it_held() {
    let folder = tempfile::tempdir().unwrap();
    let (mut log, closed) = open(&folder);
    for index in 1..=200 {
        log.save_vote(&Vote::new(index, 2)).await.unwrap();
        log.blocking_append([entry(1, index)]).await.unwrap();
    }
    close(log, closed).await;
    let whole = reopened(folder.path()).await.unwrap();
    assert_eq!(whole.1.len(), 200);
    let segment = folder.path().join("log/0000000001.log");
    let bytes = std::fs::read(&segment).unwrap();
    for length in (0..bytes.len()).step_by(bytes.len() / 7) {
        std::fs::write(&segment, &bytes[..length]).unwrap();
        let held = reopened(folder.path()).await;
        assert!(held.is_err(), "cut at {length} of {}, it opens", bytes.len());
    }
    let written = bytes.iter().rposition(|byte| *byte != 0).unwrap();
    let (mut refused, mut flips) = (0, 0);
    for at in (0..written).filter(|at| *at < 100 || at % 1_009 == 0).chain([written, written + 1]) {
        let mut damaged = bytes.clone();
        damaged[at] ^= 1 << (at % 8);
        std::fs::write(&segment, damaged).unwrap();
        flips += 1;
        match reopened(folder.path()).await {
            Ok(held) => assert_eq!(held, whole, "a bit of byte {at} of {written}"),
            Err(_) => refused += 1,
        }
    }
    // The last flips hit a part that is not in use yet.
    assert!(refused >= flips - 5, "{refused} of {flips} refused");
}

#[test]
fn golden_bytes_of_a_log_entry_and_a_vote() {
    let bytes = encoding::encode(&entry(2, 5)).unwrap();
    assert_eq!(bytes, [&[2, 5, 1, 40, 5, 7, 0, 0, 2, b'u', b'5'][..], &[5; 32], &[0]].concat());
    assert_eq!(encoding::encode(&Vote::new(3, 2)).unwrap(), [3, 1, 2, 0]);
}
