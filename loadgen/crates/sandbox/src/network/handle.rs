//! Starts and controls a keeper.

use std::{
    collections::BTreeMap,
    io::{self, BufRead as _, BufReader, Write as _},
    os::{
        fd::OwnedFd,
        unix::{net::UnixStream, process::CommandExt as _},
    },
    process::{Child, Command},
    time::{Duration, Instant},
};

use loadgen_calls::control::{self, Event};
use parking_lot::Mutex;
use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    io::retry_on_intr,
};
use serde::{Serialize, de::DeserializeOwned};

use super::{
    keeper::{Request, Setup},
    link::{Conditions, Counters, Cut, Host, Link},
    namespace::{Endpoint, Namespace},
    packet::PROBE_TTL,
};

/// How long the kernel may take to activate new devices, which it does in the background.
const ACTIVATION: Duration = Duration::from_secs(30);
/// The timeout of each probe meanwhile.
const ACTIVATION_PROBE: Duration = Duration::from_millis(10);

/// Why a network cannot be built or controlled.
#[derive(Debug, thiserror::Error)]
pub enum NetworkError {
    /// The kernel has refused something. The text includes the remedy, if one is known.
    #[error("{0}")]
    Refused(String),
    /// The keeper cannot be started, or has exited.
    #[error("the process that holds the isolated network is not available: {0}")]
    Keeper(io::Error),
    /// The network was built, but does not work.
    #[error("the kernel does not forward packets between network namespaces")]
    NoForwarding,
}

/// A running network. Its methods block, and dropping it removes it.
#[derive(Debug)]
pub struct Network {
    keeper: Child,
    endpoint: Endpoint,
    control: Mutex<BufReader<UnixStream>>,
    applied: Mutex<BTreeMap<Link, Conditions>>,
}

impl Network {
    /// Builds a network with healthy links. `keeper` has to call `keeper_main`. The seed decides random effects. With
    /// `observed`, it sees the calls between the hosts, which have these IDs in its events.
    ///
    /// # Errors
    /// If this machine does not allow it.
    pub fn start(
        keeper: Command,
        hosts: &[Host],
        seed: u64,
        observed: Option<BTreeMap<Host, u64>>,
    ) -> Result<Self, NetworkError> {
        let network = Self::spawn(keeper).map_err(NetworkError::Keeper)?;
        network.request::<()>(&Setup {
            endpoint: network.endpoint,
            hosts: hosts.to_vec(),
            seed,
            observed,
        })?;
        let deadline = Instant::now() + ACTIVATION;
        for pair in hosts.windows(2) {
            while network.probe((pair[0], pair[1]), ACTIVATION_PROBE)?.is_none() {
                if Instant::now() > deadline {
                    return Err(NetworkError::NoForwarding);
                }
            }
        }
        Ok(network)
    }

    fn spawn(mut command: Command) -> io::Result<Self> {
        let (ours, theirs) = UnixStream::pair()?;
        let theirs = OwnedFd::from(theirs);
        // After a Ctrl-C at the terminal, the parent still needs the network to wind down.
        let keeper = command.stdin(theirs.try_clone()?).stdout(theirs).process_group(0).spawn()?;
        let control = Mutex::new(BufReader::new(ours));
        Ok(Self { keeper, endpoint: Endpoint::random(), control, applied: Mutex::default() })
    }

    /// The namespace of a host.
    pub fn namespace(&self, host: Host) -> Namespace {
        Namespace { keeper: self.endpoint, host }
    }

    /// Puts the conditions of these links into effect. Concurrent calls read their iterators in turn, so one that reads
    /// shared state never applies a stale version of it.
    ///
    /// # Errors
    /// If the keeper has exited, or the kernel refuses the change.
    pub fn set(&self, links: impl IntoIterator<Item = (Link, Conditions)>) -> Result<(), NetworkError> {
        let mut applied = self.applied.lock();
        let mut changed = Vec::from_iter(links);
        changed.retain(|(link, conditions)| applied.get(link).copied().unwrap_or_default() != *conditions);
        self.request::<()>(&Request::Set(changed.clone()))?;
        applied.extend(changed);
        Ok(())
    }

    /// Ends the TCP connections between the ends of a link for good, whichever has opened them. New ones work.
    ///
    /// # Errors
    /// If the keeper has exited, or the kernel refuses the change.
    pub fn drop_connections(&self, link: Link, cut: Cut) -> Result<(), NetworkError> {
        self.request(&Request::DropConnections(link, cut))
    }

    /// Passes a command to the observer of calls, and returns its events.
    ///
    /// # Errors
    /// If the keeper has exited.
    pub fn calls(&self, command: control::Command) -> Result<Vec<Event>, NetworkError> {
        self.request(&Request::Calls(command))
    }

    /// What a link has done since the start.
    ///
    /// # Errors
    /// If the keeper has exited.
    pub fn counters(&self, link: Link) -> Result<Counters, NetworkError> {
        self.request(&Request::Counters(link))
    }

    /// Times a UDP datagram along a link and back; `None` if it does not return in time. Random loss spares it.
    ///
    /// # Errors
    /// If the keeper has exited.
    pub fn probe(&self, link: Link, timeout: Duration) -> Result<Option<Duration>, NetworkError> {
        self.echo(link, timeout).map_err(NetworkError::Keeper)
    }

    fn echo(&self, (from, to): Link, timeout: Duration) -> io::Result<Option<Duration>> {
        let near = self.namespace(from).udp_socket()?;
        let far = self.namespace(to).udp_socket()?;
        let ways = [(&near, &far), (&far, &near)];
        for (sender, receiver) in ways {
            sender.set_ttl(u32::from(PROBE_TTL) + 1)?;
            sender.connect(receiver.local_addr()?)?;
        }
        let start = Instant::now();
        for (sender, receiver) in ways {
            sender.send(&[0])?;
            let left = Timespec::try_from(timeout.saturating_sub(start.elapsed())).ok();
            if retry_on_intr(|| poll(&mut [PollFd::new(receiver, PollFlags::IN)], left.as_ref()))? == 0 {
                return Ok(None);
            }
        }
        Ok(Some(start.elapsed()))
    }

    fn request<T: DeserializeOwned>(&self, request: &impl Serialize) -> Result<T, NetworkError> {
        let exchange = || -> io::Result<Result<T, String>> {
            let mut control = self.control.lock();
            writeln!(control.get_mut(), "{}", serde_json::to_string(request)?)?;
            let mut line = String::new();
            if control.read_line(&mut line)? == 0 {
                return Err(io::Error::other("it has exited"));
            }
            Ok(serde_json::from_str(&line)?)
        };
        exchange().map_err(NetworkError::Keeper)?.map_err(NetworkError::Refused)
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        // It has nothing to clean up, and may have exited already.
        let _ = self.keeper.kill();
        let _ = self.keeper.wait();
    }
}
