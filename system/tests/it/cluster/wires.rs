//! The connections between nodes. Each can be closed, refused or left hanging.

use std::{
    collections::{BTreeSet, HashMap, HashSet},
    future::pending,
    io,
    sync::Arc,
    time::Duration,
};

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt},
    sync::{mpsc, watch},
    task::AbortHandle,
    time::{Instant, sleep, sleep_until},
};
use veil_env::network::{BoxedStream, Listener, Network, Pipes};

/// Sender and receiver.
type Way = (u64, u64);

#[derive(Default)]
struct State {
    refused: HashMap<Way, usize>,
    hanging: HashSet<Way>,
    open: Vec<(Way, AbortHandle)>,
    round_trip: Duration,
    /// Ways that have no delay.
    near: HashSet<Way>,
    /// The bandwidth of each connection of a node, bytes per second.
    bandwidths: HashMap<u64, f64>,
    /// How often something was sent.
    writes: usize,
}

/// All connections between nodes. Clones share state.
#[derive(Clone, Default)]
pub struct Wires {
    pipes: Pipes,
    state: Arc<Mutex<State>>,
    /// Nodes that can neither send nor receive.
    cut_off: Arc<watch::Sender<BTreeSet<u64>>>,
    /// Nodes that can send, but not receive.
    deaf: Arc<watch::Sender<BTreeSet<u64>>>,
}

impl Wires {
    pub fn new(pipes: Pipes) -> Self {
        Self { pipes, ..Self::default() }
    }

    /// Holds back everything that a node sends or receives, until [`heal`](Self::heal).
    pub fn cut_off(&self, id: u64) {
        self.cut_off.send_modify(|cut| {
            cut.insert(id);
        });
    }

    /// Holds back everything that is sent to a node, until [`heal`](Self::heal).
    pub fn deafen(&self, id: u64) {
        self.deaf.send_modify(|deaf| {
            deaf.insert(id);
        });
    }

    /// Moves all nodes this far apart. A connection then takes three round trips to open, as with TCP and TLS.
    pub fn set_round_trip(&self, round_trip: Duration) {
        self.state.lock().round_trip = round_trip;
    }

    /// Exempts the connections from one to the other from the round trip.
    pub fn make_near(&self, from: u64, to: u64) {
        self.state.lock().near.insert((from, to));
    }

    /// Limits each connection of a node to this many bytes per second.
    pub fn set_bandwidth(&self, id: u64, bandwidth: f64) {
        self.state.lock().bandwidths.insert(id, bandwidth);
    }

    fn bandwidth(&self, (from, to): Way) -> Option<f64> {
        let bandwidths = &self.state.lock().bandwidths;
        bandwidths.get(&from).or(bandwidths.get(&to)).copied()
    }

    fn round_trip(&self, way: Way) -> Duration {
        let state = self.state.lock();
        if state.near.contains(&way) { Duration::ZERO } else { state.round_trip }
    }

    /// How often something was sent.
    pub fn writes(&self) -> usize {
        self.state.lock().writes
    }

    pub fn heal(&self, id: u64) {
        for nodes in [&self.cut_off, &self.deaf] {
            nodes.send_modify(|nodes| {
                nodes.remove(&id);
            });
        }
    }

    async fn wait_until_whole(&self, (from, to): Way) {
        let mut cut = self.cut_off.subscribe();
        cut.wait_for(|cut| !cut.contains(&from) && !cut.contains(&to)).await.unwrap();
    }

    async fn wait_until_hears(&self, id: u64) {
        self.deaf.subscribe().wait_for(|deaf| !deaf.contains(&id)).await.unwrap();
    }

    /// Carries what is sent to `receiver`, which is at one end of this way.
    async fn carry(
        self,
        way: Way,
        receiver: u64,
        mut from: impl AsyncRead + Unpin,
        mut to: impl AsyncWrite + Unpin,
    ) {
        let (sender, mut under_way) = mpsc::channel(1_024);
        let reading = async {
            let (sender, mut bytes) = (sender, vec![0; 64 << 10]);
            while let Ok(length @ 1..) = from.read(&mut bytes).await {
                self.state.lock().writes += 1;
                let due = Instant::now() + self.round_trip(way) / 2;
                let _ = sender.send((due, bytes[..length].to_vec())).await;
            }
            drop(sender);
            pending::<()>().await;
        };
        let writing = async {
            while let Some((due, bytes)) = under_way.recv().await {
                if due > Instant::now() {
                    sleep_until(due).await;
                }
                self.wait_until_whole(way).await;
                self.wait_until_hears(receiver).await;
                let bandwidth = self.bandwidth(way);
                for packet in bytes.chunks(bandwidth.map_or(usize::MAX, |_| 1_500)) {
                    if let Some(bandwidth) = bandwidth {
                        sleep(Duration::from_secs_f64(packet.len() as f64 / bandwidth)).await;
                    }
                    if to.write_all(packet).await.is_err() {
                        return;
                    }
                }
            }
        };
        tokio::select! {
            () = reading => {}
            () = writing => {}
        }
    }

