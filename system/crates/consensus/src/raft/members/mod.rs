//! The members of a cluster: who they are, and how they join, leave and are recovered.

pub(super) mod changes;
pub(super) mod identity;
pub(super) mod membership;
pub(super) mod recover;
