//! Keeps a part of the disk free, whoever's images are added.

use std::{io, path::Path};

use parking_lot::Mutex;

/// What stays free, bytes, or a twentieth of a smaller disk.
const RESERVE: u64 = 1 << 30;

/// The bytes of all [`Room`]s, which the disk may not count yet.
static CLAIMED: Mutex<u64> = Mutex::new(0);

/// Disk space that no other file of this process gets until this is dropped.
#[derive(Debug)]
pub struct Room(u64);

impl Room {
    /// Claims space on the disk of a folder, unless that would touch the reserve.
    pub(crate) fn claim(folder: &Path, bytes: u64) -> io::Result<Self> {
        let mut claimed = CLAIMED.lock();
        let Some((free, reserve)) = free_and_reserve(folder) else { return Ok(Self(0)) };
        if bytes > free.saturating_sub(*claimed + reserve) {
            let reason = format!("no space left for the file: {reserve} bytes of the disk are kept free");
            return Err(io::Error::new(io::ErrorKind::StorageFull, reason));
        }
        *claimed += bytes;
        Ok(Self(bytes))
    }

    /// How much has to be freed before such a claim succeeds, bytes.
    pub(crate) fn lacking(folder: &Path, bytes: u64) -> u64 {
        free_and_reserve(folder)
            .map_or(0, |(free, reserve)| (bytes + *CLAIMED.lock() + reserve).saturating_sub(free))
    }
}

/// Bytes. Not every file system tells its size.
fn free_and_reserve(folder: &Path) -> Option<(u64, u64)> {
    let disk = rustix::fs::statvfs(folder).ok().filter(|disk| disk.f_blocks > 0)?;
    let [free, size] = [disk.f_bavail, disk.f_blocks].map(|blocks| blocks.saturating_mul(disk.f_frsize));
    Some((free, RESERVE.min(size / 20)))
}

impl Drop for Room {
    fn drop(&mut self) {
        *CLAIMED.lock() -= self.0;
    }
}
