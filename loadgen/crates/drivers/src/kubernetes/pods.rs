//! Follows the pods of a namespace, and says why one does not start.

use std::{
    collections::BTreeMap,
    net::IpAddr,
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use loadgen_cluster::DriverError;
use serde_json::Value;
use tokio::{
    io::{AsyncBufReadExt as _, BufReader},
    sync::watch,
    time::{Instant, sleep, timeout},
};
use tokio_util::task::AbortOnDropHandle;

use super::{
    definition::{HELPER, ROLE, WORKLOAD},
    error::KubernetesError,
    kubectl::{Kubectl, spawn},
};
use crate::json::{items, text};

/// For how long a pod may wait for a place. Its volume may still be on its way.
const SCHEDULING: Duration = Duration::from_secs(10);
/// How often Kubernetes is asked whether it has refused a pod.
const EVENT_PERIOD: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A pod as the API server describes it.
#[derive(Debug, Clone)]
pub(super) struct Pod(Value);

/// By their UIDs.
pub(super) type PodMap = BTreeMap<String, Pod>;

impl Pod {
    pub(super) fn name(&self) -> &str {
        text(&self.0["metadata"]["name"])
    }

    pub(super) fn uid(&self) -> &str {
        text(&self.0["metadata"]["uid"])
    }

    pub(super) fn workload(&self) -> &str {
        text(&self.0["metadata"]["labels"][WORKLOAD])
    }

    pub(super) fn machine(&self) -> &str {
        text(&self.0["spec"]["nodeName"])
    }

    pub(super) fn address(&self) -> Option<IpAddr> {
        text(&self.0["status"]["podIP"]).parse().ok()
    }

    /// Whether it has ended, or is being deleted.
    pub(super) fn is_leaving(&self) -> bool {
        !self.0["metadata"]["deletionTimestamp"].is_null()
            || matches!(text(&self.0["status"]["phase"]), "Succeeded" | "Failed")
    }

    fn condition(&self, kind: &str) -> &Value {
        items(&self.0["status"]["conditions"]).iter().find(|one| one["type"] == kind).unwrap_or(&Value::Null)
    }

    pub(super) fn is_ready(&self) -> bool {
        self.condition("Ready")["status"] == "True" && !self.is_leaving()
    }

    /// Whether it is to end by itself.
    pub(super) fn is_job(&self) -> bool {
        self.0["metadata"]["ownerReferences"][0]["kind"] == "Job"
    }

    /// The status of each container.
    pub(super) fn containers(&self) -> impl Iterator<Item = &Value> {
        ["initContainerStatuses", "containerStatuses", "ephemeralContainerStatuses"]
            .into_iter()
            .flat_map(|key| items(&self.0["status"][key]))
    }

    pub(super) fn container(&self, name: &str) -> &Value {
        self.containers().find(|one| one["name"] == name).unwrap_or(&Value::Null)
    }

    pub(super) fn runs(&self, container: &str) -> bool {
        self.container(container)["state"]["running"].is_object()
    }

    /// What keeps it from ever starting.
    fn trouble(&self, is_patient: bool) -> Option<KubernetesError> {
        let (pod, scheduled) = (self.name().to_owned(), self.condition("PodScheduled"));
        if scheduled["reason"] == "Unschedulable" && !is_patient {
            return Some(KubernetesError::Unschedulable {
                pod,
                said: text(&scheduled["message"]).to_owned(),
            });
        }
        if self.0["metadata"]["labels"][ROLE].is_string() && self.0["status"]["phase"] == "Failed" {
            let ended = &self.container(HELPER)["state"]["terminated"];
            let said = format!(
                "{}{}; cluster.image has to be Veil's",
                text(&self.0["status"]["message"]),
                text(&ended["message"])
            );
            return Some(KubernetesError::NotStarted { pod, said });
        }
        self.containers().filter(|_| !self.is_leaving()).find_map(|one| {
            let (waiting, pod) = (&one["state"]["waiting"], pod.clone());
            let said = text(&waiting["message"]).to_owned();
            match text(&waiting["reason"]) {
                "ErrImagePull" | "ImagePullBackOff" | "ErrImageNeverPull" | "InvalidImageName" => {
                    Some(KubernetesError::NoImage { pod, image: text(&one["image"]).to_owned(), said })
                }
                "CreateContainerConfigError" if !is_patient => {
                    Some(KubernetesError::NotStarted { pod, said })
                }
                _ => None,
            }
        })
    }

    /// What is wrong with it, as a line of an error.
    fn state(&self) -> String {
        let waiting = self.containers().map(|one| &one["state"]["waiting"]).find(|state| state.is_object());
        let why = waiting.unwrap_or(self.condition("Ready"));
        format!("\n  {}: {} {}", self.name(), text(&why["reason"]), text(&why["message"]))
    }
}

pub(super) struct Pods {
    kubectl: Kubectl,
    pub(super) seen: watch::Receiver<PodMap>,
    /// Later, a controller may well be refused a pod for a while.
    pub(super) is_starting: AtomicBool,
    _watcher: AbortOnDropHandle<()>,
}

impl Pods {
    pub(super) fn follow(kubectl: &Kubectl) -> Self {
        let ((sender, seen), own) = (watch::channel(PodMap::new()), kubectl.clone());
        let watcher = tokio::spawn(async move {
            loop {
                // The server ends each watch after a while.
                if let Err(error) = watch_once(&own, &sender).await {
                    tracing::warn!(%error, "the pods are not followed");
                }
                sleep(POLL_INTERVAL).await;
            }
        });
        Self {
            kubectl: kubectl.clone(),
            seen,
            is_starting: true.into(),
            _watcher: AbortOnDropHandle::new(watcher),
        }
    }

    /// Waits until `find` has a result, unless a pod cannot start.
    pub(super) async fn until<T>(
        &self,
        what: &str,
        limit: Duration,
        find: impl Fn(&PodMap) -> Option<T>,
    ) -> Result<T, DriverError> {
        let (mut seen, began) = (self.seen.clone(), Instant::now());
        let (mut next_events, mut troubled) = (began + EVENT_PERIOD, BTreeMap::<String, Instant>::new());
        loop {
            {
                let pods = seen.borrow_and_update();
                if let Some(found) = find(&pods) {
                    return Ok(found);
                }
                troubled.retain(|uid, _| pods.get(uid).is_some_and(|pod| pod.trouble(false).is_some()));
                for pod in pods.values().filter(|pod| pod.trouble(false).is_some()) {
                    let since = troubled.entry(pod.uid().to_owned()).or_insert_with(Instant::now);
                    pod.trouble(since.elapsed() < SCHEDULING).map_or(Ok(()), Err)?;
                }
                if began.elapsed() > limit {
                    let state = pods.values().filter(|pod| !pod.is_ready()).map(Pod::state).collect();
                    return Err(KubernetesError::Late { what: what.to_owned(), limit, state }.into());
                }
            }
            if Instant::now() > next_events && self.is_starting.load(Ordering::SeqCst) {
                self.check_refusals().await?;
                next_events = Instant::now() + EVENT_PERIOD;
            }
            // `find` may depend on more than the pods.
            let _ = timeout(POLL_INTERVAL, seen.changed()).await;
        }
    }

    /// Fails if a pod cannot start.
    pub(super) fn check(&self) -> Result<(), KubernetesError> {
        self.seen.borrow().values().find_map(|pod| pod.trouble(true)).map_or(Ok(()), Err)
    }

    /// Waits until the helper of one of the run's own pods runs.
    pub(super) async fn until_running(&self, name: &str, limit: Duration) -> Result<Pod, DriverError> {
        let is_it = |pod: &&Pod| pod.name() == name && pod.runs(HELPER) && pod.address().is_some();
        self.until(&format!("the pod {name}"), limit, |pods| pods.values().find(is_it).cloned()).await
    }

    /// A pod that a quota or a policy refuses never appears. Only an event tells of it.
    async fn check_refusals(&self) -> Result<(), DriverError> {
        let words = ["get", "events", "--field-selector=reason=FailedCreate", "--output=json"];
        let events = self.kubectl.json("list events", &words, &[]).await.unwrap_or_default();
        // A single failure may be a race with the pod's service account.
        let repeated = items(&events["items"])
            .iter()
            .find(|event| event["count"].as_u64() > Some(3) || items(&events["items"]).len() > 3);
        repeated.map_or(Ok(()), |event| {
            Err(KubernetesError::NotCreated(text(&event["message"]).to_owned()).into())
        })
    }
}

async fn watch_once(kubectl: &Kubectl, pods: &watch::Sender<PodMap>) -> Result<(), DriverError> {
    let path = format!("--raw=/api/v1/namespaces/{}/pods", kubectl.namespace);
    let list = kubectl.json("list pods", &["get", &path], &[]).await?;
    pods.send_replace(
        items(&list["items"])
            .iter()
            .map(|pod| (text(&pod["metadata"]["uid"]).to_owned(), Pod(pod.clone())))
            .collect(),
    );
    let path = format!("{path}?watch=1&resourceVersion={}", text(&list["metadata"]["resourceVersion"]));
    let mut child = spawn(kubectl.command(&["get", &path]).kill_on_drop(true))?;
    let mut lines = BufReader::new(child.stdout.take().expect("it is piped")).lines();
    while let Some(line) = lines.next_line().await.map_err(DriverError::new)? {
        let mut event: Value = serde_json::from_str(&line).map_err(DriverError::new)?;
        let pod = Pod(event["object"].take());
        pods.send_modify(|pods| match text(&event["type"]) {
            "ADDED" | "MODIFIED" => _ = pods.insert(pod.uid().to_owned(), pod),
            _ => _ = pods.remove(pod.uid()),
        });
    }
    Ok(())
}
