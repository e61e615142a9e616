//! What `run` and `compare` tell a CI: every output agrees with the exit code, and none says more than was seen.

use std::{fs, path::PathBuf, process::Command};

use serde_json::Value;
use tempfile::TempDir;

const TINY: &str = "version = 1
cluster.driver = \"simulated\"
[load]
clients = 4
stages = [{ for = \"1s\", rate = 20 }]
mix = { discover = 1 }
";

/// A folder with the scenario `tiny.toml`.
struct Folder(TempDir);

impl Folder {
    fn new() -> Self {
        let folder = Self(tempfile::tempdir().unwrap());
        fs::write(folder.path("tiny.toml"), TINY).unwrap();
        folder
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap()
    }

    /// The exit code and all output of a command line, whose arguments contain no spaces.
    fn evaluation(&self, line: &str) -> (i32, String) {
        let mut command = Command::new(env!("CARGO_BIN_EXE_evaluation"));
        let output = command.args(line.split_whitespace()).current_dir(self.0.path()).output().unwrap();
        (output.status.code().unwrap(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    }

    /// A file of the first run in `reports`.
    fn of_run(&self, name: &str) -> String {
        let run = fs::read_dir(self.path("reports")).unwrap().next().unwrap().unwrap().path();
        fs::read_to_string(run.join(name)).unwrap()
    }
}

#[test]
fn stale_reads_do_not_hide_that_nothing_can_be_written_and_the_errors_are_listed() {
    let folder = Folder::new();
    let (code, printed) = folder.evaluation(
        "run tiny.toml -q --duration 9s --mix discover_stale=3,grant=1 --set load.timeout=500ms \
         --fault kill:majority@2s+3s --limit fault[*].downtime<=1s",
    );
    assert_eq!(code, 1, "{printed}");
    assert!(printed.starts_with("fail: limit \"fault[*].downtime<=1s\" is not met: 2."), "{printed}");
    let summary: Value = serde_json::from_str(&folder.of_run("summary.json")).unwrap();
    assert_eq!(summary["faults"][0]["downtime"]["operation"], "grant");
    assert_eq!(summary["waits"][0]["cause"], "fault");
    let errors = summary["errors"].as_array().unwrap();
    let (all, example) = (&summary["operations"], errors[0]["example"].as_str().unwrap());
    let counted: u64 = errors.iter().map(|error| error["count"].as_u64().unwrap()).sum();
    assert_eq!(counted, all["offered"].as_u64().unwrap() - all["ok"].as_u64().unwrap());
    for file in ["errors.csv", "report.html"] {
        assert!(folder.of_run(file).contains(example), "{file} lacks {example}");
    }
    assert!(folder.of_run("report.md").contains("system veil, 3 nodes, driver simulated, scenario tiny"));
}

#[test]
fn a_load_that_ends_before_recovery_could_be_seen_is_inconclusive() {
    let (code, printed) = Folder::new().evaluation("run tiny.toml -q --duration 10s --fault kill:all@1s");
    assert_eq!(code, 3, "{printed}");
    assert!(printed.contains("the load ended before recovery could be seen"), "{printed}");
}

#[test]
fn a_slow_disk_of_a_node_fails_a_limit_that_excludes_stalls() {
    let (code, printed) = Folder::new().evaluation(
        "run tiny.toml -q --mix grant=1 --set cluster.nodes=1 --set cluster.slow_disk={node=1,sync='60ms'} \
         --limit p99<50ms@unstalled",
    );
    assert_eq!(code, 1, "{printed}");
    assert!(printed.contains("cluster.slow_disk adds 60 ms to each sync of n1"), "{printed}");
}

#[test]
fn a_check_that_is_asked_for_by_name_must_examine_something() {
    let (code, printed) = Folder::new().evaluation("run tiny.toml -q --set pass.history=['sessions']");
    assert_eq!(code, 3, "{printed}");
    assert!(
        printed.starts_with("inconclusive: check sessions could not be completed: the scenario asks for it"),
        "{printed}"
    );
}

#[test]
fn a_limit_that_cannot_be_meant_is_refused_before_the_run() {
    let folder = Folder::new();
    let (code, printed) = folder.evaluation("run tiny.toml --limit ok>=0.99");
    assert!(code == 2 && printed.contains("success_rate >= 0.99"), "{printed}");
    assert!(!folder.path("reports").exists());
}

#[test]
fn no_command_leaves_the_junit_file_of_an_earlier_one() {
    let folder = Folder::new();
    assert_eq!(folder.evaluation("run tiny.toml --junit passed.xml").0, 0);
    assert!(!folder.read("passed.xml").contains("<error"));
    for line in
        ["run missing.toml", "run --no-such-option", "report nowhere", "resume nowhere", "compare a b"]
    {
        fs::copy(folder.path("passed.xml"), folder.path("result.xml")).unwrap();
        assert_eq!(folder.evaluation(&format!("{line} --junit result.xml")).0, 2, "{line}");
        assert!(folder.read("result.xml").contains("<error"), "{line}");
    }
}

#[test]
fn the_tests_of_an_experiment_are_named_by_their_combination() {
    let folder = Folder::new();
    fs::write(folder.path("tiny.toml"), format!("{TINY}[matrix]\ncluster.nodes = [1, 3]\n")).unwrap();
    let (code, printed) = folder.evaluation("run tiny.toml --junit result.xml");
    assert_eq!(code, 0, "{printed}");
    let xml = folder.read("result.xml");
    let suites: Vec<&str> =
        xml.split("<testsuite name=\"").skip(1).filter_map(|rest| rest.split('"').next()).collect();
    assert_eq!(suites, ["tiny [cluster.nodes=1, run 1]", "tiny [cluster.nodes=3, run 1]"]);
}

#[test]
fn the_same_on_both_sides_is_refused_unless_it_is_asked_for() {
    let folder = Folder::new();
    assert_eq!(folder.evaluation("run tiny.toml -o base").0, 0);
    fs::create_dir(folder.path("version")).unwrap();
    std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_evaluation"), folder.path("version/evaluation")).unwrap();
    for line in ["compare base base", "regress --base version --head version --at-most 1 tiny.toml"] {
        let (code, printed) = folder.evaluation(line);
        assert!(code == 2 && printed.contains("--allow-same"), "{line}: {printed}");
    }
    // A run that was killed is named.
    fs::create_dir(folder.path("base/killed")).unwrap();
    fs::write(folder.path("base/killed/scenario.toml"), TINY).unwrap();
    let (code, printed) = folder.evaluation("compare base base --allow-same");
    assert!(code == 3 && printed.contains("base/killed did not finish"), "{printed}");
}
