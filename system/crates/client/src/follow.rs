//! Keeps a client up to date about the cluster. Every node is asked to report changes of the leadership, and the leader
//! is also asked for the members.

use std::{
    sync::{Arc, Weak, atomic::Ordering},
    time::Duration,
};

use futures_util::future::BoxFuture;
use tokio::{sync::watch, time::Instant};
use veil_env::executor;
use veil_types::Member;
use veil_wire::{
    client::{Answer, Asked, Leadership, MemberRole, Reply, Request, WATCH_TIMEOUT_MS},
    connection::{CallError, Connection},
    frame::WireError,
};

use crate::{Call, Client, ClientError, Inner};

/// How long a request waits for a connection before it tries elsewhere. The connection goes on opening.
const CONNECT: Duration = Duration::from_millis(300);

/// The timeout of a watch. A node answers after [`WATCH_TIMEOUT_MS`] at the latest.
pub(crate) const WATCH_TIMEOUT: Duration = Duration::from_millis(WATCH_TIMEOUT_MS + 500);
/// The pause before the next attempt to reach a node.
const PAUSE: Duration = Duration::from_millis(100);

/// After this many denials in a row, a node that others name as the leader is no longer asked in that term, because the
/// others have a wrong address for the leader. A node that has just been elected denies it less often.
const DENIALS: u32 = 3;
/// How long a denial counts. The node may have been elected since then.
const DENIED_FOR: Duration = Duration::from_secs(1);

/// A reported leadership, and how often the node at the leader's address has denied it.
pub(crate) struct Denial {
    leadership: Leadership,
    times: u32,
    /// The time of the last denial.
    at: Instant,
}

/// Follows one node's view of the leadership as long as a client or another subscriber exists. Requests that wait for a
/// leader continue as soon as any node reports one.
pub(crate) async fn follow_leadership(client: Weak<Inner>, address: String) {
    let mut seen = Leadership::default();
    loop {
        let Some(inner) = client.upgrade().filter(|inner| !inner.leadership.is_closed()) else { return };
        let request = Asked::unauthenticated(Request::WatchLeadership { seen: seen.clone() });
        let answer = inner.ask_once(&address, &request, WATCH_TIMEOUT).await;
        if answer.is_ok() {
            inner.heard.send_replace(());
        }
        match answer {
            Ok(Ok(Reply::Leadership(now))) => {
                inner.learn(&now, &address);
                // The leader is also asked for the members, without waiting for the answer.
                if now.leader.as_ref().is_some_and(|leader| leader.client == address) {
                    executor::spawn(ask_for_members(client.clone(), address.clone()));
                }
                seen = now;
                continue;
            }
            // The connection was lost. Reconnecting at once shows whether the node is still there.
            Err(CallError::Lost { .. }) if seen != Leadership::default() => {
                seen = Leadership::default();
                continue;
            }
            _ => {}
        }
        drop(inner);
        seen = Leadership::default();
        tokio::time::sleep(PAUSE).await;
    }
}

async fn ask_for_members(client: Weak<Inner>, address: String) {
    let Some(inner) = client.upgrade() else { return };
    let members = Asked::unauthenticated(Request::Members);
    if let Ok(Ok(Reply::Members(members))) = inner.ask_once(&address, &members, WATCH_TIMEOUT).await {
        inner.learn_members(&members);
    }
}

impl Inner {
    /// Opens a connection to a node, or returns one that is open. If nothing listens at the address, a leader there is
    /// gone.
    pub(crate) async fn connect(
        &self,
        address: &str,
        timeout: Duration,
    ) -> Result<Connection<Asked, Answer>, CallError> {
        let timeout = CONNECT.min(timeout);
        // Another request may already be opening the connection, with a longer timeout.
        let opened = tokio::time::timeout(timeout, self.links.get(address, timeout)).await;
        let silent =
            || CallError::Connect { address: address.to_owned(), source: WireError::Silent(timeout) };
        let opened = opened.unwrap_or_else(|_| Err(silent()));
        self.note_reach(&opened);
        match &opened {
            Ok(_) => {}
            // The node may be alive but slow.
            Err(CallError::Connect { source: WireError::Silent(_), .. }) => self.forget_leader(address),
            Err(_) => self.leader_gone(address),
        }
        opened
    }

