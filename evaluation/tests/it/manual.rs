//! The generated pages of the manual.

use evaluation_analysis::check::{invariants, promise};
use loadgen_scenario::HistoryCheck;
use test_support::manual::generated;

/// The page shows the default build, which has no command `mutants`.
#[cfg(not(feature = "mutants"))]
#[test]
fn the_page_of_commands_is_up_to_date() {
    test_support::manual::commands(env!("CARGO_BIN_EXE_evaluation"));
}

#[test]
fn the_short_help_of_each_command_fits_a_screen_and_has_an_example() {
    test_support::manual::short_helps(env!("CARGO_BIN_EXE_evaluation"));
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
    generated("checks", "Checks", "the checkers in `evaluation/crates/analysis/src/check`", &body);
}

#[test]
fn the_page_of_strategies_is_up_to_date() {
    let mut body = "A [hunt](../testing/hunt.md) divides its time among the strategies that apply, in proportion to their \
                    shares.\n\n| strategy | tries | share in an application | in a data store |\n| --- | --- | --- | --- |\n"
        .to_owned();
    for one in evaluation_search::hunt::STRATEGIES {
        body += &format!("| `{}` | {} | {} | {} |\n", one.name, one.about, one.application, one.store);
    }
    generated(
        "strategies",
        "Strategies of a hunt",
        "the table in `evaluation/crates/search/src/hunt`",
        &body,
    );
}

#[test]
fn the_page_of_rules_is_up_to_date() {
    let mut body = "A run [passes](verdict.md) if all of these hold. A finding's signature begins with its kind and its rule.\n\n\
                    | a pass requires | otherwise, the finding is |\n| --- | --- |\n".to_owned();
    for rule in loadgen_judge::rules::RULES {
        body += &format!("| {} | {} |\n", rule.about, rule.findings);
    }
    generated("pass-rules", "Rules for a pass", "the table in `loadgen/crates/judge`", &body);
}

#[test]
fn the_page_of_excuses_is_up_to_date() {
    use loadgen_judge::excuses::{EXCUSES, Effect};

    let mut body = "For these reasons, something that looks like a failure does not fail a run. The first one that applies counts. What is \
                    *expected* is listed in the report, and the run can pass. A *doubt* is reported as a finding, and the \
                    [verdict](verdict.md) is inconclusive.\n\n| excuse | effect | until | applies if |\n| --- | --- | --- | --- |\n".to_owned();
    for excuse in EXCUSES {
        let effect = if excuse.effect == Effect::Expected { "expected" } else { "doubt" };
        body += &format!("| `{}` | {effect} | {} | {} |\n", excuse.name, excuse.until, excuse.about);
    }
    generated("excuses", "Excuses", "the table in `loadgen/crates/judge`", &body);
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
