//! The link proxy. It forwards connections of a run, and can delay, slow, disturb or cut each direction of each link
//! separately.
//!
//! A silent cut is like a pulled cable: connections stay open, and nothing arrives. Data that was sent is delivered
//! after the link is healed, as with TCP. Any other cut resets open and new connections, like a firewall that rejects
//! packets. Within a connection, nothing is reordered or lost.

mod port;
mod proxy;
mod pump;
mod shape;
mod traffic;

use std::{
    collections::BTreeMap,
    io,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use parking_lot::Mutex;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    sync::watch,
    time::Instant,
};
use veil_types::NodeId;

use self::{pump::pump, traffic::Counters};

pub use port::Port;
pub use proxy::Proxy;
pub use proxy::lead_to;
pub use shape::{Quality, Shape};
pub use traffic::{Ending, OpenConnection, Traffic};

/// The minimum time after which TCP retransmits a lost packet (Linux).
pub const RETRANSMISSION: Duration = Duration::from_millis(200);

/// How much delay a slow line may make up for, because timers round up to whole milliseconds.
const CATCH_UP: Duration = Duration::from_millis(2);

/// How long a listener waits after it could not accept a connection, as when the run has too many open files.
const ACCEPT_PAUSE: Duration = Duration::from_millis(10);

/// A link from one node to another. The opposite direction is another link.
pub type DirectedLink = (NodeId, NodeId);

/// Everything outside the cluster: simulated users, and the run itself.
pub const OUTSIDE: NodeId = 0;

/// The shapes of all directed links between nodes.
#[derive(Debug, Clone)]
pub struct Links {
    links: BTreeMap<DirectedLink, (watch::Sender<Shape>, Line)>,
    /// The quality of each link without any fault.
    usual: Quality,
}

impl Links {
    /// Undisturbed links between all of these nodes.
    pub fn between(nodes: &[NodeId]) -> Self {
        let pairs = nodes.iter().flat_map(|from| nodes.iter().map(move |to| (*from, *to)));
        let links = pairs.filter(|(from, to)| from != to).map(|pair| (pair, Default::default()));
        Self { links: links.collect(), usual: Quality::HARMLESS }
    }

    /// The same links, but with this quality even without a fault.
    pub fn usually(self, usual: Quality) -> Self {
        Self { usual, ..self }
    }

    /// The lane from one node to another, for the proxies that forward connections along it. `None` if the nodes are
    /// unknown or the same.
    pub fn lane(&self, link: DirectedLink) -> Option<Lane> {
        let (shape, line) = self.links.get(&link)?;
        Some(Lane { shape: shape.subscribe(), line: line.clone(), usual: self.usual })
    }

    /// The lanes of a connection along this link: from the caller, and back to it.
    pub fn lanes(&self, (from, to): DirectedLink) -> Option<(Lane, Lane)> {
        self.lane((from, to)).zip(self.lane((to, from)))
    }

    /// The same for a probe of the run, which does not count as [`Traffic`].
    pub fn probe_lanes(&self, link: DirectedLink) -> Option<(Lane, Lane)> {
        let (mut there, mut back) = self.lanes(link)?;
        there.line.counters = Arc::default();
        back.line.counters = Arc::default();
        Some((there, back))
    }

    /// What faults have done to the connections along a link; `None` if it is unknown.
    pub fn traffic(&self, link: DirectedLink) -> Option<Traffic> {
        self.links.get(&link).map(|(_, line)| line.counters.lock().traffic)
    }

    /// The current shape of a link. Unknown links are undisturbed.
    pub fn shape(&self, link: DirectedLink) -> Shape {
        self.links.get(&link).map(|(shape, _)| shape.borrow().clone()).unwrap_or_default()
    }

    /// Changes these links. There is none from a node to itself.
    pub fn change(&self, links: &[DirectedLink], change: &dyn Fn(&mut Shape)) {
        let opened_along = |link| self.links.get(&link).map_or(0, |(_, line)| line.counters.lock().open());
        for &(from, to) in links {
            let Some((shape, line)) = self.links.get(&(from, to)) else { continue };
            // A connection needs both directions, but counts once.
            let incoming = if links.contains(&(to, from)) { 0 } else { opened_along((to, from)) };
            let connections = opened_along((from, to)) + incoming;
            let before = shape.borrow().clone();
            shape.send_modify(change);
            let after = shape.borrow().clone();
            line.counters.lock().count_cut(&before, &after, connections);
        }
    }

    /// Notes whether a node is down, so that the [ports](Port) that stand for it refuse connections.
    pub fn set_down(&self, node: NodeId, is_down: bool) {
        for (_, (shape, _)) in self.links.iter().filter(|((_, to), _)| *to == node) {
            shape.send_if_modified(|shape| std::mem::replace(&mut shape.is_refused, is_down) != is_down);
        }
    }

