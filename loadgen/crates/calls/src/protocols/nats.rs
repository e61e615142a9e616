//! The client protocol of NATS. Publishing, delivery and JetStream's acknowledgements are calls of their own.

use std::{
    collections::HashSet,
    hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher},
};

use super::{Found, Kind, MAX_OPEN, Parser, Request, Step, Stop, line, lists};
use crate::{Outcome, Phase, name};

const INBOX: &[u8] = b"_INBOX.";
const ACK: &[u8] = b"$JS.ACK.";
/// It asks for messages, which come with their own subjects.
const PULL: &[u8] = b"$JS.API.CONSUMER.MSG.NEXT.";
/// A client sends this each time that it subscribes.
const SUBSCRIBE: &[u8] = b"$JS.API.CONSUMER.CREATE.";

pub(super) fn detect(phase: Phase, bytes: &[u8]) -> bool {
    let (greeting, verbs): (&[u8], _) =
        if phase == Phase::Request { (b"CONNECT {", "PUB HPUB") } else { (b"INFO {", "MSG HMSG") };
    // Or a connection that was open before it was observed.
    bytes.starts_with(greeting) || frame(bytes, verbs).is_ok_and(|(message, _)| message.is_some())
}

#[derive(Default)]
pub(super) struct Nats {
    /// The IDs of the subjects on which replies are awaited.
    inboxes: HashSet<u64>,
}

struct Message<'a> {
    subject: &'a [u8],
    reply_to: Option<&'a [u8]>,
}

impl Parser for Nats {
    fn request(&mut self, bytes: &[u8], found: &mut Found) -> Step {
        let (message, length) = frame(bytes, "PUB HPUB")?;
        let Some(Message { subject, reply_to }) = message else { return Ok(length) };
        let request = match subject.strip_prefix(ACK) {
            Some(rest) => Request::new(format!("ACK {}", stream(rest)), Kind::Write),
            None if subject.starts_with(PULL) => {
                Request::new(format!("NEXT {}", stream(&subject[PULL.len()..])), Kind::Read)
            }
            None if subject.starts_with(SUBSCRIBE) => {
                Request::new(format!("PUB {}", masked(subject)), Kind::Session)
            }
            None => Request::new(format!("PUB {}", masked(subject)), Kind::Write),
        };
        found.call(match reply_to.filter(|_| !subject.starts_with(PULL)).map(id) {
            Some(id) if self.inboxes.len() < MAX_OPEN && self.inboxes.insert(id) => request.with_id(id),
            _ => request.without_reply(),
        });
        Ok(length)
    }

    fn reply(&mut self, bytes: &[u8], found: &mut Found) -> Step {
        let (message, length) = frame(bytes, "MSG HMSG")?;
        match message {
            Some(Message { subject, .. }) if self.inboxes.remove(&id(subject)) => {
                found.reply_to(id(subject), Outcome::Unknown);
            }
            // A heartbeat, or the end of a pull.
            Some(Message { subject, reply_to: None }) if subject.starts_with(INBOX) => {}
            Some(Message { subject, .. }) => {
                found.call(Request::new(format!("MSG {}", masked(subject)), Kind::Write).without_reply());
            }
            None => {}
        }
        Ok(length)
    }
}

/// The next message if it has one of these verbs, and the length of the frame.
fn frame<'a>(bytes: &'a [u8], verbs: &str) -> Result<(Option<Message<'a>>, usize), Stop> {
    // TLS begins after the server's greeting.
    if !bytes[0].is_ascii_graphic() {
        return Err(Stop::Foreign);
    }
    let line = line(bytes)?;
    let words = Vec::from_iter(line.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty()).take(7));
    let verb = String::from_utf8_lossy(words[0]).to_ascii_uppercase();
    if !lists(verbs, &verb) {
        let is_known = lists("INFO CONNECT SUB UNSUB PING PONG +OK -ERR", &verb);
        return if is_known { Ok((None, line.len() + 2)) } else { Err(Stop::Foreign) };
    }
    // A delivery names its subscription, and headers have a length of their own.
    let (before, after) = (2 + usize::from(verb.ends_with("MSG")), 1 + usize::from(verb.starts_with('H')));
    let size = words.last().and_then(|size| str::from_utf8(size).ok()?.parse::<u32>().ok());
    match (words.len().checked_sub(before + after), size) {
        (Some(rest @ 0..=1), Some(size)) => Ok((
            Some(Message { subject: words[1], reply_to: (rest == 1).then(|| words[before]) }),
            line.len() + size as usize + 4,
        )),
        _ => Err(Stop::Foreign),
    }
}

fn masked(subject: &[u8]) -> String {
    if subject.starts_with(INBOX) { "_INBOX.*".to_owned() } else { name::topic(subject) }
}

/// The name of a stream, with which these tokens begin. They are in capitals by convention.
fn stream(tokens: &[u8]) -> String {
    let tokens = Vec::from_iter(tokens.split(|byte| *byte == b'.').take(10));
    // Later servers put a domain and an account first.
    let name = String::from_utf8_lossy(tokens[if tokens.len() > 7 { 2 } else { 0 }]);
    name::identifier(&name).unwrap_or("*").to_owned()
}

fn id(subject: &[u8]) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(subject)
}
