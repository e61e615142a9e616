//! Every node must be back at the end, also one that gets no load.

use std::fs;

use super::{Project, Run};

const SCENARIO: &str = r#"
version = 1
cluster.nodes = 3
node.command = ["sleep", "600"]
node.ready.command = ["true"]
client.command = ["python3", "replica.py", "{{ id }}", "DEFECT"]
client.processes = 1
client.status = true
client.route = "leader"
client.timeouts.convergence = "3s"
workload.name = "cas-register"
load.mix = { read = 1, write = 1 }
load.stages = [{ for = "1s", rate = 30 }]
pass.implied = []
"#;

fn run(defect: &str, options: &[&str]) -> Option<Run> {
    let project = Project::with(&SCENARIO.replace("DEFECT", defect))?;
    fs::write(project.path().join("replica.py"), include_str!("replica.py")).unwrap();
    Some(project.run(options))
}

#[test]
fn followers_may_refuse_reads() {
    let Some(run) = run("refuse", &[]) else { return };
    run.is_consistent("cas-register: ");
}

#[test]
fn a_follower_that_lacks_a_key_has_diverged() {
    let Some(run) = run("forget", &[]) else { return };
    run.exits(1).shows("reasons", "the replicas diverged: n2 has null for key");
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn a_follower_that_fails_hangs_or_knows_no_leader_is_not_back() {
    for defect in ["wedge", "hang", "stray"] {
        let Some(run) = run(defect, &[]) else { return };
        run.exits(1).shows("reasons", "n2 no longer serves");
    }
}

#[test]
fn a_restart_does_not_hide_a_crash() {
    // n2 exits once, when the load has begun.
    let node = r#"node.command=["sh", "-c", """
        if [ {{ id }} = 2 ] && mkdir once; then
            until [ -e ../../../*/run.unfinished.json ]; do sleep 0.1; done
            exit 7
        fi
        exec sleep 600"""]"#;
    let Some(run) = run("", &["--set", node, "--duration", "3s", "--fault", "kill:n2@2s+200ms"]) else {
        return;
    };
    run.exits(1).shows("reasons", "n2 crashed");
}
