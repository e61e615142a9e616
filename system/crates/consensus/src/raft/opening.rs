//! Opens what a disk holds: log and snapshot.

use std::{io, sync::Arc};

use veil_env::disk::Disk;
use veil_wire::alarm::Alarms;

use super::{
    error::OpenError,
    legacy,
    log::{Closed, LogStore},
    machine::Machine,
};
use crate::{DiskId, Stages};

/// Opens log and snapshot, and checks that they fit together.
pub(super) fn open(
    disk: Arc<dyn Disk>,
    fresh: DiskId,
    stages: Stages,
    alarms: Alarms,
) -> Result<(LogStore, Closed, Machine), OpenError> {
    let segments = disk.open_log().map_err(|error| match error.kind() {
        io::ErrorKind::InvalidData => OpenError::OtherVersion(error.to_string()),
        _ => OpenError::Log(error),
    })?;
    legacy::upgrade(&*disk, &segments, Some(fresh))?;
    let machine = Machine::open(disk, stages.clone(), alarms)?;
    let (log, closed) = LogStore::open(segments, fresh, stages)?;
    Ok((log, closed, machine))
}

/// Checks that log and snapshot fit together.
pub(super) fn check_consistent(log: &LogStore, machine: &Machine) -> Result<(), OpenError> {
    let applied = machine.look(|state| state.applied);
    let missing = if log.purged() > applied {
        "the snapshot before the first entry of the log is missing"
    } else if log.is_new() && applied.is_some() {
        "the log after the snapshot is missing"
    } else {
        return Ok(());
    };
    Err(OpenError::Damaged(missing.to_owned()))
}
