//! The link proxy must not hide a node's death from the others, since that would lengthen their failover.

use std::fs;

use super::Project;

/// The delay only makes the run use its proxy.
const SCENARIO: &str = r#"
version = 1
vars.requests = 0
cluster.nodes = 2
node.network = "shared"
node.command = [
    "python3", "{{ scenario }}/dead_port.py", "{{ bind }}", "{{ port.client }}",
    "{{ others[0].host }}", "{{ others[0].port.client }}", "{{ vars.requests if id == 2 else 0 }}",
]
client.http.get.request = "GET /"
load = { arrival = "constant", stages = [{ for = "3s", rate = 50 }] }
fault = [{ do = "link", target = "n1", delay = "1ms", at = "0s", heal = "100ms" }]
"#;

#[test]
fn a_node_that_was_killed_or_has_crashed_refuses_connections_behind_the_proxy() {
    for death in ["--fault=kill:n2@1s", "--set=vars.requests=25"] {
        let Some(project) = Project::with(SCENARIO) else { return };
        fs::write(project.path().join("dead_port.py"), include_str!("dead_port.py")).unwrap();
        project.run(&[death]);
        let files = fs::read_dir(project.path()).unwrap().map(Result::unwrap);
        let calls = files.filter(|file| file.file_name().to_string_lossy().starts_with("calls-"));
        let refusals = calls.map(|file| {
            let calls = fs::read_to_string(file.path()).unwrap();
            let since_start = calls.lines().skip_while(|outcome| *outcome != "answered");
            since_start.filter(|outcome| *outcome == "refused").count()
        });
        let refusals = refusals.max().unwrap();
        assert!(refusals >= 10, "{death}: {refusals} calls were refused");
    }
}
