//! How a run treats the process of a node whose disk has a fault.

use std::fs;

use super::{Project, Run, STORE};

/// Runs one node of the store, if this machine has FUSE.
fn run(scenario: &str, faults: &[&str]) -> Option<(Run, String)> {
    if !super::has_fuse() {
        return None;
    }
    let project = Project::with(&scenario.replace("nodes = 2", "nodes = 1"))?;
    let run = project.run(&Vec::from_iter(faults.iter().flat_map(|fault| ["--fault", fault])));
    let evidence = fs::read_to_string(run.folder.join("evidence.csv")).unwrap();
    Some((run, evidence))
}

/// One node of the store that writes its journal with this statement, if this machine has FUSE.
fn writing(statement: &str) -> Option<Project> {
    let project = Project::with(&STORE.replace("nodes = 2", "nodes = 1")).filter(|_| super::has_fuse())?;
    let store = include_str!("store.py").replace("journal.write(line)", statement);
    fs::write(project.path().join("store.py"), format!("import os\n{store}")).unwrap();
    Some(project)
}

#[test]
fn a_node_that_refuses_damaged_files_gets_them_back() {
    let rot = "[[fault]]\nat = '1s'\ndo = 'bit_rot'\nfiles = 'jour*'\ntruncate = '5B'\nheal = '500ms'";
    let Some((run, evidence)) = run(&format!("{STORE}{rot}"), &[]) else { return };
    run.exits(0).shows("faults.kind", "bit_rot");
    for row in ["truncated_bytes,5.0,journal", "refused", "repaired_bytes,5.0"] {
        assert!(evidence.contains(row), "{evidence}");
    }
}

#[test]
fn a_node_that_survives_a_full_disk_is_left_running() {
    // A full disk only refuses a write that needs another block.
    let Some(project) = writing("journal.write(line.rjust(4096))") else { return };
    let run = project.run(&["--fault=disk_full:n1@200ms+2500ms"]);
    let evidence = fs::read_to_string(run.folder.join("evidence.csv")).unwrap();
    assert!(evidence.contains("refused_writes") && !evidence.contains("exited"), "{evidence}");
}

#[test]
fn data_outside_the_data_folder_makes_a_power_cut_inconclusive() {
    let scenario = STORE.replace("{{ data }}", "{{ dir }}");
    let Some((run, _)) = run(&scenario, &["power_cut:n1@1s+200ms"]) else { return };
    run.exits(3).shows("reasons", "journal, outside its data folder");
}

#[test]
fn the_power_is_cut_while_the_disk_hangs() {
    let Some((_, evidence)) = run(STORE, &["disk_hang:n1@500ms+2400ms", "power_cut:n1@2200ms+200ms"]) else {
        return;
    };
    for row in ["disk_hang,1,n1,hung_operations", "power_cut,1,n1,lost_"] {
        assert!(evidence.contains(row), "{evidence}");
    }
}

#[test]
fn a_node_that_exits_long_after_a_disk_error_is_started_again() {
    // It keeps the lock, so it answers nothing while it shuts down.
    let write = "try: journal.write(line.rjust(4096))\n                    except OSError: time.sleep(5); os._exit(1)";
    let Some(project) = writing(write) else { return };
    let run = project.run(&["--duration=4s", "--fault=disk_full:n1@1500ms+2s"]);
    run.is_consistent("no element is lost").has_evidence("restarted_processes");
}

#[test]
fn a_power_cut_keeps_the_set_up_and_what_was_written_out() {
    let Some(project) = Project::with(&STORE.replace("nodes = 2", "nodes = 1")).filter(|_| super::has_fuse())
    else {
        return;
    };
    let write = "journal.write(line); import ctypes, os; zero = ctypes.c_long(0); \
        ctypes.CDLL(None).sync_file_range(journal.fileno(), zero, zero, 7); os.fsync(os.open(path.parent, 0))";
    let set_up = "config = path.with_name('config'); path.exists() or config.open('a').write('set up'); \
        assert config.read_text(); journal = ";
    let path = project.path().join("store.py");
    let store = fs::read_to_string(&path).unwrap();
    fs::write(path, store.replace("journal.write(line)", write).replace("journal = ", set_up)).unwrap();
    project.run(&["--fault", "power_cut:n1@1s+200ms"]).exits(0);
}
