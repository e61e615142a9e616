//! Invariants 20, 21 and 23 for random sequences of users' actions: after each step, who can open what equals a small model, and
//! what the owner was told.
//!
//! `SEEDS=0..50 STEPS=100 cargo test -p veil --test it commands::model -- --include-ignored` runs it for longer.

mod healing;
mod router;

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    process::{Child, Command, Stdio},
};

use image::{Rgb, RgbImage};
use rand::{RngExt as _, SeedableRng as _, seq::IteratorRandom as _};
use rand_chacha::ChaCha8Rng;
use serde_json::Value;

use self::{healing::Peer, router::Router};
use super::scene::{Ended, VEIL};

const VIEWERS: [&str; 2] = ["ben", "carl"];
const GROUP: &str = "@family";
const ALBUMS: [&str; 2] = ["Trip", "Private"];
const FORMATS: [&str; 5] = ["webp", "jpg", "gif", "png", "tiff"];
/// The report after a restore names no more than this.
const MAX_PHOTOS: usize = 10;
const DESKTOP: &str = "desktop";
/// The user who invites the others.
const HOST: &str = "host";

type Name = &'static str;

/// Anna owns all photos, which have numbers.
#[derive(Debug, Clone, Copy)]
enum Action {
    Seal {
        album: Name,
        whom: Name,
    },
    SealAgain {
        photo: usize,
        whom: Name,
    },
    /// No views revoke.
    Grant {
        photo: usize,
        whom: Name,
        views: u32,
    },
    GrantAlbum {
        album: Name,
        whom: Name,
        views: u32,
    },
    Move {
        photo: usize,
        album: Name,
    },
    Request {
        photo: usize,
        viewer: Name,
    },
    View {
        photo: usize,
        viewer: Name,
    },
    JoinOrRemove {
        viewer: Name,
    },
    Delete {
        photo: usize,
    },
    PairOrLockOut,
    SwitchDevice,
    BackUp,
    Restore,
}

impl Action {
    fn random(rng: &mut ChaCha8Rng, model: &Model) -> Self {
        let viewer = VIEWERS[rng.random_range(0..2)];
        let whom = if rng.random_ratio(1, 3) { GROUP } else { viewer };
        let album = ALBUMS[rng.random_range(0..2)];
        let views = rng.random_range(0..3);
        let Some(&photo) = model.photos.keys().choose(rng) else { return Self::Seal { album, whom } };
        match rng.random_range(0..22) {
            0..2 => Self::Seal { album, whom },
            2..4 => Self::SealAgain { photo, whom },
            4..7 => Self::Grant { photo, whom, views },
            7..10 => Self::GrantAlbum { album, whom, views },
            10 => Self::Move { photo, album },
            11 => Self::Request { photo, viewer },
            12..14 => Self::View { photo, viewer },
            14..16 => Self::JoinOrRemove { viewer },
            16 => Self::Delete { photo },
            17 => Self::PairOrLockOut,
            18..20 => Self::SwitchDevice,
            20 => Self::BackUp,
            _ => Self::Restore,
        }
    }
}

#[derive(Debug, Clone)]
struct Photo {
    album: Name,
    views: BTreeMap<Name, u32>,
    /// Those whose last grant was a revocation.
    revoked: BTreeSet<Name>,
}

impl Photo {
    fn set(&mut self, whom: Name, views: u32) {
        self.views.insert(whom, views);
        match views {
            0 => self.revoked.insert(whom),
            _ => self.revoked.remove(whom),
        };
    }
}

#[derive(Debug, Clone, Default)]
struct Model {
    photos: BTreeMap<usize, Photo>,
    members: BTreeSet<Name>,
}

impl Model {
    /// Whose views a viewer would use.
    fn pays(&self, photo: usize, viewer: Name) -> Option<Name> {
        let views = &self.photos.get(&photo).filter(|photo| !photo.revoked.contains(viewer))?.views;
        let mut names = [viewer].into_iter().chain(self.members.contains(viewer).then_some(GROUP));
        names.find(|name| views.get(name).is_some_and(|left| *left > 0))
    }

