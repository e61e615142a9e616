//! Faults of the links between nodes.

pub(super) mod break_call;
pub(super) mod bridge;
pub(super) mod cut;
pub(super) mod drop_connections;
pub(super) mod duplicate;
pub(super) mod flapping;
pub(super) mod groups;
pub(super) mod halves;
pub(super) mod ignore;
pub(super) mod link;
pub(super) mod one_way;
pub(super) mod partition;
pub(super) mod probe;
pub(super) mod ring;
