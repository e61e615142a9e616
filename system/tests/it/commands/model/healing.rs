//! The same with running peers, a keeper, and accidents. Nobody types a command to repair anything, except the one that gives
//! a device a recovery code or the cluster's new address.

mod trash;

use std::{
    fs::{self, File},
    path::PathBuf,
    process::Child,
};

use rand::{RngExt as _, seq::IteratorRandom as _};
use rand_chacha::ChaCha8Rng;
use rustix::process::{Pid, Signal};
use serde_json::Value;

use super::{Action, DESKTOP, Name, Promise, Router, Trial, VIEWERS, file, seeds, steps};
use crate::commands::scene::{signal, until};

const KEEPER: &str = "dora";

/// A running peer. Killed on drop.
pub struct Peer(Child);

impl Drop for Peer {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[derive(Debug, Clone, Copy)]
enum Step {
    User(Action),
    LoseLibrary(Name),
    /// Anna loses all her devices, and uses her recovery code.
    LoseDisk,
    /// Meanwhile, Anna takes a photo back.
    DropConnections {
        photo: usize,
        whom: Name,
    },
    MoveCluster,
    /// The same as [`Self::LoseDisk`], and the cluster is restored from its backup.
    LoseHomeServer,
    /// A file is damaged while its peer is off.
    Damage(Name, Damage),
    /// Anna moves a photo to another album, deletes it, and gets it back.
    Undelete(Keeper),
    /// Anna deletes a photo, and the keeper erases it.
    Erase(Keeper),
    /// The keeper's peer is off for a while, or keeps for nobody.
    Away(Keeper),
    /// The keeper deletes her account, and Anna chooses another.
    ReplaceKeeper,
    /// Node 1 gets no further changes.
    FallBehind,
    /// The other nodes are lost.
    Recover,
}

/// What the keeper's peer does meanwhile.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Keeper {
    Keeps,
    /// It runs without `--keep-for`.
    Stopped,
    Offline,
    /// It is offline, has set the file aside, and has begun to fetch it again.
    Damaged,
}

#[derive(Debug, Clone, Copy)]
enum Damage {
    /// Neither the size nor the time of the file changes.
    FlipBit,
    Empty,
    Remove,
}

impl Step {
    fn random(rng: &mut ChaCha8Rng, trial: &Trial) -> Self {
        let photos = trial.model.photos.iter();
        let grants = photos.flat_map(|(&photo, it)| it.views.keys().map(move |&whom| (photo, whom)));
        match (rng.random_range(0..31), grants.choose(rng)) {
            (0, _) => Self::LoseLibrary(DESKTOP),
            (1, _) => Self::LoseLibrary(KEEPER),
            (2, _) => Self::LoseDisk,
            (3, Some((photo, whom))) => Self::DropConnections { photo, whom },
            (4, _) => Self::MoveCluster,
            (5, _) => Self::User(Action::Restore),
            (6, _) => Self::User(Action::PairOrLockOut),
            (7, _) => Self::LoseHomeServer,
            (8 | 9, _) => Self::Damage(
                [KEEPER, DESKTOP][rng.random_range(0..2)],
                [Damage::FlipBit, Damage::Empty, Damage::Remove][rng.random_range(0..3)],
            ),
            (10 | 13, _) => Self::Undelete([Keeper::Keeps, Keeper::Stopped][rng.random_range(0..2)]),
            (14 | 15, _) => Self::Erase(
                [Keeper::Keeps, Keeper::Stopped, Keeper::Offline, Keeper::Damaged][rng.random_range(0..4)],
            ),
            (16, _) => Self::Away([Keeper::Stopped, Keeper::Offline][rng.random_range(0..2)]),
            (17, _) => Self::ReplaceKeeper,
            (11 | 12, _) if trial.copied.is_some() => Self::Recover,
            (11 | 12, _) => Self::FallBehind,
            _ => Self::User(Action::random(rng, &trial.model)),
        }
    }
}

