//! `evaluation simulate`: many seeds, what is told of them, and what is left behind.

use std::{
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};

use rustix::process::Signal;
use test_support::processes::{processes, signal, wait_until};

use super::{evaluation, fault, json, scenario};

/// A seed shows a bug in the version that had it. Every later change makes another simulation of the same seed, so that
/// many more are run.
const MORE_SEEDS: u64 = 7;

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn seeds_are_run_until_one_breaks_something() {
    let folder = tempfile::tempdir().unwrap();
    let scenario = scenario(&fault("1s", "kill", "leader", "1s"));
    let output = evaluation(folder.path(), &scenario, "simulate", &["--seeds", "1..3", "--twice"]);
    let summary = json(&output);
    assert_eq!(
        (output.status.code(), &summary["seeds"], &summary["broken"]),
        (Some(0), &3.into(), &0.into())
    );
    assert!(!folder.path().join("reports").exists(), "seeds that break nothing leave something behind");
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn the_first_broken_seed_is_kept_with_the_faults_that_it_takes() {
    // The second fault needs a quorum, which the first one prevents until it gives up. The third one does no harm.
    let faults = [
        ("500ms", "kill", "n1+n3", "125s"),
        ("600ms", "replace", "n2", "100ms"),
        ("100ms", "pause", "n3", "100ms"),
    ];
    let faults: String = faults.map(|(at, kind, target, heal)| fault(at, kind, target, heal)).concat();
    let folder = tempfile::tempdir().unwrap();
    let scenario = scenario(&faults).replace("for = \"6s\", rate = 40", "for = \"130s\", rate = 1");
    let scenario = scenario.replace("\"everything\"", "{ view = 1 }");
    let output = evaluation(folder.path(), &scenario, "simulate", &["--seeds", "1..3"]);
    let summary = json(&output);
    assert_eq!((output.status.code(), &summary["seeds"]), (Some(1), &1.into()), "{summary:#}");
    let first = &summary["first"];
    assert_eq!((&first["seed"], &first["findings"][0]["by"]), (&1.into(), &"run".into()), "{summary:#}");
    let kept = |name: &str| Path::new(first["kept"][name].as_str().unwrap());
    assert!(kept("run").join("report.html").exists());
    let least = std::fs::read_to_string(kept("least")).unwrap();
    assert_eq!((least.matches("[[fault]]").count(), &first["kept"]["faults"]), (2, &2.into()), "{least}");
}

#[test]
fn operations_are_answered_in_time_at_any_distance() {
    let folder = tempfile::tempdir().unwrap();
    let scenario = include_str!("../../../../loadgen/scenarios/wide-area-chaos.toml");
    let options = ["--seeds", "1..4", "--liveness", "--vary-load"];
    let output = evaluation(folder.path(), scenario, "simulate", &options);
    assert_eq!(output.status.code(), Some(0), "{:#}", json(&output));
}

#[test]
fn a_late_answer_breaks_a_seed_only_if_liveness_is_checked() {
    let slow = "version = 1
        cluster = { simulated_work = '600ms' }
        load = { clients = 2, timeout = '30s', arrival = 'constant', mix = { seal = 1 }, stages = [{ for = '6s', rate = 1 }] }
        fault = [{ at = '5s', do = 'kill', target = 'n3', heal = '100ms' }]";
    let folder = tempfile::tempdir().unwrap();
    let simulate =
        |scenario, options: &[&str]| json(&evaluation(folder.path(), scenario, "simulate", options));
    assert_eq!(simulate(slow, &["--seed", "1"])["broken"], 0);
    let first = &simulate(slow, &["--seed", "1", "--liveness"])["first"];
    assert_eq!(
        (&first["findings"][0]["by"], &first["kept"]["faults"]),
        (&"liveness".into(), &0.into()),
        "{first:#}"
    );
    let kept = Path::new(first["kept"]["run"].as_str().unwrap()).join("scenario.toml");
    let kept = std::fs::read_to_string(kept).unwrap();
    let again = &simulate(&kept, &["--seed", "1", "--liveness", "--all"])["first"];
    assert_eq!((&again["history"], &again["findings"]), (&first["history"], &first["findings"]));
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn each_of_a_hundred_seeds_gives_the_same_history_twice() {
    let scenario = scenario(&fault("300ms", "kill", "leader", "200ms"));
    let scenario = scenario.replace("for = \"6s\"", "for = \"1s\"").replace("clients = 8", "clients = 4");
    let folder = tempfile::tempdir().unwrap();
    let summary = json(&evaluation(folder.path(), &scenario, "simulate", &["--seeds", "1..100", "--twice"]));
    assert_eq!((&summary["seeds"], &summary["broken"]), (&100.into(), &0.into()), "{summary:#}");
}

#[test]
fn no_seed_is_begun_after_the_time_limit() {
    let folder = tempfile::tempdir().unwrap();
    let options = ["--seeds", "1..1000000", "--time-limit", "1s"];
    let output = evaluation(folder.path(), &scenario(""), "simulate", &options);
    let summary = json(&output);
    assert!(summary["seeds"].as_u64().unwrap() < 1_000 && summary["interrupted"] == false, "{summary:#}");

    let output = evaluation(folder.path(), &scenario(""), "simulate", &["--time-limit", "0s"]);
    assert_eq!((output.status.code(), &json(&output)["seeds"]), (Some(3), &0.into()), "nothing was seen");
}

#[test]
fn what_takes_another_process_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let refused = evaluation(folder.path(), &scenario(""), "simulate", &["--generators", "2"]);
    assert_eq!(refused.status.code(), Some(2));
    let printed = String::from_utf8(refused.stderr).unwrap();
    assert!(printed.contains("load.generators: more than one load generator is not available"), "{printed}");
}

#[test]
fn bugs_that_were_found_stay_fixed() {
    simulate_found(0, 0);
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn bugs_that_were_found_stay_fixed_with_further_seeds() {
    simulate_found(1, MORE_SEEDS);
}

/// Each scenario is named after a bug that a simulation has found, and has the seed that showed it. Runs the seeds that
/// come `first` to `last` after that one.
fn simulate_found(first: u64, last: u64) {
    let found = Path::new(env!("CARGO_MANIFEST_DIR")).join("../loadgen/scenarios/found");
    let folder = tempfile::tempdir().unwrap();
    let mut count = 0;
    for scenario in std::fs::read_dir(found).unwrap() {
        let path = scenario.unwrap().path();
        let text = std::fs::read_to_string(&path).unwrap();
        let seed = text.lines().find_map(|line| line.strip_prefix("seed = ")).unwrap();
        let seed: u64 = seed.parse().unwrap();
        let seeds = format!("{}..{}", seed + first, seed + last);
        let output = evaluation(folder.path(), &text, "simulate", &["--seeds", &seeds]);
        assert_eq!(output.status.code(), Some(0), "{}: {:#}", path.display(), json(&output));
        count += 1;
    }
    assert!(count > 0);
}

#[test]
fn options_of_a_single_run_are_obeyed_or_refused() {
    let folder = tempfile::tempdir().unwrap();
    let scenario = scenario("").replace("for = \"6s\"", "for = \"1s\"");
    let twice = evaluation(folder.path(), &scenario, "simulate", &["--seed", "7", "--twice"]);
    assert_eq!(twice.status.code(), Some(0), "{:#}", json(&twice));
    assert_eq!(json(&twice)["seeds"], 1);
    let refused = evaluation(folder.path(), &scenario, "simulate", &["--driver", "docker"]);
    assert_eq!(refused.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&refused.stderr).contains("--driver docker"));
}

/// Starts a simulation that lasts much longer than a test, with temporary files in `folder/tmp`. Returns once it runs.
fn endless(folder: &Path) -> Child {
    let (path, tmp) = (folder.join("scenario.toml"), folder.join("tmp"));
    std::fs::write(&path, scenario("").replace("for = \"6s\"", "for = \"1h\"")).unwrap();
    std::fs::create_dir(&tmp).unwrap();
    let mut evaluation = Command::new(env!("CARGO_BIN_EXE_evaluation"));
    // A single one, so that nothing goes on for long if a test fails.
    evaluation.args(["simulate", "--json", "--seed", "1"]).arg(path).env("TMPDIR", &tmp);
    let child = evaluation.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let inside =
        |folder: PathBuf| std::fs::read_dir(folder).into_iter().flatten().flatten().map(|e| e.path());
    // Its run directory is on the third level.
    wait_until("a simulation runs", || {
        inside(tmp.clone()).flat_map(inside).flat_map(inside).next().is_some()
    });
    child
}

/// The processes that run a seed.
fn simulations(folder: &Path) -> Vec<i32> {
    processes(&folder.join("tmp"), |line| line.contains("\0seed\0"))
}

fn leaves_nothing(folder: &Path) {
    wait_until("all simulations end", || simulations(folder).is_empty());
    assert_eq!(std::fs::read_dir(folder.join("tmp")).unwrap().count(), 0, "temporary files are left");
}

#[test]
fn a_signal_ends_all_simulations_and_their_results_are_printed() {
    for stop in [Signal::INT, Signal::TERM] {
        let folder = tempfile::tempdir().unwrap();
        let child = endless(folder.path());
        signal(child.id() as i32, stop);
        let output = child.wait_with_output().unwrap();
        assert_eq!(output.status.code(), Some(3));
        let summary = json(&output);
        assert_eq!((&summary["interrupted"], &summary["broken"]), (&true.into(), &0.into()), "{summary:#}");
        leaves_nothing(folder.path());
    }
}

#[test]
fn a_simulation_that_is_killed_from_outside_breaks_no_invariant() {
    let folder = tempfile::tempdir().unwrap();
    let child = endless(folder.path());
    signal(simulations(folder.path())[0], Signal::KILL);
    let output = child.wait_with_output().unwrap();
    let printed = String::from_utf8_lossy(&output.stderr);
    assert_eq!((output.status.code(), &json(&output)["broken"]), (Some(2), &0.into()), "{printed}");
    assert!(printed.contains("cannot be run: its process was ended from outside"), "{printed}");
    leaves_nothing(folder.path());
}

#[test]
fn no_simulation_outlives_the_command() {
    let folder = tempfile::tempdir().unwrap();
    let mut child = endless(folder.path());
    child.kill().unwrap();
    child.wait().unwrap();
    wait_until("all simulations end", || simulations(folder.path()).is_empty());
}

#[test]
fn a_hanging_disk_does_not_hold_up_an_election_that_does_not_need_it() {
    let scenario = include_str!("../../../../loadgen/scenarios/mutants/hanging-disk.toml");
    let folder = tempfile::tempdir().unwrap();
    let output = evaluation(folder.path(), scenario, "simulate", &["--seeds", "1..2", "--liveness"]);
    assert_eq!(output.status.code(), Some(0), "{:#}", json(&output));
}

#[test]
fn a_hanging_disk_does_not_hold_up_an_election_once_the_former_leader_is_back() {
    // n1 loses entries that n3 has, so it can vote, but not win.
    let scenario = "version = 1
        seed = 1
        cluster = { driver = 'simulated', slow_disk = { node = 1, sync = '100ms' } }
        load = { clients = 32, timeout = '20s', stages = [{ for = '8s', rate = 40 }], mix = { grant = 1 } }
        fault = [{ at = '200ms', do = 'disk_hang', stall = '10s', target = 'n2', heal = '7s' },
                 { at = '2s', do = 'power_cut', target = 'n1', heal = '100ms' }]
        pass = { implied = [], limits = ['fault[1].downtime <= 3s'] }";
    let folder = tempfile::tempdir().unwrap();
    let summary = json(&evaluation(folder.path(), scenario, "run", &[]));
    assert_eq!(summary["verdict"], "pass", "{summary:#}");
}

#[test]
fn a_node_catches_up_over_a_slow_link() {
    let folder = tempfile::tempdir().unwrap();
    let scenario = include_str!("../../../../loadgen/scenarios/default.toml");
    let output = evaluation(folder.path(), scenario, "simulate", &["--seeds", "1..2", "--backlog"]);
    assert_eq!(output.status.code(), Some(0), "{:#}", json(&output));
}

#[test]
fn killing_a_node_that_has_exited_on_a_disk_error_finds_no_crash() {
    let scenario = "version = 1
        load = { clients = 2, mix = { grant = 1 }, stages = [{ for = '3s', rate = 20 }] }
        fault = [
            { at = '500ms', do = 'disk_error', target = 'n1', heal = '2s' },
            { at = '1500ms', do = 'kill', target = 'n1', heal = '200ms' },
        ]";
    let folder = tempfile::tempdir().unwrap();
    let output = evaluation(folder.path(), scenario, "simulate", &["--seed", "1"]);
    assert_eq!(output.status.code(), Some(0), "{:#}", json(&output));
}
