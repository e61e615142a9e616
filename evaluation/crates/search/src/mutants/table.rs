//! Tables with the result for each bug.

use evaluation_report::{
    markdown::{code, plain, row, table},
    terminal,
};
use veil_types::mutant::Mutant;

use super::{Fate, Finding, Row, Scene, Witness};

/// Maximum length of an example on a terminal, characters.
const SHOWN: usize = 100;

/// Lists the bugs, with the scenario and a description of each.
pub(super) fn list(mutants: &[Mutant]) -> String {
    let line = |mutant: &Mutant| {
        let scene =
            Scene::of(*mutant).map_or_else(|| fate(&Fate::not_run(*mutant)), |scene| scene.name().to_owned());
        [mutant.name(), &invariant(mutant.invariant()), &scene, mutant.broken()].map(str::to_owned)
    };
    let head = ["mutant", "breaks", "scenario", "what is broken"].map(str::to_owned);
    let rows: Vec<_> = std::iter::once(head).chain(mutants.iter().map(line)).collect();
    // Scripts expect one line for each bug, so this table is not wrapped.
    loadgen_console::table::lines(&rows, |_| false).iter().map(|line| format!("  {line}\n")).collect()
}

fn invariant(number: Option<u8>) -> String {
    number.map_or_else(|| "–".to_owned(), |number| number.to_string())
}

/// A short description of the result for a bug.
pub(super) fn fate(fate: &Fate) -> String {
    match fate {
        Fate::Found { findings } => all(findings),
        Fate::Noticed { findings } => format!("no check, but {}", all(findings)),
        Fate::Survived => "survived".to_owned(),
        Fate::Inconclusive { reason } => format!("inconclusive: {reason}"),
        Fate::NotRun { needs } => format!("needs {needs}"),
    }
}

fn all(findings: &[Finding]) -> String {
    findings.iter().map(finding).collect::<Vec<_>>().join(", ")
}

fn finding(Finding { witness, by, violations, .. }: &Finding) -> String {
    match witness {
        Witness::Check => format!("{by} ({violations})"),
        Witness::Limit => format!("the limit {by}"),
        Witness::Node => format!("a {by}"),
        Witness::Simulated => format!("in {by}"),
    }
}

fn example(fate: &Fate) -> &str {
    match fate {
        Fate::Found { findings } | Fate::Noticed { findings } => {
            findings.first().map_or("", |finding| &finding.example)
        }
        _ => "",
    }
}

/// For a terminal: the examples are cut short.
pub(super) fn terminal(rows: &[Row]) -> String {
    let line = |row: &Row| {
        let example = example(&row.fate).chars().take(SHOWN).collect();
        let scenario = row.scenario.unwrap_or_default().to_owned();
        [row.mutant.to_owned(), scenario, fate(&row.fate), format!("{} s", row.seconds), example]
    };
    let head = ["mutant", "scenario", "found by", "took", "first example"].map(str::to_owned);
    let lines: Vec<_> = std::iter::once(head).chain(rows.iter().map(line)).collect();
    terminal::table(&lines) + "\n"
}

/// `mutants.md`.
pub(super) fn markdown(rows: &[Row]) -> String {
    let mut out = String::new();
    let head = ["mutant", "what is broken", "invariant", "scenario", "found by", "first example", "s"];
    table(&mut out, &head, head.len());
    for line in rows {
        let name = match line.fate {
            Fate::Survived => "**survived**".to_owned(),
            Fate::Noticed { .. } => format!("**survived**: {}", plain(&fate(&line.fate))),
            _ => plain(&fate(&line.fate)),
        };
        let scenario = plain(line.scenario.unwrap_or_default());
        let (invariant, seconds) = (invariant(line.invariant), line.seconds.to_string());
        let example = plain(example(&line.fate));
        row(&mut out, &[plain(line.mutant), plain(line.broken), invariant, scenario, name, example, seconds]);
    }
    out
}

