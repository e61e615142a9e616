//! Names that earlier releases had in `cli`. They are here because they need its private modules.

use veil_env::{
    os_error::with_causes,
    stderr::{self, Verbosity},
};

/// An error and its causes in one line.
#[deprecated = "use `veil::env::os_error::with_causes`"]
pub fn describe(error: &anyhow::Error) -> String {
    with_causes(error.as_ref())
}

#[deprecated = "`main` does this"]
pub fn init_tracing() {
    stderr::init(Verbosity::default());
}

#[deprecated = "moved to `veil::env`"]
pub mod lifeline {
    pub use veil_env::end_with_parent;
}

#[deprecated = "use `veil::client::Trust`"]
pub mod trust {
    pub use crate::cli::args::trust::{Access, TrustArgs};
}
