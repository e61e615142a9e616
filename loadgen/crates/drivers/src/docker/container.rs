//! The container of a node or of another Compose service.

use std::{
    fs,
    io::ErrorKind,
    net::SocketAddr,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::{Duration, SystemTime},
};

use crate::clock::NodeClock;
use bollard::{
    models::{
        ContainerInspectResponse, ContainerState, ContainerStateStatusEnum, ContainerUpdateBody, HostConfig,
        RestartPolicy, RestartPolicyNameEnum,
    },
    query_parameters::StatsOptionsBuilder,
};
use futures_util::StreamExt as _;
use loadgen_cluster::{
    Crash, DriverError, MemberKind, Usage,
    error::{Explanation, LocalError, at_path},
    evidence::Observation,
    spec::Incarnation,
};
use parking_lot::Mutex;
use tokio::{
    net::TcpStream,
    time::{Instant, sleep, timeout},
};
use veil_types::NodeId;

use crate::docker::{
    definition::{PERIOD, quota},
    engine::{Engine, has_exited, how_it_ended},
    error::failed,
    health::Health,
    order::Order,
    policy::Policy,
    process,
};

/// The signal that ends a node as a power cut would.
pub(crate) const KILL: &str = "SIGKILL";
/// How long a connection to another host may take before it is tried again.
const DIAL_TIMEOUT: Duration = Duration::from_millis(400);
/// The pause between checks whether a process is gone.
const POLL_INTERVAL: Duration = Duration::from_millis(2);
/// How long the engine may take to notice an exit.
const NOTICE_TIMEOUT: Duration = Duration::from_secs(5);
/// How many of the last log lines an error quotes.
const TAIL_LINES: usize = 5;

/// A container that faults can act on.
#[derive(Debug)]
pub(crate) struct Container {
    pub(crate) id: NodeId,
    pub(crate) engine: Engine,
    /// Its name, and that of its volume if the run has created one.
    pub(crate) name: String,
    /// The folder of this machine with its log.
    pub(crate) folder: PathBuf,
    /// On another host, an address at which it listens.
    pub(crate) remote: Option<SocketAddr>,
    /// Whether it should run. Locked while it is started, ended or replaced.
    pub(crate) should_run: Arc<tokio::sync::Mutex<bool>>,
    /// Taken after `should_run`.
    pub(crate) order: Order,
    /// When its last pause ended.
    pub(crate) resumed: Mutex<Option<SystemTime>>,
    pub(crate) clock: NodeClock,
    pub(crate) incarnation: Mutex<Incarnation>,
    /// What faults have done to it that has not been reported yet.
    pub(crate) effects: Mutex<Vec<Observation>>,
    /// Whether a power cut has cut its links.
    pub(crate) is_silent: AtomicBool,
    /// Its restart policy, once the engine no longer applies it.
    pub(crate) policy: Mutex<Option<Policy>>,
    /// Whether the run judges all its exits.
    pub(crate) is_supervised: AtomicBool,
    /// Whether it runs test commands, and so takes no faults.
    pub(crate) is_exempt: AtomicBool,
    /// Whether a fault may have made it exit with 0 since its last start.
    pub(crate) is_interrupted: AtomicBool,
    /// Whether the engine has delivered a signal to end it since its last start.
    pub(crate) is_signalled: Arc<AtomicBool>,
    /// Its first process and its ID, when it was last seen running.
    last_seen: Mutex<Option<(i64, String)>>,
    /// While it is throttled, its own CPU limit: `NanoCpus`, period and quota.
    own_cpus: Mutex<Option<[i64; 3]>>,
    /// How much of the log file is from the containers that it has replaced.
    earlier_log_bytes: AtomicU64,
}

