//! Gives containers a folder of this machine for their assertions.

pub(crate) mod native;
mod patch;

use std::{
    fs::{self, Permissions},
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
};

use loadgen_cluster::{DriverError, error::at_path, relocation::is_relocated};

use crate::docker::engine::Engine;

async fn engine_folder(engine: &Engine) -> Option<PathBuf> {
    engine.docker.info().await.ok()?.docker_root_dir.map(PathBuf::from)
}

/// Whether this process has the engine's files. It has not if it is in one of the engine's containers, or on another machine.
pub(crate) async fn sees_engine_files(engine: &Engine) -> bool {
    engine_folder(engine).await.is_some_and(|folder| folder.try_exists().unwrap_or(true))
}

/// Whether the engine has this folder of a run.
pub(crate) async fn can_mount(engine: &Engine, folder: &Path) -> bool {
    // A snap has a private /tmp.
    let is_snap = engine_folder(engine).await.is_some_and(|own| own.starts_with("/var/snap"));
    is_relocated() || (sees_engine_files(engine).await && !(is_snap && folder.starts_with("/tmp")))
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
