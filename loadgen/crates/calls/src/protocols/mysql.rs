//! The protocol of MySQL and MariaDB. A reply is known by the sequence number of its first packet.

use std::collections::{HashMap, VecDeque};

use super::{
    Fields, Found, Kind, MAX_OPEN, Parser, Request, Step, Stop, head,
    sql::{self, Dialect},
};
use crate::{Outcome, Phase};

const GREETING: u8 = 10;
const COM_QUIT: u8 = 0x01;
const COM_QUERY: u8 = 0x03;
const COM_PING: u8 = 0x0e;
const COM_STMT_PREPARE: u8 = 0x16;
const COM_STMT_EXECUTE: u8 = 0x17;
const COM_STMT_SEND_LONG_DATA: u8 = 0x18;
const COM_STMT_CLOSE: u8 = 0x19;
const COM_STMT_BULK_EXECUTE: u8 = 0xfa;
const OK: u8 = 0x00;
const ERR: u8 = 0xff;
/// The capabilities for zlib, TLS and zstd, which hide the packets.
const HIDING: u32 = 1 << 5 | 1 << 11 | 1 << 26;
/// MariaDB's ID for the statement that was prepared last.
const LATEST: [u8; 4] = [0xff; 4];

pub(super) fn detect(phase: Phase, bytes: &[u8]) -> bool {
    let Ok((0, body, length)) = frame(bytes) else { return false };
    length == bytes.len()
        && match (phase, body) {
            (Phase::Reply, [GREETING, b'0'..=b'9', ..]) => true,
            // A connection that was open before it was observed.
            (Phase::Request, [COM_QUERY | COM_STMT_PREPARE, text @ ..]) => {
                query(text).name != sql::UNKNOWN && query(text).kind != Kind::Session
            }
            _ => false,
        }
}

#[derive(Default)]
pub(super) struct MySql {
    statements: HashMap<[u8; 4], Request>,
    open: VecDeque<Open>,
    has_begun: bool,
    /// The sequence number of the latest packet in either direction. It wraps around in long transfers.
    sequence: Option<(Phase, u8)>,
}

/// A command that awaits its reply.
enum Open {
    Login,
    /// For a write, with its outcome if it has changed no row.
    Call(Option<Outcome>),
    Prepare(Request),
    Other,
}

impl Parser for MySql {
    fn request(&mut self, bytes: &[u8], found: &mut Found) -> Step {
        let (sequence, body, length) = frame(bytes)?;
        let has_wrapped =
            self.sequence.replace((Phase::Request, sequence)) == Some((Phase::Request, u8::MAX));
        if !std::mem::replace(&mut self.has_begun, true) && sequence == 1 {
            body.first_chunk()
                .filter(|flags| u32::from_le_bytes(**flags) & HIDING == 0)
                .ok_or(Stop::Foreign)?;
            found.call(Request::new("connect", Kind::Session));
            self.open.push_back(Open::Login);
        }
        let (0, false, [command, rest @ ..]) = (sequence, has_wrapped, body) else { return Ok(length) };
        let id = rest.first_chunk().copied().unwrap_or_default();
        let mut call = |request: Request| {
            // What a procedure has changed is not in its reply.
            let is_write = request.kind == Kind::Write;
            let counts_rows = request.statements.is_empty()
                && ["INSERT", "UPDATE", "DELETE", "REPLACE"]
                    .iter()
                    .any(|verb| request.name.starts_with(verb));
            found.call(request);
            Open::Call(is_write.then_some(if counts_rows { Outcome::Empty } else { Outcome::Nil }))
        };
        let open = match *command {
            COM_QUERY => call(query(rest)),
            COM_PING => call(Request::new("PING", Kind::Session)),
            COM_STMT_EXECUTE | COM_STMT_BULK_EXECUTE => {
                call(self.statements.get(&id).cloned().unwrap_or_else(Request::unknown_statement))
            }
            COM_STMT_PREPARE => {
                let request = sql::request(rest, Dialect::MySql);
                self.statements.insert(LATEST, request.clone());
                Open::Prepare(request)
            }
            COM_STMT_CLOSE => {
                self.statements.remove(&id);
                return Ok(length);
            }
            COM_QUIT | COM_STMT_SEND_LONG_DATA => return Ok(length),
            _ => Open::Other,
        };
        self.open.push_back(open);
        if self.open.len().max(self.statements.len()) > MAX_OPEN { Err(Stop::Foreign) } else { Ok(length) }
    }

    fn reply(&mut self, bytes: &[u8], found: &mut Found) -> Step {
        let (sequence, body, length) = frame(bytes)?;
        let before = self.sequence.replace((Phase::Reply, sequence));
        let is_first = |open: &mut Open| match (open, before) {
            (Open::Login, _) => matches!(body, [OK | ERR, ..]),
            (_, Some((Phase::Request, last))) => sequence == last.wrapping_add(1),
            _ => sequence == 1 && before != Some((Phase::Reply, 0)),
        };
        match (self.open.pop_front_if(is_first), body) {
            (Some(Open::Prepare(request)), &[OK, a, b, c, d, ..]) => {
                _ = self.statements.insert([a, b, c, d], request);
            }
            (None | Some(Open::Prepare(_) | Open::Other), _) => {}
            (_, &[ERR, a, b, ..]) => found.reply(Outcome::Error(u16::from_le_bytes([a, b]).to_string())),
            (Some(Open::Call(Some(outcome))), [OK, 0, ..]) => found.reply(outcome),
            _ => found.reply(Outcome::Ok),
        }
        Ok(length)
    }
}

/// Since 8.0.23, attributes may stand before the text of a query.
fn query(body: &[u8]) -> Request {
    let whole = sql::request(body, Dialect::MySql);
    match after_attributes(body) {
        Some(text) => Request { former: whole.former, ..sql::request(text, Dialect::MySql) },
        None => whole,
    }
}

/// The text of a query that has attributes. No text begins like them.
fn after_attributes(body: &[u8]) -> Option<&[u8]> {
    let [count @ 1..=32, 1, rest @ ..] = body else { return None };
    let mut fields = Fields(rest);
    let nulls = fields.take(usize::from(*count).div_ceil(8))?;
    fields.take(1)?;
    let kinds: Option<Vec<u8>> =
        (0..*count).map(|_| Some(fields.take(2).zip(string(&mut fields))?.0[0])).collect();
    for (_, kind) in
        kinds?.into_iter().enumerate().filter(|(place, _)| nulls[place / 8] >> (place % 8) & 1 == 0)
    {
        match kind {
            1 => fields.take(1),
            2 | 13 => fields.take(2),
            3 | 4 | 9 => fields.take(4),
            5 | 8 => fields.take(8),
            6 => fields.take(0),
            _ => string(&mut fields),
        }?;
    }
    Some(fields.0)
}

/// A string that follows its length. A longer one would go beyond what is read.
fn string<'a>(fields: &mut Fields<'a>) -> Option<&'a [u8]> {
    let length = match fields.number(1)? {
        0xfc => u64::from((fields.number(2)? as u16).swap_bytes()),
        length @ 0..=0xfa => length,
        _ => return None,
    };
    fields.take(length as usize)
}

/// The sequence number of a packet, the start of its body, and its whole length.
fn frame(bytes: &[u8]) -> Result<(u8, &[u8], usize), Stop> {
    let (&[a, b, c, sequence], body) = bytes.split_first_chunk().ok_or(Stop::Incomplete)?;
    let length = u32::from_le_bytes([a, b, c, 0]) as usize;
    Ok((sequence, head(body, length)?, length + 4))
}