impl Container {
    pub(crate) fn new(
        id: NodeId,
        engine: &Engine,
        name: String,
        folder: PathBuf,
    ) -> Result<Self, DriverError> {
        fs::create_dir_all(&folder).map_err(at_path(&folder))?;
        Ok(Self {
            id,
            engine: engine.clone(),
            name,
            folder,
            remote: None,
            order: Order::default(),
            resumed: Mutex::default(),
            clock: NodeClock::default(),
            should_run: Arc::default(),
            incarnation: Mutex::new(Incarnation::FIRST),
            effects: Mutex::default(),
            is_silent: AtomicBool::default(),
            policy: Mutex::default(),
            is_supervised: AtomicBool::default(),
            is_exempt: AtomicBool::default(),
            is_interrupted: AtomicBool::default(),
            is_signalled: Arc::default(),
            last_seen: Mutex::default(),
            own_cpus: Mutex::default(),
            earlier_log_bytes: AtomicU64::default(),
        })
    }

    /// What messages call it: `n1`, or the name of its service.
    pub(crate) fn label(&self) -> String {
        self.folder.file_name().unwrap_or_default().display().to_string()
    }

    pub(crate) async fn inspect(&self) -> Result<ContainerInspectResponse, DriverError> {
        self.engine
            .docker
            .inspect_container(&self.name, None)
            .await
            .map_err(failed(format!("inspect {}", self.name)))
    }

    /// Its first process, if it runs on this machine.
    pub(crate) async fn pid(&self) -> Result<Option<i64>, DriverError> {
        if self.remote.is_some() {
            return Ok(None);
        }
        Ok(self.engine.state(&self.name).await?.and_then(|state| state.pid).filter(|pid| *pid > 0))
    }

