//! No two rows have the same values, although no index enforces that.

use std::collections::{HashMap, HashSet};

use loadgen_scenario::rules::{DataRule, RuleKind};

use super::{
    Context, Draft, MIN_ROWS,
    links::Link,
    names::{ends_with, refers_to},
    states::{Facts, Subset, is_time},
};
use crate::{schema::Type, sql::where_all};

/// The words with which the names of texts end that identify a row.
const IDENTIFIERS: &str = "email guid login name number receipt ref reference slug title username uuid";
/// How many collisions chance would have caused, for their lack to mean something.
const MIN_COLLISIONS: f64 = 10.0;
/// How many values have to repeat in each column of a pair.
const MIN_REPEATED: usize = 3;
/// How many pairs of columns of a table get a rule.
const MAX_PAIRS: usize = 2;

pub(super) fn rules(context: &Context) -> Vec<DataRule> {
    let mut rules = Vec::new();
    for (table, facts) in
        context.facts.iter().enumerate().filter(|(_, facts)| facts.inserted.len() >= MIN_ROWS)
    {
        let matches = || context.matches.iter().filter(move |one| one.table == table && !one.is_implied);
        let is_open =
            |column: usize| !facts.table.enforces(&[column]) && matches().all(|one| one.column != column);
        let links = Vec::from_iter(context.links.iter().filter(|link| link.child == table));
        let per_parent = Vec::from_iter(
            links.iter().filter(|link| is_open(link.column)).filter_map(|link| per_parent(context, link)),
        );
        let sees_copies = !per_parent.is_empty() || matches().any(|one| !facts.table.enforces(&[one.column]));
        rules.extend(per_parent);

        let all = facts.all();
        let rule = |columns: &[usize]| {
            let names = Vec::from_iter(columns.iter().map(|column| facts.name(*column)));
            let description =
                format!("no two rows of {} have the same {}", facts.table.label(), names.join(" and "));
            context.rule(Draft {
                kind: RuleKind::Unique,
                name: &[&["unique", &facts.table.name], &names[..]].concat(),
                description,
                exempt: Vec::from_iter(facts.exempt(None)),
                tables: &[table],
                query: query(facts, &all, columns, None),
                source: None,
                support: all.rows.len(),
            })
        };
        let of_type = |kind| {
            (0..facts.table.columns.len()).filter(move |column| facts.table.columns[*column].kind == kind)
        };
        let is_plain = |column: &usize| {
            all.rows.iter().all(|row| {
                facts.value(*row, *column).is_some_and(|value| !value.is_empty() && !is_time(value))
            })
        };
        // Each user may have had only one turn so far.
        let refers = |column: usize| {
            facts.table.columns[column].references.is_some()
                || links.iter().any(|link| link.column == column)
                || context.facts.iter().any(|other| {
                    other.table.name != facts.table.name && refers_to(facts.name(column), &other.table.name)
                })
        };
        let (distinct, repeated): (Vec<_>, Vec<_>) =
            of_type(Type::Integer).filter(is_plain).partition(|column| is_unique(facts, &all, &[*column]));
        let is_number = |column: &usize| is_open(*column) && !refers(*column) && is_dense(facts, *column);
        rules.extend(distinct.into_iter().filter(is_number).map(|column| rule(&[column])));

        let is_text = |column: &usize| {
            is_open(*column)
                && !refers(*column)
                && ends_with(facts.name(*column), IDENTIFIERS)
                && is_unique(facts, &all, &[*column])
        };
        let is_guarded = facts.table.unique.len() > 1
            || facts.table.key().len() > 1
            || links.iter().any(|link| facts.table.key() == [link.column]);
        rules.extend(
            of_type(Type::Text)
                .filter(is_plain)
                .find(is_text)
                .filter(|_| !sees_copies && !is_guarded)
                .map(|column| rule(&[column])),
        );

        let repeated = Vec::from_iter(
            repeated.into_iter().filter(|column| facts.states.iter().all(|state| state.column != *column)),
        );
        rules.extend(pairs(facts, &repeated).iter().take(MAX_PAIRS).map(|pair| rule(pair)));
    }
    rules
}

fn is_unique(facts: &Facts, subset: &Subset, columns: &[usize]) -> bool {
    let mut seen = HashSet::new();
    subset
        .rows
        .iter()
        .all(|row| seen.insert(Vec::from_iter(columns.iter().map(|column| facts.value(*row, *column)))))
}

/// Whether random numbers in the range of a column would have collided, so that it is a counter.
fn is_dense(facts: &Facts, column: usize) -> bool {
    let numbers =
        || (0..facts.inserted.len()).filter_map(|row| facts.value(row, column)?.parse::<i64>().ok());
    let range = numbers().max().zip(numbers().min()).map_or(0, |(most, least)| most.abs_diff(least)) + 1;
    (facts.inserted.len() as f64).powi(2) / 2.0 / range as f64 >= MIN_COLLISIONS
        && range < 2 * facts.inserted.len() as u64
}

