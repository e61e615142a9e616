//! Draws request ids in batches, and acknowledges each batch when its requests have ended. Nodes can then forget the answers,
//! so their memory follows the requests in flight instead of those of the last five minutes.
//!
//! Only ids that the caller never sees are drawn here, so nobody repeats such a request later.

use std::{
    future::IntoFuture,
    sync::{
        Arc, Weak,
        atomic::{AtomicU32, Ordering},
    },
};

use futures_util::future::join_all;
use parking_lot::Mutex;
use tokio::sync::mpsc;
use veil_directory::extension::batch::AcknowledgeBatch;
use veil_env::Entropy;
use veil_types::{
    RequestId,
    mutant::{Mutant, is_planted},
};

use crate::{Client, Inner};

/// A batch gets no more requests after this time, because their ids carry the time at which it was opened. In milliseconds.
const MAX_AGE_MS: u64 = 10_000;
/// Fewer answers are not worth the log entry of an acknowledgement.
const MIN_REQUESTS: u32 = 16;
/// How many batches may wait to be acknowledged. The answers of further ones expire by themselves.
const QUEUE: usize = 256;

/// The batches of a client.
pub(crate) struct Batches {
    open: Mutex<Option<Arc<Batch>>>,
    ended: mpsc::Sender<AcknowledgeBatch>,
}

/// A batch. It ends when it is closed and its last request has dropped it.
pub(crate) struct Batch {
    acknowledgement: AcknowledgeBatch,
    id: RequestId,
    requests: AtomicU32,
    ended: mpsc::Sender<AcknowledgeBatch>,
}

impl Batches {
    /// The receiver gets the batches that have ended.
    pub(crate) fn new() -> (Self, mpsc::Receiver<AcknowledgeBatch>) {
        let (ended, receiver) = mpsc::channel(QUEUE);
        (Self { open: Mutex::default(), ended }, receiver)
    }

    /// Draws an id. The caller keeps the batch until it has made its last attempt.
    pub(crate) fn draw(&self, now_ms: u64, entropy: &Entropy) -> (RequestId, Option<Arc<Batch>>) {
        let mut open = self.open.lock();
        open.take_if(|batch| {
            batch.requests.load(Ordering::Relaxed) == AcknowledgeBatch::MAX_REQUESTS
                || batch.acknowledgement.unix_ms.abs_diff(now_ms) > MAX_AGE_MS
        });
        let batch = open.get_or_insert_with(|| {
            let acknowledgement = AcknowledgeBatch { unix_ms: now_ms, secret: entropy.bits() };
            let id = acknowledgement.id();
            Arc::new(Batch { acknowledgement, id, requests: AtomicU32::new(0), ended: self.ended.clone() })
        });
        let number = batch.requests.fetch_add(1, Ordering::Relaxed) + 1;
        let kept = (!is_planted(Mutant::EarlyAcknowledgement)).then(|| batch.clone());
        (RequestId(batch.id.0 + u128::from(number)), kept)
    }
}

impl Drop for Batch {
    fn drop(&mut self) {
        if *self.requests.get_mut() >= MIN_REQUESTS {
            // The queue may be full, or the client gone.
            let _ = self.ended.try_send(self.acknowledgement);
        }
    }
}

/// Acknowledges batches until the client is dropped.
pub(crate) async fn acknowledge(inner: Weak<Inner>, mut ended: mpsc::Receiver<AcknowledgeBatch>) {
    let mut batches = Vec::new();
    // All at once, so that a distant client keeps up.
    while ended.recv_many(&mut batches, QUEUE).await > 0 {
        let Some(inner) = inner.upgrade() else { return };
        let client = Client::of(inner);
        let sent = batches.drain(..).map(|batch| client.execute(batch).into_future());
        // Answers that are not acknowledged expire by themselves.
        join_all(sent).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_ends_when_it_is_closed_and_its_last_request_has_ended() {
        let (batches, mut ended) = Batches::new();
        let entropy = Entropy::from_seed(1);
        let (slow, in_flight) = batches.draw(5, &entropy);
        let others: Vec<_> =
            (0..AcknowledgeBatch::MAX_REQUESTS).map(|_| batches.draw(5, &entropy).0).collect();
        assert!(ended.try_recv().is_err(), "a request is in flight");
        drop(in_flight);
        let first = ended.try_recv().unwrap().id();
        let (next, own) = others.split_last().unwrap();
        let numbers: Vec<_> = [slow].iter().chain(own).map(|request| request.0 - first.0).collect();
        assert_eq!(numbers, (1..=1_023).collect::<Vec<_>>());
        assert!(next.0.abs_diff(first.0) > 1_024);
    }

    #[test]
    #[cfg(debug_assertions)]
    fn planted_bugs_are_found() {
        veil_types::mutant::assert_found_by(
            Mutant::EarlyAcknowledgement,
            a_batch_ends_when_it_is_closed_and_its_last_request_has_ended,
        );
    }

    #[test]
    fn ids_follow_the_clock_in_both_directions_and_small_batches_are_not_acknowledged() {
        let (batches, mut ended) = Batches::new();
        let entropy = Entropy::from_seed(1);
        let times = [50_000, 60_000, 60_001, 1_000].map(|now_ms| batches.draw(now_ms, &entropy).0.unix_ms());
        assert_eq!(times, [50_000, 50_000, 60_001, 1_000]);
        assert!(ended.try_recv().is_err());
    }
}
