//! The library of a running peer: knows what is there, and notices changes.

mod looking;
mod serve;

use std::{cmp::Reverse, collections::BTreeSet, path::Path, sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use veil_crypto::{
    identity::PublicKey,
    seal::{SealError, SignedBlock},
};
use veil_env::{UnixClock, executor::spawn_blocking};
use veil_types::{ImageId, UserName};
use veil_user::{CopyError, SealedCopy, UserError};

use crate::{
    PeerError,
    library::{Index, Item, Library, Scan},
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
    /// Held while the files are checked, which may take long.
    looking: Mutex<()>,
    /// Held while the manifest of an own image is signed, which may take long.
    signing: Mutex<()>,
    /// The result of the last check. Never locked for long.
    scan: Mutex<Scan>,
    index: Mutex<Index>,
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
                library,
                looking: Mutex::default(),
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
        let inner = self.0.clone();
        off_thread(move || {
            let _looking = inner.looking.lock();
            inner.library.check_present()?;
            // A copy, so that others need not wait while files are read. If an own image is signed meanwhile, that is lost,
            // and it is signed again when somebody wants it.
            let mut scan = inner.scan.lock().clone();
            let changes = inner.library.update(&mut scan)?;
            let new: Vec<Item> = changes.new.iter().filter_map(|path| scan.get_mut(path).cloned()).collect();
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

    /// The size of the files of an owner whose images count, bytes.
    pub fn bytes_of(&self, owner: &UserName, counts: impl Fn(ImageId) -> bool) -> u64 {
        self.0
            .scan
            .lock()
            .items()
            .filter(|item| item.owner == *owner && counts(item.image))
            .map(Item::bytes)
            .sum()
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
    fn find(&self, image: ImageId) -> Option<Item> {
        self.copies(image).into_iter().next()
    }
}

/// Does work that reads or writes files.
pub async fn off_thread<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, PeerError> {
    spawn_blocking(work).await.map_err(|panic| PeerError::Broken { reason: panic.to_string() })
}

#[cfg(test)]
mod tests;
