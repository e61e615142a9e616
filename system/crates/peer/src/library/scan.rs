//! Finds out which sealed images are in a folder. Only files that have changed are read again.

use std::{
    collections::{HashMap, HashSet},
    fs::{self, Metadata},
    io::ErrorKind,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use serde::{Deserialize, Serialize};
use stego::StegoError;
use veil_crypto::seal::{SealError, SignedBlock};
use veil_types::{ImageId, UserName, shown};
use veil_user::{CopyError, Reading, SealedCopy, UserError, pictures};

use crate::transfer::{SignedManifest, image_in};

/// How long to wait for a file that another program is changing. It is looked at again later.
const LOCKED: Duration = Duration::from_millis(50);

/// Tells whether a file has changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Stamp {
    inode: u64,
    bytes: u64,
    /// Of the last change, nanoseconds since the Unix epoch.
    changed_ns: i128,
}

/// A sealed image in a library.
#[derive(Debug, Clone, PartialEq)]
pub struct Item {
    /// The path of the file.
    pub path: PathBuf,
    /// Its state when it was read.
    pub stamp: Stamp,
    /// The id in its permission block.
    pub image: ImageId,
    /// Who owns it, as the file says.
    pub owner: UserName,
    /// The manifest, which is needed to pass it on.
    pub manifest: Option<SignedManifest>,
}

impl Item {
    /// The size of the file, bytes.
    pub fn bytes(&self) -> u64 {
        self.stamp.bytes
    }

    /// The words of its title, as far as the name of the file tells.
    pub fn title(&self) -> &str {
        let name = self.path.file_stem().and_then(|name| name.to_str()).unwrap_or_default();
        // `veil` puts the id behind them.
        name.strip_suffix(self.image.to_string().as_str()).unwrap_or(name).trim_end()
    }

    /// Whether the file has the name that `veil` has given it.
    pub(crate) fn has_given_name(&self) -> bool {
        let name = self.path.file_name().and_then(|name| name.to_str());
        name.and_then(image_in) == Some(self.image)
    }
}

/// What is known about the files of a folder.
#[derive(Debug, Clone, Default)]
pub struct Scan {
    /// Shared, because each look at the folder works on a copy.
    items: HashMap<PathBuf, Arc<Item>>,
    /// Other pictures than sealed images, so that they are not read again.
    others: HashMap<PathBuf, Stamp>,
    /// Files that could not be read, which says nothing about their content.
    unread: HashSet<PathBuf>,
    /// The files of each image.
    paths: HashMap<ImageId, Vec<PathBuf>>,
    /// The size of each owner's files, bytes.
    bytes: HashMap<UserName, u64>,
}

/// What has changed since the last look.
#[derive(Debug, Default, PartialEq)]
pub struct Changes {
    /// Files that are new, or were changed.
    pub new: Vec<PathBuf>,
    /// Files that are gone, or hold no sealed image any more.
    pub gone: Vec<PathBuf>,
}

impl Changes {
    pub fn is_empty(&self) -> bool {
        self.new.is_empty() && self.gone.is_empty()
    }
}

impl Stamp {
    /// The size of the file, bytes.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    pub(crate) fn changed_ns(&self) -> i128 {
        self.changed_ns
    }

    /// Whether only the inode differs, if anything.
    pub(crate) fn is_like(&self, other: &Self) -> bool {
        (self.bytes, self.changed_ns) == (other.bytes, other.changed_ns)
    }

    pub(crate) fn of(found: &Metadata) -> Self {
        let changed_ns = i128::from(found.mtime()) * 1_000_000_000 + i128::from(found.mtime_nsec());
        Self { inode: found.ino(), bytes: found.len(), changed_ns }
    }
}

impl Scan {
    /// Continues with what was known before.
    pub fn of(items: impl IntoIterator<Item = Item>) -> Self {
        let mut scan = Self::default();
        items.into_iter().for_each(|item| scan.insert(item));
        scan
    }

    /// Adds a file, or replaces what was known of it.
    pub fn insert(&mut self, item: Item) {
        self.remove(&item.path);
        self.others.remove(&item.path);
        self.paths.entry(item.image).or_insert_with(|| Vec::with_capacity(1)).push(item.path.clone());
        *self.bytes.entry(item.owner.clone()).or_default() += item.bytes();
        self.items.insert(item.path.clone(), Arc::new(item));
    }

