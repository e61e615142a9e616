//! Marks containers, volumes and networks with the run that owns them, and removes those of crashed runs.

use std::{
    collections::{HashMap, HashSet},
    fs,
    time::Duration,
};

use bollard::query_parameters::{
    ListContainersOptionsBuilder, ListImagesOptionsBuilder, ListNetworksOptionsBuilder,
    ListVolumesOptionsBuilder, RemoveImageOptions,
};
use futures_util::future::join_all;
use loadgen_cluster::DriverError;

use crate::docker::{
    engine::{Engine, filter},
    error::failed,
    freezer::Freezer,
};

/// The label of everything that a run creates. Its value is the name of the run.
pub(crate) const RUN: &str = "veil.run";
/// The label that identifies the process that created it: host, boot, process id, and start time of the process.
pub(crate) const OWNER: &str = "veil.owner";
/// The label of a run's watchdog on another host.
pub(crate) const WATCHDOG: &str = "veil.watchdog";
/// The variable with the owner of all that a relocated command creates: the process on the user's machine.
pub(crate) const INHERITED: &str = "VEIL_OWNER";
/// The variable with the container of a relocated command, and the label with the same on all that the command creates.
pub(crate) const CONTAINER: &str = "VEIL_CONTAINER";
const COMMAND: &str = "veil.command";
/// How long a run waits for the removal of an earlier run's container. The engine goes on with it afterwards.
const SWEEP_TIMEOUT: Duration = Duration::from_secs(15);

/// The labels of everything that this process creates for a run.
pub(crate) fn labels(run: &str) -> HashMap<String, String> {
    let command = std::env::var(CONTAINER).ok().map(|name| (COMMAND, name));
    [(RUN, run.to_owned()), (OWNER, this())]
        .into_iter()
        .chain(command)
        .map(|(label, value)| (label.to_owned(), value))
        .collect()
}

/// The value of the label [`OWNER`] for this process.
pub(crate) fn this() -> String {
    let own = || Owner::this().map_or_else(|| std::process::id().to_string(), |owner| owner.to_string());
    std::env::var(INHERITED).unwrap_or_else(|_| own())
}

/// A process. Its start time distinguishes it from later ones with the same id.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Owner {
    host: String,
    boot: String,
    pid: u32,
    began: u64,
}

impl Owner {
    fn this() -> Option<Self> {
        let pid = std::process::id();
        Some(Self { host: host()?, boot: boot()?, pid, began: began(pid)? })
    }

    fn parse(text: &str) -> Option<Self> {
        let mut parts = text.split('/');
        let (host, boot) = (parts.next()?.to_owned(), parts.next()?.to_owned());
        let owner = Self { host, boot, pid: parts.next()?.parse().ok()?, began: parts.next()?.parse().ok()? };
        parts.next().is_none().then_some(owner)
    }

    /// Whether it has certainly ended. Nothing is known about processes of other hosts. A different boot id is either
    /// from an earlier boot of this machine, or from another machine with the same name. In the second case, the run
    /// may have a watchdog.
    fn is_gone(&self, is_watched: bool) -> bool {
        let (Some(host), Some(boot)) = (host(), boot()) else { return false };
        let is_over = if self.boot == boot { began(self.pid) != Some(self.began) } else { !is_watched };
        self.host == host && is_over
    }
}

impl std::fmt::Display for Owner {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}/{}/{}", self.host, self.boot, self.pid, self.began)
    }
}

fn host() -> Option<String> {
    read("/proc/sys/kernel/hostname")
}

fn boot() -> Option<String> {
    read("/proc/sys/kernel/random/boot_id")
}

fn read(path: &str) -> Option<String> {
    Some(fs::read_to_string(path).ok()?.trim().to_owned())
}

/// When a process began, in clock ticks since the boot: field 22 of its `stat` (proc(5)).
fn began(pid: u32) -> Option<u64> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // The third field follows the name of the command, which is in parentheses and may contain anything.
    let (_, rest) = stat.rsplit_once(')')?;
    rest.split_whitespace().nth(19)?.parse().ok()
}

/// Removes the containers, volumes and networks of runs whose process is gone. Returns their number. Failures are
/// logged.
pub(crate) async fn sweep(engine: &Engine) -> Result<usize, DriverError> {
    // It cannot tell which processes the user's machine has.
    if loadgen_cluster::relocation::is_relocated() {
        return Ok(0);
    }
    let (watched, ended) = tokio::try_join!(watched(engine), ended_commands(engine))?;
    let is_left = |labels: &HashMap<String, String>| {
        let owner = labels.get(OWNER).and_then(|text| Owner::parse(text));
        let is_watched = labels.get(RUN).is_some_and(|run| watched.contains(run));
        // The owner of a relocated command may have been in a container, whose processes nobody else sees.
        owner.is_some_and(|owner| owner.is_gone(is_watched))
            || labels.get(COMMAND).is_some_and(|name| ended.contains(name))
    };
    remove(engine, &engine.with_idle_timeout(SWEEP_TIMEOUT)?, is_left).await
}

/// Removes everything that a run has created, except the watchdog, which calls this.
pub(crate) async fn remove_run(engine: &Engine, run: &str) -> Result<usize, DriverError> {
    let is_left = |labels: &HashMap<String, String>| {
        labels.get(RUN).is_some_and(|name| name == run) && !labels.contains_key(WATCHDOG)
    };
    remove(engine, engine, is_left).await
}

