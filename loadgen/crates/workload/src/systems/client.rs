//! A client of another system. It asks the leader first, and repeats requests until they are answered.

use std::{sync::Arc, time::Duration};

use loadgen_record::{Call, Outcome};
use loadgen_scenario::Scenario;
use tokio::{
    sync::{Semaphore, watch},
    task::JoinSet,
    time::{Instant, sleep, timeout, timeout_at},
};
use veil_types::NodeId;

use crate::systems::{AttemptError, Store};

/// How long a node may take before another one is asked. It doubles whenever all nodes have needed longer.
const ATTEMPT: Duration = Duration::from_millis(500);
/// The pause after an attempt that failed.
const PAUSE: Duration = Duration::from_millis(5);
/// How long a node may take to name the leader.
const ASK_TIMEOUT: Duration = Duration::from_millis(500);

/// The latest known term and its leader.
type Leader = (u64, Option<NodeId>);

/// How quickly a run looks for another leader. Polls and early retries cost the system throughput.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Polling {
    /// For measuring failovers.
    Fast,
    /// For runs without faults. A slow request is sent to another node only after an election.
    Slow,
}

impl Polling {
    /// What this scenario needs.
    pub fn of(scenario: &Scenario) -> Self {
        if scenario.faults.is_empty() && scenario.chaos.is_none() { Self::Slow } else { Self::Fast }
    }

    /// The time until a node is asked for the leader again.
    pub fn interval(self, has_named_one: bool) -> Duration {
        Duration::from_millis(if self == Self::Slow && has_named_one { 1_000 } else { 20 })
    }
}

/// A client, which all simulated users of a load generator share.
pub struct StoreClient {
    store: Arc<dyn Store>,
    /// The number of nodes.
    nodes: u64,
    leader: watch::Receiver<Leader>,
    /// Has a permit for each further operation that may be carried out.
    turns: Semaphore,
    polling: Polling,
    _following: JoinSet<()>,
}

impl StoreClient {
    /// Begins to keep track of the leader among this number of nodes. Must be called on a tokio runtime.
    pub fn new(store: Arc<dyn Store>, nodes: usize, polling: Polling) -> Self {
        let (sender, leader) = watch::channel((0, None));
        let (nodes, mut following) = (nodes as u64, JoinSet::new());
        for node in 1..=nodes {
            following.spawn(follow(store.clone(), node, polling, sender.clone()));
        }
        let turns = Semaphore::new(store.most_at_once().unwrap_or(Semaphore::MAX_PERMITS));
        Self { store, nodes, leader, turns, polling, _following: following }
    }

    /// Waits until there is a leader.
    pub async fn led(&self) {
        // The senders live as long as this client.
        let _ = self.leader.clone().wait_for(|(_, leader)| leader.is_some()).await;
    }

    /// Carries out an operation, with as many attempts as necessary until the deadline.
    pub async fn perform(&self, op: u64, call: &Call, deadline: Instant) -> Outcome {
        let Ok(Ok(_turn)) = timeout_at(deadline, self.turns.acquire()).await else {
            return Outcome::Failed("all connections were in use".to_owned());
        };
        let leader = if self.store.answers_alone(call) { None } else { self.leader.borrow().1 };
        // After the first node, the others are asked in turn.
        let first = leader.map_or(op, |leader| leader - 1);
        let (mut doubt, mut reason) = (None, "there was no time left".to_owned());
        let mut timeouts = 0;
        let is_idempotent = self.store.is_idempotent(call);
        for number in 0.. {
            let node = first.wrapping_add(number) % self.nodes + 1;
            let until = deadline.min(Instant::now() + ATTEMPT * (1 << (timeouts / self.nodes)));
            let is_slow = self.polling == Polling::Slow;
            let until = if is_idempotent && !is_slow { until } else { deadline };
            let mut elections = self.leader.clone();
            elections.mark_unchanged();
            let answer = tokio::select! {
                biased;
                answer = timeout_at(until, self.store.attempt(node, op, call)) => answer.ok(),
                // The old leader may have dropped the request.
                _ = elections.changed(), if is_idempotent && is_slow => None,
            };
            match answer {
                Some(Ok(outcome)) => return outcome,
                Some(Err(AttemptError::NotDone(why))) => reason = format!("n{node}: {why}"),
                Some(Err(AttemptError::Unknown(why))) => doubt = Some(format!("n{node}: {why}")),
                None => {
                    timeouts += 1;
                    doubt = Some(format!("n{node} has not answered in time"));
                }
            }
            if Instant::now() + PAUSE >= deadline || (doubt.is_some() && !is_idempotent) {
                break;
            }
            sleep(PAUSE).await;
        }
        match doubt {
            Some(why) if is_question(call) => Outcome::Failed(why),
            Some(why) => Outcome::Unknown(why),
            None => Outcome::Failed(reason),
        }
    }
}

/// Whether the operation only reads.
fn is_question(call: &Call) -> bool {
    matches!(call, Call::Discover { .. } | Call::DiscoverStale { .. })
}

/// Repeatedly asks a node for the leader.
async fn follow(store: Arc<dyn Store>, node: NodeId, polling: Polling, leader: watch::Sender<Leader>) {
    loop {
        let state = timeout(ASK_TIMEOUT, store.state(node)).await.ok().flatten();
        if let Some(state) = &state {
            leader.send_if_modified(|known| {
                let told = (state.term, state.leader);
                let is_news = state.leader.is_some() && state.term >= known.0 && told != *known;
                if is_news {
                    *known = told;
                }
                is_news
            });
        }
        sleep(polling.interval(state.is_some_and(|state| state.leader.is_some()))).await;
    }
}

