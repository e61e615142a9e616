//! Systems that a scenario describes.

mod calls;
mod capacity;
#[cfg(target_arch = "x86_64")]
mod clocks;
mod compose;
mod compose_hunt;
mod container_disks;
mod containers;
mod crash_points;
mod databases;
mod dead_port;
mod disk_faults;
mod evidence;
mod examples;
mod findings;
mod flows;
mod hunt;
mod isolated;
mod learn;
mod load_testing;
mod models;
mod operator;
mod overlaps;
mod polled_leader;
mod probes;
mod recordings;
mod recovery;
mod resources;
mod restarts;
mod rules;
mod run_directory;
pub(crate) mod server;
mod service_links;
mod services;
mod shop;
mod time_limits;
mod trials;
mod virtual_host;

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    process::{Command, Output, Stdio},
    slice,
};

use serde_json::Value;
use tempfile::TempDir;
use test_support::processes::{processes, wait_until};

/// Two nodes of `store.py`, of which the second forwards to the first. How fast they are is not tested.
const STORE: &str = r#"
version = 1
[vars]
defect = ""
[cluster]
nodes = 2
[node]
command = [
    "python3", "{{ scenario }}/store.py", "serve", "{{ bind }}", "{{ port.client }}", "{{ data }}",
    "{% if id > 1 %}{{ nodes[0].host }}{% endif %}", "{% if id > 1 %}{{ nodes[0].port.client }}{% endif %}",
]
[client]
command = ["python3", "{{ scenario }}/store.py", "ask", "{{ host }}", "{{ port.client }}", "{{ vars.defect }}"]
processes = 1
setup = true
[workload]
name = "set"
[load]
stages = [{ for = "3s", rate = 60 }]
[pass]
implied = []
"#;

/// A folder with a scenario.
struct Project(TempDir);

/// A run that has a report.
struct Run {
    code: i32,
    summary: Value,
    folder: PathBuf,
}

impl Project {
    fn empty() -> Self {
        Self(TempDir::with_prefix("a b;$(c)-").unwrap())
    }

    fn with(scenario: &str) -> Option<Self> {
        let project = Self::empty();
        fs::write(project.path().join("scenario.toml"), scenario).unwrap();
        fs::write(project.path().join("store.py"), include_str!("store.py")).unwrap();
        has(&["python3"]).then_some(project)
    }

    fn path(&self) -> &Path {
        self.0.path()
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_evaluation"));
        command.args(arguments).current_dir(self.path());
        command
    }

    fn output(&self, arguments: &[&str]) -> (i32, String) {
        let Output { status, stdout, stderr } = self.command(arguments).output().unwrap();
        (status.code().unwrap(), String::from_utf8_lossy(&[stdout, stderr].concat()).into_owned())
    }

    fn run(&self, options: &[&str]) -> Run {
        self.run_file("scenario.toml", options)
    }

    fn run_file(&self, file: &str, options: &[&str]) -> Run {
        let out = TempDir::new_in(self.path()).unwrap().keep();
        let output =
            self.command(&["run", file, "--json"]).args(options).arg("--output").arg(&out).output().unwrap();
        let summary = crate::printed::summary(&output);
        self.wait_until_nothing_is_left();
        let folder = test_support::run_in(out).unwrap();
        Run { code: output.status.code().unwrap(), summary, folder }
    }

    fn wait_until_nothing_is_left(&self) {
        wait_until("all processes of the run have ended", || processes(self.path(), |_| true).is_empty());
    }
}

impl Run {
    /// The values of a field of the summary, such as `faults.kind`, from all elements of the arrays on its path.
    fn values(&self, field: &str) -> Vec<&Value> {
        field.split('.').fold(vec![&self.summary], |values, key| {
            let values = values.into_iter().filter_map(|value| value.get(key));
            values.flat_map(|value| value.as_array().map_or(slice::from_ref(value), Vec::as_slice)).collect()
        })
    }

