//! Fetches images in the background, however long it takes until a peer with the file is online.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit, TryAcquireError},
    time::{Instant, timeout},
};
use veil_client::ClientError;
use veil_directory::Refusal;
use veil_env::os_error::with_causes;
use veil_types::{ImageId, UserName};
use veil_user::UserError;
use veil_wire::client::rendezvous::Obstacle;

use super::{
    awaited::{Awaited, LONGEST_PAUSE},
    obstacles::{Obstacles, obstacle_in},
    progress::LastProgress,
};
use crate::{
    DownloadError, Downloaded, Downloads, Event, OnEvent,
    event::Subject,
    live_library::{LiveLibrary, off_thread},
    transfer::FetchProgress,
};

/// How many images are fetched at a time. Files of one size that share a link end together, and then the link is idle for
/// two round trips and the syncs. More would hide that better, but each would look slow, and get further sources.
const AT_ONCE: usize = 6;
/// How many of them may be of strangers, who could keep the others waiting.
const OF_STRANGERS_AT_ONCE: usize = 1;
/// How long an image is fetched before it is another one's turn. The transfer continues later from the same position.
const TURN: Duration = Duration::from_secs(60);
/// If this much of an image has arrived in its turn, bytes, it gets the next turn soon. Others have to wait longer each
/// time.
const ENOUGH: u64 = 1 << 20;
/// The first pause before another attempt. Each one is twice as long as the one before.
const FIRST_PAUSE: Duration = Duration::from_millis(50);
/// Maximum size of all images of strangers that are fetched automatically, bytes. Otherwise, strangers could fill the
/// disk.
const STRANGERS_LIMIT: u64 = 1 << 30;
/// The maximum number of strangers' images for which the peer waits. Each needs memory.
const STRANGERS_AWAITED: usize = 1_000;

/// The images that are fetched, or waited for.
pub struct Arrivals {
    live_library: LiveLibrary,
    downloads: Downloads,
    on_event: OnEvent,
    /// Users whose images are kept, however many they are.
    keep_for: BTreeSet<UserName>,
    /// The user, and whom the user knows, as far as the cluster has said so. All others are strangers: of an image that
    /// was withdrawn, the cluster says nothing any more, but its file is still here.
    known: Mutex<BTreeSet<UserName>>,
    awaited: Awaited,
    pub obstacles: Obstacles,
    /// Images that are not fetched automatically, and about which the user was informed. They appear in every list.
    left_out: Mutex<BTreeSet<ImageId>>,
    /// Since when some images of strangers have been left out for lack of space.
    crowded: Mutex<Option<Instant>>,
    places: Semaphore,
    /// Each change of a file takes a thread.
    refreshing: Semaphore,
    places_for_strangers: Semaphore,
    room_for_strangers: Arc<Semaphore>,
}

impl Arrivals {
    pub fn new(
        live_library: LiveLibrary,
        downloads: Downloads,
        on_event: OnEvent,
        keep_for: BTreeSet<UserName>,
    ) -> Self {
        let known = Mutex::new([downloads.user.clone()].into());
        Self {
            live_library,
            downloads,
            on_event,
            keep_for,
            known,
            awaited: Awaited::default(),
            obstacles: Obstacles::default(),
            left_out: Mutex::default(),
            crowded: Mutex::default(),
            places: Semaphore::new(AT_ONCE),
            refreshing: Semaphore::new(AT_ONCE),
            places_for_strangers: Semaphore::new(OF_STRANGERS_AT_ONCE),
            room_for_strangers: Arc::new(Semaphore::new(STRANGERS_AWAITED)),
        }
    }

    /// Records whether the user knows another one, according to the cluster.
    pub fn note(&self, other: &UserName, is_known: bool) {
        let mut known = self.known.lock();
        if is_known {
            known.insert(other.clone());
        } else {
            known.remove(other);
        }
    }

    /// Whether the images of this owner count as those of strangers.
    pub fn is_stranger(&self, owner: &UserName) -> bool {
        !self.keep_for.contains(owner) && !self.known.lock().contains(owner)
    }