    fn photo(&mut self, photo: usize) -> &mut Photo {
        self.photos.get_mut(&photo).unwrap()
    }
}

/// What a device must bring about again after a restore.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Promise {
    Exists(usize),
    Deleted(usize),
    Revoked(usize, Name),
    Removed(Name),
}

struct Trial {
    folder: tempfile::TempDir,
    /// The first client port.
    port: u16,
    nodes: Vec<Child>,
    router: Router,
    /// By their home folders.
    peers: BTreeMap<String, Peer>,
    model: Model,
    backup: Option<Model>,
    /// That of the copied data folders.
    copied: Option<Model>,
    /// The id of each photo that was ever sealed.
    ids: Vec<String>,
    /// Anna's home folders. She uses the first.
    devices: Vec<String>,
    locked_out: Vec<String>,
    /// A restore may then wait for a device that never catches up.
    has_lost_a_device: bool,
    /// Each with the device that has made it.
    promises: BTreeMap<Promise, String>,
}

fn file(photo: usize) -> String {
    format!("p{photo}.{}", FORMATS[photo % FORMATS.len()])
}

fn grant_option(whom: Name) -> String {
    whom.strip_prefix('@').map_or_else(|| format!("--for {whom}=2"), |group| format!("--for-group {group}=2"))
}

impl Trial {
    fn new() -> Self {
        let port = test_support::ports::reserve().parse().unwrap();
        let mut trial = Self {
            folder: tempfile::tempdir().unwrap(),
            port,
            router: Router::new(port),
            peers: BTreeMap::new(),
            nodes: Vec::new(),
            model: Model::default(),
            backup: None,
            copied: None,
            ids: Vec::new(),
            devices: vec![DESKTOP.to_owned()],
            locked_out: Vec::new(),
            has_lost_a_device: false,
            promises: BTreeMap::new(),
        };
        // Three nodes, because a single one raises its cluster version at once, which hides races in a restore.
        trial.done("", "cluster init cluster");
        for id in 1..=3 {
            let config = trial.folder.path().join(format!("cluster/n{id}/node.toml"));
            let text = fs::read_to_string(&config).unwrap();
            let (own, members) = text.split_once("[[member]]").unwrap();
            let members = members.replace("127.0.0.1:71", &format!("{}:71", trial.router.host));
            let mut text = format!("{own}[[member]]{members}");
            for offset in [0, 1, 2, 100, 101, 102] {
                text = text.replace(
                    &format!("127.0.0.1:{}", 7101 + offset),
                    &format!("127.0.0.1:{}", port + offset),
                );
            }
            fs::write(config, text).unwrap();
        }
        RgbImage::new(256, 128).save(trial.folder.path().join("cover.png")).unwrap();
        trial.start();
        trial.done(HOST, "register host --no-password");
        for (home, user) in [(DESKTOP, "anna"), ("ben", "ben"), ("carl", "carl")] {
            trial.join(home, user);
        }
        trial.anna("group create family");
        trial
    }

    fn command(&self, home: &str, line: &str) -> Command {
        let mut command = Command::new(VEIL);
        command.args(line.split(' ')).current_dir(&self.folder).env_clear().stdin(Stdio::null());
        if !home.is_empty() {
            command.args(["--home", home, "--json"]);
            if !line.contains("--timeout") {
                command.args(["--timeout", "60s"]);
            }
        }
        if home == HOST {
            command.env("VEIL_NODES", format!("127.0.0.1:{}", self.port)).env("VEIL_CA", "cluster/ca.pem");
        }
        command
    }

    fn run(&self, home: &str, line: &str) -> Ended {
        Ended::of(self.command(home, line).output().unwrap())
    }

    fn done(&self, home: &str, line: &str) -> Value {
        let ended = self.run(home, line);
        assert_eq!(ended.code, Some(0), "{home}: {line}: {ended:?}");
        serde_json::from_str(&ended.out).unwrap_or_default()
    }

