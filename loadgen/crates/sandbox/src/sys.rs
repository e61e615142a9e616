//! All `unsafe` code of this crate: the system calls that have no safe wrapper.

#![expect(unsafe_code, reason = "rustix has no safe form of these calls")]

use std::{
    io::{self, Read as _, Write as _},
    os::fd::{AsFd, AsRawFd as _, BorrowedFd, OwnedFd},
    os::unix::net::UnixStream,
    ptr, slice,
    sync::atomic::{AtomicU32, Ordering},
    time::UNIX_EPOCH,
};

use rustix::{
    net::{AddressFamily, SocketFlags, SocketType, socket_with},
    process::Pid,
    thread::{UnshareFlags, unshare_unsafe},
};

/// Moves this thread into new namespaces.
pub(crate) fn unshare(namespaces: UnshareFlags) -> io::Result<()> {
    // SAFETY: only `FILES` could invalidate the descriptors of other threads.
    Ok(unsafe { unshare_unsafe(namespaces - UnshareFlags::FILES) }?)
}

/// Returns the child's ID in the parent, and `None` in the child. Unlike an exec, it keeps the capabilities.
pub(crate) fn fork() -> io::Result<Option<Pid>> {
    if std::fs::read_dir("/proc/self/task")?.count() != 1 {
        return Err(io::Error::other("cannot fork a process with several threads"));
    }
    // SAFETY: there is no other thread that could hold a lock.
    let child = unsafe { libc::fork() };
    check(child).map(|()| Pid::from_raw(child))
}

/// Forks a child that waits for a byte, answers with its time of day as a `u128` of nanoseconds, and exits.
pub(crate) fn fork_clock_reader() -> io::Result<(Pid, UnixStream)> {
    let (ours, mut theirs) = UnixStream::pair()?;
    // SAFETY: the child neither allocates nor locks, so it does not miss the other threads.
    let child = unsafe { libc::fork() };
    check(child)?;
    if let Some(child) = Pid::from_raw(child) {
        return Ok((child, ours));
    }
    drop(ours);
    let now = || UNIX_EPOCH.elapsed().unwrap_or_default().as_nanos().to_ne_bytes();
    let answered = theirs.read_exact(&mut [0]).and_then(|()| theirs.write_all(&now()));
    // SAFETY: it runs none of the parent's exit handlers.
    unsafe { libc::_exit(answered.is_err().into()) }
}

/// A request of ptrace(2). Those that resume a thread deliver a signal, or 0.
#[derive(Clone, Copy)]
pub(crate) enum Trace {
    Seize,
    Interrupt,
    Continue(i32),
    UntilCall(i32),
}

pub(crate) fn trace(thread: Pid, request: Trace) -> io::Result<()> {
    let (request, data) = match request {
        Trace::Seize => (libc::PTRACE_SEIZE, libc::PTRACE_O_TRACESYSGOOD),
        Trace::Interrupt => (libc::PTRACE_INTERRUPT, 0),
        Trace::Continue(signal) => (libc::PTRACE_CONT, signal),
        Trace::UntilCall(signal) => (libc::PTRACE_SYSCALL, signal),
    };
    // SAFETY: none of these requests takes a pointer.
    check(unsafe { libc::ptrace(request, thread.as_raw_nonzero().get(), 0_usize, data as usize) }
        as libc::c_int)
}

/// The state of a stopped tracee on x86-64.
#[derive(Clone, Copy, Default)]
pub(crate) struct Context {
    pub(crate) registers: [u64; 27],
    pub(crate) blocked_signals: u64,
}

impl Context {
    pub(crate) fn of(thread: Pid) -> io::Result<Self> {
        Self::default().transfer(thread, false)
    }

    pub(crate) fn apply(self, thread: Pid) -> io::Result<()> {
        self.transfer(thread, true).map(drop)
    }

