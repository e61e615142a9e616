//! Contention: from time to time, consecutive operations all go to one grant. They overlap whenever an answer takes longer
//! than the time to the next one, and they race for its last view.

use std::sync::Arc;

use rand::Rng;

use crate::{Planned, WorkloadState, published::Published};

/// The first [`HOT`] of every so many operations share a grant. At 400 a second, an election of 160 ms meets some.
const BLOCK: u64 = 64;
/// With the default mix, ten of them are views: as many as an average grant allows.
const HOT: u64 = 16;

/// The number of the latest block, and its image and viewer.
#[derive(Debug, Default)]
struct Hot(Option<(u64, (Arc<Published>, usize))>);

/// The image and the viewer for a view, a grant or a revoke.
pub(crate) fn grant_for(
    planned: Planned,
    state: &WorkloadState,
    rng: &mut impl Rng,
) -> (Arc<Published>, usize) {
    let (block, any) = (planned.op / BLOCK, state.any_view(rng));
    if planned.op % BLOCK >= HOT {
        return any;
    }
    let hot = state.memory::<Hot>();
    let mut hot = hot.lock();
    // In a closed loop, users who lag behind join the latest block.
    hot.0.take_if(|(latest, _)| *latest < block);
    hot.0.get_or_insert((block, any)).1.clone()
}
