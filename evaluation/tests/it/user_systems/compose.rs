//! A Compose run touches only what it has created, and `init` writes its scenario.

use std::{
    fs,
    net::{TcpListener, UdpSocket},
    process::Command,
};

use super::{Project, containers::can_cut_containers, examples::example, has};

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
    assert!(data.join("member").exists(), "{output}");

    let (code, output) = run_with("node.env.FLAG=--wrong");
    assert!(code == 2 && output.contains("the service job exited with code"), "{output}");
}

#[test]
fn init_reads_a_project_as_compose_does_and_replaces_nothing() {
    if !has(&["docker-compose"]) || !can_cut_containers() {
        return;
    }
    let project = Project::empty();
    let compose = r#"
x-base: &base { image: veil-test-absent }
services:
  a: { <<: *base, ports: ["8080:5432"] }
  admin: { <<: *base, ports: ["80:80"], profiles: [debug] }
  my.shop_1: { <<: *base, deploy: { replicas: 2 } }
"#;
    fs::create_dir(project.path().join("sub")).unwrap();
    for (name, text) in [
        ("compose.yaml", compose),
        ("compose.override.yaml", "services: { my.shop_1: { expose: ['${INSIDE}'] } }"),
        (".env", "INSIDE=7001"),
    ] {
        fs::write(project.path().join("sub").join(name), text).unwrap();
    }
    let init = ["init", "compose", "sub/compose.yaml", "--scenario=own.toml"];
    let (code, printed) = project.output(&init);
    assert!(code == 0 && printed.contains("GET / at my.shop_1:7001"), "{printed}");
    let text = fs::read_to_string(project.path().join("own.toml")).unwrap();
    for expected in [r#""sub/compose.yaml""#, r#"["my.shop_1", "my.shop_1"]"#] {
        assert!(text.contains(expected), "{text}");
    }
    for (line, expected) in [(&init[..], "own.toml exists"), (&init[..2], "has no compose.yaml")] {
        let (code, printed) = project.output(line);
        assert!(code == 2 && printed.contains(expected), "{printed}");
    }
}

const LEAKY_SCENARIO: &str = r#"
version = 1
client.http.probe.request = "GET /"
load = { generators = 2, stages = [{ for = "3s", rate = 20 }] }
[node]
prepare = ["sh", "-c", "cat app.env; cc -w -static -o image/leaky leaky.c"]
compose = "compose.yaml"
services = ["app"]
ports = { client = 8080 }
[check.network]
when = "always"
command = ["sh", "-c", "docker network inspect ${0%_app}_default > new && mv new network.json", "{{ nodes[0].container }}"]
"#;

const LEAKY_PROJECT: &str = r#"
services:
  app:
    build: image
    command: /leaky --password hush-flag
    env_file: app.env
    environment: { ANSWERS: "${ANSWERS:-20}" }
    secrets: [key]
secrets: { key: { file: key.txt } }
"#;

#[test]
fn a_closed_copy_has_an_internal_network_and_its_secrets_are_neither_stored_nor_printed() {
    if !has(&["cc", "docker-compose"]) || !can_cut_containers() {
        return;
    }
    let _shared = crate::ENGINE.blocking_read();
    let project = Project::empty();
    fs::create_dir(project.path().join("image")).unwrap();
    for (name, text) in [
        ("scenario.toml", LEAKY_SCENARIO),
        ("compose.yaml", LEAKY_PROJECT),
        ("leaky.c", include_str!("leaky.c")),
        ("image/Dockerfile", "FROM scratch\nCOPY leaky /"),
        ("app.env", "CHAT_TOKEN=hush-variable"),
        ("key.txt", "hush-file"),
    ] {
        fs::write(project.path().join(name), text).unwrap();
    }
    for (answers, expected) in [(20, 1), (0, 2)] {
        let setting = format!("--set=node.env.ANSWERS='{answers}'");
        let (code, printed) = project.output(&["run", "scenario.toml", "--output=runs", &setting]);
        assert_eq!(code, expected, "{printed}");
        assert!(printed.contains("with [redacted]") && !printed.contains("hush"), "{printed}");
        assert_eq!(printed.contains("node.egress = true"), answers == 0, "{printed}");
    }
    let leaks =
        Command::new("grep").args(["-rl", "hush", "runs"]).current_dir(project.path()).output().unwrap();
    assert_eq!(leaks.status.code(), Some(1), "{leaks:?}");
    let networks = fs::read(project.path().join("network.json")).unwrap();
    assert_eq!(serde_json::from_slice::<serde_json::Value>(&networks).unwrap()[0]["Internal"], true);
}

/// Its network is internal even if the scenario allows egress, so that the test reaches no other host.
const INTRUSIVE_PROJECT: &str = r#"
services:
  app: { build: image, command: /leaky --password none, environment: { ANSWERS: "1000" } }
  job: { build: image, command: "/intruder ${PORT}", restart: "no", volumes: ["./records:/data"] }
networks: { default: { internal: true } }
"#;

#[test]
fn by_default_a_copy_reaches_neither_the_users_data_nor_the_servers_of_this_machine() {
    if !has(&["cc", "docker-compose"]) || !can_cut_containers() {
        return;
    }
    let _shared = crate::ENGINE.blocking_read();
    let project = Project::empty();
    let tcp = TcpListener::bind("0.0.0.0:0").unwrap();
    let udp = UdpSocket::bind(tcp.local_addr().unwrap()).unwrap();
    tcp.set_nonblocking(true).and(udp.set_nonblocking(true)).unwrap();
    ["image", "records"].iter().for_each(|name| fs::create_dir(project.path().join(name)).unwrap());
    let scenario =
        LEAKY_SCENARIO.split("[check").next().unwrap().replace("generators = 2, ", "").replace("3s", "1s");
    for (name, text) in [
        ("scenario.toml", &*scenario),
        ("compose.yaml", INTRUSIVE_PROJECT),
        ("leaky.c", include_str!("leaky.c")),
        ("intruder.c", include_str!("intruder.c")),
        ("image/Dockerfile", "FROM scratch\nCOPY leaky intruder /"),
        (".env", &format!("PORT={}", tcp.local_addr().unwrap().port())),
        ("records/record", "mine"),
    ] {
        fs::write(project.path().join(name), text).unwrap();
    }
    let compile = ["-w", "-static", "-o", "image/intruder", "intruder.c"];
    assert!(Command::new("cc").args(compile).current_dir(project.path()).status().unwrap().success());
    let reached = |options: &[&str]| {
        let mut run = project.command(&["run", "scenario.toml"]);
        let output = run.args(options).env_remove("VEIL_DOCKER_INTERNAL").output().unwrap();
        assert_ne!(output.status.code(), Some(2), "{output:?}");
        let record = fs::read_to_string(project.path().join("records/record")).unwrap();
        [tcp.accept().is_ok(), udp.recv(&mut [0]).is_ok(), record != "mine"]
    };
    assert_eq!(reached(&[]), [false; 3]);
    assert_eq!(reached(&["--set=node.egress=true", "--set=node.external=shared"]), [true; 3]);

    fs::File::create(project.path().join("records/huge")).unwrap().set_len(8 << 40).unwrap();
    let (code, printed) = project.output(&["run", "scenario.toml"]);
    assert!(code == 2 && printed.contains("records does not fit"), "{printed}");
}
