//! Describes the nodes of the user's system to their driver, and connects to them.

use std::{
    path::Path,
    sync::{Arc, OnceLock},
    time::Duration,
};

use loadgen_client::{ClientOptions, Leaders, Op, SystemClient};
use loadgen_cluster::{
    Cluster, Driver, DriverError, NodeStates, Operator, ProgramStage,
    access::NodeAccess,
    error::{LocalError, at_path},
    log::Log,
    manifests::ManifestOptions,
    mask::Mask,
    retention::Retention,
    spec::{Blueprint, Incarnation, Layout, NodeSpec, Placement, Routing},
};
use loadgen_drivers::{docker::Origin, kubernetes};
use loadgen_scenario::{Scenario, UserSystem, client::Driving, node::Source};
use parking_lot::Mutex;

use super::{
    Nodes, StartedUserSystem, last_lines,
    operator::CommandOperator,
    running::{Attached, RunningNodes},
};
use crate::{
    RunError, RunOptions,
    progress::Step,
    redaction::SecretDiscovery,
    rules::{Rules, Site},
    start::{self, driver_options, launch},
};

struct UserNodes {
    system: UserSystem,
    layout: Layout,
    attached: Arc<Attached>,
    /// Where the nodes were when the driver last said how to reach them.
    placements: Mutex<Vec<Placement>>,
    /// The name and version of the system, once the nodes are ready.
    version: Mutex<Option<String>>,
}

impl UserNodes {
    fn new(system: &UserSystem, count: u32, attached: Arc<Attached>) -> Result<Self, RunError> {
        let node = &system.node;
        let mut free = loadgen_workload::systems::ports::free(count as usize * node.ports.len())?.into_iter();
        let mut number = |(name, fixed): &(String, Option<u16>)| Some((name.clone(), fixed.or(free.next())?));
        let layout = Layout {
            nodes: (1..=u64::from(count))
                .map(|id| (id, node.ports.iter().filter_map(&mut number).collect()))
                .collect(),
            routing: if node.is_isolated() { Routing::Isolated } else { Routing::Transparent },
            user: node.user.clone(),
            ..Layout::default()
        };
        Ok(Self {
            system: system.clone(),
            layout,
            attached,
            placements: Mutex::default(),
            version: Mutex::default(),
        })
    }
}

impl Blueprint for UserNodes {
    fn layout(&self) -> Layout {
        self.layout.clone()
    }

    fn node(
        &self,
        placements: &[Placement],
        index: usize,
        incarnation: Incarnation,
    ) -> Result<NodeSpec, DriverError> {
        let render =
            |incarnation| self.system.render(placements, index, incarnation).map_err(DriverError::new);
        if incarnation == Incarnation::FIRST {
            // Finds a wrong placeholder now, instead of when a fault is due.
            render(Incarnation { is_replacement: true, ..incarnation })?;
            render(Incarnation { stage: ProgramStage::Upgraded, ..incarnation })?;
        }
        render(incarnation)
    }

    fn access(&self, placements: &[Placement]) -> NodeAccess {
        *self.placements.lock() = placements.to_vec();
        Placement::access(placements)
    }

    fn operator(&self) -> Option<Arc<dyn Operator>> {
        Some(self.attached.operator.get()?.clone())
    }

    fn version(&self) -> Option<String> {
        self.version.lock().clone()
    }

    fn states(&self) -> Option<Arc<dyn NodeStates>> {
        Some(self.attached.leaders.get()?.clone())
    }
}

/// Has a driver start the nodes. Also returns the placeholders of each, for the commands of faults. `system` gets the
/// secrets of a Compose project.
async fn launch_nodes(
    system: &mut UserSystem,
    options: &RunOptions,
    run: &Path,
    attached: Arc<Attached>,
) -> Result<(Arc<dyn Cluster>, Vec<serde_json::Value>), RunError> {
    if system.node.is_running() {
        let endpoints = system.endpoints().map_err(DriverError::new)?;
        let cluster = RunningNodes::find(&endpoints, system.node.ready_timeout(), attached).await?;
        if let Driving::Program { .. } = system.client.driving {
            // For the logs of the client programs.
            for folder in cluster.members().iter().map(|member| run.join(format!("nodes/n{}", member.id))) {
                std::fs::create_dir_all(&folder).map_err(at_path(&folder))?;
            }
        }
        let addresses: Vec<_> = endpoints.into_iter().map(|endpoint| endpoint.address).collect();
        return Ok((Arc::new(cluster), system.describe_all(&addresses)));
    }
    let mut discovery = None;
    let site = match &system.node.source {
        Source::Commands => start::Site::Processes,
        Source::Image(name) if options.scenario.cluster.driver == Driver::Kubernetes => {
            start::Site::pods(options, kubernetes::Origin::Image(name.clone()))
        }
        Source::Image(name) => start::Site::Containers(Origin::Image(name.clone())),
        Source::Manifests(manifests) => {
            let files = manifests.files.iter().map(|file| system.folder.join(file)).collect();
            start::Site::pods(
                options,
                kubernetes::Origin::Manifests(ManifestOptions { files, ..manifests.clone() }),
            )
        }
        Source::Compose(_) => {
            system.compose().map_err(DriverError::new)?.map_or(start::Site::Processes, |project| {
                let listener = discovery.insert(SecretDiscovery::new(system, &project, run));
                start::Site::Containers(Origin::Compose(project, listener.clone()))
            })
        }
    };
    let blueprint = Arc::new(UserNodes::new(system, options.scenario.cluster.nodes, attached)?);
    let mut placing = driver_options(options, run);
    placing.assertions = system.collects_assertions.then(|| loadgen_cluster::sdk::root(run));
    placing.work = Some(loadgen_cluster::work::of(run));
    // Data cannot be masked, and the volumes of a project may have the user's own.
    if system.has_private_data() {
        placing.retention = Retention::keep_if(placing.retention.keeps());
    }
    let launched = launch(placing, site, blueprint.clone()).await;
    if let Some(discovery) = discovery {
        *system = discovery.system();
    }
    let cluster = launched.map_err(|error| match LocalError::of(&error) {
        Some(_) => system.egress().explain(error),
        None => error,
    })?;
    // This tells the blueprint where the nodes are.
    cluster.access();
    let placements = blueprint.placements.lock().clone();
    let version = super::provenance::record(system, &placements, options, run).await;
    *blueprint.version.lock() = version;
    let nodes = system.describe_placed(&placements, &cluster.describe().container_names);
    Ok((cluster, nodes))
}

