//! The messages between a run and its load generators: one line of JSON each.

use std::collections::BTreeMap;

use crate::peer::Libraries;
use futures_util::{SinkExt, StreamExt};
use loadgen_cluster::{
    access::{OperatorFiles, Security},
    pool::Part,
};
use loadgen_record::{Counted, interval::Interval};
use loadgen_scenario::OutcomeKind;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_util::codec::{FramedRead, FramedWrite, LinesCodec};

use super::feedback::{Control, Observed};
use crate::Names;

/// Maximum length of a line, bytes. The longest one contains a scenario.
const MAX_LINE: usize = 16 << 20;

/// A message to a load generator.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Order {
    /// The first message: the task to prepare for.
    Prepare(Task),
    /// The first stage begins when [`machine_ns`](super::clock::machine_ns) is this.
    Start {
        /// The start, on the machine's clock, in nanoseconds.
        at_ns: u64,
    },
    /// Change the load in progress.
    Control(Control),
    /// Begin no further operation.
    Stop,
    /// Tell the time, to compare clocks.
    Clock {
        /// When it was asked, on the clock of the run, nanoseconds.
        sent_ns: u64,
    },
}

/// The task of one load generator.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Task {
    /// Which part of the load it generates.
    pub part: Part,
    /// The scenario, with all values resolved.
    pub scenario: String,
    /// The addresses at which the nodes serve clients.
    pub nodes: Vec<String>,
    /// Addresses that are replaced when dialling, for instance by that of a proxy.
    pub routes: BTreeMap<String, String>,
    /// How the nodes are verified.
    pub security: Security,
    /// How its users are named.
    pub names: Names,
    /// Who registers them, if they do not do so themselves.
    pub registrar: Option<OperatorFiles>,
    /// Where its users keep sealed images, if they pass them on to each other.
    pub libraries: Option<Libraries>,
    /// Whether it also records latencies in a separate file.
    pub latencies: bool,
}

/// A message from a load generator.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Report {
    /// Its users are registered and its first images are sealed.
    Ready,
    /// The order to start arrived after the start.
    Late {
        /// How long after the start the order arrived, milliseconds.
        by_ms: f64,
    },
    /// What its clock shows.
    Clock {
        /// The value of `sent_ns` in the question.
        sent_ns: u64,
        /// The reading of [`machine_ns`](super::clock::machine_ns).
        at_ns: u64,
    },
    /// How its operations have ended so far. Sent several times per second from the beginning.
    Counts(Counts),
    /// The operations that have ended since the last such report. Not sent if there are none.
    Interval(Interval),
    /// The answers of the period that the run watches.
    Observed(Observed),
    /// All operations have ended, and their records are on disk. Contains how much was recorded.
    Done(Counted),
    /// The generator cannot continue.
    Failed {
        /// The error message.
        reason: String,
    },
}

/// The numbers of operations of the load.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counts {
    /// Requests in flight.
    pub in_flight: u64,
    /// Ended operations by outcome, in the order of [`OutcomeKind::ALL`].
    ended: [u64; OutcomeKind::ALL.len()],
}

impl Counts {
    /// The number of operations with this outcome.
    pub fn ended(&self, outcome: OutcomeKind) -> u64 {
        self.ended[outcome as usize]
    }

    /// `ended` is in the order of [`OutcomeKind::ALL`].
    pub fn new(in_flight: u64, ended: [u64; OutcomeKind::ALL.len()]) -> Self {
        Self { in_flight, ended }
    }
}

impl std::iter::Sum for Counts {
    fn sum<I: Iterator<Item = Self>>(all: I) -> Self {
        all.fold(Self::default(), |mut sum, counts| {
            sum.in_flight += counts.in_flight;
            sum.ended.iter_mut().zip(counts.ended).for_each(|(sum, ended)| *sum += ended);
            sum
        })
    }
}

