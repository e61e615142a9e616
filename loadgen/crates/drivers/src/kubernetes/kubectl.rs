//! Runs `kubectl` for one namespace of one context.

use std::process::Stdio;

use loadgen_cluster::DriverError;
use serde_json::Value;
use tokio::{
    io::AsyncWriteExt as _,
    process::{Child, Command},
};

use super::error::KubernetesError;
use crate::{agent::Helper, docker::helper::arguments};

/// Where Veil's image has its executable.
pub(super) const PROGRAM: &str = "/veil";

#[derive(Debug, Clone)]
pub(super) struct Kubectl {
    /// It stays the same if the user switches to another during the run.
    pub(super) context: String,
    pub(super) namespace: String,
}

fn command() -> Command {
    let mut command = Command::new("kubectl");
    // After a Ctrl-C at the terminal, the run still needs it.
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null()).process_group(0);
    command
}

/// Returns the standard output. `what` completes "cannot".
async fn output(command: &mut Command, what: &str, input: &[u8]) -> Result<Vec<u8>, DriverError> {
    command.stdin(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
    let mut child = command.spawn().map_err(KubernetesError::NoKubectl)?;
    let mut stdin = child.stdin.take().expect("it is piped");
    // If it does not read its input, it says why.
    let (_, ended) = tokio::join!(async move { stdin.write_all(input).await }, child.wait_with_output());
    let ended = ended.map_err(KubernetesError::NoKubectl)?;
    if ended.status.success() {
        return Ok(ended.stdout);
    }
    let said = String::from_utf8_lossy(&ended.stderr);
    // Lines with a code, such as `E0109`, are its log.
    let said = said.lines().filter(|line| !line.get(1..5).is_some_and(|code| code.parse::<u16>().is_ok()));
    Err(KubernetesError::Refused { what: what.to_owned(), said: Vec::from_iter(said).join("\n") }.into())
}

/// Reads a file of manifests as Kubernetes does, without asking a cluster.
pub(super) async fn read_manifests(file: &std::path::Path) -> Result<Vec<Value>, DriverError> {
    let mut command = command();
    command.args(["patch", "--local", "--type=merge", "--patch={}", "--output=json", "--filename"]).arg(file);
    let printed = output(&mut command, "read node.manifests", &[]).await?;
    serde_json::Deserializer::from_slice(&printed)
        .into_iter()
        .collect::<Result<_, _>>()
        .map_err(DriverError::new)
}

impl Kubectl {
    pub(super) async fn of_current_context(namespace: String) -> Result<Self, DriverError> {
        let printed =
            output(command().args(["config", "current-context"]), "choose a Kubernetes cluster", &[]).await?;
        Ok(Self { context: String::from_utf8_lossy(&printed).trim().to_owned(), namespace })
    }

    pub(super) fn flags(&self) -> [String; 2] {
        [format!("--context={}", self.context), format!("--namespace={}", self.namespace)]
    }

    /// A command whose standard output is piped.
    pub(super) fn command(&self, words: &[&str]) -> Command {
        let mut command = command();
        command.args(self.flags()).args(words);
        command
    }

    /// Runs a short command. `what` completes "cannot".
    pub(super) async fn run(&self, what: &str, words: &[&str], input: &[u8]) -> Result<Vec<u8>, DriverError> {
        output(&mut self.command(&[&["--request-timeout=30s"], words].concat()), what, input).await
    }

    pub(super) async fn json(&self, what: &str, words: &[&str], input: &[u8]) -> Result<Value, DriverError> {
        serde_json::from_slice(&self.run(what, words, input).await?).map_err(DriverError::new)
    }

    pub(super) async fn create(&self, what: &str, objects: &[Value]) -> Result<(), DriverError> {
        let list = serde_json::json!({ "apiVersion": "v1", "kind": "List", "items": objects }).to_string();
        self.run(&format!("create {what}"), &["create", "--filename=-"], list.as_bytes()).await.map(drop)
    }

    /// Starts a further container in a running pod.
    pub(super) async fn add_container(&self, pod: &str, container: Value) -> Result<(), DriverError> {
        let patch = serde_json::json!({ "spec": { "ephemeralContainers": [container] } }).to_string();
        // Other users can see arguments, and the patch may have secrets.
        let words = ["patch", "pod", pod, "--subresource=ephemeralcontainers", "--patch-file=/dev/stdin"];
        self.run(&format!("add a container to {pod}"), &words, patch.as_bytes()).await.map(drop)
    }

    /// Runs Veil's executable in a container that has it. Both streams are piped.
    pub(super) fn exec(&self, pod: &str, container: &str, words: &[String]) -> Command {
        let mut command = self.command(&["exec", "--stdin", pod, "--container", container, "--", PROGRAM]);
        command.args(words).stdin(Stdio::piped());
        command
    }

    pub(super) fn helper(&self, pod: &str, container: &str, role: &str) -> Result<Helper, DriverError> {
        Ok(Helper::of(&mut spawn(&mut self.exec(pod, container, &arguments(role)))?))
    }
}

pub(super) fn spawn(command: &mut Command) -> Result<Child, DriverError> {
    Ok(command.spawn().map_err(KubernetesError::NoKubectl)?)
}
