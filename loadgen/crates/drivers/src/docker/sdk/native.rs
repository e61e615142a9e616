//! The SDKs prefer their native library to a file, and the placeholder in an image discards what it gets. Hiding it
//! would break the programs that are linked against it, so containers get a patched copy.

use std::{
    collections::HashMap,
    fs::{self, Permissions},
    io::Read as _,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
};

use bollard::{
    models::ContainerCreateBody,
    query_parameters::{
        ContainerArchiveInfoOptionsBuilder, CreateContainerOptions, DownloadFromContainerOptionsBuilder,
    },
};
use futures_util::TryStreamExt as _;
use loadgen_cluster::{DriverError, error::at_path, sdk};
use rustix::fs::{StatVfsMountFlags, statvfs};

use super::patch;
use crate::docker::{engine::Engine, error::failed};

/// Where the SDKs look for it.
pub(crate) const PATH: &str = "/usr/lib/libvoidstar.so";

/// The file in `root` to mount at [`PATH`], if the image has the library. `labels` are those of the run.
pub(crate) async fn replacement(
    engine: &Engine,
    image: &str,
    labels: &HashMap<String, String>,
    root: &Path,
) -> Result<Option<PathBuf>, DriverError> {
    // Each image is examined once. An empty file stands for no replacement.
    let path = root.join(format!("{}.so", blake3::hash(image.as_bytes())));
    if !path.exists() {
        let library =
            patched(engine, image, labels, root).await.map_err(|error| uncollected(image, error))?;
        fs::write(&path, library)
            .and_then(|()| fs::set_permissions(&path, Permissions::from_mode(0o755)))
            .map_err(at_path(&path))?;
    }
    Ok((path.metadata().map_err(at_path(&path))?.len() > 0).then_some(path))
}

/// Says why the library of an image or service cannot be replaced.
pub(crate) fn uncollected(owner: &str, why: impl std::fmt::Display) -> DriverError {
    DriverError::new(format!(
        "assertions that {owner} sends to {PATH} cannot be collected: {why}; to run without assertions, set \
         workload.assertions = false"
    ))
}

async fn patched(
    engine: &Engine,
    image: &str,
    labels: &HashMap<String, String>,
    root: &Path,
) -> Result<Vec<u8>, DriverError> {
    // It never starts.
    let body = ContainerCreateBody {
        image: Some(image.to_owned()),
        cmd: Some(vec!["none".to_owned()]),
        labels: Some(labels.clone()),
        network_disabled: Some(true),
        ..ContainerCreateBody::default()
    };
    let created = engine.docker.create_container(None::<CreateContainerOptions>, body).await;
    let container = created.map_err(failed("open the image"))?.id;
    let library = download(engine, &container).await;
    engine.remove_container(&container).await?;
    let Some(library) = library? else { return Ok(Vec::new()) };
    if statvfs(root).is_ok_and(|found| found.f_flag.contains(StatVfsMountFlags::NOEXEC)) {
        return Err(DriverError::new("the run directory is mounted with noexec; choose another --output"));
    }
    patch::redirect(&library, &format!("{}/sdk-native.jsonl", sdk::MOUNT))
        .ok_or_else(|| DriverError::new("it is not the usual library for x86-64; build the image without it"))
}

async fn download(engine: &Engine, container: &str) -> Result<Option<Vec<u8>>, DriverError> {
    let options = ContainerArchiveInfoOptionsBuilder::default().path(PATH).build();
    let Ok(found) = engine.docker.get_container_archive_info(container, Some(options)).await else {
        return Ok(None);
    };
    let path = if found.link_target.is_empty() { PATH } else { &found.link_target };
    let options = DownloadFromContainerOptionsBuilder::default().path(path).build();
    let pieces = engine.docker.download_from_container(container, Some(options)).try_collect::<Vec<_>>();
    let archive = pieces.await.map_err(failed("read it"))?.concat();
    let mut library = Vec::new();
    for entry in tar::Archive::new(&archive[..]).entries().map_err(DriverError::new)? {
        entry.and_then(|mut entry| entry.read_to_end(&mut library)).map_err(DriverError::new)?;
    }
    Ok(Some(library))
}
