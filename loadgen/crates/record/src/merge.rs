//! Merges the recordings of several load generators.
//!
//! Nothing is lost or rounded. The merged history contains all records, sorted by time. Histograms for the same second
//! and tag are added, which is exact because all have the same buckets.

use std::{
    fs,
    path::{Path, PathBuf},
    time::SystemTime,
};

use loadgen_scenario::client::OperationNames;

use crate::{
    Counted, HistoryReader, HistoryWriter, LatencyLines, LatencyLog, RecordError, file, statuses, tasks,
    traffic, untrusted,
};

/// The maximum size of a log of latencies, bytes: one line for each second and tag, for a day.
const MAX_LATENCIES: u64 = 4 << 30;

/// Merges histories and latencies of the folders `parts` into the folder `run`. `started` is the start of the first
/// stage. For a killed generator, this includes whatever it had written by then, which may be nothing. Returns the size
/// of the merged history.
///
/// # Errors
/// If a file cannot be read or written.
pub fn merge(
    parts: &[PathBuf],
    run: &Path,
    started: SystemTime,
    names: OperationNames,
) -> Result<Counted, RecordError> {
    let counts = parts.iter().map(|part| statuses::read(part)).collect::<Result<Vec<_>, _>>()?;
    statuses::write(run, counts.concat())?;
    tasks::write(run, parts.iter().map(|part| tasks::read(part)).collect::<Result<Vec<_>, _>>()?.concat())?;
    traffic::write(run, &parts.iter().map(|part| traffic::read(part)).collect::<Result<Vec<_>, _>>()?)?;
    for name in [file::FLOWS, file::FLOW_DURATIONS] {
        let flows = there(parts, name)?;
        if !flows.is_empty() {
            merge_histories(&flows, &run.join(name))?;
        }
    }
    let whole = merge_histories(&there(parts, file::HISTORY)?, &run.join(file::HISTORY))?;
    merge_latencies(&there(parts, file::LATENCY)?, &run.join(file::LATENCY), started, names)?;
    Ok(whole)
}

/// The files with this name that are not empty.
fn there(parts: &[PathBuf], name: &str) -> Result<Vec<PathBuf>, RecordError> {
    let mut found = Vec::new();
    for part in parts {
        let path = part.join(name);
        match fs::metadata(&path) {
            Ok(about) if about.len() > 0 => found.push(path),
            Ok(_) => {}
            Err(e) if e.kind() == std::io::ErrorKind::NotFound => {}
            Err(e) => return Err(RecordError::io(&path, e)),
        }
    }
    Ok(found)
}

fn merge_histories(parts: &[PathBuf], into: &Path) -> Result<Counted, RecordError> {
    let mut sources = Vec::new();
    for path in parts {
        let mut rest = HistoryReader::open(path)?;
        if let Some(next) = rest.next().transpose()? {
            sources.push((next, rest));
        }
    }
    let mut out = HistoryWriter::create(into)?;
    // There are few parts, so searching them is faster than keeping them sorted. A record that was written late,
    // because two threads observed something at the same time, follows immediately.
    while let Some(first) = (0..sources.len()).min_by_key(|index| sources[*index].0.at_ns()) {
        let (next, rest) = &mut sources[first];
        out.append(next)?;
        match rest.next().transpose()? {
            Some(record) => *next = record,
            None => drop(sources.remove(first)),
        }
    }
    out.finish()
}

fn merge_latencies(
    parts: &[PathBuf],
    into: &Path,
    started: SystemTime,
    names: OperationNames,
) -> Result<(), RecordError> {
    let read = |path: &PathBuf| untrusted::read(path, MAX_LATENCIES);
    let texts = parts.iter().map(read).collect::<Result<Vec<_>, _>>()?;
    let mut sources = Vec::new();
    for (path, text) in parts.iter().zip(&texts) {
        let mut rest = LatencyLines::of(path, text).named(names);
        if let Some(next) = rest.next().transpose()? {
            sources.push((next, rest));
        }
    }
    let mut log = LatencyLog::create(into, started)?.named(names);
    while let Some(first) = (0..sources.len()).min_by_key(|index| sources[*index].0.interval) {
        let (next, rest) = &mut sources[first];
        log.add(next)?;
        match rest.next().transpose()? {
            Some(line) => *next = line,
            None => drop(sources.remove(first)),
        }
    }
    log.finish()
}

#[cfg(test)]
mod tests;
