//! Two versions, run in turns by the executable.

use std::{
    os::unix::fs::symlink,
    path::{Path, PathBuf},
    process::{Command, Output},
};

use loadgen_record::{Manifest, file};

const SCENARIO: &str = "
version = 1
seed = 1
cluster.nodes = 1
[load]
clients = 8
arrival = \"constant\"
stages = [{ for = \"1s\", rate = 50 }]
mix = { discover = 1 }
";

/// The only folder in another one.
fn only(folder: &Path) -> PathBuf {
    std::fs::read_dir(folder).unwrap().next().unwrap().unwrap().path()
}

/// A folder with a version of the programs, and a scenario.
fn folder(scenario: &str) -> tempfile::TempDir {
    let root = tempfile::tempdir().unwrap();
    let version = root.path().join("version");
    std::fs::create_dir(&version).unwrap();
    symlink(env!("CARGO_BIN_EXE_evaluation"), version.join("evaluation")).unwrap();
    std::fs::write(root.path().join("tiny.toml"), scenario).unwrap();
    root
}

fn evaluation(root: &Path, arguments: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_evaluation"));
    command.args(arguments).env("GITHUB_ACTIONS", "true").current_dir(root).output().unwrap()
}

#[cfg(target_os = "linux")]
#[test]
fn equal_versions_are_equal_in_simulated_runs_and_each_pair_has_another_seed() {
    let scenario =
        SCENARIO.replace("nodes = 1", "nodes = 3").replace("discover = 1", "discover = 1, register = 1");
    let root = folder(&scenario);
    let versions = ["regress", "--base", "version", "--head", "version", "--allow-same", "tiny.toml"];
    let options = ["--driver", "simulated", "--at-most", "1", "--json", "--quiet"];
    let finished = evaluation(root.path(), &[&versions[..], &options].concat());
    let json: serde_json::Value = serde_json::from_slice(&finished.stdout)
        .unwrap_or_else(|e| panic!("{e}: {}", String::from_utf8_lossy(&finished.stderr)));
    let printed = String::from_utf8(finished.stderr).unwrap();
    assert!(!printed.contains("is done"), "it was to be quiet: {printed}");
    let metrics = json["scenarios"][0]["metrics"].as_array().unwrap();
    for name in ["throughput", "success_rate", "p99", "entries", "messages", "syncs", "bytes"] {
        let metric = metrics.iter().find(|metric| metric["name"] == name);
        let metric = metric.unwrap_or_else(|| panic!("{name} is missing: {json:#}"));
        assert_eq!((&metric["base"], &metric["worse"]), (&metric["head"], &0.0.into()), "{metric:#}");
    }
    let results = only(&root.path().join("reports"));
    for side in ["tiny/base", "tiny/head"] {
        let runs = std::fs::read_dir(results.join(side)).unwrap();
        let seed = |run: PathBuf| Manifest::read(&run.join(file::MANIFEST)).unwrap().seed;
        let mut seeds: Vec<u64> = runs.map(|run| seed(run.unwrap().path())).collect();
        seeds.sort_unstable();
        assert_eq!(seeds, [1, 2], "{side}");
    }
}

#[test]
fn two_pairs_are_run_and_are_too_few_to_decide() {
    // A single second may have no sample of the CPU, or one of zero.
    let root = folder(&SCENARIO.replace("1s", "3s"));
    let evaluation = |arguments: &[&str]| evaluation(root.path(), arguments);
    let finished = evaluation(&[
        "regress",
        "--base",
        "version",
        "--head",
        "version",
        "--allow-same",
        "tiny.toml",
        "--at-most",
        "1",
        "--others",
        "100",
        "--junit",
        "junit.xml",
        "--json",
    ]);
    let printed = String::from_utf8(finished.stderr).unwrap();
    assert_eq!(finished.status.code(), Some(3), "{printed}");
    assert!(printed.contains("::warning file=tiny.toml,title=tiny::a decision takes 6 pairs"), "{printed}");
    let json: serde_json::Value = serde_json::from_slice(&finished.stdout).unwrap();
    let tiny = &json["scenarios"][0];
    assert_eq!((&tiny["verdict"], &tiny["pairs"]), (&"inconclusive".into(), &2.into()));
    assert!(tiny["notes"].to_string().contains("run more pairs with --at-most"), "{tiny}");
    assert!(std::fs::read_to_string(root.path().join("junit.xml")).unwrap().contains("name=\"throughput\""));

    let results = only(&root.path().join("reports"));
    for file in ["regression.md", "regression.json", "tiny/worst-pair/overlay.html"] {
        assert!(results.join(file).is_file(), "{file}");
    }
    let [base, head] = ["tiny/base", "tiny/head"].map(|side| results.join(side));
    let judged = evaluation(&["compare", base.to_str().unwrap(), head.to_str().unwrap()]);
    assert_eq!(judged.status.code(), Some(3));
    let printed = String::from_utf8(judged.stdout).unwrap();
    assert!(printed.starts_with("tiny: inconclusive and cannot pass, after 2 pairs"), "{printed}");
    assert!(printed.contains("the pair to look at: `evaluation overlay "), "{printed}");

    let refused =
        evaluation(&["regress", "--base", "version", "--head", base.to_str().unwrap(), "tiny.toml"]);
    assert_eq!(refused.status.code(), Some(2));
    assert!(String::from_utf8(refused.stderr).unwrap().contains("they cannot be run alternately"));

    let refused = evaluation(&[
        "regress",
        "--base",
        base.to_str().unwrap(),
        "--head",
        head.to_str().unwrap(),
        "tiny.toml",
    ]);
    assert_eq!(refused.status.code(), Some(2));
    assert!(String::from_utf8(refused.stderr).unwrap().contains("leave out scenarios"));
}
