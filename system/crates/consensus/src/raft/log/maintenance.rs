//! Creates segments before they are needed and deletes old ones, on a separate thread, so that commits wait
//! for neither.

use std::{io, mem, sync::Arc};

use tokio::{
    sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel},
    time::Instant,
};
use veil_env::{
    disk::{SegmentFile, Segments},
    executor::{self, Thread, WorkLock},
};

use super::record;

/// The length of an oversized segment is a multiple of this, bytes.
const BLOCK: u64 = 4 << 10;

enum Chore {
    /// Create the [`Next`] segment.
    Make,
    /// In order, oldest first.
    Remove(Vec<u64>),
}

/// Something to do, and when it was ordered.
type Order = (Instant, Chore);

/// A segment of the log.
#[derive(Clone)]
pub(super) struct Segment {
    pub number: u64,
    pub length: u64,
    pub file: Arc<dyn SegmentFile>,
}

/// The segment after the current one. Its lock is held while the thread creates it, so that nobody else does.
enum Next {
    /// Nobody has begun to create it.
    Wanted(u64),
    Made(Segment),
    /// It is in use, or could not be created.
    Gone,
}

/// A handle to the thread. Dropping it ends the thread and waits for it.
pub(super) struct Maintenance {
    segments: Arc<dyn Segments>,
    /// The usual length of a segment, bytes.
    length: u64,
    next: Arc<WorkLock<Next>>,
    chores: Option<UnboundedSender<Order>>,
    thread: Option<Thread>,
}

/// Creates an empty segment.
pub(super) fn make(segments: &dyn Segments, number: u64, length: u64) -> io::Result<Segment> {
    let file = segments.create(number, &record::head(number, length), length)?;
    Ok(Segment { number, length, file })
}

/// Does all chores until the sender is dropped.
async fn work(
    segments: Arc<dyn Segments>,
    length: u64,
    next: Arc<WorkLock<Next>>,
    mut chores: UnboundedReceiver<Order>,
) {
    while let Some((ordered, chore)) = chores.recv().await {
        // What the order relies on is on the disk by then.
        executor::reach(ordered).await;
        match chore {
            Chore::Make => {
                let mut next = next.lock();
                if let Next::Wanted(number) = *next {
                    *next = make(&*segments, number, length).map_or_else(
                        |error| {
                            tracing::warn!(%error, "cannot prepare the next segment of the log");
                            Next::Gone
                        },
                        Next::Made,
                    );
                }
            }
            Chore::Remove(numbers) => {
                // Stop at the first error, so that the remaining segments stay contiguous.
                let removed = numbers.iter().try_for_each(|number| segments.remove(*number));
                if let Err(error) = removed {
                    tracing::warn!(%error, "cannot delete an old segment of the log");
                }
            }
        }
        executor::catch_up().await;
    }
}

impl Maintenance {
    pub(super) fn start(segments: Arc<dyn Segments>, length: u64) -> io::Result<Self> {
        let (sender, chores) = unbounded_channel();
        let next = Arc::new(WorkLock::new(Next::Gone));
        let working = work(segments.clone(), length, next.clone(), chores);
        let thread = Some(executor::spawn_thread("veil-log-files", working)?);
        Ok(Self { segments, length, next, chores: Some(sender), thread })
    }

    fn order(&self, chore: Chore) {
        // Cannot fail: the thread runs as long as this sender exists.
        let _ = self.chores.as_ref().map(|chores| chores.send((executor::now(), chore)));
    }

    /// Starts to create the next segment.
    pub(super) fn prepare(&self, number: u64) {
        *self.next.lock() = Next::Wanted(number);
        self.order(Chore::Make);
    }

    /// Returns the segment that was [prepared](Self::prepare). If the thread has not begun or has failed, or the segment
    /// has less than `least` bytes, creates another one.
    pub(super) fn take(&self, number: u64, least: u64) -> io::Result<Segment> {
        match mem::replace(&mut *self.next.lock(), Next::Gone) {
            Next::Made(segment) if segment.length >= least => Ok(segment),
            _ if least <= self.length => make(&*self.segments, number, self.length),
            _ => make(&*self.segments, number, least.next_multiple_of(BLOCK)),
        }
    }

    pub(super) fn remove(&self, numbers: Vec<u64>) {
        self.order(Chore::Remove(numbers));
    }
}

impl Drop for Maintenance {
    fn drop(&mut self) {
        drop(self.chores.take());
        if let Some(thread) = self.thread.take() {
            thread.join();
        }
    }
}
