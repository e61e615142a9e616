//! The pods and containers that a run defines itself. No I/O.

use std::path::Path;

use loadgen_cluster::spec::NodeSpec;
use serde_json::{Value, json};

use super::kubectl::PROGRAM;
use crate::docker::definition::{DATA, FILES, USER};

/// The label of a run's namespace.
pub(super) const RUN: &str = "veil.run";
/// The label of the pods that are defined here. Its value is `node`, `generator` or `relay`.
pub(super) const ROLE: &str = "veil.role";
/// The label of the pods of members. Its value is the name of their workload, or of their node.
pub(super) const WORKLOAD: &str = "veil.workload";
/// The container with Veil's executable, in any pod.
pub(super) const HELPER: &str = "veil-helper";

/// What a helper's container may do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Rights {
    None,
    /// Signal the pod's processes, and write its files.
    Root,
    /// The same, and filter its packets.
    Network,
}

/// Kubernetes would expand `$(NAME)`.
fn literal(text: &str) -> String {
    text.replace('$', "$$")
}

fn security(rights: Rights) -> Value {
    match rights {
        Rights::None => json!({
            "runAsUser": USER,
            "runAsNonRoot": true,
            "allowPrivilegeEscalation": false,
            "capabilities": { "drop": ["ALL"] },
            "seccompProfile": { "type": "RuntimeDefault" },
        }),
        Rights::Root => json!({ "runAsUser": 0, "runAsNonRoot": false }),
        Rights::Network => {
            json!({ "runAsUser": 0, "runAsNonRoot": false, "capabilities": { "add": ["NET_ADMIN", "NET_RAW"] } })
        }
    }
}

fn mounts(folders: &[&Path]) -> Value {
    folders
        .iter()
        .enumerate()
        .map(|(index, folder)| json!({ "name": format!("v{index}"), "mountPath": folder }))
        .collect()
}

/// A container that does nothing but wait for commands.
pub(super) fn helper(image: &str, rights: Rights) -> Value {
    json!({
        "name": HELPER,
        "image": image,
        "imagePullPolicy": "IfNotPresent",
        "command": [PROGRAM, "hold"],
        "securityContext": security(rights),
    })
}

/// A pod with only that container, and with empty volumes at these folders.
pub(super) fn pod(name: &str, role: &str, mut helper: Value, folders: &[&Path]) -> Value {
    helper["volumeMounts"] = mounts(folders);
    let volumes = (0..folders.len()).map(|index| json!({ "name": format!("v{index}"), "emptyDir": {} }));
    let spread = json!({
        "maxSkew": 1,
        "topologyKey": "kubernetes.io/hostname",
        "whenUnsatisfiable": "ScheduleAnyway",
        "labelSelector": { "matchLabels": { ROLE: role } },
    });
    json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": { "name": name, "labels": { ROLE: role, WORKLOAD: name } },
        "spec": {
            "containers": [helper],
            "volumes": Value::from_iter(volumes),
            "restartPolicy": "Never",
            "shareProcessNamespace": true,
            "automountServiceAccountToken": false,
            "enableServiceLinks": false,
            "terminationGracePeriodSeconds": 1,
            "topologySpreadConstraints": [spread],
        },
    })
}

/// The volumes of a node's pod.
pub(super) fn node_folders() -> [&'static Path; 2] {
    [DATA, FILES].map(Path::new)
}

/// One life of a node. It is an ephemeral container, since Kubernetes neither restarts one nor delays its start.
pub(super) fn node(name: &str, image: &str, is_veil: bool, spec: &NodeSpec) -> Value {
    // Veil's image has the program as its entry point.
    let words =
        spec.commands.first().map(|words| words.iter().skip(is_veil.into()).map(|word| literal(word)));
    json!({
        "name": name,
        "image": image,
        "imagePullPolicy": "IfNotPresent",
        "args": words.map(Value::from_iter),
        "env": Value::from_iter(spec.env.iter().map(|(name, value)| json!({ "name": name, "value": literal(value) }))),
        "volumeMounts": mounts(&node_folders()),
        "securityContext": is_veil.then(|| security(Rights::None)),
    })
}
