//! Compares what a peer should have with what it has, and says what to do. It does no I/O.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    mem::replace,
};

use veil_types::{ImageId, RequestId, UserName};

use crate::Subject;

/// How long it may take until the file of a new own image is in the library, milliseconds.
const SEALING_MS: u64 = 60_000;
/// How many images of one owner a keeper waits for. Each needs memory.
const KEPT_AWAITED: usize = 10_000;
/// How many missing own images are tried at each tick. Once one is found, the others follow.
const PROBES: usize = 4;

/// Why an image belongs in the library.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    Owner,
    Viewer { is_accepted: bool },
    Keeper,
}

/// An image that belongs in the library.
pub type Entry = (Subject, Role);

/// All that the directory says about a user's library.
#[derive(Debug, Default)]
pub struct Survey {
    pub wanted: Vec<Entry>,
    /// The views left of each listed image; `None` for the user's own.
    pub views: BTreeMap<ImageId, Option<u32>>,
}

/// What a peer has learned. Surveys alone are sufficient; the others make it react sooner.
#[derive(Debug)]
pub enum Observation {
    Survey(Survey),
    /// The permissions of these images have changed. Those with an entry were granted.
    Notices(Vec<(ImageId, Option<Entry>)>),
    /// Another peer probably has these images now.
    Offered(Vec<Entry>),
    /// The cluster answers, perhaps after an outage.
    Connected,
    LibraryChanged,
    Tick,
}

/// What the library has.
#[derive(Debug, Default)]
pub struct Files {
    pub here: BTreeSet<ImageId>,
    /// Images that were fetched, and whose files the user has deleted.
    pub discarded: BTreeSet<ImageId>,
}

/// A step towards the wanted state. Each is idempotent.
#[derive(Debug, PartialEq, Eq)]
pub enum Action {
    Fetch(Subject),
    /// Ends the pause between two attempts to fetch an image.
    Retry(ImageId),
    RetryAll,
    /// Tells the user and the owner that an image is not fetched automatically.
    Decline(Subject),
    /// Forgets that an image was declined.
    Forget(ImageId),
    /// Writes the current permissions into files.
    Refresh(Vec<ImageId>),
    /// Drops the obstacles and partial files of images that are not wanted, and the thumbnails of those that are not viewable.
    Prune {
        wanted: BTreeSet<ImageId>,
        viewable: BTreeSet<ImageId>,
    },
    CheckJournal,
    Survey,
    ReportMissing(usize),
    ReportReturning(Returning),
}

/// The progress of the user's own photos that were missing on this device. It is displayed as a sentence.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Returning {
    /// How many have arrived.
    pub here: usize,
    /// How many were missing.
    pub total: usize,
}

impl fmt::Display for Returning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self { here, total } if here == total => f.write_str("all your photos are on this device"),
            Self { here, total } => {
                write!(
                    f,
                    "fetching your photos from keepers, viewers and your other devices: {here} of {total}"
                )
            }
        }
    }
}

/// What is remembered between observations.
#[derive(Debug, Default)]
pub struct Planner {
    fetches_own: bool,
    /// As last surveyed.
    views: BTreeMap<ImageId, Option<u32>>,
    /// The titles of the user's images. `None` before the first survey.
    own: Option<BTreeMap<ImageId, String>>,
    /// The files at the previous step.
    here: BTreeSet<ImageId>,
    /// Files that have vanished since the last survey, or are new.
    vanished: BTreeSet<ImageId>,
    /// The own images that were missing since the library was last complete.
    returning: BTreeSet<ImageId>,
    reported: Returning,
    probes: usize,
    /// If more kept images are missing than are awaited, the number of files at which the next ones are looked up.
    refill_at: Option<usize>,
}

impl Planner {
    pub fn new(fetches_own: bool) -> Self {
        Self { fetches_own, ..Self::default() }
    }

