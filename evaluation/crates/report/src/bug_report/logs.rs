//! Chooses the few lines of the logs that may explain a finding.

use std::collections::BTreeMap;

use evaluation_analysis::findings::{Finding, Rule};
use loadgen_record::read::{LogLine, RunDirectory, exits::Exit, message::Message};

/// How many lines are chosen.
const MAX_LINES: usize = 15;
/// A line about a failure may be logged this much later, s.
const DELAY_S: f64 = 1.0;

/// The exit that a finding is about, if the log explains it.
pub(super) fn exit<'a>(run: &'a RunDirectory, finding: &Finding) -> Option<&'a Exit> {
    run.exits
        .get(&finding.members.first()?.id)
        .filter(|_| matches!(finding.rule, Rule::NoCrash | Rule::Restarts))
}

/// The last words of a member, or a choice of the lines around the faults and of those `near` the finding.
pub(super) fn excerpt(run: &RunDirectory, finding: &Finding, near: &[LogLine]) -> Vec<String> {
    let lines = match exit(run, finding) {
        Some(exit) => exit.lines.iter().collect(),
        None => choose(run.quotes.iter().chain(near), finding),
    };
    lines
        .iter()
        .map(|line| {
            format!(
                "{:7.3} s  {}  {}",
                line.at_s,
                run.label(line.node),
                relative(&line.text, &run.manifest.name)
            )
        })
        .collect()
}

/// Makes the paths in a line relative to the run directory of this name, which may have moved since.
fn relative(line: &str, name: &str) -> String {
    let folder = format!("/{name}/");
    let mut parts = Vec::from_iter(line.split(&folder));
    for part in parts.iter_mut().rev().skip(1) {
        *part = part.trim_end_matches(|c: char| c.is_alphanumeric() || "/._-".contains(c));
    }
    parts.concat()
}

/// Each message of a node once: serious ones first, then those of the finding's members, then rare ones.
fn choose<'a>(lines: impl Iterator<Item = &'a LogLine>, finding: &Finding) -> Vec<&'a LogLine> {
    let until_s = finding.span_s.map_or(f64::INFINITY, |span| span.0 + DELAY_S);
    let mut lines = Vec::from_iter(lines.filter(|line| line.at_s <= until_s));
    lines.sort_by(|a, b| a.at_s.total_cmp(&b.at_s));
    let mut places = BTreeMap::<_, Vec<usize>>::new();
    for (place, line) in lines.iter().enumerate() {
        let Message { gist, severity, .. } = Message::of(&line.text);
        places.entry((severity, line.node, gist)).or_default().push(place);
    }
    let mut ranked = Vec::from_iter(places.into_iter().map(|((severity, node, _), places)| {
        let is_concerned = finding.members.iter().any(|member| member.id == node);
        // The first occurrence is nearest to the cause.
        (severity, is_concerned, std::cmp::Reverse(places.len()), places[0])
    }));
    ranked.sort_unstable();
    let mut chosen = Vec::from_iter(ranked.iter().rev().take(MAX_LINES).map(|one| one.3));
    chosen.sort_unstable();
    chosen.into_iter().map(|place| lines[place]).collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn paths_are_relative_to_the_run() {
        assert_eq!(
            super::relative("corrupt path=/a/.hunt1/run-7/nodes/n1/wal at 5", "run-7"),
            "corrupt path=nodes/n1/wal at 5"
        );
    }
}
