//! `regress` in a user's repository, whose service is written in Python.

mod action;
mod duet;

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, Output, Stdio},
    time::{Duration, Instant, SystemTime},
};

use serde_json::Value;

const SERVICE: &str = r#"
import http.server, sys, time

class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    def do_GET(self) -> None:
        time.sleep(DELAY if self.path == "/orders" else 0.02)
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()

http.server.ThreadingHTTPServer((sys.argv[1], int(sys.argv[2])), Handler).serve_forever()
"#;

/// It is in `perf`, which no commit has.
const SCENARIO: &str = r#"
version = 1
vars = { token = "", tag = "1.0" }
cluster.nodes = 1
[node]
prepare = ["sh", "build.sh", "{{ vars.tag }}", "{{ vars.token }}"]
command = ["python3", "{{ scenario }}/../built.py", "{{ bind }}", "{{ port.client }}"]
[client.http]
list_orders = { request = "GET /orders" }
health = { request = "GET /health" }
[load]
arrival = "constant"
stages = [{ for = "1s", rate = 60 }]
"#;

const BUILD: &str =
    "echo \"$1 $(head -n 1 ../service.py)\" >> \"$BUILDS\"; echo \"token $2\"; cp ../service.py ../built.py";

struct Project(tempfile::TempDir);

impl Project {
    /// `main` answers after 20 ms, and the current branch after 24 ms.
    fn new() -> Self {
        let project = Self(tempfile::tempdir().unwrap());
        for folder in ["shop/perf", "tmp"] {
            fs::create_dir_all(project.path(folder)).unwrap();
        }
        project.git("init --quiet --initial-branch=main");
        project.commit("0.020");
        project.git("checkout --quiet -b slower");
        project.commit("0.024");
        fs::write(project.path("shop/perf/load.toml"), SCENARIO).unwrap();
        fs::write(project.path("shop/perf/build.sh"), BUILD).unwrap();
        project
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn git(&self, line: &str) -> String {
        let mut git = Command::new("git");
        git.args(["-c", "user.name=anna", "-c", "user.email=anna@example.org"]).args(line.split(' '));
        let output = git.current_dir(self.path("shop")).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    }

    fn commit(&self, delay: &str) {
        fs::write(self.path("shop/service.py"), format!("DELAY = {delay}{SERVICE}")).unwrap();
        self.git("add service.py");
        self.git("commit --quiet --message=change");
    }

    fn command(&self, line: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_evaluation"));
        command.args(line.split(' ')).current_dir(self.path("shop"));
        command.env("BUILDS", self.path("builds.txt")).env("TMPDIR", self.path("tmp"));
        command
    }

    fn run(&self, line: &str) -> Output {
        self.command(line).output().unwrap()
    }

    /// The result for the only scenario.
    fn json(&self, line: &str) -> Value {
        let output = self.run(&format!("{line} --json"));
        let json: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
        json["scenarios"][0].clone()
    }

    fn error(&self, line: &str) -> String {
        let output = self.run(line);
        assert_eq!(output.status.code(), Some(2), "{output:?}");
        String::from_utf8(output.stderr).unwrap()
    }

    fn builds(&self) -> Vec<String> {
        fs::read_to_string(self.path("builds.txt")).unwrap_or_default().lines().map(str::to_owned).collect()
    }

    fn has_checkouts(&self) -> bool {
        let mut left = fs::read_dir(self.path("tmp")).unwrap();
        left.any(|entry| entry.unwrap().file_name().to_string_lossy().starts_with("veil-regress"))
    }
}

/// The folder with the runs of a side.
fn folder(result: &Value, side: &str) -> String {
    Path::new(result[side]["runs"][0]["path"].as_str().unwrap()).parent().unwrap().display().to_string()
}

fn metric<'a>(result: &'a Value, name: &str) -> &'a Value {
    let found = result["metrics"].as_array().unwrap().iter().find(|metric| metric["name"] == name);
    found.unwrap_or_else(|| panic!("{name} is missing: {result:#}"))
}

