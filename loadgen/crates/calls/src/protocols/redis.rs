//! RESP 2 and 3, which Redis and Valkey speak. A call is named by its command and the constant part of its first key.

use std::collections::VecDeque;

use super::{Found, Kind, Parser, Request, Step, Stop, error, head, line};
use crate::{Outcome, Phase, name};

/// A key is among this many words of its command.
const WORDS: usize = 4;
/// What commands do, and which of their words is a key. Others are taken for writes, and named without arguments.
const COMMANDS: [(Kind, Option<usize>, &str); 8] = [
    (
        Kind::Read,
        Some(1),
        "GET MGET EXISTS TTL PTTL TYPE HGET HMGET HGETALL HEXISTS HLEN LLEN LRANGE LINDEX LPOS SMEMBERS SISMEMBER SCARD \
         ZRANGE ZREVRANGE ZRANGEBYSCORE ZREVRANGEBYSCORE ZSCORE ZCARD ZCOUNT XLEN XRANGE XPENDING",
    ),
    (
        Kind::Write,
        Some(1),
        "SET SETEX PSETEX SETNX MSET GETDEL DEL UNLINK INCR INCRBY DECR DECRBY EXPIRE PEXPIRE PERSIST HSET HMSET HSETNX \
         HDEL HINCRBY HINCRBYFLOAT LPUSH RPUSH LPOP RPOP BLPOP BRPOP LMOVE BLMOVE RPOPLPUSH BRPOPLPUSH LREM LTRIM SADD SREM \
         SPOP ZADD ZREM ZINCRBY ZPOPMIN BZPOPMIN ZREMRANGEBYSCORE XADD XACK XDEL XAUTOCLAIM PUBLISH",
    ),
    (Kind::Write, Some(3), "EVAL EVALSHA FCALL"),
    (Kind::Read, None, "KEYS SCAN HSCAN SSCAN ZSCAN XREAD DBSIZE"),
    (
        Kind::Session,
        None,
        "PING ECHO AUTH HELLO SELECT CLIENT INFO TIME COMMAND CONFIG SCRIPT QUIT WATCH UNWATCH SUBSCRIBE PSUBSCRIBE \
         UNSUBSCRIBE PUNSUBSCRIBE REPLCONF",
    ),
    (Kind::Begin, None, "MULTI"),
    (Kind::Commit, None, "EXEC"),
    (Kind::Rollback, None, "DISCARD"),
];

/// How the messages of a channel begin, after the header of their array.
const MESSAGES: [&[u8]; 3] = [b"$7\r\nmessage\r\n", b"$8\r\npmessage\r\n", b"$8\r\nsmessage\r\n"];

pub(super) fn detect(phase: Phase, bytes: &[u8]) -> bool {
    match (phase, header(bytes)) {
        (Phase::Request, Ok((b'*', count, length))) => {
            size(count).is_ok() && bytes.get(length) == Some(&b'$')
        }
        // A subscriber that was connected before it was observed.
        (Phase::Reply, Ok((b'*' | b'>', b"3" | b"4", length))) => {
            matches!(channel(&bytes[length..]), Ok(Some(_)))
        }
        _ => false,
    }
}

/// The channel or pattern of a message, if these values are those of one.
fn channel(values: &[u8]) -> Result<Option<&[u8]>, Stop> {
    let Some(rest) = MESSAGES.iter().find_map(|start| values.strip_prefix(*start)) else {
        return if MESSAGES.iter().any(|start| start.starts_with(values)) {
            Err(Stop::Incomplete)
        } else {
            Ok(None)
        };
    };
    let (_, text, length) = header(rest)?;
    head(&rest[length..], size(text)?.min(name::MAX_LENGTH)).map(Some)
}

#[derive(Default)]
pub(super) struct Redis {
    /// The first words of the current command.
    words: Vec<String>,
    /// How many of its words are yet to come.
    words_left: usize,
    /// How many values of the current reply are.
    values_left: usize,
    /// How many commands await a push as their reply.
    subscriptions: usize,
    /// For each command without a reply, whether it is a script.
    scripts: VecDeque<bool>,
    has_subscribed: bool,
}