    pub(crate) fn health(&self, is_first_start: bool) -> Health<'_> {
        Health { engine: &self.engine, container: &self.name, order: &self.order, is_first_start }
    }

    pub(crate) async fn start(&self) -> Result<(), DriverError> {
        self.engine
            .docker
            .start_container(&self.name, None)
            .await
            .map_err(failed(format!("start {}", self.name)))?;
        self.is_interrupted.store(false, Ordering::SeqCst);
        self.is_signalled.store(false, Ordering::SeqCst);
        if self.clock.is_wrong() { self.attach_clock().await } else { Ok(()) }
    }

    /// Ends it with a signal, and returns when its process is gone. The engine notices this a quarter of a second later,
    /// and only then can it be started again. After the limit, it is killed. Returns whether it ended in time.
    pub(crate) async fn end_with(&self, signal: String, limit: Duration) -> Result<bool, DriverError> {
        let mut should_run = self.should_run.clone().lock_owned().await;
        let turn = self.order.fault().await;
        let failed = |reason| DriverError::from(LocalError::Signal { node: self.id, reason });
        let pid = match self.engine.state(&self.name).await? {
            Some(state) if state.running == Some(true) => state.pid,
            Some(state) if self.has_completed(&state) => return Ok(true),
            Some(state) if has_exited(&state) => {
                return Err(LocalError::Exited { node: self.id, reason: how_it_ended(&state) }.into());
            }
            Some(state) => return Err(failed(how_it_ended(&state))),
            None => return Err(failed("its container is gone".to_owned())),
        };
        *should_run = false;
        let is_killed = signal == KILL;
        let is_ignored = signal == "SIGTERM" && pid.is_some_and(process::ignores_sigterm);
        self.is_interrupted.store(!is_killed && !is_ignored, Ordering::SeqCst);
        let engine = self.engine.clone();
        let name = self.name.clone();
        let is_signalled = self.is_signalled.clone();
        let noticed = tokio::spawn(async move {
            engine.signal(&name, &signal).await?;
            is_signalled.store(true, Ordering::SeqCst);
            drop(turn);
            let ended = engine.until_ended(&name, if is_killed { Duration::ZERO } else { limit }).await;
            drop(should_run);
            ended
        });
        let gone = async {
            match self.remote {
                None => process_exit(pid).await,
                // On another host, this is the first sign that the process is gone.
                Some(address) if is_killed => connection_refused(address).await,
                Some(_) => std::future::pending().await,
            }
        };
        tokio::select! {
            () = gone => Ok(true),
            ended = noticed => ended.map_err(DriverError::new)?.and(Ok(true)),
            () = sleep(limit) => {
                let _turn = self.order.fault().await;
                // It may have exited while this waited.
                if self.engine.is_up(&self.name).await? {
                    self.engine.signal(&self.name, KILL).await?;
                }
                self.engine.until_ended(&self.name, Duration::ZERO).await.and(Ok(false))
            }
        }
    }

    /// Limits it to a share of one CPU. `None` restores its own limit.
    pub(crate) async fn throttle(&self, share: Option<f64>) -> Result<(), DriverError> {
        // The heal does not wait, because the throttle is what makes a start slow.
        let _turn = if share.is_some() { self.order.fault().await } else { None };
        let saved = *self.own_cpus.lock();
        let own = match (saved, share) {
            (Some(own), _) => own,
            (None, None) => return Ok(()),
            (None, Some(_)) => {
                let HostConfig { nano_cpus, cpu_period, cpu_quota, .. } =
                    self.inspect().await?.host_config.unwrap_or_default();
                [nano_cpus, cpu_period, cpu_quota].map(Option::unwrap_or_default)
            }
        };
        let by_quota = |period, quota| ContainerUpdateBody {
            cpu_period: Some(period),
            cpu_quota: Some(quota),
            ..Default::default()
        };
        let change = match (own, share) {
            // The engine refuses to mix the two ways of setting a limit.
            ([nano @ (1..), ..], _) => {
                let nano_cpus = Some(share.map_or(nano, |share| (share * 1e9) as i64));
                ContainerUpdateBody { nano_cpus, ..Default::default() }
            }
            ([_, period, quota @ (1..)], None) => by_quota(period, quota),
            _ => by_quota(PERIOD, quota(share)),
        };
        self.update("throttle", change).await?;
        *self.own_cpus.lock() = share.map(|_| own);
        Ok(())
    }

    /// A restart by the engine would hide a crash, so the run applies the policy itself.
    pub(crate) async fn disable_restarts(&self) -> Result<(), DriverError> {
        let rule = self.inspect().await?.host_config.and_then(|config| config.restart_policy);
        *self.policy.lock() = Some(Policy::new(rule.unwrap_or_default()));
        let never = RestartPolicy { name: Some(RestartPolicyNameEnum::NO), ..RestartPolicy::default() };
        self.update(
            "turn off the restarts of",
            ContainerUpdateBody { restart_policy: Some(never), ..Default::default() },
        )
        .await
    }

    async fn update(&self, what: &str, change: ContainerUpdateBody) -> Result<(), DriverError> {
        self.engine
            .docker
            .update_container(&self.name, change)
            .await
            .map_err(failed(format!("{what} {}", self.name)))
    }

    pub(crate) async fn usage(&self) -> Option<Usage> {
        let once = StatsOptionsBuilder::default().stream(false).one_shot(true).build();
        let stats = self.engine.docker.stats(&self.name, Some(once)).next().await?.ok()?;
        let memory = stats.memory_stats?;
        // As `docker stats` does, this leaves out the page cache that can be dropped.
        let cache =
            memory.stats.and_then(|all| all.get("total_inactive_file").or(all.get("inactive_file")).copied());
        Some(Usage {
            cpu: Duration::from_nanos(stats.cpu_stats?.cpu_usage?.total_usage?),
            memory_bytes: memory.usage?.saturating_sub(cache.unwrap_or(0)),
        })
    }

    /// Says that the service does not start, with the end of its log.
    pub(crate) async fn start_error(&self, why: &str) -> DriverError {
        let reason = self.log_tail().await.after(why);
        LocalError::ServiceStart { node: self.id, name: self.label(), reason }.into()
    }

    /// Whether it is a job that has done its work.
    pub(crate) fn has_completed(&self, state: &ContainerState) -> bool {
        MemberKind::of(self.id) == MemberKind::Service
            && state.running != Some(true)
            && has_exited(state)
            && state.exit_code == Some(0)
    }

    /// Whether it has completed by itself, and for good.
    pub(crate) async fn is_finished_job(&self) -> Result<bool, DriverError> {
        let repeats = self.policy.lock().as_ref().is_some_and(Policy::repeats);
        if MemberKind::of(self.id) != MemberKind::Service
            || repeats
            || self.is_interrupted.load(Ordering::SeqCst)
        {
            return Ok(false);
        }
        Ok(self.engine.state(&self.name).await?.is_some_and(|state| self.has_completed(&state)))
    }

    /// Whether an action has failed because the container has exited, which the engine may not know yet.
    pub(crate) async fn is_exiting(&self) -> Result<bool, DriverError> {
        let deadline = Instant::now() + NOTICE_TIMEOUT;
        while self.engine.is_up(&self.name).await? {
            if Instant::now() >= deadline {
                return Ok(false);
            }
            sleep(10 * POLL_INTERVAL).await;
        }
        Ok(true)
    }

    /// How it has exited, if it should run.
    pub(crate) async fn crash(&self) -> Option<Crash> {
        let should_run = self.should_run.try_lock().is_ok_and(|should_run| *should_run);
        let state = self.engine.state(&self.name).await.ok()??;
        (should_run && state.running != Some(true) && !self.has_completed(&state))
            .then(|| Crash::new(Some(self.id), &format!("{}: ", self.label()), how_it_ended(&state)))
    }

    /// If it has exited by itself, accepts that it is down, and returns how it ended.
    pub(crate) async fn reap(&self) -> Option<(ContainerState, String)> {
        let mut should_run = self.should_run.lock().await;
        // This is polled all the time, and asking the engine costs far more.
        if !*should_run
            || self.last_seen.lock().as_ref().is_some_and(|(pid, id)| process::is_inside(*pid, id))
        {
            return None;
        }
        let found = self.inspect().await.ok()?;
        let state = found.state?;
        if state.running == Some(true) {
            *self.last_seen.lock() = state.pid.zip(found.id);
            return None;
        }
        *should_run = false;
        let evidence = self.log_tail().await.after(&how_it_ended(&state)).seen;
        Some((state, evidence))
    }

    /// The end of its log, for an error.
    pub(crate) async fn log_tail(&self) -> Explanation {
        let log = self.engine.log_tail(&self.name, TAIL_LINES).await.unwrap_or_default();
        let log = String::from_utf8_lossy(&log);
        let lines: Vec<_> = log.lines().collect();
        if lines.is_empty() {
            return "its log is empty".to_owned().into();
        }
        let tail = lines[lines.len().saturating_sub(TAIL_LINES)..].join("\n");
        Explanation::with_log(tail, &self.folder.join("log.txt"))
    }

    /// Saves its log after those of the containers that it has replaced. Returns its size.
    pub(crate) async fn save_log(&self) -> Result<u64, DriverError> {
        let status = self.engine.state(&self.name).await?.and_then(|state| state.status);
        if matches!(status, None | Some(ContainerStateStatusEnum::REMOVING)) {
            return Ok(0);
        }
        let earlier = self.earlier_log_bytes.load(Ordering::SeqCst);
        crate::docker::save::log(&self.engine, &self.name, &self.folder.join("log.txt"), earlier).await
    }

    /// Removes it, so that another one can take its name. Its log and its volume stay.
    pub(crate) async fn retire(&self) -> Result<(), DriverError> {
        self.archive_log().await?;
        self.engine.remove_container(&self.name).await
    }

    /// Saves its log for good, before another container takes its name.
    pub(crate) async fn archive_log(&self) -> Result<(), DriverError> {
        let saved = self.save_log().await?;
        self.earlier_log_bytes.fetch_add(saved, Ordering::SeqCst);
        Ok(())
    }
}

/// Waits until connections to an address are refused.
async fn connection_refused(address: SocketAddr) {
    loop {
        match timeout(DIAL_TIMEOUT, TcpStream::connect(address)).await {
            Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused => return,
            _ => sleep(POLL_INTERVAL).await,
        }
    }
}

/// Waits until a process is gone, if it is in this machine's process table.
async fn process_exit(pid: Option<i64>) {
    let Some(process) = pid.map(|pid| PathBuf::from(format!("/proc/{pid}"))).filter(|path| path.exists())
    else {
        return std::future::pending().await;
    };
    while process.exists() {
        sleep(POLL_INTERVAL).await;
    }
}
