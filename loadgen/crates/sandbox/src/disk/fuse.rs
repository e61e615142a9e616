//! Translates FUSE requests. The kernel itself handles locks, sockets, pipes and permissions, and follows `msync` and
//! every kind of synchronous write with an `fsync`.

use std::{
    ffi::OsStr,
    fs::{self, Permissions},
    io,
    os::unix::{
        ffi::OsStrExt as _,
        fs::{PermissionsExt as _, lchown, symlink},
    },
    path::Path,
    sync::Arc,
    time::{Duration, UNIX_EPOCH},
};

use fuser::{
    FileAttr, FileHandle, FileType, Filesystem, FopenFlags, Generation, INodeNo, InitFlags, KernelConfig,
    LockOwner, Mode, OpenFlags, Owner, RenameFlags, ReplyAttr, ReplyCreate, ReplyData, ReplyDirectory,
    ReplyEmpty, ReplyEntry, ReplyOpen, ReplyStatfs, ReplyWrite, ReplyXattr, Request, SecurityContext,
    SetAttr, TimeOrNow, WriteFlags, XattrFlags,
};
use parking_lot::Mutex;
use rustix::{
    fs::{
        AtFlags, CWD, FallocateFlags, Timespec, Timestamps, UTIME_NOW, UTIME_OMIT, lremovexattr, mknodat,
        statvfs, utimensat,
    },
    io::Errno,
};

use super::{
    device::{Call, Device},
    model::Inode,
    protocol::Fault,
    tree::{HIDDEN, Name, ROOT, SENTINEL, TRASH},
    volume, xattr,
};

/// The kernel may cache for long, because it is told of every change that it has not made.
const TTL: Duration = Duration::from_secs(3600);
const CACHED: FopenFlags = FopenFlags::FOPEN_KEEP_CACHE;

/// Answers with the error, or else with the expression. The replies have no trait in common.
macro_rules! answer {
    ($reply:ident, $result:expr) => {
        answer!($reply, $result, () => $reply.ok())
    };
    ($reply:ident, $result:expr, $value:pat => $success:expr) => {
        match $result {
            Ok($value) => $success,
            Err(error) => $reply.error(error.into()),
        }
    };
}
pub(crate) use answer;

pub(super) struct Adapter(pub(super) Arc<Mutex<Device>>);

impl Adapter {
    fn with<T>(&self, action: impl FnOnce(&mut Device) -> io::Result<T>) -> io::Result<T> {
        action(&mut self.0.lock())
    }

    fn entry(&self, reply: ReplyEntry, find: impl FnOnce(&mut Device) -> io::Result<Inode>) {
        let found = self.with(|device| find(device).and_then(|inode| attributes(device, inode)));
        answer!(reply, found, found => reply.entry(&TTL, &found, Generation(0)));
    }

    fn add(&self, reply: ReplyEntry, add: impl FnOnce(&mut volume::Volume) -> io::Result<Inode>) {
        self.entry(reply, |device| device.reserve().and_then(|()| add(&mut device.volume)));
    }

    /// Describes an operation on an inode, or on a name in it.
    fn call(&self, request: &Request, kind: &'static str, inode: Inode, name: Option<&OsStr>) -> Call {
        let mut path = self.0.lock().volume.tree.path(inode).ok();
        if let Some(path) = &mut path {
            path.extend(name);
        }
        Call { thread: request.pid(), kind, path, is_visible: false }
    }

    fn admit(&self, call: Call, resume: impl FnOnce(io::Result<&mut Device>) + Send + 'static) {
        self.0.lock().admit(call, Box::new(resume));
    }

    /// The same for writes and syncs, which faults also delay.
    fn submit(
        &self,
        call: Call,
        is_sync: bool,
        resume: impl FnOnce(io::Result<&mut Device>) + Send + 'static,
    ) {
        let thread = call.thread;
        self.admit(call, move |device| match device {
            Ok(device) => device.submit(thread, is_sync, Box::new(resume)),
            error => resume(error),
        });
    }

    fn create_file(&self, request: &Request, name: Name, mode: Mode, owner: Owner, reply: ReplyCreate) {
        self.admit(self.call(request, "create", name.0, Some(&name.1)), move |device| {
            let created = device.and_then(|device| {
                device.reserve()?;
                let make = |path: &Path| fs::File::create_new(path).map(drop);
                let inode = device.volume.create(name, Some(mode), owner, make)?;
                Ok((attributes(device, inode)?, FileHandle(device.open(inode)?)))
            });
            answer!(reply, created, (found, handle) => reply.created(&TTL, &found, Generation(0), handle, CACHED));
        });
    }

