//! Runs a node as a separate process, in the production environment, until a signal ends it.

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use serde::Serialize;
use tokio::{
    runtime::{Builder, Runtime},
    sync::Notify,
};
use veil_config::{ConfigError, NodeConfig, TlsFileError};
use veil_env::{
    Entropy,
    disk::{Disk, Folder, SlowDisk},
    executor,
    files::interrupt::keep_no_core,
    network::{Network, Tcp, loopback::Loopback},
    system_clock,
    terminal::Terminal,
};
use veil_types::{Member, NodeId, shown};
use veil_wire::tls::{Tls, TlsError};

use crate::{
    Environment, Node, NodeError, SharedKeys,
    founding::{Founding, record_once_led},
};

/// Time between checks of `cluster.key`.
const LOOK: Duration = Duration::from_secs(5);

/// Time between two attempts to return free memory to the system.
const RELEASE: Duration = Duration::from_secs(2);

/// How many threads serve clients, at most.
const MAX_CLIENT_THREADS: usize = 2;

/// Why a node does not start, or has stopped.
#[derive(Debug, thiserror::Error)]
pub enum ProcessError {
    /// The configuration or the cluster's keys cannot be used.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The data folder cannot be used.
    #[error("data folder {}", shown(path))]
    Data {
        /// Where the node was to keep its data.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// A certificate file cannot be used.
    #[error(transparent)]
    TlsFile(#[from] TlsFileError),
    /// The certificates do not belong together.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// The system does not start the threads.
    #[error("cannot start a runtime")]
    Runtime(#[source] io::Error),
    /// The process cannot wait for signals.
    #[error(transparent)]
    Signals(#[from] io::Error),
    /// The node does not start.
    #[error(transparent)]
    Start(#[from] NodeError),
    /// The node has started, and can no longer be a member of the cluster.
    #[error("this node cannot continue: {0}")]
    Failed(String),
}

/// The addresses at which a node listens.
#[derive(Serialize)]
struct Listening<'a> {
    #[serde(flatten)]
    member: &'a Member,
    #[serde(skip_serializing_if = "Option::is_none")]
    http: Option<&'a str>,
}

/// Runs the node of this configuration file until SIGTERM, SIGINT or SIGQUIT, or until its terminal is closed.
///
/// When it listens, `announce` gets the addresses, as a line of JSON.
///
/// While the node is a member, the cluster version does not rise above `held_at`. Clients reach a member at the address that
/// `published` gives, if any, such as a forwarded port; nodes still use the configured one. Before it founds a cluster, the node
/// is `listening` for one that exists. A program that has just made the cluster's keys knows that there is none.
///
/// # Errors
/// If the node cannot start, or fails later.
pub fn run(
    config: &Path,
    held_at: Option<u16>,
    listening: Duration,
    published: &dyn Fn(NodeId) -> Option<String>,
    announce: &dyn Fn(&str),
) -> Result<(), ProcessError> {
    veil_env::process::use_small_pages();
    let _log = veil_env::stderr::non_blocking().map_err(ProcessError::Runtime)?;
    let terminal = Terminal::find();
    let mut config = NodeConfig::load(config)?;
    for member in &mut config.members {
        if let Some(to) = published(member.id) {
            let via = std::mem::replace(&mut member.client, to.clone());
            config.routes.push(veil_config::Route { to, via });
        }
    }
    config.check_addresses().and_then(|()| config.check_links())?;
    keep_no_core();
    let keys = config.cluster_keys()?;
    // Raft has its own thread, so that requests of clients never delay its heartbeats.
    let raft = runtime("veil-raft")?;
    let serving = runtime("veil-main")?;
    // One core is left to Raft and the log. On two cores, a second thread for clients slows writes down.
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let for_clients = (0..(cores - 1).clamp(1, MAX_CLIENT_THREADS)).map(|_| runtime("veil-serve"));
    let for_clients = for_clients.collect::<Result<Vec<_>, _>>()?;
    let folder = Folder::create(&config.data).and_then(|folder| folder.of(config.id));
    let folder = folder.map_err(|source| ProcessError::Data { path: config.data.clone(), source })?;
    let disk: Arc<dyn Disk> = match config.experiment.sync_delay {
        Duration::ZERO => Arc::new(folder),
        delay => Arc::new(SlowDisk::new(Arc::new(folder), delay)),
    };
    let routes = config.routes.iter().map(|route| (route.to.clone(), route.via.clone())).collect();
    let tcp: Arc<dyn Network> = Arc::new(Tcp { shared_port: config.shared_port, routes });
    let files = config.tls.clone();
    let tls = files.as_ref().map(|files| files.load_for(config.id)).transpose()?;
    let (cluster, clients): (Arc<dyn Network>, Arc<dyn Network>) = match &tls {
        Some(tls) => (Arc::new(Tls::cluster(tcp.clone(), tls)?), Arc::new(Tls::clients(tcp.clone(), tls)?)),
        None => (Arc::new(Loopback(tcp.clone())), Arc::new(Loopback(tcp.clone()))),
    };
    let environment = Environment {
        cluster,
        clients,
        http: tcp,
        disk,
        clock: system_clock(),
        entropy: Arc::new(Entropy::from_system()),
        keys: SharedKeys::new(keys),
        raft_runtime: raft.handle().clone(),
    };
    serving.block_on(async {
        let stop = stop_signal(terminal)?;
        if let (Some(files), Some(tls)) = (files, tls) {
            executor::spawn(files.keep_up(tls, hang_ups()?));
        }
        // Each thread has a heap of its own.
        for runtime in for_clients.iter().chain([&serving]) {
            runtime.spawn(keep_releasing_memory());
        }
        let hung_up = hang_ups()?;
        let client_runtimes = for_clients.iter().map(|runtime| runtime.handle().clone()).collect();
        let founding = Founding::of(&config, listening);
        let node = Node::start_all(config.clone(), environment, held_at, founding, client_runtimes).await?;
        executor::spawn(record_once_led(config.clone(), node.consensus.clone()));
        let listening = Listening { member: node.member(), http: node.http() };
        tracing::info!(node = config.id, version = env!("CARGO_PKG_VERSION"), "this node has started");
        announce(&serde_json::to_string(&listening).map_err(io::Error::from)?);
        if let Some(wanted) = published(config.id)
            && let Some(own) = node.consensus.members().iter().find(|own| own.id == config.id && own.client != wanted)
        {
            tracing::warn!(
                "clients are still sent to {}, not to {wanted}: to change that, back the cluster up and restore it",
                own.client
            );
        }
        let failed = tokio::select! {
            () = stop => None,
            reason = node.failed() => Some(reason),
            () = keep_keys(&node, &config, &hung_up) => None,
        };
        node.stop().await;
        match failed {
            Some(reason) => Err(ProcessError::Failed(reason)),
            None => Ok(()),
        }
    })
}

/// The allocator returns memory only while it is used, so an idle node would keep what it once needed.
async fn keep_releasing_memory() {
    loop {
        tokio::time::sleep(RELEASE).await;
        veil_env::process::release_free_memory(false);
    }
}

/// A runtime with one thread. With more, each wakes another one to steal its work, which costs more than a request.
fn runtime(name: &str) -> Result<Runtime, ProcessError> {
    let built = Builder::new_multi_thread().worker_threads(1).thread_name(name).enable_all().build();
    built.map_err(ProcessError::Runtime)
}

/// Reads the cluster's keys again, every few seconds and when `told`. Never returns.
async fn keep_keys(node: &Node, config: &NodeConfig, told: &Notify) {
    // Log each problem once.
    let mut complaint = String::new();
    loop {
        let _ = tokio::time::timeout(LOOK, told.notified()).await;
        let taken = match config.cluster_keys() {
            Ok(keys) => node.take_keys(keys).map_err(|refused| refused.to_string()),
            Err(error) => Err(error.to_string()),
        };
        match taken {
            Ok(changed) => {
                if changed {
                    tracing::warn!("the new key-encryption keys are in use");
                }
                complaint.clear();
            }
            Err(reason) if reason == complaint => {}
            Err(reason) => {
                tracing::warn!("{}: {reason}; the old keys stay in use", shown(&config.cluster_key));
                complaint = reason;
            }
        }
    }
}

/// Notifies of every SIGHUP.
fn hang_ups() -> io::Result<Arc<Notify>> {
    use tokio::signal::unix::{SignalKind, signal};
    let (told, mut hang_up) = (Arc::new(Notify::new()), signal(SignalKind::hangup())?);
    let telling = told.clone();
    executor::spawn(async move {
        while hang_up.recv().await.is_some() {
            telling.notify_one();
        }
    });
    Ok(told)
}

/// Completes on SIGTERM, SIGINT or SIGQUIT, or when the terminal is closed.
fn stop_signal(terminal: Terminal) -> io::Result<impl Future<Output = ()>> {
    use tokio::signal::unix::{SignalKind, signal};
    let (mut terminate, mut interrupt) = (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
    let mut quit = signal(SignalKind::quit())?;
    let mut hang_up = signal(SignalKind::hangup())?;
    let closed = async move {
        while hang_up.recv().await.is_some() {
            if terminal.is_closed() {
                return;
            }
        }
        std::future::pending::<()>().await;
    };
    Ok(async move {
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
            _ = quit.recv() => {}
            () = closed => {}
        }
    })
}
