//! The migration of log 6 and snapshot 4.

use std::{collections::BTreeSet, fs, path::Path, sync::Arc};

use veil_consensus::{DiskId, raft::Survivor};
use veil_directory::{Action, Command};
use veil_env::disk::Folder;
use veil_node::NodeConfig;
use veil_types::codec;

use super::{FIRST, Release, TIMEOUT, edit, files};

const COMMITTED: u8 = 3;
const ENTRY: u8 = 6;
const FIRST_SEGMENT: &str = "log/0000000001.log";

/// A log of version 6 in one segment: its batches, and the bytes of their records.
pub struct OldLog(Vec<Vec<Vec<u8>>>);

impl OldLog {
    pub fn read(data: &Path) -> Self {
        let bytes = fs::read(data.join(FIRST_SEGMENT)).unwrap();
        let number = |at: usize| u32::from_le_bytes(bytes[at..at + 4].try_into().unwrap()) as usize;
        let (mut batches, mut at) = (Vec::new(), 32);
        while number(at + 8) > 0 {
            let (mut records, end) = (Vec::new(), at + 16 + number(at + 8));
            at += 16;
            while at < end {
                records.push(bytes[at..at + 9 + number(at + 4)].to_vec());
                at += 9 + number(at + 4);
            }
            batches.push(records);
            at = (end + 1).next_multiple_of(16);
        }
        Self(batches)
    }

    /// Forgets what is committed, except for the first `kept` records about it.
    pub fn forget_commits(mut self, mut kept: usize) -> Self {
        let mut keep = |record: &Vec<u8>| {
            record[8] != COMMITTED || kept.checked_sub(1).map(|less| kept = less).is_some()
        };
        self.0.iter_mut().for_each(|batch| batch.retain(&mut keep));
        self
    }

    /// Writes it, and an empty segment behind it. Both are short, which saves time.
    pub fn write(&self, data: &Path) {
        let checked = |bytes: &[u8]| [bytes, &crc32fast::hash(bytes).to_le_bytes()].concat();
        let length: u64 = 64 << 10;
        for (segment, batches) in [(1_u64, &self.0[..]), (2, &[])] {
            let mut bytes = checked(&[*b"VEILLOG\x06", segment.to_le_bytes(), length.to_le_bytes()].concat());
            for (sequence, batch) in (1_u64..).zip(batches) {
                bytes.resize(bytes.len().next_multiple_of(16), 0);
                let records = batch.concat();
                bytes.extend(checked(
                    &[&sequence.to_le_bytes()[..], &(records.len() as u32).to_le_bytes()].concat(),
                ));
                bytes.extend(records.into_iter().chain([0xff]));
            }
            bytes.resize(length as usize, 0);
            fs::write(data.join(format!("log/{segment:010}.log")), bytes).unwrap();
        }
    }

    /// The encoded commands.
    fn commands(&self) -> impl Iterator<Item = Vec<u8>> {
        let entries = self.0.iter().flatten().filter(|record| record[8] == ENTRY);
        // Term, index, the kind of the entry, and the command.
        let decoded =
            entries.filter_map(|record| codec::decode::<(u64, u64, u8, Vec<u8>)>(&record[17..]).ok());
        decoded.filter(|(_, _, kind, _)| *kind == 1).map(|(.., command)| command)
    }
}

#[test]
fn the_fixture_has_every_kind_of_command() {
    let log = OldLog::read(&Release::unpack(FIRST).at("three/n2/data"));
    let kind = |command: Vec<u8>| {
        codec::decode_first::<(u128, u64, veil_directory::Actor, u8)>(&mut command.as_slice()).unwrap().3
    };
    assert_eq!(log.commands().map(kind).collect::<BTreeSet<_>>(), (0..24).collect());
}

/// The first release has applied the commands on node 1, and this program does on node 2.
#[test_support::simulated]
async fn the_tail_of_the_longest_log_is_committed_by_the_old_rules() {
    for commits in [0, 40, usize::MAX] {
        let release = Release::revive(FIRST);
        let mut cluster = release.cluster("three");
        OldLog::read(&cluster.data(2)).forget_commits(commits).write(&cluster.data(2));
        cluster.start(&[1, 3]).await;
        assert_eq!(cluster.views_left("ben").await, 9);
        cluster.start(&[2]).await;
        cluster.hash().await;
        cluster.stop().await;
    }
}

#[test_support::simulated]
async fn the_directory_does_not_depend_on_what_was_known_to_be_committed() {
    let release = Release::revive(FIRST);
    let (mut hashes, log) = (BTreeSet::new(), OldLog::read(&release.at("one/n1/data")));
    for commits in (0..log.0.len()).step_by(5) {
        let mut cluster = release.cluster("one");
        fs::remove_dir_all(cluster.data(1)).unwrap();
        fs::create_dir_all(cluster.data(1).join("log")).unwrap();
        OldLog(log.0.clone()).forget_commits(commits).write(&cluster.data(1));
        cluster.start(&[1]).await;
        hashes.insert(cluster.hash().await);
        cluster.stop().await;
    }
    assert_eq!(hashes.len(), 1);
}

