//! No row stays in a state that rows only pass through, and a queue drains.

use std::collections::HashSet;

use loadgen_scenario::rules::{DataRule, RuleKind};

use super::{Context, Draft, MIN_ROWS, names::refers_to};
use crate::{schema::Column, sql::where_all};

/// How many rows of a queue the samples must have seen. They miss most.
const MIN_QUEUED: usize = 3;

pub(super) fn rules(context: &Context) -> Vec<DataRule> {
    (0..context.facts.len()).filter_map(|table| rule(context, table)).collect()
}

fn rule(context: &Context, table: usize) -> Option<DataRule> {
    let facts = &context.facts[table];
    let (label, mut conditions) = (facts.table.label(), facts.seen("t"));
    let mut named = None;
    let (name, description, support) = if facts.changes.added.is_empty() && facts.changes.removed.is_empty() {
        let key = facts.table.key();
        let queued = facts.changes.passing.iter().map(|row| {
            Vec::from_iter(
                row.iter().enumerate().filter(|(column, _)| key.is_empty() || key.contains(column)),
            )
        });
        let count = HashSet::<_>::from_iter(queued).len();
        ("drains", format!("no row stays in {label}"), (count >= MIN_QUEUED).then_some(count)?)
    } else {
        let passing = Vec::from_iter(facts.states.iter().filter(|state| !state.passing.is_empty()));
        let stuck =
            Vec::from_iter(passing.iter().filter_map(|state| facts.is_in("t", state, &state.passing)));
        match &stuck[..] {
            _ if facts.inserted.len() < MIN_ROWS => return None,
            [] => return None,
            [only] => {
                // It is narrower than the condition on all values of its state.
                conditions.retain(|wider| {
                    Some(wider)
                        != facts.is_in("t", passing[0], &(&passing[0].resting | &passing[0].passing)).as_ref()
                });
                conditions.insert(0, only.clone());
                named = facts.states.iter().position(|state| state.column == passing[0].column);
            }
            several => conditions.insert(0, format!("({})", several.join(" OR "))),
        }
        let phrases =
            Vec::from_iter(passing.iter().map(|state| facts.phrase(state, &state.passing))).join(", or ");
        ("settles", format!("no row stays in {label} whose {phrases}"), facts.inserted.len())
    };
    // A queue has no rows left that could show its links.
    let is_parent = |other: &usize| {
        let is_meant = |column: &Column| {
            column.references.map_or_else(
                || refers_to(&column.name, &context.facts[*other].table.name),
                |(parent, _)| parent == *other,
            )
        };
        *other != table
            && (facts.table.columns.iter().any(is_meant)
                || context.links.iter().any(|link| (link.child, link.parent) == (table, *other)))
    };
    let (selected, source) = context.identify(table, "t", &facts.all().rows);
    Some(context.rule(Draft {
        kind: RuleKind::Settles,
        name: &[&facts.table.name, name],
        description,
        exempt: Vec::from_iter(facts.exempt(named)),
        tables: &Vec::from_iter([table].into_iter().chain((0..context.facts.len()).filter(is_parent))),
        query: format!("SELECT {selected}\nFROM {}{}", facts.aliased("t"), where_all(&conditions)),
        source,
        support,
    }))
}
