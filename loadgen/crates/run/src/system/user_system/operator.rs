//! Runs the commands of a scenario's own faults and membership changes, where its clients run.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    fs::{self, File},
    io::{self, Read as _, Seek as _, SeekFrom},
    path::{Path, PathBuf},
    process::Stdio,
    sync::Arc,
    time::Duration,
};

use loadgen_client::Leaders;
use loadgen_cluster::{
    Cluster, DriverError, DriverFuture, Operator,
    error::{LocalError, at_path},
    evidence::Observation,
    launch::{Launch, Supervisor},
    log::Log,
    mask::Mask,
    operator::Action,
};
use loadgen_scenario::{UserSystem, node::ActionCommand};
use parking_lot::Mutex;
use tokio::{
    io::{AsyncBufReadExt as _, BufReader},
    time::{Instant, sleep, timeout},
};
use veil_types::NodeId;

use super::owed_heal::OwedHeal;

/// Prints the exit code of its arguments. A supervisor would wait for their background processes too.
const WRAPPER: [&str; 4] = ["/bin/sh", "-c", r#"(exec "$@") >&2; echo $?"#, "sh"];
/// How much of the end of a command's output is evidence, bytes. The log has all of it.
const MAX_OUTPUT: usize = 300;
const LEADER_POLL: Duration = Duration::from_millis(50);

/// The operator of the user's system. It only knows where the nodes are, not who has started them.
pub(super) struct CommandOperator {
    pub(super) system: UserSystem,
    /// The placeholders of each node.
    pub(super) nodes: Vec<serde_json::Value>,
    /// The network namespace of the clients, if the nodes are isolated.
    pub(super) namespace: Option<String>,
    pub(super) leaders: Option<Arc<Leaders>>,
    /// The executable that supervises the commands.
    pub(super) program: PathBuf,
    /// The folder for their output.
    pub(super) logs: PathBuf,
    pub(super) effects: Mutex<Vec<(Action, NodeId, Observation)>>,
    /// The supervisors of what commands have left running, with their logs.
    pub(super) background: Mutex<Vec<(Action, NodeId, Supervisor, Log)>>,
    /// The heals of the faults that are in effect, by fault and node.
    pub(super) owed: Mutex<BTreeMap<(&'static str, NodeId), OwedHeal>>,
}

impl CommandOperator {
    /// Fills in every command, so that a wrong placeholder is found before the load starts.
    pub(super) fn check(&self) -> Result<(), DriverError> {
        let leader = (self.leaders.is_some() || self.nodes.len() == 1).then_some(0);
        for command in self.system.actions() {
            // One may use the variables of a single node.
            let launches = (0..self.nodes.len()).map(|target| self.launch(command, target, leader));
            launches.reduce(Result::or).transpose()?;
        }
        Ok(())
    }

    fn launch(
        &self,
        command: &ActionCommand,
        target: usize,
        leader: Option<usize>,
    ) -> Result<Launch, DriverError> {
        let context = self.system.action_context(&self.nodes, target, leader);
        let launch = self.system.launch(&command.words, &[], &context).map_err(DriverError::new)?;
        Ok(Launch { namespace: self.namespace.clone(), ..launch })
    }

    /// Fills in a command. If it names the leader, this waits for one.
    async fn prepare(&self, command: &ActionCommand, target: usize) -> Result<Launch, DriverError> {
        let Some(leaders) = &self.leaders else {
            return self.launch(command, target, (self.nodes.len() == 1).then_some(0));
        };
        let began = Instant::now();
        // A node that is being replaced may still be the last known leader.
        let is_down = matches!(command.action, Action::Remove | Action::Add);
        loop {
            let leader = leaders.leader().filter(|leader| !(is_down && *leader == target));
            let launch = self.launch(command, target, leader);
            if launch.is_ok() || leader.is_some() {
                return launch;
            }
            let ActionCommand { action, table, timeout, .. } = command;
            if began.elapsed() >= *timeout {
                return Err(DriverError::new(format!(
                    "{table}.{} names the leader, and there was none for {timeout:?}; raise {table}.timeout, or use `others`",
                    action.key()
                )));
            }
            sleep(LEADER_POLL).await;
        }
    }

    fn command(&self, action: Action) -> Option<&ActionCommand> {
        self.system.actions().iter().find(|command| command.action == action)
    }

    /// Prepares the heal of a fault before it is injected.
    async fn owe_heal(&self, name: &'static str, node: NodeId, target: usize) -> Result<(), DriverError> {
        let Some(command) = self.command(Action::Heal(name)) else { return Ok(()) };
        let heal = self.prepare(command, target).await?;
        if let Entry::Vacant(entry) = self.owed.lock().entry((name, node)) {
            let (subject, timeout_s) =
                (format!("the fault {name} at n{node}"), command.timeout.as_secs().max(1));
            entry.insert(
                OwedHeal::new(subject, &heal, timeout_s, &Mask::of(&self.logs)).map_err(DriverError::new)?,
            );
        }
        Ok(())
    }

    async fn run(&self, command: &ActionCommand, node: NodeId) -> Result<(), DriverError> {
        let ActionCommand { action, table, timeout: limit, .. } = command;
        let key = action.key();
        let target = self.nodes.iter().position(|own| own["id"] == node);
        let target = target.ok_or(LocalError::UnknownNode { node })?;
        let mut launch = self.prepare(command, target).await?;
        launch.commands[0].splice(..0, WRAPPER.map(str::to_owned));
        if let Action::Inject(name) = action {
            self.owe_heal(name, node, target).await?;
        }

        let path = self.logs.join(format!("{}-n{node}.txt", action.fault().unwrap_or("replace")));
        // A heal has to work even if the disk is full.
        let _ = fs::create_dir_all(&self.logs);
        let log = Log::lossy(&path, Mask::of(&path)).map_err(at_path(&path))?;
        let start = path.metadata().map_or(0, |file| file.len());
        let streams = [Stdio::null(), Stdio::piped(), log.stdio().map_err(at_path(&path))?];
        let mut supervisor = launch.spawn(&self.program, streams).map_err(at_path(&self.program))?;
        let ended = timeout(*limit, exit_code(&mut supervisor)).await;
        log.flush();
        let output = tail(&path, start).unwrap_or_default();

        let record = |observation| self.effects.lock().push((*action, node, observation));
        if let Ok(Some(code)) = ended {
            record(Observation::new(format!("{key}_exit_code"), code.into()));
        }
        if !output.is_empty() {
            record(Observation::text(format!("{key}_output"), &output));
        }
        let how = match ended {
            Ok(Some(0)) => {
                let mut background = self.background.lock();
                background.retain_mut(|(_, _, earlier, _)| matches!(earlier.0.try_wait(), Ok(None)));
                background.push((*action, node, supervisor, log));
                return Ok(());
            }
            Ok(Some(code)) => format!("exited with code {code}"),
            Ok(None) => "ended without an exit code".to_owned(),
            Err(_) => {
                record(Observation::text(format!("{key}_timed_out"), format!("{limit:?}")));
                format!("was killed after {limit:?} (raise {table}.timeout if it needs longer)")
            }
        };
        let colon = if output.is_empty() { "" } else { ": " };
        Err(DriverError::new(format!("{table}.{key} for n{node} {how}{colon}{output}")))
    }
}

impl Operator for CommandOperator {
    fn perform(&self, action: Action, node: NodeId) -> DriverFuture<'_> {
        Box::pin(async move {
            let Some(command) = self.command(action) else { return Ok(()) };
            let done = self.run(command, node).await;
            if let Action::Heal(name) = action {
                self.background
                    .lock()
                    .retain(|(earlier, at, ..)| (*earlier, *at) != (Action::Inject(name), node));
                if let Some(owed) = self.owed.lock().remove(&(name, node)) {
                    owed.end(done.is_ok());
                }
            }
            done
        })
    }

    fn can_replace(&self) -> bool {
        self.system.node.has_replacement()
    }

    fn rejoin<'a>(&'a self, cluster: &'a dyn Cluster, node: NodeId) -> DriverFuture<'a> {
        Box::pin(async move {
            self.perform(Action::Remove, node).await?;
            self.perform(Action::Add, node).await?;
            cluster.restart(node).await?;
            self.perform(Action::Join, node).await
        })
    }

    fn take_effects(&self, fault: &str, node: NodeId) -> Vec<Observation> {
        let mut effects = self.effects.lock();
        let own = effects
            .extract_if(.., |(action, at, _)| *at == node && action.fault().is_none_or(|name| name == fault));
        own.map(|(.., observation)| observation).collect()
    }
}

/// Waits for the line of [`WRAPPER`].
async fn exit_code(supervisor: &mut Supervisor) -> Option<u8> {
    BufReader::new(supervisor.0.stdout.take()?).lines().next_line().await.ok()??.parse().ok()
}

/// The end of what a log has after `start`, as one printable line.
fn tail(log: &Path, start: u64) -> io::Result<String> {
    const READ: u64 = 2 * MAX_OUTPUT as u64;
    let mut file = File::open(log)?;
    file.seek(SeekFrom::Start(start.max(file.metadata()?.len().saturating_sub(READ))))?;
    let mut bytes = Vec::new();
    file.take(READ).read_to_end(&mut bytes)?;
    let text = String::from_utf8_lossy(&bytes);
    let from = text.ceil_char_boundary(text.len().saturating_sub(MAX_OUTPUT));
    let text = text[from..].replace(veil_types::is_unprintable, " ");
    let words = (from > 0).then_some("…").into_iter().chain(text.split_whitespace());
    Ok(words.collect::<Vec<_>>().join(" "))
}