/// The pairs of these columns that are unique although they would have collided if they were independent, the most telling first.
fn pairs(facts: &Facts, columns: &[usize]) -> Vec<[usize; 2]> {
    let collisions = |rows: usize| (rows * (rows - 1) / 2) as f64;
    let of_column = |column: &usize| {
        let mut counts = HashMap::<_, usize>::new();
        (0..facts.inserted.len()).for_each(|row| *counts.entry(facts.value(row, *column)).or_default() += 1);
        // One value that repeats, such as 0 for none, belongs to a kind of row. The columns are then not independent.
        let is_spread = counts.values().filter(|count| **count > 1).count() >= MIN_REPEATED;
        if is_spread { counts.into_values().map(collisions).sum() } else { 0.0 }
    };
    let (each, all, mut found) = (Vec::from_iter(columns.iter().map(of_column)), facts.all(), Vec::new());
    for (one, other) in
        (0..columns.len()).flat_map(|one| (one + 1..columns.len()).map(move |other| (one, other)))
    {
        let (pair, expected) =
            ([columns[one], columns[other]], each[one] * each[other] / collisions(all.rows.len()));
        if expected >= MIN_COLLISIONS && !facts.table.enforces(&pair) && is_unique(facts, &all, &pair) {
            found.push((expected, pair));
        }
    }
    found.sort_by(|a, b| b.0.total_cmp(&a.0));
    found.into_iter().map(|(_, pair)| pair).collect()
}

/// A new row has at most one child, or at most one of some kinds each. Old parents may have been drawn at random.
fn per_parent(context: &Context, link: &Link) -> Option<DataRule> {
    let (child, parent) = (&context.facts[link.child], &context.facts[link.parent]);
    let subset =
        child.largest(|subset| link.covers(&subset.rows) && is_unique(child, subset, &[link.column]))?;
    let kinds = subset
        .kind
        .as_ref()
        .filter(|(_, values)| values.len() > 1)
        .map(|(state, _)| child.states[*state].column);
    let columns = Vec::from_iter([link.column].into_iter().chain(kinds));
    if child.table.enforces(&Vec::from_iter(
        columns.iter().copied().chain(subset.kind.iter().map(|(state, _)| child.states[*state].column)),
    )) {
        return None;
    }
    // The request that wrote the child, or else the one that wrote its parent.
    let parents = Vec::from_iter(subset.rows.iter().filter_map(|row| link.parents[*row]));
    let origin = match context.origin(link.child, &subset.rows).filter(|own| !own.is_implied) {
        Some(own) => Some((format!("max({})", context.sql.text(&child.column("t", own.column))), child, own)),
        None => context.origin(link.parent, &parents).map(|own| {
            let [column, key] = link.sides(context.sql, &context.facts, ["t", "p"]);
            (
                format!(
                    "(SELECT {} FROM {} WHERE {key} = {column} LIMIT 1)",
                    parent.column("p", own.column),
                    parent.aliased("p")
                ),
                parent,
                own,
            )
        }),
    };
    let first = origin.as_ref().filter(|(_, _, own)| (own.table, own.column) != (link.parent, link.key));
    let first = first.map(|(value, facts, own)| {
        format!(
            "{value} AS {}",
            context.sql.name(&format!("{}.{}", facts.table.name, facts.name(own.column)))
        )
    });
    let what = kinds.map_or_else(
        || child.describe(&subset),
        |kind| format!("{} for each {}", child.table.label(), child.name(kind)),
    );
    Some(context.rule(Draft {
        kind: RuleKind::Unique,
        name: &["one", &child.table.name, "per", child.name(link.column)],
        description: format!("each row of {} has at most one row in {what}", parent.table.label()),
        exempt: Vec::from_iter(child.exempt(subset.state().filter(|_| kinds.is_none()))),
        tables: &[link.child, link.parent],
        query: query(child, &subset, &columns, first),
        source: origin.map(|(_, _, own)| own.source.clone()),
        support: subset.rows.len(),
    }))
}

fn query(facts: &Facts, subset: &Subset, columns: &[usize], first: Option<String>) -> String {
    let columns = Vec::from_iter(columns.iter().map(|column| facts.column("t", *column)));
    let conditions =
        Vec::from_iter(facts.scope("t", subset).into_iter().chain([format!("{} IS NOT NULL", columns[0])]));
    let (first, columns) = (first.map(|first| first + ", ").unwrap_or_default(), columns.join(", "));
    format!(
        "SELECT {first}{columns}, count(*) AS copies\nFROM {}{}\nGROUP BY {columns} HAVING count(*) > 1",
        facts.aliased("t"),
        where_all(&conditions)
    )
}
