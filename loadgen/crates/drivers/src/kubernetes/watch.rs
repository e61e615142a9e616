//! Follows the pods of members, and gives each new pod its log and its helpers.

use std::{
    collections::BTreeSet,
    fs::File,
    io::{self, Write as _},
    path::PathBuf,
    sync::Arc,
};

use loadgen_cluster::DriverError;
use parking_lot::Mutex;
use tokio::{
    io::{AsyncBufReadExt as _, BufReader},
    task::JoinSet,
};

use super::{
    definition::{self, HELPER},
    kubectl::spawn,
    members::{Slot, assign},
    pods::{Pod, PodMap},
    shared::Shared,
};
use crate::{agent::Agent, json::text};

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
