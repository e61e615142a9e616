//! A system that the scenario describes: starts its nodes, sets it up, and asks it.

mod drain;
mod final_reads;
mod operator;
mod owed_heal;
mod provenance;
mod replicas;
mod running;
mod start;
mod upstreams;

use std::{
    path::{Path, PathBuf},
    sync::{Arc, OnceLock},
    time::Duration,
};

use futures_util::future::LocalBoxFuture;
use loadgen_client::{Answered, ClientOptions, Leaders, Op, SystemClient, log_of, shown};
use loadgen_cluster::DriverError;
use loadgen_record::{Readback, problems::NodeProblem, statuses};
use loadgen_scenario::{
    Load, Scenario, System, UserSystem,
    client::Route,
    workload::{Answer, ModelSpec},
};
use loadgen_workload::standard;
use parking_lot::Mutex;
use serde_json::Value;
use tokio::time::{Instant, sleep};
use veil_client::ClientError;

pub(crate) use self::start::start;
use super::{NodeIds, Nodes, SystemUnderTest};
use crate::{RunError, observe::Observer, rules::Rules};

/// How long a step of the set-up may take before the user is told why.
const NOTICE_DELAY: Duration = Duration::from_secs(10);
/// The pause before one of the run's own operations is repeated.
const PAUSE: Duration = Duration::from_millis(200);
/// A client program that ends this often during the set-up will not do better.
const MAX_CRASHES: u32 = 5;

/// Is given each operation of the set-up that has ended for good, with the index of its node.
pub(crate) type Witness<'a> = &'a mut dyn FnMut((usize, &Answered));

/// A user's system whose nodes are ready.
pub(crate) struct StartedUserSystem {
    nodes: Nodes,
    system: UserSystem,
    pub(crate) rules: Rules,
    /// The run directory.
    folder: PathBuf,
    pub(crate) client: SystemClient,
    options: ClientOptions,
    /// Who leads, and the client that asks.
    leaders: Option<(Arc<Leaders>, Arc<SystemClient>)>,
    /// How long the nodes took to serve after they were ready.
    set_up_time: OnceLock<Duration>,
    /// When the first stage began.
    start: OnceLock<Instant>,
    /// An operation that shows whether a node serves: a read, if the workload has one.
    probe: Op,
    /// Whether all nodes answered it before the load. If so, even followers must do so at the end.
    all_serve: OnceLock<bool>,
    /// The nodes that were not back after the last heal.
    problems: Mutex<Vec<NodeProblem>>,
    /// Why there is no final read.
    unrecorded: Mutex<Option<DriverError>>,
}