    fn anna(&self, line: &str) -> Value {
        self.done(&self.devices[0], line)
    }

    /// Registers a user or logs them in, at the cluster's present address.
    fn join(&self, home: &str, user: &str) {
        self.done(HOST, "login host");
        let invited = self.done(HOST, "invite");
        self.done(
            home,
            &format!("join {} {user} --no-password --as home", invited["invitation"].as_str().unwrap()),
        );
    }

    fn start(&mut self) {
        for id in 1..=3 {
            let mut node = self.command("", &format!("node --config cluster/n{id}/node.toml"));
            self.nodes.push(node.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap());
        }
    }

    fn stop(&mut self) {
        for mut node in self.nodes.drain(..) {
            node.kill().unwrap();
            node.wait().unwrap();
        }
    }

    fn promise(&mut self, promise: Promise, holds: bool) {
        match holds {
            true => self.promises.insert(promise, self.devices[0].clone()),
            false => self.promises.remove(&promise),
        };
    }

    fn set_views(&mut self, photo: usize, whom: Name, views: u32) {
        if views > 0
            || self.model.photo(photo).views.contains_key(whom)
            || self.model.pays(photo, whom).is_some()
        {
            self.model.photo(photo).set(whom, views);
            self.promise(Promise::Revoked(photo, whom), views == 0);
        }
    }

    fn assert_told(&self, confirmation: &Value, photos: &[usize]) {
        let can_open = |viewer: &Name| photos.iter().any(|photo| self.model.pays(*photo, viewer).is_some());
        let expected = Value::from_iter(VIEWERS.into_iter().filter(can_open));
        assert_eq!(confirmation["still_open_to"], expected, "{confirmation}");
    }

    /// Does nothing if the action makes no sense now.
    fn take(&mut self, action: Action) {
        let had = |photo: &usize, whom| self.model.photos[photo].views.contains_key(whom);
        match action {
            Action::Seal { album, whom } if self.ids.len() < MAX_PHOTOS => {
                let photo = self.ids.len();
                let picture = RgbImage::from_pixel(16, 12, Rgb([photo as u8 * 25, 90, 90]));
                picture.save(self.folder.path().join(file(photo))).unwrap();
                self.anna(&format!(
                    "seal {} --cover cover.png --album {album} {}",
                    file(photo),
                    grant_option(whom)
                ));
                let own = self.listed(&self.devices[0]);
                self.ids.push(own.into_keys().find(|id| !self.ids.contains(id)).unwrap());
                self.model
                    .photos
                    .insert(photo, Photo { album, views: [(whom, 2)].into(), revoked: BTreeSet::new() });
                self.promise(Promise::Exists(photo), true);
            }
            Action::SealAgain { photo, whom } if had(&photo, whom) => {
                let copy = self.folder.path().join("copy");
                fs::create_dir(&copy).unwrap();
                fs::copy(self.folder.path().join(file(photo)), copy.join(file(photo))).unwrap();
                let album = self.model.photos[&photo].album;
                self.anna(&format!("seal copy --cover cover.png --album {album} {}", grant_option(whom)));
                fs::remove_dir_all(copy).unwrap();
            }
            Action::Grant { photo, whom, views } if views > 0 || had(&photo, whom) => {
                let told = self.anna(&format!(
                    "grant {} {} {views}",
                    self.ids[photo],
                    whom.replace('@', "--group ")
                ));
                self.set_views(photo, whom, views);
                self.assert_told(&told, &[photo]);
            }
            Action::GrantAlbum { album, whom, views } => {
                let photos = self.model.photos.iter().filter(|(_, photo)| photo.album == album);
                let photos: Vec<usize> = photos.map(|(number, _)| *number).collect();
                if photos.iter().any(|photo| views > 0 || had(photo, whom)) {
                    let told = match views {
                        0 => self.anna(&format!("album revoke {album} {whom}")),
                        _ => self.anna(&format!("album grant {album} {whom} {views}")),
                    };
                    photos.iter().for_each(|photo| self.set_views(*photo, whom, views));
                    self.assert_told(&told, &photos);
                }
            }
            Action::Move { photo, album } => {
                let told = self.anna(&format!("album add {album} {}", self.ids[photo]));
                self.model.photo(photo).album = album;
                self.assert_told(&told, &[photo]);
            }
            Action::Request { photo, viewer } => {
                self.done(viewer, &format!("request anna {} --views 2", self.ids[photo]));
                let told = self.anna(&format!("approve {} {viewer}", self.ids[photo]));
                self.set_views(photo, viewer, 2);
                self.assert_told(&told, &[photo]);
            }
            Action::View { photo, viewer } => self.view(photo, viewer),
            Action::JoinOrRemove { viewer } => {
                let is_removed = self.model.members.remove(viewer);
                if is_removed {
                    self.anna(&format!("group remove family {viewer}"));
                } else {
                    self.done(viewer, "group ask family");
                    self.anna(&format!("group accept family {viewer}"));
                    self.model.members.insert(viewer);
                }
                self.promise(Promise::Removed(viewer), is_removed);
            }
            Action::Delete { photo } => {
                self.anna(&format!("delete {}", self.ids[photo]));
                self.model.photos.remove(&photo);
                self.promise(Promise::Exists(photo), false);
                self.promise(Promise::Deleted(photo), true);
            }
            Action::PairOrLockOut => self.pair_or_lock_out(),
            Action::SwitchDevice => self.devices.reverse(),
            Action::BackUp => {
                self.done("", "cluster backup cluster -o backup.tar --force --timeout 60s");
                self.backup = Some(self.model.clone());
            }
            Action::Restore if self.backup.is_some() => self.restore(),
            Action::Seal { .. } | Action::SealAgain { .. } | Action::Grant { .. } | Action::Restore => {}
        }
    }