#[cfg(test)]
mod tests {
    use futures_util::future::BoxFuture;
    use loadgen_cluster::{NodeState, NodeStates};
    use loadgen_record::Reply;
    use parking_lot::Mutex;

    use super::*;
    use crate::systems::Held;

    /// Three nodes with scripted answers, and a record of which nodes were asked.
    #[derive(Default)]
    struct Scripted {
        answers: [Option<Result<(), AttemptError>>; 3],
        leader: Option<NodeId>,
        asked: Mutex<Vec<NodeId>>,
        polls: Mutex<u32>,
        term: Mutex<u64>,
    }

    impl NodeStates for Scripted {
        fn state(&self, _: NodeId) -> BoxFuture<'_, Option<NodeState>> {
            *self.polls.lock() += 1;
            let state = NodeState { term: *self.term.lock(), leader: self.leader, applied: 0 };
            Box::pin(async move { Some(state) })
        }
    }

    impl Store for Scripted {
        fn attempt<'a>(
            &'a self,
            node: NodeId,
            _: u64,
            _: &'a Call,
        ) -> BoxFuture<'a, Result<Outcome, AttemptError>> {
            self.asked.lock().push(node);
            let answer = self.answers[node as usize - 1].clone();
            Box::pin(async move {
                match answer {
                    Some(answer) => answer.map(|()| Outcome::Ok(Reply::Done)),
                    None => std::future::pending().await,
                }
            })
        }

        fn answers_alone(&self, call: &Call) -> bool {
            matches!(call, Call::DiscoverStale { .. })
        }

        fn most_at_once(&self) -> Option<usize> {
            Some(2)
        }

        fn read_back(&self, _: NodeId) -> BoxFuture<'_, Result<Held, AttemptError>> {
            Box::pin(async { Ok(Held::default()) })
        }
    }

    /// Returns the outcome of a call, and which nodes were asked.
    async fn asked(
        answers: [Option<Result<(), AttemptError>>; 3],
        leader: Option<NodeId>,
        call: Call,
    ) -> (Outcome, Vec<NodeId>) {
        let store = Arc::new(Scripted { answers, leader, ..Scripted::default() });
        let client = StoreClient::new(store.clone(), 3, Polling::Fast);
        if leader.is_some() {
            client.led().await;
        }
        let outcome = client.perform(4, &call, Instant::now() + Duration::from_secs(2)).await;
        let asked = store.asked.lock().clone();
        (outcome, asked)
    }

    fn register() -> Call {
        Call::Register { user: "anna".into() }
    }

    fn discover() -> Call {
        Call::Discover { user: "anna".into() }
    }

    fn down() -> Option<Result<(), AttemptError>> {
        Some(Err(AttemptError::NotDone("connection refused".into())))
    }

    #[tokio::test(start_paused = true)]
    async fn the_leader_is_asked_first_and_then_the_others() {
        let done = Outcome::Ok(Reply::Done);
        let (outcome, nodes) = asked([Some(Ok(())), down(), None], Some(2), register()).await;
        assert_eq!((outcome, nodes), (done.clone(), vec![2, 3, 1]));
        let stale = Call::DiscoverStale { user: "anna".into() };
        let (outcome, nodes) = asked([Some(Ok(())), Some(Ok(())), down()], Some(3), stale).await;
        assert_eq!((outcome, nodes), (done, vec![2]), "any node will do: that of the operation's number");
    }

    #[tokio::test(start_paused = true)]
    async fn without_faults_a_slow_system_gets_few_polls_and_each_request_once() {
        for (polling, polls, asked) in [(Polling::Fast, 3 * 46, vec![2, 3]), (Polling::Slow, 3, vec![2])] {
            let store = Arc::new(Scripted { leader: Some(2), ..Scripted::default() });
            let client = StoreClient::new(store.clone(), 3, polling);
            client.led().await;
            client.perform(4, &register(), Instant::now() + Duration::from_millis(910)).await;
            assert_eq!((*store.polls.lock(), store.asked.lock().clone()), (polls, asked));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn without_faults_a_request_is_repeated_after_an_election() {
        let answers = [None, None, Some(Ok(()))];
        let store = Arc::new(Scripted { answers, leader: Some(2), ..Scripted::default() });
        let client = StoreClient::new(store.clone(), 3, Polling::Slow);
        client.led().await;
        *store.term.lock() += 1;
        let outcome = client.perform(4, &register(), Instant::now() + Duration::from_secs(2)).await;
        assert_eq!((outcome, store.asked.lock().clone()), (Outcome::Ok(Reply::Done), vec![2, 3]));
    }

    #[tokio::test(start_paused = true)]
    async fn operations_that_wait_through_an_outage_do_not_all_ask_at_once() {
        let store = Arc::new(Scripted::default());
        let (client, call) = (StoreClient::new(store.clone(), 3, Polling::Fast), register());
        let perform = |op| client.perform(op, &call, Instant::now() + ATTEMPT / if op < 2 { 1 } else { 2 });
        let outcomes = futures_util::future::join_all((0..100).map(perform)).await;
        assert_eq!(store.asked.lock().len(), 2);
        assert!(outcomes[2..].iter().all(|outcome| matches!(outcome, Outcome::Failed(_))), "{outcomes:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_write_is_unknown_if_any_attempt_is_and_a_question_never() {
        let all_down = || [down(), down(), down()];
        assert!(matches!(asked(all_down(), None, register()).await.0, Outcome::Failed(_)));
        let one_silent = || [down(), None, down()];
        assert!(matches!(asked(one_silent(), None, register()).await.0, Outcome::Unknown(_)));
        assert!(matches!(asked(one_silent(), None, discover()).await.0, Outcome::Failed(_)));
    }
}
