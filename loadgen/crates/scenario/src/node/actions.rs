//! The commands of an operator: `[node.faults]`, and the membership change of `[node.replace]`.

use std::time::Duration;

use loadgen_cluster::{operator::Action, spec::NodeSpec};
use veil_types::text::keyword;

use crate::{
    document::{Invalid, Item, Section, intern},
    fault::FaultKind,
    keys::{REQUIRED, format::*, table},
    template::{Template, commands},
};

const MAX_FAULTS: usize = 64;
const MAX_NAME: usize = 32;

table! {
    ReplaceKeys "replace" "`[node.replace]`" {
        /// replaces `node.command`
        command = commands();
        /// adds to `node.env`
        env = map(text());
        /// adds to `node.files`
        files = map(text());
        /// adds to `[vars]`
        vars = map(any());
        /// replaces `node.init`
        init = commands();
        /// a command that removes the old member
        remove = list(text());
        /// a command that runs before the replacement starts
        add = list(text());
        /// a command that runs once the replacement is ready
        join = list(text());
        /// how long each of these commands may take
        timeout: Duration = positive_duration().or(NodeSpec::TIMEOUT);
    }
}

table! {
    OwnFaultKeys "own_fault" "`[node.faults.NAME]`" {
        /// a command that injects the fault
        inject = list(text()).by_default(REQUIRED);
        /// a command that heals it; without one, the fault ends with `inject`
        heal = list(text());
        /// how long each of these commands may take
        timeout: Duration = positive_duration().or(NodeSpec::TIMEOUT);
    }
}

/// The command that performs an action.
#[derive(Debug, Clone, PartialEq)]
pub struct ActionCommand {
    /// What it does.
    pub action: Action,
    /// The key of its table, such as `node.replace`.
    pub table: String,
    /// The program and its arguments.
    pub words: Vec<Template>,
    /// How long it may take.
    pub timeout: Duration,
}

/// Reads all such commands in `[node]`.
pub(super) fn read(node: &Section) -> Result<Vec<ActionCommand>, Invalid> {
    let membership = [Action::Remove, Action::Add, Action::Join];
    let replace = ReplaceKeys::within(node, "replace")?;
    let mut all = given(&replace, "node.replace", &membership, replace.timeout()?)?;
    let Some(table) = node.get("faults") else { return Ok(all) };
    let mut faults = table.entries("a table for each fault, such as [node.faults.compact]")?;
    if faults.len() > MAX_FAULTS {
        return Err(table.invalid(format!("has {} faults", faults.len()), format!("at most {MAX_FAULTS}")));
    }
    // A copy of the scenario has them sorted, and must draw the same schedule.
    faults.sort_by(|a, b| a.key().cmp(b.key()));
    // Faults of messages give way to the user's own, since stored scenarios may use their names.
    let mut taken = FaultKind::names(|kind| !kind.capability().is_of_messages());
    for item in faults {
        let name = fault_name(&item, item.name_in(&table), &taken)?;
        taken.push(name);
        let keys = OwnFaultKeys::of(&item)?;
        keys.need("inject", "a command, such as inject = [\"sh\", \"compact.sh\"]")?;
        all.extend(given(&keys, item.key(), &[Action::Inject(name), Action::Heal(name)], keys.timeout()?)?);
    }
    Ok(all)
}

/// The commands that a table gives for these actions.
fn given(
    section: &Section,
    table: &str,
    actions: &[Action],
    timeout: Duration,
) -> Result<Vec<ActionCommand>, Invalid> {
    let command = |&action: &Action| {
        let words = Template::command(&section.get(action.key())?);
        Some(words.map(|words| ActionCommand { action, table: table.to_owned(), words, timeout }))
    };
    actions.iter().filter_map(command).collect()
}

/// Checks a name, which options, file names and reports will contain.
fn fault_name(item: &Item, name: &str, taken: &[&str]) -> Result<&'static str, Invalid> {
    let is_plain = name.starts_with(|first: char| first.is_ascii_alphabetic())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '_' | '-'));
    if !is_plain || name.len() > MAX_NAME {
        let expected = format!("up to {MAX_NAME} ASCII letters, digits, _ and -, with a letter first");
        return Err(item.invalid("is not a valid name", expected));
    }
    match taken.iter().find(|other| keyword(other) == keyword(name)) {
        Some(other) => Err(item.invalid(format!("there already is a fault {other}"), "another name")),
        None => Ok(intern(name)),
    }
}
