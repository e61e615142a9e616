//! The protocols whose calls have names. To add one, write its file, and list it in [`detect`].

mod http;
mod mysql;
mod postgres;
mod redis;
pub(crate) mod sql;

use crate::{Outcome, Phase, Protocol, name};

/// How much of a message is read, bytes. The rest is skipped.
pub(crate) const MAX_HEAD: usize = 32 << 10;
/// The most calls of one connection that await their replies, and the most prepared statements.
pub(crate) const MAX_OPEN: usize = 4096;

/// What a request does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Session,
    Read,
    Write,
    Begin,
    Commit,
    Rollback,
    /// While that is off, MySQL begins transactions by itself.
    Autocommit(bool),
}

#[derive(Debug, Clone)]
pub(crate) struct Request {
    pub(crate) name: String,
    pub(crate) kind: Kind,
}

impl Request {
    pub(crate) fn new(name: impl Into<String>, kind: Kind) -> Self {
        Self { name: name::bounded(name.into()), kind }
    }

    /// A statement that was prepared before the connection was observed.
    fn unknown_statement() -> Self {
        Self::new("EXECUTE", Kind::Write)
    }
}

/// Why a parser cannot go on.
pub(crate) enum Stop {
    Incomplete,
    /// The bytes are not, or no longer, in its protocol.
    Foreign,
}

/// The length of the next frame, which may go beyond the bytes so far.
pub(crate) type Step = Result<usize, Stop>;

/// Reads one frame at a time. It reports a message no later than at its last byte, and replies in the order of requests.
pub(crate) trait Parser: Send {
    fn request(&mut self, bytes: &[u8], found: &mut Vec<Request>) -> Step;

    fn reply(&mut self, bytes: &[u8], found: &mut Vec<Outcome>) -> Step;

    /// Whether the caller would now take an HTTP response for the answer to its latest request.
    fn awaits_http_response(&self) -> bool {
        false
    }
}

/// The parser for a connection on which these bytes follow a change of direction.
pub(crate) fn detect(phase: Phase, bytes: &[u8]) -> Option<(Protocol, Box<dyn Parser>)> {
    Some(match phase {
        Phase::Request if http::detect(bytes) => (Protocol::Http, Box::<http::Http>::default()),
        Phase::Request if redis::detect(bytes) => (Protocol::Redis, Box::<redis::Redis>::default()),
        Phase::Request if postgres::detect(bytes) => {
            (Protocol::Postgres, Box::<postgres::Postgres>::default())
        }
        _ if mysql::detect(phase, bytes) => (Protocol::MySql, Box::<mysql::MySql>::default()),
        _ => return None,
    })
}

/// As much of a frame of this length as is read.
fn head(bytes: &[u8], length: usize) -> Result<&[u8], Stop> {
    bytes.get(..length.min(MAX_HEAD)).ok_or(Stop::Incomplete)
}

/// The next line, without its CRLF.
fn line(bytes: &[u8]) -> Result<&[u8], Stop> {
    let end = bytes.iter().position(|byte| *byte == b'\n').ok_or(Stop::Incomplete)?;
    bytes[..end].strip_suffix(b"\r").ok_or(Stop::Foreign)
}

/// The error whose code begins this text. The message after it may quote values.
fn error(text: &[u8]) -> Outcome {
    let code = text.iter().take(16).take_while(|byte| byte.is_ascii_uppercase() || byte.is_ascii_digit());
    Outcome::Error(code.copied().map(char::from).collect())
}