#[test]
fn two_commits_are_built_once_each_outside_of_the_working_tree() {
    let project = Project::new();
    fs::write(project.path("shop/service.py"), "uncommitted").unwrap();
    let state = || ["status --porcelain", "for-each-ref", "worktree list"].map(|line| project.git(line));
    let before = state();
    let options = "--at-most 1 --limit list_orders.p50=7% --set vars.token=hunter2hunter2";
    let result = project.json(&format!("regress --base main --head HEAD perf/load.toml {options}"));
    assert_eq!(project.builds(), ["1.0 DELAY = 0.020", "1.0 DELAY = 0.024"]);
    assert_eq!(state(), before);
    assert!(!result.to_string().contains("the same code"), "{result:#}");
    assert!(!project.has_checkouts());
    assert_eq!(metric(&result, "list_orders.p50")["limit"], 0.07);
    assert_eq!(metric(&result, "health.p50")["limit"], 0.05);
    assert_eq!(result["base"]["runs"][1]["commit"], project.git("rev-parse main"));
    assert_eq!(result["head"]["runs"][1]["commit"], project.git("rev-parse HEAD"));
    assert!(result["head"]["runs"][1]["verdict"].is_string());
    assert!(result["notes"].to_string().contains("uncommitted changes are not part"), "{result:#}");
    let found =
        Command::new("grep").args(["-rl", "hunter2"]).arg(project.path("shop/reports")).output().unwrap();
    assert_eq!(found.status.code(), Some(1), "{found:?}");

    let [base, head] = ["base", "head"].map(|side| folder(&result, side));
    let compared = project.json(&format!("compare {base} {head}"));
    assert_eq!(compared["base"]["version"], project.git("rev-parse main"));
    assert_eq!(metric(&compared, "health.p50")["head"], metric(&result, "health.p50")["head"]);
    let refused = project.error(&format!("compare {base} {head} --limit seal.p50=10%"));
    assert!(refused.contains("health.p50, list_orders.p50") && !refused.contains("register"), "{refused}");
    let table = String::from_utf8(project.run(&format!("history {head}")).stdout).unwrap();
    let table = fs::read_to_string(project.path("shop").join(table.trim())).unwrap();
    assert!(
        table.contains(",health.p50,list_orders.p50,") && table.contains(",verdict,definitions\n"),
        "{table}"
    );
}

#[test]
fn the_base_gets_the_rows_of_the_head_but_not_its_build() {
    let project = Project::new();
    project.git("checkout --quiet main");
    fs::write(project.path("shop/rows.csv"), "old\n1\n").unwrap();
    project.git("add rows.csv");
    project.git("commit --quiet --message=rows");
    fs::write(project.path("shop/rows.csv"), "id\n1\n").unwrap();
    let scenario = SCENARIO
        .replace("/health\" }", "/health?id={{ rows.id }}\" }\nunsent = { request = 'GET /', weight = 0 }");
    let scenario = scenario.replace("[client.http]", "[client]\ndata.rows = '../rows.csv'\n[client.http]");
    fs::write(project.path("shop/perf/load.toml"), scenario).unwrap();
    // As make would, it keeps a result that is not older than its source.
    let build = "[ ../service.py -nt result ] && echo built >> \"$BUILDS\"; cp ../service.py ../built.py";
    fs::write(project.path("shop/perf/build.sh"), build).unwrap();
    fs::write(project.path("shop/perf/result"), "").unwrap();
    let yesterday = SystemTime::now() - Duration::from_secs(86_400);
    for file in ["shop/service.py", "shop/perf/result"] {
        fs::File::open(project.path(file)).unwrap().set_modified(yesterday).unwrap();
    }
    let result = project.json("regress --base main --head . perf/load.toml --at-most 1");
    assert_eq!(project.builds(), ["built"]);
    assert_eq!(metric(&result, "success_rate")["base"], 100.0);
    let notes = result["notes"].to_string();
    assert!(notes.contains("both sides read client.data.rows") && !notes.contains("unsent"), "{notes}");
}

#[test]
fn two_values_that_are_built_in_one_folder_are_built_again_when_the_side_changes() {
    let project = Project::new();
    let result = project.json("regress --base vars.tag=1.9 --head vars.tag=1.10 perf/load.toml --at-most 1");
    let tags: Vec<_> =
        project.builds().iter().map(|build| build.split(' ').next().unwrap().to_owned()).collect();
    // Both are built first. The runs are then base, head, head, base, or the reverse.
    assert!(
        tags == ["1.9", "1.10", "1.9", "1.10", "1.9"] || tags == ["1.9", "1.10", "1.9", "1.10"],
        "{tags:?}"
    );
    assert_eq!(result["head"]["version"], "vars.tag=1.10");
    let compare = format!("compare {} {}", folder(&result, "base"), folder(&result, "head"));
    assert!(project.error(&compare).contains("add --vary vars.tag"));
    assert_eq!(project.json(&format!("{compare} --vary vars.tag"))["pairs"], 2);
}