struct Healing {
    trial: Trial,
    /// The photos of which the keeper must have a copy, even if a restored directory lacks them.
    kept: Vec<usize>,
    /// Anna's recovery code, if it is valid and in the backup.
    code: Option<String>,
    /// The user in the home folder [`KEEPER`].
    keeper: String,
    /// Whether the cluster has ever gone back, so that a deletion may look like a loss.
    has_restored: bool,
}

impl Healing {
    fn new() -> Self {
        let trial = Trial::new();
        trial.join(KEEPER, KEEPER);
        trial.anna(&format!("keepers add {KEEPER}"));
        let mut healing =
            Self { trial, kept: Vec::new(), code: None, keeper: KEEPER.to_owned(), has_restored: false };
        healing.start_peers();
        until("Anna is told that no backup has her account", || healing.status()["in_backup"] == false);
        healing.take(Step::User(Action::BackUp));
        assert_eq!(healing.status()["in_backup"], true);
        healing
    }

    /// What Anna is told about her keeper.
    fn status(&self) -> Value {
        self.trial.done(DESKTOP, "keepers status")[0].clone()
    }

    fn at(&self, home: &str, name: &str) -> PathBuf {
        self.trial.folder.path().join(home).join(name)
    }

    fn log(&self, home: &str, name: &str) -> String {
        fs::read_to_string(self.at(home, name)).unwrap()
    }

    /// In how many sessions a peer has gone online.
    fn sessions(&self, home: &str) -> usize {
        self.log(home, "out").matches("\"online\"").count()
    }

    fn library(&self, home: &str) -> PathBuf {
        self.at(home, "clusters/home/library").join(if home == KEEPER { &self.keeper } else { "anna" })
    }

    /// The session in which the keeper has last recorded what it keeps.
    fn marked_session(&self) -> Option<String> {
        let text = fs::read_to_string(self.library(KEEPER).join(".veil/kept")).ok()?;
        text.split_whitespace().next().map(str::to_owned)
    }

    fn copy(&self, home: &str, photo: usize) -> Option<PathBuf> {
        let mut files = fs::read_dir(self.library(home)).unwrap().map(|entry| entry.unwrap().path());
        files.find(|path| path.to_str().unwrap().ends_with(&format!("{}.png", self.trial.ids[photo])))
    }

    /// Starts the peers of new devices. One that has ended by itself is not started again.
    fn start_peers(&mut self) {
        let homes = [&self.trial.devices[..], &[KEEPER.to_owned()]].concat();
        self.trial.peers.retain(|home, _| homes.contains(home));
        for home in homes {
            let line = match &*home {
                _ if self.trial.peers.contains_key(&home) => continue,
                KEEPER => "peer --keep-for anna --timeout 10s",
                DESKTOP => "peer --timeout 10s",
                _ => "open --print --timeout 10s",
            };
            self.start_peer(&home, line);
        }
    }

    fn start_peer(&mut self, home: &str, line: &str) {
        let [out, err] = ["out", "err"].map(|name| File::create(self.at(home, name)).unwrap());
        let peer = Peer(self.trial.command(home, line).stdout(out).stderr(err).spawn().unwrap());
        self.trial.peers.insert(home.to_owned(), peer);
        until("the peer is online", || self.sessions(home) > 0);
    }

