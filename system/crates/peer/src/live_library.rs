//! The library of a running peer: knows what is there, and notices changes.

mod looking;
mod serve;
pub mod verify;

use std::{
    cmp::Reverse,
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use parking_lot::{Mutex, MutexGuard};
use tokio::{
    sync::{Notify, watch},
    time::Instant,
};
use veil_crypto::{
    identity::PublicKey,
    seal::{SealError, SignedBlock},
};
use veil_env::{UnixClock, executor::spawn_blocking};
use veil_types::{ImageId, UserName};
use veil_user::{CopyError, SealedCopy, UserError};

use crate::{
    PeerError,
    library::{Index, Item, Library, Scan, trash::Trash},
    own_key::OwnKey,
    transfer::HashCache,
};

/// How long to wait for a file that another program uses.
const LOCKED: Duration = Duration::from_secs(10);

/// The files of a running peer. Clones share state.
#[derive(Clone)]
pub struct LiveLibrary(Arc<Inner>);

struct Inner {
    user: UserName,
    key: OwnKey,
    /// Verifies tickets.
    cluster: PublicKey,
    clock: UnixClock,
    library: Library,
    /// Held while the files are checked, which may take long. Those who wait for it take no thread.
    looking: Arc<tokio::sync::Mutex<()>>,
    /// Held while the manifest of an own image is signed, which may take long.
    signing: Mutex<()>,
    /// The result of the last check. Never locked for long.
    scan: Mutex<Scan>,
    index: Mutex<Index>,
    /// What the index lacks. Each write syncs the disk, so these are written together.
    unsaved: Mutex<Vec<Item>>,
    /// Images whose files are new, have changed or could not be served, and were not verified since.
    unverified: Mutex<BTreeSet<ImageId>>,
    trash: Mutex<Trash>,
    hashes: HashCache,
    /// Counts the changes of the library.
    changes: watch::Sender<u64>,
    deliveries: Notify,
}

impl LiveLibrary {
    /// Reads the index of the library, and then what has changed since.
    pub async fn open(
        library: Library,
        user: UserName,
        key: OwnKey,
        cluster: PublicKey,
        clock: UnixClock,
    ) -> Result<Self, PeerError> {
        let live_library = off_thread(move || {
            let index = library.index();
            Self(Arc::new(Inner {
                user,
                key,
                cluster,
                clock,
                trash: Mutex::new(Trash::of(&library)),
                library,
                unsaved: Mutex::default(),
                unverified: Mutex::default(),
                looking: Arc::default(),
                signing: Mutex::default(),
                scan: Mutex::new(Scan::of(index.items())),
                index: Mutex::new(index),
                hashes: HashCache::default(),
                changes: watch::Sender::new(0),
                deliveries: Notify::new(),
            }))
        });
        let live_library = live_library.await?;
        live_library.look().await?;
        Ok(live_library)
    }

    /// The folder with the files.
    pub fn library(&self) -> &Library {
        &self.0.library
    }

    /// Checks the files again, and wakes requests that wait for one of them.
    pub async fn look(&self) -> Result<(), PeerError> {
        let (inner, looking) = (self.0.clone(), self.0.looking.clone().lock_owned().await);
        off_thread(move || {
            let _looking = looking;
            inner.library.check_present()?;
            inner.save();
            // A copy, so that others need not wait while files are read. If an own image is signed meanwhile, that is lost,
            // and it is signed again when somebody wants it.
            let mut scan = inner.scan.lock().clone();
            let changes = inner.library.update(&mut scan)?;
            let new: Vec<Item> = changes.new.iter().filter_map(|path| scan.get_mut(path).cloned()).collect();
            inner.unverified.lock().extend(new.iter().map(|item| item.image));
            *inner.scan.lock() = scan;
            if new.iter().any(|item| item.owner == inner.user) || !changes.gone.is_empty() {
                inner.deliveries.notify_one();
            }
            if !changes.is_empty() {
                inner.changes.send_modify(|count| *count += 1);
                inner.index.lock().write(&new, &changes.gone);
            }
            Ok(())
        })
        .await?
    }

    /// Adds one new file, without a look at the others. It `is_verified` if it was just fetched.
    pub async fn add(&self, path: PathBuf, is_verified: bool) -> Result<(), PeerError> {
        let (inner, looking) = (self.0.clone(), self.0.looking.clone().lock_owned().await);
        off_thread(move || {
            let _looking = looking;
            let Some(item) = inner.library.read_item(&path).map_err(UserError::from)? else { return Ok(()) };
            if is_verified {
                // The damaged file that it replaces, if there is one, is of no use any more.
                drop(fs::remove_file(path.with_added_extension("damaged")));
            } else {
                inner.unverified.lock().insert(item.image);
            }
            if item.owner == inner.user {
                inner.deliveries.notify_one();
            }
            inner.unsaved.lock().push(item.clone());
            inner.scan.lock().insert(item);
            inner.changes.send_modify(|count| *count += 1);
            Ok(())
        })
        .await?
    }

    /// The deleted images that are still kept for their owners.
    pub fn trash(&self) -> MutexGuard<'_, Trash> {
        self.0.trash.lock()
    }

    /// Notified when images have come or gone.
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.0.changes.subscribe()
    }

    /// The images that this peer can pass on: the user's own, and those of others with their manifests. Those of strangers
    /// come last, so that they cannot crowd out the others. Otherwise, the newest are first.
    pub fn offers(&self, is_stranger: impl Fn(&UserName) -> bool) -> Vec<ImageId> {
        let scan = self.0.scan.lock();
        let offered = scan.items().filter(|item| item.owner == self.0.user || item.manifest.is_some());
        // Their ids begin with the time.
        let ranked: BTreeSet<_> =
            offered.map(|item| (is_stranger(&item.owner), Reverse(item.image))).collect();
        ranked.into_iter().map(|(_, Reverse(image))| image).collect()
    }

    /// Notified when deliveries may have changed: an own image has come, gone, or was requested.
    pub fn deliveries(&self) -> &Notify {
        &self.0.deliveries
    }

    /// The size of the files of an owner, without those of some images, bytes.
    pub fn bytes_of(&self, owner: &UserName, without: impl Iterator<Item = ImageId>) -> u64 {
        let scan = self.0.scan.lock();
        let left_out = without.flat_map(|image| scan.copies(image)).filter(|item| item.owner == *owner);
        scan.bytes_of(owner) - left_out.map(Item::bytes).sum::<u64>()
    }

    /// All images that are there.
    pub fn images(&self) -> BTreeSet<ImageId> {
        self.0.scan.lock().items().map(|item| item.image).collect()
    }

    /// How many files there are.
    pub fn len(&self) -> usize {
        self.0.scan.lock().items().count()
    }

    /// The file with an image, if it is there.
    pub fn find(&self, image: ImageId) -> Option<Item> {
        self.0.find(image)
    }

    /// The images that were fetched once and are gone, because the user has deleted them.
    pub async fn deleted(&self) -> Result<BTreeSet<ImageId>, PeerError> {
        let inner = self.0.clone();
        off_thread(move || {
            let mut gone = inner.library.ever_fetched();
            // The peer may have been killed before the file got its name.
            let partial = inner.library.partial_images()?;
            let scan = inner.scan.lock();
            for image in scan.items().map(|item| &item.image).chain(partial.keys()) {
                gone.remove(image);
            }
            Ok(gone)
        })
        .await?
    }

    /// All files with their images, owners and sizes in bytes. Incomplete ones do not say who owns the image.
    pub async fn files(&self) -> Vec<(ImageId, Option<UserName>, u64)> {
        let inner = self.0.clone();
        let files = off_thread(move || {
            // If the folder cannot be read, nothing can be fetched into it either.
            let partial = inner.library.partial_images().unwrap_or_default();
            let partial = partial.into_iter().map(|(image, bytes)| (image, None, bytes));
            let scan = inner.scan.lock();
            let whole = scan.items().map(|item| (item.image, Some(item.owner.clone()), item.bytes()));
            whole.chain(partial).collect()
        });
        files.await.unwrap_or_default()
    }

    /// Writes a newer permission block into all files with an image.
    pub async fn replace_block(&self, image: ImageId, block: SignedBlock) -> Result<(), PeerError> {
        let inner = self.0.clone();
        off_thread(move || {
            block.verify(&inner.cluster).map_err(UserError::from)?;
            let replaced = inner.copies(image).into_iter().map(|item| replace_block(&item.path, &block));
            // If one file cannot be changed, the others are still updated.
            let results: Vec<_> = replaced.collect();
            Ok(results.into_iter().collect::<Result<(), _>>().map_err(UserError::from)?)
        })
        .await?
    }
}

