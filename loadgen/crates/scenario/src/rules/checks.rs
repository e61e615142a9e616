//! `[check.NAME]`: the user's own rules, as commands.

use std::time::Duration;

use crate::{
    document::{Invalid, Item, Section},
    keys::{format::*, table},
    node::env,
    template::{Template, command},
};

pub(super) const MAX_CHECKS: usize = 64;
const MAX_NAME: usize = 100;

table! {
    CheckKeys "check" "`[check.NAME]`" {
        /// a program and its arguments; [Checks](../testing/rules.md#checks) explains this table
        command: Vec<Template> = command().required("a command that prints what is wrong");
        /// its environment variables
        env: Vec<(String, Template)> = env();
        /// the Compose service or the node in whose container it runs
        service: Option<String> = string("the name of a service").optional().by_default("this machine");
        /// whether the rule holds at all times, or some time after the last heal
        when: bool = named([("always", true), ("eventually", false)]).or("eventually");
        /// what it prints if the rule holds
        expect: Option<Template> = either(text(), number()).read(expected).optional().by_default("nothing");
        /// the exit codes that mean a violation; output is then ignored, unless `expect` is given
        violation_codes: Vec<u32> = list(number()).read(codes).or_value(Vec::new());
        /// whether it gets the [history](../testing/rules.md#the-history) on standard input
        history: bool = flag().or(false);
        /// the pause between two executions
        every: Duration = positive_duration().or("1s");
        /// how long one execution may take
        timeout: Duration = positive_duration().or("30s");
    }
}

/// A rule that a command examines.
#[derive(Debug, Clone, PartialEq)]
pub struct Check {
    /// Its name in reports.
    pub name: String,
    /// The program and its arguments.
    pub command: Vec<Template>,
    /// Further environment variables.
    pub env: Vec<(String, Template)>,
    /// Where it runs, unless on this machine.
    pub service: Option<String>,
    /// Whether it must also hold during faults.
    pub is_invariant: bool,
    /// Its output if the rule holds.
    pub expect: Option<Template>,
    /// The exit codes that mean a violation.
    pub violation_codes: Vec<u32>,
    /// Whether it gets the history.
    pub reads_history: bool,
    /// The pause between two executions.
    pub every: Duration,
    /// How long one may take.
    pub timeout: Duration,
}

fn expected(item: &Item) -> Result<Template, Invalid> {
    match item.integer(0..=u64::MAX >> 1) {
        Ok(number) if !item.is_string() => Template::of(item, &number.to_string()),
        _ => Template::read(item, "the output in quotes, such as \"t\""),
    }
}

/// Higher codes are those of a program that was not found, or was killed.
fn codes(list: &Item) -> Result<Vec<u32>, Invalid> {
    list.array("exit codes such as [1]")?.iter().map(|code| code.integer_u32(1..=125)).collect()
}

/// The entries of a table of rules with their names, sorted as in a copy of the scenario.
pub(super) fn by_name<'a>(
    table: &Item<'a>,
    expected: &str,
    most: usize,
) -> Result<Vec<(String, Item<'a>)>, Invalid> {
    let mut all = Vec::new();
    for item in table.entries(expected)? {
        let name = item.name_in(table).to_owned();
        if !(1..=MAX_NAME).contains(&name.chars().count()) || name.contains(veil_types::is_unprintable) {
            return Err(item.invalid("is not a valid name", format!("1 to {MAX_NAME} printable characters")));
        }
        all.push((name, item));
    }
    if all.len() > most {
        return Err(table.invalid(format!("has {} entries", all.len()), format!("at most {most}")));
    }
    all.sort_by(|a, b| a.0.cmp(&b.0));
    Ok(all)
}

pub(crate) fn read(root: &Section) -> Result<Vec<Check>, Invalid> {
    let Some(table) = root.get("check") else { return Ok(Vec::new()) };
    let entries = by_name(&table, "a table for each check, such as [check.balances]", MAX_CHECKS)?;
    let checks = entries.into_iter().map(|(name, item)| {
        let keys = CheckKeys::of(&item)?;
        Ok(Check {
            name,
            command: keys.command()?,
            env: keys.env()?,
            service: keys.service()?,
            is_invariant: keys.when()?,
            expect: keys.expect()?,
            violation_codes: keys.violation_codes()?,
            reads_history: keys.history()?,
            every: keys.every()?,
            timeout: keys.timeout()?,
        })
    });
    checks.collect()
}
