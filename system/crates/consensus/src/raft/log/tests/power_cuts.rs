//! Tests a log with short segments in a simulation, where the power can fail at any time, even while segments are
//! created or deleted.

use std::{cell::Cell, time::Duration};

use tokio::{
    runtime::Builder,
    time::{Instant, timeout},
};
use veil_env::disk::{DiskTrouble, Folder, SimulatedFiles};

use super::*;

/// How many entries are kept when the log is purged.
const KEPT: u64 = 5;

fn simulate<T>(run: impl Future<Output = T>) -> T {
    let runtime = Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
    executor::simulate(|| runtime.block_on(run))
}

async fn open(files: &SimulatedFiles) -> Result<Journal, LogError> {
    let folder = Folder::create_in(Arc::new(files.clone()), "/data").unwrap();
    let journal = Journal::open(folder.open_log().unwrap(), DiskId::new(1, 1), SHORT);
    executor::catch_up().await;
    journal
}

/// Writes entries until the power fails after this time. Returns what the disk then contains, and the last entry that
/// was flushed.
async fn write(files: SimulatedFiles, long: Duration) -> (SimulatedFiles, u64) {
    let mut journal = open(&files).await.unwrap();
    let flushed = Cell::new(0);
    let writing = async {
        for index in 1..u64::MAX {
            journal.push(&LogRecord::Entry { index, bytes: &[7; 100] }).unwrap();
            if index > KEPT {
                journal.push(&LogRecord::Purged(log_id(index - KEPT))).unwrap();
            }
            journal.flush().unwrap();
            executor::catch_up().await;
            flushed.set(index);
        }
    };
    assert!(timeout(long, writing).await.is_err());
    (files.lose_power(Instant::now()), flushed.get())
}

#[test]
fn what_was_flushed_is_there_whenever_the_power_fails() {
    for seed in 0..300 {
        let files = SimulatedFiles::new(seed, Duration::from_millis(1));
        let (left, flushed) = simulate(write(files, Duration::from_millis(1 + seed % 100)));
        let found = simulate(async { open(&left).await.map(|journal| journal.state().last) });
        let found = found.unwrap_or_else(|error| panic!("seed {seed}, after entry {flushed}: {error}"));
        assert!(found.unwrap_or(0) >= flushed, "seed {seed}: {found:?} is left, {flushed} was flushed");
    }
}

/// Writes entries until the log gives up, because the disk fails after this many.
async fn write_until_it_fails(files: &SimulatedFiles, healthy: u64) {
    let mut journal = open(files).await.unwrap();
    for index in 1.. {
        if index > healthy {
            files.disturb(Some(DiskTrouble::Fails));
        }
        let pushed = journal.push(&LogRecord::Entry { index, bytes: &[7; 100] });
        if pushed.and_then(|()| journal.flush()).is_err() {
            break;
        }
        executor::catch_up().await;
    }
    files.disturb(None);
}

/// The next process can still read what the failed sync did not write, and relies on it.
#[test]
fn what_a_log_holds_after_a_failed_sync_and_a_restart_is_there_for_good() {
    for seed in 0..300 {
        let files = SimulatedFiles::new(seed, Duration::from_millis(1));
        simulate(write_until_it_fails(&files, seed % 20));
        let (found, left) = simulate(async {
            files.begin();
            let found = open(&files).await.unwrap().state().last;
            (found, files.lose_power(Instant::now()))
        });
        let last = simulate(async { open(&left).await.map(|journal| journal.state().last) });
        let last = last.unwrap_or_else(|error| panic!("seed {seed}, after entry {found:?}: {error}"));
        assert!(last >= found, "seed {seed}: {last:?} is left of {found:?}");
    }
}
