//! A system that the scenario describes: starts its nodes, sets it up, and asks it.

mod final_reads;

use std::{
    fs,
    path::{Path, PathBuf},
    sync::{Arc, OnceLock},
    time::Duration,
};

use futures_util::future::LocalBoxFuture;
use loadgen_cluster::{Cluster, Driver, DriverError, NodeStates, error::at_path, spec::Placement};
use loadgen_docker::services::{Origin, ServiceOptions, Services};
use loadgen_drivers::{CommandOptions, ServerProcesses};
use loadgen_record::Readback;
use loadgen_scenario::{
    Load,
    custom::{Answer, Custom, Model, Route, Source},
};
use loadgen_systems::custom::{Answered, ClientOptions, CustomClient, Leaders, Op, log_of, shown};
use loadgen_workload::standard;
use parking_lot::Mutex;
use serde_json::Value;
use tokio::time::{Instant, sleep};
use veil_client::ClientError;

use super::{NodeIds, Nodes, SystemUnderTest, link_needs};
use crate::{RunError, RunOptions, observe::Observer, progress::Step};

/// How long the nodes may take to serve after their start, and to agree after the last heal.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(30);
/// How long one of the run's own operations may take.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The pause before it is repeated.
const PAUSE: Duration = Duration::from_millis(200);
/// A client program that ends this often during the set-up will not do better.
const MAX_CRASHES: u32 = 5;

/// Is given each operation of the set-up that has ended for good, with the index of its node.
pub(crate) type Witness<'a> = &'a mut dyn FnMut((usize, &Answered));

/// A custom system whose nodes are ready.
pub(crate) struct CustomSystem {
    nodes: Nodes,
    custom: Custom,
    /// The run directory.
    folder: PathBuf,
    client: CustomClient,
    options: ClientOptions,
    /// Who leads, and the client that asks.
    leaders: Option<(Arc<Leaders>, Arc<CustomClient>)>,
    /// When the first stage began.
    start: OnceLock<Instant>,
    /// Why there is no final read.
    unrecorded: Mutex<Option<DriverError>>,
}