/// Why a run and a load generator can no longer communicate.
#[derive(Debug, thiserror::Error)]
pub enum TalkError {
    /// The stream has failed.
    #[error(transparent)]
    Broken(#[from] tokio_util::codec::LinesCodecError),
    /// The other side has sent an invalid message.
    #[error("invalid message {line:?}: {reason}")]
    Garbled {
        /// The beginning of the message.
        line: String,
        /// Why it is invalid.
        reason: String,
    },
}

/// Reads messages.
pub struct MessageReader<R>(FramedRead<R, LinesCodec>);

impl<R: AsyncRead + Unpin> MessageReader<R> {
    /// A reader of messages from this stream.
    pub fn new(from: R) -> Self {
        Self(FramedRead::new(from, LinesCodec::new_with_max_length(MAX_LINE)))
    }

    /// The next message; `None` when the other side has closed the stream. No message is lost if the future is dropped.
    pub async fn next<M: DeserializeOwned>(&mut self) -> Result<Option<M>, TalkError> {
        let Some(line) = self.0.next().await.transpose()? else { return Ok(None) };
        match serde_json::from_str(&line) {
            Ok(message) => Ok(Some(message)),
            Err(e) => {
                Err(TalkError::Garbled { line: line.chars().take(200).collect(), reason: e.to_string() })
            }
        }
    }
}

/// Writes messages.
pub struct MessageWriter<W>(FramedWrite<W, LinesCodec>);

impl<W: AsyncWrite + Unpin> MessageWriter<W> {
    /// Sends messages over this stream, one line each.
    pub fn new(to: W) -> Self {
        Self(FramedWrite::new(to, LinesCodec::new()))
    }

    /// Sends a message, and waits until it is written.
    pub async fn say<M: Serialize>(&mut self, message: &M) -> Result<(), TalkError> {
        let line = serde_json::to_string(message)
            .map_err(|e| TalkError::Garbled { line: String::new(), reason: e.to_string() })?;
        Ok(self.0.send(line).await?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn messages_come_back_and_nonsense_is_shown() {
        let (near, far) = tokio::io::duplex(1 << 16);
        let mut writer = MessageWriter::new(near);
        let mut reader = MessageReader::new(far);
        let task = Task {
            part: Part::WHOLE,
            scenario: "version = 1\n".into(),
            nodes: vec!["127.0.0.1:7101".into()],
            routes: BTreeMap::from([("127.0.0.1:7101".into(), "127.0.0.1:9".into())]),
            security: Security::Authority("-----BEGIN CERTIFICATE-----\n".into()),
            names: Names::of_this_run(),
            registrar: Some(OperatorFiles { certificate: "-----BEGIN".into(), key: "secret".into() }),
            libraries: None,
            latencies: true,
        };
        assert!(!format!("{task:?}").contains("secret"));
        for order in [
            Order::Prepare(task),
            Order::Clock { sent_ns: 4 },
            Order::Control(Control::Healed),
            Order::Start { at_ns: 5 },
            Order::Stop,
        ] {
            writer.say(&order).await.unwrap();
            assert_eq!(reader.next::<Order>().await.unwrap(), Some(order));
        }
        writer.say(&"hello").await.unwrap();
        let error = reader.next::<Order>().await.unwrap_err().to_string();
        assert!(error.starts_with(r#"invalid message "\"hello\"": unknown variant `hello`"#), "{error}");
        drop(writer);
        assert_eq!(reader.next::<Order>().await.unwrap(), None);
    }

    #[test]
    fn golden_lines() {
        let line = |report: Report| serde_json::to_string(&report).unwrap();
        assert_eq!(line(Report::Ready), r#""ready""#);
        let counts = Counts::new(3, [1, 2, 3, 4]);
        let total = [counts, counts].into_iter().sum();
        assert_eq!(line(Report::Counts(total)), r#"{"counts":{"in_flight":6,"ended":[2,4,6,8]}}"#);
    }
}