/// Removes everything that this process owns.
pub(crate) async fn remove_own(engine: &Engine) -> Result<usize, DriverError> {
    let this = this();
    remove(engine, engine, |labels| labels.get(OWNER) == Some(&this)).await
}

/// The containers of relocated commands that have exited. Each is a run of its own name.
async fn ended_commands(engine: &Engine) -> Result<HashSet<String>, DriverError> {
    let filters =
        HashMap::from([("label", vec![RUN]), ("status", vec!["exited"]), ("name", vec!["veil-command-"])]);
    let ended = ListContainersOptionsBuilder::default().all(true).filters(&filters).build();
    let containers = engine.docker.list_containers(Some(ended)).await.map_err(failed("list containers"))?;
    Ok(containers.into_iter().filter_map(|container| container.labels?.remove(RUN)).collect())
}

/// The runs that have a watchdog on this engine.
pub(crate) async fn watched(engine: &Engine) -> Result<HashSet<String>, DriverError> {
    let ours = ListContainersOptionsBuilder::default().filters(&filter(WATCHDOG)).build();
    let containers = engine.docker.list_containers(Some(ours)).await.map_err(failed("list containers"))?;
    Ok(containers.into_iter().filter_map(|container| container.labels?.remove(RUN)).collect())
}

/// Removes what the runs with these labels have created, also through Compose. Returns the number of objects. Failures
/// are logged. `remover` is the same engine, with the timeout for removing a container.
async fn remove(
    engine: &Engine,
    remover: &Engine,
    is_left: impl Fn(&HashMap<String, String>) -> bool,
) -> Result<usize, DriverError> {
    let left = |labels: Option<&HashMap<String, String>>| labels.is_some_and(&is_left);
    let all = ListContainersOptionsBuilder::default().all(true).filters(&filter(RUN)).build();
    let containers = engine.docker.list_containers(Some(all)).await.map_err(failed("list containers"))?;
    let mut removing = Vec::new();
    for container in containers.iter().filter(|container| left(container.labels.as_ref())) {
        removing.push(thaw_and_remove(remover, container.id.as_deref().unwrap_or_default()));
    }
    let mut removed = join_all(removing).await;
    let ours = ListVolumesOptionsBuilder::default().filters(&filter(RUN)).build();
    let volumes = engine.docker.list_volumes(Some(ours)).await.map_err(failed("list volumes"))?;
    for volume in volumes.volumes.iter().flatten().filter(|volume| left(Some(&volume.labels))) {
        removed.push(engine.remove_volume(&volume.name).await);
    }
    let ours = ListNetworksOptionsBuilder::default().filters(&filter(RUN)).build();
    let networks = engine.docker.list_networks(Some(ours)).await.map_err(failed("list networks"))?;
    for network in networks.iter().filter(|network| left(network.labels.as_ref())) {
        removed.push(engine.remove_network(network.id.as_deref().unwrap_or_default()).await);
    }
    let built = ListImagesOptionsBuilder::default().filters(&filter(RUN)).build();
    let mut images = engine.docker.list_images(Some(built)).await.map_err(failed("list images"))?;
    images.retain(|image| left(Some(&image.labels)));
    // An image that the user has tagged, or committed from a container, has the labels too.
    let tags: Vec<_> =
        images.into_iter().flat_map(|image| image.repo_tags).filter(|tag| tag.starts_with("veil-")).collect();
    for tag in tags {
        let untagged = engine.docker.remove_image(&tag, None::<RemoveImageOptions>, None).await;
        removed.push(untagged.map(drop).map_err(failed(format!("remove the image {tag}"))));
    }
    // Another run may clean up at the same time, or a volume may be in use.
    for error in removed.iter().filter_map(|removed| removed.as_ref().err()) {
        tracing::warn!(%error, "cannot remove what an earlier run has left");
    }
    let swept = removed.iter().filter(|removed| removed.is_ok()).count();
    Ok(swept)
}

async fn thaw_and_remove(engine: &Engine, id: &str) -> Result<(), DriverError> {
    let thawed = Freezer::of(id).await.map_or(Ok(()), |freezer| freezer.release());
    engine.remove_container(id).await.map_err(|error| thawed.err().map_or(error, Into::into))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_owner_survives_its_text_form_and_is_told_from_a_later_one() {
        let this = Owner::this().unwrap();
        assert_eq!(Owner::parse(&this.to_string()), Some(this.clone()));
        for is_watched in [false, true] {
            assert!(!this.is_gone(is_watched));
            assert!(Owner { began: this.began + 1, ..this.clone() }.is_gone(is_watched));
            // With a watchdog, it may run on another machine with this name.
            let before = Owner { boot: "before".to_owned(), ..this.clone() };
            assert_eq!(before.is_gone(is_watched), !is_watched);
            assert!(!Owner { host: "another".to_owned(), began: 0, ..this.clone() }.is_gone(is_watched));
        }
        assert_eq!(Owner::parse("host/boot/12"), None);
        assert_eq!(Owner::parse("host/boot/12/34/56"), None);
    }
}
