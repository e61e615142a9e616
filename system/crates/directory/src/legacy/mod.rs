//! The directory of the first release (log 6, snapshot 4, dump 1). **Frozen**: nothing here may change its behaviour.
//!
//! Nodes of that release have made their snapshots at different entries. They only end with the same directory if the
//! entries after each snapshot are applied by the rules of that release, down to the texts of remembered refusals. Today's
//! rules would also refuse changes that were acknowledged, because there are quotas now.
//!
//! The result goes into today's directory as records of the sections 1 to 10, which stay readable. No type of today's
//! directory is used, except names and ids.

mod apply;
mod commands;
mod records;
mod restore;
mod sections;
mod state;

use veil_types::codec::CodecError;

pub(crate) use self::records::dump_as_version_2;
pub use self::{commands::FirstCommand, state::FirstDirectory};
use crate::ImportError;

/// Why data of the first release cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum LegacyError {
    /// The bytes are not what that release wrote.
    #[error(transparent)]
    Codec(#[from] CodecError),
    /// Something follows the directory.
    #[error("{0} bytes follow the directory")]
    Trailing(usize),
    /// Today's directory does not take a record.
    #[error(transparent)]
    Import(#[from] ImportError),
    /// The directory has records that the first release did not know, so none of its commands can follow.
    #[error("a command of the first release follows a later one, which has written section {0}")]
    Later(u8),
}
