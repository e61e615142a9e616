//! Several faults on one node.

use super::{Project, STORE};

#[test]
fn a_node_is_killed_while_it_is_cut_off_throttled_and_paused() {
    let Some(project) = Project::with(STORE) else { return };
    let faults =
        ["groups@500ms,groups=n2", "throttle:n2@1s,share=0.5", "pause:n2@1500ms", "kill:n2@2s+300ms"];
    let options: Vec<_> = faults.into_iter().flat_map(|fault| ["--fault", fault]).collect();
    let run = project.run(&options);
    run.exits(0).shows("faults.kind", "groups");
    let kinds: Vec<_> =
        run.summary["faults"].as_array().unwrap().iter().map(|fault| &fault["kind"]).collect();
    assert_eq!(kinds, ["groups", "throttle", "pause", "kill"]);
}
