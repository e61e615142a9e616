//! The steps in which a keeper undeletes, erases or gives up copies. What Anna and the keeper are told has to be true.

use std::{fs, path::Path};

use super::{
    super::{ALBUMS, Action, DESKTOP, Promise, file},
    Healing, KEEPER, Keeper, Step,
};
use crate::commands::scene::until;

/// Whether a folder has a file of an image, at any depth.
fn has_file(folder: &Path, id: &str) -> bool {
    fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).any(|path| match path.is_dir() {
        true => has_file(&path, id),
        false => path.file_name().unwrap().to_str().unwrap().contains(id),
    })
}

impl Healing {
    /// A photo that Anna has, and of which she was shown a second copy.
    fn kept_photo(&self) -> Option<usize> {
        self.kept.iter().copied().find(|photo| self.trial.model.photos.contains_key(photo))
    }

    fn is_offered(&self, photo: usize) -> bool {
        let offers = self.trial.anna("undelete");
        let is_kept =
            |offer: &serde_json::Value| offer["image"] == *self.trial.ids[photo] && offer["keeper"] != "anna";
        offers.as_array().unwrap().iter().any(is_kept)
    }

    /// Restarts or ends the keeper's peer. Anna then counts on it, unless she could see that it has stopped keeping.
    fn set_keeper(&mut self, keeper: Keeper) {
        let held = self.status()["held"].take();
        if keeper != Keeper::Keeps {
            self.trial.peers.remove(KEEPER);
        }
        if keeper == Keeper::Stopped {
            self.start_peer(KEEPER, "peer --timeout 10s");
            until("Anna no longer counts on the keeper", || self.status()["held"] == 0);
        } else {
            assert_eq!(self.status()["held"], held);
        }
    }

    pub(super) fn away(&mut self, keeper: Keeper) {
        self.set_keeper(keeper);
        let held = self.status()["held"].take();
        self.trial.peers.remove(KEEPER);
        let offline = format!("online {}", self.keeper);
        until("the leader misses the keeper", || {
            !self.trial.anna(&offline).to_string().contains(&self.keeper)
        });
        assert_eq!(self.status()["held"], held);
    }

    pub(super) fn undelete(&mut self, keeper: Keeper) {
        let Some(photo) = self.kept_photo() else { return };
        let (mut before, id) = (self.trial.model.photos[&photo].clone(), self.trial.ids[photo].clone());
        before.album = ALBUMS.into_iter().find(|album| *album != before.album).unwrap();
        self.act(Action::Move { photo, album: before.album });
        self.act(Action::Delete { photo });
        for home in &self.trial.devices {
            self.trial.done(home, "delete --empty-trash --force");
        }
        until("the keeper offers the photo", || self.is_offered(photo));
        if keeper == Keeper::Stopped {
            self.set_keeper(keeper);
            // Its last session may still seem to offer it.
            until("the stopped keeper offers the photo", || self.is_offered(photo));
        }
        let is_on_other_device = self.trial.devices[1..].iter().any(|home| self.copy(home, photo).is_some());
        self.trial.anna(&format!("undelete {id}"));
        // That device may offer its file first, which ends the command.
        if is_on_other_device {
            until("the keeper takes the photo out of its trash", || self.copy(KEEPER, photo).is_some());
        }
        assert!(self.copy(KEEPER, photo).is_some(), "the only file is still in the trash");
        let title = &self.trial.listed(&self.trial.devices[0])[&id];
        let in_last_album = *title == format!("{} › {}", before.album, file(photo));
        assert!(in_last_album || *title == file(photo), "{title}");
        self.trial.anna(&format!("album add {} {id}", before.album));
        before.views.clear();
        before.revoked.clear();
        self.trial.model.photos.insert(photo, before);
        self.trial.promise(Promise::Deleted(photo), false);
        self.kept.push(photo);

        let told = self.trial.done(KEEPER, "keepers erase anna --force");
        assert!(
            told["not_deleted"].to_string().contains(&id) && self.copy(KEEPER, photo).is_some(),
            "{told}"
        );
        for home in &self.trial.devices {
            until("the undeleted photo returns", || self.copy(home, photo).is_some());
        }
        if keeper == Keeper::Stopped {
            self.trial.peers.remove(KEEPER);
        }
    }

