//! The namespace of a run: it is created, closed to the outside, and deleted however the run ends.

use std::{
    io::Write as _,
    os::unix::process::CommandExt as _,
    process::{Child, Command, Stdio},
    time::Duration,
};

use futures_util::future::join_all;
use loadgen_cluster::DriverError;
use parking_lot::Mutex;
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::{definition::RUN, error::KubernetesError, kubectl::Kubectl};
use crate::agent::Agent;

/// Deletes the namespace when its input ends. Without a line, the run was killed, and its last requests may be under way.
const GUARD: &str = r#"read -r line || sleep 2
kubectl "$1" delete namespace "$2" --wait=false --ignore-not-found --request-timeout=30s >/dev/null"#;
/// What a run does in its namespace, apart from creating the objects of manifests.
const RIGHTS: [(&str, &str); 6] = [
    ("create", ""),
    ("watch", ""),
    ("delete", ""),
    ("create", "exec"),
    ("get", "log"),
    ("patch", "ephemeralcontainers"),
];
/// How long a network policy or a service account may take to take effect.
const SETTLING: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Dropping it deletes the namespace with all that is in it.
pub(super) struct Namespace(Mutex<Child>);

impl Namespace {
    pub(super) async fn create(kubectl: &Kubectl, run: &str) -> Result<Self, DriverError> {
        let name = &kubectl.namespace;
        loadgen_console::aside(format_args!(
            "using the Kubernetes context {}, and the new namespace {name}",
            kubectl.context
        ));
        check_rights(kubectl, &[("create", "namespaces", ""), ("delete", "namespaces", "")]).await?;
        let guard = Command::new("/bin/sh")
            .args(["-c", GUARD, "veil-namespace-guard", &kubectl.flags()[0], name])
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            // Signals for the run's group must not reach it.
            .process_group(0)
            .spawn();
        let this = Self(guard.map_err(DriverError::new)?.into());
        let metadata = json!({ "name": name, "labels": { RUN: "true" }, "annotations": { RUN: run } });
        kubectl
            .create(
                "a namespace",
                &[json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": metadata })],
            )
            .await?;
        check_rights(kubectl, &RIGHTS.map(|(verb, part)| (verb, "pods", part))).await?;
        // Pods are refused until a controller has created it.
        let deadline = Instant::now() + SETTLING;
        while kubectl.run("", &["get", "serviceaccount", "default"], &[]).await.is_err()
            && Instant::now() < deadline
        {
            sleep(POLL_INTERVAL).await;
        }
        Ok(this)
    }

    /// Returns when Kubernetes has begun to delete it.
    pub(super) fn delete(&self) {
        let mut guard = self.0.lock();
        // The guard reports its own failure.
        let _ = guard.stdin.take().map(|mut input| input.write_all(b"\n"));
        let _ = guard.wait();
    }
}

impl Drop for Namespace {
    fn drop(&mut self) {
        self.delete();
    }
}

/// Each right is a verb, a resource and its subresource.
async fn check_rights(kubectl: &Kubectl, rights: &[(&str, &str, &str)]) -> Result<(), DriverError> {
    let ask = async |(verb, resource, part): &(&str, &str, &str)| {
        let namespace = if *resource == "namespaces" { "" } else { &kubectl.namespace };
        let right =
            json!({ "namespace": namespace, "verb": verb, "resource": resource, "subresource": part });
        let words =
            ["create", "--raw=/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", "--filename=-"];
        let review = json!({ "spec": { "resourceAttributes": right } }).to_string();
        let answer = kubectl
            .json(&format!("reach the cluster of {}", kubectl.context), &words, review.as_bytes())
            .await?;
        let text = format!("{verb} {resource}/{part}").trim_end_matches('/').to_owned();
        Ok::<_, DriverError>((answer["status"]["allowed"] != true).then_some(text))
    };
    let missing: Vec<_> = join_all(rights.iter().map(ask)).await.into_iter().collect::<Result<_, _>>()?;
    match Vec::from_iter(missing.into_iter().flatten()).join(", ") {
        missing if missing.is_empty() => Ok(()),
        missing => Err(KubernetesError::Forbidden { context: kubectl.context.clone(), missing }.into()),
    }
}

/// Lets pods reach only one another and name servers. A cluster may accept that policy and ignore it, so the `witness` in a pod
/// has to lose its way to the API server.
pub(super) async fn close(kubectl: &Kubectl, witness: &Agent) -> Result<(), DriverError> {
    let reaches_outside = || witness.call::<bool>(super::helper::Request::ReachesApiServer);
    // Otherwise, the test below would prove nothing.
    if !reaches_outside().await? {
        return Err(KubernetesError::UntestedPolicy.into());
    }
    let dns = ["UDP", "TCP"].map(|protocol| json!({ "port": 53, "protocol": protocol }));
    let policy = json!({
        "apiVersion": "networking.k8s.io/v1",
        "kind": "NetworkPolicy",
        "metadata": { "name": "veil-confinement" },
        "spec": { "podSelector": {}, "policyTypes": ["Egress"], "egress": [{ "to": [{ "podSelector": {} }] }, { "ports": dns }] },
    });
    kubectl.create("a network policy", &[policy]).await?;
    let deadline = Instant::now() + SETTLING;
    while reaches_outside().await? {
        if Instant::now() > deadline {
            return Err(KubernetesError::OpenNetwork.into());
        }
        sleep(POLL_INTERVAL).await;
    }
    Ok(())
}
