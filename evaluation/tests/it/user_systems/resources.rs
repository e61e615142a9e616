//! Limits on the resources of nodes.

use super::{Project, STORE};

#[test]
fn a_node_that_uses_more_than_its_limit_fails_the_run() {
    let Some(project) = Project::with(STORE) else { return };
    let run = project.run(&["--limit=n2.open_files < 2", "--limit=memory < 8GiB", "--limit=disk < 1GB"]);
    run.exits(1).shows("reasons", "n2.open_files < 2");
    let holds = [0, 1, 2].map(|place| run.summary["limits"][place]["holds"].as_bool());
    assert_eq!(holds, [false, true, true].map(Some), "{}", run.summary["limits"]);
}