    /// What to do after an observation, in order.
    pub fn step(&mut self, observation: Observation, files: Files, now_ms: u64) -> Vec<Action> {
        let mut actions = Vec::new();
        if !self.here.is_subset(&files.here) {
            self.vanished.extend(self.here.difference(&files.here));
            actions.push(Action::Survey);
        }
        self.here = files.here;
        if self.refill_at.take_if(|count| self.here.len() >= *count).is_some() {
            actions.push(Action::Survey);
        }
        match observation {
            Observation::Survey(survey) => self.compare(survey, &files.discarded, now_ms, &mut actions),
            Observation::Notices(notices) => {
                for (image, granted) in notices {
                    match granted {
                        _ if self.here.contains(&image) => actions.push(Action::Refresh(vec![image])),
                        // A new grant also brings back what the user has deleted.
                        Some(entry) => self.obtain_now(entry, &BTreeSet::new(), &mut actions),
                        None => actions.push(Action::Forget(image)),
                    }
                }
            }
            Observation::Offered(entries) => {
                entries.into_iter().for_each(|entry| self.obtain_now(entry, &files.discarded, &mut actions));
            }
            Observation::Connected => {
                // Notices may have been missed, so any file may be outdated.
                self.views.clear();
                actions.push(Action::RetryAll);
            }
            Observation::LibraryChanged => {}
            Observation::Tick => {
                // In turn, because some may have no copy anywhere.
                let missing = Vec::from_iter(self.returning.difference(&self.here));
                for _ in 0..PROBES.min(missing.len()) {
                    actions.push(Action::Retry(*missing[self.probes % missing.len()]));
                    self.probes += 1;
                }
            }
        }
        actions.extend(self.progress().map(Action::ReportReturning));
        actions
    }

    fn compare(
        &mut self,
        survey: Survey,
        discarded: &BTreeSet<ImageId>,
        now_ms: u64,
        actions: &mut Vec<Action>,
    ) {
        let Survey { wanted, views } = survey;
        actions.push(Action::Prune {
            wanted: wanted.iter().map(|(subject, _)| subject.image).collect(),
            viewable: views.iter().filter(|(_, left)| **left != Some(0)).map(|(image, _)| *image).collect(),
        });
        let before = replace(&mut self.views, views);
        let outdated = self
            .here
            .iter()
            .filter(|image| before.get(image).copied().flatten() != self.views.get(image).copied().flatten());
        actions.push(Action::Refresh(outdated.copied().collect()));

        let own = wanted.iter().filter(|(_, role)| *role == Role::Owner);
        let own: BTreeMap<_, _> = own.map(|(subject, _)| (subject.image, subject.title.clone())).collect();
        self.returning.retain(|image| own.contains_key(image));
        let known_missing = self.returning.len();
        let mut awaited = BTreeMap::<UserName, usize>::new();
        for (subject, role) in wanted {
            if role == Role::Owner && self.may_be_sealing(subject.image, now_ms) {
                continue;
            }
            let count = awaited.entry(subject.owner.clone()).or_default();
            if (role != Role::Keeper || *count < KEPT_AWAITED)
                && let Some(action) = self.obtain((subject, role), discarded)
            {
                *count += usize::from(role == Role::Keeper);
                actions.push(action);
            }
        }
        self.refill_at =
            awaited.values().any(|count| *count >= KEPT_AWAITED).then(|| self.here.len() + KEPT_AWAITED / 4);
        if self.returning.len() > known_missing {
            actions.push(Action::ReportMissing(self.returning.difference(&self.here).count()));
        }
        if self.own.as_ref() != Some(&own) {
            actions.push(Action::CheckJournal);
        }
        self.own = Some(own);
        // A new photo may be deleted and undeleted while it could still be sealing.
        self.vanished.retain(|image| now_ms <= RequestId(image.0).unix_ms() + SEALING_MS);
    }

    /// Whether a command on this device may be about to put an own image into the library.
    fn may_be_sealing(&self, image: ImageId, now_ms: u64) -> bool {
        self.own.is_some()
            && !self.vanished.contains(&image)
            && !self.returning.contains(&image)
            && now_ms <= RequestId(image.0).unix_ms() + SEALING_MS
    }

