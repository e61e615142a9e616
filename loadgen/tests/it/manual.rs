//! The generated pages of the manual.

use loadgen_scenario::fault::table::table;
use test_support::manual::{commands, generated};

#[test]
fn the_page_of_commands_is_up_to_date() {
    commands(env!("CARGO_BIN_EXE_loadgen"));
}

#[test]
fn the_short_help_of_each_command_fits_a_screen_and_has_an_example() {
    test_support::manual::short_helps(env!("CARGO_BIN_EXE_loadgen"));
}

#[test]
fn the_page_of_faults_is_up_to_date() {
    let mut body = "[Scenarios](scenarios.md#faults) describes their timing, targets and settings. Where only some\n\
                    drivers can inject a fault, the table lists them. `evaluation try` says what works on your machine.\n\n\
                    | `do` | effect on the node | settings | Veil | commands | image | Compose | restrictions |\n\
                    | --- | --- | --- | --- | --- | --- | --- | --- |\n"
        .to_owned();
    for row in table() {
        let settings: Vec<_> = row.settings.iter().map(|key| format!("`{key}`")).collect();
        let support = format!("{} | {}", row.support().join(" | "), row.restrictions().join("; "));
        body += &format!("| `{}` | {} | {} | {support} |\n", row.name, row.does, settings.join(", "));
    }
    generated("faults", "Fault types", "the definitions in `loadgen/crates/scenario/src/fault`", &body);
}