    /// The network as node `from` sees it.
    pub fn of(&self, from: u64) -> Arc<dyn Network> {
        Arc::new(Wire { wires: self.clone(), measured: Arc::default(), from })
    }

    /// Closes every connection that `from` has opened to `to`.
    pub fn close(&self, from: u64, to: u64) {
        self.state.lock().open.retain(|(way, pump)| {
            let closed = *way == (from, to);
            if closed {
                pump.abort();
            }
            !closed
        });
    }

    /// Refuses new connections until [`allow`](Self::allow).
    pub fn refuse(&self, from: u64, to: u64) {
        self.state.lock().refused.insert((from, to), 0);
    }

    /// Leaves new connections hanging until [`allow`](Self::allow).
    pub fn hang(&self, from: u64, to: u64) {
        self.state.lock().hanging.insert((from, to));
    }

    pub fn allow(&self, from: u64, to: u64) {
        let mut state = self.state.lock();
        state.refused.remove(&(from, to));
        state.hanging.remove(&(from, to));
    }

    /// Waits until this number of connections has been refused.
    pub async fn wait_refused(&self, from: u64, to: u64, times: usize) {
        while self.state.lock().refused[&(from, to)] < times {
            sleep(Duration::from_millis(1)).await;
        }
    }

    /// Waits until `from` has an open connection to `to`.
    pub async fn wait_open(&self, from: u64, to: u64) {
        let open =
            |state: &State| state.open.iter().any(|(way, pump)| *way == (from, to) && !pump.is_finished());
        while !open(&self.state.lock()) {
            sleep(Duration::from_millis(1)).await;
        }
    }
}

struct Wire {
    wires: Wires,
    from: u64,
    measured: Arc<Mutex<Duration>>,
}

impl Network for Wire {
    fn dial(&self, address: &str) -> BoxFuture<'static, io::Result<BoxedStream>> {
        let to = address.strip_prefix('n').and_then(|rest| rest.split(':').next()).unwrap().parse().unwrap();
        let (way, wires) = ((self.from, to), self.wires.clone());
        let (dialling, measured) = (wires.pipes.dial(address), self.measured.clone());
        Box::pin(async move {
            let hangs = {
                let mut state = wires.state.lock();
                if let Some(times) = state.refused.get_mut(&way) {
                    *times += 1;
                    return Err(io::ErrorKind::ConnectionRefused.into());
                }
                state.hanging.contains(&way)
            };
            if hangs {
                pending::<()>().await;
            }
            let round_trip = wires.round_trip(way);
            if !round_trip.is_zero() {
                // TCP, then TLS.
                sleep(round_trip).await;
                *measured.lock() = round_trip;
                sleep(round_trip).await;
            }
            wires.wait_until_whole(way).await;
            // A connection needs both directions.
            wires.wait_until_hears(way.0).await;
            wires.wait_until_hears(way.1).await;
            let (far_reads, far_writes) = tokio::io::split(dialling.await?);
            let (near, middle) = tokio::io::duplex(1 << 20);
            let (reads, writes) = tokio::io::split(middle);
            let (there, back) = (wires.clone(), wires.clone());
            // When one direction ends, both ends see it.
            let pump = tokio::spawn(async move {
                tokio::select! {
                    () = there.carry(way, way.1, reads, far_writes) => {}
                    () = back.carry(way, way.0, far_reads, writes) => {}
                }
            });
            wires.state.lock().open.push((way, pump.abort_handle()));
            Ok(Box::new(near) as BoxedStream)
        })
    }

    fn listen(&self, address: &str) -> BoxFuture<'static, io::Result<Box<dyn Listener>>> {
        self.wires.pipes.listen(address)
    }

    fn round_trip(&self) -> Duration {
        *self.measured.lock()
    }
}
