//! A run directory can be uploaded, and outlasts trouble on the machine.

use std::{
    fs,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use test_support::{processes::wait_until, released::entries};

use super::{Project, STORE, server::Server};

/// Its nodes put each secret into their logs, files, data and assertions.
fn leaky_project() -> Option<Project> {
    let leak = r#"
init = ["sh", "-c", 'env | tee "$0/env" "$ANTITHESIS_OUTPUT_DIR/env" own.log; cat redis.conf', "{{ data }}"]
env = { DB_PASSWORD = "{{ env.FROM_CI }}", SIGNING_KEY = "hush-literal" }
files = { "redis.conf" = "requirepass hush-file" }
prepare = ["sh", "-c", "echo $INHERITED_TOKEN; true mysql -phush-command"]
[client]"#;
    Project::with(&STORE.replacen("\n[client]", leak, 1))
}

fn leaky_run(project: &Project, options: &[&str]) -> Command {
    let mut run = project.command(&["run", "scenario.toml", "--output=runs"]);
    run.args(options).env("FROM_CI", "hush-variable").env("INHERITED_TOKEN", "hush-inherited");
    run.stdout(Stdio::null()).stderr(Stdio::null());
    run
}

/// The only run directory, if it exists by now.
fn run_directory(project: &Project) -> Option<PathBuf> {
    entries(&project.path().join("runs")).into_iter().find(|path| path.join("scenario.toml").exists())
}

fn files_with_secrets(folder: &Path) -> String {
    String::from_utf8(Command::new("grep").args(["-ral", "hush"]).arg(folder).output().unwrap().stdout)
        .unwrap()
}

#[test]
fn a_run_has_no_secret_while_it_runs_or_after_it_was_killed() {
    let Some(project) = leaky_project() else { return };
    let mut child = leaky_run(&project, &["--duration=100s"]).spawn().unwrap();
    wait_until("the load has begun", || {
        run_directory(&project).is_some_and(|run| run.join("history.bin").exists())
    });
    let run = run_directory(&project).unwrap();
    assert_eq!(files_with_secrets(&run), "");
    child.kill().and_then(|()| child.wait()).unwrap();
    wait_until("only the run directory is left", || entries(&project.path().join("runs")) == [run.clone()]);
    assert_eq!(files_with_secrets(&run), "");
    let log = fs::read_to_string(run.join("nodes/n1/log.txt")).unwrap();
    assert!(log.contains("DB_PASSWORD=[redacted]") && log.contains("requirepass [redacted]"), "{log}");
}

#[test]
fn a_failed_run_with_secrets_keeps_its_data_only_on_request() {
    for (options, keeps) in [(&[][..], false), (&["--keep-data"], true)] {
        let Some(project) = leaky_project() else { return };
        let status =
            leaky_run(&project, &["--duration=1s", "--limit=ok > 9999"]).args(options).status().unwrap();
        assert_eq!(status.code(), Some(1));
        let run = run_directory(&project).unwrap();
        let found = files_with_secrets(&project.path().join("runs"));
        assert_eq!(found.lines().count(), if keeps { 2 } else { 0 }, "{found}");
        assert_eq!(run.join("nodes/n1/data/env").exists(), keeps);
        assert_eq!(
            fs::read_to_string(run.join("nodes/n1/files/redis.conf")).unwrap(),
            "requirepass [redacted]"
        );
    }
}

#[test]
fn a_run_directory_is_private_to_the_user_of_sudo_and_git_ignores_it() {
    let (project, server) = (Project::empty(), Server::start(None));
    let own = project.path().metadata().unwrap().uid();
    let mut run = project.command(&["run", "--url", &server.url, "--duration=1s", "--output=runs"]);
    run.env("SUDO_UID", "4711").env("SUDO_GID", "4711").output().unwrap();
    let run = run_directory(&project).unwrap();
    assert_eq!(run.metadata().unwrap().mode() & 0o777, 0o700);
    assert_eq!(fs::read_to_string(run.join(".gitignore")).unwrap(), "*\n");
    for path in ["..", ".", "history.bin", "figures/timeline.png"] {
        assert_eq!(run.join(path).metadata().unwrap().uid(), if own == 0 { 4711 } else { own }, "{path}");
    }
    // A folder that is no run keeps its owners.
    fs::write(run.with_file_name("database"), "").unwrap();
    project.command(&["report", "runs"]).env("SUDO_UID", "4711").env("SUDO_GID", "4711").output().unwrap();
    assert_eq!(run.with_file_name("database").metadata().unwrap().uid(), own);
}

/// A limit on the size of files cuts a write short, as a full disk does.
#[test]
fn a_load_ends_when_it_cannot_be_recorded_and_is_reported_as_far_as_it_got() {
    // First the history is too large, and then the table of the machine.
    for rate in ["500", "1"] {
        let (project, server) = (Project::empty(), Server::start(None));
        let output = Command::new("sh")
            .args([
                "-c",
                r#"trap "" XFSZ; ulimit -f 16; exec timeout -s KILL 100 "$@""#,
                "sh",
                env!("CARGO_BIN_EXE_evaluation"),
            ])
            .args(["run", "--url", &server.url, "--rate", rate, "--duration=10m", "--output=runs"])
            .current_dir(project.path())
            .output()
            .unwrap();
        assert!(
            output.status.code().is_some() && String::from_utf8_lossy(&output.stderr).contains("too large"),
            "{output:?}"
        );
        let (code, printed) = project.output(&["report", run_directory(&project).unwrap().to_str().unwrap()]);
        assert!(code == 3 && printed.contains("the run is not complete"), "{printed}");
    }
}
