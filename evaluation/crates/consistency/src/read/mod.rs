//! Reads the histories that Jepsen and related tools write. The content shows the format.

mod syntax;

use std::{
    borrow::Cow,
    io::{self, Read},
};

use serde_json::{Map, Value};

use self::syntax::Parser;
use crate::{
    Event, History, HistoryError, Type,
    history::NONE,
    value::{integer, show},
};

/// Maximum size of a file.
pub const MAX_FILE_BYTES: u64 = 2 << 30;
/// Maximum size of one event in a file.
pub const MAX_ENTRY_BYTES: usize = 32 << 20;

/// Stands for the process of a transaction that names none.
const ANONYMOUS: u64 = u64::MAX;
/// Such transactions are given the processes from this one on.
const FIRST_ANONYMOUS: u64 = 1_000_000_000;

/// A file is not a history.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ReadError {
    /// It cannot be read.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// It is too large.
    #[error("the file is larger than {MAX_FILE_BYTES} bytes")]
    TooLarge,
    /// It has none of the formats.
    #[error("this is not EDN, JSON or a Jepsen log with lines like `0 :invoke :read nil`")]
    UnknownFormat,
    /// An entry is malformed.
    #[error("line {line}: {problem}")]
    Syntax {
        /// The line, from 1.
        line: u32,
        /// What is wrong.
        problem: String,
    },
    /// An event does not fit the ones before it.
    #[error("line {line}: {problem}")]
    History {
        /// The line, from 1.
        line: u32,
        /// What is wrong.
        problem: HistoryError,
    },
}

/// Reads a Jepsen log, or maps in EDN or JSON: one after the other, or all in one list. The encoding is UTF-8, or
/// UTF-16 with a byte order mark. Entries of the nemesis are left out.
pub fn read(input: impl Read) -> Result<History, ReadError> {
    let mut bytes = Vec::new();
    if input.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes)? as u64 > MAX_FILE_BYTES {
        return Err(ReadError::TooLarge);
    }
    let text = &*decode(&bytes)?;
    let mut history = History::default();
    if is_log(text) { read_log(text, &mut history) } else { read_maps(text, &mut history) }?;
    Ok(history)
}

/// Invalid bytes are refused, because replacing them could make different values equal.
fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, ReadError> {
    let (text, _, is_malformed) = encoding_rs::UTF_8.decode(bytes);
    // UTF-16 without a mark can be valid UTF-8.
    let zero = text.bytes().take(2).position(|byte| byte == 0);
    let Some(at) = zero.or_else(|| is_malformed.then(|| text.find(char::REPLACEMENT_CHARACTER))?) else {
        return Ok(text);
    };
    let column = 1 + text[..at].chars().rev().take_while(|c| *c != '\n').count();
    let problem = format!(
        "column {column} is neither UTF-8, nor UTF-16 with a byte order mark; save the file as UTF-8"
    );
    Err(ReadError::Syntax { line: 1 + text[..at].matches('\n').count() as u32, problem })
}

fn is_log(text: &str) -> bool {
    // A line of a log may begin with a bracket, but not with a map in one.
    let text = text.trim_start();
    let inner = text.strip_prefix(['[', '(']).unwrap_or(text).trim_start();
    !(inner.is_empty() || inner.starts_with(['{', '#', ';', ',', ']', ')']))
}

fn read_maps(text: &str, history: &mut History) -> Result<(), ReadError> {
    let mut parser = Parser::new(text, 1);
    let mut close = None;
    while let Some(next) = parser.next_entry()? {
        match (next, close) {
            (b'[', None) => close = Some(b']'),
            (b'(', None) => close = Some(b')'),
            _ if Some(next) == close => close = None,
            _ => {
                let line = parser.line;
                let event = match parser.value(0)? {
                    Value::Object(entry) => event(entry),
                    other => Err(format!("an event must be a map, not {}", show(&other))),
                };
                if let Some(event) = event.map_err(|problem| ReadError::Syntax { line, problem })? {
                    add(history, event, line)?;
                }
                continue;
            }
        }
        parser.skip_bracket();
    }
    close.map_or(Ok(()), |close| {
        Err(parser.error(format!("the file ends before its `{}`", char::from(close))))
    })
}

