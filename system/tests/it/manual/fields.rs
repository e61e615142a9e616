//! The pages that list the keys of `node.toml` and the fields of a run directory.

use std::{fs, path::Path};

use super::definitions::Definitions;

/// The keys of `node.toml`. `default` gives the default of a key as Markdown, if it has one.
pub fn node_keys(root: &Path, default: impl Fn(&str) -> Option<String>) -> String {
    let sources = [
        "system/crates/config/src",
        "system/crates/election/src",
        "system/crates/election/src/balance/policy",
        "system/crates/types/src",
    ];
    let mut body = "[Node configuration](node-configuration.md) has an example and the allowed values.\n\n\
                    | key | default | meaning |\n| --- | --- | --- |\n"
        .to_owned();
    for field in Definitions::read(root, &sources).fields("NodeConfig") {
        let default = match (field.required, field.nested) {
            (true, _) => "required".to_owned(),
            (false, true) => String::new(),
            (false, false) => default(&field.path).unwrap_or_else(|| "none".to_owned()),
        };
        body += &format!("| `{}` | {default} | {} |\n", field.path, field.about);
    }
    body
}

/// The fields of those files of a run that serde writes.
pub fn run_fields(root: &Path) -> String {
    let sources = [
        "loadgen/crates/cluster/src",
        "loadgen/crates/record/src",
        "loadgen/crates/record/src/limit",
        "loadgen/crates/record/src/read/migrate.rs",
        "evaluation/crates/analysis/src/limit",
        "evaluation/crates/report/src/summary",
        "evaluation/crates/report/src/traffic.rs",
    ];
    let mut definitions = Definitions::read(root, &sources);
    definitions.add(&calls(root));
    let mut body = "[Run directory](run-directory.md) describes the files, and how each figure is measured. \
                    `[]` marks a list, and `NAME` a kind of operation.\n"
        .to_owned();
    for (file, name) in [
        ("summary.json", "Summary"),
        ("run.json", "Manifest"),
        ("events.csv", "Event"),
        ("transitions.csv", "Transition"),
        ("completed-tasks.csv", "TaskCount"),
        ("evidence.csv", "EvidenceRow"),
        ("file-operations.csv", "FileOperationCount"),
        ("call-counts.csv", "CallCount"),
        ("calls.csv", "CallRecord"),
        ("problems.csv", "NodeProblem"),
        ("trials.csv", "TrialRecord"),
        ("unsteady.csv", "Unsteady"),
        ("excused.csv", "Excused"),
        ("properties.csv", "Property"),
        ("commands.csv", "Execution"),
        ("nodes.csv", "NodeSample"),
        ("resources.csv", "ResourceSample"),
        ("statuses.csv", "StatusCount"),
        ("timings.csv", "Timing"),
        ("matches.csv", "RuleMatches"),
        ("machine.csv", "MachineSample"),
        ("stages.csv", "StageSample"),
    ] {
        let rows = definitions.fields(name).into_iter().map(|field| (field.path, field.about));
        body += &format!("\n## `{file}`\n{}", table("field", rows));
    }
    body += "\n## `history.bin`\n";
    for (heading, name) in
        [("record", "HistoryRecord"), ("call", "Call"), ("outcome", "Outcome"), ("answer", "Reply")]
    {
        body += &table(heading, definitions.variants(name));
    }
    body
}

fn table(heading: &str, rows: impl IntoIterator<Item = (String, String)>) -> String {
    let head = format!("\n| {heading} | meaning |\n| --- | --- |\n");
    rows.into_iter().fold(head, |table, (name, about)| table + &format!("| `{name}` | {about} |\n"))
}

/// The enum that a macro makes of the table of calls, whose rows are `Call as Kind { fields }`.
fn calls(root: &Path) -> String {
    let source = fs::read_to_string(root.join("loadgen/crates/record/src/call.rs")).unwrap();
    let rows = source.split_once("$to! {\n").unwrap().1.lines().map(str::trim).take_while(|row| *row != "}");
    let variants = rows.map(|row| match row.split_once(" as ").filter(|_| !row.starts_with("///")) {
        Some((call, rest)) => format!("{call} {},", rest.split_once(' ').unwrap().1),
        None => row.to_owned(),
    });
    format!("#[derive(Serialize)] enum Call {{\n{}\n}}", variants.collect::<Vec<_>>().join("\n"))
}
