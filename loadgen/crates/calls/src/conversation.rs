//! Follows the calls on one connection, with bounded memory.

use std::collections::VecDeque;

use crate::{
    Access, Call, Outcome, Phase, Protocol,
    name::UNNAMED,
    protocols::{self, Kind, MAX_HEAD, MAX_OPEN, Parser, Request, Step, Stop},
};

/// A request, or the end of its call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Seen {
    /// The number of the call on its connection.
    pub number: u64,
    /// The call.
    pub call: Call,
    /// `None` for the request.
    pub outcome: Option<Outcome>,
}

/// Both directions of a connection. While its protocol is unknown, each change of direction is another chance to detect it.
#[derive(Default)]
pub struct Conversation {
    parser: Option<(Protocol, Box<dyn Parser>)>,
    requests: Frames,
    replies: Frames,
    direction: Option<Phase>,
    /// The calls that await their replies.
    open: VecDeque<Seen>,
    count: u64,
    /// Within a transaction, its last read or write.
    transaction: Option<String>,
    has_written: bool,
    is_autocommit_off: bool,
}

impl Conversation {
    /// Reads the next bytes of one direction. A message is reported no later than with its last byte.
    pub fn read(&mut self, phase: Phase, bytes: &[u8]) -> Vec<Seen> {
        if bytes.is_empty() {
            return Vec::new();
        }
        let is_turn = self.direction.replace(phase) != Some(phase);
        if self.parser.is_none() && is_turn {
            self.parser = protocols::detect(phase, bytes);
        }
        let (mut requests, mut outcomes) = (Vec::new(), Vec::new());
        let is_understood = match (&mut self.parser, phase) {
            (Some((_, parser)), Phase::Request) => {
                self.requests.read(bytes, |rest| parser.request(rest, &mut requests))
            }
            (Some((_, parser)), Phase::Reply) => {
                self.replies.read(bytes, |rest| parser.reply(rest, &mut outcomes))
            }
            (None, Phase::Request) if is_turn => {
                let name = UNNAMED[usize::from(matches!(bytes, [20..=23, 3, ..]))];
                return self.begin(vec![Request::new(name, Kind::Write)]);
            }
            (None, Phase::Request) => return Vec::new(),
            (None, Phase::Reply) => return self.abandon(&Outcome::Unknown),
        };
        let mut seen = self.begin(requests);
        for outcome in outcomes {
            seen.extend(self.open.pop_front().map(|open| Seen { outcome: Some(outcome), ..open }));
        }
        if !is_understood || self.open.len() > MAX_OPEN {
            seen.extend(self.abandon(&Outcome::Unknown));
        }
        seen
    }

    /// Ends the open calls and forgets the protocol, because the connection has ended or bytes were missed.
    pub fn abandon(&mut self, outcome: &Outcome) -> Vec<Seen> {
        let fresh = Self { count: self.count, direction: self.direction, ..Self::default() };
        let open = std::mem::replace(self, fresh).open;
        open.into_iter().map(|open| Seen { outcome: Some(outcome.clone()), ..open }).collect()
    }

    /// Whether the caller would now take an HTTP response for the answer to its latest request.
    pub fn awaits_http_response(&self) -> bool {
        self.replies.skip == 0
            && self.parser.as_ref().is_some_and(|(_, parser)| parser.awaits_http_response())
    }

    /// Takes note of the requests in one packet.
    fn begin(&mut self, requests: Vec<Request>) -> Vec<Seen> {
        let mut seen = Vec::new();
        for request in requests {
            seen.push(Seen { number: self.count, call: self.call(request), outcome: None });
            self.count += 1;
        }
        if let Some(main) = seen.iter_mut().max_by_key(|one| one.call.access) {
            main.call.is_pipelined = false;
        }
        self.open.extend(seen.iter().cloned());
        seen
    }

    fn call(&mut self, Request { name, kind }: Request) -> Call {
        let previous = self.transaction.clone().unwrap_or_default();
        let access = match kind {
            Kind::Read => Access::Read,
            Kind::Write if self.transaction.is_some() => Access::Write,
            Kind::Write => Access::Commit,
            Kind::Commit if self.has_written => Access::Commit,
            _ => Access::Session,
        };
        match kind {
            Kind::Session => {}
            Kind::Autocommit(is_on) => {
                (self.is_autocommit_off, self.transaction) = (!is_on, (!is_on).then(String::new));
            }
            Kind::Read | Kind::Write => {
                self.has_written |= kind == Kind::Write;
                self.transaction.iter_mut().for_each(|last| last.clone_from(&name));
            }
            Kind::Begin | Kind::Commit | Kind::Rollback => {
                self.has_written = false;
                self.transaction = (kind == Kind::Begin || self.is_autocommit_off).then(String::new);
            }
        }
        let protocol = self.parser.as_ref().map_or(Protocol::Other, |(protocol, _)| *protocol);
        Call { name, previous, protocol, access, is_pipelined: true }
    }
}

/// Splits one direction into frames, and keeps only the start of each.
#[derive(Default)]
struct Frames {
    incomplete: Vec<u8>,
    /// How much of the current frame is yet to come.
    skip: usize,
}

impl Frames {
    /// Returns whether the parser has understood the bytes.
    fn read(&mut self, bytes: &[u8], mut parse: impl FnMut(&[u8]) -> Step) -> bool {
        self.incomplete.extend_from_slice(bytes);
        let mut at = self.skip;
        while at < self.incomplete.len() {
            match parse(&self.incomplete[at..]) {
                Ok(0) | Err(Stop::Foreign) => return false,
                Ok(length) => at = at.saturating_add(length),
                Err(Stop::Incomplete) => break,
            }
        }
        self.skip = at.saturating_sub(self.incomplete.len());
        self.incomplete.drain(..at - self.skip);
        self.incomplete.len() <= 2 * MAX_HEAD
    }
}
