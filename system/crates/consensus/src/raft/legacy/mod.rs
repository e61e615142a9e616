//! Migrates a data folder of the first release: log 6 and snapshot 4.
//!
//! The entries that are known to be committed are applied by the rules of that release, and become a snapshot. The others
//! may still be replaced by a leader, so they stay entries, and are [marked](Proposal::of_first_release): whoever applies
//! them later uses the same rules. Vote, disk number and the ids of all entries stay, so Raft sees the same node.
//!
//! 1. Everything is read and checked. Nothing was written so far.
//! 2. The new snapshot is written under a temporary name.
//! 3. The new log is written behind the old one, with a gap in the numbers of the segments.
//! 4. The new snapshot replaces the old one. This commits the migration: until then, each start repeats it.
//! 5. The old segments are deleted, like all segments before a gap, whenever the log is opened.

mod log6;
mod snapshot4;

use std::{collections::BTreeMap, io, sync::Arc};

use openraft::{EntryPayload, vote::leader_id_std::CommittedLeaderId};
use veil_directory::legacy::FirstCommand;
use veil_env::disk::{Disk, Segments, ShortSegments};
use veil_types::Member;

use self::{
    log6::{Log, Payload},
    snapshot4::Snapshot,
};
use super::{
    encoding,
    error::OpenError,
    log::{Damage, Journal, LogError, LogRecord, SEGMENT},
    snapshot::{MachineState, write_state},
    types::{DiskId, Entry, LogId, MemberRecord, Membership, Proposal, StoredMembership, Vote},
};
use crate::{LOG_FORMAT, SNAPSHOT_FORMAT};

const OLD_LOG: u8 = 6;
const OLD_SNAPSHOT: u8 = 4;

/// Refuses versions that this program does not read, and migrates older ones. The log is not opened yet. An old log
/// without any record gets the disk number `fresh`. Without such a number, older versions are refused as well.
pub(super) fn upgrade(
    disk: &dyn Disk,
    segments: &Arc<dyn Segments>,
    fresh: Option<DiskId>,
) -> Result<(), OpenError> {
    let (mut old, mut others) = (Vec::new(), Vec::new());
    for number in segments.list().map_err(OpenError::Log)? {
        let file = segments.open(number).map_err(OpenError::Log)?;
        let version = version(b"VEILLOG", |bytes| file.read_at(bytes, 0)).map_err(OpenError::Log)?;
        let checked = version.map_or(Ok(()), |version| LOG_FORMAT.check(version.into()));
        checked.map_err(|other| OpenError::OtherVersion(format!("log/{number:010}.log: {other}")))?;
        if version == Some(OLD_LOG) { old.push(number) } else { others.push((number, version)) }
    }
    let file = disk.open_snapshot().map_err(OpenError::Snapshot)?;
    let version = file.as_ref().map(|file| version(b"VEILSNAP", |bytes| file.read_at(bytes, 0)));
    let version = version.transpose().map_err(OpenError::Snapshot)?.flatten();
    let checked = version.map_or(Ok(()), |version| SNAPSHOT_FORMAT.check(version.into()));
    checked.map_err(|other| OpenError::OtherVersion(format!("snapshot: {other}")))?;

    let mixed = |what: &str| Err(OpenError::Damaged(format!("{what} of the first release is there alone")));
    let is_committed = version.is_some_and(|version| version != OLD_SNAPSHOT);
    let Some(&last_old) = old.last() else {
        return if version == Some(OLD_SNAPSHOT) { mixed("the snapshot") } else { Ok(()) };
    };
    let first_new = last_old.saturating_add(2);
    // Anything else was not left by a migration, and must not be deleted.
    if let Some(&(segment, _)) =
        others.iter().find(|(number, version)| *number < first_new || version.is_none())
    {
        return Err(LogError::from(Damage::Head { segment }).into());
    }
    if is_committed {
        return if others.is_empty() { mixed("the log") } else { Ok(()) };
    }

    let Some(fresh) = fresh else {
        let advice = "start the node once and stop it, which migrates the folder";
        return Err(OpenError::OtherVersion(format!("its log has version {OLD_LOG}: {advice}")));
    };
    let log = Log::read(&**segments, &old)?;
    let snapshot = file.map(|file| Snapshot::read(&*file)).transpose()?.unwrap_or_default();
    let migration = Migration::plan(log, snapshot, fresh).map_err(OpenError::Damaged)?;
    tracing::warn!(
        "migrating the data folder from log {OLD_LOG} and snapshot {OLD_SNAPSHOT} to log {} and snapshot {}. The release \
         that wrote it cannot read it afterwards",
        LOG_FORMAT.written,
        SNAPSHOT_FORMAT.written
    );
    let unfinished = others.iter().try_for_each(|(number, _)| segments.remove(*number));
    unfinished.map_err(OpenError::Log)?;
    migration.write(disk, segments, first_new)?;
    let (users, images) = migration.state.directory.counts();
    tracing::warn!(
        users,
        images,
        snapshot = migration.state.applied.map_or(0, |id| id.index),
        entries_after_it = migration.tail.len(),
        "the data folder was migrated"
    );
    Ok(())
}

