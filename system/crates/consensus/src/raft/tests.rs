use std::{io, sync::atomic::Ordering};

use openraft::{
    StorageError,
    testing::log::{StoreBuilder, Suite},
};
use veil_directory::{Action, Actor, Command, Directory};
use veil_env::disk::{Crash, Memory, SlowDisk};
use veil_types::RequestId;

use super::{
    log::LogStore,
    machine::Machine,
    network::message::{RaftMessage, SnapshotPiece},
    types::{LONGEST_ELECTION, TypeConfig},
    *,
};
use crate::{Judgement, PROPOSAL_LIMIT, ProposeError, TransferFailure};

mod cluster;
mod decoding;
mod durable;
mod leadership;
mod member_records;
mod recovery;
mod restored;
mod retention;
mod snapshots;
mod survival;

struct Builder;

impl StoreBuilder<TypeConfig, LogStore, Machine> for Builder {
    async fn build(&self) -> Result<((), LogStore, Machine), StorageError<TypeConfig>> {
        let disk = Memory::default();
        let (log, _closed) =
            LogStore::open(disk.open_log().unwrap(), DiskId::default(), Stages::default()).unwrap();
        Ok(((), log, Machine::open(Arc::new(disk), Stages::default(), Alarms::default()).unwrap()))
    }
}

/// openraft's own test suite for log stores and state machines.
#[tokio::test]
async fn the_store_conforms() {
    Suite::test_all(Builder).await.unwrap();
}