    fn view(&mut self, photo: usize, viewer: Name) {
        let view = || self.run(viewer, &format!("view p{photo}.sealed.png -o opened --force"));
        let mut ended = view();
        if self.has_lost_a_device && ended.err.contains("stays closed") {
            self.anna("reopen");
            ended = view();
        }
        let pays = self.model.pays(photo, viewer);
        assert_eq!(ended.code == Some(0), pays.is_some(), "{ended:?}");
        if let Some(name) = pays {
            let read = |name: &str| fs::read(self.folder.path().join(name)).unwrap();
            assert_eq!(read("opened"), read(&file(photo)));
            *self.model.photo(photo).views.get_mut(name).unwrap() -= 1;
        }
    }

    fn pair_or_lock_out(&mut self) {
        let laptop = format!("laptop{}", self.locked_out.len());
        if self.devices.contains(&laptop) {
            self.devices = vec![DESKTOP.to_owned()];
            self.anna("devices lock-out --others");
            // Its journal is lost with it.
            self.promises.retain(|_, device| *device != laptop);
            self.locked_out.push(laptop);
            self.has_lost_a_device = true;
            self.assert_locked_out();
        } else {
            self.done(&laptop, &format!("join {} --as home", self.anna("pair")["code"].as_str().unwrap()));
            self.devices.insert(0, laptop);
        }
    }

    fn assert_locked_out(&self) {
        for laptop in &self.locked_out {
            for line in ["login anna", "list"] {
                assert_eq!(self.run(laptop, line).code, Some(1), "{laptop}: {line}");
            }
        }
    }

    fn restore_nodes(&mut self) {
        self.stop();
        fs::remove_dir_all(self.folder.path().join("cluster")).unwrap();
        self.done("", &format!("cluster restore backup.tar cluster --published-host {}", self.router.host));
        self.start();
        self.model = self.backup.clone().unwrap();
        self.copied = None;
    }