impl Parser for Redis {
    fn request(&mut self, bytes: &[u8], found: &mut Found) -> Step {
        let (kind, text, length) = header(bytes)?;
        let size = size(text)?;
        match (kind, self.words_left) {
            (b'*', 0) => {
                (self.words, self.words_left) = (Vec::new(), size);
                return Ok(length);
            }
            (b'$', 1..) if self.words.len() == WORDS => {}
            (b'$', left @ 1..) => {
                let word = head(&bytes[length..], size.min(name::MAX_LENGTH))?;
                self.words.push(String::from_utf8_lossy(word).into_owned());
                if left == 1 || self.words.len() == WORDS {
                    let request = command(&self.words)?;
                    let is_subscription = request.name.ends_with("SUBSCRIBE");
                    self.subscriptions += usize::from(is_subscription);
                    self.has_subscribed |= is_subscription;
                    self.scripts
                        .push_back(["EVAL", "FCALL"].iter().any(|verb| request.name.starts_with(verb)));
                    found.call(request);
                }
            }
            _ => return Err(Stop::Foreign),
        }
        self.words_left -= 1;
        Ok(length + size + 2)
    }

    fn reply(&mut self, bytes: &[u8], found: &mut Found) -> Step {
        let (kind, text, length) = header(bytes)?;
        let (outcome, values, body) = match (kind, text) {
            (b'_', _) | (b'$' | b'*', b"-1") | (b'*' | b'~' | b'%', b"0") => (Outcome::Empty, 0, 0),
            (b'-', _) => (error(text), 0, 0),
            (b'+' | b':' | b',' | b'#' | b'(', _) => (Outcome::Ok, 0, 0),
            (b'$' | b'=', _) => (Outcome::Ok, 0, size(text)? + 2),
            (b'*' | b'~' | b'>', _) => (Outcome::Ok, size(text)?, 0),
            (b'%', _) => (Outcome::Ok, 2 * size(text)?, 0),
            _ => return Err(Stop::Foreign),
        };
        // A list may look like a message, but only in the reply to a command.
        let may_be_message = self.values_left == 0
            && matches!(text, b"3" | b"4")
            && (kind == b'>' || (kind == b'*' && (self.has_subscribed || self.scripts.is_empty())));
        if may_be_message && let Some(channel) = channel(&bytes[length..])? {
            let request = Request::new(
                format!("message {}", name::key(&String::from_utf8_lossy(channel))),
                Kind::Write,
            );
            found.call(Request { former: None, ..request }.without_reply());
        } else if self.values_left == 0 && (kind != b'>' || self.subscriptions > 0) {
            self.subscriptions -= usize::from(kind == b'>');
            let is_script = self.scripts.pop_front() == Some(true);
            found.reply(if is_script && outcome == Outcome::Empty { Outcome::Nil } else { outcome });
        }
        self.values_left = self.values_left.saturating_sub(1).saturating_add(values);
        Ok(length + body)
    }
}

fn command(words: &[String]) -> Result<Request, Stop> {
    let verb = words[0].to_ascii_uppercase();
    if verb.is_empty() || !verb.chars().all(|c| c.is_ascii_alphabetic() || "._".contains(c)) {
        return Err(Stop::Foreign);
    }
    let known = COMMANDS.into_iter().find(|(.., verbs)| verbs.split(' ').any(|one| one == verb));
    let (kind, place, _) = known.unwrap_or((Kind::Write, None, ""));
    // A script states the number of its keys before them.
    let key = place.and_then(|place| words.get(place).filter(|_| words[place - 1] != "0"));
    // Job queues do all their work in scripts, whose hashes tell them apart.
    let hash =
        words.get(1).filter(|hash| verb == "EVALSHA" && hash.bytes().all(|byte| byte.is_ascii_hexdigit()));
    let script = hash.map(|hash| format!("-{hash:.4}")).unwrap_or_default();
    Ok(Request::new(format!("{verb}{script} {}", key.map(|key| name::key(key)).unwrap_or_default()), kind))
}

/// The type of a value, the rest of its first line, and the length of that line.
fn header(bytes: &[u8]) -> Result<(u8, &[u8], usize), Stop> {
    let (kind, text) = line(bytes)?.split_first().ok_or(Stop::Foreign)?;
    Ok((*kind, text, text.len() + 3))
}

fn size(text: &[u8]) -> Result<usize, Stop> {
    String::from_utf8_lossy(text).parse::<u32>().map(|size| size as usize).map_err(|_| Stop::Foreign)
}
