//! Tests that count what the process allocates, and therefore share it with no others.

#![expect(clippy::unwrap_used, reason = "a step that fails is the test's failure")]

mod decoding;
mod transfer;

use peak_alloc::PeakAlloc;
use tokio::sync::Mutex;

#[global_allocator]
static ALLOCATED: PeakAlloc = PeakAlloc;
/// Held by the test that counts.
static TURN: Mutex<()> = Mutex::const_new(());
