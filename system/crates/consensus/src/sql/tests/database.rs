//! A database in memory. Each process has its own connection, on which faults can be injected.

use std::{
    collections::{BTreeMap, VecDeque},
    future::ready,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use parking_lot::Mutex;
use tokio::time::Instant;
use veil_wire::client::MemberRole;

use crate::sql::{
    batch::{Batch, LogPosition},
    store::{Asked, Head, Lease, Snapshot, Store, StoreError},
};

/// What the database contains, and its clock. Clones share both.
#[derive(Clone)]
pub struct Tables {
    content: Arc<Mutex<Content>>,
    began: Instant,
}

impl Default for Tables {
    fn default() -> Self {
        Self { content: Arc::default(), began: Instant::now() }
    }
}

#[derive(Default)]
struct Content {
    version: Option<u32>,
    /// The lease, and until when it lasts.
    lease: Option<(Lease, u64)>,
    members: Vec<MemberRole>,
    /// Batches by the index of their first command.
    log: BTreeMap<u64, Batch>,
    snapshots: Vec<Snapshot>,
    /// By last index and epoch of the snapshot, and number.
    chunks: BTreeMap<(u64, u64, u32), Vec<u8>>,
    /// Whether no chunk but the first of a snapshot is taken, and how many were refused.
    is_full: bool,
    refused: usize,
}

impl Content {
    fn has(&self, epoch: u64) -> bool {
        self.lease.as_ref().is_some_and(|(lease, _)| lease.epoch == epoch)
    }

    fn append(&mut self, epoch: u64, previous: &LogPosition, batch: &Batch) -> bool {
        let follows = self.log.get(&previous.first).is_some_and(|found| found.at == *previous);
        self.has(epoch)
            && follows
            && self.log.entry(batch.at.first).or_insert_with(|| batch.clone()).at == batch.at
    }
}

impl Tables {
    /// The time, on a clock that tests may pause.
    pub fn now_ms(&self) -> u64 {
        1_700_000_000_000 + self.began.elapsed().as_millis() as u64
    }

    /// The first and the last index in the log.
    pub fn extent(&self) -> (u64, u64) {
        let content = self.content.lock();
        let place =
            |found: Option<(&u64, &Batch)>| found.map_or((0, 0), |(first, row)| (*first, row.at.last));
        (place(content.log.first_key_value()).0, place(content.log.last_key_value()).1)
    }

    /// Refuses all chunks but the first of each snapshot, or takes them again.
    pub fn fill(&self, is_full: bool) {
        self.content.lock().is_full = is_full;
    }

    /// How many chunks there are, and how many were refused.
    pub fn chunks(&self) -> (usize, usize) {
        let content = self.content.lock();
        (content.chunks.len(), content.refused)
    }

    /// Does what a later release would: raises the version, and the epoch with it.
    pub fn upgrade(&self, version: u32) {
        let mut content = self.content.lock();
        content.version = Some(version);
        content.lease.iter_mut().for_each(|(lease, _)| lease.epoch += 1);
    }

    /// The epoch of the lease.
    pub fn epoch(&self) -> Option<u64> {
        self.content.lock().lease.as_ref().map(|(lease, _)| lease.epoch)
    }

    /// Removes all tables.
    pub fn remove(&self) {
        *self.content.lock() = Content::default();
    }

    /// Whether there is a cluster.
    pub fn is_founded(&self) -> bool {
        self.content.lock().lease.is_some()
    }

    /// Loses the last batch, like a server that acknowledges writes before they are on disk.
    pub fn lose_last(&self) {
        self.content.lock().log.pop_last();
    }
}

/// What happens to an append.
#[derive(Debug, Clone, Copy)]
pub enum Fault {
    /// The append conflicts with another transaction.
    Conflict,
    /// The append takes this long.
    Slow(Duration),
    /// There is no answer. `done` says whether the append takes effect. If the connection is `cut`, nothing works after
    /// that.
    Lost { done: bool, cut: bool },
}

/// The connection of one process.
pub struct Connection {
    tables: Tables,
    is_cut: AtomicBool,
    faults: Mutex<VecDeque<Fault>>,
}

impl Connection {
    pub fn to(tables: &Tables) -> Self {
        Self { tables: tables.clone(), is_cut: AtomicBool::new(false), faults: Mutex::default() }
    }

    /// Injects this fault into the next append.
    pub fn inject(&self, fault: Fault) {
        self.faults.lock().push_back(fault);
    }

    pub fn cut(&self, is_cut: bool) {
        self.is_cut.store(is_cut, Ordering::SeqCst);
    }

    fn answer<'a, T: Send + 'a>(&self, act: impl FnOnce(&mut Content) -> T) -> Asked<'a, T> {
        let answer = match self.is_cut.load(Ordering::SeqCst) {
            true => Err(StoreError::Failed("cut off".to_owned())),
            false => Ok(act(&mut self.tables.content.lock())),
        };
        Box::pin(ready(answer))
    }
}

