//! Copies files between this machine and containers on other hosts, which cannot mount them. A node gets its
//! configuration and keys, and a load generator's recordings are fetched.

use std::{
    fs::{self, File},
    io::{self, Write as _},
    path::Path,
};

use bollard::{
    body_full,
    query_parameters::{DownloadFromContainerOptionsBuilder, UploadToContainerOptionsBuilder},
};
use futures_util::StreamExt as _;
use loadgen_cluster::{DriverError, error::at_path};
use veil_config::TlsFiles;

use crate::{
    container::{DATA, Spec, USER},
    engine::Engine,
    error::failed,
};

/// Where a node finds the cluster's key, beside its configuration.
pub(crate) const CLUSTER_KEY: &str = "/data/sent/cluster.key";
/// Where the node keeps its data.
pub(crate) const STORE: &str = "/data/store";
/// The folder in the volume that contains the sent files.
const FOLDER: &str = "sent";
/// The names of certificate, key and authority.
const TLS: [&str; 3] = ["node.pem", "node.key", "ca.pem"];
/// The archive with the recordings of a load generator, until it is unpacked.
const FETCHED: &str = "fetched.tar";

/// The TLS settings in the configuration of a node that is sent its files.
pub(crate) fn tls_files() -> TlsFiles {
    let [certificate, key, authority] = TLS.map(|name| Path::new(DATA).join(FOLDER).join(name));
    TlsFiles { certificate, key, authority }
}

/// Sends a node its files. Its container must exist, but not run.
pub(crate) async fn send(engine: &Engine, spec: &Spec) -> Result<(), DriverError> {
    let archive = pack(spec)?;
    let into = UploadToContainerOptionsBuilder::default().path(DATA).build();
    let sent = engine.docker.upload_to_container(&spec.name, Some(into), body_full(archive.into())).await;
    sent.map_err(failed(format!("send {} its configuration", spec.name)))
}

/// A tar archive of all files that the node needs. Only the node can read them.
fn pack(spec: &Spec) -> Result<Vec<u8>, DriverError> {
    let mut files =
        vec![("node.toml", spec.folder.join("node.toml")), ("cluster.key", spec.credentials.cluster_key())];
    if spec.credentials.speaks_tls() {
        files.extend(TLS.into_iter().zip(spec.credentials.files(spec.id)));
    }
    let header = |size: usize, mode| {
        let mut header = tar::Header::new_gnu();
        header.set_size(size as u64);
        header.set_mode(mode);
        header.set_uid(USER.into());
        header.set_gid(USER.into());
        header
    };
    let mut archive = tar::Builder::new(Vec::new());
    let mut folder = header(0, 0o700);
    folder.set_entry_type(tar::EntryType::Directory);
    archive.append_data(&mut folder, FOLDER, io::empty()).map_err(at_path(&spec.folder))?;
    for (name, path) in files {
        let bytes = fs::read(&path).map_err(at_path(&path))?;
        let mut header = header(bytes.len(), 0o400);
        let added = archive.append_data(&mut header, Path::new(FOLDER).join(name), &*bytes);
        added.map_err(at_path(&path))?;
    }
    archive.into_inner().map_err(at_path(&spec.folder))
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

/// Unpacks the files of an archive, without their folders.
fn unpack(archive: &Path, to: &Path) -> io::Result<()> {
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
    use std::{collections::HashMap, sync::Arc};

    use loadgen_cluster::NodeLimits;
    use loadgen_drivers::credentials::Credentials;

    use super::*;
    use crate::container::{Location, SENT_CONFIG};

    #[test]
    fn a_node_is_sent_what_its_configuration_names() {
        let folder = tempfile::tempdir().unwrap();
        let nodes = folder.path().join("nodes");
        let credentials = Arc::new(Credentials::create(&nodes, [1], true, false).unwrap());
        let spec = Spec {
            name: "veil-n1".to_owned(),
            image: "veil-node".to_owned(),
            node_image: Arc::default(),
            place: Location::There,
            folder: nodes.join("n1"),
            id: 1,
            credentials,
            limits: NodeLimits::default(),
            labels: HashMap::new(),
        };
        fs::create_dir_all(&spec.folder).unwrap();
        fs::write(spec.folder.join("node.toml"), "id = 1").unwrap();

        let packed = pack(&spec).unwrap();
        let mut archive = tar::Archive::new(&packed[..]);
        let sent = archive.entries().unwrap().map(|entry| {
            let entry = entry.unwrap();
            assert_eq!(entry.header().uid().unwrap(), u64::from(USER));
            let path = entry.path().unwrap().into_owned();
            Path::new(DATA).join(path)
        });
        let sent: Vec<_> = sent.collect();
        let TlsFiles { certificate, key, authority } = tls_files();
        for named in [SENT_CONFIG.into(), CLUSTER_KEY.into(), certificate, key, authority] {
            assert!(sent.contains(&named), "{} is not among {sent:?}", named.display());
        }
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