    pub(super) fn erase(&mut self, keeper: Keeper) {
        let Some(photo) = self.kept_photo() else { return };
        let id = self.trial.ids[photo].clone();
        self.set_keeper(keeper);
        if keeper == Keeper::Damaged {
            let path = self.copy(KEEPER, photo).unwrap();
            fs::write(path.with_added_extension("damaged"), "").unwrap();
            fs::rename(&path, path.with_added_extension("part")).unwrap();
        }
        self.trial.take(Action::Delete { photo });
        self.kept.retain(|kept| *kept != photo);
        if keeper == Keeper::Keeps {
            until("the keeper offers the photo", || self.is_offered(photo));
        }
        let told = self.trial.done(KEEPER, "keepers erase anna --force");
        if told["in_doubt"].to_string().contains(&id) {
            assert!(self.has_restored, "{told}");
            let ended = self.trial.run(KEEPER, &format!("delete {id} --force"));
            assert_eq!(ended.code, Some(0), "{ended:?}");
            self.trial.done(KEEPER, "keepers erase anna --force");
        } else {
            assert!(!has_file(&self.library(KEEPER), &id), "{told}");
        }
        until("the photo is no longer offered", || !self.is_offered(photo));
        self.trial.peers.remove(KEEPER);
    }

    pub(super) fn replace_keeper(&mut self) {
        self.trial.peers.remove(KEEPER);
        let ended = self.trial.run(KEEPER, &format!("delete-account {}", self.keeper));
        if ended.err.contains("destroys the copies that you keep") {
            self.trial.done(KEEPER, &format!("delete-account {} --force", self.keeper));
        } else {
            assert!(ended.code == Some(0) && self.kept.is_empty(), "{ended:?}");
        }
        assert!(self.status().is_null(), "Anna still counts on a deleted account");

        fs::remove_dir_all(self.at(KEEPER, "")).unwrap();
        self.keeper.push('x');
        self.trial.join(KEEPER, &self.keeper);
        self.trial.anna(&format!("keepers add {}", self.keeper));
        self.kept.retain(|photo| self.trial.model.photos.contains_key(photo));
        // Neither an earlier backup nor an earlier copy of a node has the new keeper.
        self.trial.copied = None;
        self.act(Action::BackUp);
    }
}

#[test]
fn what_the_trash_promises_is_what_happens() {
    let mut healing = Healing::new();
    let seal = Step::User(Action::Seal { album: "Trip", whom: "ben" });
    for step in [
        seal,
        seal,
        seal,
        Step::Undelete(Keeper::Stopped),
        Step::Erase(Keeper::Offline),
        Step::Erase(Keeper::Damaged),
        Step::Away(Keeper::Offline),
        Step::ReplaceKeeper,
        Step::User(Action::PairOrLockOut),
        Step::Undelete(Keeper::Keeps),
        Step::Erase(Keeper::Stopped),
    ] {
        healing.take(step);
    }
}

#[test]
fn a_photo_that_a_rollback_has_lost_is_not_erased_unless_it_is_damaged() {
    let mut healing = Healing::new();
    let seal = Step::User(Action::Seal { album: "Trip", whom: "ben" });
    [seal, Step::FallBehind, seal].into_iter().for_each(|step| healing.take(step));
    healing.trial.peers.clear();
    healing.trial.roll_back(true);
    let told = healing.trial.done(KEEPER, "keepers erase anna --force");
    assert!(told["in_doubt"][0] == *healing.trial.ids[1] && healing.copy(KEEPER, 1).is_some(), "{told}");

    // A file that was set aside brings nothing back, although it names its owner.
    let path = healing.copy(KEEPER, 1).unwrap();
    fs::rename(&path, path.with_added_extension("damaged")).unwrap();
    let told = healing.trial.done(KEEPER, "keepers erase anna --force");
    assert!(told["erased"] == 1 && !has_file(&healing.library(KEEPER), &healing.trial.ids[1]), "{told}");
}

#[test]
fn a_device_does_not_know_where_one_that_is_now_locked_out_has_moved_a_photo() {
    let mut healing = Healing::new();
    healing.take(Step::User(Action::Seal { album: "Trip", whom: "ben" }));
    healing.take(Step::User(Action::PairOrLockOut));
    let id = healing.trial.ids[0].clone();
    let laptop = healing.trial.devices.iter().find(|home| *home != DESKTOP).unwrap().clone();
    let delete = |home: &str| {
        healing.trial.done(home, &format!("delete {id}"));
        until("the keeper offers the photo", || healing.is_offered(0));
    };
    delete(DESKTOP);
    healing.trial.done(&laptop, &format!("undelete {id}"));
    healing.trial.done(&laptop, &format!("album add Private {id}"));
    until("the keeper has it again", || healing.status()["held"] == 1);
    delete(&laptop);
    healing.trial.done(DESKTOP, "devices lock-out --others");
    healing.trial.done(DESKTOP, &format!("undelete {id}"));
    assert_eq!(healing.trial.listed(DESKTOP)[&id], file(0));
}
