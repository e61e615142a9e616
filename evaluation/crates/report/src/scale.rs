//! How long it takes to analyse a large run, and how much memory.

use std::{path::Path, process::Command, time::Instant};

use evaluation_analysis::{assessment::assess, check::CheckResult};
use evaluation_synthetic::{
    generated::{self, HistoryPlan},
    load_test::LoadTest,
};
use loadgen_record::read::RunDirectory;

use crate::write;

// As in the program: time and memory depend on it.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Names the run to a process that does nothing but analyse it.
const RUN: &str = "VEIL_ANALYSE";

/// What this process has held at most, MB.
fn peak() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap_or("0");
    let digits: String = peak.chars().filter(char::is_ascii_digit).collect();
    digits.parse::<u64>().unwrap_or(0) >> 10
}

/// What `evaluation report` does.
fn analyse(folder: &Path) {
    let began = Instant::now();
    let lap =
        |done: &str| println!("{done:<9}{:6.1} s, {:5} MB at most", began.elapsed().as_secs_f64(), peak());
    let run = RunDirectory::open(folder).unwrap();
    lap("read");
    let assessment = assess(&run);
    lap("assessed");
    write(folder, &run, &assessment).unwrap();
    lap("reported");
    for report in &assessment.checks {
        println!(
            "{}: {:?}: {}",
            report.check.name(),
            report.result,
            report.effort.as_deref().unwrap_or_default()
        );
    }
    assert!(assessment.checks.iter().all(|report| report.result == CheckResult::Pass));
}

/// `cargo test --release -p evaluation-report --lib -- --ignored --nocapture ten_million_operations_of_everything`
#[test]
#[ignore = "takes minutes and gigabytes"]
fn ten_million_operations_of_everything() {
    if let Some(folder) = std::env::var_os(RUN) {
        return analyse(folder.as_ref());
    }
    let count = std::env::var("OPERATIONS").ok().and_then(|count| count.parse().ok()).unwrap_or(10_000_000);
    let folder = tempfile::tempdir().unwrap();
    generated::write(
        folder.path(),
        HistoryPlan {
            seed: 0,
            operations: count,
            users: 5_000,
            overlap: 64,
            unknown_one_in: 10_000,
            nodes: 3,
            founders_leave: false,
        },
    );
    println!("{count} operations are recorded");
    // In a process of its own: this one has held a whole directory.
    let analysis = Command::new(std::env::current_exe().unwrap())
        .args(["--ignored", "--nocapture", "ten_million_operations_of_everything"])
        .env(RUN, folder.path())
        .status();
    assert!(analysis.unwrap().success());
}

/// Writes a load test of 60,000 requests a second, to measure `evaluation report` with. `FAULTS` spreads outages over it.
///
/// `RUN=/tmp/long OPERATIONS=50000000 cargo test --release -p evaluation-report --lib -- --ignored write_a_long_load_test`
#[test]
#[ignore = "writes gigabytes for a measurement"]
fn write_a_long_load_test() {
    let number = |name, default| std::env::var(name).map_or(default, |text| text.parse::<u64>().unwrap());
    let temporary = tempfile::tempdir().unwrap();
    let folder = std::env::var_os("RUN").map_or_else(|| temporary.path().to_owned(), Into::into);
    let rate = number("RATE", 60_000);
    let seconds = number("OPERATIONS", 2_000_000).div_ceil(rate);
    let count = number("FAULTS", 0);
    let starts = (1..=count).map(|fault| (seconds * fault / (count + 1)) as f64);
    let faults: Vec<_> = starts.map(|from_s| (from_s, from_s + 1.0)).collect();
    std::fs::create_dir_all(&folder).unwrap();
    let limits = vec!["p99 < 50ms", "success_rate >= 0.9"];
    LoadTest { rate, seconds, refusals: faults.clone(), faults, limits, ..LoadTest::default() }
        .write(&folder);
    assert_eq!(RunDirectory::open_lean(&folder).unwrap().rows().len() as u64, rate * seconds);
}