    fn at_path<T>(&self, inode: INodeNo, action: impl FnOnce(&Path) -> io::Result<T>) -> io::Result<T> {
        self.with(|device| action(&device.volume.tree.path(inode.0)?))
    }
}

/// A size of 0 asks for the length.
fn answer_xattr(reply: ReplyXattr, size: u32, value: io::Result<Vec<u8>>) {
    answer!(reply, value, value => match size as usize {
        0 => reply.size(value.len() as u32),
        size if size < value.len() => reply.error(fuser::Errno::ERANGE),
        _ => reply.data(&value),
    });
}

fn attributes(device: &Device, inode: Inode) -> io::Result<FileAttr> {
    let tree = &device.volume.tree;
    let found = FileAttr::try_from(&tree.metadata(inode)?)?;
    let hidden = match inode {
        ROOT => 1,
        SENTINEL => 0,
        _ => tree.node(inode)?.names.iter().filter(|name| name.0 == TRASH).count() as u32,
    };
    // On some file systems, a folder always has one link.
    let nlink = found.nlink.saturating_sub(hidden).max((inode == ROOT).into());
    Ok(FileAttr { ino: INodeNo(inode), nlink, ..found })
}

pub(crate) fn timespec(time: Option<TimeOrNow>) -> Timespec {
    match time {
        None => Timespec { tv_sec: 0, tv_nsec: UTIME_OMIT },
        Some(TimeOrNow::Now) => Timespec { tv_sec: 0, tv_nsec: UTIME_NOW },
        Some(TimeOrNow::SpecificTime(time)) => {
            time.duration_since(UNIX_EPOCH).unwrap_or_default().try_into().unwrap_or_default()
        }
    }
}

impl Filesystem for Adapter {
    fn init(&mut self, _: &Request, config: &mut KernelConfig) -> io::Result<()> {
        // The parts of a large direct write have to arrive in order.
        config.remove_capabilities(InitFlags::FUSE_ASYNC_DIO);
        Ok(())
    }

    fn lookup(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        self.entry(reply, |device| match parent.0 {
            ROOT if name == HIDDEN => Ok(SENTINEL),
            folder => device.volume.tree.find(&(folder, name.into())),
        });
    }

    fn getattr(&self, _: &Request, inode: INodeNo, _: Option<FileHandle>, reply: ReplyAttr) {
        answer!(reply, self.with(|device| attributes(device, inode.0)), found => reply.attr(&TTL, &found));
    }

    fn setattr(
        &self,
        request: &Request,
        INodeNo(inode): INodeNo,
        SetAttr { mode, uid, gid, size, atime, mtime, .. }: SetAttr,
        _: Option<FileHandle>,
        _: bool,
        reply: ReplyAttr,
    ) {
        let change = move |device: &mut Device| {
            let path = device.volume.tree.path(inode)?;
            if uid.is_some() || gid.is_some() {
                lchown(&path, uid, gid)?;
            }
            if let Some(mode) = mode {
                if path.is_symlink() {
                    return Err(Errno::OPNOTSUPP.into());
                }
                fs::set_permissions(&path, Permissions::from_mode(mode.bits().into()))?;
            }
            if let Some(size) = size {
                device.volume.truncate(inode, size)?;
            }
            let times = Timestamps { last_access: timespec(atime), last_modification: timespec(mtime) };
            utimensat(CWD, &path, &times, AtFlags::SYMLINK_NOFOLLOW)?;
            attributes(device, inode)
        };
        if size.is_none() {
            return answer!(reply, self.with(change), found => reply.attr(&TTL, &found));
        }
        self.admit(self.call(request, "truncate", inode, None), move |device| {
            answer!(reply, device.and_then(change), found => reply.attr(&TTL, &found));
        });
    }

    fn readlink(&self, _: &Request, inode: INodeNo, reply: ReplyData) {
        let target = self.with(|device| fs::read_link(device.volume.tree.path(inode.0)?));
        answer!(reply, target, target => reply.data(target.as_os_str().as_bytes()));
    }

    fn mknod(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        kind: FileType,
        mode: Mode,
        _: Mode,
        number: u32,
        owner: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        let kind = match kind {
            FileType::NamedPipe => rustix::fs::FileType::Fifo,
            FileType::CharDevice => rustix::fs::FileType::CharacterDevice,
            FileType::BlockDevice => rustix::fs::FileType::BlockDevice,
            FileType::Socket => rustix::fs::FileType::Socket,
            FileType::RegularFile => rustix::fs::FileType::RegularFile,
            FileType::Directory | FileType::Symlink => return reply.error(fuser::Errno::EINVAL),
        };
        let make = |path: &Path| Ok(mknodat(CWD, path, kind, rustix::fs::Mode::empty(), number.into())?);
        self.add(reply, |volume| volume.create((parent.0, name.into()), Some(mode), owner, make));
    }

