//! Tells the peer that the library has changed: a named pipe, into which other programs write a byte.

use std::{
    fs::{self, File},
    io::{self, ErrorKind, Write as _},
    os::unix::fs::{FileTypeExt as _, OpenOptionsExt as _},
    path::Path,
};

use rustix::fs::{CWD, FileType, Mode, OFlags, mknodat};
use tokio::net::unix::pipe::{OpenOptions, Receiver};

const NAME: &str = "bell";

/// The reading end.
pub struct Bell(Receiver);

impl Bell {
    /// Creates the pipe in this folder, unless it is there.
    pub fn hang(folder: &Path) -> io::Result<Self> {
        let path = folder.join(NAME);
        match mknodat(CWD, &path, FileType::Fifo, Mode::RUSR | Mode::WUSR, 0) {
            Err(error) if error.kind() != ErrorKind::AlreadyExists => return Err(error.into()),
            _ => {}
        }
        // Opened for writing as well, so that the pipe never ends.
        OpenOptions::new().read_write(true).open_receiver(path).map(Self)
    }

    /// Waits until another program rings. Several rings in the meantime count as one.
    pub async fn rung(&self) -> io::Result<()> {
        loop {
            self.0.readable().await?;
            let mut rings = [0; 256];
            match self.0.try_read(&mut rings) {
                Ok(_) => return Ok(()),
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                Err(error) => return Err(error),
            }
        }
    }
}

/// Notifies the peer, if one is running. Errors do not matter, because a peer also checks the library when it starts,
/// and from time to time.
pub fn ring(folder: &Path) {
    let path = folder.join(NAME);
    let is_pipe = fs::symlink_metadata(&path).is_ok_and(|found| found.file_type().is_fifo());
    // Without a reader, this fails at once instead of waiting for one.
    let open = || File::options().write(true).custom_flags(OFlags::NONBLOCK.bits() as i32).open(&path);
    if is_pipe && let Ok(mut pipe) = open() {
        let _ = pipe.write_all(&[1]);
    }
}
