//! The links of all Markdown files, and the generated pages of commands, node keys and a run's fields.

mod definitions;
mod fields;

use std::{fs, path::Path};

use serde_json::json;
use test_support::manual::{generated, pages};
use veil_config::NodeConfig;
use veil_types::Member;

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap()
}

#[test]
fn the_page_of_commands_is_up_to_date() {
    test_support::manual::commands(env!("CARGO_BIN_EXE_veil"));
}

#[test]
fn the_short_help_of_each_command_fits_a_screen_and_has_an_example() {
    test_support::manual::short_helps(env!("CARGO_BIN_EXE_veil"));
}

#[test]
#[cfg_attr(feature = "mutants", ignore = "this build has other defaults")]
fn the_page_of_node_keys_is_up_to_date() {
    let config = NodeConfig::of(&Member { id: 1, client: String::new(), cluster: String::new() });
    let mut defaults = json!(config);
    // These are not written while they have their default.
    defaults["plain"] = json!(config.plain);
    defaults["coordinator"] = json!(config.coordinator);
    defaults["limits"] = json!(config.limits);
    defaults["experiment"] = json!(config.experiment);
    let body = fields::node_keys(root(), |key| match key {
        "sealing.threads" => Some("CPU count".to_owned()),
        _ => defaults.pointer(&format!("/{}", key.replace('.', "/"))).map(|value| format!("`{value}`")),
    });
    generated("node-keys", "Node keys", "the definitions in `system/crates/config`", &body);
}

#[test]
fn the_page_of_a_runs_fields_is_up_to_date() {
    let source = "the definitions in `loadgen/crates/record` and `evaluation/crates/report`";
    generated("run-fields", "Fields of a run", source, &fields::run_fields(root()));
}

/// A page without its blocks of code.
fn prose(page: &Path) -> String {
    fs::read_to_string(page).unwrap().split("```").step_by(2).collect()
}

/// The anchors that GitHub gives to the headings of a page.
fn anchors(page: &Path) -> Vec<String> {
    let anchor = |heading: &str| {
        let kept = heading.chars().filter(|c| c.is_alphanumeric() || " -_".contains(*c));
        kept.collect::<String>().trim().to_lowercase().replace(' ', "-")
    };
    prose(page).lines().filter(|line| line.starts_with('#')).map(anchor).collect()
}

#[test]
fn every_link_leads_to_a_file_and_a_heading() {
    let (mut links, mut broken) = (0, Vec::new());
    for page in pages(root()) {
        let text = prose(&page);
        let targets = text.split("](").skip(1).filter_map(|rest| Some(rest.split_once(')')?.0));
        for target in targets.filter(|target| !target.contains("://")) {
            let (file, anchor) = target.split_once('#').unwrap_or((target, ""));
            let path = if file.is_empty() { page.clone() } else { page.parent().unwrap().join(file) };
            if !path.exists() || !(anchor.is_empty() || anchors(&path).iter().any(|found| found == anchor)) {
                broken.push(format!("{}: {target}", page.display()));
            }
            links += 1;
        }
    }
    assert!(broken.is_empty(), "{broken:#?}");
    assert!(links > 100, "only {links} links were found");
}

#[test]
fn the_commands_in_the_guides_are_valid() {
    test_support::manual::guides(env!("CARGO_BIN_EXE_veil"));
}
