//! `evaluation hunt`.

use super::*;

/// One node of the store, without `[load]`.
fn project() -> Option<Project> {
    Project::with(&STORE.split_once("[load]")?.0.replace("nodes = 2", "nodes = 1"))
}

fn hunt(project: &Project, options: &[&str]) -> (i32, Value) {
    let output =
        project.command(&["hunt", "scenario.toml", "--json", "--only=kill"]).args(options).output().unwrap();
    let summary = serde_json::from_slice(&output.stdout)
        .unwrap_or_else(|error| panic!("{error}: {}", String::from_utf8_lossy(&output.stderr)));
    project.wait_until_nothing_is_left();
    (output.status.code().unwrap(), summary)
}

#[test]
fn try_needs_no_stages_either() {
    let Some(project) = project() else { return };
    let (code, printed) = project.output(&["try"]);
    assert!(code == 0 && printed.contains("ok: every operation"), "{printed}");
}

#[test]
fn an_outage_is_no_finding_and_leaves_no_run() {
    let Some(project) = project() else { return };
    let (code, summary) = hunt(&project, &["--time-limit=1s", "--watch-crashes=3s"]);
    assert!(code == 0 && summary["hunt"]["faults"]["kill"].as_u64() > Some(0), "{summary:#}");
    assert_eq!(summary["hunt"]["not_tried"]["pause"], "excluded by an option");
    assert_eq!(fs::read_dir(project.path().join("reports")).unwrap().count(), 0);
}

#[test]
fn a_killed_hunt_leaves_no_folder_and_the_next_one_removes_what_a_killed_machine_has_left() {
    let Some(project) = project() else { return };
    let folders = || fs::read_dir(project.path().join("reports")).into_iter().flatten().count();
    let mut command = project.command(&["hunt", "scenario.toml", "--only=kill", "--jobs=1"]);
    let mut killed = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    wait_until("a node runs", || !processes(project.path(), |line| line.contains("serve\0")).is_empty());
    killed.kill().unwrap();
    killed.wait().unwrap();
    wait_until("the folder is gone", || folders() == 0);
    project.wait_until_nothing_is_left();

    let [left, in_use, kept] =
        [".hunt1", ".hunt2", ".hunt3"].map(|name| project.path().join("reports").join(name));
    [&left, &in_use, &kept].map(fs::create_dir).into_iter().for_each(Result::unwrap);
    fs::write(left.join("hunt.lock"), "").unwrap();
    let lock = fs::File::create(in_use.join("hunt.lock")).unwrap();
    lock.lock().unwrap();
    hunt(&project, &["--time-limit=0s"]);
    assert_eq!([left, in_use, kept].map(|folder| folder.exists()), [false, true, true]);
}

#[test]
fn a_run_ends_as_soon_as_its_history_has_an_anomaly() {
    let Some(project) = project() else { return };
    let (code, summary) = hunt(&project, &["--set=vars.defect=forget", "--duration=2m", "--shrink-limit=0s"]);
    assert!(code == 1 && summary["hunt"]["trials"].as_u64() < Some(5), "{:#}", summary["hunt"]);
}

#[test]
#[ignore = "slow: it shrinks and repeats a run"]
fn a_finding_is_shrunk_and_can_be_replayed() {
    let Some(project) = project() else { return };
    let (code, summary) = hunt(&project, &["--set=vars.defect=forget"]);
    let smallest = &summary["hunt"]["smallest"];
    assert!(code == 1 && smallest["faults"] == serde_json::json!([]), "{summary:#}");
    assert!(smallest["reproduction"]["failed"].as_u64() > Some(0), "{smallest:#}");
    assert_eq!(project.run_file(smallest["scenario"].as_str().unwrap(), &[]).code, 1);
    for (defect, expected, words) in [("forget", 1, "1 failed"), ("none", 0, "did not occur in 2 runs")] {
        let option = format!("--set=vars.defect={defect}");
        let (code, text) =
            project.output(&["replay", smallest["scenario"].as_str().unwrap(), "--runs=2", &option]);
        assert!(code == expected && text.contains(words), "{code}: {text}");
    }
}

#[test]
#[ignore = "slow: two hunts"]
fn a_hunt_that_keeps_going_counts_a_finding_and_one_that_accepts_it_passes() {
    let Some(project) = project() else { return };
    let options = ["--set=vars.defect=forget", "--time-limit=25s", "--shrink-limit=0s"];
    let (code, summary) = hunt(&project, &[&options[..], &["--keep-going"]].concat());
    let findings = summary["hunt"]["findings"].as_array().unwrap();
    assert!(code == 1 && findings[0]["runs"].as_u64() > Some(1), "{:#}", summary["hunt"]);
    let page = fs::read_to_string(project.path().join(summary["hunt"]["page"].as_str().unwrap())).unwrap();
    assert_eq!(page.matches("/report.md\"").count(), findings.len());

    let known =
        findings.iter().map(|one| format!("{{ signature = {}, reason = 'known' }},", one["signature"]));
    let accept = format!("--set=hunt.accept=[{}]", String::from_iter(known));
    let (code, summary) = hunt(&project, &[&options[..], &[&accept]].concat());
    assert!(code == 0 && summary["hunt"]["findings"][0]["accepted"] == "known", "{:#}", summary["hunt"]);
}

#[test]
fn a_hunt_that_cannot_run_is_no_pass() {
    let Some(project) = project() else { return };
    for (option, expected, words) in [
        ("--exclude=kil", 2, "there is no fault \"kil\""),
        ("--only=bridge", 2, "cannot inject bridge"),
        ("--set=node.command=['false']", 2, "n1"),
        ("--time-limit=0s", 3, "raise --time-limit"),
    ] {
        let (code, text) = project.output(&["hunt", "scenario.toml", option]);
        assert!(code == expected && text.contains(words), "{option}: {code}: {text}");
    }
}