    fn remove(&mut self, path: &Path) -> Option<PathBuf> {
        let (path, item) = self.items.remove_entry(path)?;
        let mut copies = self.paths.remove(&item.image).unwrap_or_default();
        copies.retain(|other| *other != path);
        self.paths.extend((!copies.is_empty()).then_some((item.image, copies)));
        self.bytes.entry(item.owner.clone()).and_modify(|bytes| *bytes -= item.bytes());
        Some(path)
    }

    /// The size of an owner's files, bytes.
    pub fn bytes_of(&self, owner: &UserName) -> u64 {
        self.bytes.get(owner).copied().unwrap_or(0)
    }

    /// Whether a file was read, and holds no sealed image.
    pub fn is_other(&self, path: &Path) -> bool {
        self.others.contains_key(path)
    }

    /// The files with an image.
    pub fn copies(&self, image: ImageId) -> impl Iterator<Item = &Item> {
        self.paths.get(&image).into_iter().flatten().filter_map(|path| self.items.get(path)).map(Arc::as_ref)
    }

    /// The files that could not be read.
    pub fn unread(&self) -> Vec<PathBuf> {
        self.unread.iter().cloned().collect()
    }

    pub fn items(&self) -> impl Iterator<Item = &Item> {
        self.items.values().map(Arc::as_ref)
    }

    pub fn get_mut(&mut self, path: &Path) -> Option<&mut Item> {
        self.items.get_mut(path).map(Arc::make_mut)
    }

    /// Looks at all files of the folder. `manifest_file` tells where the manifest of a fetched image is.
    pub fn update(
        &mut self,
        folder: &Path,
        manifest_file: impl Fn(ImageId) -> PathBuf,
    ) -> Result<Changes, UserError> {
        let found = pictures(folder)?;
        let (mut changes, unread) = (Changes::default(), std::mem::take(&mut self.unread));
        for path in &found {
            let known = self.items.get(path);
            let read = fs::metadata(path).map_err(CopyError::from).and_then(|found| {
                let stamp = Stamp::of(&found);
                if known.is_some_and(|item| item.stamp == stamp) || self.others.get(path) == Some(&stamp) {
                    return Ok(None);
                }
                read_item(path, stamp, &manifest_file).map(|item| Some((stamp, item)))
            });
            match read {
                Ok(None) => {}
                Ok(Some((_, Some(mut item)))) => {
                    // It does not depend on the permission block, which changes from time to time.
                    item.manifest =
                        item.manifest.or_else(|| known.filter(|known| known.image == item.image)?.manifest);
                    self.insert(item);
                    changes.new.push(path.clone());
                }
                Ok(Some((stamp, None))) => {
                    self.others.insert(path.clone(), stamp);
                    changes.gone.extend(self.remove(path));
                }
                Err(error) => {
                    if !unread.contains(path)
                        && matches!(&error, CopyError::Io(io) if io.kind() != ErrorKind::NotFound)
                    {
                        tracing::warn!("{} cannot be read now: {error}", shown(path));
                    }
                    self.unread.insert(path.clone());
                }
            }
        }
        // `pictures` sorts them.
        let is_there =
            |path: &Path| found.binary_search_by(|other| other.as_os_str().cmp(path.as_os_str())).is_ok();
        self.others.retain(|path, _| is_there(path));
        let gone = Vec::from_iter(self.items.keys().filter(|path| !is_there(path)).cloned());
        changes.gone.extend(gone.iter().filter_map(|path| self.remove(path)));
        Ok(changes)
    }
}

/// Reads what a file contains. `None` if that is no sealed image, and an error if it is not known.
pub(super) fn read_item(
    path: &Path,
    stamp: Stamp,
    manifest_file: impl Fn(ImageId) -> PathBuf,
) -> Result<Option<Item>, CopyError> {
    let block = match block_of(path) {
        Err(CopyError::Seal(_) | CopyError::TooLarge { .. }) => return Ok(None),
        block => block?,
    };
    let (image, owner) = (block.unverified().image, block.unverified().owner.clone());
    let manifest = SignedManifest::read_if_there(&manifest_file(image))?;
    Ok(Some(Item { path: path.to_owned(), stamp, image, owner, manifest }))
}

/// Reads the permission block of a file. If a program was killed while it replaced the block, the file is repaired first.
fn block_of(path: &Path) -> Result<SignedBlock, CopyError> {
    // The file is closed here, before it is opened for a change.
    match Reading::open(path, LOCKED).and_then(|copy| copy.block()) {
        Err(CopyError::Seal(SealError::Picture(StegoError::Interrupted))) => {
            let mut copy = SealedCopy::open(path, LOCKED)?;
            copy.repair()?;
            copy.present().block()
        }
        read => read,
    }
}