    #[track_caller]
    fn exits(&self, code: i32) -> &Self {
        let shown = ["reasons", "checks", "errors"].map(|key| self.summary[key].to_string());
        assert_eq!(self.code, code, "{shown:#?}");
        self
    }

    /// Asserts that a value of this field contains the text.
    #[track_caller]
    fn shows(&self, field: &str, text: &str) -> &Self {
        let values = self.values(field);
        let is_shown = values.iter().filter_map(|value| value.as_str()).any(|value| value.contains(text));
        assert!(is_shown, "no {text:?} in {field}: {values:#?}");
        self
    }

    /// Asserts that the run and its consistency check pass, with this text in the check's conclusion.
    #[track_caller]
    fn is_consistent(&self, text: &str) -> &Self {
        self.exits(0).concludes("pass", text)
    }

    /// The same for a run that fails this check.
    #[track_caller]
    fn is_inconsistent(&self, text: &str) -> &Self {
        self.exits(1).concludes("fail", text)
    }

    #[track_caller]
    fn concludes(&self, result: &str, text: &str) -> &Self {
        let check = self.values("checks").into_iter().find(|check| check["name"] == "consistency").unwrap();
        let has_text = check["examined"].as_str().is_some_and(|examined| examined.contains(text));
        assert!(check["result"] == result && has_text, "{check:#}\n{:#}", self.summary["reasons"]);
        self
    }

    /// The amounts of one measurement in the evidence of all faults.
    fn evidence(&self, what: &str) -> Vec<f64> {
        let rows = self.values("faults.evidence").into_iter().filter(|row| row["what"] == what);
        rows.filter_map(|row| row["amount"].as_f64()).collect()
    }

    /// Asserts that one of them is above zero.
    #[track_caller]
    fn has_evidence(&self, what: &str) -> &Self {
        let is_measured = self.evidence(what).iter().any(|amount| *amount > 0.0);
        assert!(is_measured, "no {what}: {:#?}", self.values("faults.evidence"));
        self
    }
}

/// Whether this user can inject disk faults.
fn has_fuse() -> bool {
    let opened = fs::File::options().write(true).open("/dev/fuse");
    opened.map_err(|error| test_support::skip(format_args!("/dev/fuse: {error}"))).is_ok()
}

/// Whether these programs are installed.
fn has(programs: &[&str]) -> bool {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let is_there = |program: &&&str| {
        std::env::split_paths(&path).chain(["/usr/sbin".into()]).any(|folder| folder.join(program).exists())
    };
    let missing = programs.iter().find(|program| !is_there(program));
    missing.map(|program| test_support::skip(format_args!("there is no {program}"))).is_none()
}

/// `loadgen` cannot depend on the checkers, and these know no scenarios. So each has its own names.
#[test]
fn scenarios_and_checkers_name_the_same_workloads_operations_and_isolation_levels() {
    use evaluation_consistency::{Isolation, Model};
    use loadgen_scenario::workload::{self, Workload};

    for model in workload::Model::ALL.into_iter().filter(|model| model.probe().is_some()) {
        let sent = model.mix().iter().map(|(kind, _)| model.function(*kind));
        // A run drains with dequeues.
        let judged =
            model.name().parse::<Model>().unwrap().functions().iter().copied().filter(|f| *f != "drain");
        assert_eq!(BTreeSet::from_iter(sent), BTreeSet::from_iter(judged));
    }
    assert_eq!(Workload::ISOLATIONS, Vec::from_iter(Isolation::ALL.iter().copied().map(Isolation::name)));
}

