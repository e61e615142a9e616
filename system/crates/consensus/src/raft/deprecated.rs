//! What earlier releases had, and is internal now. The facade gives the types their released paths.

use veil_directory::Directory;

use super::Consensus;
pub use super::{
    log::{Closed, Damage, LogError, LogStore, State},
    network::message::{RaftMessage, SnapshotPiece},
    types::TypeConfig,
};

#[doc(hidden)]
impl Consensus {
    #[deprecated = "use `directory`"]
    pub fn look<T>(&self, look: impl FnOnce(&Directory, u64) -> T) -> T {
        let directory = self.directory();
        look(&directory, directory.applied())
    }
}