/// One view is in the snapshot, and one is the last entry of the log.
#[test_support::simulated]
async fn a_retry_after_the_upgrade_spends_no_second_view() {
    let release = Release::revive(FIRST);
    let lake = veil_crypto::seal::SealedFile::read(&release.read("lake.sealed.png"))
        .unwrap()
        .block
        .unverified()
        .image;
    let mut cluster = release.cluster("one-with-snapshot");
    let logs = [OldLog::read(&release.at("one/n1/data")), OldLog::read(&cluster.data(1))];
    let commands =
        logs.iter().flat_map(OldLog::commands).filter_map(|bytes| codec::decode::<Command>(&bytes).ok());
    let views =
        commands.filter(|command| matches!(&command.action, Action::OpenView(view) if view.image == lake));
    let requests: BTreeSet<_> = views.map(|command| command.request).collect();
    cluster.start(&[1]).await;
    let (ben, mut answers) = (cluster.user("ben").await, Vec::new());
    for request in requests {
        let opened = ben.client.open_view(ben.user.clone(), lake).request(request).timeout(TIMEOUT).await;
        answers.push(opened.unwrap().views_left);
    }
    assert_eq!((answers, cluster.views_left("ben").await), (vec![Some(4), Some(3)], 3));
}

#[test_support::simulated]
async fn a_cluster_is_recovered_from_one_old_folder() {
    let release = Release::revive(FIRST);
    let mut cluster = release.cluster("three");
    let data = cluster.data(1);
    let open = || Survivor::open(1, Arc::new(Folder::create(&data).unwrap()));
    let before = files(&data);
    let refused = open().err().unwrap().to_string();
    assert!(refused.contains("start the node once"), "{refused}");
    assert_eq!(files(&data), before);
    cluster.start(&[1]).await;
    cluster.stop().await;
    open().unwrap().recover(DiskId::new(1, 1), &[]).unwrap();
    cluster.start(&[1]).await;
    assert_eq!(cluster.views_left("ben").await, 9);
}

#[test_support::simulated]
async fn a_folder_that_never_had_an_entry_founds_a_cluster_and_starts_again() {
    let release = Release::revive(FIRST);
    let mut cluster = release.cluster("one");
    let mut log = OldLog::read(&cluster.data(1));
    log.0.truncate(1);
    assert!(log.0[0].iter().all(|record| record[8] != ENTRY));
    log.write(&cluster.data(1));
    for _ in 0..2 {
        cluster.start(&[1]).await;
        cluster.hash().await;
        cluster.stop().await;
    }
}

#[test_support::simulated]
async fn a_torn_last_batch_is_left_out() {
    let release = Release::revive(FIRST);
    let mut cluster = release.cluster("one-with-snapshot");
    edit(&cluster.data(1).join(FIRST_SEGMENT), |bytes| {
        let end = bytes.iter().rposition(|byte| *byte != 0).unwrap();
        bytes[end - 20..=end].fill(0);
    });
    cluster.start(&[1]).await;
    assert_eq!(cluster.views_left("ben").await, 4);
}

#[test_support::simulated]
async fn damaged_data_is_refused_and_left_as_it_is() {
    type Harm = fn(&Path);
    let harms: [(&str, Harm, &str); 7] = [
        (FIRST_SEGMENT, |file| edit(file, |bytes| bytes[2_000] ^= 1), "is damaged at byte"),
        (FIRST_SEGMENT, |file| edit(file, |bytes| bytes[9] ^= 1), "no valid header"),
        (FIRST_SEGMENT, |file| edit(file, |bytes| bytes[0] ^= 1), "no valid header"),
        (FIRST_SEGMENT, |file| edit(file, |bytes| bytes.truncate(1 << 20)), "but was created with"),
        (FIRST_SEGMENT, |file| fs::remove_file(file).unwrap(), "segment 1 of the log is missing"),
        ("snapshot", |file| edit(file, |bytes| bytes[500] ^= 1), "checksum does not match"),
        ("snapshot", |file| fs::remove_file(file).unwrap(), "the snapshot before the first entry"),
    ];
    for (file, harm, words) in harms {
        let release = Release::revive(FIRST);
        let mut cluster = release.cluster("three");
        harm(&cluster.data(1).join(file));
        let before = files(&cluster.data(1));
        let error = cluster.try_start(1).await.unwrap_err().to_string();
        assert!(error.starts_with("the data folder is damaged") && error.contains(words), "{error}");
        assert_eq!(files(&cluster.data(1)), before);
    }
}

#[test]
fn a_configuration_may_have_any_value_that_the_first_release_took() {
    let release = Release::unpack(FIRST);
    let (path, text) = (release.at("one/n1/node.toml"), release.text("one/n1/node.toml"));
    fs::write(&path, text.replace("20000", "5000000")).unwrap();
    assert_eq!(NodeConfig::load(&path).unwrap().raft.snapshot_every, 5_000_000);
    fs::write(&path, text.replace("peer = \"127.0.0.1:7201\" }", "peer = \"a:1\", cluster = \"b:1\" }"))
        .unwrap();
    let error = NodeConfig::load(&path).unwrap_err().to_string();
    assert!(error.contains("unknown field `peer`") && error.contains("line 5"), "{error}");
}
