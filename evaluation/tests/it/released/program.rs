//! A program that was written against 0.1.3, with only its documented API. It must keep working as it is.
//!
//! Its scenario has what the released types have no variant for: a ring, a trigger, a memory limit and named requests.

use std::{path::Path, time::Duration};

use evaluation::{
    report::{self, Made},
    verdict::Verdict,
};
use loadgen::{
    run::{RunOptions, WatchOptions},
    scenario::{Edit, Fault, Limit, Scenario, ScenarioChange},
};
use serde_json::{Value, json};

const FAULTS_AND_LIMITS: &str = r#"
[[fault]]
at = "1s"
do = "ring"
cut = "reset"
heal = "1s"

[[fault]]
at = "1s"
after = "injection"
wait = "100ms"
do = "pause"
target = "n1+n3"
heal = "1s"

[pass]
implied = []
limits = ["memory < 1GiB", "search.ok > 0"]
"#;

fn set(key: &str, value: impl Into<toml::Value>) -> ScenarioChange {
    ScenarioChange { option: "test".to_owned(), key: key.to_owned(), edit: Edit::Set(value.into()) }
}

/// Parses the scenario, and changes it by key and by field.
fn changed() -> Scenario {
    let text = include_str!("system/named.toml").replace("nodes = 1", "nodes = 4") + FAULTS_AND_LIMITS;
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/released/system");
    let changes = [set("load.clients", 8), set("node.folder", folder)];
    let Scenario { seed, cluster, mut load, faults, chaos, mut pass } =
        Scenario::parse_changed(&text, "named.toml", &changes).unwrap();
    load.timeout = Duration::from_secs(30);
    load.mix.values_mut().for_each(|weight| *weight *= 3);
    pass.limits.push(Limit::parse("n2.memory < 1MiB", faults.len()).unwrap());
    let faults = faults.into_iter().map(|Fault { at, kind, spread, target, when, heal }| Fault {
        at: at / 5,
        heal: heal.map(|heal| heal / 2),
        kind,
        spread,
        target,
        when,
    });
    Scenario { seed: seed + 1, cluster, load, faults: faults.collect(), chaos, pass }
}

/// These fields of each element of a list.
fn select(list: &Value, fields: &[&str]) -> Value {
    let rows = list.as_array().unwrap().iter();
    rows.map(|row| Value::from_iter(fields.iter().map(|field| row[field].clone()))).collect()
}

#[test]
fn a_changed_scenario_is_written_whole() {
    let text = changed().to_toml();
    let written: Value = toml::from_str(&text).unwrap();
    assert_eq!(
        select(&written["fault"], &["do", "at", "heal", "cut", "target", "after", "wait"]),
        json!([
            ["ring", "200ms", "500ms", "reset", null, null, null],
            ["pause", "200ms", "500ms", null, "n1, n3", "injection", "100ms"],
        ])
    );
    assert_eq!(written["load"]["mix"], json!({ "search": 6, "order": 3 }));
    assert_eq!(written["pass"]["limits"], json!(["memory < 1GiB", "search.ok > 0", "n2.memory < 1MiB"]));
    assert_eq!(Scenario::parse(&text, "written.toml").unwrap(), changed());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_changed_scenario_is_run_and_evaluated() {
    if !super::has_python() {
        return;
    }
    let out = tempfile::tempdir().unwrap();
    let options = RunOptions {
        scenario: changed(),
        name: "program".to_owned(),
        out: out.path().to_owned(),
        nodes: None,
        program: Path::new(env!("CARGO_BIN_EXE_evaluation")).to_owned(),
        keep_data: false,
        latencies: false,
        watch: WatchOptions::default(),
    };
    let (_stop, stopped) = tokio::sync::watch::channel(false);
    let folder = loadgen::run::run(options, stopped).await.unwrap();
    let Made { mut run, assessment, .. } = report::make(&folder).unwrap();

    let judgement = &assessment.judgement;
    assert_eq!(judgement.verdict, Verdict::Fail, "{judgement:?}");
    assert!(judgement.reasons[0].contains("n2.memory < 1MiB"), "{judgement:?}");
    assert_eq!(Vec::from_iter(assessment.limits.iter().map(|limit| limit.holds)), [true, true, false]);
    assert_eq!(run.scenario.faults, changed().faults);
    let [ring, pause] = &assessment.failovers[..] else { panic!("{judgement:?}") };
    assert_eq!((&*ring.kind, &*pause.kind, pause.nodes.len()), ("ring", "pause", 2));
    assert!(pause.asked_s >= ring.asked_s + 0.1, "{ring:?} {pause:?}");

    // The keys of the mix find the figures of each name.
    let summary: Value = report::summary_json(&run, &assessment).parse().unwrap();
    for (name, weight) in [("search", 6), ("order", 3)] {
        let (kind, _) = run.scenario.load.mix.iter().find(|(_, other)| **other == weight).unwrap();
        assert_eq!(
            summary["operations"][name]["offered"], assessment.by_operation[kind].offered,
            "{summary}"
        );
    }

    run.scenario.pass.limits.pop();
    // A busy machine can make it inconclusive.
    assert_ne!(evaluation::assessment::assess(&run).judgement.verdict, Verdict::Fail);
}