/// An operation that shows whether a node serves. Of named requests, it is the most frequent GET; it has no name if there
/// is none, or no fault from which a node would have to come back.
fn probe(system: &UserSystem, scenario: &Scenario) -> Op {
    let (Some(named), Driving::Http(requests)) = (&system.client.named, &system.client.driving) else {
        if system.client.named.is_some() || system.commands.is_some() {
            return Op::plain("");
        }
        return loadgen_workload::standard::warm_up(system.workload.model, &scenario.load);
    };
    let all = named.by_operation.values().flatten().filter(|_| !scenario.faults.is_empty());
    // Later steps of a flow depend on the earlier ones.
    let all = all.filter_map(|&(name, weight)| match system.client.flow(name) {
        Some(flow) => (flow.values.is_empty() && flow.steps[0].when.is_none())
            .then_some((flow.steps[0].request, weight)),
        None => Some((name, weight)),
    });
    let safe = all.filter(|(name, weight)| {
        *weight > 0 && requests[name].method == "GET" && requests[name].path.source().starts_with('/')
    });
    Op {
        f: safe.max_by_key(|(_, weight)| *weight).map_or("", |(name, _)| name),
        key: Some(0),
        value: 0.into(),
    }
}

/// Starts the nodes for a run in this directory, or finds those that are running.
pub(crate) async fn start(
    options: &RunOptions,
    described: &UserSystem,
    run: &Path,
) -> Result<StartedUserSystem, RunError> {
    let wanted = &options.scenario.cluster;
    let mut system = described.clone();
    system.check_vars().map_err(DriverError::new)?;
    let is_closed = options.scenario.load.arrival == loadgen_scenario::Arrival::Closed;
    prepare(&system, &options.program, run).await?;
    let attached = Arc::new(Attached::default());
    let (cluster, nodes) = launch_nodes(&mut system, options, run, attached.clone()).await?;
    let system = &system;
    let probe = probe(system, &options.scenario);
    let (seed, search) = (options.scenario.seed, options.search.as_ref());
    let options = ClientOptions {
        program: options.program.clone(),
        folder: run.join("nodes"),
        routes: cluster.access().routes.into_iter().collect(),
        timeout: Duration::from_secs(1),
        is_for_load: false,
        generator: (0, 1),
    };
    let connect = || SystemClient::new(system, wanted.nodes, &options).map_err(DriverError::new);
    let leaders = system.client.has_status.then(connect).transpose()?.map(Arc::new).map(|client| {
        (attached.leaders.get_or_init(|| Arc::new(Leaders::follow(&client, system))).clone(), client)
    });
    let operator = CommandOperator {
        system: system.clone(),
        nodes,
        namespace: options.routes.get(Placement::CLIENT_NAMESPACE).cloned(),
        leaders: attached.leaders.get().cloned(),
        program: options.program.clone(),
        logs: run.join("commands"),
        effects: Mutex::default(),
        background: Mutex::default(),
        owed: Mutex::default(),
    };
    let site = Site {
        system: system.clone(),
        cluster: cluster.clone(),
        nodes: operator.nodes.clone(),
        leaders: operator.leaders.clone(),
        namespace: operator.namespace.clone(),
        program: options.program.clone(),
        folder: run.to_owned(),
    };
    let rules = Rules::start(site, seed, search).await?;
    attached.operator.get_or_init(|| Arc::new(operator)).check()?;
    let client = connect()?;
    for warning in system.client.flow_warnings(is_closed) {
        loadgen_console::aside(format_args!("warning: {warning}"));
    }
    Ok(StartedUserSystem {
        nodes: Nodes::of(cluster),
        rules,
        system: system.clone(),
        folder: run.to_owned(),
        client,
        options,
        leaders,
        set_up_time: OnceLock::new(),
        start: OnceLock::new(),
        probe,
        all_serve: OnceLock::new(),
        problems: Mutex::default(),
        unrecorded: Mutex::default(),
    })
}

async fn prepare(system: &UserSystem, program: &Path, run: &Path) -> Result<(), DriverError> {
    let Some(command) = system.preparation().map_err(DriverError::new)?.0 else { return Ok(()) };
    let _step = Step::begin("running node.prepare");
    let log = run.join("prepare.txt");
    let output = Log::open(&log, Mask::of(run)).map_err(at_path(&log))?;
    let status = command.run(program, &output).await.map_err(at_path(&log))?;
    drop(output);
    match status.success() {
        true => Ok(()),
        false => Err(DriverError::new(format!("node.prepare has failed:\n{}", last_lines(&log)))),
    }
}