#[test]
fn a_correct_store_passes_the_bank_workload_and_its_exported_history_is_valid() {
    assert_passes_and_exports(&["bank"]);
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn a_correct_store_passes_the_other_workloads_and_its_exported_histories_are_valid() {
    assert_passes_and_exports(&["cas-register", "key-value", "list-append"]);
}

fn assert_passes_and_exports(models: &[&str]) {
    let Some(project) = Project::with(STORE) else { return };
    for model in models {
        let workload = format!("workload.name={model}");
        let (code, printed) = project.output(&["try", "-v", "--set", &workload]);
        assert!(code == 0 && printed.contains("n1 → {\"id\":") && printed.contains("n1 ← "), "{printed}");
        let run = project.run(&["--set", &workload, "--duration", "2s", "--rate", "100"]);
        run.is_consistent(&format!("{model}: "));
        for file in ["edn", "jsonl"].map(|ending| format!("{model}.{ending}")) {
            assert_eq!(project.output(&["export", run.folder.to_str().unwrap(), "-o", &file]).0, 0);
            let (code, printed) = project.output(&["check", &file, "--model", model]);
            assert!(code == 0 && !printed.contains(" 0 of "), "{printed}");
        }
    }
}

#[test]
fn faults_of_processes_and_links_reach_every_process_of_a_node() {
    // The server is the child of a shell, which another shell has left behind.
    let wrapped = STORE.replace("command = [\n", "command = [\n\"sh\", \"-c\", '(\"$@\"; true) &', \"-\",");
    let Some(project) = Project::with(&wrapped) else { return };
    let faults = [
        "partition:n2@1s+1s",
        "pause:n1@3s+1s",
        "link:n2@5s+2s,delay=20ms",
        "throttle:n2@6s+500ms",
        // Last, because a restart can take seconds, during which the link has no traffic.
        "kill:n1@7s+300ms",
        "stop:n2@9s+300ms",
    ];
    let mut options = vec![
        "--duration",
        "12s",
        "--generators",
        "2",
        "--set",
        "client.status=true",
        "--set",
        "load.timeout=5s",
        "--set=node.network=shared",
    ];
    options.extend(faults.into_iter().flat_map(|fault| ["--fault", fault]));
    let run = project.run(&options);
    run.is_consistent("no element is lost");
    let errors = fs::read_to_string(run.folder.join("errors.csv")).unwrap();
    assert!(errors.contains("disconnected"), "{errors}");
    assert!(
        run.summary["faults"][1]["downtime"]["at_least_ms"].as_f64().unwrap() > 500.0,
        "{:#}",
        run.summary["faults"][1]
    );
    assert_eq!(run.summary["faults"][1]["struck_leader"], true);
    assert!(fs::read_to_string(run.folder.join("nodes.csv")).unwrap().lines().count() > 4);
}

#[test]
fn a_cut_that_the_nodes_bypass_or_never_use_is_no_pass() {
    let direct = STORE.replace("{{ nodes[0].host }}", "127.0.0.2");
    let unconnected = STORE.replace("id > 1", "false").replace("\"set\"", "\"load\"");
    for (scenario, reason) in [
        (direct, "where network faults have no effect"),
        (unconnected, "touched nothing: no traffic on its links"),
    ] {
        let Some(project) = Project::with(&scenario) else { return };
        project
            .run(&["--fault", "partition:n2@1s+1s", "--set=node.network=shared"])
            .exits(3)
            .shows("reasons", reason);
    }
}

#[test]
fn an_element_that_one_node_lacks_is_lost_and_drawn() {
    let Some(project) = Project::with(&format!("{STORE}[node.n1]\nvars.defect = \"forget\"")) else { return };
    let run = project.run(&["--set", "client.timeouts.convergence=2s"]);
    run.exits(1)
        .shows("checks.details", "but the last read lacks it")
        .shows("checks.details", " on n1: read");
    assert!(fs::read_to_string(run.folder.join("report.html")).unwrap().contains("<title>lost: Adding"));
    let (code, printed) = project.output(&["try"]);
    assert!(code == 1 && printed.contains("read at n1: ok with []; expected ok with [1]"), "{printed}");
    fs::remove_dir_all(printed.rsplit(" are in ").next().unwrap().lines().next().unwrap()).unwrap();
}

#[test]
fn keys_that_are_no_longer_in_use_are_read_at_the_end() {
    // It starts empty each time, and the load has moved on to other keys by then.
    let forgetful = STORE.replace(
        "command = [\n",
        "command = [\n\"sh\", \"-c\", 'rm -f ../data/journal; exec \"$@\"', \"-\",",
    );
    let Some(project) = Project::with(&forgetful) else { return };
    for model in ["cas-register", "key-value", "list-append"] {
        let workload = format!("workload={{ name = '{model}', keys = 1, operations_per_key = 5 }}");
        let options =
            ["--set", &workload, "--set", "cluster.nodes=1", "--duration", "4s", "--fault", "kill:n1@2s+1s"];
        project.run(&options).is_inconsistent(&format!("{model}: "));
    }
    let (code, printed) = project.output(&["run", "scenario.toml", "--set", "pass.history=[]"]);
    assert!(code == 2 && printed.contains("lacks \"consistency\""), "{printed}");
}

#[test]
fn a_client_that_hangs_or_dies_is_replaced_and_one_that_chats_is_quoted() {
    let Some(project) = Project::with(STORE) else { return };
    let run = |defect: &str| {
        project.run(&[
            "--set",
            &format!("vars.defect={defect}"),
            "--set",
            "load.timeout=1s",
            "--duration",
            "8s",
        ])
    };
    for (defect, error) in [("hang", "no answer in time"), ("die", "the client exited")] {
        let run = run(defect);
        // The first process of each node answers nine.
        let operations = &run.exits(0).shows("errors.example", error).summary["operations"];
        assert!(operations["ok"].as_u64().unwrap() > 18, "{defect}: {operations}");
    }
    run("chat").exits(3).shows("reasons", "the client has answered `connected to the store`");
}

#[test]
fn a_node_that_does_not_start_or_is_not_empty_is_refused() {
    let Some(project) = Project::with(STORE) else { return };
    let old = r#"node.init=["sh", "-c", "echo '{\"f\": \"add\", \"value\": 7}' > ../data/journal"]"#;
    for (option, error) in [
        ("node.command=[\"no-such-server\"]", "cannot run \"no-such-server\""),
        (
            r#"node.command=[["sleep", "600"], ["sh", "-c", "sleep 600 & exit 7"]]"#,
            "sh exited with exit code 7",
        ),
        ("client.command=[\"python3\", \"-c\", \"1/0\"]", "ZeroDivisionError"),
        (old, "the system must start empty"),
    ] {
        let (code, printed) =
            project.output(&["run", "scenario.toml", "--set", "client.setup=false", "--set", option]);
        assert!(code == 2 && printed.contains(error), "{printed}");
        project.wait_until_nothing_is_left();
    }
}

#[test]
fn a_run_that_is_killed_leaves_neither_a_paused_node_nor_a_client_and_its_report_runs_nothing() {
    let Some(project) = Project::with(STORE) else { return };
    let options =
        ["run", "scenario.toml", "--duration", "100s", "--fault", "pause:n1@1s", "--set", "vars.defect=hang"];
    let mut run = project.command(&options).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    wait_until("a node is paused", || {
        let is_stopped =
            |pid| fs::read_to_string(format!("/proc/{pid}/stat")).is_ok_and(|stat| stat.contains(") T "));
        processes(project.path(), |line| line.contains("serve\0")).into_iter().any(is_stopped)
    });
    let folder = test_support::run_in(project.path().join("reports")).unwrap();
    wait_until("the fault is recorded", || {
        fs::read_to_string(folder.join("events.csv")).is_ok_and(|events| events.contains("pause"))
    });
    run.kill().unwrap();
    run.wait().unwrap();
    project.wait_until_nothing_is_left();

    fs::write(project.path().join("store.py"), "open(__file__ + '.ran', 'w')").unwrap();
    let (code, printed) = project.output(&["report", folder.to_str().unwrap()]);
    assert!(
        code != 0 && printed.contains("report.html") && !project.path().join("store.py.ran").exists(),
        "{printed}"
    );
}
