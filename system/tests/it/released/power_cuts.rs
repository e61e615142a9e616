//! The power fails before each operation of a migration.

use std::{ffi::OsString, fs, io, path::Path, sync::Arc, time::Duration};

use parking_lot::Mutex;
use veil_env::{
    disk::{FileSystem, Folder, Lock, SegmentFile, ShortSegments, SimulatedFiles, StoredFile},
    executor,
};

use super::{Cluster, FIRST, Release, files, first_release::OldLog};

const DATA: &str = "/data";
/// What is not synced survives by chance, so each cut is drawn this often.
const DRAWS: usize = 3;

/// A simulated disk that records what a loss of power would leave of it before each change.
#[derive(Debug, Clone)]
struct Cutting {
    files: SimulatedFiles,
    left: Arc<Mutex<Vec<SimulatedFiles>>>,
}

impl Cutting {
    fn cut(&self) -> &SimulatedFiles {
        self.left.lock().extend((0..DRAWS).map(|_| self.files.lose_power(executor::now())));
        &self.files
    }

    fn file(&self, file: Arc<dyn StoredFile>) -> Arc<dyn StoredFile> {
        Arc::new(CuttingFile(self.clone(), file))
    }
}

impl FileSystem for Cutting {
    fn create_folder(&self, path: &Path) -> io::Result<()> {
        self.files.create_folder(path)
    }

    fn lock(&self, path: &Path) -> io::Result<Lock> {
        self.files.lock(path)
    }

    fn list(&self, folder: &Path) -> io::Result<Vec<OsString>> {
        self.files.list(folder)
    }

    fn open(&self, path: &Path) -> io::Result<Arc<dyn StoredFile>> {
        Ok(self.file(self.files.open(path)?))
    }

    fn create(&self, path: &Path) -> io::Result<Arc<dyn StoredFile>> {
        Ok(self.file(self.cut().create(path)?))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.cut().rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.cut().remove(path)
    }

    fn sync_folder(&self, path: &Path) -> io::Result<()> {
        self.cut().sync_folder(path)
    }
}

struct CuttingFile(Cutting, Arc<dyn StoredFile>);

impl CuttingFile {
    fn cut(&self) -> &dyn StoredFile {
        self.0.cut();
        &*self.1
    }
}

impl SegmentFile for CuttingFile {
    fn length(&self) -> io::Result<u64> {
        self.1.length()
    }

    fn read_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        self.1.read_at(bytes, offset)
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.cut().write_at(bytes, offset)
    }

    fn sync(&self) -> io::Result<()> {
        self.cut().sync()
    }
}

impl StoredFile for CuttingFile {
    fn reserve(&self, length: u64) -> io::Result<()> {
        self.cut().reserve(length)
    }

    fn sync_all(&self) -> io::Result<()> {
        self.cut().sync_all()
    }
}

/// A simulated disk with a copy of a data folder.
fn copy(data: &Path) -> SimulatedFiles {
    let disk = SimulatedFiles::new(1, Duration::ZERO);
    disk.create_folder(&Path::new(DATA).join("log")).unwrap();
    for path in files(data).into_keys() {
        let copy = Path::new(DATA).join(path.strip_prefix(data).unwrap());
        let file = disk.create(&copy).unwrap();
        file.write_at(&fs::read(path).unwrap(), 0).unwrap();
        file.sync_all().unwrap();
        copy.ancestors().skip(1).for_each(|folder| disk.sync_folder(folder).unwrap());
    }
    disk
}

/// Runs the node on a disk until it answers. Returns the hash of its directory.
async fn run(mut cluster: Cluster, disk: impl FileSystem + 'static) -> [u8; 32] {
    let folder = Folder::create_in(Arc::new(disk), DATA).unwrap().of(1).unwrap();
    // So that the new log needs several segments.
    let folder = folder.with_short_segments(ShortSegments::of(4 << 10));
    cluster.start_on(1, Arc::new(folder)).await.unwrap();
    let hash = cluster.hash().await;
    cluster.stop().await;
    hash
}

/// Cuts the power at each operation from the start of the node until it has answered and stopped. One cut that has left
/// both logs is followed by a second one at each operation.
async fn survives_every_cut(name: &str, commits: usize) {
    let release = Release::revive(FIRST);
    let data = release.cluster(name).data(1);
    OldLog::read(&data).forget_commits(commits).write(&data);
    let cut_everywhere = async |files| {
        let cutting = Cutting { files, left: Arc::default() };
        let hash = run(release.cluster(name), cutting.clone()).await;
        cutting.cut();
        (hash, std::mem::take(&mut *cutting.left.lock()))
    };
    let (expected, mut left) = cut_everywhere(copy(&data)).await;
    let segments = |disk: &SimulatedFiles| disk.list(&Path::new(DATA).join("log")).unwrap();
    let is_half_way = |disk: &&SimulatedFiles| segments(disk).iter().any(|name| name == "0000000005.log");
    let half_way = left.iter().find(is_half_way).unwrap().lose_power(executor::now());
    let (hash, again) = cut_everywhere(half_way).await;
    assert_eq!(hash, expected);
    left.extend(again.into_iter().step_by(DRAWS));
    for (number, disk) in left.into_iter().enumerate() {
        assert_eq!(run(release.cluster(name), disk.clone()).await, expected, "cut {number}");
        assert!(!segments(&disk).iter().any(|name| name == "0000000001.log"), "cut {number}");
    }
}

#[test_support::simulated]
async fn a_migration_with_a_long_tail_survives_every_cut() {
    survives_every_cut("one", 10).await;
}

#[test_support::simulated]
async fn a_migration_with_a_snapshot_survives_every_cut() {
    survives_every_cut("one-with-snapshot", usize::MAX).await;
}