/// The byte after `magic` at the beginning of a file. `None` if it begins with something else.
fn version(magic: &[u8], read: impl FnOnce(&mut [u8]) -> io::Result<()>) -> io::Result<Option<u8>> {
    let mut bytes = vec![0; magic.len() + 1];
    match read(&mut bytes) {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(None),
        read => read.map(|()| bytes.pop().filter(|_| bytes == magic)),
    }
}

/// The content of the folder in today's types.
struct Migration {
    disk: DiskId,
    /// What the new log begins with.
    records: Vec<LogRecord<'static>>,
    state: MachineState,
    /// The entries after the snapshot, with their indexes.
    tail: Vec<(u64, Vec<u8>)>,
}

impl Migration {
    /// Fails with what is wrong with the old data.
    fn plan(log: Log, snapshot: Snapshot, fresh: DiskId) -> Result<Self, String> {
        let Snapshot { mut applied, membership: mut members, mut directory } = snapshot;
        if log.purged > applied {
            return Err("the snapshot before the first entry of the log is missing".to_owned());
        }
        if applied.is_some() && log.vote.is_none() && log.purged.is_none() && log.entries.is_empty() {
            return Err("the log after the snapshot is missing".to_owned());
        }
        // The entry that founds the cluster is the same on all nodes. A log that begins behind a gap needs a purged one.
        let committed = log.committed.map_or(0, |id| id.index);
        let first = applied.map_or(0, |id| id.index + 1);
        // If the power failed while a snapshot was installed, the log may contradict it.
        let contradicts =
            log.entries.iter().any(|entry| entry.id.index + 1 == first && Some(entry.id) != applied);
        let entries = log.entries.into_iter().filter(|entry| entry.id.index >= first && !contradicts);
        let mut tail = Vec::new();
        for (index, log6::Entry { id, payload }) in (first..).zip(entries) {
            if id.index != index {
                return Err(Damage::Gap { index: id.index }.to_string());
            }
            let command =
                |bytes| FirstCommand::decode(bytes).map_err(|error| format!("entry {index}: {error}"));
            if index <= committed {
                match payload {
                    Payload::Blank => {}
                    Payload::Command(bytes) => directory.apply(command(&bytes)?),
                    Payload::Membership(membership) => members = (Some(id), membership),
                }
                applied = Some(id);
                continue;
            }
            let payload = match payload {
                Payload::Blank => EntryPayload::Blank,
                Payload::Command(bytes) => {
                    command(&bytes)?;
                    EntryPayload::Normal(Proposal::of_first_release(&bytes))
                }
                Payload::Membership(old) => EntryPayload::Membership(membership(old)?),
            };
            let entry = encoding::encode(&Entry { log_id: log_id(id), payload });
            tail.push((index, entry.map_err(|error| error.to_string())?));
        }
        let applied = applied.map(log_id);
        let vote = log.vote.map(|log6::Vote { term, voted_for, committed }| {
            let node = voted_for.ok_or("the vote names no node")?;
            Ok::<_, String>(if committed { Vote::new_committed(term, node) } else { Vote::new(term, node) })
        });
        let records = [
            vote.transpose()?.map(LogRecord::Vote),
            applied.map(LogRecord::Committed),
            applied.map(LogRecord::Purged),
        ];
        let state = MachineState {
            applied,
            membership: StoredMembership::new(members.0.map(log_id), membership(members.1)?),
            directory: directory.upgrade().map_err(|error| error.to_string())?,
        };
        let disk = log.disk.map_or(fresh, DiskId::from_bits);
        Ok(Self { disk, records: records.into_iter().flatten().collect(), state, tail })
    }

    fn write(&self, disk: &dyn Disk, segments: &Arc<dyn Segments>, first: u64) -> Result<(), OpenError> {
        let failed = |error: io::Error| {
            OpenError::Log(io::Error::new(
                error.kind(),
                format!("the migration has failed, and is repeated at the next start: {error}"),
            ))
        };
        let write = || -> io::Result<()> {
            let mut file = disk.create_snapshot()?;
            write_state(&self.state, &mut *file)?;
            file.sync()?;
            let length = segments.short().map_or(SEGMENT, ShortSegments::bytes);
            let mut journal = Journal::begin_at(first, segments.clone(), self.disk, length)?;
            let entries = self.tail.iter().map(|(index, bytes)| LogRecord::Entry { index: *index, bytes });
            self.records.iter().copied().chain(entries).try_for_each(|record| journal.push(&record))?;
            journal.flush()?;
            drop(journal);
            file.commit().map(drop)
        };
        write().map_err(failed)
    }
}

fn log_id(old: log6::LogId) -> LogId {
    LogId::new(CommittedLeaderId::new(old.term), old.index)
}

fn membership(old: log6::Membership) -> Result<Membership, String> {
    if old.nodes.is_empty() {
        return Ok(Membership::default());
    }
    let record = |log6::Seat { id, client, peer, disk }| MemberRecord {
        member: Member { id, client, cluster: peer },
        disk: DiskId::from_bits(disk),
    };
    let nodes = old.nodes.into_iter().map(|(id, seat)| (id, record(seat)));
    Membership::new(old.voters, nodes.collect::<BTreeMap<_, _>>()).map_err(|error| error.to_string())
}
