//! `statuses.csv`: how many HTTP responses of each status the operations of the load got.

use std::{collections::BTreeMap, io::ErrorKind, path::Path};

pub use loadgen_cluster::requests::{StatusCount, is_gateway_error};

use crate::{Bounds, RecordError, file, rows};

impl rows::Row for StatusCount {
    const MAX_ROWS: usize = 100_000;
    const MAX_BYTES: u64 = 16 << 20;

    fn check(&self, bounds: Bounds<'_>) -> Result<(), RecordError> {
        bounds.most("count", self.count, 1 << 40)
    }
}

/// Reads those of a folder. A run without HTTP templates has none.
///
/// # Errors
/// If the file is there and cannot be read.
pub fn read(folder: &Path) -> Result<Vec<StatusCount>, RecordError> {
    match rows::read(&folder.join(file::STATUSES)) {
        Err(RecordError::Io { source, .. }) if source.kind() == ErrorKind::NotFound => Ok(Vec::new()),
        counts => counts,
    }
}

/// Writes the sums of these counts into a folder, if there are any.
///
/// # Errors
/// If the file cannot be written.
pub fn write(folder: &Path, counts: impl IntoIterator<Item = StatusCount>) -> Result<(), RecordError> {
    let mut sums = BTreeMap::new();
    for StatusCount { operation, status, count } in counts {
        *sums.entry((operation, status)).or_default() += count;
    }
    let row = |((operation, status), count)| StatusCount { operation, status, count };
    match &Vec::from_iter(sums.into_iter().map(row))[..] {
        [] => Ok(()),
        sums => rows::write(&folder.join(file::STATUSES), sums),
    }
}

/// The number of responses of each status.
pub fn totals<'a>(counts: impl IntoIterator<Item = &'a StatusCount>) -> BTreeMap<u16, u64> {
    let mut totals = BTreeMap::new();
    counts.into_iter().for_each(|one| *totals.entry(one.status).or_default() += one.count);
    totals
}

/// The remedy for a status with which servers refuse an unknown host, path or user.
pub fn addressing_hint(status: u16) -> Option<&'static str> {
    match status {
        400 | 404 | 421 => {
            Some("request a path that exists, and set client.headers.Host to a name that the server accepts")
        }
        401 | 403 => Some("send credentials, or request a path that needs none"),
        _ => None,
    }
}

/// Points out a load that only got such refusals, even if its rules count them as successes.
pub fn warning(counts: &[StatusCount]) -> Option<String> {
    // A proxy adds its own errors during faults.
    let totals = totals(counts.iter().filter(|one| !is_gateway_error(one.status)));
    let hint = totals.keys().map(|status| addressing_hint(*status)).reduce(Option::and)??;
    let statuses = Vec::from_iter(totals.keys().map(u16::to_string)).join(" or ");
    Some(format!("the application only answered {statuses}: {hint}"))
}