    /// The lanes by which a [`Port`] for these callers of a node decides whether it listens.
    pub fn lanes_to(&self, node: NodeId, callers: impl IntoIterator<Item = NodeId>) -> Vec<Lane> {
        callers.into_iter().filter_map(|from| self.lane((from, node))).collect()
    }

    /// See [`LinkControl::drop_connections`](crate::LinkControl::drop_connections).
    pub fn drop_connections(&self, (from, to): DirectedLink, ending: Ending) {
        for (_, line) in [(from, to), (to, from)].iter().filter_map(|link| self.links.get(link)) {
            line.counters.lock().drop_connections(ending);
        }
    }

    /// How many bytes were sent along all links between nodes.
    pub fn carried(&self) -> u64 {
        let between = self.links.iter().filter(|((from, to), _)| *from != OUTSIDE && *to != OUTSIDE);
        between.map(|(_, (_, line))| line.carried.load(Ordering::Relaxed)).sum()
    }

    /// All links with their current shape.
    pub fn all(&self) -> impl Iterator<Item = (DirectedLink, Shape)> {
        self.links.iter().map(|(link, (shape, _))| (*link, shape.borrow().clone()))
    }
}

/// The line of one directed link, which its connections share.
#[derive(Debug, Clone, Default)]
struct Line {
    /// When the line has transmitted all data so far.
    free: Arc<Mutex<Option<Instant>>>,
    /// How many bytes were sent along it.
    carried: Arc<AtomicU64>,
    counters: Arc<Mutex<Counters>>,
}

impl Line {
    /// Queues data on the line. Returns when it will have been transmitted.
    fn send(&self, bytes: usize, rate: u64) -> Instant {
        let mut free = self.free.lock();
        // Make up for timers that fired late.
        let now = Instant::now();
        let since = now.checked_sub(CATCH_UP).unwrap_or(now);
        let begin = free.map_or(now, |free| free.max(since));
        let done = begin + Duration::from_secs_f64(bytes as f64 / rate.max(1) as f64);
        *free = Some(done);
        done
    }
}

/// One direction of a link, for use by proxies.
#[derive(Debug, Clone)]
pub struct Lane {
    shape: watch::Receiver<Shape>,
    line: Line,
    usual: Quality,
}

impl Lane {
    fn count(&self, bytes: usize) {
        self.line.carried.fetch_add(bytes as u64, Ordering::Relaxed);
        let shape = self.shape.borrow();
        if shape.is_cut() {
            self.line.counters.lock().traffic.blocked_bytes += bytes as u64;
        } else if shape.has_fault() {
            self.line.counters.lock().traffic.delayed_bytes += bytes as u64;
        }
    }

    fn quality(&self) -> Quality {
        self.shape.borrow().quality().and(&self.usual)
    }

    /// Waits until the link is not cut. Returns `false` if the links are gone, because the run is over.
    pub async fn passable(&mut self) -> bool {
        self.shape.wait_for(|shape| !shape.is_cut()).await.is_ok()
    }

    /// Waits until connections are reset.
    async fn reset(&mut self) {
        if self.shape.wait_for(Shape::is_reset).await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}

/// Forwards data between a caller and a callee, each given as a reader and a writer, until one side closes the
/// connection, or something breaks it. `there` shapes the data from the caller, `back` the data to it. This is for
/// pipes in memory, which are never half-closed; [`lead_to`] forwards TCP.
///
/// # Errors
/// If the connection was broken. Callers then have to reset both ends.
pub async fn lead(
    (caller_reads, caller_writes): (impl AsyncRead + Unpin, impl AsyncWrite + Unpin),
    (callee_reads, callee_writes): (impl AsyncRead + Unpin, impl AsyncWrite + Unpin),
    mut there: Lane,
    mut back: Lane,
    rng: &mut ChaCha8Rng,
) -> io::Result<()> {
    let (rng_there, rng_back) = (ChaCha8Rng::from_rng(rng), ChaCha8Rng::from_rng(rng));
    tokio::select! {
        // If one end closes or breaks, both directions end.
        ended = pump(caller_reads, callee_writes, there.clone(), rng_there) => ended,
        ended = pump(callee_reads, caller_writes, back.clone(), rng_back) => ended,
        () = reset(&mut there, &mut back) => Err(io::ErrorKind::ConnectionReset.into()),
    }
}

/// Waits until either direction is reset, because a connection needs both.
pub async fn reset(there: &mut Lane, back: &mut Lane) {
    tokio::select! {
        () = there.reset() => {}
        () = back.reset() => {}
    }
}
