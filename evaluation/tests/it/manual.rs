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
    for check in HistoryCheck::ALL {
        let numbers: Vec<_> = invariants(check).iter().map(u8::to_string).collect();
        body += &format!("| `{}` | {} | {} |\n", check.name(), numbers.join(", "), promise(check));
    }
    generated("checks", "Checks", "the checkers in `evaluation/crates/check`", &body);
}
