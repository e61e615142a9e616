//! Earlier releases recorded some facts only in messages. This is the one place that parses them, so the words here
//! are those releases' words, and must not follow today's.

use crate::{
    Manifest,
    exits::{Exited, Status},
    interruption::{Cause, Interruption},
    problems::NodeProblem,
    process_name,
};

/// The interruptions of a run that has only [`Manifest::interrupted`].
pub fn interruptions(manifest: &Manifest) -> Vec<Interruption> {
    let Some(why) = &manifest.interrupted else { return Vec::new() };
    let cause = match why {
        _ if why.starts_with("--abort-on-fail") => Cause::Aborted,
        _ if why.starts_with("stopped by the user") => Cause::Stopped,
        _ => Cause::Unknown,
    };
    let restarts = (manifest.failed_restarts().into_iter())
        .map(|node| Interruption { member: Some(node), ..Interruption::new(Cause::NotStarted, why) });
    std::iter::once(Interruption::new(cause, why)).chain(restarts).collect()
}

/// Whether the run's release called a Compose service `n1` in sentences too. Its `summary.json` keeps those.
pub fn has_only_node_numbers(manifest: &Manifest) -> bool {
    ["0.1.0", "0.1.1", "0.1.2", "0.1.3", "0.1.4"].contains(&manifest.version.as_str())
}

/// Whether 0.1.5 or an earlier release recorded the run.
pub fn is_up_to_0_1_5(manifest: &Manifest) -> bool {
    let patch = manifest.version.strip_prefix("0.1.").and_then(|patch| patch.parse::<u32>().ok());
    patch.is_some_and(|patch| patch <= 5)
}

/// The exit that a line of a node's log reports. Releases up to 0.1.5 wrote no `log.exits`.
pub fn exit(line: &str) -> Option<Exited> {
    let (_, how) = line.split_once(" exited with ").filter(|(program, _)| !program.contains(' '))?;
    let status = Status::Logged { text: how.to_owned(), has_code: how.contains("code") };
    Some(Exited { line: line.to_owned(), status })
}

/// Leaves only the evidence in the detail of a crash, which began with the node's name.
pub fn upgrade(problem: &mut NodeProblem) {
    if let Some(name) = problem.node.map(process_name)
        && let Some(evidence) = problem.detail.strip_prefix(&format!("{name} exited unexpectedly: "))
    {
        problem.detail = evidence.to_owned();
    }
}

impl Manifest {
    /// The nodes that did not start again after a fault, as [`Self::interrupted`] names them.
    pub fn failed_restarts(&self) -> Vec<u64> {
        let failures = self.interrupted.iter().flat_map(|why| why.split("node n").skip(1));
        let mut nodes: Vec<u64> =
            failures.filter_map(|rest| rest.split_once(" does not start: ")?.0.parse().ok()).collect();
        nodes.sort_unstable();
        nodes.dedup();
        nodes
    }
}
