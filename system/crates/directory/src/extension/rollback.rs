//! Treats a directory that has gone back in time like one that was restored: it records the loss, and ends all sessions.
//!
//! Nodes that are all started from older copies of their data cannot know that. So devices keep a [`Checkpoint`], and the
//! directory remembers the gaps in which its clock stood still. A checkpoint from within a gap is of a history that was lost.

use serde::{Deserialize, Serialize};
use veil_crypto::identity::ClusterKeys;
use veil_types::{ImageId, RequestId, codec::untrusted};

use super::{
    album::{Grantee, Share},
    dump::Restored,
};
use crate::{
    Applied, Directory, Effect, MAX_RECORDS, Permission, REQUEST_WINDOW_MS, UserRequest,
    command::Execute,
    question::{Context, Question, QuestionError},
};

/// No cluster is stopped, replaced and started in less time, milliseconds.
const MIN_GAP_MS: u64 = 100;
/// Beyond this, the gap that is shortest for its age is forgotten.
const MAX_GAPS: usize = 1_024;
const PURPOSE: &str = "veil 2027-01-02 cluster checkpoints v1";

/// The cluster's statement that its directory has applied a command at this time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checkpoint {
    clock_ms: u64,
    tag: [u8; 32],
}

impl Checkpoint {
    /// Whether a device whose clock shows `now_ms` stores it in place of the `last` one. A cluster that was resumed with a
    /// slow clock issues older ones, and only sees the gap once its clock is right. One from the future proves nothing.
    pub fn replaces(&self, last: &Self, now_ms: u64) -> bool {
        self.clock_ms > last.clock_ms || (self != last && last.clock_ms > now_ms + REQUEST_WINDOW_MS)
    }

    /// Whether this cluster has issued it in a history that the directory has lost, without knowing that.
    pub fn proves_rollback(&self, directory: &Directory, keys: &ClusterKeys, now_ms: u64) -> bool {
        keys.tag(PURPOSE, &self.clock_ms.to_be_bytes()) == self.tag
            && directory.unrecorded_loss(self.clock_ms, now_ms).is_some()
    }
}

/// Exchanges a checkpoint for a current one. Anybody may, because a rollback loses sessions too.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NextCheckpoint {
    /// The one that the device has.
    pub last: Option<Checkpoint>,
}

impl UserRequest for NextCheckpoint {
    const NAME: &'static str = "next_checkpoint";
    /// `None` if the last one proves a rollback, which the device has to [record](RecordRollback).
    type Reply = Option<Checkpoint>;
}

impl Question for NextCheckpoint {
    fn permission(&self) -> Permission<'_> {
        Permission::Anybody
    }

    fn answer(self, directory: &Directory, context: &Context) -> Result<Self::Reply, QuestionError> {
        let (keys, clock_ms) = (&context.keys, directory.clock_ms);
        let is_lost = self.last.is_some_and(|last| last.proves_rollback(directory, keys, context.now_ms));
        Ok((!is_lost)
            .then(|| Checkpoint { clock_ms, tag: keys.tag(PURPOSE, &clock_ms.to_be_bytes()).into() }))
    }
}

/// Records a rollback, once, holds all views, and ends all sessions. The leader checks the proof first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordRollback {
    /// A checkpoint of the history that was lost.
    pub proof: Checkpoint,
}

impl UserRequest for RecordRollback {
    const NAME: &'static str = "record_rollback";
    type Reply = ();
}

impl Execute for RecordRollback {
    fn permission(&self) -> Permission<'_> {
        Permission::Anybody
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        if let Some(loss) = directory.unrecorded_loss(self.proof.clock_ms, directory.clock_ms) {
            directory.restores.insert(loss);
            if directory.cluster_version >= 6 {
                directory.hold_views();
            }
            for session in Vec::from_iter(directory.sessions.keys().copied()) {
                directory.forget_session(session);
            }
        }
        Ok(Effect::Done)
    }
}

/// Takes images back from all their viewers, for an operator who cannot know which revocations were lost.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RevokeViews {
    #[serde(deserialize_with = "untrusted::list::<_, _, MAX_RECORDS>")]
    images: Vec<ImageId>,
}

impl RevokeViews {
    /// The commands for any number of images.
    pub fn of(images: impl Iterator<Item = ImageId>) -> Vec<Self> {
        Vec::from_iter(images).chunks(MAX_RECORDS).map(|images| Self { images: images.to_vec() }).collect()
    }
}

impl UserRequest for RevokeViews {
    const NAME: &'static str = "revoke_views";
    type Reply = ();
}

impl Execute for RevokeViews {
    fn permission(&self) -> Permission<'_> {
        Permission::Operator
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        directory.atomically(|directory| {
            for id in self.images {
                let Some(image) = directory.images.get(&id).cloned() else { continue };
                let owner = Grantee::User(image.owner.clone());
                for (grantee, _) in image.all_grants().filter(|(grantee, _)| *grantee != owner) {
                    directory.end_share(&image.owner, Share { grantee, views: 0, images: vec![id] })?;
                }
            }
            Ok(())
        })
    }
}

impl Directory {
    /// Moves the clock forward, and remembers the gap.
    pub(crate) fn advance_clock(&mut self, now_ms: u64) {
        if let Some(gap) = self.open_gap(now_ms).filter(|_| self.cluster_version >= 4) {
            self.gaps.insert(gap);
            let age_in_lengths =
                |gap: &Restored| now_ms.abs_diff(gap.at_ms) / gap.at_ms.abs_diff(gap.taken_ms).max(1);
            if self.gaps.len() > MAX_GAPS
                && let Some(least) = self.gaps.iter().copied().max_by_key(age_in_lengths)
            {
                self.gaps.remove(&least);
            }
        }
        self.clock_ms = now_ms;
    }

    /// The time since the last command. A directory that has had none is new, and may be about to load a dump.
    fn open_gap(&self, now_ms: u64) -> Option<Restored> {
        (self.clock_ms > 0 && now_ms.saturating_sub(self.clock_ms) >= MIN_GAP_MS)
            .then_some(Restored { taken_ms: self.clock_ms, at_ms: now_ms })
    }

    /// The gap that has swallowed a command of this time, unless a restore explains it.
    fn unrecorded_loss(&self, clock_ms: u64, now_ms: u64) -> Option<Restored> {
        let contains = |span: &Restored| span.taken_ms < clock_ms && clock_ms < span.at_ms;
        let mut gaps = self.gaps.iter().copied().chain(self.open_gap(now_ms));
        gaps.find(contains).filter(|_| !self.restores.iter().any(contains))
    }
}
