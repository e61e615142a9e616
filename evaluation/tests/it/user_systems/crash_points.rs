//! Crashes at a chosen file operation.

use std::fs;

use super::{Project, STORE};

/// The bug: for a moment, there is no journal.
const UNLINK: &str = "path.unlink()";

/// One node that syncs each write, and replaces its journal after every 30. It runs this code before the rename.
fn project(code: &str) -> Option<Project> {
    let project = Project::with(&STORE.replace("nodes = 2", "nodes = 1")).filter(|_| super::has_fuse())?;
    let append = format!(
        "import os
def append(line):
    global journal
    journal.write(line)
    os.fsync(journal)
    data = path.read_bytes()
    if data.count(b'\\n') % 30 == 0:
        journal = path.with_name(f'new-{{len(data)}}').open('wb', buffering=0)
        journal.write(data)
        os.fsync(journal)
        {code}
        os.rename(journal.name, path)
"
    );
    let store = include_str!("store.py").replace("journal.write(line)", "append(line)");
    // A power cut can tear the last line.
    let repair = "journal.truncate(path.read_bytes().rfind(b'\\n') + 1)\n    for line in path";
    fs::write(project.path().join("store.py"), append + &store.replace("for line in path", repair)).unwrap();
    Some(project)
}

#[test]
fn a_crash_whose_operation_never_comes_is_injected_and_inconclusive() {
    let Some(project) = project("") else { return };
    let run = project.run(&["--fault", "kill:n1@1s+100ms,before=unlink,within=200ms"]);
    run.exits(3).shows("reasons", "missed its crash point: `unlink *`").has_evidence("killed_processes");
    let counts = fs::read_to_string(run.folder.join("file-operations.csv")).unwrap();
    assert!(counts.contains("n1,sync,journal,") && !counts.contains("truncate,journal"), "{counts}");
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn aimed_crashes_find_a_window_that_timed_ones_miss() {
    const CRASHES: usize = 10;
    let Some(project) = project(UNLINK) else { return };
    let [timed, aimed] = ["", ",before=rename journal"].map(|aim| {
        let faults = (0..CRASHES).map(|index| format!("kill:n1@{}ms+100ms{aim}", 700 + 53 * index));
        let runs =
            faults.map(|fault| project.run(&["--fault", &fault, "--set", "client.timeouts.convergence=1s"]));
        runs.filter(|run| run.code == 1).inspect(|run| _ = run.shows("checks.details", "lacks it")).count()
    });
    println!("of {CRASHES} crashes each, {timed} timed and {aimed} aimed ones lost data");
    assert!(aimed == CRASHES && timed <= 2, "{timed} timed, {aimed} aimed");
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn a_correct_store_survives_a_crash_at_each_step() {
    let Some(project) = project("") else { return };
    for kind in ["kill", "power_cut"] {
        let mut options = vec!["--duration=20s".to_owned()];
        options
            .extend((0..7).map(|skip| {
                format!("--fault={kind}:n1@1s+100ms,after=all_healed,before=create,skip={skip}")
            }));
        let run = project.run(&Vec::from_iter(options.iter().map(String::as_str)));
        run.is_consistent("no element is lost");
        for operation in ["create new-", "write new-", "sync new-", "rename journal", "write journal"] {
            run.shows("faults.evidence.subject", operation);
        }
    }
}
