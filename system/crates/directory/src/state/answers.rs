//! Remembers the answers to requests, so that a retry has no second effect.
//!
//! A request id contains the time of the request. Answers are kept for [`REQUEST_WINDOW_MS`], and older requests are
//! refused. So it is safe to forget their answers, and each command forgets a few. It is also safe if the clock is set
//! back: requests from periods whose answers were forgotten are refused forever, see [`Forgotten`].
//!
//! A client can [acknowledge](Answers::acknowledge) a batch of answers earlier. One tombstone then stands for all of them,
//! and refuses late duplicates.
//!
//! If there is no space for an answer, the request is refused before it has an effect. That refusal is not remembered,
//! because it says nothing about earlier attempts. Every user has a share of the space, and the last quarter is
//! reserved for users with few requests. Nodes [pace](Pace) requests, so that they seldom reach these limits.

use std::time::Duration;

use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use veil_types::{
    RequestId, UserName, codec,
    mutant::{Mutant, is_planted},
};

use super::forgotten::Forgotten;
use crate::{Applied, Effect, Identity, REQUEST_WINDOW_MS, Refusal};

/// The maximum number of answers that one command forgets. It is more than a command adds, but few enough to be quick.
pub const FORGET_AT_ONCE: usize = 8;
/// The fixed size of a remembered answer, bytes: id, fingerprint, share, and its place in the tree.
const ANSWER: u64 = 128;
/// One user may have one part in this many of the space.
const SHARE: u64 = 4;
/// When only a quarter of the space is left, users with one part in this many get no more.
const SMALL_SHARE: u64 = 1_024;
/// How many times slower a [`Pace`] becomes at its limit.
const MAX_BRAKE: f64 = 16.0;

/// The number of request ids in a batch. The first one is that of its tombstone.
pub(crate) const BATCH_SIZE: u32 = 1 << 10;
/// The fingerprint of a tombstone, which is otherwise stored like an answer.
const TOMBSTONE: Fingerprint = *b"acked\0\0\0";

pub type Fingerprint = [u8; 8];

/// The share to which an answer is charged. It is a hash of the name, because names are long and there are many
/// answers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Payer([u8; 8]);

impl Payer {
    /// All unauthenticated clients together.
    const UNAUTHENTICATED: Self = Self([0; 8]);
    /// Operators can always continue, so that they can solve the problem.
    const OPERATORS: Self = Self([0xff; 8]);

    /// The share to which a request of `identity` is charged. Nodes also send requests for users who have `proven` who
    /// they are.
    pub fn of(identity: &Identity, proven: Option<&UserName>) -> Self {
        match (identity, proven) {
            (Identity::User(name, _), _) | (Identity::Node, Some(name)) => Self::user(name),
            (Identity::Unauthenticated, _) => Self::UNAUTHENTICATED,
            (Identity::Operator | Identity::Node, _) => Self::OPERATORS,
        }
    }

    fn user(name: &UserName) -> Self {
        let mut short = [0; 8];
        short.copy_from_slice(&blake3::hash(name.as_str().as_bytes()).as_bytes()[..8]);
        Self(short)
    }
}

/// A rate at which requests do not exhaust a limit. From a quarter of the limit on, the rest has to last until the answers
/// so far have expired.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Pace {
    /// The share that has this limit; `None` for all together.
    pub share: Option<[u8; 8]>,
    /// The time between two requests.
    pub interval: Duration,
    /// Whether this request only counts against the rate, and need not wait, because its user has few answers.
    pub is_exempt: bool,
    /// The size of the answers, bytes.
    pub used: u64,
    /// The limit, bytes.
    pub limit: u64,
}

/// A remembered answer.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Remembered {
    fingerprint: Fingerprint,
    payer: Payer,
    /// Encoded, most answers take a few bytes instead of more than a hundred.
    answer: Box<[u8]>,
}

impl Remembered {
    fn bytes(&self) -> u64 {
        ANSWER + self.answer.len() as u64
    }
}

#[derive(Debug, Clone, Default, PartialEq)]
pub struct Answers {
    all: OrdMap<RequestId, Remembered>,
    forgotten: Forgotten,
    /// The total size in bytes. It follows from the answers, as do the shares.
    bytes: u64,
    shares: OrdMap<Payer, u64>,
}