#[test]
fn a_base_that_runs_the_working_tree_is_refused() {
    let project = Project::new();
    let scenario = SCENARIO.replace("\"{{ scenario }}/../built.py\"", "'-m', 'service'");
    let path = format!("env.PYTHONPATH = {:?}\n# prepare", project.path("shop"));
    fs::write(project.path("shop/perf/load.toml"), scenario.replace("prepare", &path)).unwrap();
    let refused = project.error("regress --base main --head HEAD perf/load.toml --at-most 1");
    for expected in [
        "the base does not run its own code",
        "shop/service.py",
        "cannot pass: a decision takes 6 pairs",
        "raise it to 3",
    ] {
        assert!(refused.contains(expected), "{refused}");
    }
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn each_side_runs_its_own_build_from_a_shared_folder() {
    let project = Project::new();
    project.commit("0.3");
    fs::write(project.path("shop/perf/load.toml"), SCENARIO.replace("{{ scenario }}/..", "{{ env.TMPDIR }}"))
        .unwrap();
    // As make would, it keeps a result that is newer than its source.
    fs::write(project.path("shop/perf/build.sh"), "cp -u ../service.py \"$TMPDIR/built.py\"").unwrap();
    let result = project.json("regress --base main --head HEAD perf/load.toml --at-most 1");
    let [base, head] =
        ["base", "head"].map(|side| metric(&result, "list_orders.p50")[side].as_f64().unwrap());
    assert!(base < 300.0 && head >= 300.0, "{result:#}");
    assert_eq!(result["pairs"], 2);
}

#[test]
fn what_cannot_be_compared_is_refused_with_the_cause() {
    let project = Project::new();
    fs::write(project.path("shop/perf/build.sh"), "echo no compiler; grep -q 0.020 ../service.py").unwrap();
    fs::write(project.path("shop/veil.toml"), "version = 1\nload.stages = [{ for = '1s', rate = 1 }]")
        .unwrap();
    for (line, cause) in [
        ("main --head HEAD perf/load.toml", "error: the head, HEAD ("),
        ("main --head . perf/load.toml", "no compiler"),
        ("slower --head HEAD perf/load.toml", "are the same commit"),
        ("mian --head HEAD perf/load.toml", "mian is neither a folder nor a commit"),
        ("vars.tga=1 --head vars.tga=2 perf/load.toml", "has no variable tga"),
        ("load.clients=1 --head load.clients=2 perf/load.toml", "a key of [vars] or [node]"),
        ("main --head HEAD veil.toml", "describe your own system in [node]"),
    ] {
        let refused = project.error(&format!("regress --base {line}"));
        assert!(refused.contains(cause), "{line}: {refused}");
        assert!(!project.has_checkouts());
    }
}

#[test]
fn an_interrupted_build_leaves_neither_a_process_nor_a_checkout() {
    let project = Project::new();
    fs::write(project.path("shop/perf/build.sh"), "echo $$ >> \"$BUILDS\"; exec sleep 600").unwrap();
    let mut command = project.command("regress --base main --head HEAD perf/load.toml");
    let mut child = command.stderr(Stdio::null()).spawn().unwrap();
    let deadline = Instant::now() + Duration::from_secs(60);
    while project.builds().is_empty() {
        assert!(Instant::now() < deadline, "the build did not begin");
        std::thread::sleep(Duration::from_millis(20));
    }
    assert!(project.has_checkouts());
    let kill = Command::new("sh").args(["-c", &format!("kill -INT {}", child.id())]).status().unwrap();
    assert!(kill.success());
    assert_eq!(child.wait().unwrap().code(), Some(3));
    assert!(!project.has_checkouts());
    assert!(!Path::new("/proc").join(&project.builds()[0]).exists());
}

#[test]
fn a_workflow_names_the_scenario_and_the_tarball() {
    let project = Project::new();
    assert!(project.error("init github-workflow").contains("name one with --scenario"));
    let checksum = "ab".repeat(32);
    let line = format!(
        "init github-workflow --scenario perf/load.toml --action anna/veil@v1 --tarball ci/veil.tar.gz --sha256 {checksum}"
    );
    assert!(project.run(&line).status.success());
    let text = fs::read_to_string(project.path("shop/.github/workflows/performance.yml")).unwrap();
    for expected in
        ["scenario: \"perf/load.toml\"", "tarball: \"ci/veil.tar.gz\"", "uses: \"anna/veil@v1\"", &checksum]
    {
        assert!(text.contains(expected), "{text}");
    }
    assert!(project.error(&line).contains("exists: nothing was written"));
}

#[test]
#[ignore = "slow: up to 50 runs"]
fn a_request_that_takes_a_fifth_longer_regresses_and_the_other_does_not() {
    let result = Project::new().json("regress --base main --head HEAD perf/load.toml");
    assert_eq!(result["verdict"], "regressed", "{result:#}");
    assert_eq!(metric(&result, "list_orders.p50")["finding"], "regressed");
    assert_ne!(metric(&result, "health.p50")["finding"], "regressed");
}
