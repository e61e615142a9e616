//! Limits on what users may do and store.

pub(super) mod attempts;
pub(super) mod quotas;
pub(super) mod rate;
pub(super) mod registrations;
