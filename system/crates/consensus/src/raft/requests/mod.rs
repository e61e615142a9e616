//! Writes and reads of clients.

pub(super) mod proposing;
pub(super) mod read_index;
pub(super) mod replicated_log;
