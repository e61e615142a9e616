//! PostgreSQL's protocol 3. A call is the login, a simple query, or the execution of a prepared statement.

use std::collections::{HashMap, VecDeque};

use super::{
    Found, Kind, MAX_OPEN, Parser, Request, Step, Stop, error, head,
    sql::{self, Dialect},
};
use crate::Outcome;

/// The server ignores the rest of a statement's name.
const MAX_NAME: usize = 63;

pub(super) fn detect(mut bytes: &[u8]) -> bool {
    match bytes {
        [0, 0, 0, 8, 0x04, 0xd2, 0x16, _] => true,
        [0, 0, _, _, 0, 3, 0, _, settings @ ..] => {
            settings.split(|byte| *byte == 0).any(|key| key == b"user")
        }
        // A connection that was open before it was observed.
        [b'Q' | b'P' | b'B', ..] => {
            while let Some(rest) = frame(bytes).ok().and_then(|(_, _, length)| bytes.get(length..)) {
                bytes = rest;
            }
            bytes.is_empty()
        }
        _ => false,
    }
}

#[derive(Default)]
pub(super) struct Postgres {
    statements: HashMap<Vec<u8>, Request>,
    /// The statement of the latest portal.
    bound: Option<Request>,
    open: VecDeque<Open>,
}

/// A message that awaits its answer.
#[derive(PartialEq)]
enum Open {
    /// Its answer is a single byte.
    Encryption,
    /// It ends with `ReadyForQuery`, and has this outcome so far.
    Query(Outcome),
    Execute,
    /// It is no call, but gets a `ReadyForQuery`.
    Sync,
}

impl Postgres {
    /// The first messages have no type.
    fn startup(&mut self, bytes: &[u8], found: &mut Found) -> Step {
        let [a, b, c, d, code @ ..] = *bytes.first_chunk::<8>().ok_or(Stop::Incomplete)?;
        if let [0, 3, ..] = code {
            found.call(Request::new("connect", Kind::Session));
            self.open.push_back(Open::Query(Outcome::Ok));
        } else {
            self.open.push_back(Open::Encryption);
        }
        Ok(u32::from_be_bytes([a, b, c, d]) as usize)
    }

    fn complete(&mut self, outcome: Outcome, found: &mut Found) {
        // Clients differ in when they send the `Sync` that the server ignores during `COPY`.
        while self.open.pop_front_if(|open| *open == Open::Sync).is_some() {}
        if let Some(Open::Query(so_far)) = self.open.front_mut() {
            *so_far = outcome;
        } else if self.open.pop_front().is_some() {
            found.reply(outcome);
        }
    }
}

impl Parser for Postgres {
    fn request(&mut self, bytes: &[u8], found: &mut Found) -> Step {
        if self.open.len() > 2 * MAX_OPEN {
            return Err(Stop::Foreign);
        }
        if bytes.first() == Some(&0) {
            return self.startup(bytes, found);
        }
        let (kind, body, length) = frame(bytes)?;
        let mut strings = body.split(|byte| *byte == 0);
        let [first, second] = [(); 2].map(|()| strings.next().unwrap_or_default());
        let key = |name: &[u8]| name[..name.len().min(MAX_NAME)].to_vec();
        match kind {
            b'Q' => {
                found.call(sql::request(first, Dialect::Postgres));
                self.open.push_back(Open::Query(Outcome::Ok));
            }
            b'P' => {
                if self.statements.len() == MAX_OPEN {
                    self.statements.clear();
                }
                self.statements.insert(key(first), sql::request(second, Dialect::Postgres));
            }
            b'B' => self.bound = self.statements.get(&key(second)).cloned(),
            b'E' => {
                found.call(self.bound.clone().unwrap_or_else(Request::unknown_statement));
                self.open.push_back(Open::Execute);
            }
            b'C' if let [b'S', name @ ..] = first => _ = self.statements.remove(&key(name)),
            b'S' | b'F' => self.open.push_back(Open::Sync),
            _ => {}
        }
        Ok(length)
    }

    fn reply(&mut self, bytes: &[u8], found: &mut Found) -> Step {
        if self.open.pop_front_if(|open| *open == Open::Encryption).is_some() {
            return if bytes.first() == Some(&b'N') { Ok(1) } else { Err(Stop::Foreign) };
        }
        let (kind, body, length) = frame(bytes)?;
        match kind {
            b'C' if body.ends_with(b" 0\0") => self.complete(Outcome::Empty, found),
            b'C' if body == b"ROLLBACK\0" => self.complete(Outcome::RolledBack, found),
            // `COPY` begins.
            b'G' if self.open.get(1) == Some(&Open::Sync) => _ = self.open.remove(1),
            b'C' | b'I' | b's' => self.complete(Outcome::Ok, found),
            // A fatal error has no `ReadyForQuery`.
            b'E' if let Some(open) = self.open.pop_front_if(|open| *open != Open::Sync) => {
                let code = body.split(|byte| *byte == 0).find_map(|field| field.strip_prefix(b"C"));
                found.reply(error(code.unwrap_or_default()));
                if open != Open::Execute {
                    self.open.push_front(Open::Sync);
                }
            }
            b'Z' => {
                while self.open.pop_front_if(|open| *open == Open::Execute).is_some() {
                    found.reply(Outcome::Error("earlier in the pipeline".to_owned()));
                }
                if let Some(Open::Query(outcome)) = self.open.pop_front() {
                    found.reply(outcome);
                }
            }
            _ => {}
        }
        Ok(length)
    }
}

/// The type of a message, the start of its body, and its whole length.
fn frame(bytes: &[u8]) -> Result<(u8, &[u8], usize), Stop> {
    let ([kind, length @ ..], body) = bytes.split_first_chunk::<5>().ok_or(Stop::Incomplete)?;
    match u32::from_be_bytes(*length) as usize {
        length @ 4..=0x4000_0000 if kind.is_ascii_alphanumeric() => {
            Ok((*kind, head(body, length - 4)?, length + 1))
        }
        _ => Err(Stop::Foreign),
    }
}