impl Answers {
    /// Refuses a request that may have been applied before, but whose answer is forgotten or soon will be.
    pub fn check_time(&self, request: RequestId, now_ms: u64) -> Result<(), Refusal> {
        let in_time = in_time(request, now_ms);
        match self.contains(request) {
            // The id is in the future, because the clock was set back.
            true if request.unix_ms() > now_ms => Ok(()),
            // It does not matter whether its answer has been forgotten yet.
            true => in_time,
            false if self.is_acknowledged(request) => Err(Refusal::AnsweredBefore { request }),
            false => match self.forgotten.until(request.unix_ms()) {
                Some(until_ms) => in_time.and(Err(Refusal::RequestForgotten { request, until_ms })),
                None => in_time,
            },
        }
    }

    fn is_acknowledged(&self, request: RequestId) -> bool {
        self.all.get(&batch_of(request)).is_some_and(|first| first.fingerprint == TOMBSTONE)
    }

    /// The requests of a batch whose answers are remembered.
    pub(crate) fn in_batch(&self, batch: RequestId) -> impl Iterator<Item = (&RequestId, &Remembered)> {
        self.all.range(RequestId(batch.0 + 1)..=RequestId(batch.0 + u128::from(BATCH_SIZE - 1)))
    }

    /// Replaces the answers of a batch by a tombstone, and returns their number. The tombstone is charged like the first of
    /// them, so no share grows.
    pub(crate) fn acknowledge(&mut self, batch: RequestId) -> usize {
        let requests: Vec<_> = self.in_batch(batch).map(|(request, first)| (*request, first.payer)).collect();
        for (request, _) in &requests {
            self.remove(*request);
        }
        if let Some((_, payer)) = requests.first().filter(|_| !is_planted(Mutant::AcknowledgedAgain)) {
            self.remember(batch, TOMBSTONE, *payer, &Ok(Effect::Done));
        }
        requests.len()
    }

    /// If new requests from this time are refused, returns until when.
    pub fn refused_until(&self, ms: u64) -> Option<u64> {
        self.forgotten.until(ms)
    }

    /// Returns the remembered answer to a request, or why there is none.
    pub fn recall(&self, request: RequestId, fingerprint: Fingerprint) -> Applied {
        let first = self.all.get(&request).filter(|first| first.fingerprint == fingerprint);
        // The answer was encoded by this type, so it can be decoded.
        let answer = first.and_then(|first| codec::decode(&first.answer).ok());
        answer.unwrap_or(Err(Refusal::RequestReused { request }))
    }

    pub fn contains(&self, request: RequestId) -> bool {
        self.all.contains_key(&request)
    }

    pub fn iter(&self) -> impl Iterator<Item = (&RequestId, &Remembered)> {
        self.all.iter()
    }

    /// The periods from which answers were forgotten, if there are any.
    pub fn forgotten(&self) -> impl Iterator<Item = &Forgotten> {
        std::iter::once(&self.forgotten).filter(|forgotten| **forgotten != Forgotten::default())
    }

    /// Restores the periods from which answers were forgotten.
    pub fn set_forgotten(&mut self, forgotten: Forgotten) {
        self.forgotten = forgotten;
    }

    pub fn count(&self) -> u64 {
        self.all.len() as u64
    }

    /// The time of the newest request, in milliseconds since the Unix epoch.
    pub fn newest_ms(&self) -> Option<u64> {
        self.all.get_max().map(|(request, _)| request.unix_ms())
    }

    /// The size of all answers, in bytes.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Refuses if `payer` may not have another answer. `room` is the total space, in bytes.
    pub fn room_for(&self, payer: Payer, room: u64) -> Result<(), Refusal> {
        let has = self.shares.get(&payer).copied().unwrap_or_default();
        let (value, limit) = match payer {
            Payer::OPERATORS => return Ok(()),
            _ if self.bytes >= room => (self.bytes, room),
            _ if self.bytes >= crowded_from(room) => (has, room / SMALL_SHARE),
            _ => (has, room / SHARE),
        };
        match value < limit {
            true => Ok(()),
            false => Err(Refusal::AnswersFull { value, limit }),
        }
    }

