//! Names the calls in the bytes of a TCP connection, such as `POST /charges/*`, `INSERT orders` or `COMMIT`.
//!
//! A [`Conversation`] only reads a copy of the traffic, so it cannot damage what it does not understand. No I/O.

pub mod control;
mod conversation;
pub mod name;
mod protocols;
#[cfg(test)]
mod tests;

use serde::{Deserialize, Serialize};

pub use self::conversation::{Conversation, Seen};

/// A call [follows](Call::follows) another if it begins this soon after the end of that. A later one probably serves another request.
pub const MAX_GAP: std::time::Duration = std::time::Duration::from_millis(25);

/// One half of a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Phase {
    /// What the end that has opened the connection sends.
    Request,
    /// What it receives.
    Reply,
}

/// The protocol of a call.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Protocol {
    /// HTTP/1.0 or 1.1.
    Http,
    /// PostgreSQL.
    Postgres,
    /// MySQL or MariaDB.
    MySql,
    /// RESP 2 or 3.
    Redis,
    /// HTTP/2 without TLS.
    Http2,
    /// gRPC over that.
    Grpc,
    /// FastCGI.
    FastCgi,
    /// MongoDB.
    MongoDb,
    /// memcached, as text or binary.
    Memcached,
    /// AMQP 0-9-1, which RabbitMQ speaks.
    Amqp,
    /// Kafka.
    Kafka,
    /// NATS, with JetStream.
    Nats,
    /// Any other, including TLS. A call is a change of direction.
    #[default]
    Other,
}

impl Protocol {
    /// Whether both ends of its calls are probably the user's code.
    pub fn is_between_services(self) -> bool {
        matches!(self, Self::Http | Self::Http2 | Self::Grpc)
    }

    /// If the second word of a name is a path, a key or a topic, which may have values in it, what separates its parts.
    pub fn separators(self) -> Option<&'static [char]> {
        match self {
            Self::Http | Self::Http2 | Self::FastCgi | Self::Redis | Self::Memcached => {
                Some(&[' ', '/', ':'])
            }
            Self::Amqp | Self::Kafka | Self::Nats => Some(&[' ', '/', ':', '.']),
            Self::Postgres | Self::MySql | Self::MongoDb | Self::Grpc | Self::Other => None,
        }
    }

    /// Whether 0.1.5 named its calls `TCP`.
    fn was_unnamed(self) -> bool {
        !matches!(self, Self::Http | Self::Postgres | Self::MySql | Self::Redis | Self::Other)
    }
}

/// What a call does to the callee's data, as far as its name tells.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Access {
    /// Nothing: it concerns the connection, like `PING` or `BEGIN`.
    #[default]
    Session,
    /// It reads.
    Read,
    /// It writes within a transaction.
    Write,
    /// It commits writes, or writes outside a transaction.
    Commit,
}

/// A request, without its values.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Call {
    /// Such as `UPDATE items`.
    pub name: String,
    /// The last read or write before it in its transaction, if any. Elsewhere, a pool makes the order arbitrary.
    pub previous: String,
    /// The read or write that the caller has just ended at the same callee, if any.
    pub follows: String,
    /// Its protocol.
    pub protocol: Protocol,
    /// What it does.
    pub access: Access,
    /// Whether it shares its packet with a more important call, so that no fault can hit it alone.
    pub is_pipelined: bool,
    /// Its only half, if it is a single message: a request without a reply, or a delivery by a broker.
    pub only: Option<Phase>,
    /// `None` if 0.1.5 saw no such call.
    pub former: Option<Former>,
}

/// What 0.1.5 took a call for. Stored faults refer to that.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Former {
    /// See [`Call::name`].
    pub name: String,
    /// See [`Call::previous`].
    pub previous: String,
    /// Whether it was a write.
    pub is_write: bool,
}

/// How a call has ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// With a reply that is no error.
    Ok,
    /// It has found or changed nothing.
    Empty,
    /// A script or a procedure has returned nothing, which says little about what it has changed.
    Nil,
    /// The transaction was rolled back, even if the call was a `COMMIT`.
    RolledBack,
    /// With this HTTP status.
    Status(u16),
    /// With this error code.
    Error(String),
    /// With a reply that is not understood.
    Unknown,
    /// The connection has ended first.
    Closed,
}

impl std::fmt::Display for Outcome {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Ok => f.write_str("ok"),
            Self::Empty => f.write_str("empty"),
            Self::Nil => f.write_str("nil"),
            Self::RolledBack => f.write_str("rolled back"),
            Self::Status(status) => write!(f, "{status}"),
            Self::Error(code) => write!(f, "error {code}"),
            Self::Unknown => f.write_str("reply"),
            Self::Closed => f.write_str("connection closed"),
        }
    }
}
