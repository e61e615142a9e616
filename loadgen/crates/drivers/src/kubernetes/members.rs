//! Keeps a member the same while Kubernetes replaces its pods: each new pod takes the place of one that has left, and gets its
//! log and its helpers.

use std::{
    collections::BTreeSet,
    fs::{self, File},
    io::{self, Write as _},
    path::{Path, PathBuf},
    sync::Arc,
};

use loadgen_cluster::{Crash, DriverError, error::at_path, evidence::Observation, log::last_lines};
use parking_lot::Mutex;
use tokio::{
    io::{AsyncBufReadExt as _, BufReader},
    task::JoinSet,
};
use veil_types::NodeId;

use super::{
    cluster::Shared,
    definition::{self, HELPER},
    error::KubernetesError,
    kubectl::spawn,
    pods::{Pod, PodMap},
};
use crate::{agent::Agent, json::text};

/// A node, or a replica of another workload.
pub(super) struct Slot {
    pub(super) id: NodeId,
    /// The name of its folder.
    pub(super) label: String,
    pub(super) workload: String,
    /// The name of all its pods, unless Kubernetes chooses those.
    fixed_name: Option<String>,
    log: Arc<Mutex<PathBuf>>,
    pub(super) state: Mutex<State>,
}

#[derive(Default)]
pub(super) struct State {
    /// Its pod as it was last seen.
    pub(super) pod: Option<Pod>,
    /// The helper in that pod, once all of its helpers run.
    pub(super) helper: Option<Agent>,
    /// The container of a node that the run has started itself, while that is to run.
    pub(super) container: Option<String>,
    /// How often the run has started it.
    pub(super) starts: u32,
    /// The UID of the last pod that a fault has deleted.
    pub(super) deleted: String,
    pub(super) effects: Vec<Observation>,
}

impl Slot {
    pub(super) fn new(
        id: NodeId,
        label: String,
        workload: String,
        fixed_name: Option<String>,
        nodes: &Path,
    ) -> Result<Self, DriverError> {
        let log = nodes.join(&label).join("log.txt");
        fs::create_dir_all(nodes.join(&label)).and_then(|()| File::create(&log)).map_err(at_path(&log))?;
        Ok(Self { id, label, workload, fixed_name, log: Arc::new(log.into()), state: Mutex::default() })
    }

    pub(super) fn pod(&self) -> Result<Pod, DriverError> {
        Ok(self.state.lock().pod.clone().ok_or_else(|| KubernetesError::NoPod(self.label.clone()))?)
    }

    pub(super) fn helper(&self) -> Result<Agent, DriverError> {
        Ok(self.state.lock().helper.clone().ok_or_else(|| KubernetesError::NoPod(self.label.clone()))?)
    }

    pub(super) fn log(&self) -> PathBuf {
        self.log.lock().clone()
    }

    /// How the container that is to run has ended, if it has.
    pub(super) fn exit(&self) -> Option<String> {
        let state = self.state.lock();
        let pod = state.pod.as_ref()?;
        let ended = match &state.container {
            Some(_) if pod.is_leaving() => return Some("its pod was deleted or evicted".to_owned()),
            Some(name) => &pod.container(name)["state"]["terminated"],
            None => return None,
        };
        ended.is_object().then(|| {
            format!(
                "it exited unexpectedly: {} with exit code {} {}",
                text(&ended["reason"]),
                ended["exitCode"],
                text(&ended["message"])
            )
        })
    }

    pub(super) fn crash(&self, how: &str) -> Crash {
        Crash::new(
            Some(self.id),
            &format!("{}: ", self.label),
            format!("{}\n{}", how.trim_end(), last_lines(&self.log(), 0, 10)),
        )
    }
}

/// Gives each slot its pod. A slot keeps a pod that is leaving until there is another.
fn assign(slots: &[Slot], pods: &PodMap) {
    let mut taken = BTreeSet::from_iter(
        slots.iter().filter_map(|slot| Some(slot.state.lock().pod.as_ref()?.uid().to_owned())),
    );
    for slot in slots {
        let state = &mut *slot.state.lock();
        let own = state.pod.as_ref().and_then(|pod| pods.get(pod.uid()));
        let fits = |pod: &&Pod| {
            pod.workload() == slot.workload
                && slot.fixed_name.as_ref().is_none_or(|name| name == pod.name())
                && !pod.is_leaving()
                && !taken.contains(pod.uid())
        };
        // In a rolling update, the old pod leaves for the new one that is ready.
        let next = || pods.values().filter(fits).max_by_key(|pod| pod.is_ready());
        let pod = own.filter(|pod| !pod.is_leaving()).or_else(next).or(own);
        if pod.map(Pod::uid) != state.pod.as_ref().map(Pod::uid) {
            state.helper = None;
        }
        taken.extend(pod.map(|pod| pod.uid().to_owned()));
        state.pod = pod.cloned();
    }
}

