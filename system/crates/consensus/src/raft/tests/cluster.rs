//! A cluster without clients: Raft, slow or hanging disks, and a network in which each node can be cut off or
//! slowed down.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::atomic::AtomicU64,
};

use futures_util::future::BoxFuture;
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt},
    task::JoinHandle,
};
use veil_directory::Rewrap;
use veil_env::{
    disk::{Hang, Memory, SlowDisk},
    network::{BoxedStream, Listener, Pipes},
    system_clock,
};
use veil_types::Member;
use veil_wire::{connections::Connections, frame::Link, server::serve};

use super::*;

/// The state of the network towards each node.
#[derive(Debug, Clone, Default)]
struct Shape {
    /// Nodes that receive nothing.
    deaf: BTreeSet<NodeId>,
    /// Bytes that a node receives per connection in 10 ms.
    narrow: BTreeMap<NodeId, usize>,
}

/// The connections between the nodes.
#[derive(Clone, Default)]
pub struct Ways {
    pipes: Pipes,
    shape: Arc<watch::Sender<Shape>>,
}

impl Ways {
    /// Holds back everything that is sent to a node.
    pub fn deafen(&self, id: NodeId) {
        self.shape.send_modify(|shape| {
            shape.deaf.insert(id);
        });
    }

    pub fn narrow(&self, id: NodeId, bytes: usize) {
        self.shape.send_modify(|shape| {
            shape.narrow.insert(id, bytes);
        });
    }

    pub fn heal(&self) {
        self.shape.send_replace(Shape::default());
    }

    async fn carry(
        self,
        to: NodeId,
        mut reader: impl AsyncRead + Unpin,
        mut writer: impl AsyncWrite + Unpin,
    ) {
        let mut shape = self.shape.subscribe();
        let mut bytes = vec![0; 64 << 10];
        loop {
            let narrow = shape.borrow().narrow.get(&to).copied();
            let room = narrow.unwrap_or(bytes.len());
            let Ok(length @ 1..) = reader.read(&mut bytes[..room]).await else { return };
            if narrow.is_some() {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
            if shape.wait_for(|shape| !shape.deaf.contains(&to)).await.is_err() {
                return;
            }
            if writer.write_all(&bytes[..length]).await.is_err() {
                return;
            }
        }
    }
}

/// The network as one node sees it.
struct Own {
    id: NodeId,
    ways: Ways,
}

impl Network for Own {
    fn dial(&self, address: &str) -> BoxFuture<'static, io::Result<BoxedStream>> {
        let (from, to, ways) = (self.id, address[1..].parse().unwrap(), self.ways.clone());
        let dialled = ways.pipes.dial(address);
        Box::pin(async move {
            let (far_reads, far_writes) = tokio::io::split(dialled.await?);
            let (near, middle) = tokio::io::duplex(64 << 10);
            let (reads, writes) = tokio::io::split(middle);
            tokio::spawn(async move {
                tokio::select! {
                    () = ways.clone().carry(to, reads, far_writes) => {}
                    () = ways.carry(from, far_reads, writes) => {}
                }
            });
            Ok(Box::new(near) as BoxedStream)
        })
    }

    fn listen(&self, address: &str) -> BoxFuture<'static, io::Result<Box<dyn Listener>>> {
        self.ways.pipes.listen(address)
    }
}

pub struct Node {
    pub consensus: Consensus,
    pub hang: Hang,
    tasks: Vec<JoinHandle<()>>,
}

impl Node {
    /// The directory, and the index of the last entry in it.
    pub fn held(&self) -> (Directory, u64) {
        let directory = self.consensus.directory();
        (directory.clone(), directory.applied())
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.hang.end();
        self.tasks.iter().for_each(JoinHandle::abort);
    }
}

/// Timing with a long lease, so that the leader does not change on a busy machine.
pub fn steady() -> Timing {
    Timing { lease: Duration::from_millis(600), ..Timing::default() }
}

pub struct Cluster {
    pub ways: Ways,
    pub nodes: BTreeMap<NodeId, Node>,
    disks: BTreeMap<NodeId, Memory>,
    /// How far the nodes' clocks are ahead, milliseconds.
    ahead: BTreeMap<NodeId, Arc<AtomicU64>>,
    timing: Timing,
    sync_delay: Duration,
}

impl Cluster {
    /// Starts three nodes. The first one founds the cluster.
    pub async fn start(timing: Timing, sync_delay: Duration) -> Self {
        let (ways, nodes) = (Ways::default(), BTreeMap::new());
        let (disks, ahead) = (BTreeMap::new(), BTreeMap::new());
        let mut cluster = Self { ways, nodes, disks, ahead, timing, sync_delay };
        for id in 1..=3 {
            cluster.start_node(id).await;
        }
        cluster
    }

