//! Seals images: checks and encrypts an original, hides it in a cover, and records it in the directory.
//! Also lists the tasks in progress, for which a new coordinator asks.

pub(super) mod buffers;

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use parking_lot::Mutex;
use prometheus_client::metrics::histogram::Histogram;
use rand::RngExt;
use stego::Cover;
use tokio::{sync::Semaphore, time::Instant};
use veil_consensus::ReplicatedLog;
use veil_crypto::{
    ContentKey,
    identity::{ClusterKeys, PublicKey, WrapError},
    seal::{BodyHash, Original, Scratch, SealError, SignedBlock, Subject, seal_image},
};
use veil_directory::{
    Action, Actor, Effect, MAX_GRANTS, MAX_GROUP_GRANTS, RecordImage, Refusal, check_title,
};
use veil_env::{Entropy, executor};
use veil_types::{
    ImageId, Media, RequestId,
    mutant::{Mutant, is_planted},
};
use veil_wire::client::{NewImage, Reply, ServiceError};

use self::buffers::Buffers;
use crate::{
    failure::{self, done_without_result, not_run},
    forward::Forwarder,
    keys::SharedKeys,
    pool::Pool,
};

/// Maximum size of an original that a node seals, bytes. Larger ones are sealed on their owner's device.
pub(crate) const MAX_SENT_ORIGINAL: usize = 16 << 20;

/// How long recording a sealed image may take, including elections.
const RECORD_TIMEOUT: Duration = Duration::from_secs(10);

/// Seals images on this node.
pub(crate) struct Sealing {
    pub(crate) pool: Arc<Pool>,
    /// One permit per image in progress, until it is recorded and answered. Each holds the original and the
    /// sealed image in memory.
    pub(crate) places: Semaphore,
    pub(crate) limit: usize,
    pub(crate) working: Working,
    pub(crate) cover: Arc<Cover>,
    pub(crate) buffers: Arc<Buffers>,
    pub(crate) keys: SharedKeys,
    pub(crate) consensus: Arc<dyn ReplicatedLog>,
    pub(crate) entropy: Arc<Entropy>,
    pub(crate) forwarder: Forwarder,
    /// How much longer each image occupies its thread.
    pub(crate) simulated_work: Duration,
    /// How long the sealing threads took.
    pub(crate) durations: Histogram,
}

impl Sealing {
    /// Seals `original` and records it under the request id. A retry, on this or another node, gets the
    /// recorded content key. Its result is identical, except for the time of issue in the permission block.
    ///
    /// The client waits for `time_left`. An image is not accepted if the queue is too long for that.
    /// Otherwise, an overloaded node would only seal images for clients that have given up.
    pub(crate) async fn seal(
        &self,
        request: RequestId,
        actor: Actor,
        new: NewImage,
        original: Bytes,
        time_left: Duration,
    ) -> Result<Reply, ServiceError> {
        let began = Instant::now();
        if original.len() > MAX_SENT_ORIGINAL {
            let field = "bytes of an original that a node seals".to_owned();
            let (value, limit) = (original.len() as u64, MAX_SENT_ORIGINAL as u64);
            return Err(ServiceError::Declined(Refusal::TooMuch { field, value, limit }));
        }
        let media = Original::check(&original).map_err(ServiceError::BadOriginal)?.media;
        let Ok(_place) = self.places.try_acquire() else {
            return Err(ServiceError::busy("sealing tasks", self.limit as u64, self.limit as u64));
        };
        self.pool.has_room_within(time_left).map_err(|full| not_run("sealing tasks", full.into()))?;
        let _begun = self.working.begin(request);
        check(&new).map_err(ServiceError::Declined)?;
        let task = Arc::new(Task { image: ImageId(request.0), media, new, original });
        let key = self.entropy.draw(ContentKey::generate);
        let (known, mut under) = {
            let directory = self.consensus.directory();
            (directory.user(&task.new.owner).map(|user| user.key), directory.wrapping_key())
        };
        // If the owner registered just now, this node may not know the key yet. The directory then returns
        // it.
        let mut owner_key = known.unwrap_or(PublicKey::from_bytes([0; 32]));
        let internal = |error: WrapError| ServiceError::Internal(error.to_string());
        let mut sealed = self.seal_under(&key, owner_key, &task).await?;
        let (wrapped, on_record) = loop {
            let nonce = self.entropy.draw(|rng| rng.random());
            let wrapped = self.keys.get().ring().wrap(under, task.image, &key, nonce).map_err(internal)?;
            let NewImage { owner, grants, group_grants, title } = task.new.clone();
            let record = RecordImage {
                owner,
                owner_key,
                key: wrapped.clone(),
                media,
                length: task.original.len() as u64,
                digest: sealed.digest,
                body: sealed.body,
                grants,
                group_grants,
                title,
            };
            let action = Action::RecordImage(record);
            let proposed = self.forwarder.propose(request, actor, action, RECORD_TIMEOUT).await;
            match proposed.map_err(failure::not_taken)? {
                Ok(Effect::Recorded { key, owner_key }) => break (wrapped, (key, owner_key)),
                // Another key has come into use, which always has a higher number. So this loop ends.
                Err(Refusal::OlderKey { in_use }) if in_use > under => under = in_use,
                // The owner's key has changed. The body is bound to it and must match the record, so seal
                // again.
                Err(Refusal::OtherOwnerKey { in_use }) if in_use != owner_key => {
                    owner_key = in_use;
                    drop(sealed.png);
                    sealed = self.seal_under(&key, owner_key, &task).await?;
                }
                Err(refusal) => return Err(failure::refused(refusal)),
                Ok(_) => return Err(done_without_result(&"the answer belongs to another change")),
            }
        };
        if is_planted(Mutant::SlowSeal) {
            let extra = began.elapsed() / 5;
            // Nothing is lost if it does not run.
            let _ = self.pool.run(move || work_for(extra)).await;
        }
        let image = task.image;
        if on_record == (wrapped, owner_key) {
            return Ok(Reply::Sealed { image, png: sealed.png });
        }
        drop(sealed.png);
        let (wrapped, owner_key) = on_record;
        // The key that wraps a remembered answer may have been dropped.
        let current = self.forwarder.consensus.directory().wrapped_key(image);
        let wrapped = current.filter(|current| current.under > wrapped.under).unwrap_or(wrapped);
        let key =
            self.keys.get().ring().unwrap(image, &wrapped).map_err(|error| done_without_result(&error))?;
        let sealed_again = self.seal_under(&key, owner_key, &task).await;
        let sealed = sealed_again.map_err(|error| done_without_result(&error))?;
        Ok(Reply::Sealed { image, png: sealed.png })
    }