    fn mkdir(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        mode: Mode,
        _: Mode,
        owner: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        let make = |path: &Path| fs::create_dir(path);
        self.add(reply, |volume| volume.create((parent.0, name.into()), Some(mode), owner, make));
    }

    fn symlink(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        target: &Path,
        owner: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        let make = |path: &Path| symlink(target, path);
        self.add(reply, |volume| volume.create((parent.0, name.into()), None, owner, make));
    }

    fn link(&self, _: &Request, inode: INodeNo, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        self.entry(reply, |device| device.volume.link(inode.0, (parent.0, name.into())).map(|()| inode.0));
    }

    fn create(
        &self,
        request: &Request,
        parent: INodeNo,
        name: &OsStr,
        mode: Mode,
        _: Mode,
        _: OpenFlags,
        _: bool,
        owner: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyCreate,
    ) {
        self.create_file(request, (parent.0, name.into()), mode, owner, reply);
    }

    fn tmpfile(
        &self,
        request: &Request,
        _: INodeNo,
        mode: Mode,
        _: Mode,
        _: OpenFlags,
        _: bool,
        owner: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyCreate,
    ) {
        let name = self.0.lock().volume.tree.name_in_trash();
        self.create_file(request, name, mode, owner, reply);
    }

    fn getxattr(&self, _: &Request, inode: INodeNo, name: &OsStr, size: u32, reply: ReplyXattr) {
        let value = match xattr::written_out(name) {
            Some(range) => self.with(|device| device.volume.write_out(inode.0, range)).map(|()| Vec::new()),
            None => self.at_path(inode, |path| xattr::get(path, name)),
        };
        answer_xattr(reply, size, value);
    }

    fn listxattr(&self, _: &Request, inode: INodeNo, size: u32, reply: ReplyXattr) {
        answer_xattr(reply, size, self.at_path(inode, xattr::list));
    }

    fn setxattr(
        &self,
        _: &Request,
        inode: INodeNo,
        name: &OsStr,
        value: &[u8],
        flags: XattrFlags,
        _: u32,
        _: bool,
        reply: ReplyEmpty,
    ) {
        answer!(reply, self.at_path(inode, |path| xattr::set(path, name, value, flags.bits())));
    }

    fn removexattr(&self, _: &Request, inode: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        answer!(reply, self.at_path(inode, |path| Ok(lremovexattr(path, name)?)));
    }

    fn unlink(&self, request: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        let removed: Name = (parent.0, name.into());
        self.admit(self.call(request, "unlink", parent.0, Some(name)), move |device| {
            answer!(reply, device.and_then(|device| device.volume.remove(removed)));
        });
    }

    fn rmdir(&self, request: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        self.unlink(request, parent, name, reply);
    }

    fn rename(
        &self,
        request: &Request,
        parent: INodeNo,
        name: &OsStr,
        new_parent: INodeNo,
        new_name: &OsStr,
        flags: RenameFlags,
        _: Option<Owner>,
        reply: ReplyEmpty,
    ) {
        let from = (parent.0, name.into());
        let to = (new_parent.0, new_name.into());
        let rename = move |device: &mut Device| match flags.bits() {
            // The kernel has checked that nothing is replaced.
            0 | libc::RENAME_NOREPLACE => device.volume.rename(from, to),
            libc::RENAME_EXCHANGE => device.volume.exchange(from, to),
            _ => Err(Errno::INVAL.into()),
        };
        let call = self.call(request, "rename", new_parent.0, Some(new_name));
        self.admit(call, move |device| answer!(reply, device.and_then(rename)));
    }

    fn open(&self, _: &Request, inode: INodeNo, _: OpenFlags, _: bool, reply: ReplyOpen) {
        answer!(reply, self.with(|device| device.open(inode.0)), handle => reply.opened(FileHandle(handle), CACHED));
    }

    fn read(
        &self,
        _: &Request,
        inode: INodeNo,
        _: FileHandle,
        offset: u64,
        size: u32,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyData,
    ) {
        let data =
            self.with(|device| volume::read(&*device.volume.tree.file(inode.0)?, offset, size as usize));
        answer!(reply, data, data => reply.data(&data));
    }

