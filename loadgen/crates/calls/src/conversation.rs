//! Follows the calls on one connection, with bounded memory.

use std::collections::VecDeque;

use crate::{
    Access, Call, Former, Outcome, Phase, Protocol,
    name::UNNAMED,
    protocols::{self, Awaits, Found, Kind, MAX_HEAD, MAX_OPEN, Message, Parser, Request, Step, Stop},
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
    /// See [`Self::take_turn`].
    turn: Option<Seen>,
    /// The calls that await their replies.
    open: VecDeque<(Awaits, Seen)>,
    count: u64,
    transaction: Transaction,
    /// The same for [`Call::former`].
    former_transaction: Transaction,
    /// The [`Call::follows`] of the next calls. One connection does not show it.
    pub follows: String,
}

impl Conversation {
    /// Reads the next bytes of one direction. A message is reported no later than with its last byte.
    pub fn read(&mut self, phase: Phase, bytes: &[u8]) -> Vec<Seen> {
        if bytes.is_empty() {
            return Vec::new();
        }
        let before = self.direction.replace(phase);
        let is_turn = before != Some(phase);
        if self.parser.is_none() && is_turn {
            self.parser = protocols::detect(phase, bytes);
        }
        let mut found = Found::default();
        let is_understood = match (&mut self.parser, phase) {
            (Some((_, parser)), Phase::Request) => {
                self.requests.read(bytes, |rest| parser.request(rest, &mut found))
            }
            (Some((_, parser)), Phase::Reply) => {
                self.replies.read(bytes, |rest| parser.reply(rest, &mut found))
            }
            (None, Phase::Request) if is_turn => return self.begin_unnamed(bytes),
            (None, Phase::Request) => return Vec::new(),
            (None, Phase::Reply) => return self.abandon(&Outcome::Unknown),
        };
        // It only looked like that protocol, or has gone on in TLS.
        if !is_understood
            && is_turn
            && phase == Phase::Request
            && found.0.is_empty()
            && self.protocol().was_unnamed()
        {
            return [self.abandon(&Outcome::Unknown), self.begin_unnamed(bytes)].concat();
        }
        let mut seen = self.note(phase, found);
        let has_turned = is_turn && (before.is_some() || phase == Phase::Request);
        let turn = (has_turned && self.protocol().was_unnamed()).then(|| Seen {
            number: seen.first().map_or(self.count.saturating_sub(1), |first| first.number),
            call: Call {
                former: Some(Former { name: UNNAMED[0].to_owned(), previous: String::new(), is_write: true }),
                ..Call::default()
            },
            outcome: (phase == Phase::Reply).then_some(Outcome::Unknown),
        });
        if !is_understood || self.open.len() > MAX_OPEN {
            seen.extend(self.abandon(&Outcome::Unknown));
        }
        self.turn = turn;
        seen
    }

    /// If the latest bytes have changed the direction in a protocol that 0.1.5 did not name, the call `TCP` that it saw there.
    pub fn take_turn(&mut self) -> Option<Seen> {
        self.turn.take()
    }

    /// Ends the open calls and forgets the protocol, because the connection has ended or bytes were missed.
    pub fn abandon(&mut self, outcome: &Outcome) -> Vec<Seen> {
        let fresh = Self { count: self.count, direction: self.direction, ..Self::default() };
        let open = std::mem::replace(self, fresh).open;
        open.into_iter().map(|(_, open)| Seen { outcome: Some(outcome.clone()), ..open }).collect()
    }

    /// Whether the caller would now take an HTTP response for the answer to its latest request.
    pub fn awaits_http_response(&self) -> bool {
        self.replies.skip == 0
            && self.parser.as_ref().is_some_and(|(_, parser)| parser.awaits_http_response())
    }

    fn protocol(&self) -> Protocol {
        self.parser.as_ref().map_or(Protocol::Other, |(protocol, _)| *protocol)
    }

    fn begin_unnamed(&mut self, bytes: &[u8]) -> Vec<Seen> {
        let name = UNNAMED[usize::from(matches!(bytes, [20..=23, 3, ..]))];
        self.note(Phase::Request, Found(vec![Message::Call(Request::new(name, Kind::Write))]))
    }

    /// Takes note of the messages in one packet.
    fn note(&mut self, phase: Phase, Found(messages): Found) -> Vec<Seen> {
        let mut seen = Vec::<Seen>::new();
        for message in messages {
            match message {
                Message::Call(request) => {
                    let (awaits, one) = (request.awaits, self.begin(phase, request));
                    seen.push(one.clone());
                    match awaits {
                        Awaits::Nothing => seen.push(Seen { outcome: Some(Outcome::Ok), ..one }),
                        _ => self.open.push_back((awaits, one)),
                    }
                }
                Message::End(wanted, outcome) => {
                    let place = self.open.iter().position(|(awaits, _)| *awaits == wanted);
                    let open = place.and_then(|place| self.open.remove(place));
                    seen.extend(open.map(|(_, open)| Seen { outcome: Some(outcome), ..open }));
                }
            }
        }
        if let Some(main) =
            seen.iter_mut().filter(|one| one.outcome.is_none()).max_by_key(|one| one.call.access)
        {
            main.call.is_pipelined = false;
        }
        seen
    }

    fn begin(&mut self, phase: Phase, request: Request) -> Seen {
        let Request { name, kind, statements, awaits, protocol, former } = request;
        let protocol = protocol.unwrap_or(self.protocol());
        let former = former.filter(|_| !protocol.was_unnamed()).map(|(name, kind)| {
            let previous = self.former_transaction.previous();
            let is_write = self.former_transaction.add(&name, kind) >= Access::Write;
            Former { name, previous, is_write }
        });
        let previous = self.transaction.previous();
        let kinds = if statements.is_empty() { vec![kind] } else { statements };
        let access =
            kinds.into_iter().map(|kind| self.transaction.add(&name, kind)).max().unwrap_or_default();
        let only = (awaits == Awaits::Nothing).then_some(phase);
        self.count += 1;
        let follows = self.follows.clone();
        let call = Call { name, previous, follows, protocol, access, is_pipelined: true, only, former };
        Seen { number: self.count - 1, call, outcome: None }
    }
}

/// Follows the transactions of a connection.
#[derive(Default)]
struct Transaction {
    /// Within one, its last read or write.
    last: Option<String>,
    has_written: bool,
    is_autocommit_off: bool,
}

impl Transaction {
    fn previous(&self) -> String {
        self.last.clone().unwrap_or_default()
    }

    /// Takes note of a statement, and returns what it does.
    fn add(&mut self, name: &str, kind: Kind) -> Access {
        let access = match kind {
            Kind::Read => Access::Read,
            Kind::Write if self.last.is_some() => Access::Write,
            Kind::Write => Access::Commit,
            Kind::Commit if self.has_written => Access::Commit,
            _ => Access::Session,
        };
        match kind {
            Kind::Session => {}
            Kind::Autocommit(is_on) => {
                (self.is_autocommit_off, self.last) = (!is_on, (!is_on).then(String::new));
            }
            Kind::Read | Kind::Write => {
                self.has_written |= kind == Kind::Write;
                self.last.iter_mut().for_each(|last| name.clone_into(last));
            }
            Kind::Begin | Kind::Commit | Kind::Rollback => {
                self.has_written = false;
                self.last = (kind == Kind::Begin || self.is_autocommit_off).then(String::new);
            }
        }
        access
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
        // Most of a large body is not even copied.
        let skipped = self.skip.min(bytes.len());
        self.skip -= skipped;
        self.incomplete.extend_from_slice(&bytes[skipped..]);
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