    /// The rates that apply to a request of a payer, who is only looked up if the space is filling.
    pub fn paces(&self, payer: impl FnOnce() -> Option<Payer>, room: u64) -> [Option<Pace>; 2] {
        let payer = (self.bytes >= room / SHARE / 4).then(payer).flatten();
        let Some(payer) = payer.filter(|payer| *payer != Payer::OPERATORS) else { return [None; 2] };
        let has = self.shares.get(&payer).copied().unwrap_or_default();
        let pace = |share, used: u64, limit: u64, is_exempt| {
            let answers = (limit - limit / 4) as f64 * self.count() as f64 / self.bytes as f64;
            // Answers may be larger than the mean, so the rate falls further in the last eighth.
            let brake = (limit as f64 / 8.0 / limit.saturating_sub(used).max(1) as f64).clamp(1.0, MAX_BRAKE);
            let interval = || Duration::from_millis(REQUEST_WINDOW_MS).mul_f64(brake / answers);
            (used >= limit / 4).then(|| Pace { share, interval: interval(), is_exempt, used, limit })
        };
        let is_light = has < room / SMALL_SHARE && self.bytes < crowded_from(room);
        // A request that will be refused must not take the turn of another user.
        let limit = if self.bytes < crowded_from(room) { crowded_from(room) } else { room };
        let of_all = self.room_for(payer, room).ok().and_then(|()| pace(None, self.bytes, limit, is_light));
        [pace(Some(payer.0), has, room / SHARE, false), of_all]
    }

    pub fn remember(&mut self, request: RequestId, fingerprint: Fingerprint, payer: Payer, answer: &Applied) {
        // The answer results from an action that was decoded, and is smaller.
        let answer = codec::encode(answer).unwrap_or_default().into_boxed_slice();
        self.insert(request, Remembered { fingerprint, payer, answer });
    }

    pub fn insert(&mut self, request: RequestId, remembered: Remembered) {
        let (payer, bytes) = (remembered.payer, remembered.bytes());
        if let Some(earlier) = self.all.insert(request, remembered) {
            self.release(&earlier);
        }
        self.bytes += bytes;
        *self.shares.entry(payer).or_default() += bytes;
    }

    fn remove(&mut self, request: RequestId) {
        if let Some(forgotten) = self.all.remove(&request) {
            self.release(&forgotten);
        }
    }

    fn release(&mut self, forgotten: &Remembered) {
        let bytes = forgotten.bytes();
        // As in `Accounts::release`, only tests stop at a bug.
        debug_assert!(self.bytes >= bytes, "an answer of {bytes} bytes was never counted");
        self.bytes = self.bytes.saturating_sub(bytes);
        match self.shares.get_mut(&forgotten.payer) {
            Some(share) if *share > bytes => *share -= bytes,
            _ => drop(self.shares.remove(&forgotten.payer)),
        }
    }

    /// Forgets a few answers to requests that would now be refused anyway, and returns how many: the oldest ones and,
    /// if the clock was set back, those from the future.
    pub fn forget_out_of_time(&mut self, now_ms: u64) -> usize {
        for forgotten in 0..FORGET_AT_ONCE {
            let ends = [self.all.get_min(), self.all.get_max()].into_iter().flatten();
            let out_of_time = ends.map(|(request, _)| *request).find(|id| in_time(*id, now_ms).is_err());
            let Some(request) = out_of_time else { return forgotten };
            self.remove(request);
            self.forgotten.add(request.unix_ms());
        }
        FORGET_AT_ONCE
    }
}

/// The id of the batch to which a request would belong.
pub(crate) fn batch_of(request: RequestId) -> RequestId {
    RequestId(request.0 & !u128::from(BATCH_SIZE - 1))
}

/// The size in bytes from which on only users with few answers get more. `room` is the total space.
pub fn crowded_from(room: u64) -> u64 {
    room / 4 * 3
}

/// Refuses a request whose id is too far from `now_ms`, in either direction.
pub fn in_time(request: RequestId, now_ms: u64) -> Result<(), Refusal> {
    let off_ms = request.unix_ms().abs_diff(now_ms);
    match off_ms > REQUEST_WINDOW_MS {
        true => Err(Refusal::RequestOutOfTime { request, off_ms }),
        false => Ok(()),
    }
}
