//! Finds the folders of this machine behind a container's volumes, and puts faulty disks over them.
//!
//! The disks are mounted between the creation of a container and its start. By then, the engine has given each volume the
//! content and the owner that the image has there.

use std::path::PathBuf;

use crate::disks::{self, Disks};
use loadgen_cluster::{DriverError, sdk, spec::DriverOptions};
use rustix::mount::{UnmountFlags, unmount};
use veil_types::NodeId;

use crate::docker::{engine::Engine, error::failed};

/// A folder that a container can write to, and that outlasts its processes.
#[derive(Debug, Clone)]
pub(crate) struct Folder {
    /// Where the container sees it.
    pub(crate) target: String,
    /// Where this machine has it.
    pub(crate) path: PathBuf,
    /// The name of its volume, unless it is a bind mount or a volume that stands for one.
    pub(crate) volume: Option<String>,
    /// Whether it is a `tmpfs`, or belongs to a volume plugin.
    pub(crate) is_virtual: bool,
}

/// The writable volumes and bind mounts of a container, apart from single files and sockets.
pub(crate) async fn folders(engine: &Engine, container: &str) -> Result<Vec<Folder>, DriverError> {
    let found = engine.docker.inspect_container(container, None).await;
    let mounts = found.map_err(failed(format!("inspect {container}")))?.mounts.unwrap_or_default();
    let mut folders = Vec::new();
    for mount in mounts {
        if mount.rw != Some(true) || !matches!(mount.typ.as_deref(), Some("volume" | "bind")) {
            continue;
        }
        if mount.destination.as_deref() == Some(sdk::MOUNT) {
            continue;
        }
        let mut folder = Folder {
            target: mount.destination.unwrap_or_default(),
            path: mount.source.unwrap_or_default().into(),
            volume: None,
            is_virtual: false,
        };
        if let Some(name) = mount.name {
            let volume = engine
                .docker
                .inspect_volume(&name)
                .await
                .map_err(failed(format!("inspect the volume {name}")))?;
            let option = |key| volume.options.get(key).map_or("", String::as_str);
            if option("o").split(',').any(|flag| matches!(flag.trim(), "bind" | "rbind")) {
                folder.path = option("device").into();
            } else {
                folder.is_virtual = volume.driver != "local" || option("type") == "tmpfs";
                folder.path = volume.mountpoint.into();
                folder.volume = Some(name);
            }
        }
        if folder.path.is_dir() || !folder.path.exists() {
            folders.push(folder);
        }
    }
    // The engine lists them in any order, and a seed must have the same effect each time.
    folders.sort_by(|one, other| one.target.cmp(&other.target));
    Ok(folders)
}

/// The faulty disks of a run's nodes.
#[derive(Debug)]
pub(crate) struct Storage {
    pub(crate) disks: Disks,
    folders: Vec<(NodeId, PathBuf)>,
}

impl Storage {
    pub(crate) fn is_needed(options: &DriverOptions) -> bool {
        options.faulty_disks || !options.faulty_services.is_empty()
    }

    /// Refuses disk faults that cannot work, before anything is created.
    pub(crate) fn check(options: &DriverOptions) -> Result<(), DriverError> {
        if !Self::is_needed(options) {
            return Ok(());
        }
        if !options.hosts.is_empty() {
            return Err(DriverError::new(
                "disk faults mount a file system over the volumes of containers; run on the machine of the Docker engine",
            ));
        }
        disks::check(true)
    }

    pub(crate) async fn mount(
        options: &DriverOptions,
        folders: Vec<(NodeId, PathBuf)>,
    ) -> Result<Self, DriverError> {
        if let Some((_, path)) = folders.iter().find(|(_, path)| !path.is_dir()) {
            return Err(DriverError::new(format!(
                "disk faults need the volume at {}, which is not visible from here; run on the machine of the Docker \
                 engine, outside a container",
                path.display()
            )));
        }
        Ok(Self { disks: Disks::mount(options, folders.clone()).await?, folders })
    }

    /// Whether a member has a faulty disk.
    pub(crate) fn has(&self, member: NodeId) -> bool {
        self.folders.iter().any(|(id, _)| *id == member)
    }

    /// Lets the engine remove the volumes. Running containers keep their disks.
    pub(crate) fn detach(&self) {
        for (_, folder) in &self.folders {
            // If a mount stays, the removal of its volume reports that.
            let _ = unmount(folder, UnmountFlags::DETACH);
        }
    }
}