/// Writes a newer permission block into a file, unless it has this one or a newer one already.
fn replace_block(path: &Path, block: &SignedBlock) -> Result<(), CopyError> {
    let mut copy = SealedCopy::open(path, LOCKED)?;
    if copy.present().block()?.unverified().revision == block.unverified().revision {
        return Ok(());
    }
    match copy.replace_block(block) {
        Err(CopyError::Seal(SealError::OlderBlock { .. })) => Ok(()),
        replaced => replaced,
    }
}

impl Inner {
    fn save(&self) {
        let items = std::mem::take(&mut *self.unsaved.lock());
        if !items.is_empty() {
            self.index.lock().write(&items, &[]);
        }
    }

    fn find(&self, image: ImageId) -> Option<Item> {
        self.copies(image).into_iter().next()
    }
}

/// When work on the whole library that has `begun` may be repeated. It then takes a fixed share of the time. After each new
/// file, its cost would grow with the square of the library.
pub fn rested(begun: Instant) -> Instant {
    Instant::now() + (20 * begun.elapsed()).min(Duration::from_secs(10))
}

/// Does work that reads or writes files.
pub async fn off_thread<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, PeerError> {
    spawn_blocking(work).await.map_err(|panic| PeerError::Broken { reason: panic.to_string() })
}

#[cfg(test)]
mod tests;