    /// The permit for an image of this owner while it is fetched or awaited. Only images of strangers need one.
    ///
    /// # Errors
    /// If the peer waits for too many images of strangers already.
    pub fn room_for(&self, owner: &UserName) -> Result<Option<OwnedSemaphorePermit>, TryAcquireError> {
        let room = self.is_stranger(owner).then(|| self.room_for_strangers.clone().try_acquire_owned());
        room.transpose().inspect_err(|_| self.note_crowd())
    }

    fn note_crowd(&self) {
        self.crowded.lock().get_or_insert_with(Instant::now);
    }

    /// Whether it is time to reconsider images that were left out for lack of space. Returns `true` only once.
    pub fn is_time_again(&self) -> bool {
        self.crowded.lock().take_if(|since| since.elapsed() >= LONGEST_PAUSE).is_some()
    }

    /// Records that an image is not fetched automatically. Returns whether that is news for the user.
    pub fn leave_out(&self, image: ImageId) -> bool {
        self.left_out.lock().insert(image)
    }

    /// Forgets an image that is no longer granted. If it is granted again, that is news.
    pub fn forget(&self, image: ImageId) {
        self.left_out.lock().remove(&image);
        self.obstacles.clear(image);
    }

    /// The same for all images that the cluster does not list.
    pub fn forget_all_but(&self, listed: &BTreeSet<ImageId>) {
        self.left_out.lock().retain(|image| listed.contains(image));
        self.obstacles.retain(|image| listed.contains(&image) || self.is_awaited(image));
    }

    /// Fetches an image, unless this is already in progress. Reports the result.
    pub async fn fetch(&self, subject: Subject) {
        let image = subject.image;
        if !self.awaited.add(image, &subject.owner) {
            return;
        }
        let event = self.until_it_ends(subject).await;
        if let Some(quota) = &self.downloads.quota {
            quota.release(image);
        }
        self.awaited.remove(image);
        if let Some(event) = event {
            self.on_event.call(event);
        }
        // The file has the permissions from before the transfer. Changes of the permissions in the meantime could not
        // be written, because there was no file yet.
        if self.live_library.find(image).is_some() {
            Box::pin(self.refresh(image)).await;
        }
    }

    /// If an image is being fetched, makes the next attempt begin at once. Returns whether it is.
    pub fn hurry(&self, image: ImageId) -> bool {
        self.awaited.hurry(image)
    }

    /// The same for all images.
    pub fn hurry_all(&self) {
        self.awaited.hurry_all();
    }

    /// Whether an image is being fetched or waited for.
    pub fn is_awaited(&self, image: ImageId) -> bool {
        self.awaited.owner(image).is_some()
    }

    /// Writes the current permissions into the user's copies of an image.
    pub async fn refresh(&self, image: ImageId) {
        let _place = self.refreshing.acquire().await;
        // The image may be withdrawn.
        let Ok(block) = self.downloads.client.block(image).await else { return };
        if let Err(error) = self.live_library.replace_block(image, block).await {
            tracing::warn!(
                "the permissions in the file of image {image} are not updated: {}",
                with_causes(&error)
            );
        }
    }