/// `simulations.md`: for each bug, the number of simulations that found it.
pub(super) fn seeds(rows: &[Row], count: u64) -> String {
    let mut out = String::new();
    let head =
        ["planted bug", "breaks invariant", "first found by", "broken runs", "found by a check", "took"];
    table(&mut out, &head, 3);
    for line in rows {
        let findings = match &line.fate {
            Fate::Found { findings } | Fate::Noticed { findings } => findings.as_slice(),
            Fate::Survived => &[],
            // There were no simulations.
            Fate::Inconclusive { .. } | Fate::NotRun { .. } => continue,
        };
        let seeds = findings.iter().find(|finding| finding.witness == Witness::Simulated);
        let first = findings.iter().filter(|finding| finding.witness != Witness::Simulated);
        let first = first.map(|finding| code(&finding.by)).collect::<Vec<_>>().join(", ");
        row(
            &mut out,
            &[
                format!("`{}`: {}", line.mutant, plain(line.broken)),
                invariant(line.invariant),
                seeds.map_or_else(|| "–".to_owned(), |seeds| format!("{first}, {}", plain(&seeds.example))),
                seeds.map_or_else(|| format!("0 of {count} runs"), |seeds| seeds.by.clone()),
                seeds.map_or(0, |seeds| seeds.violations).to_string(),
                format!("{} s", line.seconds),
            ],
        );
    }
    out
}

/// `mutants.csv`: one row for each finding, and one for each bug without any.
pub(super) fn csv(rows: &[Row]) -> String {
    let head = [
        "mutant",
        "invariant",
        "scenario",
        "seconds",
        "fate",
        "witness",
        "found_by",
        "violations",
        "example",
    ];
    let mut table = vec![Vec::from(head.map(str::to_owned))];
    for row in rows {
        let (invariant, seconds) = (invariant(row.invariant), row.seconds.to_string());
        let known = [row.mutant, &invariant, row.scenario.unwrap_or_default(), &seconds];
        let (fate, findings) = match &row.fate {
            Fate::Found { findings } => ("found", findings.as_slice()),
            Fate::Noticed { findings } => ("noticed", findings.as_slice()),
            Fate::Survived => ("survived", [].as_slice()),
            Fate::Inconclusive { .. } => ("inconclusive", [].as_slice()),
            // The manual shows this value.
            Fate::NotRun { .. } => ("not played", [].as_slice()),
        };
        let mut write = |witness: &str, by: &str, violations: &str, example: &str| {
            table.push(
                known
                    .into_iter()
                    .chain([fate, witness, by, violations, example])
                    .map(str::to_owned)
                    .collect(),
            );
        };
        for Finding { witness, by, violations, example } in findings {
            write(witness.name(), by, &violations.to_string(), example);
        }
        if findings.is_empty() {
            write("", "", "", "");
        }
    }
    evaluation_report::csv::text(table)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bug_has_a_line_with_the_simulations_that_it_has_broken() {
        let finding = |witness, by: &str, violations, example: &str| Finding {
            witness,
            by: by.to_owned(),
            violations,
            example: example.to_owned(),
        };
        let findings = vec![
            finding(Witness::Check, "quota", 2, "one"),
            finding(Witness::Simulated, "3 of 40 runs", 2, "seed 7"),
        ];
        let row = |mutant, fate| Row::new(mutant, Some(Scene::PowerCuts), fate, 21);
        let rows = [
            row(Mutant::UnsyncedLog, Fate::Found { findings }),
            row(Mutant::UnsyncedVote, Fate::Survived),
            row(Mutant::SlowSeal, Fate::not_run(Mutant::SlowSeal)),
        ];
        let text = seeds(&rows, 40);
        let lines: Vec<_> = text.lines().skip(2).collect();
        assert_eq!(
            lines,
            [
                "| `UnsyncedLog`: the log is written and never synced | 1 | `quota`, seed 7 | 3 of 40 runs | 2 | 21 s |",
                "| `UnsyncedVote`: votes are written and not synced | 4 | – | 0 of 40 runs | 0 | 21 s |",
            ]
        );
    }
}
