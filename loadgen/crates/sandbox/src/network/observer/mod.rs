//! Sees the calls in the packets between hosts, and stops them at breakpoints. It is no proxy: connections stay end to
//! end, and their packets pass unchanged. No I/O.

mod connection;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    time::SystemTime,
};

use loadgen_calls::{
    Access, MAX_GAP, Outcome, Phase, Seen,
    control::{Action, Breakpoint, CallId, Change, Command, Event},
    name,
};

pub(super) use self::connection::Output;
use self::connection::{Connection, EndedCall, Fault};
use super::{
    link::{Host, Link},
    packet::{Flow, Packet, Segment},
};

/// Beyond this, the half that has been idle longest is forgotten.
const MAX_CONNECTIONS: usize = 16_384;
/// Further events are dropped until these are fetched, except for hits.
const MAX_EVENTS: usize = 20_000;
/// Calls to further ports are not seen.
const MAX_SERVERS: usize = 256;

pub(super) struct Observer {
    /// What events call each host.
    members: BTreeMap<Host, u64>,
    /// If each host has an observer, the one whose incoming calls this one sees.
    callee: Option<Host>,
    /// The ports on which callees listen.
    servers: BTreeSet<(Host, u16)>,
    has_new_server: bool,
    /// By the direction of their requests.
    connections: HashMap<Flow, Connection>,
    /// The latest from each caller to each callee, on any connection.
    last_calls: HashMap<(u64, u64), EndedCall>,
    breakpoints: BTreeMap<usize, Armed>,
    events: Vec<Event>,
}

/// A breakpoint that is set.
struct Armed {
    breakpoint: Breakpoint,
    since: SystemTime,
    action: Action,
    /// How many messages have matched, and how many of those it is to hit.
    matched: u32,
    count: u32,
}

impl Armed {
    /// Counts a message, and returns whether it is hit.
    fn hits(&mut self, connection: &Connection, phase: Phase, Seen { call, outcome, .. }: &Seen) -> bool {
        let wanted = &self.breakpoint;
        let is_named = |name: &str, previous: &str| {
            (wanted.name == name || (!wanted.is_exact && name::matches(&wanted.name, name)))
                && wanted.previous.as_ref().is_none_or(|wanted| name::matches(wanted, previous))
        };
        let former = call.former.as_ref().filter(|former| is_named(&former.name, &former.previous));
        let is_write = former.map_or(call.access >= Access::Write, |former| former.is_write);
        let is_in_packet = match outcome {
            None if wanted.is_for_rejection => connection.conversation.awaits_http_response(),
            // A delivery is the only message of its call, so a fault may name either half.
            None => wanted.phase == phase || call.only == Some(Phase::Reply),
            Some(_) if call.only.is_some() || (wanted.phase, phase) != (Phase::Reply, Phase::Reply) => false,
            Some(Outcome::Closed) => false,
            Some(Outcome::Empty | Outcome::Nil) if is_write => {
                connection.last_used >= self.since + wanted.skips_empty_for
            }
            Some(_) => true,
        };
        let is_match = self.matched < wanted.skip + self.count
            && is_in_packet
            && wanted.follows.as_ref().is_none_or(|wanted| name::matches(wanted, &call.follows))
            && wanted.callers.contains(&connection.id.caller)
            && wanted.callees.contains(&connection.id.callee)
            // For a pattern that matched `TCP`, only what 0.1.5 saw counts.
            && (former.is_some() || (is_named(&call.name, &call.previous) && !name::matches(&wanted.name, name::UNNAMED[0])));
        self.matched += u32::from(is_match);
        is_match && self.matched > wanted.skip
    }
}

impl Observer {
    pub(super) fn new(members: BTreeMap<Host, u64>, callee: Option<Host>) -> Self {
        let (servers, connections, last_calls, breakpoints, events) = Default::default();
        Self { members, callee, servers, has_new_server: true, connections, last_calls, breakpoints, events }
    }

    pub(super) fn add_server(&mut self, host: Host, port: u16) {
        if self.callee.is_none_or(|callee| callee == host) && self.servers.len() < MAX_SERVERS {
            self.has_new_server |= self.servers.insert((host, port));
        }
    }

    /// The ports whose packets it needs, if they have changed.
    pub(super) fn take_ports(&mut self) -> Option<Vec<u16>> {
        std::mem::take(&mut self.has_new_server).then(|| self.servers.iter().map(|(_, port)| *port).collect())
    }

