//! Follows the leader of the user's system, by asking each node for its `status`.

use std::{collections::BTreeMap, future::ready, pin::pin, sync::Arc, time::Duration};

use futures_util::future::BoxFuture;
use loadgen_cluster::{NodeState, NodeStates};
use loadgen_scenario::{UserSystem, node::Address, workload::Answer};
use parking_lot::Mutex;
use serde_json::Value;
use tokio::{
    sync::watch,
    task::JoinSet,
    time::{Instant, sleep, timeout},
};
use veil_types::NodeId;

use super::{Op, SystemClient, log_of, note, shown};

/// The pause between questions to a node.
const PAUSE: Duration = Duration::from_millis(100);
/// After a sign of trouble, the pause is a tenth of the time since then, and at least this.
const SHORTEST_PAUSE: Duration = Duration::from_millis(2);
/// For this long, further failed requests are no new sign of trouble.
const HASTE: Duration = Duration::from_secs(1);
/// A node counts as silent while its answer takes this much longer than its last one.
const OVERDUE: Duration = Duration::from_secs(1);

/// What the nodes say about their leader. Dropping it ends the questions.
pub struct Leaders {
    claims: Arc<Mutex<Claims>>,
    /// The last sign of trouble.
    trouble: watch::Sender<Option<Instant>>,
    _asking: JoinSet<()>,
}

#[derive(Debug, Default)]
struct Claims {
    /// The highest term, and its leader.
    latest: (u64, Option<NodeId>),
    /// The last claim of each node, and whether the node still answers.
    nodes: Vec<((u64, Option<NodeId>), bool)>,
    /// When that leader last answered.
    heard: Option<Instant>,
    /// Whether any node has reported a term.
    has_terms: bool,
    /// For each node, when the last question was sent that it answered without naming itself.
    denied: BTreeMap<NodeId, Instant>,
    /// For each leader, that time when it was first named, and when that was.
    elected: BTreeMap<NodeId, (Option<Instant>, Instant)>,
}

impl Claims {
    /// Without a term, each new claim that names another leader begins one. So a deposed leader that keeps to its claim
    /// does not win again.
    fn note(&mut self, node: usize, leader: Option<NodeId>, term: Option<u64>) {
        self.has_terms |= term.is_some();
        let ((own_term, own_leader), _) = self.nodes[node];
        let term = term.unwrap_or(match leader {
            _ if leader == own_leader || leader.is_none() => own_term,
            _ if leader == self.latest.1 => self.latest.0,
            _ => self.latest.0 + 1,
        });
        self.nodes[node] = ((term, leader), true);
        if leader.is_some() && (term > self.latest.0 || self.latest.1.is_none()) {
            self.latest = (term, leader);
            self.elected.extend(leader.map(|id| (id, (self.denied.get(&id).copied(), Instant::now()))));
        }
        if self.latest.1 == Some(node as NodeId + 1) {
            self.heard = Some(Instant::now());
        }
    }
}

impl Leaders {
    /// Begins to ask, with a client that does nothing else. Must be called on a tokio runtime.
    pub fn follow(client: &Arc<SystemClient>, system: &UserSystem) -> Self {
        let nodes = vec![Default::default(); client.nodes()];
        let (claims, mut asking) =
            (Arc::new(Mutex::new(Claims { nodes, ..Claims::default() })), JoinSet::new());
        let services = system.node.source.services().to_vec();
        let trouble = watch::Sender::new(None);
        for node in 0..client.nodes() {
            asking.spawn(ask(client.clone(), node, services.clone(), claims.clone(), trouble.subscribe()));
        }
        Self { claims, trouble, _asking: asking }
    }

    /// The index of the node that requests go to: the leader, or another one while both its `status` and requests fail.
    pub fn destination(&self) -> Option<usize> {
        let leader = self.leader();
        let claims = self.claims.lock();
        let has_failed = self.trouble.borrow().is_some_and(|since| Some(since + HASTE) > claims.heard);
        let others = (0..claims.nodes.len()).filter(|_| has_failed || leader.is_none());
        let mut nodes = leader.into_iter().chain(others);
        nodes.find(|node| claims.nodes[*node].1).or(leader)
    }

    /// Says that a request has failed. Lasting errors must not cause lasting haste.
    pub fn suspect(&self) {
        if self.trouble.borrow().is_none_or(|since| since.elapsed() > HASTE) {
            self.hurry();
        }
    }

    /// The index of the leader of the highest term.
    pub fn leader(&self) -> Option<usize> {
        self.claims.lock().latest.1.map(|id| id as usize - 1)
    }
}

impl NodeStates for Leaders {
    fn has_terms(&self) -> bool {
        self.claims.lock().has_terms
    }

    fn elected(&self, node: NodeId) -> Option<(Option<Instant>, Instant)> {
        self.claims.lock().elected.get(&node).copied()
    }

    fn hurry(&self) {
        self.trouble.send_replace(Some(Instant::now()));
    }

    fn state(&self, node: NodeId) -> BoxFuture<'_, Option<NodeState>> {
        let claims = self.claims.lock();
        let state = claims.nodes.get(node as usize - 1).filter(|(_, answers)| *answers).map(|(own, _)| {
            // A node that only says that it does not lead agrees with whoever does.
            let (term, leader) = claims.latest;
            let is_led = leader.is_some_and(|id| claims.nodes[id as usize - 1] == (claims.latest, true));
            let (term, leader) = if own.1.is_none() && is_led { (term, leader) } else { *own };
            NodeState { term, leader, applied: 0 }
        });
        Box::pin(ready(state))
    }
}

