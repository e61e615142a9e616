//! The leader as this client knows it, and the node to ask if there is none.

use std::sync::atomic::Ordering;

use tokio::{sync::watch, time::Instant};
use veil_types::Member;
use veil_wire::client::Leadership;

use crate::{Call, Client, ClientError, Inner};

impl Client {
    /// The leadership as this client knows it. The receiver is notified of changes.
    ///
    /// ```
    /// # use crate::Client;
    /// # async fn example(client: Client) {
    /// let mut leadership = client.leadership();
    /// while leadership.changed().await.is_ok() {
    ///     println!("{:?}", leadership.borrow_and_update().leader);
    /// }
    /// # }
    /// ```
    pub fn leadership(&self) -> watch::Receiver<Leadership> {
        self.inner.leadership.subscribe()
    }

    /// Waits until a leader is known, and returns its term and member record. Fails with [`ClientError::TimedOut`] if
    /// the deadline passes.
    ///
    /// ```
    /// # use crate::{Client, ClientError};
    /// # async fn example(client: Client) -> Result<(), ClientError> {
    /// let (term, leader) = client.leader().await?;
    /// println!("node {} leads in term {term}", leader.id);
    /// # Ok(())
    /// # }
    /// ```
    pub fn leader(&self) -> Call<'_, (u64, Member)> {
        Call::new(self, move |terms| async move {
            let (began, mut leadership) = (Instant::now(), self.leadership());
            let known = leadership.wait_for(|now| now.leader.is_some());
            if let Ok(Ok(now)) = &tokio::time::timeout_at(terms.deadline, known).await
                && let Some(leader) = &now.leader
            {
                return Ok((now.term, leader.clone()));
            }
            let last = "no leader is known".to_owned();
            Err(self.inner.explain(ClientError::TimedOut { waited: began.elapsed(), last }))
        })
    }
}

impl Inner {
    /// The address for the next attempt: the leader's if it is known, otherwise the next node in turn.
    pub(crate) fn target(&self) -> String {
        let known = self.leadership.borrow().clone();
        if let Some(leader) = &known.leader
            && !self.is_denied(&known)
        {
            return leader.client.clone();
        }
        // A node that is gone is asked only if there is no other. A node that denies leading may lead later.
        self.next_but(|address| self.is_gone(address)).unwrap_or_else(|| self.nodes[0].clone())
    }

    /// The next node in turn, except those that `left_out` selects.
    pub(crate) fn next_but(&self, left_out: impl Fn(&str) -> bool) -> Option<String> {
        let turn = self.turn.fetch_add(1, Ordering::Relaxed);
        let met = self.met.lock();
        let known: Vec<_> =
            self.nodes.iter().chain(met.keys()).filter(|address| !left_out(address)).collect();
        known.get(turn % known.len().max(1)).map(|address| (*address).clone())
    }
}
