//! Continues a cluster with a single node after a majority of the disks was lost for good.
//!
//! The node keeps its whole log, including entries that are not known to be committed, because the last
//! leader may have acknowledged them. Behind them, a membership is written that contains this node alone, as
//! if by a leader of a much later term. The disk gets a new number. So messages of old members, which use the
//! old number, are refused, and none of them is asked for a vote. Everything that only the others had is
//! lost.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    sync::Arc,
};

use openraft::{EntryPayload, vote::leader_id_std::CommittedLeaderId};
use veil_directory::{Command, Refusal, extension::hold::OldViews, legacy::FirstDirectory};
use veil_env::{disk::Disk, network::Network};
use veil_types::{Member, NodeId};
use veil_wire::{connection::CallError, frame::WireError};

use crate::raft::{
    error::OpenError,
    legacy,
    log::{Journal, LogRecord, SEGMENT, replay},
    network::message::{ClusterAnswer, NodeIdentity},
    snapshot::{MachineState, SnapshotStore},
    types::{DiskId, Entry, LogId, MemberRecord, Membership, Proposal, StoredMembership, Vote},
};

/// Distance between the last known term and the term after the recovery. Old members could continue among
/// themselves, and their entries must never be confused with later ones.
const TERMS: u64 = 1_000;

/// Why a cluster cannot be recovered from a folder. Nothing was changed.
#[derive(Debug, thiserror::Error)]
pub enum RecoverError {
    /// A process uses the folder.
    #[error("the data folder is in use: stop the node first")]
    Running,
    /// There is neither a log nor a snapshot.
    #[error("the data folder is empty: there is nothing to recover a cluster from")]
    Empty,
    /// The folder cannot be read or written.
    #[error("cannot read or write the data folder: {0}")]
    Io(io::Error),
    /// The folder is damaged, or another version wrote it.
    #[error("the data folder cannot be used: {0}")]
    Unusable(String),
    /// The node had no vote.
    #[error(
        "according to this folder, node {node} has no vote in the cluster: recover from the folder of a voter"
    )]
    NoVoter {
        /// The node that owns the folder.
        node: NodeId,
    },
    /// The members know the node with another disk.
    #[error(
        "the cluster knows node {node} with disk {known}, but this is disk {disk}: the folder does not belong to the \
         member"
    )]
    OtherDisk {
        /// The node that owns the folder.
        node: NodeId,
        /// The number of the member's disk.
        known: DiskId,
        /// The number of this disk.
        disk: DiskId,
    },
    /// The node is already the only voter.
    #[error("node {node} is already the only voter: start it")]
    Alone {
        /// The node that owns the folder.
        node: NodeId,
    },
}

impl From<OpenError> for RecoverError {
    fn from(error: OpenError) -> Self {
        match error {
            OpenError::Log(error) if error.kind() == io::ErrorKind::ResourceBusy => Self::Running,
            OpenError::Log(error) | OpenError::Snapshot(error) => Self::Io(error),
            OpenError::OtherVersion(reason) | OpenError::Damaged(reason) => Self::Unusable(reason),
        }
    }
}

/// What the folder of the remaining node contains.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SurvivorContents {
    /// The index of its last entry.
    pub last: u64,
    /// The term of that entry.
    pub term: u64,
    /// The last entry that it knows to be committed.
    pub committed: u64,
    /// When its last change was made, milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// Number of users in its directory.
    pub users: u64,
    /// Number of images in its directory.
    pub images: u64,
}

/// The folder of the remaining node. It is locked, so that the node cannot start.
pub struct Survivor {
    node: NodeId,
    journal: Journal,
    /// The state after the last entry of the log.
    machine: MachineState,
    own: MemberRecord,
    others: Vec<MemberRecord>,
}

impl Survivor {
    /// Reads the folder of this node.
    ///
    /// # Errors
    /// If the folder is in use, empty, damaged or unreadable, or if the node is not a voter that needs
    /// others.
    pub fn open(node: NodeId, disk: Arc<dyn Disk>) -> Result<Self, RecoverError> {
        let segments = disk.open_log().map_err(|error| match error.kind() {
            io::ErrorKind::InvalidData => OpenError::OtherVersion(error.to_string()),
            _ => OpenError::Log(error),
        })?;
        if segments.list().map_err(RecoverError::Io)?.is_empty() {
            return Err(RecoverError::Empty);
        }
        // Opening must change nothing, and a migration cannot be undone.
        legacy::upgrade(&*disk, &segments, None)?;
        let (_, mut machine) = SnapshotStore::open(disk).map_err(OpenError::from)?;
        let journal = Journal::open(segments, DiskId::default(), SEGMENT).map_err(OpenError::from)?;
        let state = journal.state();
        if state.last.is_none() && machine.applied.is_none() {
            return Err(RecoverError::Empty);
        }
        if state.purged > machine.applied {
            return Err(RecoverError::Unusable(
                "the snapshot before the first entry of the log is missing".to_owned(),
            ));
        }
        let next = machine.applied.map_or(0, |applied| applied.index + 1);
        replay(&journal, next, |entry| apply(&mut machine, entry)).map_err(RecoverError::Io)?;
        let membership = machine.membership.clone();
        let record = membership.get_node(&node).filter(|_| membership.voter_ids().any(|voter| voter == node));
        let record = record.cloned().ok_or(RecoverError::NoVoter { node })?;
        let disk = state.disk.unwrap_or_default();
        // An interrupted recovery has already changed the number.
        if record.disk != disk && !state.recovered.contains(&record.disk) {
            return Err(RecoverError::OtherDisk { node, known: record.disk, disk });
        }
        if record.disk == disk && membership.voter_ids().count() == 1 {
            return Err(RecoverError::Alone { node });
        }
        let others =
            membership.nodes().filter(|(id, _)| **id != node).map(|(_, record)| record.clone()).collect();
        Ok(Self { node, journal, machine, own: record, others })
    }

