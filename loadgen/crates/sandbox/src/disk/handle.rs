//! Starts and controls a server.

use std::{
    io::{self, BufRead as _, BufReader, Write as _},
    net::Shutdown,
    os::{
        fd::OwnedFd,
        unix::{net::UnixStream, process::CommandExt as _},
    },
    path::Path,
    process::{Child, Command},
};

use parking_lot::Mutex;
use serde::{Serialize, de::DeserializeOwned};

use super::{
    mount::check,
    protocol::{Counters, Damage, Error, Fault, Loss, Operation, Request, Rot},
};

/// A mounted disk. Its methods block, and fail if the server has exited. Dropping it leaves the plain files.
#[derive(Debug)]
pub struct Disk {
    server: Child,
    control: Mutex<BufReader<UnixStream>>,
}

impl Disk {
    /// Covers `folder`, whose content counts as synced. `server` has to call `server_main`.
    ///
    /// # Errors
    /// If this machine does not allow it.
    pub fn mount(server: Command, folder: &Path) -> Result<Self, Error> {
        check()?;
        let disk = Self::spawn(server)?;
        disk.request::<()>(&std::path::absolute(folder)?.as_os_str())?;
        Ok(disk)
    }

    fn spawn(mut command: Command) -> io::Result<Self> {
        let (ours, theirs) = UnixStream::pair()?;
        let theirs = OwnedFd::from(theirs);
        // After a Ctrl-C at the terminal, programs still need their files to wind down.
        let server = command.stdin(theirs.try_clone()?).stdout(theirs).process_group(0).spawn()?;
        Ok(Self { server, control: Mutex::new(BufReader::new(ours)) })
    }

    /// Begins a power cut: writes and syncs block until their process is killed.
    pub fn freeze(&self) -> Result<(), Error> {
        self.request(&Request::Freeze)
    }

    /// Completes a power cut, once the disk's users are dead. The disk then works again.
    pub fn crash(&self, seed: u64) -> Result<Vec<Loss>, Error> {
        self.request(&Request::Crash { seed })
    }

    /// Switches a fault on or off.
    pub fn set(&self, fault: Fault, active: bool) -> Result<(), Error> {
        self.request(&Request::Set { fault, active })
    }

    /// Corrupts every file that matches and is not empty. A glob without `/` is matched with the file's name.
    pub fn rot(&self, glob: &str, rot: Rot, seed: u64) -> Result<Vec<Damage>, Error> {
        self.request(&Request::Rot { glob: glob.to_owned(), rot, seed })
    }

    /// Undoes [`Self::rot`] where the files are still as it left them. Returns how many bytes that restored.
    pub fn repair(&self) -> Result<u64, Error> {
        self.request(&Request::Repair)
    }

    /// Makes all that has been written durable, whatever faults are active.
    pub fn sync(&self) -> Result<(), Error> {
        self.request(&Request::Sync)
    }

    /// What the disk has done since it was mounted.
    pub fn counters(&self) -> Result<Counters, Error> {
        self.request(&Request::Counters)
    }

    /// Starts or stops counting [`Self::operations`].
    pub fn set_counting(&self, is_on: bool) -> Result<(), Error> {
        self.request(&Request::SetCounting(is_on))
    }

    /// How often each operation was requested, by a glob that leaves out numbers and random parts of the path.
    pub fn operations(&self) -> Result<Vec<(Operation, u64)>, Error> {
        self.request(&Request::Operations)
    }

    /// Holds the caller of the next such operation, or of the one `skip` operations later, so that it can be killed there.
    /// A caller that is still alive goes on at the next call of this method, or after ten seconds.
    pub fn set_breakpoint(&self, at: Option<Operation>, skip: u32) -> Result<(), Error> {
        self.request(&Request::SetBreakpoint { at, skip })
    }

    /// The operation in which the breakpoint holds its caller, or has held it until it was killed.
    pub fn hit(&self) -> Result<Option<Operation>, Error> {
        self.request(&Request::Hit)
    }

    fn request<T: DeserializeOwned>(&self, request: &impl Serialize) -> Result<T, Error> {
        let exchange = || -> io::Result<Result<T, String>> {
            let mut control = self.control.lock();
            writeln!(control.get_mut(), "{}", serde_json::to_string(request)?)?;
            let answer = (&mut *control).lines().next().ok_or(io::ErrorKind::UnexpectedEof)??;
            Ok(serde_json::from_str(&answer)?)
        };
        exchange()?.map_err(Error::Refused)
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        let _ = self.control.get_mut().get_ref().shutdown(Shutdown::Both);
        let _ = self.server.wait();
    }
}
