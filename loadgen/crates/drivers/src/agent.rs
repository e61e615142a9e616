//! Talks to the helpers that inject faults in a container, such as the sandbox's [agent](loadgen_sandbox::network::agent).

use std::{collections::BTreeMap, pin::Pin, time::Duration};

use loadgen_cluster::{
    DriverError,
    link::{DirectedLink, Links, OUTSIDE},
};
use loadgen_sandbox::network::{Conditions, Host, Link};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncRead, AsyncWrite, AsyncWriteExt as _, BufReader},
    sync::{mpsc, oneshot},
    time::timeout,
};
use veil_types::NodeId;

use crate::isolated;

/// How a report describes links with agents.
pub(crate) const DESCRIPTION: &str =
    "direct; a helper in the network of each container drops or delays packets";
const ANSWER_TIMEOUT: Duration = Duration::from_secs(120);

/// A running helper. However the run ends, the input closes, and the helper exits.
pub(crate) struct Helper {
    pub(crate) input: Pin<Box<dyn AsyncWrite + Send>>,
    pub(crate) output: Pin<Box<dyn AsyncRead + Send>>,
}

/// A message, and where its answer goes.
type Call = (Value, oneshot::Sender<Result<Value, String>>);

#[derive(Debug, thiserror::Error)]
#[error("cannot inject faults into {container}: {reason}")]
struct AgentError {
    container: String,
    reason: String,
}

/// A running agent. It exits when the last clone is dropped.
#[derive(Clone)]
pub(crate) struct Agent {
    container: String,
    calls: mpsc::UnboundedSender<Call>,
}

impl Agent {
    /// Talks to a helper in the network of this container.
    pub(crate) fn new(container: &str, helper: Helper) -> Self {
        let (calls, incoming) = mpsc::unbounded_channel();
        tokio::spawn(exchange(helper, incoming));
        Self { container: container.to_owned(), calls }
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.calls.is_closed()
    }

    pub(crate) async fn call<T: DeserializeOwned>(&self, message: impl Serialize) -> Result<T, DriverError> {
        let (sender, answer) = oneshot::channel();
        // If the agent has exited, this drops the sender.
        let _ = self.calls.send((json!(message), sender));
        let reason = match timeout(ANSWER_TIMEOUT, answer).await {
            Ok(Ok(Ok(value))) => return serde_json::from_value(value).map_err(DriverError::new),
            Ok(Ok(Err(reason))) => reason,
            Ok(Err(_)) => "the helper process has exited".to_owned(),
            Err(_) => "the helper process does not answer".to_owned(),
        };
        Err(DriverError::new(AgentError { container: self.container.clone(), reason }))
    }
}

/// Sends calls and returns their answers, until either side ends.
async fn exchange(
    Helper { mut input, output }: Helper,
    mut calls: mpsc::UnboundedReceiver<Call>,
) -> Option<()> {
    let pending = parking_lot::Mutex::new(BTreeMap::<u64, oneshot::Sender<Result<Value, String>>>::new());
    let writing = async {
        let mut number = 0;
        while let Some((message, caller)) = calls.recv().await {
            number += 1;
            pending.lock().insert(number, caller);
            let line = format!("[{number},{message}]\n");
            input.write_all(line.as_bytes()).await.ok()?;
        }
        Some(())
    };
    let reading = async {
        let mut lines = BufReader::new(output).lines();
        while let Ok(Some(line)) = lines.next_line().await {
            let (number, result): (u64, _) = serde_json::from_str(&line).ok()?;
            // The caller may have given up.
            let _ = pending.lock().remove(&number)?.send(result);
        }
        Some(())
    };
    let ended = tokio::select! {
        ended = writing => ended,
        ended = reading => ended,
    };
    // Before the pending calls fail, so that their callers can tell why.
    calls.close();
    ended
}

/// What agents call these containers, and [`OUTSIDE`], as far as there are numbers.
pub(crate) fn hosts(ids: impl Iterator<Item = NodeId>) -> BTreeMap<NodeId, Host> {
    ids.chain([OUTSIDE]).zip((1..u8::MAX).map(Host)).collect()
}

/// The links from and to a member.
pub(crate) fn links_of(id: NodeId, hosts: &BTreeMap<NodeId, Host>) -> impl Iterator<Item = DirectedLink> {
    hosts.keys().filter(move |other| **other != id).flat_map(move |other| [(id, *other), (*other, id)])
}

/// What the agent of a member is to do to each of those.
pub(crate) fn conditions(
    id: NodeId,
    hosts: &BTreeMap<NodeId, Host>,
    links: &Links,
    has_agent: impl Fn(NodeId) -> bool,
) -> Vec<(Link, Conditions)> {
    let of = |(from, to)| {
        let conditions = isolated::conditions(&links.shape((from, to)));
        ((hosts[&from], hosts[&to]), share(conditions, to == id, has_agent(to)))
    };
    links_of(id, hosts).map(of).collect()
}

/// What the agent at one end of a link does of its conditions. Both hold a cut, so that it outlasts the restart of either.
/// The rest is up to the receiver, so that packets in flight outlast their sender.
fn share(conditions: Conditions, is_receiver: bool, receiver_has_agent: bool) -> Conditions {
    if conditions.cut.is_some() || is_receiver || !receiver_has_agent {
        conditions
    } else {
        Conditions::default()
    }
}
