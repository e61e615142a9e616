//! Forwards a connection along a link, in both directions.

use std::io;

use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use tokio::io::{AsyncRead, AsyncWrite};

use super::{Lane, pump::pump};

/// Forwards data between a caller and a callee, each given as a reader and a writer, until one side closes the
/// connection, or something breaks it. `there` shapes the data from the caller, `back` the data to it.
///
/// # Errors
/// If the connection was broken. Callers then have to reset both ends.
pub async fn lead(
    (caller_reads, caller_writes): (impl AsyncRead + Unpin, impl AsyncWrite + Unpin),
    (callee_reads, callee_writes): (impl AsyncRead + Unpin, impl AsyncWrite + Unpin),
    mut there: Lane,
    mut back: Lane,
    rng: &mut ChaCha8Rng,
) -> io::Result<()> {
    let (rng_there, rng_back) = (ChaCha8Rng::from_rng(rng), ChaCha8Rng::from_rng(rng));
    tokio::select! {
        // If one end closes or breaks, both directions end.
        ended = pump(caller_reads, callee_writes, there.clone(), rng_there) => ended,
        ended = pump(callee_reads, caller_writes, back.clone(), rng_back) => ended,
        () = reset(&mut there, &mut back) => Err(io::ErrorKind::ConnectionReset.into()),
    }
}

/// Waits until either direction is reset, because a connection needs both.
pub async fn reset(there: &mut Lane, back: &mut Lane) {
    tokio::select! {
        () = there.reset() => {}
        () = back.reset() => {}
    }
}