    /// Reads a packet, and returns what to send in its place.
    pub(super) fn admit(&mut self, link: Link, packet: Packet, now: SystemTime) -> Vec<Output> {
        let segment = packet.segment().filter(|_| link.0 != link.1 && !packet.is_probe());
        let Some((segment, (flow, phase, id))) = segment.and_then(|one| Some((one, self.locate(link, one)?)))
        else {
            return vec![Output::Pass(link, packet)];
        };
        if segment.opens_connection() || !(packet.data().is_empty() || self.connections.contains_key(&flow)) {
            self.make_room();
            self.connections.insert(flow, Connection::new(id, now));
        }
        let Some(connection) = self.connections.get_mut(&flow) else {
            return vec![Output::Pass(link, packet)];
        };
        connection.last_used = now;
        let ends = (id.caller, id.callee);
        let mut last_calls = connection.last_call.iter().chain(self.last_calls.get(&ends));
        let recent = last_calls.find(|last| now < last.at + MAX_GAP);
        connection.conversation.follows = recent.map(|last| last.name.clone()).unwrap_or_default();
        let calls = connection.read(phase, segment, packet.data()).into_iter().map(|seen| (seen, true));
        for (seen, is_call) in calls.chain(connection.conversation.take_turn().map(|turn| (turn, false))) {
            let id = CallId { number: seen.number, ..id };
            let can_stop = connection.fault.is_none() && !packet.data().is_empty();
            let hit = self.breakpoints.iter_mut().find_map(|(number, armed)| {
                (can_stop && armed.hits(connection, phase, &seen)).then_some((*number, armed.action))
            });
            if is_call && seen.outcome.is_some() && seen.call.access > Access::Session {
                let ended = EndedCall { name: seen.call.name.clone(), at: now };
                self.last_calls.insert(ends, ended.clone());
                connection.last_call = Some(ended);
            }
            if is_call && self.events.len() < MAX_EVENTS {
                self.events.push(Event(
                    now,
                    id,
                    seen.outcome.map_or(Change::Began(seen.call), Change::Ended),
                ));
            }
            if let Some((breakpoint, action)) = hit {
                connection.fault = Some(Fault { breakpoint, action, first: segment, held: Vec::new() });
                self.events.push(Event(now, id, Change::Hit(breakpoint)));
            }
        }
        let mut out = Vec::new();
        connection.forward(link, packet, &mut out);
        if connection.has_ended() {
            self.connections.remove(&flow);
        }
        out
    }

    /// Carries out a command. Returns the events since the last one, and what to send.
    pub(super) fn execute(&mut self, command: Command, now: SystemTime) -> (Vec<Event>, Vec<Output>) {
        let out = match command {
            Command::Poll => Vec::new(),
            Command::Set(number, breakpoint) => {
                let armed = Armed { breakpoint, since: now, action: Action::Hold, matched: 0, count: 1 };
                self.breakpoints.entry(number).or_insert(armed);
                Vec::new()
            }
            Command::Apply(number, action, count) => {
                self.breakpoints.entry(number).and_modify(|armed| {
                    // If another replica was hit, a fault for a single call is used up.
                    let is_used_up = count == 1 && armed.matched <= armed.breakpoint.skip;
                    (armed.action, armed.count) = (action, if is_used_up { 0 } else { count });
                });
                self.change(number, Some(action))
            }
            Command::Clear(number) => {
                self.breakpoints.remove(&number);
                self.change(number, None)
            }
        };
        (std::mem::take(&mut self.events), out)
    }

    /// The connections that a breakpoint is holding up, from their callee's end.
    pub(super) fn stalled(&self) -> Vec<Flow> {
        let is_stalled = |fault: &Fault| matches!(fault.action, Action::Hold | Action::Lose);
        let stalled = self.connections.iter().filter(|(_, one)| one.fault.as_ref().is_some_and(is_stalled));
        stalled.map(|((caller, callee), _)| (*callee, *caller)).collect()
    }

    fn change(&mut self, breakpoint: usize, action: Option<Action>) -> Vec<Output> {
        let mut out = Vec::new();
        for connection in self.connections.values_mut() {
            if connection.fault.as_ref().is_some_and(|fault| fault.breakpoint == breakpoint) {
                connection.change(action, &mut out);
            }
        }
        out
    }

    /// The connection of a segment and its direction, if this observer is to see it.
    fn locate(&mut self, link: Link, segment: Segment) -> Option<(Flow, Phase, CallId)> {
        let (from, to) = segment.flow;
        if segment.opens_connection() {
            self.add_server(link.1, to.port());
        }
        let sides = [(link, (from, to), Phase::Request), ((link.1, link.0), (to, from), Phase::Reply)];
        let (link, flow, phase) =
            sides.into_iter().find(|(link, flow, _)| self.servers.contains(&(link.1, flow.1.port())))?;
        let (caller, callee) = (*self.members.get(&link.0)?, *self.members.get(&link.1)?);
        Some((flow, phase, CallId { caller, callee, port: flow.0.port(), number: 0 }))
    }

    fn make_room(&mut self) {
        if self.connections.len() >= MAX_CONNECTIONS {
            let mut times = Vec::from_iter(self.connections.values().map(|one| one.last_used));
            let median = *times.select_nth_unstable(MAX_CONNECTIONS / 2).1;
            let is_active = |fault: &Fault| self.breakpoints.contains_key(&fault.breakpoint);
            self.connections
                .retain(|_, one| one.last_used > median || one.fault.as_ref().is_some_and(is_active));
        }
    }
}
