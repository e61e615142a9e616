//! The network of a simulation. Connections pass through the same links as with the link proxy, so that faults
//! disturb them in the same ways. If a machine loses its power, the other ends of its connections stay open.

use std::{
    collections::{BTreeMap, BTreeSet},
    future::ready,
    io,
    sync::Arc,
};

use futures_util::future::BoxFuture;
use loadgen_cluster::link::{self, Ending, Lane, Links, OUTSIDE, OpenConnection};
use parking_lot::Mutex;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use tokio::{
    io::AsyncReadExt as _,
    sync::{mpsc, oneshot, watch},
    task::JoinSet,
};
use veil_env::network::{BoxedStream, Listener, Network, Opening, Standing};
use veil_types::NodeId;

use super::socket::Socket;

/// How many connections may wait until they are accepted.
const BACKLOG: usize = 1024;

/// The ports on which machines listen, by address.
type Ports = Arc<Mutex<BTreeMap<String, mpsc::Sender<(Socket, NodeId)>>>>;

/// The network as one machine sees it.
#[derive(Debug, Clone)]
pub(super) struct Adapter {
    machine: NodeId,
    is_probe: bool,
    ports: Ports,
    dialled: mpsc::UnboundedSender<Dial>,
}

/// A request for a connection.
#[derive(Debug)]
struct Dial {
    from: NodeId,
    is_probe: bool,
    address: String,
    connected: oneshot::Sender<Socket>,
}

impl Adapter {
    /// Connects machines along these links as long as the task lives, and returns the network as seen from outside.
    /// `owners` contains the machine of each address.
    pub(super) fn outside(
        links: Links,
        owners: BTreeMap<String, NodeId>,
        power_cuts: PowerCuts,
        seed: u64,
        task: &mut JoinSet<()>,
    ) -> Self {
        let (dialled, dials) = mpsc::unbounded_channel();
        let ports = Ports::default();
        let rng = ChaCha8Rng::seed_from_u64(seed);
        task.spawn(connect_all(links, owners, power_cuts, ports.clone(), rng, dials));
        Self { machine: OUTSIDE, is_probe: false, ports, dialled }
    }

    /// The same network, as seen from another machine.
    pub(super) fn of(&self, machine: NodeId) -> Self {
        Self { machine, ..self.clone() }
    }

    /// The same for the run's probes, which do not count as that machine's traffic.
    pub(super) fn probing_from(&self, machine: NodeId) -> Self {
        Self { is_probe: true, ..self.of(machine) }
    }
}

async fn connect_all(
    links: Links,
    owners: BTreeMap<String, NodeId>,
    power_cuts: PowerCuts,
    ports: Ports,
    mut rng: ChaCha8Rng,
    mut dials: mpsc::UnboundedReceiver<Dial>,
) {
    let mut connections = JoinSet::new();
    while let Some(dial) = dials.recv().await {
        while connections.try_join_next().is_some() {}
        // Dropping `dial` refuses connections to unknown addresses.
        let Some(to) = owners.get(&dial.address) else { continue };
        let link = (dial.from, *to);
        let lanes = if dial.is_probe { links.probe_lanes(link) } else { links.lanes(link) };
        let rng = ChaCha8Rng::from_rng(&mut rng);
        connections.spawn(connect(dial, *to, ports.clone(), lanes, power_cuts.clone(), rng));
    }
}

/// Connects two machines, and forwards data until the connection ends. If the link is cut silently, or a machine has no
/// power, the connection is neither established nor refused.
async fn connect(
    dial: Dial,
    to: NodeId,
    ports: Ports,
    lanes: Option<(Lane, Lane)>,
    power_cuts: PowerCuts,
    mut rng: ChaCha8Rng,
) {
    let Dial { from, address, connected, .. } = dial;
    let Some((mut there, mut back)) = lanes else {
        // A connection of a machine to itself.
        let [near, far] = Socket::pair();
        if accept(&ports, &address, far, from) {
            let _ = connected.send(near);
        }
        return;
    };
    let mut connection = OpenConnection::along(&there, &back);
    let mut out = there.clone();
    let mut home = back.clone();
    let is_open = tokio::select! {
        is_open = async {
            power_cuts.until_over(to).await;
            out.passable().await && home.passable().await
        } => is_open,
        () = link::reset(&mut there, &mut back) => false,
    };
    let ((near, mut caller, near_reset), (far, mut callee, far_reset)) = (Socket::open(), Socket::open());
    // The dialling side may have given up.
    if !is_open || !accept(&ports, &address, far, from) || connected.send(near).is_err() {
        return;
    }
    let halves = (tokio::io::split(&mut caller), tokio::io::split(&mut callee));
    let dark = tokio::select! {
        // If a machine loses its power, the other side must not see the connection close.
        biased;
        dark = power_cuts.of_either(from, to) => dark,
        ending = connection.dropped() => {
            if let Ending::Silent(_) = ending {
                connection.discard(&mut caller, &mut callee).await;
            }
            near_reset.reset();
            far_reset.reset();
            return;
        }
        led = link::lead(halves.0, halves.1, there, back, &mut rng) => {
            if led.is_err() {
                near_reset.reset();
                far_reset.reset();
            }
            return;
        }
    };
    let (mut left, reset) = if dark == from { (callee, far_reset) } else { (caller, near_reset) };
    // Data from the remaining end is lost. Once the machine has power again, it answers with a reset, because it does
    // not know the connection.
    if left.read(&mut [0]).await.is_ok_and(|length| length > 0) {
        power_cuts.until_over(dark).await;
        if out.passable().await && home.passable().await {
            reset.reset();
        }
    }
}

