//! Lets other processes into the network: the keeper passes them descriptors over an abstract Unix socket.

use std::{
    collections::BTreeMap,
    fmt,
    fs::File,
    io::{self, IoSlice, IoSliceMut, Read as _, Write as _},
    mem::MaybeUninit,
    net::UdpSocket,
    os::{
        fd::{AsFd, BorrowedFd, OwnedFd},
        linux::net::SocketAddrExt as _,
        unix::net::{SocketAddr, UnixListener, UnixStream},
    },
    str::FromStr,
    thread,
    time::Duration,
};

use rustix::{
    io::{Errno, retry_on_intr},
    net::{
        RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer, SendAncillaryMessage,
        SendFlags, recvmsg, sendmsg, sockopt::socket_peercred,
    },
    process::geteuid,
    thread::move_into_link_name_space,
};
use serde::{Deserialize, Serialize};
use socket2::{Domain, Socket, Type};

use super::link::Host;

// A request is one of these, a host and the secret. The answer is an error number or 0, with the descriptors.
const NAMESPACES: u8 = 0;
const TCP_SOCKET: u8 = 1;
const UDP_SOCKET: u8 = 2;

/// The pause after a connection could not be accepted, as when too many files are open.
const ACCEPT_PAUSE: Duration = Duration::from_millis(10);

/// How a keeper is reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Endpoint {
    name: u64,
    /// Other users look like `nobody` in a user namespace, so their ID would not protect a network of that account.
    secret: u64,
}

impl Endpoint {
    pub(super) fn random() -> Self {
        Self { name: rand::random(), secret: rand::random() }
    }

    pub(super) fn address(self) -> io::Result<SocketAddr> {
        SocketAddr::from_abstract_name(format!("sandbox-network-{:x}", self.name))
    }
}

/// The network namespace of a host. Any process of the same user can use it from outside the network.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Namespace {
    pub(super) keeper: Endpoint,
    pub(super) host: Host,
}

impl Namespace {
    /// The host that it belongs to.
    pub fn host(&self) -> Host {
        self.host
    }

    /// Moves this process inside, for good. It keeps its user and group.
    ///
    /// # Errors
    /// If the network is gone, or the process has several threads.
    pub fn enter(&self) -> io::Result<()> {
        self.request(NAMESPACES)?.iter().try_for_each(|fd| Ok(move_into_link_name_space(fd.as_fd(), None)?))
    }

    /// An unconnected, non-blocking IPv4 socket inside.
    ///
    /// # Errors
    /// If the network is gone, or too many files are open.
    pub fn tcp_socket(&self) -> io::Result<Socket> {
        let socket = Socket::from(self.request(TCP_SOCKET)?.remove(0));
        socket.set_nonblocking(true)?;
        Ok(socket)
    }

    /// A blocking socket at the host's address, with a free port.
    ///
    /// # Errors
    /// If the network is gone, or too many files are open.
    pub fn udp_socket(&self) -> io::Result<UdpSocket> {
        Ok(self.request(UDP_SOCKET)?.remove(0).into())
    }

    /// Returns at least one descriptor.
    fn request(&self, kind: u8) -> io::Result<Vec<OwnedFd>> {
        let mut stream = UnixStream::connect_addr(&self.keeper.address()?)
            .map_err(|error| io::Error::other(format!("cannot reach the isolated network: {error}")))?;
        check_user(&stream)?;
        stream.write_all(&[&[kind, self.host.0][..], &self.keeper.secret.to_ne_bytes()].concat())?;
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(2))];
        let mut control = RecvAncillaryBuffer::new(&mut space);
        // This stays if the keeper does not answer.
        let mut code = libc::ENETDOWN.to_ne_bytes();
        retry_on_intr(|| {
            recvmsg(&stream, &mut [IoSliceMut::new(&mut code)], &mut control, RecvFlags::CMSG_CLOEXEC)
        })?;
        let descriptors = match control.drain().next() {
            Some(RecvAncillaryMessage::ScmRights(descriptors)) => descriptors.collect(),
            _ => Vec::new(),
        };
        match i32::from_ne_bytes(code) {
            // The kernel discards descriptors that the receiver has no room for.
            0 if descriptors.is_empty() => Err(Errno::MFILE.into()),
            0 => Ok(descriptors),
            code => Err(io::Error::from_raw_os_error(code)),
        }
    }
}

