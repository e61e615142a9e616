//! Whether the client has reached any node.

use tokio::sync::watch;
use veil_wire::{connection::CallError, frame::WireError};

use crate::{Client, ClientError, Inner};

/// Whether a client has reached its cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reach {
    /// No node has been reached so far.
    Not {
        /// Why the last attempt failed; `None` if none has failed. A timeout does not replace an earlier reason.
        failure: Option<String>,
    },
    /// At least one node has been reached.
    Reached,
}

impl Default for Reach {
    fn default() -> Self {
        Self::Not { failure: None }
    }
}

impl Reach {
    /// Whether a node has been reached.
    ///
    /// ```
    /// # use crate::Client;
    /// # fn example(client: Client) {
    /// println!("reached: {}", client.reached().borrow().is_reached());
    /// # }
    /// ```
    pub fn is_reached(&self) -> bool {
        *self == Self::Reached
    }

    /// Why the last attempt failed, if no node has been reached.
    ///
    /// ```
    /// # use crate::Reach;
    /// # fn example(reach: Reach) {
    /// println!("{}", reach.failure().unwrap_or("no attempt has failed"));
    /// # }
    /// ```
    pub fn failure(&self) -> Option<&str> {
        match self {
            Self::Not { failure } => failure.as_deref(),
            Self::Reached => None,
        }
    }
}

impl Client {
    /// Whether any node has been reached. The receiver is notified of changes.
    ///
    /// ```
    /// # use crate::Client;
    /// # async fn example(client: Client) {
    /// if let Some(failure) = client.reached().borrow().failure() {
    ///     println!("no node answers: {failure}");
    /// }
    /// # }
    /// ```
    pub fn reached(&self) -> watch::Receiver<Reach> {
        self.inner.reach.subscribe()
    }
}

impl Inner {
    pub(crate) fn note_reach<T>(&self, opened: &Result<T, CallError>) {
        if self.reach.borrow().is_reached() {
            return;
        }
        match opened {
            Ok(_) => drop(self.reach.send_replace(Reach::Reached)),
            Err(error) => drop(self.reach.send_if_modified(|reach| {
                // The last attempt may be cut short by the deadline. That says less than what happened before.
                let is_silent = matches!(error, CallError::Connect { source: WireError::Silent(_), .. });
                if let Reach::Not { failure } = reach
                    && (failure.is_none() || !is_silent)
                {
                    *failure = Some(error.to_string());
                }
                false
            })),
        }
    }

    /// Turns a timeout into [`ClientError::Unreachable`] if no node was ever reached.
    pub(crate) fn explain(&self, error: ClientError) -> ClientError {
        match (error, &*self.reach.borrow()) {
            (ClientError::TimedOut { waited, last }, Reach::Not { failure }) => ClientError::Unreachable {
                waited,
                nodes: self.nodes.clone(),
                last: failure.clone().unwrap_or(last),
            },
            (error, _) => error,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{io, sync::Arc, time::Duration};

    use veil_env::network::Pipes;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_attempt_that_runs_out_of_time_does_not_hide_why_the_others_failed() {
        let client = Client::new(Arc::new(Pipes::default()), vec!["n1".to_owned()], 1).unwrap();
        let refused = WireError::Dial(io::Error::other("another authority"));
        for source in [refused, WireError::Silent(Duration::from_millis(1))] {
            client.inner.note_reach::<()>(&Err(CallError::Connect { address: "n1".to_owned(), source }));
        }
        let reach = client.inner.reach.borrow().clone();
        assert!(reach.failure().is_some_and(|failure| failure.contains("another authority")), "{reach:?}");
    }
}
