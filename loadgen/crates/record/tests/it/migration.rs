//! Runs of earlier releases.

use std::fs;

use loadgen_record::{
    Manifest,
    interruption::Cause,
    read::{OriginalSummary, Unrecorded::*},
    trials::{State, TrialRecord},
};

use super::*;

/// The run, as if this version had recorded it.
fn of_version(folder: &tempfile::TempDir, version: &str, change: impl FnOnce(&mut Manifest)) -> RunDirectory {
    let path = folder.path().join(file::MANIFEST);
    let mut manifest = Manifest { version: version.to_owned(), ..Manifest::read(&path).unwrap() };
    change(&mut manifest);
    manifest.write(&path).unwrap();
    RunDirectory::open(folder.path()).unwrap()
}

#[test]
fn what_a_release_did_not_record_is_listed_if_the_run_would_have_it() {
    let (folder, _) = written();
    let all = [HistorySize, MachineStalls, Crashes, FaultEvidence, Resources, Transitions, CompletedTasks];
    for (version, first) in
        [("0.2.0", 7), ("0.1.6", 7), ("0.1.5", 5), ("0.1.3", 5), ("0.1.2", 2), ("0.1.0", 1)]
    {
        assert_eq!(of_version(&folder, version, |_| {}).not_recorded, all[first..], "{version}");
    }
    let first =
        of_version(&folder, "0.1.0", |manifest| (manifest.history, manifest.load_began) = (None, None));
    assert_eq!((first.not_recorded, first.history_flaw), (all.to_vec(), None));
    let simulated = of_version(&folder, "0.1.0", |manifest| manifest.driver = "simulated".to_owned());
    assert!(!simulated.lacks(MachineStalls) && !simulated.lacks(Resources));
}

#[test]
fn interruptions_are_taken_from_the_words_of_a_release_that_had_only_those() {
    let (folder, _) = written();
    let restarts = "fault 0: node n3 does not start: no; fault 1: node p1 does not start: no";
    for (version, why, expected) in [
        ("0.1.3", restarts, &[(Cause::Unknown, None), (Cause::NotStarted, Some(3))][..]),
        ("0.1.3", "fault 0: node n2: it cannot be signalled", &[(Cause::Unknown, None)]),
        ("0.1.3", "stopped by the user", &[(Cause::Stopped, None)]),
        ("0.1.3", "--abort-on-fail: the limit", &[(Cause::Aborted, None)]),
        ("0.1.3", "load generator g1: the client has answered", &[(Cause::GeneratorFailed, None)]),
        ("0.2.0", restarts, &[]),
    ] {
        let run = of_version(&folder, version, |manifest| manifest.interrupted = Some(why.to_owned()));
        let found = Vec::from_iter(run.manifest.interruptions.iter().map(|one| (one.cause, one.member)));
        assert_eq!(found, expected, "{why}");
    }
}

#[test]
fn the_detail_of_a_crash_loses_the_name_of_its_node() {
    let (folder, _) = written();
    let rows = "node,symptom,detail\n2,crashed,n2 exited unexpectedly: bad checksum\n";
    fs::write(folder.path().join("problems.csv"), rows).unwrap();
    assert_eq!(of_version(&folder, "0.1.3", |_| {}).problems[0].detail, "bad checksum");
}

#[test]
fn what_did_not_work_is_taken_from_the_last_trial() {
    let (folder, _) = written();
    let failed = TrialRecord { state: State::Failing, subject: "view".to_owned(), ..TrialRecord::default() };
    TrialRecord::write(folder.path(), &[TrialRecord::default(), failed]).unwrap();
    let unsteady = of_version(&folder, "0.1.5", |_| {}).unsteady;
    assert_eq!(
        Vec::from_iter(unsteady.iter().map(|one| (one.state, &*one.subject))),
        [(State::Failing, "view")]
    );
}

#[test]
fn the_original_summary_is_the_copy_or_else_that_of_another_version() {
    let (folder, _) = written();
    let original = |name: &str, verdict: &str, version: &str| {
        let summary = serde_json::json!({ "verdict": verdict, "versions": { "evaluation": version } });
        fs::write(folder.path().join(name), summary.to_string()).unwrap();
        RunDirectory::open(folder.path()).unwrap().original.map(|original| original.verdict)
    };
    assert_eq!(original("summary.json", "pass", env!("CARGO_PKG_VERSION")), None);
    assert_eq!(original("summary.json", "<b>", "0.1.3"), None);
    assert_eq!(original("summary.json", "pass", &"1".repeat(1000)), None);
    assert_eq!(original("summary.json", "pass", "0.1.3"), Some("pass"));
    assert_eq!(original(OriginalSummary::FILE, "fail", "0.1.2"), Some("fail"));
}
