//! What the tasks of a cluster share.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures_util::future::join_all;
use loadgen_cluster::{DriverError, spec::DriverOptions};
use parking_lot::Mutex;

use super::{
    PodOptions,
    definition::{HELPER, Rights},
    generators::Generator,
    kubectl::{Kubectl, PROGRAM},
    links::PodLinks,
    manifests::Workload,
    members::Slot,
    pods::Pods,
};
use crate::docker::helper::arguments;

pub(super) struct Shared {
    pub(super) kubectl: Kubectl,
    pub(super) driver: DriverOptions,
    pub(super) options: PodOptions,
    pub(super) pods: Pods,
    /// What logs must not show.
    pub(super) secrets: loadgen_cluster::mask::Mask,
    /// The nodes in their order, and then the other members.
    pub(super) slots: Vec<Slot>,
    /// Those of manifests, with that of the nodes first. Otherwise, the run starts the nodes' containers itself.
    pub(super) workloads: Option<Vec<Workload>>,
    /// Whether each member's pod has a helper.
    pub(super) has_helpers: bool,
    /// Why a pod has none, by its UID.
    pub(super) helper_errors: Mutex<BTreeMap<String, String>>,
    /// `None` if no fault acts on links.
    pub(super) links: Option<PodLinks>,
    pub(super) ready_timeout: Duration,
    pub(super) generators: Mutex<Vec<Arc<Generator>>>,
    /// Set from the end of the start to the first fault.
    pub(super) is_calm: AtomicBool,
    /// The index of the first member that has exited by itself, and how.
    pub(super) exit: OnceLock<(usize, String)>,
}

impl Shared {
    pub(super) fn rights(&self) -> Rights {
        if self.links.is_some() { Rights::Network } else { Rights::Root }
    }

    /// Whether nothing explains an exit. After a fault, it is the job of Kubernetes to restart what has failed.
    pub(super) fn is_undisturbed(&self) -> bool {
        self.is_calm.load(Ordering::SeqCst)
    }

    pub(super) fn note_crash(&self, index: usize, how: String) {
        self.exit.get_or_init(|| (index, how));
    }

    /// Unpacks an archive in one of the run's own pods.
    pub(super) async fn send(&self, pod: &str, archive: Vec<u8>) -> Result<(), DriverError> {
        let role = arguments("unpack");
        let words = ["exec", "--stdin", pod, "--container", HELPER, "--", PROGRAM]
            .into_iter()
            .chain(role.iter().map(String::as_str));
        self.kubectl.run(&format!("send {pod} its files"), &Vec::from_iter(words), &archive).await.map(drop)
    }

    pub(super) async fn pass_on_violations(&self) {
        let (generators, run) = (self.generators.lock().clone(), self.driver.folder.with_file_name(""));
        for result in
            join_all(generators.iter().map(|one| one.pass_on_violations(run.components().as_path()))).await
        {
            // The run reports a generator that has ended.
            _ = result.inspect_err(|error| tracing::info!(%error, "no wrong answers were fetched"));
        }
    }
}
