//! Gives containers a folder of this machine for their assertions.

pub(crate) mod native;
mod patch;

use std::{
    fs::{self, Permissions},
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
};

use loadgen_cluster::{DriverError, error::at_path};

use crate::docker::engine::Engine;

/// Whether the engine has this machine's files. It does not if the run is itself in one of its containers.
pub(crate) async fn shares_files(engine: &Engine) -> bool {
    let root = engine.docker.info().await.ok().and_then(|info| info.docker_root_dir);
    // A snap has a private /tmp.
    root.is_some_and(|root| !root.starts_with("/var/snap/") && Path::new(&root).try_exists().unwrap_or(true))
}

/// Creates the folder of a container. Any user of the container can write to it, but no other user of this machine.
pub(crate) fn create(root: &Path, label: &str) -> Result<PathBuf, DriverError> {
    let folder = root.join(label);
    for (path, mode) in [(root, 0o700), (&folder, 0o777)] {
        fs::create_dir_all(path)
            .and_then(|()| fs::set_permissions(path, Permissions::from_mode(mode)))
            .map_err(at_path(path))?;
    }
    Ok(folder)
}
