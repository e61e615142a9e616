//! Decides whether and when each packet of a link arrives.

use std::{
    collections::VecDeque,
    time::{Duration, Instant},
};

use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use super::{
    link::{Conditions, Counters, Cut, Link},
    packet::{Flow, Packet},
};

/// The most packets in flight on a link. More are dropped.
pub(super) const MAX_PACKETS: usize = 50_000;
/// A link with a rate drops packets when its backlog exceeds both this time and this many bytes, so that TCP slows down.
const BUFFER: (Duration, usize) = (Duration::from_millis(100), 64 << 10);
/// How many reset connections are remembered, so that their packets in flight do not count again.
const RECENT_RESETS: usize = 64;

/// The packets in flight on one link.
pub(super) struct Queue {
    conditions: Conditions,
    /// Each with the time at which it is due. None overtakes another.
    packets: VecDeque<(Instant, Packet)>,
    /// When the backlog of a link with a rate will have been transmitted.
    idle_at: Option<Instant>,
    reset_flows: VecDeque<Flow>,
    rng: ChaCha8Rng,
    pub(super) counters: Counters,
}

impl Queue {
    pub(super) fn new((from, to): Link, seed: u64) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        rng.set_stream(u16::from_be_bytes([from.0, to.0]).into());
        Self {
            conditions: Conditions::default(),
            packets: VecDeque::new(),
            idle_at: None,
            reset_flows: VecDeque::new(),
            rng,
            counters: Counters::default(),
        }
    }

    /// Changes the conditions, also for packets in flight: a fault must not outlast its healing.
    pub(super) fn set(&mut self, conditions: Conditions, now: Instant) {
        self.conditions = conditions;
        self.reset_flows.clear();
        if conditions.cut.is_some() {
            for (_, packet) in std::mem::take(&mut self.packets) {
                self.counters.dropped_packets += self.weight(&packet);
            }
        }
        self.idle_at = None;
        let mut sent = now;
        for (due, packet) in &mut self.packets {
            sent += transmission(packet.bytes().len(), conditions.rate);
            *due = (*due).min(sent + conditions.delay + conditions.jitter);
        }
    }

    /// Takes a packet from its sender. Returns the answer, if the link gives one.
    pub(super) fn push(&mut self, packet: Packet, now: Instant) -> Option<Packet> {
        let Conditions { cut, delay, loss, resets, .. } = self.conditions;
        let weight = self.weight(&packet);
        let reset = packet.segment().filter(|segment| match cut {
            _ if segment.is_reset() => false,
            Some(cut) => cut == Cut::Reset,
            None => segment.ends_write() && self.happens(resets),
        });
        if let Some(segment) = reset {
            if !self.reset_flows.contains(&segment.flow) {
                self.counters.reset_connections += weight;
                self.reset_flows.push_front(segment.flow);
                self.reset_flows.truncate(RECENT_RESETS);
            }
            if self.packets.len() < MAX_PACKETS {
                self.packets.push_back((now + delay, segment.reset_receiver()));
            }
            return Some(segment.reset_sender());
        }
        let is_lost = cut.is_some() || (!packet.is_probe() && self.happens(loss));
        if !is_lost && let Some(due) = self.schedule(packet.bytes().len(), now) {
            self.counters.delayed_bytes += weight * packet.bytes().len() as u64;
            self.packets.push_back((due, packet));
        } else {
            self.counters.dropped_packets += weight;
        }
        None
    }

    pub(super) fn conditions(&self) -> Conditions {
        self.conditions
    }

    /// When the next packet is due.
    pub(super) fn due(&self) -> Option<Instant> {
        self.packets.front().map(|(due, _)| *due)
    }

    /// The next packet, if it is due.
    pub(super) fn pop(&mut self, now: Instant) -> Option<Packet> {
        self.packets.pop_front_if(|(due, _)| *due <= now).map(|(_, packet)| packet)
    }

    /// When a packet arrives; `None` if there is no room for it.
    fn schedule(&mut self, bytes: usize, now: Instant) -> Option<Instant> {
        let Conditions { delay, jitter, rate, .. } = self.conditions;
        let start = self.idle_at.map_or(now, |idle_at| idle_at.max(now));
        if self.packets.len() >= MAX_PACKETS || start - now > BUFFER.0.max(transmission(BUFFER.1, rate)) {
            return None;
        }
        let sent = *self.idle_at.insert(start + transmission(bytes, rate));
        let jitter = if jitter.is_zero() { jitter } else { jitter.mul_f64(self.rng.random()) };
        Some(sent + delay + jitter)
    }

    /// 1 if the packet counts, or 0.
    fn weight(&self, packet: &Packet) -> u64 {
        u64::from(self.conditions.is_counted && !packet.is_probe())
    }

    fn happens(&mut self, share: f64) -> bool {
        share > 0.0 && self.rng.random::<f64>() < share
    }
}