    /// Sends a request to one node, without retries. Boxed, so that connections and their messages are compiled here, and
    /// not again in every crate that asks a node.
    pub(crate) fn ask_once<'a>(
        &'a self,
        address: &'a str,
        request: &'a Asked,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<Answer, CallError>> {
        Box::pin(self.connect_and_call(address, request, timeout))
    }

    async fn connect_and_call(
        &self,
        address: &str,
        request: &Asked,
        timeout: Duration,
    ) -> Result<Answer, CallError> {
        let until = Instant::now() + timeout;
        let connection = loop {
            match self.connect(address, until.saturating_duration_since(Instant::now())).await {
                Err(CallError::Connect { source: WireError::Silent(_), .. }) if Instant::now() < until => {}
                Err(CallError::Connect { address, source: WireError::Silent(_) }) => {
                    return Err(CallError::Connect { address, source: WireError::Silent(timeout) });
                }
                opened => break opened?,
            }
        };
        match tokio::time::timeout(timeout, connection.call(request)).await {
            Ok(answer) => answer,
            Err(_) => Err(CallError::Lost { address: address.to_owned() }),
        }
    }

    /// Processes a node's report of the leadership. Reports of older terms are ignored. Within a term, a known leader
    /// replaces an unknown one, unless that leader is gone: nodes report a dead leader until they elect a new one.
    pub(crate) fn learn(self: &Arc<Self>, news: &Leadership, from: &str) {
        if let Some(leader) = &news.leader {
            self.meet(&leader.client);
        }
        let mut gone = self.gone.lock();
        if gone.as_ref().is_some_and(|gone| news.term > gone.term || leads(news, from)) {
            *gone = None;
        }
        if news.leader.is_some() && gone.as_ref() == Some(news) {
            return;
        }
        self.leadership.send_if_modified(|known| {
            let newer = news.term > known.term || (news.term == known.term && known.leader.is_none());
            let changes = newer && *known != *news;
            if changes {
                known.clone_from(news);
            }
            changes
        });
    }

    /// Starts to follow members that were unknown, and stops following nodes that are no longer members. The client can
    /// then do without the nodes that it was given.
    pub(crate) fn learn_members(self: &Arc<Self>, members: &[MemberRole]) {
        self.met.lock().retain(|address, following| {
            let member = members.iter().any(|role| role.member.client == *address);
            if !member {
                following.abort();
            }
            member
        });
        members.iter().for_each(|role| self.meet(&role.member.client));
    }

    /// Starts to follow a node that was unknown.
    fn meet(self: &Arc<Self>, address: &str) {
        let mut met = self.met.lock();
        if !self.nodes.iter().any(|node| node == address) && !met.contains_key(address) {
            let following = executor::spawn(follow_leadership(Arc::downgrade(self), address.to_owned()));
            met.insert(address.to_owned(), following.abort_handle());
        }
    }

    /// The presumed leader does not answer. If any node still reports it as the leader, it is believed.
    pub(crate) fn forget_leader(&self, address: &str) {
        self.leadership.send_if_modified(|known| {
            let same = leads(known, address);
            if same {
                known.leader = None;
            }
            same
        });
    }

    /// Nothing listens at the presumed leader's address any more. For the rest of the term, only the leader itself is
    /// believed that it leads.
    fn leader_gone(&self, address: &str) {
        let mut gone = self.gone.lock();
        self.leadership.send_if_modified(|known| {
            let same = leads(known, address);
            if same {
                *gone = Some(known.clone());
                known.leader = None;
            }
            same
        });
    }

    /// Notes that the node at `address` denied leading, in answer to a request sent at `asked`. If all other nodes name
    /// it, their information is wrong. Requests that were sent together count as one denial.
    pub(crate) fn denies(&self, address: &str, asked: Instant) {
        let known = self.leadership.borrow().clone();
        if !leads(&known, address) {
            return;
        }
        let mut denial = self.denial.lock();
        match &mut *denial {
            Some(denial) if denial.leadership == known && asked < denial.at => {}
            Some(denial) if denial.leadership == known => {
                (denial.times, denial.at) = (denial.times.saturating_add(1), Instant::now());
            }
            _ => *denial = Some(Denial { leadership: known, times: 1, at: Instant::now() }),
        }
    }

    /// Whether the node that is named as the leader denies it.
    pub(crate) fn is_denied(&self, leadership: &Leadership) -> bool {
        let denial = self.denial.lock();
        denial.as_ref().is_some_and(|denial| {
            denial.times >= DENIALS && denial.leadership == *leadership && denial.at.elapsed() < DENIED_FOR
        })
    }

    /// Notes that a node has answered. If only a leader answers such a request, the node leads.
    pub(crate) fn served(&self, address: &str, request: &Asked) {
        let any_node_answers = matches!(
            request.request,
            Request::Read { .. }
                | Request::Extension(_)
                | Request::Seal { .. }
                | Request::Keys
                | Request::Challenge
                | Request::Status
                | Request::WatchLeadership { .. }
                | Request::WriteStages
                | Request::Coordinator
                | Request::ElectionCost
                | Request::Working
        );
        if any_node_answers {
            return;
        }
        let mut denial = self.denial.lock();
        if denial.as_ref().is_some_and(|denial| leads(&denial.leadership, address)) {
            *denial = None;
        }
    }

    /// Notes that a node is alive. If it was the leader, reports that it leads are believed again.
    pub(crate) fn answers(&self, address: &str) {
        let mut gone = self.gone.lock();
        if gone.as_ref().is_some_and(|gone| leads(gone, address)) {
            *gone = None;
        }
    }

    /// Whether the node was the leader when it was found to be gone.
    pub(crate) fn is_gone(&self, address: &str) -> bool {
        self.gone.lock().as_ref().is_some_and(|gone| leads(gone, address))
    }
}

/// Whether the node at `address` is the leader.
pub(crate) fn leads(leadership: &Leadership, address: &str) -> bool {
    leadership.leader.as_ref().is_some_and(|leader| leader.client == address)
}

impl Client {
    /// The leadership as this client knows it. The receiver is notified of changes.
    ///
    /// ```
    /// # use veil::client::Client;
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
    /// # use veil::client::{Client, ClientError};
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
