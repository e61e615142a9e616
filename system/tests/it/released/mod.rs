//! What each release has stored opens whole. `.ci/make_fixtures.py` makes an archive with the executable of a release:
//!
//! | path | content |
//! | --- | --- |
//! | `one`, `one-with-snapshot` | a cluster of one node that was killed, and its `dump.json` |
//! | `three` | the same with three nodes. It has loaded the dump of `one`. Node 2 has no snapshot, and node 3 lacks the end |
//! | `home-of-one`, `home` | the keys and sessions of the users of these clusters |
//! | `lake.png`, `lake.sealed.png` | a photo of anna. ben had 5 views, and has 4, 3 and 2 left in these three clusters |
//! | `hidden.png` | the same photo under a passphrase |
//! | `time_ms` | when the archive was made. Nodes run at that time here, so nothing expires |
//!
//! After the first release, `home` also has a library with a watched folder, rules, a queued grant and a pending view, and
//! there are a home that has `joined`, an `invitation`, and a partial download `fetched.png.part`. `veil-peer` has the tests
//! for its private formats.
//!
//! After the second release, there is also:
//!
//! | path | content |
//! | --- | --- |
//! | `albums`, `home-of-albums` | a cluster of three nodes, and its users. carl is anna's keeper, and holds her photos |
//! | `albums/PHOTO.sealed.png` | anna's album `Été` of `lake.png`, `party.png` and `dot.webp`. ben has used one of 3 views of each, the party is revoked, and he asks for 5 views of the album |
//! | `albums/backup.tar` | a backup of all that, with the directory of `albums/dump.json` |
//! | `albums/backup-before-webp.tar` | an earlier one, with that of `albums/dump-before-webp.json` |
//! | `paired` | the home of anna's second device, which has fetched her photos |
//!
//! After the third release, there is also:
//!
//! | path | content |
//! | --- | --- |
//! | `devices`, `home-of-devices` | a cluster of three nodes with its `backup.tar`, and anna's first device |
//! | `kept`, `lost` | two paired devices. She has locked out the second, and the first has not fetched the new key yet |
//! | `devices/cancelled-code`, `devices/recovery-code` | her recovery codes from before and after the lock-out |
//!
//! Since 0.1.4, carl has agreed on his page to keep anna's photos, and his library lists them in `.veil/kept`.
//!
//! Since 0.1.5, there is the cluster `trash`, with `home-of-trash`: anna has deleted the photo `trash/deleted.id`, which is in
//! the trash of her keeper carl.

mod albums;
mod devices;
mod first_release;
mod lock_out;
mod nodes;
mod power_cuts;
mod versions;

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    process::Command,
    sync::Arc,
    time::{Duration, UNIX_EPOCH},
};

use tokio::time::{Instant, sleep};
use veil_client::Client;
use veil_directory::{Backup, DumpCursor};
use veil_env::{
    Entropy,
    disk::{Disk, Folder},
    network::Pipes,
    replace_system_clock, system_clock,
};
use veil_node::{Environment, Node, NodeConfig, NodeError, SharedKeys};
use veil_user::{Device, Home, LoggedIn, OnProgress, dump_directory};

const FIRST: &str = "fcad41b";
const SECOND: &str = "facbc0a";
const THIRD: &str = "23ee089";
const TIMEOUT: Duration = Duration::from_secs(120);

/// The names of all archives.
fn releases() -> Vec<String> {
    let names = fs::read_dir(test_support::stored::folder()).unwrap().map(|entry| entry.unwrap().file_name());
    let releases: Vec<_> =
        names.filter_map(|name| Some(name.to_str()?.strip_suffix(".tar.gz")?.to_owned())).collect();
    assert!(releases.len() >= 2, "{releases:?}");
    releases
}

/// Lets the simulated clock run on from a time, in milliseconds since the Unix epoch.
fn set_clock(now_ms: u64) {
    let began = Instant::now();
    replace_system_clock(Arc::new(move || now_ms + began.elapsed().as_millis() as u64));
}

/// An unpacked archive.
struct Release(tempfile::TempDir);

impl Release {
    fn unpack(name: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        test_support::stored::unpack(name, folder.path());
        Self(folder)
    }

    /// Unpacks an archive, and sets the simulated clock to its time.
    fn revive(name: &str) -> Self {
        let release = Self::unpack(name);
        set_clock(release.time_ms());
        release
    }

    fn at(&self, path: impl AsRef<Path>) -> PathBuf {
        self.0.path().join(path)
    }

    fn read(&self, path: impl AsRef<Path>) -> Vec<u8> {
        fs::read(self.at(path)).unwrap()
    }

    fn text(&self, path: &str) -> String {
        String::from_utf8(self.read(path)).unwrap()
    }

    fn time_ms(&self) -> u64 {
        self.text("time_ms").parse().unwrap()
    }

    /// Restores a backup as the cluster `restored`, which should have the directory of this dump.
    fn restore(&self, backup: &str, dump: &str) {
        let output = Command::new(env!("CARGO_BIN_EXE_veil"))
            .args(["cluster", "restore", backup, "restored", "--keep-views"])
            .env_clear()
            .current_dir(self.at(""))
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
        fs::copy(self.at(dump), self.at("restored/dump.json")).unwrap();
        // The command has run at today's time, and a cluster's clock does not go back.
        set_clock(UNIX_EPOCH.elapsed().unwrap().as_millis() as u64);
    }