fn transmission(bytes: usize, rate: Option<u64>) -> Duration {
    rate.map_or(Duration::ZERO, |rate| Duration::from_nanos(bytes as u64 * 1_000_000_000 / rate.max(1)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::network::{link::Host, packet::PROBE_PORTS};

    const SECOND: Duration = Duration::from_secs(1);

    fn fault() -> Conditions {
        Conditions { is_counted: true, ..Conditions::default() }
    }

    fn writes() -> Vec<Packet> {
        (0..100).map(|number| Packet::example(number, 5000)).collect()
    }

    fn filled(conditions: Conditions, seed: u64) -> (Queue, Instant) {
        let now = Instant::now();
        let mut queue = Queue::new((Host(1), Host(2)), seed);
        queue.set(conditions, now);
        for packet in writes() {
            queue.push(packet, now);
        }
        (queue, now)
    }

    fn arrived(queue: &mut Queue, now: Instant) -> Vec<Packet> {
        std::iter::from_fn(|| queue.pop(now)).collect()
    }

    #[test]
    fn jitter_adds_to_the_delay_and_keeps_the_order() {
        let (mut queue, now) = filled(Conditions { delay: SECOND, jitter: SECOND, ..fault() }, 1);
        assert_eq!(arrived(&mut queue, now + SECOND), []);
        assert_eq!(arrived(&mut queue, now + 2 * SECOND), writes());
        assert_eq!(queue.counters, Counters { delayed_bytes: 100_000, ..Counters::default() });
    }

    #[test]
    fn healing_delivers_packets_in_flight_and_a_cut_drops_them() {
        for (cut, expected, dropped) in [(None, writes(), 0), (Some(Cut::Silent), Vec::new(), 100)] {
            let (mut queue, now) = filled(Conditions { delay: SECOND, ..fault() }, 1);
            queue.set(Conditions { cut, ..fault() }, now);
            assert_eq!(arrived(&mut queue, now), expected);
            assert_eq!((queue.due(), queue.counters.dropped_packets), (None, dropped));
        }
    }

    #[test]
    fn a_rate_spaces_packets_and_drops_what_exceeds_the_buffer() {
        let (mut queue, now) = filled(Conditions { rate: Some(10_000), ..fault() }, 1);
        assert_eq!(arrived(&mut queue, now + SECOND).len(), 10);
        assert_eq!(queue.counters.dropped_packets, 34);
    }

    #[test]
    fn the_seed_decides_what_is_lost() {
        let survivors = |seed| {
            let (mut queue, now) = filled(Conditions { loss: 0.3, ..fault() }, seed);
            arrived(&mut queue, now)
        };
        assert!((55..85).contains(&survivors(1).len()));
        assert_eq!(survivors(1), survivors(1));
        assert_ne!(survivors(1), survivors(2));
    }

    #[test]
    fn a_reset_connection_counts_once() {
        for conditions in
            [Conditions { cut: Some(Cut::Reset), ..fault() }, Conditions { resets: 1.0, ..fault() }]
        {
            assert_eq!(
                filled(conditions, 1).0.counters,
                Counters { reset_connections: 1, ..Counters::default() }
            );
        }
    }

    #[test]
    fn probes_and_plain_distance_do_not_count() {
        let (mut queue, now) = filled(Conditions { delay: SECOND, ..Conditions::default() }, 1);
        assert_eq!(arrived(&mut queue, now + SECOND), writes());
        for cut in [None, Some(Cut::Silent)] {
            queue.set(Conditions { cut, ..fault() }, now);
            queue.push(Packet::example(0, *PROBE_PORTS.start()), now);
        }
        assert_eq!(queue.counters, Counters::default());
    }
}
