//! Applies new entries of the log on this node.

use std::time::Duration;

use veil_directory::NewerCluster;

use super::{
    batch::LogPosition,
    machine::Machine,
    snapshot::{self, SnapshotError},
    store::{Store, StoreError, within},
};

/// How long the database may take to return a few batches.
const BATCHES_TIMEOUT: Duration = Duration::from_secs(10);

/// Why the log cannot be followed at the moment.
#[derive(Debug, thiserror::Error)]
pub(super) enum TailError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    /// The database has lost something, or is another one.
    #[error("the log in the database lacks entry {applied}, which this node had applied")]
    Forgotten { applied: u64 },
    #[error("the log in the database is damaged after entry {entry}")]
    Damaged { entry: u64 },
    #[error(transparent)]
    Newer(#[from] NewerCluster),
}

/// Makes the `machine` reflect the log at least up to the batch at `until`.
pub(super) async fn catch_up(
    store: &dyn Store,
    machine: &Machine,
    until: &LogPosition,
) -> Result<(), TailError> {
    if machine.at() == *until {
        return Ok(());
    }
    loop {
        let own = machine.at();
        let forgotten = TailError::Forgotten { applied: own.last };
        let mut batches = within(BATCHES_TIMEOUT, store.read(own.first)).await?.into_iter();
        match batches.next() {
            Some(batch) if batch.at == own => {}
            // The log begins later.
            Some(batch) if batch.at.first > own.first => {
                let newest = within(BATCHES_TIMEOUT, store.snapshot()).await?;
                let newest = newest.filter(|snapshot| snapshot.at.last > own.last).ok_or(forgotten)?;
                machine.replace(snapshot::read(store, &newest).await?);
                continue;
            }
            _ => return Err(forgotten),
        }
        for batch in batches {
            let previous = machine.at();
            let damaged = || TailError::Damaged { entry: previous.last };
            if !batch.follows(&previous) {
                return Err(damaged());
            }
            let commands = batch.decode().map_err(|_| damaged())?;
            commands.iter().try_for_each(|command| command.action.check_supported())?;
            machine.apply(batch.at, commands);
        }
        let reached = machine.at();
        if reached.last >= until.last {
            return Ok(());
        }
        if reached == own {
            let lost = format!("the log ends at entry {}, and just had entry {}", own.last, until.last);
            return Err(StoreError::Failed(lost).into());
        }
    }
}
