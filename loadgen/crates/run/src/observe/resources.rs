//! Samples the open files and the disk use of nodes that run on this machine.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs, io,
    os::unix::fs::MetadataExt as _,
    path::PathBuf,
    sync::{Arc, Weak, mpsc},
    thread,
    time::{Duration, Instant},
};

use loadgen_cluster::Cluster;
use loadgen_record::resources::ResourceSample;
use parking_lot::Mutex;
use veil_types::NodeId;

/// After a measurement, the thread rests for this many times as long, so that many files do not disturb the run.
const REST: u32 = 20;
/// But a measurement that waited for the disk or the CPU costs no more samples than this.
const MAX_REST: Duration = Duration::from_secs(5);

/// What the samplers of all nodes have found.
#[derive(Debug, Default)]
pub(crate) struct Sampled {
    /// The samples that are not written yet.
    pub(crate) samples: Vec<ResourceSample>,
    /// The latest processes of each node.
    pub(crate) pids: BTreeMap<NodeId, Vec<u32>>,
}

/// Samples one node.
pub(super) struct Sampler {
    pub(super) cluster: Weak<dyn Cluster>,
    pub(super) node: NodeId,
    pub(super) measures_disk: bool,
    pub(super) sampled: Arc<Mutex<Sampled>>,
    pub(super) start: Instant,
}

impl Sampler {
    pub(super) async fn run(self, period: Duration) {
        let Self { cluster, node, measures_disk, sampled, start } = self;
        let (orders, ordered) = mpsc::sync_channel::<(Vec<u32>, Vec<PathBuf>)>(0);
        let sink = sampled.clone();
        // A thread of its own, for which nobody waits: the node's disk may hang.
        let measure = move || {
            for (pids, folders) in ordered {
                let began = Instant::now();
                let (open_files, regular_files) = open_files(&pids).unzip();
                let at_s = began.duration_since(start).as_secs_f64();
                let sample = ResourceSample {
                    at_s,
                    node,
                    pid: pids[0],
                    open_files,
                    regular_files,
                    disk_bytes: disk_bytes(folders),
                };
                sink.lock().samples.push(sample);
                thread::sleep(MAX_REST.min(REST * began.elapsed()));
            }
        };
        if let Err(error) = thread::Builder::new().name(format!("resources-n{node}")).spawn(measure) {
            tracing::warn!(%error, "open files and disk use are not measured");
            return;
        }
        // The first second opens the clients' connections.
        let mut ticks = tokio::time::interval_at((start + period).into(), period);
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Skip);
        let mut folders = Vec::new();
        loop {
            ticks.tick().await;
            let Some(cluster) = cluster.upgrade() else { return };
            let pids: Vec<u32> = cluster
                .pids(node)
                .await
                .iter()
                .map(|pid| pid.as_raw_nonzero().get().unsigned_abs())
                .collect();
            let before = sampled.lock().pids.insert(node, pids.clone()).unwrap_or_default();
            if pids.is_empty() {
                continue;
            }
            if measures_disk && before.first() != pids.first() {
                folders = cluster.data_folders(node).await;
            }
            // There is no sample while the thread is busy.
            let _ = orders.try_send((pids, folders.clone()));
        }
    }
}

/// The file descriptors of these processes, and the different regular files among them.
fn open_files(pids: &[u32]) -> Option<(u64, u64)> {
    let mut descriptors = 0;
    let mut files = BTreeSet::new();
    for pid in pids {
        // It may have exited since.
        for entry in fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().map_while(Result::ok) {
            descriptors += 1;
            // Only the name is read, which never waits for the file system.
            let target = fs::read_link(entry.path()).unwrap_or_else(|_| entry.path());
            if target.is_absolute()
                && !target.starts_with("/dev")
                && !target.to_string_lossy().ends_with(" (deleted)")
            {
                files.insert((pid, target));
            }
        }
    }
    (descriptors > 0).then_some((descriptors, files.len() as u64))
}

/// The space that the files in these folders take, as `du` counts it; `None` if they cannot be read.
fn disk_bytes(mut folders: Vec<PathBuf>) -> Option<u64> {
    folders.iter().find(|folder| folder.is_dir())?;
    let mut counted = BTreeSet::new();
    let mut bytes = 0;
    while let Some(folder) = folders.pop() {
        let entries = match fs::read_dir(folder) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            entries => entries.ok()?,
        };
        for entry in entries.map_while(Result::ok) {
            let Ok(file) = entry.metadata() else { continue };
            if file.is_dir() {
                folders.push(entry.path());
            } else if file.nlink() < 2 || counted.insert((file.dev(), file.ino())) {
                bytes += 512 * file.blocks();
            }
        }
    }
    Some(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn disk_use_counts_neither_holes_nor_links() {
        let folder = tempfile::tempdir().unwrap();
        let at = |name: &str| folder.path().join(name);
        fs::create_dir(at("wal")).unwrap();
        fs::write(at("wal/1"), vec![1; 1 << 20]).unwrap();
        fs::hard_link(at("wal/1"), at("checkpoint")).unwrap();
        std::os::unix::fs::symlink(at("wal"), at("current")).unwrap();
        fs::File::create(at("sparse")).unwrap().set_len(1 << 30).unwrap();
        let bytes = disk_bytes(vec![at("")]).unwrap();
        assert!((1..2 << 20).contains(&bytes), "{bytes}");
        assert_eq!(disk_bytes(vec![at("missing")]), None);
    }
}
