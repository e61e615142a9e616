//! Copies files between this machine and containers, which may be on other hosts. A node gets its configuration and keys,
//! and a load generator's recordings are fetched.

use std::{
    fs::{self, File},
    io::{self, Read as _, Seek as _, Write as _},
    path::{Path, PathBuf},
};

use bollard::{
    body_full,
    errors::Error,
    query_parameters::{DownloadFromContainerOptionsBuilder, UploadToContainerOptionsBuilder},
};
use futures_util::StreamExt as _;
use loadgen_cluster::{DriverError, error::at_path, exec::FoundFile, spec::NodeSpec};

use crate::docker::{
    definition::{DATA, FILES, USER},
    engine::Engine,
    error::failed,
    storage,
};

/// The archive with the recordings of a load generator, until it is unpacked.
const FETCHED: &str = "fetched.tar";
/// How much of a volume is searched for a file, bytes.
const MAX_SEARCHED: u64 = 1 << 30;
const DATABASE_ENDINGS: [&str; 4] = [".db", ".db3", ".sqlite", ".sqlite3"];

/// Sends a node its files. Its container must exist, but not run.
pub(crate) async fn send(engine: &Engine, container: &str, spec: &NodeSpec) -> Result<(), DriverError> {
    upload(engine, container, FILES, pack(spec, Path::new(""))?).await
}

/// Lets any user of a container write to these folders.
pub(crate) async fn make_writable(
    engine: &Engine,
    container: &str,
    folders: &[&str],
) -> Result<(), DriverError> {
    let mut archive = tar::Builder::new(Vec::new());
    for folder in folders {
        let mut header = header(0, 0o777, 0);
        header.set_entry_type(tar::EntryType::Directory);
        archive
            .append_data(&mut header, folder.trim_start_matches('/'), io::empty())
            .map_err(DriverError::new)?;
    }
    upload(engine, container, "/", archive.into_inner().map_err(DriverError::new)?).await
}

pub(crate) async fn upload(
    engine: &Engine,
    container: &str,
    folder: &str,
    archive: Vec<u8>,
) -> Result<(), DriverError> {
    let into = UploadToContainerOptionsBuilder::default().path(folder).build();
    let sent = engine.docker.upload_to_container(container, Some(into), body_full(archive.into())).await;
    sent.map_err(failed(format!("send {container} its files")))
}

/// A tar archive of a node's files and secrets, in this folder.
pub(crate) fn pack(spec: &NodeSpec, folder: &Path) -> Result<Vec<u8>, DriverError> {
    let mut archive = tar::Builder::new(Vec::new());
    for (name, text) in &spec.files {
        archive
            .append_data(&mut header(text.len(), 0o644, 0), folder.join(name), text.as_bytes())
            .map_err(at_path(name.as_ref()))?;
    }
    for path in &spec.secrets {
        let bytes = fs::read(path).map_err(at_path(path))?;
        let name = path.file_name().unwrap_or_default();
        archive
            .append_data(&mut header(bytes.len(), 0o400, USER), folder.join(name), &*bytes)
            .map_err(at_path(path))?;
    }
    archive.into_inner().map_err(DriverError::new)
}

pub(crate) fn header(size: usize, mode: u32, owner: u32) -> tar::Header {
    let mut header = tar::Header::new_gnu();
    header.set_entry_type(tar::EntryType::Regular);
    header.set_size(size as u64);
    header.set_mode(mode);
    header.set_uid(owner.into());
    header.set_gid(owner.into());
    header
}

/// Copies the files that a container has in its volume into a folder of this machine.
pub(crate) async fn fetch(engine: &Engine, container: &str, to: &Path) -> Result<(), DriverError> {
    // The recordings may be larger than the memory of this machine.
    let path = to.join(FETCHED);
    let downloaded = download(engine, container, &path).await;
    let fetched = downloaded.and_then(|()| unpack(&path, to).map_err(at_path(&path)));
    // The archive is removed even after an error, because nobody looks for it later.
    fetched.and(fs::remove_file(&path).map_err(at_path(&path)))
}

async fn download(engine: &Engine, container: &str, path: &Path) -> Result<(), DriverError> {
    let from = DownloadFromContainerOptionsBuilder::default().path(DATA).build();
    let mut file = File::create(path).map_err(at_path(path))?;
    let mut pieces = engine.docker.download_from_container(container, Some(from));
    while let Some(piece) = pieces.next().await {
        let piece = piece.map_err(failed(format!("fetch the recordings of {container}")))?;
        file.write_all(&piece).map_err(at_path(path))?;
    }
    Ok(())
}

