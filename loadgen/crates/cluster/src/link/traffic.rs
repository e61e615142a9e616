//! Counts what faults do to connections. Counting wakes no task, which would change simulated runs.

use std::{collections::BTreeMap, io, os::fd::BorrowedFd, sync::Arc};

use parking_lot::Mutex;
use tokio::{
    io::{AsyncRead, copy, sink},
    sync::mpsc,
};

use super::{Lane, Shape};

/// What has happened on a directed link since the start, without the run's own probes. A driver leaves at 0 what it does
/// not count.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Traffic {
    /// Packets that were dropped.
    pub dropped_packets: u64,
    /// Bytes that a cut has held back.
    pub blocked_bytes: u64,
    /// Connections that were open or attempted during a silent cut.
    pub blocked_connections: u64,
    /// Connections that were reset or refused.
    pub reset_connections: u64,
    /// Connections that were ended for good, while new ones worked.
    pub dropped_connections: u64,
    /// Bytes that passed while a fault slowed the link or made it lossy.
    pub delayed_bytes: u64,
}

/// How a fault ends a connection.
#[derive(Debug, Clone, Copy)]
pub enum Ending {
    /// Both ends get a reset.
    Reset,
    /// Nothing arrives any more. The function keeps the kernel from answering for a socket of the proxy, because a
    /// correct system may rely on TCP keepalives.
    Silent(fn(BorrowedFd<'_>) -> io::Result<()>),
}

/// The counters of a directed link.
#[derive(Debug, Default)]
pub(super) struct Counters {
    pub(super) traffic: Traffic,
    /// The current connections whose caller is at its start.
    open: BTreeMap<u64, Entry>,
    last_key: u64,
}

#[derive(Debug)]
struct Entry {
    /// Drops the connection. A `watch` would draw from a simulation's random numbers.
    drops: mpsc::UnboundedSender<Ending>,
    is_dropped: bool,
}

impl Counters {
    /// The number of connections that work.
    pub(super) fn open(&self) -> u64 {
        self.open.values().filter(|entry| !entry.is_dropped).count() as u64
    }

    pub(super) fn drop_connections(&mut self, ending: Ending) {
        self.traffic.dropped_connections += self.open();
        for entry in self.open.values_mut() {
            entry.is_dropped = true;
            // The receiver outlives its entry.
            let _ = entry.drops.send(ending);
        }
    }

    /// Counts these connections if `after` has a cut that `before` has not.
    pub(super) fn count_cut(&mut self, before: &Shape, after: &Shape, connections: u64) {
        if after.resets > before.resets {
            self.traffic.reset_connections += connections;
        } else if after.cuts > before.cuts {
            self.traffic.blocked_connections += connections;
        }
    }
}

/// While this exists, cuts count a connection in their [`Traffic`], and a fault can drop it.
#[derive(Debug)]
pub struct OpenConnection {
    counters: Arc<Mutex<Counters>>,
    key: u64,
    drops: mpsc::UnboundedReceiver<Ending>,
}

impl OpenConnection {
    /// Notes an attempt to connect along these lanes.
    pub fn along(there: &Lane, back: &Lane) -> Self {
        if let Some(lane) = [there, back].into_iter().find(|lane| lane.shape.borrow().is_cut()) {
            let shape = lane.shape.borrow();
            lane.line.counters.lock().count_cut(&Shape::default(), &shape, 1);
        }
        let (sender, drops) = mpsc::unbounded_channel();
        let mut counters = there.line.counters.lock();
        counters.last_key += 1;
        let key = counters.last_key;
        counters.open.insert(key, Entry { drops: sender, is_dropped: false });
        Self { counters: there.line.counters.clone(), key, drops }
    }

    /// Waits until a fault drops it.
    pub async fn dropped(&mut self) -> Ending {
        self.drops.recv().await.unwrap_or(Ending::Reset)
    }

    /// Discards what the ends send after a silent drop, until both have closed or a fault resets them.
    pub async fn discard(&mut self, mut one: impl AsyncRead + Unpin, mut other: impl AsyncRead + Unpin) {
        let [mut first, mut second] = [sink(), sink()];
        tokio::select! {
            biased;
            () = async { while let Ending::Silent(_) = self.dropped().await {} } => {}
            _ = async { tokio::join!(copy(&mut one, &mut first), copy(&mut other, &mut second)) } => {}
        }
    }
}

impl Drop for OpenConnection {
    fn drop(&mut self) {
        self.counters.lock().open.remove(&self.key);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::link::{Links, Quality};

    #[test]
    fn a_cut_counts_each_open_or_new_connection_once() {
        for cut in [&[(1, 2), (2, 1)][..], &[(1, 2)], &[(2, 1)]] {
            let links = Links::between(&[1, 2]);
            let (there, back) = links.lanes((1, 2)).unwrap();
            drop(OpenConnection::along(&there, &back));
            let _old = OpenConnection::along(&there, &back);
            links.change(cut, &|shape| shape.cuts += 1);
            let _new = OpenConnection::along(&there, &back);
            links.change(cut, &|shape| shape.cuts -= 1);
            links.change(cut, &|shape| shape.resets += 1);
            let expected = Traffic { blocked_connections: 2, reset_connections: 2, ..Traffic::default() };
            let (from, to) = cut[0];
            assert_eq!(links.traffic((from, to)), Some(expected));
            assert_eq!(links.traffic((to, from)), Some(Traffic::default()));
        }
    }

    #[test]
    fn bytes_count_during_faults_unless_a_probe_sends_them() {
        let links = Links::between(&[1, 2]);
        let lanes = [links.lanes((1, 2)).unwrap().0, links.probe_lanes((1, 2)).unwrap().0];
        let send = |bytes| lanes.iter().for_each(|lane| lane.count(bytes));
        send(1);
        links.change(&[(1, 2)], &|shape| shape.worsen(Quality { loss: 0.5, ..Quality::HARMLESS }));
        send(20);
        links.change(&[(1, 2)], &|shape| shape.cuts += 1);
        send(300);
        assert_eq!(
            links.traffic((1, 2)),
            Some(Traffic { delayed_bytes: 20, blocked_bytes: 300, ..Traffic::default() })
        );
    }
}
