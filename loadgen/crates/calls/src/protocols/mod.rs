//! The protocols whose calls have names. To add one, write its file, and list it in [`detect`].

mod amqp;
mod fastcgi;
mod http;
mod http2;
mod kafka;
mod memcached;
mod mongodb;
mod mysql;
mod nats;
mod operation;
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

/// How the end of a call is recognised.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Awaits {
    /// Replies come in the order of their requests.
    Next,
    /// Its reply has this ID.
    Id(u64),
    /// It is a single message.
    Nothing,
}

#[derive(Debug, Clone)]
pub(crate) struct Request {
    pub(crate) name: String,
    pub(crate) kind: Kind,
    /// If it has several statements, what each of them does.
    pub(crate) statements: Vec<Kind>,
    pub(crate) awaits: Awaits,
    /// Its protocol, if that is not the connection's.
    pub(crate) protocol: Option<Protocol>,
    /// What 0.1.5 took it for. Stored faults name that.
    pub(crate) former: Option<(String, Kind)>,
}

impl Request {
    pub(crate) fn new(name: impl Into<String>, kind: Kind) -> Self {
        let name = name::bounded(name.into());
        Self {
            former: Some((name.clone(), kind)),
            name,
            kind,
            statements: Vec::new(),
            awaits: Awaits::Next,
            protocol: None,
        }
    }

    fn formerly(self, name: impl Into<String>, kind: Kind) -> Self {
        Self { former: Some((name::bounded(name.into()), kind)), ..self }
    }

    fn with_id(self, id: impl Into<u64>) -> Self {
        Self { awaits: Awaits::Id(id.into()), ..self }
    }

    fn without_reply(self) -> Self {
        Self { awaits: Awaits::Nothing, ..self }
    }

    /// A statement that was prepared before the connection was observed.
    fn unknown_statement() -> Self {
        Self::new("EXECUTE", Kind::Write)
    }
}

/// What a frame means.
pub(crate) enum Message {
    /// A call begins. From the callee, that is a delivery.
    Call(Request),
    /// The call that awaits this ends, if there is one.
    End(Awaits, Outcome),
}

/// The messages in a packet.
#[derive(Default)]
pub(crate) struct Found(pub(crate) Vec<Message>);

impl Found {
    fn call(&mut self, request: Request) {
        self.0.push(Message::Call(request));
    }

    fn reply(&mut self, outcome: Outcome) {
        self.0.push(Message::End(Awaits::Next, outcome));
    }

    fn reply_to(&mut self, id: impl Into<u64>, outcome: Outcome) {
        self.0.push(Message::End(Awaits::Id(id.into()), outcome));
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

/// Reads one frame at a time. It reports a message no later than at its last byte.
pub(crate) trait Parser: Send {
    fn request(&mut self, bytes: &[u8], found: &mut Found) -> Step;

    fn reply(&mut self, bytes: &[u8], found: &mut Found) -> Step;

    /// Whether the caller would now take an HTTP response for the answer to its latest request.
    fn awaits_http_response(&self) -> bool {
        false
    }
}

/// The parser for a connection on which these bytes follow a change of direction.
pub(crate) fn detect(phase: Phase, bytes: &[u8]) -> Option<(Protocol, Box<dyn Parser>)> {
    Some(match phase {
        Phase::Request if http::detect(bytes) => (Protocol::Http, Box::<http::Http>::default()),
        _ if redis::detect(phase, bytes) => (Protocol::Redis, Box::<redis::Redis>::default()),
        Phase::Request if postgres::detect(bytes) => {
            (Protocol::Postgres, Box::<postgres::Postgres>::default())
        }
        _ if mysql::detect(phase, bytes) => (Protocol::MySql, Box::<mysql::MySql>::default()),
        Phase::Request if http2::detect(bytes) => (Protocol::Http2, Box::<http2::Http2>::default()),
        Phase::Request if fastcgi::detect(bytes) => (Protocol::FastCgi, Box::<fastcgi::FastCgi>::default()),
        Phase::Request if mongodb::detect(bytes) => (Protocol::MongoDb, Box::<mongodb::MongoDb>::default()),
        Phase::Request if memcached::detect(bytes) => {
            (Protocol::Memcached, Box::<memcached::Memcached>::default())
        }
        Phase::Request if kafka::detect(bytes) => (Protocol::Kafka, Box::<kafka::Kafka>::default()),
        _ if amqp::detect(bytes) => (Protocol::Amqp, Box::<amqp::Amqp>::default()),
        _ if nats::detect(phase, bytes) => (Protocol::Nats, Box::<nats::Nats>::default()),
        _ => return None,
    })
}

/// Reads the fields of a binary message. `None` means that it ends too soon.
struct Fields<'a>(&'a [u8]);

impl<'a> Fields<'a> {
    fn take(&mut self, length: usize) -> Option<&'a [u8]> {
        self.0.split_off(..length)
    }

    /// An unsigned big-endian number of this many bytes.
    fn number(&mut self, length: usize) -> Option<u64> {
        Some(self.take(length)?.iter().fold(0, |number, byte| number << 8 | u64::from(*byte)))
    }

    /// Bytes that follow their length, which has this many bytes.
    fn prefixed(&mut self, length: usize) -> Option<&'a [u8]> {
        let length = self.number(length)?;
        self.take(length as usize)
    }
}

/// Whether a list with spaces between its words has this one.
fn lists(words: &str, word: &str) -> bool {
    words.split(' ').any(|one| one == word)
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
