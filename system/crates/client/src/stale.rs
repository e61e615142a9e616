//! Reads that may be stale. Any node answers them from its own copy of the directory, even one that is cut off, and
//! reports how old the copy may be.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::time::Instant;
use veil_directory::Query;
use veil_wire::client::{Consistency, Reply, Request, Stale};

use crate::{Client, ClientError};

/// How old the answers to stale reads may have been.
#[derive(Debug, Clone, Default)]
pub struct Staleness(Arc<Mutex<Read>>);

#[derive(Debug, Clone, Copy, Default)]
struct Read {
    oldest: Duration,
    /// Whether an answer came from a node that has not heard of a leader yet.
    unknown: bool,
}

impl Staleness {
    /// The maximum age of the answers: they reflect everything that was acknowledged this long before. `None` if a node
    /// did not know the age.
    ///
    /// ```
    /// # use crate::Staleness;
    /// # fn example(staleness: Staleness) {
    /// println!("as of {:?} ago", staleness.at_most());
    /// # }
    /// ```
    pub fn at_most(&self) -> Option<Duration> {
        let read = *self.0.lock();
        (!read.unknown).then_some(read.oldest)
    }

    fn note(&self, age_ms: Option<u64>) {
        let mut read = self.0.lock();
        match age_ms {
            Some(age) => read.oldest = read.oldest.max(Duration::from_millis(age)),
            None => read.unknown = true,
        }
    }
}

impl Client {
    /// A client whose reads may be stale, and a handle that reports how old they are.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, types::UserName};
    /// # async fn example(client: Client, ben: UserName) -> Result<(), ClientError> {
    /// let (client, staleness) = client.reading_stale();
    /// client.list(ben, None).await?;
    /// println!("as of {:?} ago", staleness.at_most());
    /// # Ok(())
    /// # }
    /// ```
    pub fn reading_stale(&self) -> (Self, Staleness) {
        let staleness = Staleness::default();
        (Self { stale: Some(staleness.clone()), ..self.clone() }, staleness)
    }

    pub(crate) async fn read_stale(
        &self,
        query: Query,
        staleness: &Staleness,
        deadline: Instant,
    ) -> Result<Reply, ClientError> {
        let read = self.asked(Request::Read { query, consistency: Consistency::Stale });
        let answer = self.inner.ask_anybody(&read, deadline).await;
        let answer = answer.map_err(|error| self.inner.explain(error))?;
        let Stale { age_ms, reply } = Stale::try_from(answer)?;
        staleness.note(age_ms);
        Ok(reply)
    }
}