impl StartedUserSystem {
    fn spec(&self) -> &'static ModelSpec {
        ModelSpec::of(self.system.workload.model)
    }

    /// Sends `setup`, and waits until there is a leader, and each node that will be asked has the initial state.
    pub(crate) async fn set_up_with(&self, witness: Witness<'_>) -> Result<(), DriverError> {
        let workload = &self.system.workload;
        let all: Vec<_> = (0..self.client.nodes()).collect();
        if self.system.client.has_setup {
            self.until(&all, &standard::setup(workload), witness, |_| true).await?;
        }
        if let Some((leaders, _)) = &self.leaders {
            let has_leader = |_: &Value| leaders.leader().is_some();
            self.until(&all, &Op::plain("status"), witness, has_leader).await?;
        }
        self.wait_for_upstreams().await?;
        self.rules.set_up().await?;
        let Some(read) = standard::probe(workload.model) else { return Ok(()) };
        for node in self.asked() {
            // The accounts may still be on their way to this node.
            let is_there =
                |value: &Value| self.spec().setup.is_none() || standard::is_initial(workload, value);
            let value = self.until(&[node], &read, witness, is_there).await?;
            if !standard::is_initial(workload, &value) {
                let is_running = self.system.node.is_running();
                let hint =
                    if is_running { ". With {{ run }} in its keys, each run has new ones" } else { "" };
                return Err(DriverError::new(format!(
                    "before any write, {} at n{} has returned `{}`: the system must start empty, and the client must \
                     answer null for what does not exist{hint}",
                    read.f,
                    node + 1,
                    shown(&value.to_string())
                )));
            }
        }
        Ok(())
    }

    /// The indexes of the nodes to which the load goes now.
    pub(crate) fn asked(&self) -> Vec<usize> {
        match (&self.leaders, self.system.client.route) {
            (Some((leaders, _)), Route::Leader) => leaders.leader().into_iter().collect(),
            _ => (0..self.client.nodes()).collect(),
        }
    }

    /// Asks the node with this index once. If it hangs, half of the set-up timeout is left for another attempt.
    pub(crate) async fn ask(&self, node: usize, op: &Op) -> Answered {
        let limit = self.system.client.timeouts.setup / 2;
        let mut asking = std::pin::pin!(self.client.ask(node, op, Instant::now() + limit));
        if let Ok(answered) = tokio::time::timeout(NOTICE_DELAY, &mut asking).await {
            return answered;
        }
        loadgen_console::remark(format_args!(
            "{} at n{} has no answer yet; waiting for {limit:?}, half of client.timeouts.setup. A client program \
             must flush each line",
            op.f,
            node + 1
        ));
        asking.await
    }

    /// Whether the node with this index is known to have exited for good, so that waiting for it is pointless.
    async fn is_down(&self, node: usize) -> bool {
        let Some(cluster) = &self.nodes.cluster else { return false };
        let id = cluster.members()[node].id;
        // In this order, since a node that is started again is no longer supervised.
        cluster.supervision().is_none_or(|driver| !driver.is_supervised(id))
            && cluster.processes(id).await == Some(0)
    }

    /// Asks these nodes in turn, until one returns a value that is good.
    async fn until(
        &self,
        nodes: &[usize],
        op: &Op,
        witness: Witness<'_>,
        is_good: impl Fn(&Value) -> bool,
    ) -> Result<Value, DriverError> {
        let timeouts = self.system.client.timeouts;
        let began = Instant::now();
        let mut crashes = 0;
        let mut has_notified = false;
        for &node in nodes.iter().cycle() {
            let sent = Instant::now();
            let answered = self.ask(node, op).await;
            crashes += u32::from(answered.has_crashed);
            let why = || self.explain(node, op, &answered);
            let result = if let Some(defect) = self.failure() {
                Err(defect)
            } else if answered.is_served(op) && is_good(&answered.value) {
                Ok(answered.value.clone())
            } else if let Some(cluster) = &self.nodes.cluster
                && self.is_down(node).await
            {
                // Its supervisor has yet to log how it ended, and must not be killed before that.
                let down = Instant::now();
                while cluster.crash().is_none() && down.elapsed() < Duration::from_secs(5) {
                    sleep(Duration::from_millis(10)).await;
                }
                // A driver describes a crash once it has collected the logs.
                cluster.end().await;
                Err(cluster
                    .crash()
                    .map_or_else(|| format!("n{} exited during the set-up", node + 1), |crash| crash.message))
            } else if crashes >= MAX_CRASHES {
                Err(why())
            } else if began.elapsed() >= timeouts.setup {
                let is_status_slow = op.f == "status" && sent.elapsed() >= timeouts.status;
                let key = if is_status_slow { "status" } else { "setup" };
                Err(format!(
                    "{} (after {:?}; raise client.timeouts.{key} to wait longer)",
                    why(),
                    timeouts.setup
                ))
            } else {
                if began.elapsed() >= NOTICE_DELAY && !std::mem::replace(&mut has_notified, true) {
                    loadgen_console::remark(format_args!(
                        "{} (retrying for {:?}, see client.timeouts.setup)",
                        why(),
                        timeouts.setup
                    ));
                }
                sleep(PAUSE).await;
                continue;
            };
            witness((node, &answered));
            return result.map_err(|why| self.system.egress().explain(DriverError::new(why)));
        }
        Err(DriverError::new("there is no node to ask"))
    }

    /// Says that an operation has not done what it should.
    pub(crate) fn explain(&self, node: usize, op: &Op, answered: &Answered) -> String {
        let what = match (answered.answer, op.f) {
            _ if answered.has_crashed => {
                format!("the client exited:\n{}", last_lines(&log_of(&self.folder.join("nodes"), node)))
            }
            (Answer::Ok, "status") => "no node reports a leader".to_owned(),
            (Answer::Ok, _) if self.spec().setup.is_some() => format!(
                "it has returned `{}`; expected the accounts of `setup`, such as {}",
                shown(&answered.value.to_string()),
                shown(&standard::setup(&self.system.workload).value.to_string())
            ),
            (Answer::Ok, _) => format!("it has returned `{}`", shown(&answered.value.to_string())),
            _ => {
                let hint = answered
                    .status
                    .and_then(statuses::addressing_hint)
                    .filter(|_| self.system.client.named.is_some());
                let hint = hint.or(answered.is_silent.then_some("does the client flush each line?"));
                let hint = hint.map(|hint| format!("; {hint}")).unwrap_or_default();
                format!("{}{hint}", answered.error.as_deref().unwrap_or("it has failed"))
            }
        };
        format!("{} at n{}: {what}", op.f, node + 1)
    }
}

fn last_lines(log: &Path) -> String {
    format!("{}\n(its log: {})", loadgen_cluster::log::last_lines(log, 0, 8), log.display())
}

impl SystemUnderTest for StartedUserSystem {
    fn for_generators(&self, mut scenario: Scenario) -> Scenario {
        scenario.cluster.system = System::User(Box::new(self.system.clone()));
        scenario
    }

    fn nodes(&self) -> &Nodes {
        &self.nodes
    }

    fn set_up(&self) -> LocalBoxFuture<'_, Result<(), RunError>> {
        Box::pin(async move {
            let began = Instant::now();
            self.set_up_with(&mut |_| {}).await?;
            self.set_up_time.get_or_init(|| began.elapsed().min(self.system.client.timeouts.setup));
            self.probe_nodes().await;
            Ok(())
        })
    }

    fn set_up_time(&self) -> Duration {
        self.set_up_time.get().copied().unwrap_or_default()
    }

    fn rules(&self) -> Option<&Rules> {
        Some(&self.rules)
    }

    fn users(&self, _: &Load) -> u32 {
        0
    }

    fn has_client_programs(&self) -> bool {
        true
    }

    fn observe(&self, start: Instant) -> Result<Observer, ClientError> {
        self.start.get_or_init(|| start);
        Ok(self.nodes.observe(start, loadgen_workload::systems::Polling::Fast))
    }

    fn read_back<'a>(&'a self, _: &'a NodeIds) -> LocalBoxFuture<'a, Readback> {
        Box::pin(async move {
            if let Some(start) = self.start.get() {
                *self.unrecorded.lock() = self.read_finally(*start).await.err();
            }
            Readback { nodes: Vec::new(), silent: Vec::new() }
        })
    }

    fn problems(&self) -> Vec<NodeProblem> {
        self.problems.lock().clone()
    }

    fn failure(&self) -> Option<String> {
        let mut clients =
            std::iter::once(&self.client).chain(self.leaders.as_ref().map(|(_, client)| &**client));
        let defect = clients.find_map(|client| client.defect().borrow().clone());
        defect.or_else(|| self.unrecorded.lock().as_ref().map(DriverError::to_string))
    }
}