    fn take(&mut self, step: Step) {
        println!("{}: {step:?}", self.trial.devices[0]);
        self.has_restored |= matches!(
            step,
            Step::User(Action::Restore) | Step::MoveCluster | Step::Recover | Step::LoseHomeServer
        );
        match step {
            Step::User(Action::Restore) | Step::MoveCluster | Step::Recover => self.restore(step),
            Step::FallBehind if self.at("cluster", "n2").exists() => self.trial.copy_folders(),
            Step::FallBehind => {}
            Step::Damage(home, damage) => self.damage(home, damage),
            Step::Undelete(keeper) => self.undelete(keeper),
            Step::Erase(keeper) => self.erase(keeper),
            Step::Away(keeper) => self.away(keeper),
            Step::ReplaceKeeper => self.replace_keeper(),
            Step::User(action) => self.act(action),
            Step::LoseLibrary(home) => {
                self.trial.peers.remove(home);
                fs::remove_dir_all(self.library(home)).unwrap();
                self.kept.retain(|photo| home != KEEPER || self.trial.model.photos.contains_key(photo));
            }
            Step::LoseDisk => self.lose_disk(false),
            Step::LoseHomeServer => self.lose_disk(true),
            Step::DropConnections { photo, whom } => self.drop_connections(photo, whom),
        }
        self.start_peers();
        for &photo in &self.kept {
            until(&format!("the keeper has photo {photo}"), || self.copy(KEEPER, photo).is_some());
            for home in self.trial.devices.iter().filter(|_| self.trial.model.photos.contains_key(&photo)) {
                until(&format!("photo {photo} returns to {home}"), || self.copy(home, photo).is_some());
            }
        }
        // From here on, each of them has to come back from any accident.
        until("Anna is shown a verified second copy of each photo", || {
            let shown = self.status();
            let lacks = |photo: &usize| {
                shown["lacks"].as_array().unwrap().contains(&self.trial.ids[*photo].as_str().into())
            };
            shown["verified"] == true && !self.kept.iter().any(lacks)
        });
        if matches!(
            step,
            Step::LoseDisk
                | Step::LoseHomeServer
                | Step::Undelete(_)
                | Step::LoseLibrary(DESKTOP)
                | Step::Damage(DESKTOP, _)
        ) {
            for &photo in self.kept.iter().filter(|photo| self.trial.model.photos.contains_key(photo)) {
                self.trial.done(DESKTOP, &format!("view {} -o opened --force", self.trial.ids[photo]));
                assert_eq!(
                    fs::read(self.at("", "opened")).unwrap(),
                    fs::read(self.at("", &file(photo))).unwrap()
                );
            }
        }
        self.trial.assert_as_modelled();
    }

    fn act(&mut self, action: Action) {
        match action {
            Action::BackUp => self.code = Some(self.recovery_code()),
            Action::PairOrLockOut if self.trial.devices.len() > 1 => {
                self.code = None;
                let before = self.sessions(DESKTOP);
                self.trial.take(action);
                return until("the peer continues after the lock-out", || self.sessions(DESKTOP) > before);
            }
            _ => {}
        }
        let sealed = self.trial.ids.len();
        self.trial.take(action);
        self.kept.extend(sealed..self.trial.ids.len());
        if let Action::Delete { photo } = action {
            self.kept.retain(|kept| *kept != photo);
            until("the keeper removes the deleted photo", || self.copy(KEEPER, photo).is_none());
        }
    }

    fn recovery_code(&self) -> String {
        self.trial.anna("recovery-code")["code"].as_str().unwrap().to_owned()
    }

    fn damage(&mut self, home: Name, damage: Damage) {
        let Some(&photo) = self.kept.last() else { return };
        self.trial.peers.remove(home);
        let path = self.copy(home, photo).unwrap();
        let (mut bytes, modified) = (fs::read(&path).unwrap(), path.metadata().unwrap().modified().unwrap());
        let middle = bytes.len() / 2;
        bytes[middle] ^= 1;
        bytes.retain(|_| matches!(damage, Damage::FlipBit));
        fs::write(&path, &bytes).unwrap();
        File::open(&path).unwrap().set_modified(modified).unwrap();
        if matches!(damage, Damage::Remove) {
            fs::remove_file(&path).unwrap();
        }
        self.start_peers();
        until("the file is replaced", || {
            self.copy(home, photo).and_then(|path| fs::read(path).ok()).is_some_and(|now| now != bytes)
        });
    }

    /// Believes what the peers report, until no promise is undone, and each photo that had a second copy is listed again.
    fn settle(&mut self, read: &mut [usize]) {
        until("nothing is undone or lost", || {
            for (home, read) in self.trial.devices.clone().iter().zip(&mut *read).rev() {
                self.believe(home, read);
            }
            self.trial.broken_promise().is_none()
                && self.kept.iter().all(|photo| self.trial.model.photos.contains_key(photo))
        });
    }

