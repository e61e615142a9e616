//! The evidence for faults.

use std::fs;

use super::{Project, STORE};

#[test]
fn every_report_shows_what_a_fault_did() {
    let Some(project) = Project::with(STORE) else { return };
    let run = project.run(&["--fault", "pause:n2@1s+500ms"]);
    run.exits(0).has_evidence("paused_processes");
    assert_eq!(run.summary["faults"][0]["evidence"][0]["amount"], 1.0);
    for report in ["report.md", "report.html"] {
        assert!(
            fs::read_to_string(run.folder.join(report)).unwrap().contains("1 process paused"),
            "{report}"
        );
    }
}

#[test]
fn an_answer_for_a_paused_node_is_no_pass_unless_the_client_fails_over() {
    let asks_n1 = STORE.replace(
        r#""ask", "{{ host }}", "{{ port.client }}""#,
        r#""ask", "{{ nodes[0].host }}", "{{ nodes[0].port.client }}""#,
    );
    let Some(project) = Project::with(&asks_n1) else { return };
    let pause = "--fault=pause:n2@1s+1500ms";
    project
        .run(&[pause])
        .exits(3)
        .shows("reasons", "to n2 succeeded during the fault")
        .shows("reasons", "client.failover = true");
    project.run(&[pause, "--set", "client.failover=true"]).exits(0).has_evidence("paused_processes");
}