/// The event in a map; `None` if it is not of a client.
fn event(mut entry: Map<String, Value>) -> Result<Option<Event>, String> {
    let mut take = |field: &str| entry.get_mut(field).map(Value::take).filter(|value| !value.is_null());
    let name = |value: Value| match value {
        Value::String(name) if name.starts_with(':') => name[1..].to_owned(),
        Value::String(name) => name,
        other => other.to_string(),
    };
    let natural = |value: &Value| value.as_u64().or_else(|| integer(value)?.try_into().ok());
    let kind = name(take("type").ok_or("an event needs a `type`")?);
    let unknown = || format!("`type` must be invoke, ok, fail or info, not {}", show(&kind.as_str().into()));
    let kind = Type::ALL.into_iter().find(|one| one.name() == kind).ok_or_else(unknown)?;
    // Elle needs neither a function nor a process.
    let f = take("f").map_or_else(|| "txn".to_owned(), name);
    let value = take("value").unwrap_or_default();
    let anonymous = (f == "txn" && value.is_array()).then(|| ANONYMOUS.into());
    let process = take("process").or(anonymous).ok_or("an event needs a `process`")?;
    let Some(process) = natural(&process).or_else(|| process.as_str()?.parse().ok()) else {
        let problem = format!("`process` must be a number or nemesis, not {}", show(&process));
        return if kind == Type::Info || name(process) == "nemesis" { Ok(None) } else { Err(problem) };
    };
    Ok(Some(Event {
        process,
        kind,
        f,
        key: take("key"),
        value,
        time: take("time").as_ref().and_then(natural),
        node: take("node").map(name),
    }))
}

fn add(history: &mut History, mut event: Event, line: u32) -> Result<(), ReadError> {
    let is_completion = event.kind != Type::Invoke;
    if event.process == ANONYMOUS {
        // Nothing is known about sessions, so each transaction gets its own.
        let open = history.ops.last().filter(|op| op.end == NONE).map(|op| history.process(op));
        event.process = open
            .filter(|process| *process >= FIRST_ANONYMOUS)
            .unwrap_or(FIRST_ANONYMOUS + history.len() as u64);
    }
    let is_alone = is_completion && event.f == "txn" && !history.is_busy(event.process);
    history.lacks_invocations |= is_alone;
    let invocation = is_alone.then(|| Event { kind: Type::Invoke, ..event.clone() });
    for event in invocation.into_iter().chain([event]) {
        history.push(event).map_err(|problem| ReadError::History { line, problem })?;
        history.lines.push(line);
    }
    Ok(())
}

/// Reads the lines that have `PROCESS :TYPE :F VALUE` after any prefix. A log has many others.
fn read_log(text: &str, history: &mut History) -> Result<(), ReadError> {
    for (text, line) in text.lines().zip(1..) {
        let Some((process, kind, rest)) = operation_in(text) else { continue };
        let mut parser = Parser::new(rest, line);
        let Value::String(f) = parser.value(0)? else {
            return Err(parser.error("a function must follow the type"));
        };
        // Other completions may have an error message in this place.
        let value = if matches!(kind, Type::Invoke | Type::Ok) { parser.value(0)? } else { Value::Null };
        add(history, Event { process, kind, f, key: None, value, time: None, node: None }, line)?;
    }
    if history.is_empty() { Err(ReadError::UnknownFormat) } else { Ok(()) }
}

/// The process and the type in a line of a log, and the text after them.
fn operation_in(line: &str) -> Option<(u64, Type, &str)> {
    let (before, kind, rest) = line.match_indices(':').find_map(|(at, _)| {
        let (before, after) = (line[..at].strip_suffix([' ', '\t'])?, &line[at + 1..]);
        let typed =
            |kind: Type| Some((before, kind, after.strip_prefix(kind.name())?.strip_prefix([' ', '\t'])?));
        Type::ALL.into_iter().find_map(typed)
    })?;
    let process = before.split_ascii_whitespace().next_back()?.parse().ok()?;
    Some((process, kind, rest))
}