    /// A cluster in which no node runs yet. The addresses in its files are names of pipes here.
    fn cluster(&self, name: &str) -> Cluster {
        let network = Pipes::default();
        let size = if name.starts_with("one") { 1 } else { 3 };
        let addresses = (1..=size).map(address).collect();
        let client = Client::new(Arc::new(network.clone()), addresses, 1).unwrap();
        let home = Home::new(self.at(match name {
            "three" => "home",
            "one" | "one-with-snapshot" => "home-of-one",
            _ => "home-of-albums",
        }));
        Cluster { folder: self.at(name), home, network, client, nodes: BTreeMap::new() }
    }
}

fn address(id: u64) -> String {
    format!("127.0.0.1:{}", 7100 + id)
}

struct Cluster {
    folder: PathBuf,
    home: Home,
    network: Pipes,
    client: Client,
    nodes: BTreeMap<u64, Node>,
}

impl Cluster {
    fn data(&self, id: u64) -> PathBuf {
        self.folder.join(format!("n{id}/data"))
    }

    async fn start(&mut self, ids: &[u64]) {
        for &id in ids {
            self.try_start(id).await.unwrap();
        }
    }

    async fn try_start(&mut self, id: u64) -> Result<(), NodeError> {
        self.start_on(id, Arc::new(Folder::create(self.data(id)).unwrap())).await
    }

    async fn start_on(&mut self, id: u64, disk: Arc<dyn Disk>) -> Result<(), NodeError> {
        let config = NodeConfig::load(&self.folder.join(format!("n{id}/node.toml"))).unwrap();
        let network = Arc::new(self.network.clone());
        let environment = Environment {
            cluster: network.clone(),
            clients: network.clone(),
            http: network,
            disk,
            clock: system_clock(),
            entropy: Arc::new(Entropy::from_seed(id)),
            keys: SharedKeys::new(config.cluster_keys().unwrap()),
            raft_runtime: tokio::runtime::Handle::current(),
        };
        self.nodes.insert(id, Node::start(config, environment).await?);
        Ok(())
    }

    async fn stop(&mut self) {
        for node in std::mem::take(&mut self.nodes).into_values() {
            node.stop().await;
        }
    }

    /// The cluster version is part of the directory, and rises by itself if all members run.
    async fn until_upgraded(&self) {
        let first = self.client.node(&self.client.nodes()[0]);
        while self.nodes.len() == self.client.nodes().len()
            && !first
                .versions(TIMEOUT)
                .await
                .is_ok_and(|it| it.cluster >= veil_directory::CLUSTER_VERSIONS.newest)
        {
            sleep(Duration::from_millis(20)).await;
        }
    }

    /// The hash of the directory, which is the same on all running nodes once they have applied all that is committed.
    async fn hash(&self) -> [u8; 32] {
        self.until_upgraded().await;
        let (committed, _) =
            self.client.operator().dump(DumpCursor::Settings).timeout(TIMEOUT).await.unwrap();
        let mut hashes = Vec::new();
        for id in self.nodes.keys() {
            let address = address(*id);
            hashes.push(loop {
                match self.client.node(&address).hash(TIMEOUT).await.unwrap() {
                    (applied, hash) if applied >= committed => break hash,
                    _ => sleep(Duration::from_millis(100)).await,
                }
            });
        }
        assert!(hashes.iter().all(|hash| *hash == hashes[0]), "the nodes have different directories");
        hashes[0]
    }

    /// The dump that the release has made.
    fn released_dump(&self) -> Backup {
        Backup::parse(&fs::read(self.folder.join("dump.json")).unwrap()).unwrap()
    }

    async fn assert_as_dumped(&self) {
        self.until_upgraded().await;
        let (mut now, released) = (Vec::new(), self.released_dump());
        dump_directory(&self.client, &mut now, TIMEOUT).await.unwrap();
        let now = Backup::parse(&now).unwrap();
        // Early releases left these out of their dumps, and a restore adds its own record.
        let (Backup { version, taken_ms, .. }, extensions) = (&released, released.extensions.clone());
        assert_eq!(Backup { version: *version, taken_ms: *taken_ms, extensions, ..now }, released);
    }

    fn device(&self) -> Device {
        let (home, client) = (self.home.clone(), self.client.clone());
        Device { home, client, timeout: TIMEOUT, on_progress: OnProgress::new(drop) }
    }

    /// A user in the session that the release has stored.
    async fn user(&self, name: &str) -> LoggedIn {
        self.device().logged_in(Some(name.parse().unwrap())).await.unwrap()
    }

    /// How many views of the lake a user has left.
    async fn views_left(&self, name: &str) -> u32 {
        let me = self.user(name).await;
        let list = me.client.whole_list(me.user.clone()).timeout(TIMEOUT).await.unwrap();
        list.iter().find(|line| line.title == "Lac d'été").unwrap().views_left.unwrap()
    }
}

/// All files under a folder, with the hashes of their content.
fn files(folder: &Path) -> BTreeMap<PathBuf, blake3::Hash> {
    let mut found = BTreeMap::new();
    for path in fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        match path.is_dir() {
            true => found.extend(files(&path)),
            false => drop(found.insert(path.clone(), blake3::hash(&fs::read(path).unwrap()))),
        }
    }
    found
}

fn edit(path: &Path, change: impl FnOnce(&mut Vec<u8>)) {
    let mut bytes = fs::read(path).unwrap_or_default();
    change(&mut bytes);
    fs::write(path, bytes).unwrap();
}