async fn ask(
    client: Arc<SystemClient>,
    node: usize,
    services: Vec<String>,
    claims: Arc<Mutex<Claims>>,
    mut trouble: watch::Receiver<Option<Instant>>,
) {
    let status = Op::plain("status");
    let mut last_error = None;
    let mut latency = Duration::ZERO;
    loop {
        let sent = Instant::now();
        let mut asking = pin!(client.ask(node, &status, sent + client.timeouts.status));
        let mut answered = match timeout(latency + OVERDUE, &mut asking).await {
            Ok(answered) => answered,
            Err(_) => {
                claims.lock().nodes[node].1 = false;
                asking.await
            }
        };
        if answered.answer == Answer::Ok {
            latency = sent.elapsed();
        } else if sent.elapsed() >= client.timeouts.status {
            answered.name_timeout("status", client.timeouts.status);
        }
        let (leader, term) = match &answered.value {
            Value::Object(fields) => (fields.get("leader"), fields.get("term").unwrap_or(&Value::Null)),
            leader => (Some(leader), &Value::Null),
        };
        let leader = leader.and_then(|leader| identify(leader, node, &client.addresses, &services));
        match (answered.answer, leader) {
            (Answer::Ok, Some(leader)) if term.is_null() || term.is_u64() => {
                let mut claims = claims.lock();
                if leader != Some(node) {
                    claims.denied.insert(node as NodeId + 1, sent);
                }
                claims.note(node, leader.map(|index| index as NodeId + 1), term.as_u64());
            }
            (Answer::Ok, _) => {
                client.defect.report(format!(
                    "status has returned `{}`; expected true, false, null, a node's name or address, or one of these \
                     in {{\"leader\": \"n2\", \"term\": 7}}. A request of that name is only part of the load if it has a \
                     weight",
                    shown(&answered.value.to_string())
                ));
            }
            _ => {
                claims.lock().nodes[node].1 = false;
                if let Some(error) = answered.error.as_ref().filter(|_| answered.error != last_error) {
                    note(&log_of(&client.folder, node), &format!("status has failed: {}", shown(error)));
                }
            }
        }
        last_error = answered.error;
        let since = trouble.borrow_and_update().map_or(Duration::MAX, |since| since.elapsed());
        tokio::select! {
            () = sleep((since / 10).clamp(SHORTEST_PAUSE, PAUSE)) => {}
            Ok(()) = trouble.changed() => {}
        }
    }
}

/// The index of the leader that the node `own` names, if it knows one; `None` if that makes no sense.
fn identify(leader: &Value, own: usize, addresses: &[Address], services: &[String]) -> Option<Option<usize>> {
    let text = match leader {
        Value::Null | Value::Bool(_) => return Some((*leader == true).then_some(own)),
        Value::String(text) if text.is_empty() => return Some(None),
        Value::String(text) => text.rsplit("://").next()?.trim_end_matches('/').to_owned(),
        other => format!("n{other}"),
    };
    let (host, port) =
        text.rsplit_once(':').map_or((&*text, None), |(host, port)| (host, port.parse::<u16>().ok()));
    let only = |fits: &dyn Fn(usize) -> bool| match (0..addresses.len())
        .filter(|at| fits(*at))
        .collect::<Vec<_>>()[..]
    {
        [index] => Some(Some(index)),
        _ => None,
    };
    // Nodes and clients may know a node by different hosts.
    only(&|at| addresses[at].1.iter().any(|(_, own)| Some(*own) == port)).or_else(|| {
        only(&|at| {
            host == format!("n{}", at + 1)
                || host == addresses[at].0
                || services.get(at).is_some_and(|own| own == host)
        })
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_deposed_leader_that_keeps_to_its_claim_does_not_win_again() {
        let mut claims = Claims { nodes: vec![Default::default(); 2], ..Claims::default() };
        for (node, leader) in [(0, Some(1)), (1, None), (1, Some(2)), (0, Some(1)), (1, Some(2))] {
            claims.note(node, leader, None);
        }
        assert_eq!(claims.latest, (2, Some(2)));
    }

    #[test]
    fn requests_leave_a_leader_without_a_status_only_when_they_fail_too() {
        let mut claims = Claims { nodes: vec![Default::default(); 2], ..Claims::default() };
        claims.note(0, Some(1), None);
        claims.note(1, None, None);
        claims.nodes[0].1 = false;
        let (claims, trouble) = (Arc::new(Mutex::new(claims)), watch::Sender::new(None));
        let leaders = Leaders { claims, trouble, _asking: JoinSet::new() };
        assert_eq!(leaders.destination(), Some(0));
        leaders.suspect();
        assert_eq!(leaders.destination(), Some(1));
    }

    #[test]
    fn a_leader_is_named_as_its_system_does() {
        let node = |port| ("127.0.0.200".to_owned(), vec![("client".to_owned(), port)]);
        let identify =
            |leader| identify(&leader, 0, &[node(11), node(12)], &["a".to_owned(), "b".to_owned()]);
        for second in [json!("n2"), json!(2), json!("127.0.0.1:12"), json!("http://b:2379/")] {
            assert_eq!(identify(second), Some(Some(1)));
        }
        assert_eq!([json!(true), json!(false), json!("n3")].map(identify), [Some(Some(0)), Some(None), None]);
    }
}