    fn lose_disk(&mut self, with_cluster: bool) {
        // A backup that knows neither her new key nor this code would take an operator.
        if self.code.is_none() {
            self.act(Action::BackUp);
        }
        self.trial.peers.retain(|home, _| home == KEEPER);
        fs::remove_dir_all(self.at(DESKTOP, "")).unwrap();
        let trial = &mut self.trial;
        trial.locked_out.extend(trial.devices.extract_if(.., |home| home != DESKTOP));
        // The journals are lost too.
        trial.promises.clear();
        trial.has_lost_a_device = true;
        // They would not know the new key.
        trial.copied = None;
        if with_cluster {
            trial.restore_nodes();
            VIEWERS.iter().for_each(|viewer| trial.join(viewer, viewer));
        }
        let code = self.code.take().unwrap();
        trial.done(DESKTOP, &format!("join {code} --as home --nodes {}:7101", trial.router.host));
        trial.assert_locked_out();
        self.start_peers();
        self.settle(&mut [0]);
    }

    fn drop_connections(&mut self, photo: usize, whom: Name) {
        let Trial { router, devices, ids, .. } = &self.trial;
        let settled = || self.log(&devices[0], "out").matches("\"settled\"").count();
        let before = settled();
        router.set_down(true);
        router.forget_connections();
        let revoke = format!("grant {} {} 0 --timeout 300ms", ids[photo], whom.replace('@', "--group "));
        let queued = self.trial.run(&devices[0], &revoke);
        assert_eq!(queued.code, Some(75), "{queued:?}");
        router.set_down(false);
        until("the peer delivers the revocation", || settled() > before);
        self.trial.set_views(photo, whom, 0);
    }

    /// The model becomes that of the backup, changed by nothing but what Anna's peers tell her.
    fn restore(&mut self, step: Step) {
        let moves = matches!(step, Step::MoveCluster);
        self.trial.devices.sort();
        let devices = self.trial.devices.clone();
        let mut read = Vec::from_iter(devices.iter().map(|home| self.log(home, "err").len()));
        let (keeper_logins, marked) = (self.sessions(KEEPER), self.marked_session());
        // The laptop sleeps until the desktop is done, so that their reports have an order.
        let processes = Vec::from_iter(devices.iter().map(|home| Pid::from_child(&self.trial.peers[home].0)));
        signal(&processes[1..], Signal::STOP);
        if moves {
            let old = std::mem::replace(&mut self.trial.router, Router::new(self.trial.port));
            old.set_down(true);
            // Whoever has a lost laptop learns the address too.
            for path in self.trial.locked_out.iter().map(|home| self.at(home, "clusters.toml")) {
                let text = fs::read_to_string(&path).unwrap();
                fs::write(path, text.replace(&old.host, &self.trial.router.host)).unwrap();
            }
        }
        if matches!(step, Step::Recover) {
            self.trial.roll_back(false);
            // It may be newer than that node.
            self.code = None;
        } else {
            self.trial.restore_nodes();
        }
        let follow = format!("cluster use home --nodes {}:7101 --home", self.trial.router.host);
        for viewer in VIEWERS {
            self.trial.join(viewer, viewer);
        }
        if moves {
            self.trial.done("", &format!("{follow} {KEEPER}"));
        }
        for (at, home) in devices.iter().enumerate() {
            signal(&[processes[at]], Signal::CONT);
            if moves {
                self.trial.done("", &format!("{follow} {home}"));
            }
            until(&format!("the peer of {home} repeats what the restore has lost"), || {
                self.log(home, "err")[read[at]..].contains("check who can see your photos")
            });
            self.believe(home, &mut read[at]);
        }
        // The desktop deletes again what the laptop has registered.
        self.settle(&mut read);
        self.trial.repeat_silent_revocations();
        until("the keeper is back", || self.sessions(KEEPER) > keeper_logins);
        until("the keeper can prove deletions again", || {
            self.trial.model.photos.is_empty() || self.marked_session() != marked
        });
        self.trial.assert_locked_out();
    }

