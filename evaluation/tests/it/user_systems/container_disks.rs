//! Disk faults and upgrades of containers, whose data is in a `VOLUME` of their image.

use std::{fs, path::Path, process::Command};

use super::{Project, containers::can_cut_containers, has};

const SCENARIO: &str = r#"
version = 1
[cluster]
nodes = 1
[client.http]
read = { request = "GET /{{ key }}" }
write = { request = "PUT /{{ key }}/{{ value }}" }
[workload]
name = "cas-register"
operations_per_key = 5
[load]
mix = { read = 1, write = 1 }
timeout = "1s"
stages = [{ for = "8s", rate = 40 }]
[pass]
implied = []
[node]
prepare = ["sh", "build.sh"]
ports = { client = 8080 }
env.SYNC = "1"
upgrade.image = "registers-test:2"
"#;

const BUILD: &str = r#"
set -e
test -d root && exit
mkdir -p root/store && echo 1 > root/store/initial
cc -static -o root/registers registers.c
for version in 1 2; do
    tar -C root --owner=1234 -c . | docker import -c 'ENTRYPOINT ["/registers"]' -c 'USER 1234' -c 'VOLUME /store' \
        -c "ENV VERSION=$version" - "registers-test:$version"
done
"#;

const COMPOSE: &str = "
services: { app: { image: 'registers-test:1', environment: [SYNC] } }
networks: { default: { internal: true } }
";

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn a_power_cut_loses_what_a_container_or_a_service_has_not_synced() {
    if !Path::new("/dev/fuse").exists() {
        test_support::skip("there is no /dev/fuse");
        return;
    }
    if !has(&["cc", "docker-compose"]) || !can_cut_containers() {
        return;
    }
    let _shared = crate::ENGINE.blocking_read();
    let project = Project::empty();
    let write = |name, text: &str| fs::write(project.path().join(name), text).unwrap();
    write("registers.c", include_str!("registers.c"));
    write("build.sh", BUILD);
    write("compose.yaml", COMPOSE);
    let cut = "--fault=power_cut:n1@2s+500ms";
    for source in ["image = 'registers-test:1'", "compose = 'compose.yaml'\nservices = ['app']"] {
        write("scenario.toml", &format!("{SCENARIO}{source}"));
        // Twice, because another program may sync all file systems just before a cut.
        let run = project.run(&[cut, "--fault=power_cut:n1@6s+500ms", "--set=node.env.SYNC='0'"]);
        run.is_inconsistent("cas-register: not linearizable").has_evidence("lost_bytes");
        let run = project.run(&[cut, "--fault=upgrade:n1@5s"]);
        run.is_consistent("cas-register: linearizable");
        let log = fs::read_to_string(run.folder.join("nodes/n1/log.txt")).unwrap();
        assert_eq!(log, "version 1\nversion 1\nversion 2\n");
        let run = project
            .run(&["--fault=kill:n1@1s+200ms,before=sync", "--fault=power_cut:n1@4s+200ms,before=sync"]);
        run.is_consistent("cas-register: linearizable").shows("faults.evidence.what", "crash_point");
    }

    write("compose.override.yaml", "services: { app: { volumes: ['./root/store:/store'] } }");
    for path in ["root/store", "root/store/initial"] {
        std::os::unix::fs::chown(project.path().join(path), Some(1234), None).unwrap();
    }
    project.run(&[cut]).is_consistent("cas-register: linearizable");
    assert_eq!(fs::read_dir(project.path().join("root/store")).unwrap().count(), 1, "the run has a copy");
    let (code, output) = project.output(&["run", "scenario.toml", cut, "--set=node.external='shared'"]);
    assert!(code == 2 && output.contains("/store is your own data"), "{output}");
    // This fails if a container is left.
    let removed =
        Command::new("docker").args(["rmi", "registers-test:1", "registers-test:2"]).output().unwrap();
    assert!(removed.status.success(), "{removed:?}");
}