    /// Tries to fetch an image until this succeeds or is no longer useful. `None` if it is already here, because a
    /// command may have added it.
    async fn until_it_ends(&self, subject: Subject) -> Option<Event> {
        let (began, mut pause) = (Instant::now(), FIRST_PAUSE);
        // Own images are reported together.
        let is_own = subject.owner == self.downloads.user;
        let (mut told_nobody, mut told_failure) = (is_own, false);
        let image = subject.image;
        let path = self.live_library.library().path_for(image, &subject.title);
        loop {
            let is_strangers = self.is_stranger(&subject.owner);
            let [for_strangers, place] = self.place(is_strangers).await;
            if self.live_library.find(image).is_some() || Box::pin(self.live_library.untrash(image)).await {
                return None;
            }
            self.live_library.clear_name(&path);
            // The user was told when it was first refused.
            if self.exceeded_quota(&subject).is_some() {
                return None;
            }
            // The size of the others is only known now.
            if is_strangers && self.bytes_of_strangers_without(image).await >= STRANGERS_LIMIT {
                self.note_crowd();
                self.obstacles.set(&subject, Obstacle::Quota);
                let is_news = self.leave_out(image);
                return is_news.then_some(Event::TooMuch { subject, limit: STRANGERS_LIMIT });
            }
            let (mut gained, mut told) = (Gained::default(), LastProgress::default());
            let mut on_progress = |progress: FetchProgress| {
                gained.note(progress);
                if gained.bytes() > 0 {
                    self.obstacles.clear(image);
                }
                if told.is_outdated_by(progress) {
                    let FetchProgress { verified, total } = progress;
                    self.on_event.call(Event::Progress { subject: subject.clone(), verified, total });
                }
            };
            let library = Some(self.live_library.library());
            let fetching = self.downloads.download(image, path.clone(), library, &mut on_progress);
            let fetched = timeout(TURN, fetching).await;
            let mut obstacle = None;
            if let Ok(Err(error)) = &fetched {
                if let Some(limit) = self.exceeded_quota(&subject) {
                    self.discard(image).await;
                    let reason = format!(
                        "the images of {} would exceed the quota of {limit} bytes: delete some, or raise --quota",
                        subject.owner
                    );
                    return Some(Event::Abandoned { subject, reason });
                }
                obstacle = obstacle_in(error).filter(|obstacle| !is_own || *obstacle != Obstacle::NoSource);
            }
            if let Some(obstacle) = obstacle {
                self.obstacles.set(&subject, obstacle);
            }
            // Without the cluster, it is not known who is online.
            if !matches!(fetched, Ok(Err(DownloadError::User(_)))) {
                let is_offline = matches!(fetched, Ok(Err(DownloadError::NobodyOnline { .. })));
                self.awaited.note(
                    image,
                    is_offline || matches!(obstacle, Some(Obstacle::Unreachable | Obstacle::Connection)),
                );
            }
            match fetched {
                Ok(Ok(Downloaded { path, bytes, from })) => {
                    let took = began.elapsed();
                    if Box::pin(self.live_library.add(path.clone(), true)).await.is_err() {
                        self.look_for(image).await;
                    }
                    let from = from.into_iter().map(|(user, address, _)| (user, address)).collect();
                    return Some(Event::Arrived { subject, path, bytes, took, from });
                }
                Ok(Err(error)) if error.is_final() => {
                    let is_here = if error.is_refusal() {
                        self.live_library.find(image).is_some()
                    } else {
                        self.look_for(image).await
                    };
                    if error.is_refusal() {
                        self.obstacles.clear(image);
                        self.discard(image).await;
                    }
                    // It is tried again after each comparison with the directory.
                    let is_news = !is_here && (error.is_refusal() || self.leave_out(image));
                    return is_news.then(|| Event::Abandoned { subject, reason: with_causes(&error) });
                }
                Ok(Err(error)) => {
                    tracing::debug!("{subject}: {}", with_causes(&error));
                    let subject = subject.clone();
                    match error {
                        DownloadError::NobodyOnline { .. } if !told_nobody => {
                            told_nobody = true;
                            self.on_event.call(Event::Waiting { subject });
                        }
                        // The user is told once that the cluster is away, not for each image.
                        DownloadError::NobodyOnline { .. } | DownloadError::User(UserError::Client(_)) => {}
                        error if !told_failure => {
                            told_failure = true;
                            self.on_event.call(Event::Failing { subject, reason: with_causes(&error) });
                        }
                        _ => {}
                    }
                }
                Err(_) => tracing::debug!("{subject}: it is another one's turn after {TURN:?}"),
            }
            // Not earlier: a new file only counts for the next stranger's image once the library was looked at.
            drop([for_strangers, place]);
            if gained.bytes() >= ENOUGH {
                pause = FIRST_PAUSE;
            }
            self.awaited.pause(image, pause).await;
            pause = LONGEST_PAUSE.min(2 * pause);
        }
    }

    /// The quota in bytes, if an image is known to exceed it. Its owner is told.
    fn exceeded_quota(&self, subject: &Subject) -> Option<u64> {
        let quota =
            self.downloads.quota.as_ref().filter(|quota| quota.excludes(subject.image, &subject.owner))?;
        self.obstacles.set(subject, Obstacle::Quota);
        Some(quota.limit)
    }

