//! The errors of the Kubernetes driver.

use std::{io, time::Duration};

use loadgen_cluster::DriverError;

#[derive(Debug, thiserror::Error)]
pub(super) enum KubernetesError {
    #[error("cannot run kubectl: {0}; install it, or use another --driver")]
    NoKubectl(#[source] io::Error),
    #[error("cannot {what}: {said}")]
    Refused { what: String, said: String },
    #[error(
        "the context {context} may not {missing}. A run needs to create and delete a namespace, and all rights in it; ask the \
         cluster's administrator, or choose another context with `kubectl config use-context`"
    )]
    Forbidden { context: String, missing: String },
    #[error(
        "this cluster does not enforce network policies, so your pods could reach anything, such as a production database. If \
         that is safe, set node.egress = true"
    )]
    OpenNetwork,
    #[error(
        "the pod {pod} cannot pull {image}. Push that image to a registry that the cluster can read, or load it into each node. \
         For Veil's own, set cluster.image, as docs/testing/kubernetes.md shows. Kubernetes says: {said}"
    )]
    NoImage { pod: String, image: String, said: String },
    #[error(
        "the pod {pod} cannot be scheduled: {said} Lower its requests, relax its constraints, or add nodes to the cluster"
    )]
    Unschedulable { pod: String, said: String },
    #[error("the pod {pod} cannot start: {said}")]
    NotStarted { pod: String, said: String },
    #[error("Kubernetes refuses to create a pod: {0}")]
    NotCreated(String),
    #[error("waited {limit:?} for {what}; if that needs longer, raise node.ready.timeout.{state}")]
    Late { what: String, limit: Duration, state: String },
    #[error(
        "cluster.image, {image}, has {theirs:?}, and not {ours:?}; build it from this executable, as docs/testing/kubernetes.md shows"
    )]
    OtherVersion { image: String, theirs: String, ours: String },
    #[error("node.manifests could change or reach something outside the run's namespace:\n  {}\nRemove that for the test", .0.join("\n  "))]
    Unconfined(Vec<String>),
    #[error("node.service: the manifests have no Service {name:?}; they have {known}")]
    NoService { name: String, known: String },
    #[error("node.service: {0} has to select the pods of exactly one Deployment or StatefulSet")]
    NoWorkload(String),
    #[error("node.ports: the Service {service} has no port {port}")]
    NoPort { service: String, port: u16 },
    #[error("{workload} has {replicas} replicas; set cluster.nodes to {replicas}")]
    Replicas { workload: String, replicas: u64 },
    #[error(
        "pods cannot reach the API server even without a network policy, so the run cannot test whether its own confines them. If it is safe that \
         your pods reach all that this cluster allows, set node.egress = true"
    )]
    UntestedPolicy,
    #[error("the Job {name} has failed: {said}")]
    Job { name: String, said: String },
    #[error(
        "a pod of the run cannot connect to the nodes at {0}; check the Service's ports, and the cluster's network policies"
    )]
    Unreachable(std::net::SocketAddr),
    #[error("the recordings of {0} cannot be fetched; its pod may have been evicted")]
    NoRecordings(String),
    #[error("{0} has no running pod")]
    NoPod(String),
    #[error("the Kubernetes driver cannot {0}")]
    Unable(&'static str),
}

impl From<KubernetesError> for DriverError {
    fn from(error: KubernetesError) -> Self {
        Self::new(error)
    }
}