impl fmt::Display for Namespace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}-{}", self.keeper.name, self.keeper.secret, self.host.0)
    }
}

impl FromStr for Namespace {
    type Err = io::Error;

    fn from_str(text: &str) -> io::Result<Self> {
        let parse = || {
            let (name, rest) = text.split_once('-')?;
            let (secret, host) = rest.split_once('-')?;
            let keeper = Endpoint { name: name.parse().ok()?, secret: secret.parse().ok()? };
            Some(Self { keeper, host: Host(host.parse().ok()?) })
        };
        parse().ok_or_else(|| {
            io::Error::new(io::ErrorKind::InvalidInput, format!("{text:?} is not a namespace"))
        })
    }
}

/// The keeper's side of [`Namespace`].
pub(super) struct Broker {
    pub(super) endpoint: Endpoint,
    pub(super) listener: UnixListener,
    pub(super) user: Option<File>,
    pub(super) hosts: BTreeMap<Host, File>,
}

impl Broker {
    pub(super) fn run(&self) {
        thread::scope(|scope| {
            for stream in self.listener.incoming() {
                match stream {
                    Ok(stream) if check_user(&stream).is_ok() => {
                        // A caller that a fault pauses must not hold up the others. It sees a failure as a closed stream.
                        let _ = thread::Builder::new().spawn_scoped(scope, move || {
                            self.serve(&stream).or_else(|error| {
                                answer(&stream, error.raw_os_error().unwrap_or(libc::EIO), &[])
                            })
                        });
                    }
                    Ok(_) => {}
                    Err(_) => thread::sleep(ACCEPT_PAUSE),
                }
            }
        });
    }

    /// Moves this thread into the namespace of a host, and returns that.
    pub(super) fn enter(&self, host: Host) -> io::Result<&File> {
        let network = self.hosts.get(&host).ok_or(Errno::NODEV)?;
        move_into_link_name_space(network.as_fd(), None)?;
        Ok(network)
    }

    fn serve(&self, mut stream: &UnixStream) -> io::Result<()> {
        let mut request = [0; 10];
        stream.read_exact(&mut request)?;
        let [kind, host, secret @ ..] = request;
        if u64::from_ne_bytes(secret) != self.endpoint.secret {
            return Err(Errno::ACCESS.into());
        }
        let network = self.enter(Host(host))?;
        match kind {
            NAMESPACES => {
                answer(stream, 0, &Vec::from_iter(self.user.iter().chain([network]).map(AsFd::as_fd)))
            }
            TCP_SOCKET => answer_with(stream, Socket::new(Domain::IPV4, Type::STREAM, None)?),
            UDP_SOCKET => answer_with(stream, UdpSocket::bind((Host(host).address(), 0))?),
            _ => Err(Errno::INVAL.into()),
        }
    }
}

fn answer_with(stream: &UnixStream, socket: impl AsFd) -> io::Result<()> {
    answer(stream, 0, &[socket.as_fd()])
}

fn answer(stream: &UnixStream, code: i32, descriptors: &[BorrowedFd<'_>]) -> io::Result<()> {
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(2))];
    let mut control = SendAncillaryBuffer::new(&mut space);
    control.push(SendAncillaryMessage::ScmRights(descriptors));
    sendmsg(stream, &[IoSlice::new(&code.to_ne_bytes())], &mut control, SendFlags::NOSIGNAL)?;
    Ok(())
}

fn check_user(stream: &UnixStream) -> io::Result<()> {
    if socket_peercred(stream)?.uid == geteuid() { Ok(()) } else { Err(Errno::ACCESS.into()) }
}
