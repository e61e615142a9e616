//! Only the judge decides. The compiler sees to it that no other crate makes a finding, an excuse or a rule.

use std::{
    fs,
    path::{Path, PathBuf},
};

use super::crates;

/// The Rust files in a folder, with their texts.
fn sources(folder: &Path) -> Vec<(PathBuf, String)> {
    let paths = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let files = paths.flat_map(|path| match path.is_dir() {
        true => sources(&path),
        false => Vec::from_iter(fs::read_to_string(&path).ok().map(|text| (path, text))),
    });
    files.filter(|(path, _)| path.extension().is_some_and(|extension| extension == "rs")).collect()
}

/// The lines of the test platform with their places, without comments, tests, and the migration of stored runs.
fn platform() -> Vec<(String, String)> {
    const LEFT_OUT: [&str; 7] = [
        "/tests",
        "_tests.rs",
        "/verdicts.rs",
        "/long_runs.rs",
        "/calibration/",
        "/synthetic/",
        "/migrate.rs",
    ];
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let folders = crates()
        .into_iter()
        .filter(|(name, _)| name.starts_with("loadgen") || name.starts_with("evaluation"));
    let mut lines = Vec::new();
    for (path, text) in folders.flat_map(|(_, (folder, _))| sources(&folder.join("src"))) {
        let path = path.strip_prefix(root).unwrap().display().to_string();
        if !LEFT_OUT.iter().any(|part| path.contains(part)) {
            let code = text.lines().take_while(|line| *line != "mod tests {").zip(1..);
            let code = code.filter(|(line, _)| !line.trim_start().starts_with("//"));
            lines.extend(code.map(|(line, number)| (format!("{path}:{number}"), line.to_owned())));
        }
    }
    assert!(lines.len() > 10_000);
    lines
}

/// The places outside of these folders that have one of these texts.
fn outside(folders: &[&str], texts: &[&str]) -> Vec<String> {
    let all = Vec::from_iter(
        platform().into_iter().filter(|(_, line)| texts.iter().any(|text| line.contains(text))),
    );
    assert!(!all.is_empty(), "nothing has {texts:?} any more");
    let others = all.into_iter().filter(|(place, _)| !folders.iter().any(|folder| place.starts_with(folder)));
    others.map(|(place, line)| format!("{place}: {}", line.trim())).collect()
}

const JUDGE: &str = "loadgen/crates/judge/";

#[test]
fn the_judge_does_no_io() {
    let (folder, dependencies) = &crates()["loadgen-judge"];
    assert_eq!(dependencies, &["loadgen-cluster", "loadgen-record", "loadgen-scenario", "serde"]);
    for (path, text) in sources(&folder.join("src")) {
        let found =
            ["fs::", "::read(", "::write(", "Instant", "SystemTime", "env::"].map(|word| text.contains(word));
        assert_eq!(found, [false; 6], "{}", path.display());
    }
}

#[test]
fn no_other_crate_can_make_a_finding_or_an_excuse() {
    let read = |file: &str| fs::read_to_string(crates()["loadgen-judge"].0.join("src").join(file)).unwrap();
    let (finding, excuses) = (read("finding.rs"), read("excuses/mod.rs"));
    assert!(
        finding.contains("#[non_exhaustive]\npub struct Finding {") && finding.contains("pub(crate) fn new(")
    );
    assert!(excuses.contains("\n    tests: &'static [Test],\n}"));
    assert_eq!(outside(&[JUDGE], &["finding.doubt = ", "finding.doubt.clone_from("]), [""; 0]);
}

#[test]
fn no_other_crate_decides_a_limit() {
    let found =
        outside(&[JUDGE], &["report.undecided =", "report.undecided |=", ".holds =", "LimitReport { text:"]);
    assert_eq!(found, [""; 0]);
}

/// Experiments and comparisons add up the verdicts of their runs. `check` passes on the result of a checker.
#[test]
fn no_other_crate_decides_the_verdict_of_a_run_or_a_hunt() {
    let made = ["Verdict::of(", " = Verdict::", "=> Verdict::", "=> (Verdict::", "verdict: Verdict::"];
    let mut found = outside(&[JUDGE, "evaluation/src/check.rs"], &made);
    found.retain(|place| !place.starts_with("evaluation/crates/search/") || place.contains("/hunt/"));
    assert_eq!(found, [""; 0]);
}

#[test]
fn no_logic_parses_our_own_messages() {
    // What Rust's runtime, Docker and etcd say.
    const FOREIGN: [&str; 3] = [" panicked at ", "Docker Desktop", "too many requests"];
    let lines = platform();
    let mut found = Vec::new();
    let searches = [
        "contains",
        "starts_with",
        "ends_with",
        "strip_prefix",
        "strip_suffix",
        "split_once",
        "split",
        "find",
    ];
    for ((place, line), search) in lines.iter().flat_map(|line| searches.map(|search| (line, search))) {
        let call = format!(".{search}(\"");
        let sought = line.split(&call).skip(1).filter_map(|rest| rest.split('"').next());
        for words in sought.filter(|text| {
            text.split(' ').filter(|word| word.chars().any(char::is_alphabetic)).count() > 1
                && !FOREIGN.contains(text)
        }) {
            let writers = lines.iter().filter(|(other, line)| other != place && line.contains(words));
            found.extend(
                writers.map(|(other, _)| format!("{place} looks for {words:?}, which {other} writes")),
            );
        }
    }
    assert_eq!(found, [""; 0]);
}
