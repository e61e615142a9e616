//! Wrong clocks on real processes.

use super::{examples::example, has};

#[test]
fn the_last_write_wins_store_only_loses_writes_if_its_clock_goes_back() {
    if !has(&["python3"]) {
        return;
    }
    let project = example("last-write-wins");
    let run = project.run(&[]);
    run.is_inconsistent("not linearizable");
    assert_eq!(run.evidence("clock_offset_ms"), [-10_000.0]);
    project
        .run(&["--duration", "2s", "--set", "fault=[]", "--set", "pass.implied=[]"])
        .is_consistent("linearizable");
}

#[test]
fn a_node_that_bypasses_the_vdso_makes_the_run_inconclusive() {
    if !has(&["python3"]) {
        return;
    }
    let project = example("last-write-wins");
    let path = project.path().join("store.py");
    let direct =
        "import ctypes, time\ntime.time = time.time_ns = lambda: ctypes.CDLL(None).syscall(201, None)\n";
    let store = std::fs::read_to_string(&path).unwrap().replace("import time\n", direct);
    std::fs::write(path, store).unwrap();
    project.run(&["--set", "pass.implied=[]"]).exits(3).shows("reasons", "touched nothing");
}