    fn transfer(mut self, thread: Pid, is_write: bool) -> io::Result<Self> {
        const NT_PRSTATUS: usize = 1;
        let (registers, signals) = match is_write {
            true => (libc::PTRACE_SETREGSET, libc::PTRACE_SETSIGMASK),
            false => (libc::PTRACE_GETREGSET, libc::PTRACE_GETSIGMASK),
        };
        let thread = thread.as_raw_nonzero().get();
        let mut buffer = libc::iovec {
            iov_len: size_of_val(&self.registers),
            iov_base: self.registers.as_mut_ptr().cast(),
        };
        // SAFETY: each request gets the length of its buffer, and the buffers outlive the calls.
        unsafe {
            check(libc::ptrace(registers, thread, NT_PRSTATUS, &raw mut buffer) as libc::c_int)?;
            check(libc::ptrace(signals as _, thread, size_of::<u64>(), &raw mut self.blocked_signals)
                as libc::c_int)?;
        }
        Ok(self)
    }
}

/// The next call that a seccomp filter has intercepted.
pub(crate) fn receive_call(listener: &OwnedFd) -> io::Result<libc::seccomp_notif> {
    // SAFETY: all zeros are a valid `seccomp_notif`, which is what this request takes.
    unsafe {
        let mut call: libc::seccomp_notif = std::mem::zeroed();
        check(libc::ioctl(listener.as_raw_fd(), libc::SECCOMP_IOCTL_NOTIF_RECV, &raw mut call)).map(|()| call)
    }
}

/// How an intercepted call ends.
#[derive(Clone, Copy)]
pub(crate) enum Answer {
    /// The kernel carries it out.
    Continue,
    Success,
    Error(i32),
}

/// Does nothing if a signal has ended the call meanwhile.
pub(crate) fn answer_call(listener: &OwnedFd, id: u64, answer: Answer) {
    let (error, flags) = match answer {
        Answer::Continue => (0, libc::SECCOMP_USER_NOTIF_FLAG_CONTINUE as u32),
        Answer::Success => (0, 0),
        Answer::Error(number) => (-number, 0),
    };
    let mut response = libc::seccomp_notif_resp { id, val: 0, error, flags };
    // SAFETY: this request takes a `seccomp_notif_resp`.
    unsafe { libc::ioctl(listener.as_raw_fd(), libc::SECCOMP_IOCTL_NOTIF_SEND, &raw mut response) };
}

/// Makes the kernel segment and checksum all that a device sends. The socket names the device's namespace.
pub(crate) fn disable_offload(socket: impl AsFd, device: &str) -> io::Result<()> {
    const ETHTOOL_STXCSUM: u32 = 0x17;
    let mut command = [ETHTOOL_STXCSUM, 0];
    // SAFETY: all zeros are a valid `ifreq`.
    let mut request: libc::ifreq = unsafe { std::mem::zeroed() };
    for (letter, byte) in request.ifr_name[..libc::IFNAMSIZ - 1].iter_mut().zip(device.bytes()) {
        *letter = byte as libc::c_char;
    }
    request.ifr_ifru.ifru_data = command.as_mut_ptr().cast();
    // SAFETY: `command` is the `ethtool_value` that this request takes, and both outlive the call.
    check(unsafe { libc::ioctl(socket.as_fd().as_raw_fd(), libc::SIOCETHTOOL as _, &raw mut request) })
}

/// Makes a TCP socket ignore its peer, without even an acknowledgement, by demanding a time to live of 255.
///
/// # Errors
/// If it is no IP socket.
pub fn mute(socket: BorrowedFd<'_>) -> io::Result<()> {
    let (level, option) = match rustix::net::sockopt::socket_domain(socket)? {
        AddressFamily::INET6 => (libc::IPPROTO_IPV6, libc::IPV6_MINHOPCOUNT),
        _ => (libc::IPPROTO_IP, libc::IP_MINTTL),
    };
    let ttl: libc::c_int = 255;
    let length = size_of_val(&ttl) as libc::socklen_t;
    // SAFETY: the kernel reads `length` bytes of `ttl`.
    check(unsafe { libc::setsockopt(socket.as_raw_fd(), level, option, (&raw const ttl).cast(), length) })
}

/// Receives the IPv4 packets of a device through `PACKET_RX_RING`, see packet(7). A socket buffer would overflow in a
/// burst, since `net.core.rmem_max` often limits it to 200 packets.
pub(crate) struct PacketRing {
    socket: OwnedFd,
    frames: *mut u8,
    next: usize,
}

// SAFETY: the ring owns its mapping, which is not tied to a thread.
unsafe impl Send for PacketRing {}