    /// What the folder contains. Everything else that the cluster had acknowledged will be lost.
    pub fn contents(&self) -> SurvivorContents {
        let (users, images) = self.machine.directory.counts();
        let index = |entry: Option<LogId>| entry.map_or(0, |entry| entry.index);
        SurvivorContents {
            last: index(self.machine.applied),
            term: self.machine.applied.map_or(0, |entry| entry.committed_leader_id().term),
            committed: index(self.journal.state().committed),
            at_ms: self.machine.directory.clock_ms(),
            users: users as u64,
            images: images as u64,
        }
    }

    /// The other members.
    pub fn others(&self) -> impl Iterator<Item = &Member> {
        self.others.iter().map(|record| &record.member)
    }

    /// Other members that answer, and whose disks are therefore not lost.
    pub async fn living(&self, network: &dyn Network) -> Vec<Member> {
        let asking = self.others.iter().map(async |record| {
            let answer = super::identity::greet(network, &record.member.cluster).await;
            let lives = match answer {
                Ok(ClusterAnswer::Identity(NodeIdentity { node, disk, .. })) => {
                    node == record.member.id && disk == record.disk
                }
                // A program that is too old to say who it is may be that member.
                Err(CallError::Connect { source: WireError::TooOld { .. }, .. }) => true,
                _ => false,
            };
            lives.then(|| record.member.clone())
        });
        futures_util::future::join_all(asking).await.into_iter().flatten().collect()
    }

    /// The entries that record the recovery as a restore at this time, so that devices repeat what was lost.
    pub fn rollback_entries(&self, now_ms: u64, views: OldViews) -> Result<Vec<Command>, Refusal> {
        self.machine.directory.rollback_entries(now_ms, views)
    }

    /// Makes this node the only member. Its disk gets the number `fresh`. The membership follows the `commands`, so that no
    /// interrupted recovery can serve without them.
    ///
    /// # Errors
    /// If the folder cannot be written. The recovery may then be incomplete, and can be repeated.
    pub fn recover(mut self, fresh: DiskId, commands: &[Command]) -> Result<(), RecoverError> {
        let state = self.journal.state();
        let before = self.machine.applied;
        let voted = state.vote.map_or(0, |vote| vote.leader_id.term);
        let term = voted.max(before.map_or(0, |entry| entry.committed_leader_id().term)) + TERMS;
        let first = before.map_or(0, |entry| entry.index + 1);
        let log_id = |index| LogId::new(CommittedLeaderId::new(term), index);
        let record = MemberRecord { disk: fresh, ..self.own.clone() };
        let members =
            Membership::new(vec![BTreeSet::from([self.node])], BTreeMap::from([(self.node, record)]));
        let members = members.map_err(|error| RecoverError::Unusable(error.to_string()))?;
        let payloads = commands.iter().map(|command| Proposal::new(command).map(EntryPayload::Normal));
        let encoded =
            payloads.chain([Ok(EntryPayload::Membership(members))]).zip(first..).map(|(payload, index)| {
                let entry = Entry { log_id: log_id(index), payload: payload.map_err(io::Error::other)? };
                crate::raft::encoding::encode(&entry).map_err(io::Error::other)
            });
        let encoded: Vec<_> = encoded.collect::<Result<_, _>>().map_err(RecoverError::Io)?;
        // A loss of power may separate these records if the log continues in a new segment. The old number
        // comes first, so that the disk can always be recognized as the member's.
        let changed = [LogRecord::Recovered(self.own.disk), LogRecord::Disk(fresh)];
        let mut added = vec![LogRecord::Vote(Vote::new_committed(term, self.node))];
        added.extend(encoded.iter().zip(first..).map(|(bytes, index)| LogRecord::Entry { index, bytes }));
        added.push(LogRecord::Committed(log_id(first + commands.len() as u64)));
        // If the node received a snapshot and lost power before its log recorded that, the log ends before
        // the snapshot.
        let covered = before.filter(|applied| state.last < Some(applied.index)).map(LogRecord::Purged);
        let mut records = changed.iter().chain(&covered).chain(&added);
        let written = records.try_for_each(|record| self.journal.push(record));
        written.and_then(|()| self.journal.flush()).map_err(RecoverError::Io)
    }
}

/// Applies an entry to the state.
fn apply(machine: &mut MachineState, entry: Entry) -> io::Result<()> {
    match entry.payload {
        EntryPayload::Blank => {}
        EntryPayload::Normal(proposal) if let Some(command) = proposal.first_release_command() => {
            let commands = vec![command.map_err(io::Error::other)?];
            machine.directory =
                FirstDirectory::apply_late(&machine.directory, commands).map_err(io::Error::other)?;
        }
        EntryPayload::Normal(proposal) => {
            let command = proposal.command().map_err(io::Error::other)?;
            command.action.check_supported().map_err(io::Error::other)?;
            // Nobody waits for the answer.
            let _ = machine.directory.apply(command);
        }
        EntryPayload::Membership(members) => {
            machine.membership = StoredMembership::new(Some(entry.log_id), members);
        }
    }
    machine.applied = Some(entry.log_id);
    Ok(())
}
