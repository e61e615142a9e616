//! A volume for private copies of the user's data. The engine copies and removes them, because the files of containers
//! often belong to other users.

use std::{
    collections::VecDeque,
    fs, io,
    os::unix::fs::{FileTypeExt as _, MetadataExt as _},
    path::{Path, PathBuf},
    time::Duration,
};

use bollard::{
    body_full, body_try_stream,
    models::{ContainerCreateBody, HostConfig, Mount, VolumeCreateRequest},
    query_parameters::{DownloadFromContainerOptionsBuilder, UploadToContainerOptionsBuilder},
};
use futures_util::TryStreamExt as _;
use loadgen_cluster::{DriverError, error::at_path};

use super::plan::{Data, Plan, PlanError, Seed};
use crate::agent::Helper;
use crate::docker::{
    definition::{HOLDER_MEMORY, confined, create_container},
    engine::Engine,
    error::failed,
    helper::container_name,
    image,
    mount::{Access, bind, volume},
    owner,
};

/// Where the helper's container has the volume.
pub(super) const MOUNT: &str = "/store";
/// The size of a larger copy is printed first, bytes.
const LARGE: u64 = 100_000_000;
/// How many entries of a read-only folder are searched for sockets.
const MAX_SEARCHED: usize = 20_000;

pub(super) struct Store<'a> {
    engine: &'a Engine,
    run: &'a str,
    /// The name of the volume.
    name: String,
    /// Where the engine keeps the volume.
    pub(super) path: PathBuf,
}

impl<'a> Store<'a> {
    pub(super) async fn create(engine: &'a Engine, project: &str, run: &'a str) -> Result<Self, DriverError> {
        let name = format!("{project}-copies");
        let request = VolumeCreateRequest {
            name: Some(name.clone()),
            labels: Some(owner::labels(run)),
            ..Default::default()
        };
        let created =
            engine.docker.create_volume(request).await.map_err(failed(format!("make the volume {name}")))?;
        Ok(Self { engine, run, name, path: created.mountpoint.into() })
    }

    /// Stores each seed under its index, unless they do not fit. `program` is this executable.
    pub(super) async fn fill(
        &self,
        plan: &Plan,
        program: &Path,
        timeout: Duration,
    ) -> Result<(), DriverError> {
        let seeds = &plan.seeds;
        if seeds.is_empty() && plan.read_volumes.is_empty() {
            return Ok(());
        }
        let container = self.measure(plan, program, timeout).await?;
        let docker = self.engine.docker.clone().with_timeout(timeout);
        let into = UploadToContainerOptionsBuilder::default().path(MOUNT).build();
        for (index, seed) in seeds.iter().enumerate() {
            let archive = match &seed.from {
                Data::Path(path) if !has_content(seed) => {
                    body_full(empty_folder(&index.to_string(), Some(path)).map_err(at_path(path))?.into())
                }
                _ => {
                    let from =
                        DownloadFromContainerOptionsBuilder::default().path(&format!("/{index}")).build();
                    body_try_stream(
                        docker
                            .download_from_container(&container.reader, Some(from))
                            .map_err(io::Error::other),
                    )
                }
            };
            let copied = docker.upload_to_container(&container.writer, Some(into.clone()), archive).await;
            copied.map_err(failed(format!(
                "copy {} (see node.external and node.compose_timeout)",
                seed.from
            )))?;
            for point in &seed.mount_points {
                let folder =
                    empty_folder(&format!("{index}/{}", point.display()), None).map_err(at_path(point))?;
                let added = docker.upload_to_container(
                    &container.writer,
                    Some(into.clone()),
                    body_full(folder.into()),
                );
                added.await.map_err(failed(format!("add a mount point to the copy of {}", seed.from)))?;
            }
        }
        Ok(())
    }

