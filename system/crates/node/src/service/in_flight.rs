//! Counts the requests of clients that are in flight, so that a node that is stopping answers them first.

use std::{
    sync::atomic::{AtomicBool, AtomicUsize, Ordering},
    time::Duration,
};

use tokio::sync::Notify;

/// Counts requests from their arrival to their answer.
#[derive(Default)]
pub(crate) struct InFlight {
    requests: AtomicUsize,
    stopping: AtomicBool,
    last_ended: Notify,
}

impl InFlight {
    /// A request has arrived. It is in flight until the result is dropped. `None` if the node is stopping.
    pub(crate) fn begin(&self) -> Option<Request<'_>> {
        self.requests.fetch_add(1, Ordering::SeqCst);
        let request = Request(self);
        (!self.stopping.load(Ordering::SeqCst)).then_some(request)
    }

    /// Accepts no further requests, and waits for those in flight, but not longer than `timeout`. Returns how
    /// many are left.
    pub(crate) async fn end(&self, timeout: Duration) -> usize {
        self.stopping.store(true, Ordering::SeqCst);
        let none = async {
            while self.requests.load(Ordering::SeqCst) > 0 {
                self.last_ended.notified().await;
            }
        };
        let _ = tokio::time::timeout(timeout, none).await;
        self.requests.load(Ordering::SeqCst)
    }
}

/// A request in flight.
pub(crate) struct Request<'a>(&'a InFlight);

impl Drop for Request<'_> {
    fn drop(&mut self) {
        if self.0.requests.fetch_sub(1, Ordering::SeqCst) == 1 {
            // If nobody waits yet, the notification is kept for the next one who does.
            self.0.last_ended.notify_one();
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(5);

    #[tokio::test(start_paused = true)]
    async fn what_is_in_flight_is_waited_for_and_nothing_more_is_taken() {
        let in_flight = InFlight::default();
        let (first, second) = (in_flight.begin().unwrap(), in_flight.begin().unwrap());
        let began = Instant::now();
        let answering = async {
            tokio::time::sleep(Duration::from_secs(1)).await;
            assert!(in_flight.begin().is_none());
            drop(first);
            tokio::time::sleep(Duration::from_secs(1)).await;
            drop(second);
        };
        let (left, ()) = tokio::join!(in_flight.end(TIMEOUT), answering);
        assert_eq!((left, began.elapsed().as_secs()), (0, 2));
    }

    #[tokio::test(start_paused = true)]
    async fn what_does_not_end_is_not_waited_for_for_ever() {
        let in_flight = InFlight::default();
        let _stuck = in_flight.begin();
        let began = Instant::now();
        assert_eq!(in_flight.end(TIMEOUT).await, 1);
        assert_eq!(began.elapsed().as_secs(), TIMEOUT.as_secs());
    }
}
