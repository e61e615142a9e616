//! AMQP 0-9-1. Publishing, delivery and acknowledgement are calls of their own.

use std::collections::{HashMap, VecDeque};

use super::{Fields, Found, Kind, MAX_OPEN, Parser, Request, Step, Stop, head};
use crate::{Outcome, name};

const HEADER: &[u8] = b"AMQP\0\0\x09\x01";
const METHOD: u8 = 1;
const FRAME_END: u8 = 0xce;
/// For how many messages a channel remembers where they came from.
const MAX_RECEIVED: usize = 64;
// Each is a class and a method.
const CONNECTION_OPEN_OK: (u64, u64) = (10, 41);
const CONNECTION_CLOSE: (u64, u64) = (10, 50);
const CHANNEL_OPEN: (u64, u64) = (20, 10);
const CHANNEL_CLOSE: (u64, u64) = (20, 40);
const PUBLISH: (u64, u64) = (60, 40);
const DELIVER: (u64, u64) = (60, 60);
const GET: (u64, u64) = (60, 70);
const GET_OK: (u64, u64) = (60, 71);
const GET_EMPTY: (u64, u64) = (60, 72);
const ACK: (u64, u64) = (60, 80);
const REJECT: (u64, u64) = (60, 90);
const NACK: (u64, u64) = (60, 120);
const CONFIRM_SELECT: (u64, u64) = (85, 10);
const TX_COMMIT: (u64, u64) = (90, 20);
const TX_COMMIT_OK: (u64, u64) = (90, 21);

pub(super) fn detect(bytes: &[u8]) -> bool {
    // Or a connection that was open before it was observed.
    bytes.starts_with(HEADER)
        || matches!(frame(bytes), Ok((METHOD, _, [0, 20 | 50 | 60 | 90, 0, ..], length)) if bytes.get(length - 1) == Some(&FRAME_END))
}

#[derive(Default)]
pub(super) struct Amqp {
    channels: HashMap<u16, Channel>,
}

#[derive(Default)]
struct Channel {
    /// If the broker confirms messages, the number of the last one that was published.
    published: Option<u32>,
    /// Those that it has yet to confirm.
    unconfirmed: Vec<u32>,
    /// The queue of the latest `get`.
    queue: String,
    /// The tags of the latest messages that it has received, and where those came from.
    received: VecDeque<(u64, String)>,
}

impl Channel {
    fn receive(&mut self, tag: u64, source: String) {
        self.received.push_front((tag, source));
        self.received.truncate(MAX_RECEIVED);
    }

    /// One that it no longer knows probably came from where the latest did.
    fn source(&self, tag: u64) -> &str {
        let message = self.received.iter().find(|(own, _)| *own == tag).or(self.received.front());
        message.map_or("", |(_, source)| source)
    }
}

/// The ID of a message that is to be confirmed. Number 0 stands for any other call, of which a channel has one at a time.
fn id(channel: u16, number: u32) -> u64 {
    u64::from(channel) << 32 | u64::from(number)
}

impl Amqp {
    fn read(&mut self, bytes: &[u8], method: impl FnOnce(&mut Channel, u16, Fields) -> Option<()>) -> Step {
        let (kind, channel, payload, length) = frame(bytes)?;
        if kind == METHOD {
            method(self.channels.entry(channel).or_default(), channel, Fields(payload))
                .ok_or(Stop::Foreign)?;
        }
        if self.channels.len() > MAX_OPEN { Err(Stop::Foreign) } else { Ok(length) }
    }
}

