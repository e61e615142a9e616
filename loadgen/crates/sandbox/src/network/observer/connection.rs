//! One TCP connection: its calls, and what a fault does to its packets.

use std::time::SystemTime;

use loadgen_calls::{
    Conversation, Outcome, Phase, Seen,
    control::{Action, CallId},
};

use crate::network::{
    link::Link,
    packet::{Packet, Segment},
    stream::Stream,
};

/// Further packets are dropped, and their sender repeats them.
const MAX_HELD: usize = 256;

/// A packet to send.
#[derive(Debug)]
pub(in crate::network) enum Output {
    /// It goes on along its link.
    Pass(Link, Packet),
    /// It was made here.
    Forged(Packet),
}

pub(super) struct Connection {
    /// That of its first call.
    pub(super) id: CallId,
    pub(super) conversation: Conversation,
    pub(super) last_used: SystemTime,
    pub(super) last_call: Option<EndedCall>,
    /// By [`Phase`].
    streams: [Stream; 2],
    has_closed: [bool; 2],
    pub(super) fault: Option<Fault>,
}

/// A read or write that has ended.
#[derive(Clone)]
pub(super) struct EndedCall {
    pub(super) name: String,
    pub(super) at: SystemTime,
}

/// What a breakpoint does to a connection.
pub(super) struct Fault {
    pub(super) breakpoint: usize,
    pub(super) action: Action,
    /// The first segment that has not passed.
    pub(super) first: Segment,
    pub(super) held: Vec<(Link, Packet)>,
}

impl Connection {
    pub(super) fn new(id: CallId, now: SystemTime) -> Self {
        let (conversation, streams, has_closed, fault) = Default::default();
        Self { id, conversation, last_used: now, last_call: None, streams, has_closed, fault }
    }

    pub(super) fn has_ended(&self) -> bool {
        self.has_closed == [true; 2] && self.fault.is_none()
    }

    /// The calls that begin or end with this segment.
    pub(super) fn read(&mut self, phase: Phase, segment: Segment, data: &[u8]) -> Vec<Seen> {
        let (own, mut seen) = (phase as usize, Vec::new());
        if self.fault.as_ref().is_some_and(|fault| fault.action != Action::Hold) {
            return seen;
        }
        if segment.acknowledged().is_some_and(|received| self.streams[1 - own].acknowledge(received).is_err())
        {
            seen = self.conversation.abandon(&Outcome::Unknown);
        }
        // What is sent to a callee that has closed is no call.
        if (segment.is_syn() || !data.is_empty()) && !self.has_closed[Phase::Reply as usize] {
            seen.extend(
                match self.streams[own].push(segment.sequence.wrapping_add(segment.is_syn().into()), data) {
                    Ok(bytes) => self.conversation.read(phase, &bytes),
                    Err(_) => self.conversation.abandon(&Outcome::Unknown),
                },
            );
        }
        self.has_closed[own] |= segment.is_fin();
        if segment.is_reset() {
            self.has_closed = [true; 2];
        }
        if self.has_closed[Phase::Reply as usize] {
            seen.extend(self.conversation.abandon(&Outcome::Closed));
        }
        seen
    }

    /// Decides what becomes of a packet.
    pub(super) fn forward(&mut self, link: Link, packet: Packet, out: &mut Vec<Output>) {
        let Some((Fault { action, first, held, .. }, segment)) = self.fault.as_mut().zip(packet.segment())
        else {
            return out.push(Output::Pass(link, packet));
        };
        let length = packet.data().len() as u32 + u32::from(segment.is_fin());
        let is_behind = segment.flow == first.flow;
        match *action {
            Action::Hold if is_behind && (length > 0 || segment.is_reset()) => {
                held.push((link, packet));
                held.truncate(MAX_HELD);
            }
            Action::Hold => out.push(Output::Pass(link, packet)),
            Action::Lose => {}
            _ if segment.is_reset() => {}
            Action::Reset => {
                out.extend([segment.reset_receiver(), segment.reset_sender()].map(Output::Forged));
            }
            Action::Reject(_) if !is_behind => out.push(Output::Forged(segment.reset_sender())),
            Action::Reject(_) if length == 0 => {}
            // Like a proxy, this takes the whole body, so that the caller gets to read the response.
            Action::Reject(status) => {
                let answer =
                    first.last_answer(response(status).as_bytes(), segment.sequence.wrapping_add(length));
                out.extend(answer.map(Output::Forged));
                out.extend(
                    (segment.sequence == first.sequence).then(|| Output::Forged(first.reset_receiver())),
                );
            }
        }
    }

    /// Changes what its fault does, also to the packets that are held. `None` heals it.
    pub(super) fn change(&mut self, action: Option<Action>, out: &mut Vec<Output>) {
        let Some(fault) = &mut self.fault else { return };
        let held = std::mem::take(&mut fault.held);
        match (fault.action, action) {
            (Action::Hold, Some(action)) => fault.action = action,
            (Action::Hold, None) => self.fault = None,
            // Otherwise the sender would repeat the lost message.
            (Action::Lose, None) => {
                fault.action = Action::Reset;
                out.extend([fault.first.reset_receiver(), fault.first.reset_sender()].map(Output::Forged));
            }
            _ => {}
        }
        for (link, packet) in held {
            self.forward(link, packet, out);
        }
    }
}

fn response(status: u16) -> String {
    let reason = if status == 429 { "Too Many Requests" } else { "Service Unavailable" };
    format!("HTTP/1.1 {status} {reason}\r\nRetry-After: 1\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
}