/// Follows the pods for as long as the cluster exists.
pub(super) async fn follow(shared: Arc<Shared>) {
    let (mut seen, mut begun, mut tasks) = (shared.pods.seen.clone(), BTreeSet::new(), JoinSet::new());
    loop {
        assign(&shared.slots, &seen.borrow_and_update());
        for (index, slot) in shared.slots.iter().enumerate() {
            if let Some(how) = slot.exit() {
                shared.note_crash(index, how);
            }
            let Ok(pod) = slot.pod() else { continue };
            for container in
                pod.containers().filter(|one| one["name"] != HELPER && one["state"]["waiting"].is_null())
            {
                let name = text(&container["name"]).to_owned();
                if begun.insert(format!("{} {name} {}", pod.uid(), container["restartCount"])) {
                    tasks.spawn(save_log(shared.clone(), pod.name().to_owned(), name, slot.log.clone()));
                    if let Some(ended) =
                        container["lastState"].get("terminated").filter(|_| shared.is_undisturbed())
                    {
                        shared.note_crash(
                            index,
                            format!("Kubernetes has restarted it after exit code {}", ended["exitCode"]),
                        );
                    }
                }
            }
            if shared.has_helpers
                && pod.address().is_some()
                && !pod.is_leaving()
                && begun.insert(pod.uid().to_owned())
            {
                let shared = shared.clone();
                tasks.spawn(async move {
                    // The pod may have left meanwhile. If not, whoever waits for the helper fails.
                    if let Err(error) = equip(&shared, &shared.slots[index], &pod).await {
                        shared.helper_errors.lock().insert(pod.uid().to_owned(), error.to_string());
                    }
                    Ok(())
                });
            }
        }
        while tasks.try_join_next().is_some() {}
        if seen.changed().await.is_err() {
            return;
        }
    }
}

/// Starts the helpers of a pod.
async fn equip(shared: &Shared, slot: &Slot, pod: &Pod) -> Result<(), DriverError> {
    let (Shared { kubectl, pods, links, .. }, name) = (shared, pod.name());
    if shared.workloads.is_some() {
        kubectl.add_container(name, definition::helper(&shared.options.image, shared.rights())).await?;
    }
    let has_started = |all: &PodMap| all.get(pod.uid()).is_none_or(|pod| pod.runs(HELPER)).then_some(());
    pods.until(&format!("the helper in {name}"), shared.ready_timeout, has_started).await?;
    let helper = Agent::new(name, kubectl.helper(name, HELPER, "pod")?);
    helper.call::<usize>(super::helper::Request::Count).await?;
    if let Some((links, address)) = links.as_ref().zip(pod.address()) {
        links.attach(slot.id, address, Agent::new(name, kubectl.helper(name, HELPER, "links")?)).await?;
    }
    let state = &mut *slot.state.lock();
    if state.pod.as_ref().is_some_and(|now| now.uid() == pod.uid()) {
        state.helper = Some(helper);
    }
    Ok(())
}

/// Appends the output of a container to a log, with the times of its lines, until the container ends.
async fn save_log(
    shared: Arc<Shared>,
    pod: String,
    container: String,
    log: Arc<Mutex<PathBuf>>,
) -> io::Result<()> {
    let mut command =
        shared.kubectl.command(&["logs", "--follow", "--timestamps", &pod, "--container", &container]);
    let mut child = spawn(command.kill_on_drop(true)).map_err(io::Error::other)?;
    let mut lines = BufReader::new(child.stdout.take().expect("it is piped")).split(b'\n');
    let mut file = File::options().append(true).open(&*log.lock())?;
    while let Some(line) = lines.next_segment().await? {
        let line = String::from_utf8_lossy(&line);
        let (time, text) = line.split_once(' ').unwrap_or((&line, ""));
        // Other containers write to the same log.
        let path = log.lock();
        file.write_all((shared.secrets.redact(text) + "\n").as_bytes())?;
        crate::log_times::append(&path, [(file.metadata()?.len(), time.to_owned())])?;
    }
    Ok(())
}