impl PacketRing {
    const FRAME: usize = 2 << 10;
    const BLOCK: usize = 64 << 10;
    const BYTES: usize = 16 << 20;

    pub(crate) fn open(device: u32) -> io::Result<Self> {
        let socket = socket_with(AddressFamily::PACKET, SocketType::DGRAM, SocketFlags::CLOEXEC, None)?;
        let fd = socket.as_raw_fd();
        let layout = [Self::BLOCK, Self::BYTES / Self::BLOCK, Self::FRAME, Self::BYTES / Self::FRAME];
        let layout = layout.map(|number| number as u32);
        let version = [libc::tpacket_versions::TPACKET_V2 as u32];
        for (option, value) in [(libc::PACKET_VERSION, &version[..]), (libc::PACKET_RX_RING, &layout)] {
            let length = size_of_val(value) as libc::socklen_t;
            // SAFETY: the kernel reads `length` bytes of `value`.
            check(unsafe { libc::setsockopt(fd, libc::SOL_PACKET, option, value.as_ptr().cast(), length) })?;
        }
        let address = libc::sockaddr_ll {
            sll_family: libc::AF_PACKET as u16,
            sll_protocol: (libc::ETH_P_IP as u16).to_be(),
            sll_ifindex: device.cast_signed(),
            sll_hatype: 0,
            sll_pkttype: 0,
            sll_halen: 0,
            sll_addr: [0; 8],
        };
        // SAFETY: the length is that of `address`.
        check(unsafe {
            libc::bind(fd, (&raw const address).cast(), size_of_val(&address) as libc::socklen_t)
        })?;
        let access = libc::PROT_READ | libc::PROT_WRITE;
        // SAFETY: the kernel chooses an unused address.
        let frames = unsafe { libc::mmap(ptr::null_mut(), Self::BYTES, access, libc::MAP_SHARED, fd, 0) };
        if frames == libc::MAP_FAILED {
            return Err(io::Error::last_os_error());
        }
        Ok(Self { socket, frames: frames.cast(), next: 0 })
    }

    /// The next packet, if one has arrived.
    pub(crate) fn receive(&mut self) -> Option<Vec<u8>> {
        // SAFETY: `next` is the offset of a frame, which starts with an aligned header whose first field is the status.
        // While that is `TP_STATUS_USER`, the kernel does not touch the frame, and the packet lies within it.
        unsafe {
            let frame = self.frames.add(self.next);
            let status = AtomicU32::from_ptr(frame.cast());
            if status.load(Ordering::Acquire) & libc::TP_STATUS_USER == 0 {
                return None;
            }
            let header = frame.cast::<libc::tpacket2_hdr>().read();
            let packet =
                slice::from_raw_parts(frame.add(header.tp_net.into()), header.tp_snaplen as usize).to_vec();
            status.store(libc::TP_STATUS_KERNEL, Ordering::Release);
            self.next = (self.next + Self::FRAME) % Self::BYTES;
            Some(packet)
        }
    }
}

impl AsFd for PacketRing {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}

impl Drop for PacketRing {
    fn drop(&mut self) {
        // SAFETY: this is the mapping of `open`, and nothing borrows from it.
        unsafe { libc::munmap(self.frames.cast(), Self::BYTES) };
    }
}

/// The first byte of a file, mapped until the process exits.
pub(crate) struct SharedByte(*mut u8);

impl SharedByte {
    pub(crate) fn map(file: impl AsFd) -> io::Result<Self> {
        let access = libc::PROT_READ | libc::PROT_WRITE;
        let fd = file.as_fd().as_raw_fd();
        // SAFETY: the kernel chooses an unused address.
        let byte = unsafe { libc::mmap(ptr::null_mut(), 1, access, libc::MAP_SHARED, fd, 0) };
        if byte == libc::MAP_FAILED { Err(io::Error::last_os_error()) } else { Ok(Self(byte.cast())) }
    }

    /// Makes its page dirty.
    pub(crate) fn touch(&mut self) {
        // SAFETY: the mapping is writable and never removed, and nothing borrows from it.
        unsafe { self.0.write_volatile(1) };
    }
}

fn check(result: libc::c_int) -> io::Result<()> {
    if result < 0 { Err(io::Error::last_os_error()) } else { Ok(()) }
}