    /// Deletes incomplete files of images that the user may not have any more. Nobody would ever complete them.
    pub async fn discard_refused(&self) {
        let library = self.live_library.library().clone();
        // If the folder cannot be read, nothing in it can be deleted either.
        let Ok(Ok(begun)) = off_thread(move || library.partial_images()).await else { return };
        for image in begun.into_keys() {
            let ticket = self.downloads.client.ticket(self.downloads.user.clone(), image).await;
            if let Err(ClientError::Refused(refusal)) = ticket
                && refusal != Refusal::NoSession
            {
                self.discard(image).await;
            }
        }
    }

    async fn discard(&self, image: ImageId) {
        let library = self.live_library.library().clone();
        if let Ok(Err(error)) = off_thread(move || library.discard_begun(image)).await {
            tracing::warn!("the incomplete file of image {image} stays: {}", with_causes(&error));
        }
    }

    /// Looks at the library again. Returns whether an image is there.
    async fn look_for(&self, image: ImageId) -> bool {
        if let Err(error) = self.live_library.look().await {
            tracing::warn!("the library cannot be read: {}", with_causes(&error));
        }
        self.live_library.find(image).is_some()
    }

    /// Waits for a place. All who wait get one in turn.
    async fn place(&self, is_strangers: bool) -> [Option<SemaphorePermit<'_>>; 2] {
        // Nobody closes the semaphores.
        let for_strangers = match is_strangers {
            true => self.places_for_strangers.acquire().await.ok(),
            false => None,
        };
        [for_strangers, self.places.acquire().await.ok()]
    }

    /// The total size of all images of strangers except this one, including incomplete files.
    async fn bytes_of_strangers_without(&self, image: ImageId) -> u64 {
        let files = self.live_library.files().await.into_iter();
        let of_strangers = files.filter(|(other, owner, _)| {
            // If the image of an incomplete file is not awaited, its owner is unknown.
            let owner = owner.clone().or_else(|| self.awaited.owner(*other));
            *other != image && owner.is_none_or(|owner| self.is_stranger(&owner))
        });
        of_strangers.map(|(_, _, bytes)| bytes).sum()
    }
}

/// How much has arrived in one turn.
#[derive(Default)]
struct Gained(Option<(u64, u64)>);

impl Gained {
    fn note(&mut self, FetchProgress { verified, .. }: FetchProgress) {
        let (first, _) = self.0.unwrap_or((verified, verified));
        self.0 = Some((first, verified));
    }

    fn bytes(&self) -> u64 {
        self.0.map_or(0, |(first, last)| last.saturating_sub(first))
    }
}

#[cfg(test)]
mod tests {
    use std::{
        fs::{self, File},
        path::Path,
    };

    use stego::Cover;
    use veil_client::Client;
    use veil_crypto::identity::{ClusterKeys, KeyPair};
    use veil_env::{network::Pipes, system_clock};
    use veil_user::sealed_copy::fixtures::seal;

    use super::*;
    use crate::{Library, own_key::OwnKey};

    fn name(user: &str) -> UserName {
        user.parse().unwrap()
    }

    /// The arrivals of carl, who keeps images for dora. His cluster does not answer.
    async fn arrivals(folder: &Path) -> Arrivals {
        let carl = name("carl");
        let (own, cluster) = (KeyPair::from_seed([1; 32]), ClusterKeys::from_secret([1; 32]).public());
        let library = Library::at(folder);
        drop(library.keep(&carl).unwrap());
        let key = OwnKey::Given(own.clone());
        let live_library =
            LiveLibrary::open(library, carl.clone(), key, cluster, system_clock()).await.unwrap();
        let network = Arc::new(Pipes::default());
        let client = Client::new(network.clone(), vec!["n1".to_owned()], 1).unwrap();
        let downloads = Downloads::with_key(client, carl, own, cluster, network, Duration::ZERO);
        Arrivals::new(live_library, downloads, OnEvent::new(|_| {}), [name("dora")].into())
    }

    #[tokio::test]
    async fn everybody_is_a_stranger_but_those_whom_the_user_knows_or_keeps_images_for() {
        let folder = tempfile::tempdir().unwrap();
        let arrivals = arrivals(folder.path()).await;
        let strangers = || ["carl", "dora", "ben"].map(|user| arrivals.is_stranger(&name(user)));
        assert_eq!(strangers(), [false, false, true]);
        for is_known in [true, false] {
            arrivals.note(&name("dora"), is_known);
            arrivals.note(&name("ben"), is_known);
            assert_eq!(strangers(), [false, false, !is_known]);
        }
    }