    fn write(
        &self,
        request: &Request,
        INodeNo(inode): INodeNo,
        handle: FileHandle,
        offset: u64,
        data: &[u8],
        origin: WriteFlags,
        flags: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyWrite,
    ) {
        let length = data.len() as u32;
        let finish = move |result: io::Result<()>| answer!(reply, result, () => reply.written(length));
        if origin.contains(WriteFlags::FUSE_WRITE_CACHE) {
            return finish(self.with(|device| device.write_back(inode, offset, data)));
        }
        let data = data.to_vec();
        let thread = request.pid();
        let is_direct = flags.0 & libc::O_DIRECT != 0;
        let write = move |device: &mut Device| {
            device.write(inode, offset, &data, is_direct)?;
            // A direct write may be asynchronous, and threads of a foreign PID namespace are all 0.
            if flags.0 & libc::O_DSYNC != 0 && !is_direct && thread != 0 {
                // A long write arrives in parts.
                let range = device.handle(handle.0)?.syncing.entry(thread).or_insert(offset..offset);
                *range = range.start.min(offset)..range.end.max(offset + u64::from(length));
            }
            Ok(())
        };
        let size = self.with(|device| volume::size(&*device.volume.tree.file(inode)?));
        let is_visible = !is_direct && size.is_ok_and(|size| offset < size);
        let call = Call { is_visible, ..self.call(request, "write", inode, None) };
        self.submit(call, false, move |device| finish(device.and_then(write)));
    }

    fn fallocate(
        &self,
        _: &Request,
        inode: INodeNo,
        _: FileHandle,
        offset: u64,
        length: u64,
        mode: fuser::FallocateFlags,
        reply: ReplyEmpty,
    ) {
        let mode = FallocateFlags::from_bits_retain(mode.bits().cast_unsigned());
        let allocated = self.with(|device| {
            if !mode.contains(FallocateFlags::PUNCH_HOLE) {
                device.preallocate(inode.0, offset + length)?;
            }
            device.volume.allocate(inode.0, offset, length, mode)
        });
        answer!(reply, allocated);
    }

    fn fsync(&self, request: &Request, inode: INodeNo, handle: FileHandle, _: bool, reply: ReplyEmpty) {
        let range =
            self.0.lock().handle(handle.0).ok().and_then(|handle| handle.syncing.remove(&request.pid()));
        let sync = move |device: &mut Device| device.sync(handle.0, range);
        let call = self.call(request, "sync", inode.0, None);
        self.submit(call, true, move |device| answer!(reply, device.and_then(sync)));
    }

    fn release(
        &self,
        request: &Request,
        inode: INodeNo,
        handle: FileHandle,
        flags: OpenFlags,
        _: Option<LockOwner>,
        _: bool,
        reply: ReplyEmpty,
    ) {
        self.releasedir(request, inode, handle, flags, reply);
    }

    fn opendir(&self, request: &Request, inode: INodeNo, flags: OpenFlags, reply: ReplyOpen) {
        self.open(request, inode, flags, false, reply);
    }

    fn readdir(
        &self,
        _: &Request,
        inode: INodeNo,
        handle: FileHandle,
        offset: u64,
        mut reply: ReplyDirectory,
    ) {
        let listed = self.with(|device| {
            if offset == 0 || device.handle(handle.0)?.entries.is_empty() {
                device.handle(handle.0)?.entries = device.volume.tree.entries(inode.0)?;
            }
            let entries = device.handle(handle.0)?.entries.iter().enumerate();
            for (index, (child, kind, name)) in entries.skip(offset as usize) {
                if reply.add(
                    INodeNo(*child),
                    index as u64 + 1,
                    FileType::from_std(*kind).ok_or(Errno::IO)?,
                    name,
                ) {
                    break;
                }
            }
            Ok(())
        });
        answer!(reply, listed);
    }

    fn fsyncdir(&self, request: &Request, inode: INodeNo, handle: FileHandle, data: bool, reply: ReplyEmpty) {
        self.fsync(request, inode, handle, data, reply);
    }

    fn releasedir(&self, _: &Request, _: INodeNo, handle: FileHandle, _: OpenFlags, reply: ReplyEmpty) {
        self.0.lock().close(handle.0);
        reply.ok();
    }

    fn statfs(&self, _: &Request, _: INodeNo, reply: ReplyStatfs) {
        answer!(reply, statvfs(".").map_err(io::Error::from), real => {
            let free = if self.0.lock().has(Fault::Full) { 0 } else { real.f_bavail };
            let block = real.f_frsize as u32;
            reply.statfs(real.f_blocks, free, free, real.f_files, real.f_ffree, block, real.f_namemax as u32, block);
        });
    }
}
