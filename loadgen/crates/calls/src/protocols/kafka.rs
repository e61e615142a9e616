//! Kafka's protocol. `Produce` publishes, the reply to `Fetch` delivers, and `OffsetCommit` acknowledges.

use std::collections::HashMap;

use super::{Fields, Found, Kind, MAX_OPEN, Parser, Request, Step, Stop, head};
use crate::{Outcome, name};

const PRODUCE: u64 = 0;
const FETCH: u64 = 1;
const OFFSET_COMMIT: u64 = 8;
/// The other calls. What is missing here, such as heartbeats and requests for metadata, is none.
const OTHERS: [(u64, &str, Kind); 11] = [
    (2, "ListOffsets", Kind::Read),
    (9, "OffsetFetch", Kind::Read),
    (11, "JoinGroup", Kind::Session),
    (14, "SyncGroup", Kind::Session),
    (19, "CreateTopics", Kind::Write),
    (22, "InitProducerId", Kind::Session),
    (24, "AddPartitionsToTxn", Kind::Write),
    (25, "AddOffsetsToTxn", Kind::Write),
    (26, "EndTxn", Kind::Write),
    (28, "TxnOffsetCommit", Kind::Write),
    (79, "ShareAcknowledge", Kind::Write),
];
/// From this version of `Produce` and `Fetch` on, topics have IDs instead of names.
const TOPIC_IDS: u64 = 13;

pub(super) fn detect(bytes: &[u8]) -> bool {
    let mut fields = Fields(bytes);
    let mut is_request = || {
        let (size, key, version, _) =
            (fields.number(4)?, fields.number(2)?, fields.number(2)?, fields.take(4)?);
        let is_plausible = match (Body { fields: Fields(fields.0), is_flexible: false }).string()? {
            // Without the client's ID, few bytes tell, so the size has to be exact. ZooKeeper's first request begins with zeros.
            [] => size + 4 == bytes.len() as u64 && (key, version) != (0, 0),
            client => client.iter().all(|byte| (b' '..=b'~').contains(byte)),
        };
        Some(is_plausible && key < 100 && version < 30 && (10..=1 << 27).contains(&size))
    };
    is_request() == Some(true)
}

#[derive(Default)]
pub(super) struct Kafka {
    /// The type and version of each open call.
    open: HashMap<u64, (u64, u64)>,
}

/// The fields of a message. Flexible versions have lengths of variable size, and tagged fields.
struct Body<'a> {
    fields: Fields<'a>,
    is_flexible: bool,
}

impl<'a> Body<'a> {
    /// What follows the part of a header that all versions have.
    fn new(fields: Fields<'a>, key: u64, version: u64) -> Option<Self> {
        let first_flexible = match key {
            PRODUCE => 9,
            FETCH => 12,
            _ => 8,
        };
        let mut body = Self { fields, is_flexible: version >= first_flexible };
        body.skip_tags().map(|()| body)
    }

    fn varint(&mut self) -> Option<usize> {
        let last = self.fields.0.iter().take(5).position(|byte| byte & 0x80 == 0)?;
        Some(
            self.fields
                .take(last + 1)?
                .iter()
                .rev()
                .fold(0, |number, byte| number << 7 | usize::from(byte & 0x7f)),
        )
    }

    /// A length that has this many bytes in the earlier versions. Null counts as 0.
    fn length(&mut self, bytes: usize) -> Option<usize> {
        if self.is_flexible {
            return Some(self.varint()?.saturating_sub(1));
        }
        self.fields
            .number(bytes)
            .map(|length| if length >> (8 * bytes - 1) == 1 { 0 } else { length as usize })
    }

