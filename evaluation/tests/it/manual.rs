//! The generated pages of the manual.

use evaluation::check::{invariants, promise};
use loadgen_scenario::HistoryCheck;
use test_support::manual::generated;

/// The page shows the default build, which has no command `mutants`.
#[cfg(not(feature = "mutants"))]
#[test]
fn the_page_of_commands_is_up_to_date() {
    test_support::manual::commands(env!("CARGO_BIN_EXE_evaluation"));
}

#[test]
fn the_page_of_checks_is_up_to_date() {
    let mut body =
        "[Evidence](../testing/evidence.md) lists the invariants, and what each check cannot find.\n\n\
                    | check | invariants | verifies that |\n| --- | --- | --- |\n"
            .to_owned();
    for check in HistoryCheck::KNOWN {
        let numbers: Vec<_> = invariants(check).iter().map(u8::to_string).collect();
        body += &format!("| `{}` | {} | {} |\n", check.name(), numbers.join(", "), promise(check));
    }
    generated("checks", "Checks", "the checkers in `evaluation/crates/check`", &body);
}

#[test]
fn the_page_of_strategies_is_up_to_date() {
    let mut body = "A [hunt](../testing/hunt.md) divides its time among the strategies that apply, in proportion to their \
                    shares.\n\n| strategy | tries | share in an application | in a data store |\n| --- | --- | --- | --- |\n"
        .to_owned();
    for one in evaluation_hunt::STRATEGIES {
        body += &format!("| `{}` | {} | {} | {} |\n", one.name, one.about, one.application, one.store);
    }
    generated("strategies", "Strategies of a hunt", "the table in `evaluation/crates/hunt`", &body);
}

#[test]
fn the_page_of_doubts_is_up_to_date() {
    let mut body = "For these reasons, a failure may not be the system's. It is still reported, but the \
                    [verdict](verdict.md) is *inconclusive*.\n\n| reason | applies if |\n| --- | --- |\n"
        .to_owned();
    for reason in evaluation_analysis::findings::doubt::REASONS {
        body += &format!("| `{}` | {} |\n", reason.name, reason.about);
    }
    generated("doubts", "Doubts", "the table in `evaluation/crates/analysis`", &body);
}

#[test]
fn the_page_of_scenario_keys_is_up_to_date() {
    let mut body = "[Scenarios](scenarios.md) explains what they do.\n".to_owned();
    for table in loadgen_scenario::schema::tables() {
        body += &format!("\n## {}\n\n| key | default | description |\n| --- | --- | --- |\n", table.title);
        for key in &table.keys {
            let is_value = key.default.starts_with(|c: char| !c.is_alphabetic() && c != '`')
                || key.default.parse::<bool>().is_ok();
            let default = if is_value { format!("`{}`", key.default) } else { key.default.clone() };
            let names = key.schema["enum"].as_array().filter(|names| names.len() < 10).into_iter().flatten();
            let names: Vec<_> = names.map(|name| format!("`{name}`")).collect();
            let names = if names.is_empty() { String::new() } else { names.join(", ") + ": " };
            body += &format!("| `{}` | {default} | {names}{} |\n", key.name, key.about);
        }
    }
    generated("scenario-keys", "Scenario keys", "the tables of keys in `loadgen/crates/scenario`", &body);
}

#[test]
fn the_commands_in_the_guides_are_valid() {
    test_support::manual::guides(env!("CARGO_BIN_EXE_evaluation"));
}
