//! The steps of the GitHub action, in a shallow clone of a merged pull request.

use std::{
    collections::BTreeMap,
    io::{BufRead as _, BufReader},
    os::unix::fs::PermissionsExt as _,
    process::Child,
};

use serde_json::json;

use super::*;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

/// A job of GitHub's, with the outputs of its steps so far.
struct Job {
    project: Project,
    outputs: BTreeMap<String, String>,
    /// The server with the pull request's comments, and its port.
    api: (Child, String),
}

impl Drop for Job {
    fn drop(&mut self) {
        let _ = self.api.0.kill().and_then(|()| self.api.0.wait());
    }
}

impl Job {
    fn new() -> Option<Self> {
        for tool in ["jq", "curl"] {
            if Command::new(tool).arg("--version").output().is_err() {
                test_support::skip(format_args!("{tool} is not installed"));
                return None;
            }
        }
        let project = Project::new();
        let head = project.git("rev-parse HEAD");
        project.git("checkout --quiet main");
        // The base has moved on since the event.
        let event = json!({ "pull_request": { "number": 7, "head": { "sha": head }, "base": { "sha": project.git("rev-parse main") } } });
        fs::write(project.path("event.json"), event.to_string()).unwrap();
        for line in [
            "add perf",
            "commit --quiet --message=scenario",
            "checkout --quiet -b merged",
            "merge --quiet --no-ff --no-edit slower",
        ] {
            project.git(line);
        }
        project.git(&format!("clone --quiet --depth=1 file://{} ../clone", project.path("shop").display()));
        let mut python = Command::new("python3");
        python.args(["-c", include_str!("comments.py")]).arg(project.path("comments.json"));
        let mut server = python.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
        let port = BufReader::new(server.stdout.take().unwrap()).lines().next().unwrap().unwrap();
        Some(Self { project, outputs: BTreeMap::new(), api: (server, port) })
    }

    fn step(&mut self, name: &str, inputs: &[(&str, &str)]) -> Output {
        let mut step = Command::new(format!("{ROOT}/.github/action/{name}"));
        step.current_dir(self.project.path("clone")).env("GITHUB_ACTION_PATH", ROOT);
        for (variable, path) in [
            ("GITHUB_EVENT_PATH", "event.json"),
            ("GITHUB_OUTPUT", "outputs"),
            ("GITHUB_STEP_SUMMARY", "summary"),
            ("RUNNER_TEMP", "tmp"),
            ("TMPDIR", "tmp"),
            ("BUILDS", "builds.txt"),
        ] {
            step.env(variable, self.project.path(path));
        }
        step.env("GITHUB_API_URL", format!("http://127.0.0.1:{}", self.api.1)).env("no_proxy", "127.0.0.1");
        step.envs([
            ("GITHUB_SERVER_URL", "https://github.example"),
            ("GITHUB_REPOSITORY", "anna/shop"),
            ("GITHUB_RUN_ID", "1"),
        ]);
        step.envs([("SCENARIO", "perf/load.toml"), ("TOKEN", "writes")]);
        let output = step.envs(&self.outputs).envs(inputs.iter().copied()).output().unwrap();
        let outputs = fs::read_to_string(self.project.path("outputs")).unwrap_or_default();
        let outputs = outputs.lines().filter_map(|line| line.split_once('='));
        self.outputs.extend(outputs.map(|(name, value)| (name.to_uppercase(), value.to_owned())));
        output
    }

    fn succeeds(&mut self, name: &str, inputs: &[(&str, &str)]) {
        let output = self.step(name, inputs);
        assert!(output.status.success(), "{name}: {output:?}");
    }

    /// Installs a tarball whose `evaluation` is this script.
    fn install(&mut self, script: &str) {
        let (program, tarball) = (self.project.path("veil-1/evaluation"), self.project.path("veil.tar.gz"));
        fs::create_dir_all(program.with_file_name("")).unwrap();
        fs::write(&program, format!("#!/bin/sh\n{script}\n")).unwrap();
        fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).unwrap();
        let mut pack = Command::new("sh");
        pack.args(["-c", "tar czf veil.tar.gz veil-1 && sha256sum veil.tar.gz"])
            .current_dir(self.project.path(""));
        let checksum = String::from_utf8(pack.output().unwrap().stdout).unwrap();
        let tarball = ("TARBALL", tarball.to_str().unwrap());
        assert!(!self.step("install", &[tarball, ("SHA256", &"0".repeat(64))]).status.success());
        self.succeeds("install", &[tarball, ("SHA256", &checksum)]);
    }

    fn comments(&self) -> Vec<String> {
        let text = fs::read(self.project.path("comments.json"));
        text.map(|text| serde_json::from_slice(&text).unwrap()).unwrap_or_default()
    }
}

#[test]
fn a_comparison_that_cannot_pass_blocks_the_merge_and_has_one_comment() {
    let Some(mut job) = Job::new() else { return };
    job.succeeds("plan", &[("PATHS", "service.py\n")]);
    assert_eq!(
        (&job.outputs["BASE"], job.outputs.get("SKIPPED")),
        (&job.project.git("rev-parse main"), None)
    );
    job.install(concat!("exec ", env!("CARGO_BIN_EXE_evaluation"), " \"$@\""));
    assert_eq!(job.step("compare", &[("ARGUMENTS", "--at-most 1")]).status.code(), Some(3));

    job.succeeds("post", &[("TOKEN", "reads")]);
    assert!(job.comments().is_empty());
    let summary = fs::read_to_string(job.project.path("summary")).unwrap();
    assert!(summary.starts_with("## load: inconclusive and cannot pass"), "{summary}");
    let folder = job.project.0.path().file_name().unwrap().to_str().unwrap();
    assert!(summary.contains("worst-pair") && !summary.contains(folder), "{summary}");

    job.succeeds("post", &[]);
    assert!(job.comments()[0].contains(summary.trim()), "{:?}", job.comments());
    job.succeeds("post", &[("SKIPPED", "true")]);
    let [comment] = &job.comments()[..] else { panic!("{:?}", job.comments()) };
    assert!(comment.contains("does not touch the service's paths"), "{comment}");
}

#[test]
fn only_noise_and_changes_outside_the_paths_pass_without_holding() {
    let Some(mut job) = Job::new() else { return };
    assert_eq!(job.step("plan", &[("PATHS", "service.py perf")]).status.code(), Some(2));
    let event = fs::read_to_string(job.project.path("event.json")).unwrap();
    fs::write(job.project.path("event.json"), r#"{ "pull_request": { "head": { "sha": "another" } } }"#)
        .unwrap();
    assert_eq!(job.step("plan", &[("BASE", "")]).status.code(), Some(2), "HEAD is not this pull request");
    fs::write(job.project.path("event.json"), event).unwrap();
    job.succeeds("plan", &[("PATHS", "perf/build.sh")]);
    assert_eq!(job.outputs["SKIPPED"], "true");
    job.succeeds("post", &[]);
    assert!(job.comments().is_empty());

    job.install(
        r#"mkdir -p "$RESULTS/regress-1"; echo "$JSON" > "$RESULTS/regress-1/regression.json"; exit "$CODE""#,
    );
    for (code, can_pass, expected) in [("3", true, 0), ("3", false, 3), ("1", true, 1), ("2", true, 2)] {
        let json = json!({ "scenarios": [{ "can_pass": true }, { "can_pass": can_pass }] }).to_string();
        assert_eq!(job.step("compare", &[("CODE", code), ("JSON", &json)]).status.code(), Some(expected));
    }
}
