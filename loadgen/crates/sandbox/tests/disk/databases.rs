//! Databases that are known to survive a loss of power must do so here, or the disk accuses falsely.

use std::{
    io::{BufRead as _, BufReader},
    process::Stdio,
    time::Duration,
};

use super::Mounted;

/// The first seed whose cut loses a commit or corrupts the database.
fn first_loss(on: &Mounted, database: &str, mode: &str) -> Option<u64> {
    let mut acknowledged = 0;
    let mut harmful = 0;
    for seed in 0..=200 {
        let mut writer = on
            .python(include_str!("writer.py"))
            .args([database, mode])
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let lines = BufReader::new(writer.stdout.take().unwrap()).lines();
        let mut commits = lines.map(|line| line.unwrap().parse::<u64>().unwrap());
        let is_intact = commits.next().is_some_and(|recovered| recovered >= acknowledged);
        let first = commits.next();
        std::thread::sleep(Duration::from_micros(seed * 7919 % 20_000));
        on.disk.freeze().unwrap();
        writer.kill().unwrap();
        writer.wait().unwrap();
        if !is_intact || first.is_none() {
            return Some(seed.checked_sub(1).expect("the database works before the first cut"));
        }
        acknowledged = commits.last().or(first).unwrap();
        let losses = on.disk.crash(seed).unwrap();
        harmful += u32::from(losses.iter().any(|loss| loss.path == "db" || loss.path == "db-wal"));
    }
    assert!(harmful >= 20, "only {harmful} cuts lost anything");
    None
}

fn survives_only_with_syncs(database: &str) {
    for mode in ["sync", "nosync"] {
        let Some(on) = Mounted::new() else { return };
        if !on.python(&format!("import {database}")).status().is_ok_and(|status| status.success()) {
            return test_support::skip(format!("Python has no {database}"));
        }
        let loss = first_loss(&on, database, mode);
        assert_eq!(loss.is_none(), mode == "sync", "{mode}: {loss:?}");
    }
}

#[test]
#[ignore = "slow: 200 power cuts"]
fn sqlite_survives_only_with_syncs() {
    survives_only_with_syncs("sqlite3");
}

#[test]
#[ignore = "slow: 200 power cuts"]
fn lmdb_survives_only_with_syncs() {
    survives_only_with_syncs("lmdb");
}
