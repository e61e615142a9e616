//! MongoDB's wire protocol. A call is named by its command and its collection.

use std::collections::HashMap;

use super::{Fields, Found, Kind, MAX_OPEN, Parser, Request, Step, Stop, head, lists, sql};
use crate::{Outcome, name};

const OP_REPLY: u32 = 1;
const OP_QUERY: u32 = 2004;
const OP_COMPRESSED: u32 = 2012;
const OP_MSG: u32 = 2013;
/// The flag of a request that gets no reply.
const MORE_TO_COME: u8 = 2;
const STRING: u8 = 2;
/// Keepalives and the login.
const NO_CALLS: &str =
    "hello isMaster ismaster ping buildInfo buildinfo saslStart saslContinue authenticate endSessions";
const READS: &str =
    "find getMore count distinct listCollections listIndexes listDatabases dbStats collStats serverStatus";

/// The other commands whose argument is a collection, and not a user's name, say.
const ON_COLLECTIONS: &str =
    "insert update delete findAndModify findandmodify aggregate create drop createIndexes";

pub(super) fn detect(bytes: &[u8]) -> bool {
    matches!(header(bytes), Ok([_, _, 0, OP_QUERY | OP_COMPRESSED | OP_MSG]))
}

#[derive(Default)]
pub(super) struct MongoDb {
    /// What each open call does.
    open: HashMap<u32, Kind>,
}

impl Parser for MongoDb {
    fn request(&mut self, bytes: &[u8], found: &mut Found) -> Step {
        let [length, id, _, code] = header(bytes)?;
        let message = &head(bytes, length as usize)?[16..];
        let request = match code {
            OP_MSG => command(body(message).unwrap_or_default(), length as usize <= message.len() + 16),
            OP_COMPRESSED => Some(Request::new("compressed", Kind::Write)),
            OP_QUERY => query(message, length as usize <= message.len() + 16),
            _ => None,
        };
        match request {
            Some(request)
                if code == OP_MSG && message.first().is_some_and(|flags| flags & MORE_TO_COME != 0) =>
            {
                found.call(request.without_reply());
            }
            Some(request) => {
                self.open.insert(id, request.kind);
                found.call(request.with_id(id));
            }
            None => {}
        }
        if self.open.len() > MAX_OPEN { Err(Stop::Foreign) } else { Ok(length as usize) }
    }

    fn reply(&mut self, bytes: &[u8], found: &mut Found) -> Step {
        let [length, _, id, code] = header(bytes)?;
        let body = body(&head(bytes, length as usize)?[16..]).filter(|_| code == OP_MSG);
        if let Some(kind) = self.open.remove(&id) {
            found.reply_to(id, body.map_or(Outcome::Unknown, |body| outcome(body, kind)));
        }
        Ok(length as usize)
    }
}

/// The length of a message, its ID, the ID that it answers, and its type.
fn header(bytes: &[u8]) -> Result<[u32; 4], Stop> {
    let (numbers, _) = bytes.first_chunk::<16>().ok_or(Stop::Incomplete)?.as_chunks();
    let header = [0, 1, 2, 3].map(|place| u32::from_le_bytes(numbers[place]));
    let is_valid = (16..=64 << 20).contains(&header[0])
        && matches!(header[3], OP_REPLY | OP_QUERY | OP_COMPRESSED | OP_MSG);
    if is_valid { Ok(header) } else { Err(Stop::Foreign) }
}

/// The start of the document with the command, which may follow sequences of other documents.
fn body(message: &[u8]) -> Option<&[u8]> {
    let mut fields = Fields(message.get(4..)?);
    while fields.number(1)? != 0 {
        fields.take(size(fields.0)?)?;
    }
    Some(fields.0)
}

/// Today's drivers only use this older message for their first `hello`.
fn query(message: &[u8], is_whole: bool) -> Option<Request> {
    let rest = message.get(4..)?;
    let (namespace, rest) = rest.split_at(rest.iter().position(|byte| *byte == 0)?);
    if !namespace.ends_with(b".$cmd") {
        return Some(Request::new("find", Kind::Read));
    }
    let body = rest.get(9..)?;
    command(
        elements(body).find(|(_, name, _)| *name == b"$query").map_or(body, |(.., inner)| inner),
        is_whole,
    )
}

/// `None` if it is no call.
fn command(body: &[u8], is_whole: bool) -> Option<Request> {
    let Some(first @ (_, verb, _)) = elements(body).next() else {
        return Some(Request::new("command", Kind::Write));
    };
    let verb = str::from_utf8(verb).ok().and_then(name::identifier).unwrap_or("command");
    let has = |text: &[u8]| body.windows(text.len()).any(|part| part == text);
    let kind = match verb {
        _ if lists(NO_CALLS, verb) => return None,
        _ if lists(READS, verb) => Kind::Read,
        "aggregate" if is_whole && !has(b"$out\0") && !has(b"$merge\0") => Kind::Read,
        "abortTransaction" | "killCursors" => Kind::Session,
        _ => Kind::Write,
    };
    let collection =
        elements(body).find(|(_, name, _)| verb == "getMore" && *name == b"collection").unwrap_or(first);
    let collection = match collection {
        (STRING, _, [_, _, _, _, text @ .., 0]) if lists(READS, verb) || lists(ON_COLLECTIONS, verb) => {
            String::from_utf8_lossy(text).split('.').map(sql::without_numbers).collect()
        }
        _ => Vec::new(),
    };
    Some(Request::new(format!("{verb} {}", collection.join(".")), kind))
}

fn outcome(body: &[u8], kind: Kind) -> Outcome {
    let find = |document, wanted: &[u8]| {
        elements(document).find(|(_, name, _)| *name == wanted).map(|(.., value)| value)
    };
    let is_zero = |value: &[u8]| value.iter().all(|byte| *byte == 0);
    let error = find(body, b"writeErrors")
        .and_then(|errors| find(errors, b"0"))
        .or_else(|| find(body, b"writeConcernError"));
    match error.or_else(|| find(body, b"ok").is_some_and(is_zero).then_some(body)) {
        Some(error) => Outcome::Error(find(error, b"code").and_then(size).unwrap_or_default().to_string()),
        None if kind == Kind::Write
            && find(find(body, b"lastErrorObject").unwrap_or(body), b"n").is_some_and(is_zero) =>
        {
            Outcome::Empty
        }
        None => Outcome::Ok,
    }
}

/// The type, name and value of each element of a BSON document, as far as that is there.
fn elements(document: &[u8]) -> impl Iterator<Item = (u8, &[u8], &[u8])> {
    let mut fields = Fields(document.get(4..).unwrap_or_default());
    std::iter::from_fn(move || {
        let kind = fields.number(1).filter(|kind| *kind != 0)? as u8;
        let name = fields.take(fields.0.iter().position(|byte| *byte == 0)?)?;
        fields.take(1)?;
        let length = match kind {
            6 | 10 | 0x7f | 0xff => 0,
            8 => 1,
            16 => 4,
            1 | 9 | 17 | 18 => 8,
            7 => 12,
            19 => 16,
            3 | 4 | 15 => size(fields.0)?,
            STRING | 13 | 14 => size(fields.0)? + 4,
            5 => size(fields.0)? + 5,
            _ => return None,
        };
        Some((kind, name, fields.take(length.min(fields.0.len()))?))
    })
}

fn size(bytes: &[u8]) -> Option<usize> {
    Some(u32::from_le_bytes(*bytes.first_chunk()?) as usize)
}
