//! What a device stores for its users.

pub(super) mod answer_rules;
pub(super) mod clusters;
pub(super) mod hint;
pub(super) mod home;
pub(super) mod identity;
pub(super) mod known_nodes;
pub(super) mod pending;
pub(super) mod refused;
pub(super) mod toml_text;