/// A tar archive of a file or folder of a container, cut off after about `most` bytes; `None` if there is none.
pub(crate) async fn archive(
    engine: &Engine,
    container: &str,
    path: &str,
    most: u64,
) -> Result<Option<File>, DriverError> {
    let from = DownloadFromContainerOptionsBuilder::default().path(path).build();
    let mut pieces = engine.docker.download_from_container(container, Some(from));
    let (mut archive, mut size) = (tempfile::tempfile().map_err(DriverError::new)?, 0);
    while let Some(piece) = pieces.next().await.filter(|_| size < most) {
        if let Err(Error::DockerResponseServerError { status_code: 404, .. }) = piece {
            return Ok(None);
        }
        let piece = piece.map_err(failed(format!("read {path} in {container}")))?;
        archive.write_all(&piece).map_err(DriverError::new)?;
        size += piece.len() as u64;
    }
    archive.rewind().map_err(DriverError::new)?;
    Ok(Some(archive))
}

/// Writes the only file of an archive.
pub(crate) fn extract(archive: File, to: &Path) -> io::Result<()> {
    let mut archive = tar::Archive::new(archive);
    match archive.entries()?.next().transpose()? {
        Some(mut entry) if entry.header().entry_type().is_file() => {
            io::copy(&mut entry, &mut File::create(to)?).map(drop)
        }
        _ => Err(io::Error::other("it is not a regular file")),
    }
}

/// The files that begin with `magic`: in the volumes of a container, and among the databases that it has changed outside of those.
pub(crate) async fn find(
    engine: &Engine,
    container: &str,
    magic: &[u8],
) -> Result<Vec<FoundFile>, DriverError> {
    let folders = storage::folders(engine, container).await?;
    let mut places = Vec::from_iter(folders.into_iter().map(|folder| (folder.target, folder.path)));
    let changes =
        engine.docker.container_changes(container).await.map_err(failed(format!("inspect {container}")))?;
    let changed = changes.into_iter().flatten().map(|change| change.path);
    let changed = changed.filter(|path| DATABASE_ENDINGS.iter().any(|ending| path.ends_with(ending)));
    places.extend(changed.map(|path| (path.clone(), format!("{container}{path}").into())));
    let mut found = Vec::new();
    for (place, identity) in places {
        let Some(archive) = archive(engine, container, &place, MAX_SEARCHED).await? else { continue };
        let mut archive = tar::Archive::new(archive);
        // One that was cut off ends with an error.
        for mut entry in archive.entries_with_seek().map_err(DriverError::new)?.map_while(Result::ok) {
            let mut start = vec![0; magic.len()];
            if entry.read_exact(&mut start).is_ok()
                && start == magic
                && let Ok(path) = entry.path()
            {
                let below =
                    |root: &Path| PathBuf::from_iter(root.components().chain(path.components().skip(1)));
                let path = below(Path::new(&place)).to_string_lossy().into_owned();
                found.push(FoundFile { path, identity: below(&identity) });
            }
        }
    }
    Ok(found)
}

/// Unpacks the files of an archive, without their folders.
pub(crate) fn unpack(archive: &Path, to: &Path) -> io::Result<()> {
    let mut archive = tar::Archive::new(File::open(archive)?);
    for entry in archive.entries()? {
        let mut entry = entry?;
        let name = entry.path()?.file_name().map(|name| to.join(name));
        if let (true, Some(path)) = (entry.header().entry_type().is_file(), name) {
            entry.unpack(path)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use loadgen_cluster::spec::Ready;

    use super::*;

    #[test]
    fn only_the_node_can_read_its_secrets() {
        let folder = tempfile::tempdir().unwrap();
        let key = folder.path().join("cluster.key");
        fs::write(&key, "secret").unwrap();
        let files = vec![("node.toml".to_owned(), "id = 1".to_owned())];
        let packed = pack(
            &NodeSpec { files, secrets: vec![key], ..NodeSpec::new(Vec::new(), Ready::Output) },
            Path::new(""),
        )
        .unwrap();
        let mut archive = tar::Archive::new(&packed[..]);
        let sent = archive.entries().unwrap().map(|entry| {
            let header = entry.unwrap().header().clone();
            format!(
                "{} {} {:o}",
                header.path().unwrap().display(),
                header.uid().unwrap(),
                header.mode().unwrap()
            )
        });
        assert_eq!(sent.collect::<Vec<_>>(), ["node.toml 0 644", "cluster.key 65532 400"]);
    }

    #[test]
    fn recordings_come_out_of_the_folder_that_they_were_in() {
        let folder = tempfile::tempdir().unwrap();
        let (volume, to) = (folder.path().join("volume"), folder.path().join("to"));
        fs::create_dir(&volume).unwrap();
        fs::create_dir(&to).unwrap();
        fs::write(volume.join("history.bin"), "records").unwrap();
        let path = folder.path().join("volume.tar");
        let mut archive = tar::Builder::new(File::create(&path).unwrap());
        archive.append_dir_all("data", &volume).unwrap();
        archive.finish().unwrap();
        drop(archive);

        unpack(&path, &to).unwrap();
        assert_eq!(fs::read_to_string(to.join("history.bin")).unwrap(), "records");
        assert!(!to.join("data").exists());
    }
}
