//! What is saved of a container before it is removed: its log with the times of the lines, and its volumes.

use std::{fs, io::Write as _, path::Path, time::Duration};

use bollard::query_parameters::{DownloadFromContainerOptionsBuilder, LogsOptionsBuilder};
use futures_util::StreamExt as _;
use loadgen_cluster::{DriverError, error::at_path, mask::Mask, retention::Retention};

use crate::docker::{engine::Engine, error::failed};

/// Volumes are copied before the verdict is known, so passing runs pay for it too. These limits bound that cost.
const MAX_HELD_BYTES: usize = 512 << 20;
const HOLD_TIMEOUT: Duration = Duration::from_secs(10);
/// How many lines of a log are in memory at a time.
const LOG_BATCH: usize = 4096;

/// Saves the log of a container after the first `earlier` bytes of a file, with the times of its lines. Returns its size.
pub(crate) async fn log(engine: &Engine, name: &str, path: &Path, earlier: u64) -> Result<u64, DriverError> {
    let options = LogsOptionsBuilder::default().stdout(true).stderr(true).timestamps(true).build();
    let mut batches = engine.docker.logs(name, Some(options)).chunks(LOG_BATCH);
    let mut file = fs::File::options().create(true).append(true).open(path).map_err(at_path(path))?;
    file.set_len(earlier).map_err(at_path(path))?;
    let (mut saved, mask, mut held) = (0, Mask::of(path), Vec::new());
    while let Some(lines) = batches.next().await {
        let mut log = Vec::new();
        let mut sizes = Vec::new();
        for line in lines {
            let line = line.map_err(failed(format!("read the log of {name}")))?.into_bytes();
            let mut parts = line.splitn(2, |byte| *byte == b' ');
            let time = String::from_utf8_lossy(parts.next().unwrap_or_default()).into_owned();
            log.extend(mask.next(&mut held, parts.next().unwrap_or_default()));
            sizes.push((earlier + saved + log.len() as u64, time));
        }
        file.write_all(&log).map_err(at_path(path))?;
        crate::log_times::append(path, sizes).map_err(at_path(path))?;
        saved += log.len() as u64;
    }
    file.write_all(&held).map_err(at_path(path))?;
    Ok(saved + held.len() as u64)
}

/// Saves the volumes of a container in its folder until the verdict is known, unless that costs too much.
pub(crate) async fn hold_volumes(engine: &Engine, name: &str, folder: &Path, retention: &Retention) {
    if retention.holds(folder) {
        let data = folder.join("data");
        // First, so that it is also removed if the copy is interrupted.
        if fs::create_dir(&data).is_ok() {
            retention.release(data.clone(), None);
            let saving = tokio::time::timeout(HOLD_TIMEOUT, volumes(engine, name, &data, MAX_HELD_BYTES));
            // The report of a failed run says so if there is no data.
            let _ = match saving.await {
                Ok(Ok(())) => fs::remove_dir(&data),
                _ => fs::remove_dir_all(&data),
            };
        }
    }
}

/// Saves each writable volume of a container as an archive, such as `var-lib-etcd.tar`.
pub(crate) async fn volumes(
    engine: &Engine,
    name: &str,
    to: &Path,
    mut bytes_left: usize,
) -> Result<(), DriverError> {
    let what = || failed(format!("copy the volumes of {name}"));
    let container = engine.docker.inspect_container(name, None).await.map_err(what())?;
    let mounts = container.mounts.unwrap_or_default();
    for mount in mounts {
        let (Some(_), Some(true), Some(inside)) = (mount.name, mount.rw, mount.destination) else { continue };
        let path = to.join(format!("{}.tar", inside.trim_matches('/').replace('/', "-")));
        let mut file =
            fs::create_dir_all(to).and_then(|()| fs::File::create(&path)).map_err(at_path(&path))?;
        let from = DownloadFromContainerOptionsBuilder::default().path(&inside).build();
        let mut pieces = engine.docker.download_from_container(name, Some(from));
        while let Some(piece) = pieces.next().await {
            let piece = piece.map_err(what())?;
            let too_large = || DriverError::new(format!("the volumes of {name} are too large"));
            bytes_left = bytes_left.checked_sub(piece.len()).ok_or_else(too_large)?;
            file.write_all(&piece).map_err(at_path(&path))?;
        }
    }
    Ok(())
}
