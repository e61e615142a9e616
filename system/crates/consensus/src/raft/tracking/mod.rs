//! What this node knows about the others: whether to trust the leader, what they have promised, and their clocks.

pub(crate) mod age;
pub(super) mod clocks;
pub(crate) mod promise;
pub(super) mod quiescence;
pub(super) mod stalls;
pub(super) mod suspicion;
pub(super) mod voter_logs;