impl Parser for Amqp {
    fn request(&mut self, bytes: &[u8], found: &mut Found) -> Step {
        if bytes.starts_with(HEADER) {
            found.call(Request::new("connect", Kind::Session).with_id(id(0, 0)));
            return Ok(HEADER.len());
        }
        self.read(bytes, |state, channel, mut fields| {
            let write = |name: String| Request::new(name, Kind::Write);
            match (fields.number(2)?, fields.number(2)?) {
                CHANNEL_OPEN => *state = Channel::default(),
                CONFIRM_SELECT => state.published = state.published.or(Some(0)),
                PUBLISH => {
                    fields.take(2)?;
                    let request = write(format!("publish {}", destination(&mut fields)?));
                    state.published = state.published.map(|number| number.wrapping_add(1));
                    state.unconfirmed.extend(state.published);
                    found.call(match state.published {
                        Some(number) => request.with_id(id(channel, number)),
                        None => request.without_reply(),
                    });
                }
                GET => {
                    fields.take(2)?;
                    state.queue = name::topic(fields.prefixed(1)?);
                    found.call(write(format!("get {}", state.queue)).with_id(id(channel, 0)));
                }
                ACK => found.call(write(format!("ack {}", state.source(fields.number(8)?))).without_reply()),
                NACK | REJECT => {
                    found.call(write(format!("reject {}", state.source(fields.number(8)?))).without_reply());
                }
                TX_COMMIT => found.call(write("commit".to_owned()).with_id(id(channel, 0))),
                _ => {}
            }
            Some(())
        })
    }

    fn reply(&mut self, bytes: &[u8], found: &mut Found) -> Step {
        self.read(bytes, |state, channel, mut fields| {
            match (fields.number(2)?, fields.number(2)?) {
                CONNECTION_OPEN_OK | TX_COMMIT_OK => found.reply_to(id(channel, 0), Outcome::Ok),
                GET_OK => {
                    state.receive(fields.number(8)?, state.queue.clone());
                    found.reply_to(id(channel, 0), Outcome::Ok);
                }
                GET_EMPTY => found.reply_to(id(channel, 0), Outcome::Empty),
                CONNECTION_CLOSE | CHANNEL_CLOSE => {
                    let error = Outcome::Error(fields.number(2)?.to_string());
                    for number in state.unconfirmed.drain(..).chain([0]) {
                        found.reply_to(id(channel, number), error.clone());
                    }
                }
                DELIVER => {
                    // The consumer's tag, the message's, and whether it is delivered again.
                    let (_, tag, _) = (fields.prefixed(1)?, fields.number(8)?, fields.take(1)?);
                    let source = destination(&mut fields)?;
                    found.call(Request::new(format!("deliver {source}"), Kind::Write).without_reply());
                    state.receive(tag, source);
                }
                method @ (ACK | NACK) => {
                    let (last, is_multiple) = (fields.number(8)? as u32, fields.number(1)? & 1 == 1);
                    let outcome = if method == ACK { Outcome::Ok } else { Outcome::Error("nack".to_owned()) };
                    for number in
                        state.unconfirmed.extract_if(.., |one| *one == last || (is_multiple && *one < last))
                    {
                        found.reply_to(id(channel, number), outcome.clone());
                    }
                    // The channel may have asked for confirmations before it was observed.
                    state.published = state.published.max(Some(last));
                }
                _ => {}
            }
            Some(())
        })
    }
}

/// The type of a frame, its channel, the start of its payload if that is a method, and its whole length.
fn frame(bytes: &[u8]) -> Result<(u8, u16, &[u8], usize), Stop> {
    let (&[kind @ (1..=3 | 8), a, b, size @ ..], rest) =
        bytes.split_first_chunk::<7>().ok_or(Stop::Incomplete)?
    else {
        return Err(Stop::Foreign);
    };
    let size = u32::from_be_bytes(size) as usize;
    Ok((kind, u16::from_be_bytes([a, b]), head(rest, if kind == METHOD { size } else { 0 })?, size + 8))
}

/// `exchange/key`. The default exchange has no name, and routes to the queue that has the name of the key.
fn destination(fields: &mut Fields) -> Option<String> {
    let parts = [fields.prefixed(1)?, fields.prefixed(1)?].into_iter().filter(|part| !part.is_empty());
    Some(Vec::from_iter(parts.map(name::topic)).join("/"))
}