    /// Checks that the seeds fit, and that the volumes which are only read have no socket. Returns the containers through which the engine copies them.
    async fn measure(
        &self,
        Plan { seeds, read_volumes, .. }: &Plan,
        program: &Path,
        timeout: Duration,
    ) -> Result<Ends, DriverError> {
        let paths = Vec::from_iter((0..seeds.len()).map(|index| format!("/{index}")));
        let mut mounts = vec![volume(&self.name, MOUNT)];
        for (seed, at) in seeds.iter().zip(&paths).filter(|(seed, _)| has_content(seed)) {
            mounts.push(match &seed.from {
                Data::Volume(name) => self.external(name, at).await?,
                Data::Path(path) => bind(path, at, Access::Read)?,
            });
        }
        let searched = Vec::from_iter((0..read_volumes.len()).map(|index| format!("/read-{index}")));
        for (name, at) in read_volumes.keys().zip(&searched) {
            mounts.push(self.external(name, at).await?);
        }
        let image = image::ensure(self.engine, program).await?.id;
        let settings = HostConfig {
            mounts: Some(mounts),
            network_mode: Some("none".to_owned()),
            cap_add: Some(vec!["DAC_OVERRIDE".to_owned()]),
            ..confined(HOLDER_MEMORY)
        };
        let reader = container_name(self.run, "measure");
        let mut helper =
            Helper::container(self.engine, &image, self.run, ("measure", &reader), settings).await?;
        let measured =
            tokio::time::timeout(timeout, helper.ask::<(u64, Vec<u64>, Vec<bool>)>((paths, searched))).await;
        let (free, sizes, sockets) = measured.unwrap_or_else(|late| Err(late.into())).map_err(|error| {
            DriverError::new(format!(
                "cannot measure the project's data within node.compose_timeout: {error}"
            ))
        })?;
        if let Some(((name, service), _)) =
            read_volumes.iter().zip(sockets).find(|(_, has_socket)| *has_socket)
        {
            let openings = format!("{service} has the external volume {name}, with a socket");
            return Err(DriverError::new(PlanError::Unconfined {
                openings,
                services: vec![service.clone()],
            }));
        }
        if let Some(notice) = check_room(seeds, &sizes, free).map_err(DriverError::new)? {
            loadgen_console::aside(notice);
        }
        // The engine locks a container while it reads or writes its files, so one container cannot be both ends.
        let writer = container_name(self.run, "copy");
        let body = ContainerCreateBody {
            image: Some(image),
            labels: Some(owner::labels(self.run)),
            host_config: Some(HostConfig {
                mounts: Some(vec![volume(&self.name, MOUNT)]),
                ..HostConfig::default()
            }),
            ..ContainerCreateBody::default()
        };
        create_container(self.engine, &writer, body).await?;
        Ok(Ends { reader, writer })
    }

    /// A read-only mount of an external volume.
    async fn external(&self, name: &str, at: &str) -> Result<Mount, DriverError> {
        // Mounting would create it.
        self.engine
            .docker
            .inspect_volume(name)
            .await
            .map_err(failed(format!("find the external volume {name}")))?;
        Ok(Mount { read_only: Some(true), ..volume(name, at) })
    }
}

/// The names of the containers that mount the originals, and the store.
struct Ends {
    reader: String,
    writer: String,
}

/// Whether anything of the original is copied.
fn has_content(seed: &Seed) -> bool {
    match &seed.from {
        Data::Volume(_) => true,
        Data::Path(path) => !matches!(path.try_exists(), Ok(false)) && (!seed.is_empty || path.is_file()),
    }
}

