//! A Compose run touches only what it has created.

use std::{fs, process::Command};

use super::{containers::can_cut_containers, examples::example, has};

/// Fixed names, a build, a job, and a member that keeps its data in the user's folder.
const OVERRIDE: &str = r#"
services:
  etcd1:
    container_name: veil-test-fixed
    volumes: ["./data:/data"]
    depends_on: { job: { condition: service_completed_successfully } }
  job: { build: ./job, image: veil-test-fixed, command: ["${FLAG}"] }
networks: { default: { name: veil-test-fixed, internal: true } }
"#;

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn a_project_is_private_unless_it_shares_its_bind_mounts() {
    if !has(&["etcd", "docker-compose"]) || !can_cut_containers() {
        return;
    }
    let _shared = crate::ENGINE.blocking_read();
    let project = example("etcd-compose");
    let data = project.path().join("data");
    fs::create_dir(&data).unwrap();
    fs::create_dir(project.path().join("job")).unwrap();
    fs::write(project.path().join("job/Dockerfile"), "FROM etcd-example").unwrap();
    fs::write(project.path().join("compose.override.yaml"), OVERRIDE).unwrap();
    fs::write(project.path().join(".env"), "FLAG=--version").unwrap();
    let short = ["--no-faults", "--duration=4s", "--set=vars.serializable=false", "--set=pass.implied=[]"];
    let run_with =
        |setting| project.output(&[&["run", "scenario.toml", "--set", setting], &short[..]].concat());

    project.run(&short).is_consistent("cas-register: linearizable").has_removed_its_containers();
    assert!(!data.join("member").exists());
    assert!(!Command::new("docker").args(["inspect", "veil-test-fixed"]).output().unwrap().status.success());

    let (_, output) = run_with("node.external=shared");
    assert!(output.contains(&format!("can write to the bind mount {}", data.display())), "{output}");
    assert!(data.join("member").exists());

    let (code, output) = run_with("node.env.FLAG=--wrong");
    assert!(code == 2 && output.contains("the service job exited with code"), "{output}");
}