    async fn seal_under(
        &self,
        key: &ContentKey,
        owner_key: PublicKey,
        task: &Arc<Task>,
    ) -> Result<Sealed, ServiceError> {
        let (key, task, issued_ms) = (key.clone(), task.clone(), self.consensus.time().now_ms);
        let (cover, cluster, buffers) = (self.cover.clone(), self.keys.get(), self.buffers.clone());
        let (durations, simulated_work) = (self.durations.clone(), self.simulated_work);
        let work = move || {
            let began = Instant::now();
            let (mut scratch, mut png) = buffers.take();
            let (block, digest, body) = task.encrypt(&key, owner_key, issued_ms, &cluster, &mut scratch)?;
            seal_image(&block, &cover, &mut scratch, &mut png)?;
            if !simulated_work.is_zero() {
                executor::sleep(simulated_work);
            }
            durations.observe(began.elapsed().as_secs_f64());
            Ok(Sealed { png: buffers.lend(scratch, png), digest, body })
        };
        let sealed = self.pool.run(work).await.map_err(|error| not_run("sealing tasks", error))?;
        sealed.map_err(refused)
    }
}

/// Keeps a core busy.
fn work_for(time: Duration) {
    let began = Instant::now();
    while began.elapsed() < time {
        std::hint::spin_loop();
    }
}

/// Refuses early what the directory would refuse anyway.
fn check(new: &NewImage) -> Result<(), Refusal> {
    let too_much = |field: &str, value: usize, limit: usize| Refusal::TooMuch {
        field: field.to_owned(),
        value: value as u64,
        limit: limit as u64,
    };
    let (grants, groups) = (new.grants.len(), new.group_grants.len());
    if grants > MAX_GRANTS {
        return Err(too_much("number of grants", grants, MAX_GRANTS));
    }
    if groups > MAX_GROUP_GRANTS {
        return Err(too_much("number of groups that the image is granted to", groups, MAX_GROUP_GRANTS));
    }
    veil_directory::check_first_views(&new.grants, &new.group_grants)?;
    check_title(&new.title)
}

/// An image that is to be sealed.
struct Task {
    image: ImageId,
    media: Media,
    new: NewImage,
    original: Bytes,
}

/// A sealed image, and what is recorded about it.
struct Sealed {
    png: Bytes,
    /// BLAKE3 of the original.
    digest: [u8; 32],
    body: BodyHash,
}

impl Task {
    /// Encrypts the original into `scratch`. Returns the permission block, and the digests of original and
    /// body.
    fn encrypt(
        &self,
        key: &ContentKey,
        owner_key: PublicKey,
        issued_ms: u64,
        cluster: &ClusterKeys,
        scratch: &mut Scratch,
    ) -> Result<(SignedBlock, [u8; 32], BodyHash), SealError> {
        let Self { image, media, new: NewImage { ref owner, ref grants, .. }, ref original } = *self;
        let (digest, original_len): ([u8; 32], _) = (blake3::hash(original).into(), original.len() as u64);
        let (digest_of, body) = (&digest, None);
        let mut subject =
            Subject { image, owner, owner_key, media, original_len, digest: digest_of, key, body };
        let body = subject.encrypt(original, scratch)?;
        subject.body = Some(body);
        let grants = grants.iter().map(|(viewer, views)| (viewer, *views));
        Ok((subject.block(grants, 0, issued_ms, cluster)?, digest, body))
    }
}

fn refused(error: SealError) -> ServiceError {
    match error {
        SealError::Original(error) => ServiceError::BadOriginal(error),
        // This is not the photo's fault, so another worker may succeed.
        error => ServiceError::Internal(error.to_string()),
    }
}

/// The ids of the requests to seal. If a client has sent a request twice, its id may be listed twice.
#[derive(Debug, Default)]
pub(crate) struct Working(Mutex<Vec<RequestId>>);

/// A task that the node is working on, until this is dropped.
pub(crate) struct Begun<'a> {
    working: &'a Working,
    task: RequestId,
}

impl Working {
    /// Adds a task.
    pub(crate) fn begin(&self, task: RequestId) -> Begun<'_> {
        self.0.lock().push(task);
        Begun { working: self, task }
    }

    /// All tasks.
    pub(crate) fn tasks(&self) -> Vec<RequestId> {
        self.0.lock().clone()
    }
}

impl Drop for Begun<'_> {
    fn drop(&mut self) {
        let mut tasks = self.working.0.lock();
        if let Some(place) = tasks.iter().position(|task| *task == self.task) {
            tasks.swap_remove(place);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_task_is_there_until_everybody_is_done_with_it() {
        let working = Working::default();
        let [first, second] = [1, 1].map(|number| working.begin(RequestId(number)));
        drop(first);
        assert_eq!(working.tasks(), [RequestId(1)]);
        drop(second);
        assert!(working.tasks().is_empty());
    }
}