/// Passes one end of a connection to the listener at this address. Returns whether there is one.
fn accept(ports: &Ports, address: &str, far: Socket, from: NodeId) -> bool {
    let port = ports.lock().get(address).cloned();
    port.is_some_and(|port| port.try_send((far, from)).is_ok())
}

impl Network for Adapter {
    fn dial(&self, address: &str) -> BoxFuture<'static, io::Result<BoxedStream>> {
        let (connected, connection) = oneshot::channel();
        let dial =
            Dial { from: self.machine, is_probe: self.is_probe, address: address.to_owned(), connected };
        // If the network has ended, there is no answer.
        let _ = self.dialled.send(dial);
        Box::pin(async move {
            let socket = connection.await.map_err(|_| io::ErrorKind::ConnectionRefused)?;
            Ok(Box::new(socket) as BoxedStream)
        })
    }

    fn listen(&self, address: &str) -> BoxFuture<'static, io::Result<Box<dyn Listener>>> {
        let (sender, incoming) = mpsc::channel(BACKLOG);
        let mut ports = self.ports.lock();
        let is_taken = ports.get(address).is_some_and(|earlier| !earlier.is_closed());
        if is_taken {
            return Box::pin(ready(Err(io::ErrorKind::AddrInUse.into())));
        }
        ports.insert(address.to_owned(), sender);
        let port = Port { address: address.to_owned(), incoming };
        Box::pin(ready(Ok(Box::new(port) as Box<dyn Listener>)))
    }
}

struct Port {
    address: String,
    incoming: mpsc::Receiver<(Socket, NodeId)>,
}

impl Listener for Port {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(Opening, String)>> {
        Box::pin(async move {
            let (socket, from) = self.incoming.recv().await.ok_or(io::ErrorKind::NotConnected)?;
            let opening: Opening =
                Box::pin(ready(Ok((Box::new(socket) as BoxedStream, Standing::Unchecked))));
            Ok((opening, format!("{}:0", super::host(from))))
        })
    }

    fn local_address(&self) -> String {
        self.address.clone()
    }
}

/// The machines without power, whose connections stay open at the other end. Clones share state.
#[derive(Debug, Clone, Default)]
pub(super) struct PowerCuts(watch::Sender<BTreeSet<NodeId>>);

impl PowerCuts {
    /// A machine loses its power.
    pub(super) fn begin(&self, machine: NodeId) {
        self.0.send_modify(|dark| {
            dark.insert(machine);
        });
    }

    /// It has power again.
    pub(super) fn end(&self, machine: NodeId) {
        self.0.send_if_modified(|dark| dark.remove(&machine));
    }

    /// Waits until a machine has power.
    pub(super) async fn until_over(&self, machine: NodeId) {
        // This cannot fail, because `self` keeps the sender.
        let _ = self.0.subscribe().wait_for(|dark| !dark.contains(&machine)).await;
    }

    /// Waits until one of these machines loses its power, and returns its number.
    pub(super) async fn of_either(&self, one: NodeId, other: NodeId) -> NodeId {
        let mut dark = self.0.subscribe();
        // This cannot fail, because `self` keeps the sender.
        let _ = dark.wait_for(|dark| dark.contains(&one) || dark.contains(&other)).await;
        let is_first = dark.borrow().contains(&one);
        if is_first { one } else { other }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::{io::AsyncWriteExt as _, time::timeout};

    use super::*;

    const HOUR: Duration = Duration::from_secs(3600);
    const ADDRESS: &str = "127.0.0.2:1";

    #[tokio::test(start_paused = true)]
    async fn nobody_is_told_of_a_power_cut_before_they_send_something_to_a_machine_that_is_back() {
        let (power_cuts, mut task) = (PowerCuts::default(), JoinSet::new());
        let owners = BTreeMap::from([(ADDRESS.to_owned(), 1)]);
        let outside =
            Adapter::outside(Links::between(&[OUTSIDE, 1]), owners, power_cuts.clone(), 1, &mut task);
        let mut port = outside.of(1).listen(ADDRESS).await.unwrap();
        let (near, accepted) = tokio::join!(outside.dial(ADDRESS), port.accept());
        let (mut near, (far, _)) = (near.unwrap(), accepted.unwrap());
        let far = far.await.unwrap();

        power_cuts.begin(1);
        drop((far, port));
        let mut answer = [0];
        assert!(timeout(HOUR, near.read(&mut answer)).await.is_err(), "it was told at once");
        assert!(timeout(HOUR, outside.dial(ADDRESS)).await.is_err(), "a machine without power has answered");
        power_cuts.end(1);
        assert!(timeout(HOUR, near.read(&mut answer)).await.is_err(), "it was told, and has sent nothing");
        near.write_all(b"x").await.unwrap();
        assert_eq!(near.read(&mut answer).await.unwrap_err().kind(), io::ErrorKind::ConnectionReset);
        // Nobody listens there any more.
        assert!(outside.dial(ADDRESS).await.is_err());
    }
}
