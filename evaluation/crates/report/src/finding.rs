//! What a failed run has found and how to repeat it; the same in every format.

use evaluation_analysis::{
    anomalies::Episode,
    assessment::Assessment,
    findings::{Finding, Kind, Rule},
    verdict::Verdict,
};
use loadgen_record::{Manifest, file, read::RunDirectory};

/// How many episodes a report describes. `anomalies.csv` has all.
pub(crate) const MAX_EPISODES: usize = 8;

/// The smallest scenario with which a hunt has reproduced its finding.
pub(crate) const LEAST: &str = "least.toml";

/// When each lost write was acknowledged, in order, s.
pub(crate) fn lost_writes(run: &RunDirectory) -> Vec<f64> {
    evaluation_analysis::check::anomalies(run)
        .iter()
        .filter(|one| one.is_loss())
        .map(|one| one.at_s)
        .collect()
}

/// The moments around which the logs are quoted for an episode, s.
pub(crate) fn moments(episode: &Episode<'_>) -> [f64; 2] {
    episode.span_s().into()
}

/// The failures of members or of the service that have a time, with their first and last moment.
pub(crate) fn incidents(assessment: &Assessment) -> Vec<(&Finding, [f64; 2])> {
    let findings = assessment.failures().filter(|one| {
        matches!(one.kind, Kind::Crash | Kind::Outage | Kind::NotRecovered)
            || matches!(one.rule, Rule::Property(..))
    });
    findings.filter_map(|one| one.span_s.map(|span| (one, span.into()))).take(MAX_EPISODES).collect()
}

/// The environment variables that stand for the secrets in the text of a saved scenario.
pub fn secret_variables(scenario: &str) -> std::collections::BTreeSet<String> {
    let names = scenario.split("env.VEIL_SECRET_").skip(1);
    let names = names.filter_map(|rest| rest.split(|c: char| !c.is_ascii_alphanumeric() && c != '_').next());
    names.map(|name| format!("VEIL_SECRET_{name}")).collect()
}

/// What a command for such a scenario begins with, for the user to fill in.
pub fn secret_assignments(scenario: &str) -> String {
    secret_variables(scenario).into_iter().map(|name| name + "=… ").collect()
}

/// The command that repeats a run, whose copy of the scenario is at this path.
pub(crate) fn command(run: &RunDirectory, verb: &str, scenario: &str) -> String {
    let mut command =
        format!("{}evaluation {verb} {}", secret_assignments(&run.scenario.to_toml()), quoted(scenario));
    if run.manifest.driver == Manifest::EXISTING && !run.scenario.cluster.is_running() {
        let nodes: Vec<_> = run.manifest.nodes.iter().map(|node| node.client_address.as_str()).collect();
        command += &format!(" --nodes {}", quoted(&nodes.join(",")));
    }
    command
}

/// A word for a shell.
pub fn quoted(word: &str) -> String {
    let is_plain = word.chars().all(|c| c.is_ascii_alphanumeric() || "/._-:,".contains(c));
    if is_plain { word.to_owned() } else { format!("'{}'", word.replace('\'', r"'\''")) }
}

/// Where the nodes' data is; `None` if the run had no access to any.
pub(crate) fn data(run: &RunDirectory) -> Option<&'static str> {
    if run.kept.iter().any(|path| path != file::SOURCES) {
        return Some("kept in nodes/*/data");
    }
    let has_disks = ![Manifest::EXISTING, "simulated", "kubernetes"].contains(&run.manifest.driver.as_str());
    has_disks.then_some("not in the run directory; --keep-data always keeps it")
}

/// What a bug report needs, with labels. Empty unless the run has failed.
pub(crate) fn reproduction(
    run: &RunDirectory,
    assessment: &Assessment,
    is_shrunk: bool,
) -> Vec<(&'static str, String)> {
    if assessment.judgement.verdict != Verdict::Fail {
        return Vec::new();
    }
    let repeat = command(run, "run", file::SCENARIO);
    let replay = is_shrunk.then(|| ("until it fails or can be called fixed", command(run, "replay", LEAST)));
    let mut facts = Vec::from_iter(replay);
    facts.push(("to repeat this run once, in its folder", repeat.clone()));
    if run.kept.iter().any(|path| path == file::SOURCES) {
        facts.push(("with the saved client", format!("{repeat} --set node.folder={}", file::SOURCES)));
    }
    facts.extend(data(run).map(|data| ("data", data.to_owned())));
    facts
}