    /// Starts a node with its disk, which is empty the first time.
    pub async fn start_node(&mut self, id: NodeId) {
        let disk = self.disks.entry(id).or_default().clone();
        let disk = SlowDisk::new(Arc::new(disk), self.sync_delay);
        let hang = disk.hang();
        let network = Arc::new(Own { id, ways: self.ways.clone() });
        let address = format!("p{id}");
        let listener = network.listen(&address).await.unwrap();
        let fresh = DiskId::new(id, id.into());
        let (right, ahead) = (system_clock(), self.ahead.entry(id).or_default().clone());
        let clock = Arc::new(move || right() + ahead.load(Ordering::Relaxed));
        let consensus =
            Consensus::start(id, self.timing, Arc::new(disk), network, fresh, clock, Arc::new(()))
                .await
                .unwrap();
        let serving = serve(listener, Link::Cluster, Arc::new(consensus.clone()), Connections::default());
        let member = |id| (id, Member { id, client: format!("c{id}"), cluster: format!("p{id}") });
        let founding = (id == 1).then(|| (1..=3).map(member).collect());
        let part = consensus.clone();
        let tasks = vec![tokio::spawn(serving), tokio::spawn(async move { part.take_part(founding).await })];
        self.nodes.insert(id, Node { consensus, hang, tasks });
    }

    pub async fn stop_node(&mut self, id: NodeId) {
        let mut node = self.nodes.remove(&id).unwrap();
        for task in std::mem::take(&mut node.tasks) {
            task.abort();
            // Its resources, such as its address, are free only when the task has ended.
            let _ = task.await;
        }
        node.consensus.stop().await;
    }

    /// Copies the disk of a stopped node.
    pub fn copy_of_disk(&self, id: NodeId) -> Memory {
        self.disks[&id].copy()
    }

    /// Replaces the disk of a stopped node with a copy.
    pub fn restore(&mut self, id: NodeId, copy: Memory) {
        self.disks.insert(id, copy);
    }

    /// Sets a node's clock ahead by this much.
    pub fn set_clock(&self, id: NodeId, ahead_ms: u64) {
        self.ahead[&id].store(ahead_ms, Ordering::Relaxed);
    }

    /// Sets a node's clock ahead, and waits until the node has noticed.
    pub async fn put_forward(&self, id: NodeId, ms: u64) {
        self.set_clock(id, ms);
        let consensus = &self.nodes[&id].consensus;
        until(|| matches!(consensus.clock(), Judgement::Wrong { .. }).then_some(())).await;
    }

    /// The leader of the highest term that any node knows.
    pub fn leader(&self) -> Option<(u64, NodeId)> {
        let known = self.nodes.values().map(|node| node.consensus.leadership().borrow().clone());
        known.filter_map(|known| Some((known.term, known.leader?.id))).max()
    }

    /// Waits for a leader in a term after `term`.
    pub async fn leader_after(&self, term: u64) -> (u64, NodeId) {
        until(|| self.leader().filter(|(now, _)| *now > term)).await
    }

    /// Proposes a change of about this size, and waits until the proposing node has applied it.
    pub async fn write(&self, bytes: usize) {
        write(&self.proposers(), bytes).await;
    }

    /// The nodes that may accept a proposal.
    pub fn proposers(&self) -> Vec<Consensus> {
        self.nodes.values().map(|node| node.consensus.clone()).collect()
    }

    /// Waits until all nodes are equal and have applied everything in their logs.
    pub async fn converge(&self) {
        until(|| {
            let last = self.nodes.values().map(|node| node.consensus.progress().last_log).max();
            let held: Vec<_> = self.nodes.values().map(|node| node.held()).collect();
            held.iter().all(|held_here| *held_here == held[0] && Some(held_here.1) == last).then_some(())
        })
        .await;
    }
}

pub async fn write(proposers: &[Consensus], bytes: usize) {
    static NUMBER: AtomicU64 = AtomicU64::new(0);
    let number = NUMBER.fetch_add(1, Ordering::Relaxed);
    let request = RequestId::new(system_clock()(), number.into());
    let key = durable::wrapped();
    let keys = vec![(veil_types::ImageId(7), key); bytes / 64];
    let action = Action::Rewrap(Rewrap { under: 1, keys });
    for proposer in proposers.iter().cycle() {
        let proposing = proposer.propose(request, Actor::Operator, action.clone());
        match tokio::time::timeout(Duration::from_secs(2), proposing).await {
            Ok(Ok(answer)) => {
                answer.unwrap();
                return;
            }
            Ok(Err(_)) => tokio::time::sleep(Duration::from_millis(1)).await,
            Err(_) => {}
        }
    }
}

/// Polls until there is a value, with a generous time limit.
pub async fn until<T>(mut found: impl FnMut() -> Option<T>) -> T {
    let looking = async {
        loop {
            if let Some(found) = found() {
                return found;
            }
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), looking).await.expect("it never came to that")
}