impl CustomSystem {
    /// Sends `setup`, and waits until there is a leader, and each node that will be asked has the initial state.
    pub(crate) async fn set_up_with(&self, witness: Witness<'_>) -> Result<(), DriverError> {
        let workload = &self.custom.workload;
        let all: Vec<_> = (0..self.client.nodes()).collect();
        if self.custom.client.has_setup {
            self.until(&all, &standard::setup(workload), witness, |_| true).await?;
        }
        if let Some((leaders, _)) = &self.leaders {
            let has_leader = |_: &Value| leaders.leader().is_some();
            self.until(&all, &Op::plain("status"), witness, has_leader).await?;
        }
        let Some(read) = standard::read(workload.model, 0) else { return Ok(()) };
        for node in self.asked() {
            // The accounts may still be on their way to this node.
            let is_there =
                |value: &Value| workload.model != Model::Bank || standard::is_initial(workload, value);
            let value = self.until(&[node], &read, witness, is_there).await?;
            if !standard::is_initial(workload, &value) {
                return Err(DriverError::new(format!(
                    "before any write, {} at n{} has returned `{}`: the system must start empty, and the client must \
                     answer null for what does not exist",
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
        match (&self.leaders, self.custom.client.route) {
            (Some((leaders, _)), Route::Leader) => leaders.leader().into_iter().collect(),
            _ => (0..self.client.nodes()).collect(),
        }
    }

    /// Asks the node with this index once.
    pub(crate) async fn ask(&self, node: usize, op: &Op) -> Answered {
        self.client.ask(node, op, Instant::now() + TIMEOUT).await
    }

    /// Asks these nodes in turn, until one returns a value that is good.
    async fn until(
        &self,
        nodes: &[usize],
        op: &Op,
        witness: Witness<'_>,
        is_good: impl Fn(&Value) -> bool,
    ) -> Result<Value, DriverError> {
        let (deadline, mut crashes) = (Instant::now() + SETTLE_TIMEOUT, 0);
        for &node in nodes.iter().cycle() {
            let answered = self.ask(node, op).await;
            crashes += u32::from(answered.has_crashed);
            let (is_done, defect) =
                (answered.answer == Answer::Ok && is_good(&answered.value), self.failure());
            if !is_done && defect.is_none() && crashes < MAX_CRASHES && Instant::now() < deadline {
                sleep(PAUSE).await;
                continue;
            }
            witness((node, &answered));
            return match defect {
                None if is_done => Ok(answered.value),
                Some(defect) => Err(DriverError::new(defect)),
                None => Err(DriverError::new(self.explain(node, op, &answered))),
            };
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
            (Answer::Ok, _) if self.custom.workload.model == Model::Bank => format!(
                "it has returned `{}`; expected the accounts of `setup`, such as {}",
                shown(&answered.value.to_string()),
                shown(&standard::setup(&self.custom.workload).value.to_string())
            ),
            (Answer::Ok, _) => format!("it has returned `{}`", shown(&answered.value.to_string())),
            _ => {
                let is_silent = answered.transcript.len() == 1 && answered.transcript[0].starts_with("→ {");
                let hint = if is_silent { "; does the client flush each line?" } else { "" };
                format!("{}{hint}", answered.error.as_deref().unwrap_or("it has failed"))
            }
        };
        format!("{} at n{}: {what}", op.f, node + 1)
    }
}

fn last_lines(log: &Path) -> String {
    let text = String::from_utf8_lossy(&fs::read(log).unwrap_or_default()).into_owned();
    let lines: Vec<_> = text.lines().collect();
    format!("{}\n(its log: {})", lines[lines.len().saturating_sub(8)..].join("\n"), log.display())
}

impl SystemUnderTest for CustomSystem {
    async fn start(options: &RunOptions, run: &Path) -> Result<Self, RunError> {
        let RunOptions { scenario, program, keep_data, .. } = options;
        let custom =
            scenario.cluster.custom.as_deref().ok_or_else(|| DriverError::new("there is no [node]"))?;
        let links = link_needs(scenario);
        let (folder, nodes, seed) = (run.join("nodes"), scenario.cluster.nodes, scenario.seed);
        let (prepare, env) = custom.preparation().map_err(DriverError::new)?;
        if let Some(prepare) = prepare {
            let (_step, log) = (Step::begin("running node.prepare"), run.join("prepare.txt"));
            if !prepare.run(program, &log).await.map_err(at_path(&log))?.success() {
                return Err(
                    DriverError::new(format!("node.prepare has failed:\n{}", last_lines(&log))).into()
                );
            }
        }
        let mut free = loadgen_systems::ports::free(nodes as usize * custom.node.ports.len())?.into_iter();
        let mut number = |(name, fixed): &(String, Option<u16>)| Some((name.clone(), fixed.or(free.next())?));
        let ports = (0..nodes).map(|_| custom.node.ports.iter().filter_map(&mut number).collect()).collect();
        let render =
            |placements: &[Placement], index| custom.render(placements, index).map_err(DriverError::new);
        let connect = |cluster: &dyn Cluster| {
            let (program, folder, routes) =
                (program.clone(), folder.clone(), cluster.access().routes.into_iter().collect());
            let options = ClientOptions {
                program,
                folder,
                routes,
                timeout: Duration::from_secs(1),
                is_for_load: false,
            };
            let connect = || CustomClient::new(custom, nodes, &options).map_err(DriverError::new);
            let asking = custom.client.has_status.then(connect).transpose()?.map(Arc::new);
            let leaders = asking.map(|client| (Arc::new(Leaders::follow(&client, custom)), client));
            let states = leaders.as_ref().map(|(leaders, _)| leaders.clone() as Arc<dyn NodeStates>);
            Ok::<_, DriverError>(((connect()?, options), leaders, states))
        };
        let origin = match custom.node.source.clone() {
            Source::Commands => None,
            Source::Image(name) => Some(Origin::Image(name)),
            Source::Compose { file, services } => {
                Some(Origin::Compose { file: custom.folder.join(file), services, env })
            }
        };
        let (folder, program, keep_data) = (folder.clone(), program.clone(), *keep_data);
        let (cluster, (client, options), leaders): (Arc<dyn Cluster>, _, _) = if let Some(origin) = origin {
            let hosts = if scenario.cluster.driver == Driver::Hosts {
                scenario.cluster.hosts.clone()
            } else {
                Vec::new()
            };
            let (has_fixed_ports, limits) = (custom.node.ports[0].1.is_some(), scenario.cluster.limits);
            let options = ServiceOptions {
                origin,
                hosts,
                folder,
                program,
                ports,
                has_fixed_ports,
                links,
                seed,
                limits,
                keep_data,
            };
            let mut cluster = Services::start(options, &render).await?;
            let (client, leaders, states) = connect(&cluster)?;
            cluster.set_states(states);
            (Arc::new(cluster), client, leaders)
        } else {
            let options = CommandOptions {
                folder,
                program,
                ports,
                links,
                seed,
                user: custom.node.user.clone(),
                keep_data,
            };
            let mut cluster = ServerProcesses::start_commands(options, &render).await?;
            let (client, leaders, states) = connect(&cluster)?;
            cluster.set_states(states);
            (Arc::new(cluster), client, leaders)
        };
        let (custom, folder) = (custom.clone(), run.to_owned());
        Ok(Self {
            nodes: Nodes::of(cluster),
            custom,
            folder,
            client,
            options,
            leaders,
            start: OnceLock::new(),
            unrecorded: Mutex::default(),
        })
    }

    fn nodes(&self) -> &Nodes {
        &self.nodes
    }

    fn set_up(&self) -> LocalBoxFuture<'_, Result<(), RunError>> {
        Box::pin(async move { Ok(self.set_up_with(&mut |_| {}).await?) })
    }

    fn users(&self, _: &Load) -> u32 {
        0
    }

    fn has_client_programs(&self) -> bool {
        true
    }

    fn observe(&self, start: Instant) -> Result<Observer, ClientError> {
        self.start.get_or_init(|| start);
        Ok(self.nodes.observe(start))
    }

    fn read_back<'a>(&'a self, _: &'a NodeIds) -> LocalBoxFuture<'a, Readback> {
        Box::pin(async move {
            if let Some(start) = self.start.get() {
                *self.unrecorded.lock() = self.read_finally(*start).await.err();
            }
            Readback { nodes: Vec::new(), silent: Vec::new() }
        })
    }

    fn failure(&self) -> Option<String> {
        let mut clients =
            std::iter::once(&self.client).chain(self.leaders.as_ref().map(|(_, client)| &**client));
        let defect = clients.find_map(|client| client.defect().borrow().clone());
        defect.or_else(|| self.unrecorded.lock().as_ref().map(DriverError::to_string))
    }
}