/// What the user is told before a large copy. It is an error if the copy would leave the user's own containers less than a
/// tenth of the free space.
fn check_room(seeds: &[Seed], sizes: &[u64], free: u64) -> Result<Option<String>, String> {
    const REMEDY: &str =
        "a read-only mount needs no copy, and node.external = \"empty\" starts with empty folders";
    let gigabytes = |bytes: u64| format!("{:.1} GB", bytes as f64 / 1e9);
    let total: u64 = sizes.iter().sum();
    let Some((Seed { from, .. }, size)) = seeds.iter().zip(sizes).max_by_key(|(_, size)| **size) else {
        return Ok(None);
    };
    let data = match (gigabytes(total), gigabytes(*size)) {
        (total, largest) if total == largest => format!("{total} of {from}"),
        (total, largest) => format!("{total}, of which {from} has {largest}"),
    };
    match total > free - free / 10 {
        true => Err(format!(
            "a copy of {data} does not fit: Docker's disk has {} free; {REMEDY}",
            gigabytes(free)
        )),
        false => Ok((total >= LARGE).then(|| format!("copying {data}; {REMEDY}"))),
    }
}

/// Whether a path is a socket, or a folder with one near its top. A read-only socket still takes requests.
pub(super) fn has_socket(path: &Path) -> bool {
    if path.metadata().is_ok_and(|found| found.file_type().is_socket()) {
        return true;
    }
    let (mut folders, mut searched) = (VecDeque::from([path.to_owned()]), 0);
    while let Some(folder) = folders.pop_front().filter(|_| searched < MAX_SEARCHED) {
        for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
            searched += 1;
            match entry.file_type() {
                Ok(kind) if kind.is_socket() => return true,
                Ok(kind) if kind.is_dir() => folders.push_back(entry.path()),
                _ => {}
            }
        }
    }
    false
}

/// Whether a path belongs to the running system, so that a copy would be of no use.
pub(super) fn is_special(path: &Path) -> bool {
    ["/", "/dev", "/run", "/var/run"].iter().any(|root| path == Path::new(root))
        || ["/proc", "/sys"].iter().any(|root| path.starts_with(root))
        || path.metadata().is_ok_and(|found| !found.is_dir() && !found.is_file())
}

/// A path without symbolic links. Its last parts may be missing.
pub(super) fn resolve(path: &Path) -> PathBuf {
    path.canonicalize().unwrap_or_else(|_| match path.parent().zip(path.file_name()) {
        Some((parent, name)) => resolve(parent).join(name),
        None => path.to_owned(),
    })
}

/// An archive of an empty folder with the owner and mode of `like`. If that is missing, it is root's, as with Docker.
fn empty_folder(name: &str, like: Option<&Path>) -> io::Result<Vec<u8>> {
    let like = like.and_then(|like| like.metadata().ok());
    let mut header = tar::Header::new_gnu();
    header.set_entry_type(tar::EntryType::Directory);
    header.set_mode(like.as_ref().map_or(0o755, |like| like.mode() & 0o7777));
    header.set_uid(like.as_ref().map_or(0, |like| like.uid().into()));
    header.set_gid(like.as_ref().map_or(0, |like| like.gid().into()));
    header.set_size(0);
    let mut archive = tar::Builder::new(Vec::new());
    archive.append_data(&mut header, name, io::empty())?;
    archive.into_inner()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_copy_is_announced_and_one_that_does_not_fit_is_refused() {
        let seeds =
            [Data::Path("/uploads".into()), Data::Volume("db".to_owned())].map(|from| Seed::new(from, false));
        let check = |sizes: [u64; 2]| {
            check_room(&seeds, &sizes.map(|megabytes| megabytes * 1_000_000), 10_000_000_000)
        };
        assert_eq!(check([50, 40]), Ok(None));
        assert!(check([0, 2000]).unwrap().unwrap().starts_with("copying 2.0 GB of the volume db;"));
        assert!(
            check([5000, 4500])
                .unwrap_err()
                .starts_with("a copy of 9.5 GB, of which /uploads has 5.0 GB does not fit")
        );
    }

    #[test]
    fn a_socket_is_found_in_a_folder() {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("run")).unwrap();
        assert!(!has_socket(folder.path()));
        std::os::unix::net::UnixListener::bind(folder.path().join("run/.s.PGSQL.5432")).unwrap();
        assert!(has_socket(folder.path()) && has_socket(&folder.path().join("run/.s.PGSQL.5432")));
    }
}
