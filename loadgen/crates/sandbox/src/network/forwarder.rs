//! Carries the packets of diverted links in user space.

use std::{
    collections::{BTreeMap, BTreeSet},
    convert::Infallible,
    io,
    os::fd::{AsFd, OwnedFd},
    time::{Instant, SystemTime},
};

use loadgen_calls::control::{Command, Event};
use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};
use rustix::{
    event::{EventfdFlags, PollFd, PollFlags, Timespec, eventfd, poll},
    io::retry_on_intr,
};

use super::{
    connections::Dropped,
    link::{Conditions, Counters, Cut, Host, Link},
    observer::{Observer, Output},
    packet::{Flow, Packet},
    queue::Queue,
};

/// The most packets that are received before those that are due are sent.
const BATCH: usize = 1024;
/// The most rounds in which a healed link catches up with its sender before the kernel takes over.
const CATCH_UP_ROUNDS: usize = 16;

/// Takes packets from the kernel, and returns them. Its descriptor is readable when one has arrived.
pub(super) trait Wire: AsFd {
    /// Starts or stops taking the packets of a link.
    fn divert(&mut self, link: Link, is_diverted: bool) -> io::Result<()>;

    /// From now on, also takes at least the TCP packets that open a connection, or belong to a server on these ports.
    fn watch(&mut self, ports: Vec<u16>) -> io::Result<()>;

    /// The next packet, if one has arrived.
    fn receive(&mut self) -> Option<(Link, Packet)>;

    /// Sends a packet on. If the kernel has no room for it, it is lost, as at any router.
    fn send(&self, packet: Packet);
}

pub(super) struct Forwarder<W> {
    state: Mutex<State<W>>,
    /// Signals that packets may be due earlier.
    changed: OwnedFd,
}

struct State<W> {
    wire: W,
    queues: BTreeMap<Link, Queue>,
    /// The links with packets in flight.
    busy: BTreeSet<Link>,
    dropped: Dropped,
    seed: u64,
    observer: Option<Observer>,
    /// Why the observer does not get all of its packets.
    watch_error: Option<io::Error>,
}

impl<W: Wire> Forwarder<W> {
    pub(super) fn new(wire: W, seed: u64, observer: Option<Observer>) -> io::Result<Self> {
        let (queues, busy, dropped) = Default::default();
        let mut state = State { wire, queues, busy, dropped, seed, observer, watch_error: None };
        state.watch()?;
        Ok(Self { state: Mutex::new(state), changed: eventfd(0, EventfdFlags::CLOEXEC)? })
    }

    pub(super) fn wire(&self) -> MappedMutexGuard<'_, W> {
        MutexGuard::map(self.state.lock(), |state| &mut state.wire)
    }

    /// Takes a link over from the kernel, or hands it back if it is healthy.
    pub(super) fn set(&self, link: Link, conditions: Conditions) -> io::Result<()> {
        let mut state = self.state.lock();
        if state.queue(link).conditions() == conditions {
            return Ok(());
        }
        // What was sent before the change meets the old conditions.
        state.forward();
        state.queue(link).set(conditions, Instant::now());
        // Packets that the kernel forwards would overtake those that are still here.
        for _ in 0..CATCH_UP_ROUNDS {
            if !conditions.is_healthy() || state.forward() == 0 {
                break;
            }
        }
        state.route(link)?;
        state.forward();
        self.wake()
    }

    /// Ends connections between the ends of a link. The flows have its direction.
    pub(super) fn drop_connections(
        &self,
        link: Link,
        flows: &[Flow],
        cut: Cut,
        is_counted: bool,
    ) -> io::Result<()> {
        let mut state = self.state.lock();
        for flow in flows {
            let is_new = state.dropped.insert(link, *flow, cut, Instant::now());
            state.queue(link).counters.dropped_connections += u64::from(is_new && is_counted);
        }
        state.route(link)?;
        state.route((link.1, link.0))?;
        if cut == Cut::Reset {
            // Otherwise an idle connection would only be reset when it is used.
            for packet in flows.iter().flat_map(|(from, to)| Packet::challenges((*to, *from))) {
                state.wire.send(packet);
            }
        }
        state.forward();
        self.wake()
    }

    /// Lets the observer see the connections to these ports that are open already.
    pub(super) fn add_servers(&self, host: Host, ports: &[u16]) -> io::Result<()> {
        let mut state = self.state.lock();
        if let Some(observer) = &mut state.observer {
            ports.iter().for_each(|port| observer.add_server(host, *port));
        }
        state.watch()
    }

    /// See [`Observer::stalled`].
    pub(super) fn stalled(&self) -> Vec<Flow> {
        self.state.lock().observer.as_ref().map(Observer::stalled).unwrap_or_default()
    }

    /// Passes a command to the observer.
    pub(super) fn execute(&self, command: Command) -> io::Result<Vec<Event>> {
        let mut state = self.state.lock();
        state.watch_error.take().map_or(Ok(()), Err)?;
        let Some(observer) = &mut state.observer else { return Ok(Vec::new()) };
        let (events, out) = observer.execute(command, SystemTime::now());
        if !out.is_empty() {
            state.emit(out);
            state.forward();
            self.wake()?;
        }
        Ok(events)
    }

    fn wake(&self) -> io::Result<()> {
        rustix::io::write(&self.changed, &1_u64.to_ne_bytes())?;
        Ok(())
    }

    pub(super) fn counters(&self, link: Link) -> Counters {
        let mut state = self.state.lock();
        state.forward();
        state.queues.get(&link).map(|queue| queue.counters).unwrap_or_default()
    }

    pub(super) fn run(&self) -> io::Result<Infallible> {
        let input = self.state.lock().wire.as_fd().try_clone_to_owned()?;
        loop {
            let due = {
                let mut state = self.state.lock();
                state.forward();
                for link in state.dropped.expire(Instant::now()) {
                    state.route(link)?;
                }
                state
                    .busy
                    .iter()
                    .filter_map(|link| state.queues.get(link)?.due())
                    .chain(state.dropped.expiry)
                    .min()
            };
            let timeout =
                due.and_then(|due| Timespec::try_from(due.saturating_duration_since(Instant::now())).ok());
            let mut events = [&self.changed, &input].map(|fd| PollFd::new(fd, PollFlags::IN));
            retry_on_intr(|| poll(&mut events, timeout.as_ref()))?;
            if !events[0].revents().is_empty() {
                rustix::io::read(&self.changed, &mut [0_u8; 8])?;
            }
        }
    }
}

