//! Carries out FUSE requests on the files of this machine.

use std::{
    collections::HashMap,
    ffi::OsStr,
    fs::{self, DirEntry, File, Permissions},
    io,
    os::{
        fd::AsRawFd as _,
        unix::fs::{
            DirBuilderExt as _, DirEntryExt as _, FileExt as _, MetadataExt as _, PermissionsExt as _,
        },
    },
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use fuser::{
    FileAttr, FileHandle, FileType, Filesystem, FopenFlags, Generation, INodeNo, InitFlags, KernelConfig,
    LockOwner, LockType, Mode, OpenFlags, Owner, RenameFlags, ReplyAttr, ReplyCreate, ReplyData,
    ReplyDirectory, ReplyEmpty, ReplyEntry, ReplyOpen, ReplyStatfs, ReplyWrite, Request, SecurityContext,
    SetAttr, WriteFlags,
};
use parking_lot::Mutex;
use rustix::{
    fs::{AtFlags, CWD, FlockOperation, OFlags, Timestamps},
    io::Errno,
};

use crate::disk::{answer, read_at, timespec};

/// For how long the container may miss a change that this machine makes.
const TTL: Duration = Duration::from_secs(1);
const CACHED: FopenFlags = FopenFlags::FOPEN_KEEP_CACHE;

/// The inode, type and name of a file in a folder.
type Entry = (u64, FileType, std::ffi::OsString);

pub(super) struct Files(Mutex<Tables>);

#[derive(Default)]
struct Tables {
    /// The files that the kernel knows, by their numbers there. Each is opened as a path, and has a count of lookups.
    nodes: HashMap<u64, (Arc<File>, u64)>,
    /// Those numbers, by device and inode.
    numbers: HashMap<(u64, u64), u64>,
    open: HashMap<u64, Arc<File>>,
    listings: HashMap<u64, Arc<Vec<Entry>>>,
    last: u64,
}

impl Tables {
    fn next(&mut self) -> u64 {
        self.last += 1;
        self.last
    }
}

/// A path that leads to a file even after it was moved or removed.
fn path(file: &File) -> PathBuf {
    format!("/proc/self/fd/{}", file.as_raw_fd()).into()
}

fn open(path: &Path, flags: OFlags, mode: u32) -> io::Result<File> {
    Ok(rustix::fs::open(path, flags | OFlags::CLOEXEC, mode.into())?.into())
}

fn flags(OpenFlags(flags): OpenFlags) -> OFlags {
    let kept = OFlags::RWMODE | OFlags::APPEND | OFlags::TRUNC | OFlags::EXCL;
    OFlags::from_bits_retain(flags.cast_unsigned()) & kept
}

fn attributes(file: &File, number: u64) -> io::Result<FileAttr> {
    Ok(FileAttr { ino: INodeNo(number), ..FileAttr::try_from(&file.metadata()?)? })
}

impl Files {
    pub(super) fn new() -> io::Result<Self> {
        let files = Self(Mutex::default());
        // The root has the number 1.
        files.find(Path::new("/")).map(|_| files)
    }

    fn node(&self, INodeNo(number): INodeNo) -> io::Result<Arc<File>> {
        Ok(self.0.lock().nodes.get(&number).ok_or(Errno::STALE)?.0.clone())
    }

    fn handle(&self, FileHandle(number): FileHandle) -> io::Result<Arc<File>> {
        Ok(self.0.lock().open.get(&number).ok_or(Errno::BADF)?.clone())
    }

    fn keep_open(&self, file: File) -> FileHandle {
        let tables = &mut *self.0.lock();
        let number = tables.next();
        tables.open.insert(number, file.into());
        FileHandle(number)
    }

    /// Counts a lookup of a file.
    fn find(&self, path: &Path) -> io::Result<FileAttr> {
        let file = open(path, OFlags::PATH | OFlags::NOFOLLOW, 0)?;
        let (found, tables) = (file.metadata()?, &mut *self.0.lock());
        let unused = tables.next();
        let number = *tables.numbers.entry((found.dev(), found.ino())).or_insert(unused);
        let (file, lookups) = tables.nodes.entry(number).or_insert((file.into(), 0));
        *lookups += 1;
        attributes(file, number)
    }

    fn at<T>(
        &self,
        folder: INodeNo,
        name: &OsStr,
        action: impl FnOnce(&Path) -> io::Result<T>,
    ) -> io::Result<T> {
        let folder = self.node(folder)?;
        action(&path(&folder).join(name))
    }

    /// Answers with an entry of a folder, after `make` has created it.
    fn entry(
        &self,
        folder: INodeNo,
        name: &OsStr,
        reply: ReplyEntry,
        make: impl FnOnce(&Path) -> io::Result<()>,
    ) {
        let found = self.at(folder, name, |path| make(path).and_then(|()| self.find(path)));
        answer!(reply, found, found => reply.entry(&TTL, &found, Generation(0)));
    }
}

impl Filesystem for Files {
    fn init(&mut self, _: &Request, config: &mut KernelConfig) -> io::Result<()> {
        // A kernel that refuses either has a lower limit, or caches for longer.
        let _ = config.set_max_write(super::MAX_DATA);
        let _ = config.add_capabilities(InitFlags::FUSE_AUTO_INVAL_DATA);
        // Other commands tell by a lock that a folder is in use.
        config.add_capabilities(InitFlags::FUSE_FLOCK_LOCKS).map_err(|_| Errno::NOSYS.into())
    }

    fn lookup(&self, _: &Request, folder: INodeNo, name: &OsStr, reply: ReplyEntry) {
        self.entry(folder, name, reply, |_| Ok(()));
    }

    fn forget(&self, _: &Request, INodeNo(number): INodeNo, count: u64) {
        let tables = &mut *self.0.lock();
        let Some((file, lookups)) = tables.nodes.get_mut(&number) else { return };
        *lookups = lookups.saturating_sub(count);
        if *lookups == 0
            && let Ok(found) = file.metadata()
        {
            tables.numbers.remove(&(found.dev(), found.ino()));
            tables.nodes.remove(&number);
        }
    }

    fn getattr(&self, _: &Request, node: INodeNo, _: Option<FileHandle>, reply: ReplyAttr) {
        answer!(reply, self.node(node).and_then(|file| attributes(&file, node.0)), found => reply.attr(&TTL, &found));
    }

    fn setattr(
        &self,
        _: &Request,
        node: INodeNo,
        SetAttr { mode, uid, gid, size, atime, mtime, .. }: SetAttr,
        handle: Option<FileHandle>,
        _: bool,
        reply: ReplyAttr,
    ) {
        let changed = self.node(node).and_then(|file| {
            let path = path(&file);
            if uid.is_some() || gid.is_some() {
                std::os::unix::fs::chown(&path, uid, gid)?;
            }
            mode.map(|mode| fs::set_permissions(&path, Permissions::from_mode(mode.bits().into())))
                .transpose()?;
            if let Some(size) = size {
                let anew = || open(&path, OFlags::WRONLY, 0).map(Arc::new);
                handle.map_or_else(anew, |handle| self.handle(handle))?.set_len(size)?;
            }
            if atime.is_some() || mtime.is_some() {
                let times = Timestamps { last_access: timespec(atime), last_modification: timespec(mtime) };
                rustix::fs::utimensat(CWD, &path, &times, AtFlags::empty())?;
            }
            attributes(&file, node.0)
        });
        answer!(reply, changed, found => reply.attr(&TTL, &found));
    }

    fn readlink(&self, _: &Request, node: INodeNo, reply: ReplyData) {
        let target = self.node(node).and_then(|file| Ok(rustix::fs::readlinkat(&*file, "", Vec::new())?));
        answer!(reply, target, target => reply.data(target.as_bytes()));
    }

    fn mknod(
        &self,
        _: &Request,
        folder: INodeNo,
        name: &OsStr,
        kind: FileType,
        mode: Mode,
        _: Mode,
        _: u32,
        _: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        self.entry(folder, name, reply, |path| {
            let kind = match kind {
                FileType::NamedPipe => rustix::fs::FileType::Fifo,
                FileType::Socket => rustix::fs::FileType::Socket,
                _ => return Err(Errno::PERM.into()),
            };
            Ok(rustix::fs::mknodat(CWD, path, kind, u32::from(mode.bits()).into(), 0)?)
        });
    }

    fn mkdir(
        &self,
        _: &Request,
        folder: INodeNo,
        name: &OsStr,
        mode: Mode,
        _: Mode,
        _: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        self.entry(folder, name, reply, |path| fs::DirBuilder::new().mode(mode.bits().into()).create(path));
    }

    fn symlink(
        &self,
        _: &Request,
        folder: INodeNo,
        name: &OsStr,
        target: &Path,
        _: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        self.entry(folder, name, reply, |path| std::os::unix::fs::symlink(target, path));
    }

    fn link(&self, _: &Request, node: INodeNo, folder: INodeNo, name: &OsStr, reply: ReplyEntry) {
        self.entry(folder, name, reply, |to| {
            let file = self.node(node)?;
            Ok(rustix::fs::linkat(CWD, path(&file), CWD, to, AtFlags::SYMLINK_FOLLOW)?)
        });
    }

    fn create(
        &self,
        _: &Request,
        folder: INodeNo,
        name: &OsStr,
        mode: Mode,
        _: Mode,
        how: OpenFlags,
        _: bool,
        _: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyCreate,
    ) {
        let created = self.at(folder, name, |path| {
            let file = open(path, flags(how) | OFlags::CREATE, mode.bits().into())?;
            Ok((self.find(path)?, self.keep_open(file)))
        });
        answer!(reply, created, (found, handle) => reply.created(&TTL, &found, Generation(0), handle, CACHED));
    }

    fn unlink(&self, _: &Request, folder: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        answer!(reply, self.at(folder, name, |path| fs::remove_file(path)));
    }

    fn rmdir(&self, _: &Request, folder: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        answer!(reply, self.at(folder, name, |path| fs::remove_dir(path)));
    }

    fn rename(
        &self,
        _: &Request,
        folder: INodeNo,
        name: &OsStr,
        new_folder: INodeNo,
        new_name: &OsStr,
        how: RenameFlags,
        _: Option<Owner>,
        reply: ReplyEmpty,
    ) {
        let how = rustix::fs::RenameFlags::from_bits_retain(how.bits());
        let rename = |from: &Path| {
            self.at(new_folder, new_name, |to| Ok(rustix::fs::renameat_with(CWD, from, CWD, to, how)?))
        };
        answer!(reply, self.at(folder, name, rename));
    }

    fn open(&self, _: &Request, node: INodeNo, how: OpenFlags, _: bool, reply: ReplyOpen) {
        let opened = self.node(node).and_then(|file| open(&path(&file), flags(how), 0));
        answer!(reply, opened, file => reply.opened(self.keep_open(file), CACHED));
    }

    fn read(
        &self,
        _: &Request,
        _: INodeNo,
        handle: FileHandle,
        offset: u64,
        size: u32,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyData,
    ) {
        let data = self.handle(handle).and_then(|file| read_at(&file, offset, size as usize));
        answer!(reply, data, data => reply.data(&data));
    }

    fn write(
        &self,
        _: &Request,
        _: INodeNo,
        handle: FileHandle,
        offset: u64,
        data: &[u8],
        _: WriteFlags,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyWrite,
    ) {
        let written = self.handle(handle).and_then(|file| file.write_all_at(data, offset));
        answer!(reply, written, () => reply.written(data.len() as u32));
    }

    fn flush(&self, _: &Request, _: INodeNo, _: FileHandle, _: LockOwner, reply: ReplyEmpty) {
        // The kernel does not ask again.
        reply.error(fuser::Errno::ENOSYS);
    }

    fn flock(
        &self,
        _: &Request,
        _: INodeNo,
        handle: FileHandle,
        _: LockOwner,
        kind: LockType,
        _: u32,
        waits: bool,
        reply: ReplyEmpty,
    ) {
        let operation = match (kind, waits) {
            (LockType::Unlock, _) => FlockOperation::Unlock,
            (LockType::Read, true) => FlockOperation::LockShared,
            (LockType::Read, false) => FlockOperation::NonBlockingLockShared,
            (LockType::Write, true) => FlockOperation::LockExclusive,
            (LockType::Write, false) => FlockOperation::NonBlockingLockExclusive,
        };
        let file = self.handle(handle);
        // A wait must not hold up the request that ends it.
        std::thread::spawn(move || {
            answer!(reply, file.and_then(|file| Ok(rustix::fs::flock(&*file, operation)?)));
        });
    }

    fn fsync(&self, _: &Request, _: INodeNo, handle: FileHandle, _: bool, reply: ReplyEmpty) {
        answer!(reply, self.handle(handle).and_then(|file| file.sync_all()));
    }

    fn release(
        &self,
        _: &Request,
        _: INodeNo,
        handle: FileHandle,
        _: OpenFlags,
        _: Option<LockOwner>,
        _: bool,
        reply: ReplyEmpty,
    ) {
        self.0.lock().open.remove(&handle.0);
        reply.ok();
    }

    fn opendir(&self, _: &Request, node: INodeNo, _: OpenFlags, reply: ReplyOpen) {
        let describe = |entry: DirEntry| {
            Some((entry.ino(), FileType::from_std(entry.file_type().ok()?)?, entry.file_name()))
        };
        let listed = self.node(node).and_then(|folder| {
            let entries = Vec::from_iter(fs::read_dir(path(&folder))?.flatten().filter_map(describe));
            let tables = &mut *self.0.lock();
            let number = tables.next();
            tables.listings.insert(number, entries.into());
            Ok(FileHandle(number))
        });
        answer!(reply, listed, handle => reply.opened(handle, FopenFlags::empty()));
    }

    fn readdir(&self, _: &Request, _: INodeNo, handle: FileHandle, offset: u64, mut reply: ReplyDirectory) {
        let entries = self.0.lock().listings.get(&handle.0).cloned().unwrap_or_default();
        for (next, (inode, kind, name)) in (1..).zip(entries.iter()).skip(offset as usize) {
            if reply.add(INodeNo(*inode), next, *kind, name) {
                break;
            }
        }
        reply.ok();
    }

    fn releasedir(&self, _: &Request, _: INodeNo, handle: FileHandle, _: OpenFlags, reply: ReplyEmpty) {
        self.0.lock().listings.remove(&handle.0);
        reply.ok();
    }

    fn statfs(&self, _: &Request, node: INodeNo, reply: ReplyStatfs) {
        answer!(reply, self.node(node).and_then(|file| Ok(rustix::fs::fstatvfs(&*file)?)), real => {
            let (block, free) = (real.f_frsize as u32, real.f_bavail);
            reply.statfs(real.f_blocks, free, free, real.f_files, real.f_ffree, block, real.f_namemax as u32, block);
        });
    }
}
