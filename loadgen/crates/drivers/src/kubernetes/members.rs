//! Keeps a member the same while Kubernetes replaces its pods: each new pod takes the place of one that has left.

use std::{
    collections::BTreeSet,
    fs::{self, File},
    path::{Path, PathBuf},
    sync::Arc,
};

use loadgen_cluster::{Crash, DriverError, error::at_path, evidence::Observation, log::last_lines};
use parking_lot::Mutex;
use veil_types::NodeId;

use super::{
    error::KubernetesError,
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
    pub(super) log: Arc<Mutex<PathBuf>>,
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
pub(super) fn assign(slots: &[Slot], pods: &PodMap) {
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
