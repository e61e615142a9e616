//! Changes the covered folder, tells the crash model of each change, and carries out its crashes.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, File, Permissions},
    io,
    ops::Range,
    os::unix::fs::{FileExt as _, MetadataExt as _, PermissionsExt as _, lchown},
    path::Path,
};

use rustix::{fs::FallocateFlags, io::Errno, process::geteuid};

use super::{
    model::{Inode, Model, PAGE, Rollback, SECTOR},
    protocol::{Entry, Loss},
    tree::{Change, Name, TRASH, Tree},
};

pub(super) struct Volume {
    pub(super) tree: Tree,
    pub(super) model: Model<Change>,
    /// Truncated to nothing, and not yet closed.
    emptied: BTreeSet<Inode>,
    /// Names in the trash that no crash can bring back.
    garbage: Vec<Name>,
}

impl Volume {
    pub(super) fn scan() -> io::Result<Self> {
        Ok(Self { tree: Tree::scan()?, model: Model::new(), emptied: BTreeSet::new(), garbage: Vec::new() })
    }

    /// Adds what `make` creates at a path. A symbolic link has no mode.
    pub(super) fn create(
        &mut self,
        name: Name,
        mode: Option<fuser::Mode>,
        owner: fuser::Owner,
        make: impl FnOnce(&Path) -> io::Result<()>,
    ) -> io::Result<Inode> {
        let path = self.tree.path_of(&name)?;
        let setgid = self.tree.metadata(name.0)?.mode() & libc::S_ISGID;
        make(&path)?;
        let inode = self.tree.adopt(name.clone())?;
        self.model.log(vec![Change::Added(name)]);
        if geteuid().is_root() {
            lchown(&path, Some(owner.uid), (setgid == 0).then_some(owner.gid))?;
        }
        if let Some(mode) = mode {
            let inherited = if self.tree.node(inode)?.kind.is_dir() { setgid } else { 0 };
            fs::set_permissions(&path, Permissions::from_mode(u32::from(mode.bits()) | inherited))?;
        }
        Ok(inode)
    }

    pub(super) fn link(&mut self, inode: Inode, name: Name) -> io::Result<()> {
        self.tree.link(inode, name).map(|change| self.model.log(vec![change]))
    }

    pub(super) fn remove(&mut self, name: Name) -> io::Result<()> {
        let removal = self.removal(name)?;
        self.move_all([removal])
    }

    fn removal(&mut self, name: Name) -> io::Result<(Name, Name)> {
        if !self.tree.node(self.tree.find(&name)?)?.children.is_empty() {
            return Err(Errno::NOTEMPTY.into());
        }
        Ok((name, self.tree.name_in_trash()))
    }

    pub(super) fn rename(&mut self, from: Name, to: Name) -> io::Result<()> {
        if self.tree.find(&to).is_err() {
            return self.move_all([(from, to)]);
        }
        let removal = self.removal(to.clone())?;
        // ext4's `auto_da_alloc`: replacing a file never leaves an empty one.
        self.model.order_data(self.tree.find(&from)?);
        self.move_all([removal, (from, to)])
    }

    pub(super) fn exchange(&mut self, one: Name, other: Name) -> io::Result<()> {
        let spare = self.tree.name_in_trash();
        self.move_all([(one.clone(), spare.clone()), (other.clone(), one), (spare, other)])
    }

    /// Makes all moves or none, as one journal entry.
    fn move_all(&mut self, moves: impl IntoIterator<Item = (Name, Name)>) -> io::Result<()> {
        let mut changes = Vec::new();
        let result = moves
            .into_iter()
            .try_for_each(|(from, to)| self.tree.rename(from, to).map(|change| changes.push(change)));
        if result.is_err() {
            changes.drain(..).rev().try_for_each(|change| self.tree.undo(change).map(drop))?;
        }
        self.model.log(changes);
        result
    }

    pub(super) fn write(&mut self, inode: Inode, offset: u64, data: &[u8]) -> io::Result<()> {
        let file = self.tree.file(inode)?;
        self.model.write(inode, size(&file)?, offset..offset + data.len() as u64, |at| page(&file, at))?;
        file.write_all_at(data, offset)
    }

    /// Sends a part of a file to the drive, whose cache the next sync of any file empties.
    pub(super) fn write_out(&mut self, inode: Inode, range: Range<u64>) -> io::Result<()> {
        self.model.flush_range(inode, self.tree.metadata(inode)?.len(), range);
        Ok(())
    }

    pub(super) fn truncate(&mut self, inode: Inode, length: u64) -> io::Result<()> {
        let file = self.tree.file(inode)?;
        let size = size(&file)?;
        if length != size {
            self.model.reshape(inode, size, length..size, |at| page(&file, at))?;
        }
        if length == 0 {
            self.emptied.insert(inode);
        }
        file.set_len(length)
    }