impl Store for Connection {
    fn found<'a>(&'a self, members: &'a [MemberRole]) -> Asked<'a, ()> {
        self.answer(|content| {
            let lease = Lease { epoch: 0, holder: None, process: String::new(), left: Duration::ZERO };
            if content.lease.is_none() {
                content.lease = Some((lease, 0));
                content.members = members.to_vec();
                content.log.insert(0, Batch { at: LogPosition::default(), commands: Vec::new() });
            }
        })
    }

    fn version(&self) -> Asked<'_, u32> {
        self.answer(|content| content.version.unwrap_or(1))
    }

    fn head(&self) -> Asked<'_, Option<Head>> {
        let now_ms = self.tables.now_ms();
        self.answer(|content| {
            let (lease, until_ms) = content.lease.clone()?;
            let left = Duration::from_millis(until_ms.saturating_sub(now_ms));
            Some(Head {
                lease: Lease { left, ..lease },
                now_ms,
                members: content.members.clone(),
                at: content.log.last_key_value()?.1.at,
                first: *content.log.first_key_value()?.0,
                snapshot: content.snapshots.last().map_or(0, |snapshot| snapshot.at.last),
            })
        })
    }

    fn grant<'a>(&'a self, epoch: u64, lease: &'a Lease) -> Asked<'a, bool> {
        let until_ms = self.tables.now_ms() + lease.left.as_millis() as u64;
        self.answer(|content| {
            let has = content.has(epoch);
            if has {
                content.lease = Some((lease.clone(), until_ms));
            }
            has
        })
    }

    fn set_members<'a>(
        &'a self,
        epoch: u64,
        known: &'a [MemberRole],
        members: &'a [MemberRole],
    ) -> Asked<'a, bool> {
        self.answer(|content| {
            let has = content.has(epoch) && content.members == known;
            if has {
                content.members = members.to_vec();
            }
            has
        })
    }

    fn append<'a>(&'a self, epoch: u64, previous: &'a LogPosition, batch: &'a Batch) -> Asked<'a, bool> {
        let fault = self.faults.lock().pop_front();
        match fault {
            None => self.answer(|content| content.append(epoch, previous, batch)),
            Some(Fault::Slow(time)) => Box::pin(async move {
                tokio::time::sleep(time).await;
                self.answer(|content| content.append(epoch, previous, batch)).await
            }),
            Some(Fault::Conflict) => {
                Box::pin(ready(Err(StoreError::Conflict("a deadlock was found".to_owned()))))
            }
            Some(Fault::Lost { done, cut }) => {
                if done {
                    assert!(self.tables.content.lock().append(epoch, previous, batch));
                }
                self.cut(cut);
                Box::pin(ready(Err(StoreError::Failed("the connection was lost".to_owned()))))
            }
        }
    }

    fn read(&self, first: u64) -> Asked<'_, Vec<Batch>> {
        self.answer(|content| {
            let rows = content.log.range(first..).take(3).map(|(_, batch)| batch.clone());
            let known = |batch: Batch| match batch.at.first == first {
                true => Batch { commands: Vec::new(), ..batch },
                false => batch,
            };
            rows.map(known).collect()
        })
    }

    fn snapshot(&self) -> Asked<'_, Option<Snapshot>> {
        self.answer(|content| content.snapshots.last().copied())
    }

    fn chunk<'a>(&'a self, of: &'a Snapshot, number: u32) -> Asked<'a, Option<Vec<u8>>> {
        self.answer(|content| content.chunks.get(&(of.at.last, of.epoch, number)).cloned())
    }

    fn put_chunk<'a>(&'a self, of: &'a Snapshot, number: u32, bytes: &'a [u8]) -> Asked<'a, ()> {
        let mut content = self.tables.content.lock();
        if content.is_full && number > 0 {
            content.refused += 1;
            return Box::pin(ready(Err(StoreError::Failed("too large".to_owned()))));
        }
        drop(content);
        self.answer(|content| {
            content.chunks.entry((of.at.last, of.epoch, number)).or_insert_with(|| bytes.to_vec());
        })
    }

    fn complete<'a>(&'a self, snapshot: &'a Snapshot) -> Asked<'a, bool> {
        self.answer(|content| {
            if content.log.get(&snapshot.at.first).is_none_or(|found| found.at != snapshot.at) {
                return false;
            }
            let earlier = std::mem::replace(&mut content.snapshots, vec![*snapshot]);
            content.chunks.retain(|(last, ..), _| *last >= snapshot.at.last);
            if let Some(previous) = earlier.last() {
                content.log.retain(|first, _| *first >= previous.at.first);
            }
            true
        })
    }
}
