//! Fills, frees and copies a node's volume.

use std::path::Path;

use bollard::{
    body_full, body_stream,
    errors::Error,
    query_parameters::{
        ContainerArchiveInfoOptionsBuilder, DownloadFromContainerOptionsBuilder,
        UploadToContainerOptionsBuilder,
    },
};
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use loadgen_cluster::{DriverError, error::at_path};

use crate::docker::{
    definition::{DATA, holder},
    engine::Engine,
    error::failed,
};

/// The file that fills the volume.
const BALLAST: &str = "ballast";
/// Size of the pieces in which this file is sent, bytes. It consists of zeros.
const PIECE: u64 = 1 << 20;
/// The text in the engine's error if a volume is full.
const FULL: &str = "no space left on device";

/// Fills up a node's volume, which must have a limited size.
pub(crate) async fn fill(engine: &Engine, name: &str, size: Option<u64>) -> Result<(), DriverError> {
    let what = || format!("fill the volume {name}");
    let Some(size) = size else {
        let error = "its size is not limited".to_owned();
        return Err(failed(what())(Error::DockerStreamError { error }));
    };
    let zeros = Bytes::from(vec![0; PIECE as usize]);
    let pieces = (0..size.div_ceil(PIECE)).map(move |_| zeros.clone());
    let archive = stream::iter(std::iter::once(Bytes::from(header(size))).chain(pieces));
    let into = UploadToContainerOptionsBuilder::default().path(DATA).build();
    // The file must be smaller than the volume, because existing files take space too.
    match engine.docker.upload_to_container(&holder(name), Some(into), body_stream(archive)).await {
        Err(Error::DockerResponseServerError { message, .. }) if message.contains(FULL) => Ok(()),
        Err(error) => Err(failed(what())(error)),
        Ok(()) => Err(failed(what())(Error::DockerStreamError { error: "there is space left".to_owned() })),
    }
}

/// How many bytes it took to fill a volume.
pub(crate) async fn filled_bytes(engine: &Engine, name: &str) -> Option<f64> {
    let ballast = ContainerArchiveInfoOptionsBuilder::default().path(&format!("{DATA}/{BALLAST}")).build();
    Some(engine.docker.get_container_archive_info(&holder(name), Some(ballast)).await.ok()?.size as f64)
}

/// Frees the space again.
pub(crate) async fn free(engine: &Engine, name: &str) -> Result<(), DriverError> {
    let into = UploadToContainerOptionsBuilder::default().path(DATA).build();
    let empty = body_full(Bytes::from(header(0)));
    let freed = engine.docker.upload_to_container(&holder(name), Some(into), empty).await;
    freed.map_err(failed(format!("free the volume {name}")))
}

/// The beginning of a tar archive that holds the ballast.
fn header(size: u64) -> Vec<u8> {
    let mut header = tar::Header::new_gnu();
    header.set_size(size);
    header.set_mode(0o600);
    // The name is short, so it fits.
    let _ = header.set_path(BALLAST);
    header.set_cksum();
    header.as_bytes().to_vec()
}

/// Copies a node's data into a folder of this machine.
pub(crate) async fn copy(engine: &Engine, name: &str, to: &Path) -> Result<(), DriverError> {
    let from = DownloadFromContainerOptionsBuilder::default().path(DATA).build();
    let mut archive = Vec::new();
    let mut pieces = engine.docker.download_from_container(name, Some(from));
    while let Some(piece) = pieces.next().await {
        archive.extend_from_slice(&piece.map_err(failed(format!("copy the volume {name}")))?);
    }
    let unpacked = tar::Archive::new(&archive[..]).unpack(to);
    unpacked.map_err(at_path(to))
}