    /// Copies the data folders, with all changes in that of node 1.
    fn copy_folders(&mut self) {
        let moved = self.run(HOST, "leader transfer --to 1 --operator cluster/operator");
        assert!(moved.code == Some(0) || moved.err.contains("already the leader"), "{moved:?}");
        self.stop();
        let _ = fs::remove_dir_all(self.folder.path().join("older"));
        assert!(
            Command::new("cp")
                .args(["-a", "cluster", "older"])
                .current_dir(&self.folder)
                .status()
                .unwrap()
                .success()
        );
        self.start();
        self.copied = Some(self.model.clone());
    }

    /// Continues with all of these copies, or else with node 1 alone.
    fn roll_back(&mut self, has_all: bool) {
        self.stop();
        let cluster = self.folder.path().join("cluster");
        fs::remove_dir_all(&cluster).unwrap();
        fs::rename(self.folder.path().join("older"), &cluster).unwrap();
        if !has_all {
            ["n2", "n3"].iter().for_each(|lost| fs::remove_dir_all(cluster.join(lost)).unwrap());
            self.done("", "cluster recover --config cluster/n1/node.toml --yes");
        }
        self.start();
        self.model = self.copied.take().unwrap();
    }

    fn restore(&mut self) {
        self.restore_nodes();
        self.log_in_again();
    }

    /// The model is the older one, changed by nothing but what Anna is told.
    fn log_in_again(&mut self) {
        // The desktop first: it has the key of the backup. Again at the end, for photos that the laptop has registered.
        self.devices.sort();
        for device in [&self.devices[..], &self.devices[..1]].concat() {
            let ended = self.run(&device, "login anna");
            assert_eq!(ended.code, Some(0), "{device}: {ended:?}");
            self.believe_report(&ended.err);
        }
        for viewer in VIEWERS {
            self.done(viewer, &format!("login {viewer}"));
        }
        self.assert_locked_out();
        assert_eq!(self.broken_promise(), None, "{:?}", self.model);
        self.repeat_silent_revocations();
    }

    /// A device also repeats the revocations that take no views away, and does not mention them.
    fn repeat_silent_revocations(&mut self) {
        for promise in self.promises.keys() {
            if let Promise::Revoked(photo, whom) = promise
                && let Some(photo) = self.model.photos.get_mut(photo)
            {
                photo.revoked.insert(whom);
            }
        }
    }

    fn broken_promise(&self) -> Option<&Promise> {
        self.promises.keys().find(|promise| {
            let photos = &self.model.photos;
            let is_kept = match promise {
                Promise::Exists(photo) => photos.contains_key(photo),
                Promise::Deleted(photo) => !photos.contains_key(photo),
                Promise::Revoked(photo, whom) => {
                    photos.get(photo).and_then(|photo| photo.views.get(whom)).is_none_or(|left| *left == 0)
                }
                Promise::Removed(viewer) => !self.model.members.contains(viewer),
            };
            !is_kept
        })
    }

    fn believe_report(&mut self, report: &str) {
        print!("{report}");
        for line in report.lines() {
            let album = line.split('"').nth(1).map(|album| format!("{album} › ")).unwrap_or_default();
            for (heading, items) in line.split("; ").filter_map(|list| list.rsplit_once(": ")) {
                items.split(", ").for_each(|item| self.believe(heading, &format!("{album}{item}")));
            }
        }
    }

    fn believe(&mut self, heading: &str, item: &str) {
        assert!(!heading.contains("could not"), "{heading}: {item}");
        self.model.members.retain(|member| item != format!("removal of {member} from group family"));
        let Some(photo) = (0..self.ids.len()).find(|photo| item.ends_with(&file(*photo))) else { return };
        let whom = VIEWERS.into_iter().find(|viewer| heading.contains(viewer)).unwrap_or(GROUP);
        if heading.contains("deleted again") {
            self.model.photos.remove(&photo);
        } else if heading.contains("registered again") {
            let album = ALBUMS.into_iter().find(|album| item.starts_with(album)).unwrap();
            self.model
                .photos
                .insert(photo, Photo { album, views: BTreeMap::new(), revoked: BTreeSet::new() });
        } else if let Some(album) =
            ALBUMS.into_iter().find(|album| heading.contains(&format!("moved to {album}")))
        {
            self.model.photo(photo).album = album;
        } else if heading.contains("taken back") || heading.contains("lowered to") {
            let views = heading.split(' ').find_map(|word| word.parse().ok()).unwrap_or(0);
            self.model.photo(photo).set(whom, views);
        }
    }