impl<W: Wire> State<W> {
    fn queue(&mut self, link: Link) -> &mut Queue {
        self.queues.entry(link).or_insert_with(|| Queue::new(link, self.seed))
    }

    /// Leaves a link to the kernel, unless there is something to do to its packets.
    fn route(&mut self, link: Link) -> io::Result<()> {
        let is_diverted = !self.queue(link).conditions().is_healthy() || self.dropped.has_any(link);
        self.wire.divert(link, is_diverted)
    }

    /// Queues the packets that have arrived, and sends those that are due. Returns how many were due.
    fn forward(&mut self) -> usize {
        for _ in 0..BATCH {
            let Some((link, packet)) = self.wire.receive() else { break };
            self.admit(link, packet);
        }
        let now = Instant::now();
        let mut sent = 0;
        self.busy.retain(|link| {
            self.queues.get_mut(link).is_some_and(|queue| {
                while let Some(packet) = queue.pop(now) {
                    self.wire.send(packet);
                    sent += 1;
                }
                queue.due().is_some()
            })
        });
        sent
    }

    fn admit(&mut self, link: Link, packet: Packet) {
        if let Some(segment) = packet.segment()
            && let Some(cut) = self.dropped.check(segment)
        {
            if cut == Cut::Reset && !segment.is_reset() {
                self.wire.send(segment.reset_receiver());
                self.wire.send(segment.reset_sender());
            }
            return;
        }
        // What a cut drops is seen when it is sent again.
        let is_cut = self.queue(link).conditions().cut.is_some();
        let Some(observer) = self.observer.as_mut().filter(|_| !is_cut) else {
            return self.enqueue(link, packet);
        };
        let out = observer.admit(link, packet, SystemTime::now());
        if let Err(error) = self.watch() {
            self.watch_error = Some(error);
        }
        self.emit(out);
    }

    fn watch(&mut self) -> io::Result<()> {
        self.observer.as_mut().and_then(Observer::take_ports).map_or(Ok(()), |ports| self.wire.watch(ports))
    }

    fn emit(&mut self, out: Vec<Output>) {
        for output in out {
            match output {
                Output::Pass(link, packet) => self.enqueue(link, packet),
                Output::Forged(packet) => self.wire.send(packet),
            }
        }
    }

    fn enqueue(&mut self, link: Link, mut packet: Packet) {
        // TCP stops sending while its own kernel holds a few of its packets, so a copy is delayed instead.
        if packet.is_copyable && !self.queue(link).conditions().is_healthy() {
            packet.ticket = None;
        }
        self.busy.insert(link);
        if let Some(answer) = self.queue(link).push(packet, Instant::now()) {
            self.wire.send(answer);
        }
    }
}
