//! Disks that hang or fail.

use std::{io, time::Duration};

use parking_lot::Mutex;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use rustix::io::Errno;

use crate::executor;

/// One in this many writes and syncs is affected. A log writes and syncs in turn, so if all were affected, no sync
/// would ever fail, because the write before it would have.
const MET: u32 = 2;

/// The trouble of a simulated disk. It affects half of the writes and syncs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DiskTrouble {
    /// The operation takes this much longer.
    Hangs(Duration),
    /// The operation reports an error.
    Fails,
}

/// Must be called before each write and sync.
pub(super) fn meet(trouble: Option<DiskTrouble>, random: &Mutex<ChaCha8Rng>) -> io::Result<()> {
    // A healthy disk draws no random number, so that its world stays the same.
    let met = trouble.filter(|_| random.lock().random_ratio(1, MET));
    match met {
        Some(DiskTrouble::Hangs(takes)) => executor::sleep(takes),
        Some(DiskTrouble::Fails) => return Err(Errno::IO.into()),
        None => {}
    }
    Ok(())
}