    /// Believes the whole lines that a peer has printed after `read` bytes.
    fn believe(&mut self, home: &str, read: &mut usize) {
        let log = self.log(home, "err");
        let end = log.rfind('\n').map_or(0, |at| at + 1);
        self.trial.believe_report(&log[*read..end]);
        *read = end;
    }
}

impl Drop for Healing {
    fn drop(&mut self) {
        for home in self.trial.peers.keys().filter(|_| std::thread::panicking()) {
            println!("the peer of {home}:\n{}{}", self.log(home, "out"), self.log(home, "err"));
        }
    }
}

/// Seed 0 begins with combinations that a short random run may miss.
const OPENING: [Step; 14] = [
    Step::User(Action::Seal { album: "Trip", whom: "ben" }),
    Step::User(Action::PairOrLockOut),
    Step::User(Action::BackUp),
    Step::User(Action::PairOrLockOut),
    Step::DropConnections { photo: 0, whom: "ben" },
    Step::User(Action::Seal { album: "Private", whom: "carl" }),
    Step::User(Action::Restore),
    Step::User(Action::View { photo: 0, viewer: "ben" }),
    // The keeper's new copy of the first photo is signed with neither Anna's first key nor her last.
    Step::LoseLibrary(KEEPER),
    Step::User(Action::BackUp),
    Step::MoveCluster,
    Step::LoseDisk,
    Step::User(Action::Delete { photo: 1 }),
    Step::User(Action::Restore),
];

#[test]
#[ignore = "slow: peers wait out dead connections and several restores"]
fn photos_return_and_revocations_hold_without_a_command() {
    for (seed, mut rng) in seeds() {
        let mut healing = Healing::new();
        if seed == 0 {
            OPENING.into_iter().for_each(|step| healing.take(step));
        }
        for _ in 0..steps() {
            healing.take(Step::random(&mut rng, &healing.trial));
        }
    }
}

#[test]
fn a_running_peer_repeats_a_revocation_and_its_keeper_removes_nothing_after_a_restore() {
    let mut healing = Healing::new();
    for action in [
        Action::Seal { album: "Trip", whom: "ben" },
        Action::BackUp,
        Action::Grant { photo: 0, whom: "ben", views: 0 },
        Action::Seal { album: "Private", whom: "carl" },
    ] {
        healing.take(Step::User(action));
    }
    // Only the keeper knows of the second photo.
    let receipts = healing.at(DESKTOP, "clusters/home/journal/anna/receipts");
    healing.trial.stop();
    fs::remove_file(receipts.join(&healing.trial.ids[1])).unwrap();
    healing.trial.promise(Promise::Exists(1), false);
    healing.take(Step::User(Action::Restore));
    // Once the keeper has removed a later photo, it has also judged that one.
    healing.take(Step::User(Action::Seal { album: "Trip", whom: "ben" }));
    healing.take(Step::User(Action::Delete { photo: 2 }));
}

#[test]
fn each_photo_that_is_shown_with_a_second_copy_comes_back() {
    let mut healing = Healing::new();
    for step in [
        Step::User(Action::Seal { album: "Trip", whom: "ben" }),
        Step::Damage(KEEPER, Damage::FlipBit),
        Step::Damage(DESKTOP, Damage::Empty),
        Step::LoseHomeServer,
        Step::User(Action::Seal { album: "Trip", whom: "ben" }),
        Step::FallBehind,
        Step::User(Action::Grant { photo: 1, whom: "ben", views: 0 }),
        Step::Undelete(Keeper::Keeps),
        Step::User(Action::Seal { album: "Private", whom: "carl" }),
        Step::Recover,
        Step::Damage(KEEPER, Damage::Remove),
        Step::LoseLibrary(DESKTOP),
    ] {
        healing.take(step);
    }
}