    #[tokio::test]
    async fn files_of_strangers_count_after_a_restart_although_no_list_names_them_any_more() {
        let folder = tempfile::tempdir().unwrap();
        let (library, anna) = (Library::at(folder.path()), name("anna"));
        let sealed = seal(b"original", &Cover::standard()).0;
        library.put(ImageId(9), "Lake", &sealed).unwrap();
        let partial = library.path_for(ImageId(8), "").with_added_extension("part");
        File::create(partial).unwrap().set_len(1_000).unwrap();
        let (whole, part) = (sealed.len() as u64, 1_000);
        // The first start makes the index, and the second one reads it.
        for is_index_lost in [false, false, true] {
            if is_index_lost {
                fs::remove_file(library.hidden().join("index.redb")).unwrap();
            }
            let arrivals = arrivals(folder.path()).await;
            let without = async |image| arrivals.bytes_of_strangers_without(ImageId(image)).await;
            assert_eq!([without(7).await, without(8).await, without(9).await], [whole + part, whole, part]);
            arrivals.note(&anna, true);
            assert_eq!(without(7).await, part);
            assert!(arrivals.awaited.add(ImageId(8), &anna));
            assert_eq!(without(7).await, 0);
        }
    }

    #[tokio::test]
    async fn strangers_fill_neither_the_memory_nor_the_disk() {
        let folder = tempfile::tempdir().unwrap();
        let arrivals = arrivals(folder.path()).await;
        let ben = name("ben");
        let mut awaited: Vec<_> = (0..STRANGERS_AWAITED).map(|_| arrivals.room_for(&ben).unwrap()).collect();
        assert!(arrivals.room_for(&ben).is_err());
        // There is no limit for images of others.
        assert!(arrivals.room_for(&name("dora")).unwrap().is_none());
        drop(awaited.pop());
        assert!(arrivals.room_for(&ben).unwrap().is_some());

        let partial = arrivals.live_library.library().path_for(ImageId(0), "").with_added_extension("part");
        File::create(partial).unwrap().set_len(STRANGERS_LIMIT).unwrap();
        let subject = Subject { image: ImageId(1), title: String::new(), owner: ben };
        let told = Some(Event::TooMuch { subject: subject.clone(), limit: STRANGERS_LIMIT });
        assert_eq!(arrivals.until_it_ends(subject.clone()).await, told);
        assert_eq!(arrivals.until_it_ends(subject).await, None);
    }

    #[tokio::test(start_paused = true)]
    async fn images_for_which_the_disk_had_no_room_are_considered_again_after_a_while() {
        let folder = tempfile::tempdir().unwrap();
        let arrivals = arrivals(folder.path()).await;
        let partial = arrivals.live_library.library().path_for(ImageId(0), "").with_added_extension("part");
        File::create(partial).unwrap().set_len(STRANGERS_LIMIT).unwrap();
        let subject = Subject { image: ImageId(1), title: String::new(), owner: name("ben") };
        tokio::time::sleep(LONGEST_PAUSE).await;
        assert!(!arrivals.is_time_again());
        assert!(matches!(arrivals.until_it_ends(subject).await, Some(Event::TooMuch { .. })));
        assert!(!arrivals.is_time_again());
        tokio::time::sleep(LONGEST_PAUSE).await;
        assert!(arrivals.is_time_again() && !arrivals.is_time_again());
    }

    #[tokio::test]
    async fn nothing_is_said_of_an_image_that_somebody_else_has_put_there() {
        let folder = tempfile::tempdir().unwrap();
        let arrivals = arrivals(folder.path()).await;
        let (image, title) = (ImageId(9), "Lake".to_owned());
        arrivals.live_library.library().put(image, &title, &seal(b"original", &Cover::standard()).0).unwrap();
        assert!(arrivals.look_for(image).await);
        let ended = arrivals.until_it_ends(Subject { image, title, owner: name("anna") });
        assert_eq!(timeout(TURN, ended).await, Ok(None));
    }
}
