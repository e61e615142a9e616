use std::{
    fs,
    io::Write as _,
    time::{Duration, SystemTime},
};

use loadgen_judge::excuses::Hit;
use loadgen_record::properties::{Ending, Execution, Source, Status};
use loadgen_scenario::{fault::FaultKind, rules::LogRules};
use serde_json::json;

use super::{
    catalog::{Command, Role},
    collector::Collector,
    exits,
    ledger::{Ledger, Origin},
    logs::Search,
    runner::{Job, Program},
};

/// A fault on n1 from 10 s to 20 s.
fn fault(name: &str) -> [Hit; 1] {
    let [from, to] = [10, 20].map(Duration::from_secs);
    [Hit { fault: 0, kind: FaultKind::named(name).unwrap(), member: 1, from, to }]
}

#[test]
fn a_fault_explains_an_exit_until_the_system_has_recovered() {
    for (exits, may_fail, expected) in [
        (&[(1.0, 1), (30.0, 0)][..], true, Status::Fail),
        (&[(9.5, 1), (30.0, 0)], true, Status::Pass),
        (&[(9.5, 1), (30.0, 0)], false, Status::Fail),
        (&[(19.0, 0), (24.0, 1), (26.0, 0)], true, Status::Pass),
        (&[(21.0, 0), (24.0, 1)], true, Status::Fail),
        (&[(21.0, 0), (21.5, 1)], true, Status::Pass),
        (&[(40.0, 1), (50.0, 0)], true, Status::Pass),
        (&[(12.0, 1)], true, Status::Inconclusive),
        (&[(1.0, 127)], true, Status::Inconclusive),
        (&[], true, Status::Inconclusive),
    ] {
        let (source, name) = (Source::Command, "test".to_owned());
        let mut ledger = Ledger::default();
        for &(from_s, code) in exits {
            let ending = if code == 0 { Ending::Ok } else { Ending::Failed };
            ledger.add(Execution {
                source,
                name: name.clone(),
                from_s,
                to_s: from_s + 1.0,
                ending,
                code: Some(code),
                output: String::new(),
            });
        }
        let job = Job { source, name, program: Program::File("test".into()), env: Vec::new(), host: None };
        exits::record(&mut ledger, &[Command { job, role: Role::Parallel, may_fail }], &fault("kill"));
        assert_eq!(ledger.finish().all[0].status(), expected, "{exits:?}");
    }
}

#[test]
fn the_standard_patterns_spare_a_member_that_stops_for_its_disk() {
    const POSTGRES: &str = "12:00:00 UTC [7] PANIC:  could not fdatasync file \"01\": Input/output error";
    let run = tempfile::tempdir().unwrap();
    let folder = run.path().join("nodes/n1");
    fs::create_dir_all(&folder).unwrap();
    for (line, at_s, kind, expected) in [
        (POSTGRES, 12, "disk_error", None),
        (POSTGRES, 90, "disk_error", None),
        (POSTGRES, 5, "disk_error", Some("panic")),
        ("panic: cannot commit", 12, "disk_full", None),
        ("panic: cannot commit", 90, "disk_full", Some("panic")),
        ("panic: tocommit(9) is out of range", 19, "power_cut", Some("panic")),
        ("thread 'main' panicked at a.rs:1:1:\nConnection refused", 12, "kill", None),
        ("thread 'main' panicked at a.rs:1:1:\noverflow", 12, "kill", Some("panic")),
        ("db: a.c:3: f: Assertion `n > 0' failed.", 1, "kill", Some("failed assertion")),
        ("==7==ERROR: AddressSanitizer: heap-use-after-free", 12, "disk_error", Some("sanitizer report")),
        ("WARNING: DATA RACE", 12, "disk_error", Some("data race")),
        ("WARNING: DATA RACE", 101, "kill", None),
        ("no panic: Health Check failed: retrying", 1, "kill", None),
    ] {
        let started = SystemTime::UNIX_EPOCH;
        fs::write(folder.join("log.txt"), line).unwrap();
        let time = humantime::format_rfc3339(started + Duration::from_secs(at_s));
        fs::write(folder.join("log.times"), format!("{} {time}\n", line.len())).unwrap();
        let (mut ledger, faults) = (Ledger::default(), fault(kind));
        let settings = LogRules { has_standard: true, ..LogRules::default() };
        let member = Origin { node: Some(1), name: Some("n1".to_owned()) };
        Search { settings: &settings, faults: &faults, started, end_s: 100.0 }.run(
            &mut ledger,
            run.path(),
            &[member],
        );
        let first = ledger.finish().all.remove(0);
        assert_eq!((first.status() != Status::Pass).then_some(&*first.name), expected, "{line} at {at_s}");
    }
}

#[test]
fn a_race_fails_without_being_asked_for_and_a_panic_does_not() {
    let run = tempfile::tempdir().unwrap();
    fs::create_dir_all(run.path().join("nodes/n1")).unwrap();
    fs::write(run.path().join("nodes/n1/log.txt"), "panic: test endpoint\nWARNING: DATA RACE\n").unwrap();
    let (mut ledger, member) = (Ledger::default(), Origin { node: Some(1), name: Some("n1".to_owned()) });
    let search =
        Search { settings: &LogRules::default(), faults: &[], started: SystemTime::UNIX_EPOCH, end_s: 100.0 };
    search.run(&mut ledger, run.path(), &[member]);
    let all = ledger.finish().all;
    assert_eq!(
        Vec::from_iter(all.iter().map(|one| (&*one.name, one.status()))),
        [("data race", Status::Fail)]
    );
}

#[test]
fn each_line_counts_once_however_its_file_is_written() {
    let line = |message: &str| {
        json!({ "antithesis_assert": { "message": message, "assert_type": "always", "condition": true, "hit": true, "must_hit": true } }).to_string()
    };
    let root = tempfile::tempdir().unwrap();
    let folder = root.path().join("n1");
    let path = folder.join("sdk.jsonl");
    fs::create_dir(&folder).unwrap();
    let collector = Collector::start(root.path().to_owned(), Ledger::default()).unwrap();
    let mut file = fs::File::create(&path).unwrap();
    for piece in line("in pieces").as_bytes().chunks(20) {
        file.write_all(piece).unwrap();
        collector.poll();
    }
    fs::write(&path, line("overwritten with more") + "\n{\"torn").unwrap();
    collector.poll();
    loadgen_cluster::sdk::rotate(&folder).unwrap();
    fs::write(&path, line("restarted")).unwrap();
    collector.poll();
    let all = std::mem::take(&mut *collector.ledger.lock()).finish().all;
    let counts = Vec::from_iter(all.iter().map(|one| (&*one.name, one.passes, one.undecided)));
    // Overwriting the file may have lost a line.
    let lost = ("all lines can be read", 0, true);
    assert_eq!(
        counts,
        [lost, ("in pieces", 1, false), ("overwritten with more", 1, false), ("restarted", 1, false)]
    );
}