    /// The titles of the photos that a user can open, by their ids.
    fn listed(&self, home: &str) -> BTreeMap<String, String> {
        let list = self.done(home, "list");
        let rows = list.as_array().unwrap().iter().filter(|row| row["views_left"] != 0);
        rows.map(|row| ["image", "title"].map(|field| row[field].as_str().unwrap().to_owned()).into())
            .collect()
    }

    fn assert_as_modelled(&self) {
        for viewer in [None].into_iter().chain(VIEWERS.map(Some)) {
            let photos = self.model.photos.iter();
            let photos =
                photos.filter(|(photo, _)| viewer.is_none_or(|it| self.model.pays(**photo, it).is_some()));
            let expected: BTreeMap<_, _> = photos
                .map(|(&at, photo)| (self.ids[at].clone(), format!("{} › {}", photo.album, file(at))))
                .collect();
            assert_eq!(
                self.listed(viewer.unwrap_or(&self.devices[0])),
                expected,
                "{viewer:?}: {:?}",
                self.model
            );
        }
    }

    fn step(&mut self, action: Action) {
        println!("{}: {action:?}", self.devices[0]);
        self.take(action);
        self.assert_as_modelled();
    }
}

impl Drop for Trial {
    fn drop(&mut self) {
        self.peers.clear();
        self.stop();
    }
}

/// Seed 0 begins with combinations that a short random run may miss.
const OPENING: [Action; 12] = [
    Action::Seal { album: "Trip", whom: "ben" },
    Action::JoinOrRemove { viewer: "ben" },
    Action::GrantAlbum { album: "Trip", whom: GROUP, views: 2 },
    Action::BackUp,
    Action::GrantAlbum { album: "Trip", whom: "ben", views: 0 },
    Action::JoinOrRemove { viewer: "ben" },
    Action::PairOrLockOut,
    Action::SealAgain { photo: 0, whom: "ben" },
    Action::PairOrLockOut,
    Action::Seal { album: "Private", whom: "carl" },
    Action::Restore,
    Action::View { photo: 0, viewer: "ben" },
];

fn seeds() -> impl Iterator<Item = (u64, ChaCha8Rng)> {
    let seeds = std::env::var("SEEDS").unwrap_or_else(|_| "0..1".to_owned());
    let (first, end) = seeds.split_once("..").expect("SEEDS is a range, such as 0..50");
    (first.parse().unwrap()..end.parse().unwrap()).map(|seed: u64| {
        println!("seed {seed}");
        (seed, ChaCha8Rng::seed_from_u64(seed))
    })
}

fn steps() -> u32 {
    std::env::var("STEPS").map_or(25, |steps| steps.parse().unwrap())
}

#[test]
fn who_can_open_a_photo_is_what_its_owner_was_told() {
    for (seed, mut rng) in seeds() {
        let mut trial = Trial::new();
        if seed == 0 {
            OPENING.into_iter().for_each(|action| trial.step(action));
            // Whether a backup restores must not depend on a race.
            for number in 0..8 {
                trial.done("", &format!("cluster restore backup.tar again{number}"));
            }
        }
        for _ in 0..steps() {
            trial.step(Action::random(&mut rng, &trial.model));
        }
    }
}

#[test]
fn data_folders_that_were_all_put_back_count_as_a_restore() {
    let mut trial = Trial::new();
    trial.step(Action::Seal { album: "Trip", whom: "ben" });
    trial.copy_folders();
    trial.step(Action::Grant { photo: 0, whom: "ben", views: 0 });
    trial.step(Action::Seal { album: "Private", whom: "carl" });
    trial.roll_back(true);
    trial.log_in_again();
    trial.step(Action::View { photo: 0, viewer: "ben" });
}
