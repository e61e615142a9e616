//! The protocols of memcached: text with the meta commands, and binary. A call is named like one of Redis.

use super::{Found, Kind, Parser, Request, Step, Stop, head, line, lists};
use crate::{Outcome, name};

const READS: &str = "get gets mg";
const WRITES: &str = "set add replace append prepend cas delete incr decr touch gat gats ms md ma flush_all";
const STORES: &str = "set add replace append prepend cas";
/// Keepalives and statistics.
const NO_CALLS: &str = "version stats mn verbosity quit";
const REQUEST: u8 = 0x80;
const RESPONSE: u8 = 0x81;
/// The commands of the binary protocol, with the codes of those that always get a reply, and of the quiet ones.
const BINARY: [(&str, &[u8], &[u8]); 12] = [
    ("get", &[0x00, 0x0c], &[0x09, 0x0d]),
    ("set", &[0x01], &[0x11]),
    ("add", &[0x02], &[0x12]),
    ("replace", &[0x03], &[0x13]),
    ("delete", &[0x04], &[0x14]),
    ("incr", &[0x05], &[0x15]),
    ("decr", &[0x06], &[0x16]),
    ("flush_all", &[0x08], &[0x18]),
    ("append", &[0x0e], &[0x19]),
    ("prepend", &[0x0f], &[0x1a]),
    ("touch", &[0x1c], &[]),
    ("gat", &[0x1d], &[0x1e]),
];

pub(super) fn detect(bytes: &[u8]) -> bool {
    match bytes {
        [REQUEST, 0..=0x22, 0, key, extras, 0, 0, 0, a, b, c, d, ..] => {
            bytes.len() >= 24 && u32::from_be_bytes([*a, *b, *c, *d]) >= u32::from(*key) + u32::from(*extras)
        }
        _ => words(bytes)
            .is_ok_and(|(words, _)| words.len() > 1 && (lists(READS, words[0]) || lists(WRITES, words[0]))),
    }
}

#[derive(Default)]
pub(super) struct Memcached {
    /// Whether the current reply has had a value.
    has_value: bool,
    /// Whether it is one of statistics.
    has_statistics: bool,
}

impl Parser for Memcached {
    fn request(&mut self, bytes: &[u8], found: &mut Found) -> Step {
        if bytes[0] == REQUEST {
            let (header, length) = binary(bytes)?;
            let key = &bytes.get(24 + usize::from(header[4])..).ok_or(Stop::Incomplete)?;
            let key = head(key, usize::from(u16::from_be_bytes([header[2], header[3]])))?;
            for (verb, loud, _) in BINARY
                .iter()
                .filter(|(_, loud, quiet)| loud.iter().chain(*quiet).any(|code| *code == header[1]))
            {
                found.call(command(verb, &String::from_utf8_lossy(key), !loud.contains(&header[1])));
            }
            return Ok(length);
        }
        let (words, length) = words(bytes)?;
        let (verb, word) = (words[0], |place: usize| words.get(place).copied().unwrap_or_default());
        if lists(NO_CALLS, verb) {
            return Ok(length);
        }
        let body = match verb {
            _ if lists(STORES, verb) => value_length(word(4))?,
            "ms" => value_length(word(2))?,
            _ if lists(READS, verb) || lists(WRITES, verb) => 0,
            _ => return Err(Stop::Foreign),
        };
        let is_quiet = if verb.len() == 2 {
            words.iter().skip(2).any(|flag| *flag == "q")
        } else {
            words.last() == Some(&"noreply")
        };
        let key = match verb {
            "flush_all" => "",
            "gat" | "gats" => word(2),
            _ => word(1),
        };
        found.call(command(verb, key, is_quiet));
        Ok(length + body)
    }

    fn reply(&mut self, bytes: &[u8], found: &mut Found) -> Step {
        if bytes[0] == RESPONSE {
            let (header, length) = binary(bytes)?;
            if BINARY.iter().any(|(_, loud, _)| loud.contains(&header[1])) {
                found.reply(match u16::from_be_bytes([header[6], header[7]]) {
                    0 => Outcome::Ok,
                    1 | 2 | 5 => Outcome::Empty,
                    status => Outcome::Error(status.to_string()),
                });
            }
            return Ok(length);
        }
        let (words, length) = words(bytes)?;
        let word = |place: usize| words.get(place).copied().unwrap_or_default();
        match words[0] {
            "VALUE" => {
                if !std::mem::replace(&mut self.has_value, true) {
                    found.reply(Outcome::Ok);
                }
                return Ok(length + value_length(word(3))?);
            }
            "VA" => {
                found.reply(Outcome::Ok);
                return Ok(length + value_length(word(1))?);
            }
            "STAT" => self.has_statistics = true,
            "END" if std::mem::take(&mut self.has_value) | std::mem::take(&mut self.has_statistics) => {}
            "VERSION" | "MN" => {}
            "END" | "NOT_STORED" | "NOT_FOUND" | "EXISTS" | "EN" | "NS" | "NF" | "EX" => {
                found.reply(Outcome::Empty);
            }
            "STORED" | "DELETED" | "TOUCHED" | "OK" | "HD" => found.reply(Outcome::Ok),
            error @ ("ERROR" | "CLIENT_ERROR" | "SERVER_ERROR") => {
                found.reply(Outcome::Error(error.to_owned()));
            }
            number if number.parse::<u64>().is_ok() => found.reply(Outcome::Ok),
            _ => return Err(Stop::Foreign),
        }
        Ok(length)
    }
}

fn command(verb: &str, key: &str, is_quiet: bool) -> Request {
    let request = Request::new(
        format!("{verb} {}", name::key(key)),
        if lists(READS, verb) { Kind::Read } else { Kind::Write },
    );
    if is_quiet { request.without_reply() } else { request }
}

/// The first words of the next line, at least one, and its length. A key that is no UTF-8 becomes `?`.
fn words(bytes: &[u8]) -> Result<(Vec<&str>, usize), Stop> {
    let line = line(bytes)?;
    let words = line.split(|byte| *byte == b' ').take(16).map(|word| str::from_utf8(word).unwrap_or("?"));
    Ok((words.collect(), line.len() + 2))
}

fn value_length(word: &str) -> Step {
    word.parse::<u32>().map(|length| length as usize + 2).map_err(|_| Stop::Foreign)
}

/// The header of a binary packet, and the length of that packet.
fn binary(bytes: &[u8]) -> Result<(&[u8; 24], usize), Stop> {
    let header = bytes.first_chunk::<24>().ok_or(Stop::Incomplete)?;
    Ok((header, 24 + u32::from_be_bytes([header[8], header[9], header[10], header[11]]) as usize))
}