    fn obtain(&mut self, (subject, role): Entry, discarded: &BTreeSet<ImageId>) -> Option<Action> {
        match role {
            _ if self.here.contains(&subject.image) => None,
            // To delete an own photo is to withdraw it. So one that is still listed was lost.
            Role::Owner => {
                self.returning.insert(subject.image);
                self.fetches_own.then_some(Action::Fetch(subject))
            }
            // The owner relies on a keeper's copy, so that returns too.
            Role::Viewer { .. } if discarded.contains(&subject.image) => None,
            Role::Viewer { is_accepted: false } => Some(Action::Decline(subject)),
            Role::Viewer { is_accepted: true } | Role::Keeper => Some(Action::Fetch(subject)),
        }
    }

    fn obtain_now(&mut self, entry: Entry, discarded: &BTreeSet<ImageId>, actions: &mut Vec<Action>) {
        let image = entry.0.image;
        if let Some(action) = self.obtain(entry, discarded) {
            actions.extend([Action::Retry(image), action]);
        }
    }

    /// The progress, if it has changed.
    fn progress(&mut self) -> Option<Returning> {
        let now =
            Returning { here: self.returning.intersection(&self.here).count(), total: self.returning.len() };
        let has_changed = replace(&mut self.reported, now) != now;
        if now.here == now.total {
            self.returning.clear();
            self.reported = Returning::default();
        }
        (has_changed && self.fetches_own).then_some(now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn subject(image: u128) -> Subject {
        Subject { image: ImageId(image), title: String::new(), owner: "anna".parse().unwrap() }
    }

    fn survey(images: impl IntoIterator<Item = u128>, role: Role) -> Observation {
        let wanted = images.into_iter().map(|image| (subject(image), role)).collect();
        Observation::Survey(Survey { wanted, ..Survey::default() })
    }

    fn files(here: &[u128]) -> Files {
        Files { here: here.iter().copied().map(ImageId).collect(), ..Files::default() }
    }

    #[test]
    fn missing_own_photos_are_fetched_with_progress() {
        let mut planner = Planner::new(true);
        let actions = planner.step(survey(1..4, Role::Owner), files(&[1]), 0);
        assert_eq!(
            [1, 2, 3].map(|image| actions.contains(&Action::Fetch(subject(image)))),
            [false, true, true]
        );
        assert_eq!(actions.last(), Some(&Action::ReportReturning(Returning { here: 0, total: 2 })));
        for here in 1..=2 {
            let actions = planner.step(Observation::LibraryChanged, files(&[1, 2, 3][..=here]), 0);
            assert_eq!(actions, [Action::ReportReturning(Returning { here, total: 2 })]);
        }
        assert_eq!(planner.step(Observation::Tick, files(&[1, 2, 3]), 0), []);
    }

    #[test]
    fn a_new_photo_is_missing_only_if_its_file_has_vanished_or_is_late() {
        let mut planner = Planner::new(true);
        planner.step(survey([], Role::Owner), files(&[1]), 0);
        assert_eq!(planner.step(Observation::LibraryChanged, files(&[]), 0), [Action::Survey]);
        for (now_ms, expected) in [(0, [true, false]), (SEALING_MS + 1, [true, true])] {
            let actions = planner.step(survey(1..3, Role::Owner), files(&[]), now_ms);
            assert_eq!([1, 2].map(|image| actions.contains(&Action::Fetch(subject(image)))), expected);
        }
    }

    #[test]
    fn only_own_and_kept_photos_return_after_their_files_were_deleted() {
        for role in [Role::Owner, Role::Keeper, Role::Viewer { is_accepted: true }] {
            let files = Files { discarded: [ImageId(1)].into(), ..Files::default() };
            let actions = Planner::new(true).step(survey([1], role), files, 0);
            assert_eq!(actions.contains(&Action::Fetch(subject(1))), !matches!(role, Role::Viewer { .. }));
        }
    }

    #[test]
    fn photos_without_a_copy_do_not_hold_up_the_others() {
        let mut planner = Planner::new(true);
        planner.step(survey(0..10, Role::Owner), files(&[]), 0);
        let actions: Vec<_> = (0..3).flat_map(|_| planner.step(Observation::Tick, files(&[]), 0)).collect();
        assert!((0..10).all(|image| actions.contains(&Action::Retry(ImageId(image)))));
    }
}