    fn string(&mut self) -> Option<&'a [u8]> {
        let length = self.length(2)?;
        self.fields.take(length)
    }

    fn skip_tags(&mut self) -> Option<()> {
        for _ in 0..if self.is_flexible { self.varint()? } else { 0 } {
            let length = self.varint().and_then(|_| self.varint())?;
            self.fields.take(length)?;
        }
        Some(())
    }

    /// The name of a topic; empty if there is only its ID.
    fn topic(&mut self, has_id: bool) -> Option<&'a [u8]> {
        if has_id { self.fields.take(16).map(|_| &[][..]) } else { self.string() }
    }

    /// The topic of a `Produce`, and whether that gets a reply.
    fn produce(mut self, version: u64) -> Option<(&'a [u8], bool)> {
        if version >= 3 {
            self.string()?;
        }
        let acks = self.fields.number(2)?;
        self.fields.take(4).and_then(|_| self.length(4))?;
        Some((self.topic(version >= TOPIC_IDS)?, acks != 0))
    }

    /// The outcome for the first partition of a `Produce` or an `OffsetCommit`.
    fn first_partition(mut self, key: u64, version: u64) -> Option<Outcome> {
        self.fields.take(if key == OFFSET_COMMIT && version >= 3 { 4 } else { 0 })?;
        self.length(4)?;
        self.topic(version >= if key == PRODUCE { TOPIC_IDS } else { 10 })?;
        self.length(4).and_then(|_| self.fields.take(4))?;
        Some(error(self.fields.number(2)?).unwrap_or(Outcome::Ok))
    }

    /// The outcome of a `Fetch`: empty unless it has records.
    fn fetched(mut self, version: u64) -> Option<Outcome> {
        let since = |first: u64, length: usize| if version >= first { length } else { 0 };
        self.fields.take(since(1, 4))?;
        let mut first_error = error(self.fields.number(since(7, 2))?);
        self.fields.take(since(7, 4))?;
        for _ in 0..self.length(4)? {
            self.topic(version >= TOPIC_IDS)?;
            for _ in 0..self.length(4)? {
                self.fields.take(4)?;
                first_error = first_error.or(error(self.fields.number(2)?));
                self.fields.take(8 + since(4, 8) + since(5, 8))?;
                // The aborted transactions.
                for _ in 0..if version >= 4 { self.length(4)? } else { 0 } {
                    self.fields.take(16).and_then(|_| self.skip_tags())?;
                }
                self.fields.take(since(11, 4))?;
                if self.length(4)? > 0 {
                    return Some(Outcome::Ok);
                }
                self.skip_tags()?;
            }
            self.skip_tags()?;
        }
        Some(first_error.unwrap_or(Outcome::Empty))
    }
}

fn error(code: u64) -> Option<Outcome> {
    (code != 0).then(|| Outcome::Error((code as u16).cast_signed().to_string()))
}

impl Kafka {
    fn call(&mut self, mut fields: Fields, found: &mut Found) -> Option<()> {
        let (key, version, id) = (fields.number(2)?, fields.number(2)?, fields.number(4)?);
        let mut header = Body { fields, is_flexible: false };
        let body = header.string().and_then(|_| Body::new(header.fields, key, version));
        let write =
            |verb: &str, topic: &[u8]| Request::new(format!("{verb} {}", name::topic(topic)), Kind::Write);
        let request = match key {
            PRODUCE => match body?.produce(version)? {
                (topic, true) => write("Produce", topic),
                (topic, false) => {
                    found.call(write("Produce", topic).without_reply());
                    return Some(());
                }
            },
            // Within a session, it names no topic. It counts as a write, because it is what hands out work.
            FETCH => write("Fetch", b""),
            OFFSET_COMMIT => write("OffsetCommit", body?.string()?),
            _ => match OTHERS.iter().find(|(other, ..)| *other == key) {
                Some((_, name, kind)) => Request::new(*name, *kind),
                None => return (key < 100).then_some(()),
            },
        };
        self.open.insert(id, (key, version));
        found.call(request.with_id(id));
        (self.open.len() <= MAX_OPEN).then_some(())
    }
}

impl Parser for Kafka {
    fn request(&mut self, bytes: &[u8], found: &mut Found) -> Step {
        let (fields, length) = frame(bytes)?;
        self.call(fields, found).map(|()| length).ok_or(Stop::Foreign)
    }

    fn reply(&mut self, bytes: &[u8], found: &mut Found) -> Step {
        let (mut fields, length) = frame(bytes)?;
        let id = fields.number(4).ok_or(Stop::Foreign)?;
        if let Some((key, version)) = self.open.remove(&id) {
            let outcome = Body::new(fields, key, version).and_then(|body| match key {
                FETCH => body.fetched(version),
                PRODUCE | OFFSET_COMMIT => body.first_partition(key, version),
                _ => None,
            });
            found.reply_to(id, outcome.unwrap_or(Outcome::Unknown));
        }
        Ok(length)
    }
}

/// The start of a message, and its whole length.
fn frame(bytes: &[u8]) -> Result<(Fields<'_>, usize), Stop> {
    let (size, rest) = bytes.split_first_chunk().ok_or(Stop::Incomplete)?;
    let size = u32::from_be_bytes(*size) as usize;
    Ok((Fields(head(rest, size)?), size + 4))
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_client_needs_no_id() {
        let api_versions =
            |size: u8, id: [u8; 2]| [[0, 0, 0, size, 0, 18, 0, 0, 0, 0, 0, 1].as_slice(), &id].concat();
        for (size, id, expected) in [(10, [0, 0], true), (10, [255, 255], true), (11, [0, 0], false)] {
            assert_eq!(super::detect(&api_versions(size, id)), expected, "{size} {id:?}");
        }
        assert!(!super::detect(&[[0, 0, 0, 45].as_slice(), &[0; 45]].concat()), "a new session of ZooKeeper");
    }
}