    pub(super) fn allocate(
        &mut self,
        inode: Inode,
        offset: u64,
        length: u64,
        mode: FallocateFlags,
    ) -> io::Result<()> {
        let file = self.tree.file(inode)?;
        let size = size(&file)?;
        let end = offset + length;
        if mode.intersects(FallocateFlags::PUNCH_HOLE | FallocateFlags::ZERO_RANGE) {
            self.model.reshape(inode, size, offset..end, |at| page(&file, at))?;
        } else if end > size && !mode.contains(FallocateFlags::KEEP_SIZE) {
            self.model.reshape(inode, size, 0..0, |at| page(&file, at))?;
        }
        Ok(rustix::fs::fallocate(&file, mode, offset, length)?)
    }

    /// The other half of `auto_da_alloc`: a file that was truncated and rewritten is flushed when it is closed.
    pub(super) fn close(&mut self, inode: Inode) {
        if self.emptied.remove(&inode) {
            self.model.flush(inode);
        }
    }

    pub(super) fn collect_garbage(&mut self) {
        self.garbage.extend(self.model.take_durable().into_iter().filter_map(|change| match change {
            Change::Added(name @ (TRASH, _)) | Change::Moved { to: name @ (TRASH, _), .. } => Some(name),
            _ => None,
        }));
        for name in std::mem::take(&mut self.garbage) {
            if self.tree.is_open(&name) {
                self.garbage.push(name);
            } else if let Ok(Some(inode)) = self.tree.purge(&name) {
                self.model.forget(inode);
            }
        }
    }

    /// Also returns the names that the kernel has to forget.
    pub(super) fn crash(&mut self, seed: u64) -> io::Result<(Vec<Loss>, Vec<Name>)> {
        self.collect_garbage();
        self.emptied.clear();
        let before = self.tree.listing();
        let crash = self.model.crash(seed);
        let mut stale = Vec::new();
        for change in crash.undo {
            let (from, to) = self.tree.undo(change)?;
            stale.push(from);
            self.garbage.extend((to.0 == TRASH).then_some(to));
        }
        let after = self.tree.listing();
        let survivors = BTreeSet::from_iter(after.values());
        let mut lost = BTreeMap::new();
        for (inode, rollback) in crash.files.iter().filter(|(inode, _)| survivors.contains(inode)) {
            lost.insert(inode, roll_back(&*self.tree.file(*inode)?, rollback)?);
        }
        for inode in before.values().filter(|inode| !survivors.contains(inode)) {
            let found = self.tree.metadata(*inode)?;
            lost.insert(inode, if found.is_file() { found.len() } else { 0 });
        }
        let paths = BTreeSet::from_iter(before.keys().chain(after.keys()));
        let losses = paths.into_iter().filter_map(|path| {
            let bytes = before.get(path).and_then(|inode| lost.get(inode)).copied().unwrap_or(0);
            let entry = match after.get(path) {
                None => Entry::Vanished,
                same if same == before.get(path) => Entry::Kept,
                Some(_) => Entry::Restored,
            };
            (bytes > 0 || entry != Entry::Kept).then(|| Loss {
                path: path.display().to_string(),
                bytes,
                entry,
            })
        });
        Ok((losses.collect(), stale))
    }
}

/// Returns how many bytes differ afterwards.
fn roll_back(file: &File, rollback: &Rollback) -> io::Result<u64> {
    let before = size(file)?;
    let after = rollback.size.unwrap_or(before);
    let mut changed = before.abs_diff(after);
    file.set_len(after)?;
    for (&offset, old) in rollback.sectors.range(..after) {
        let current = read(file, offset, SECTOR)?;
        let old = &old[..current.len()];
        if current != old {
            let common = current.iter().zip(old).take(before.saturating_sub(offset) as usize);
            changed += common.filter(|(current, old)| current != old).count() as u64;
            file.write_all_at(old, offset)?;
        }
    }
    Ok(changed)
}

/// Not `stat`, after which the kernel would journal a finer timestamp for the next write.
pub(super) fn size(mut file: &File) -> io::Result<u64> {
    io::Seek::seek(&mut file, io::SeekFrom::End(0))
}

/// Returns less only at the end of the file.
pub(crate) fn read(file: &File, offset: u64, length: usize) -> io::Result<Vec<u8>> {
    let mut data = vec![0; length];
    let mut filled = 0;
    while filled < data.len() {
        match file.read_at(&mut data[filled..], offset + filled as u64)? {
            0 => data.truncate(filled),
            count => filled += count,
        }
    }
    Ok(data)
}

/// The page at an offset, or nothing if it is all zeros.
pub(super) fn page(file: &File, offset: u64) -> io::Result<Vec<u8>> {
    let data = read(file, offset, PAGE as usize)?;
    Ok(if [0; PAGE as usize].starts_with(&data) { Vec::new() } else { data })
}
