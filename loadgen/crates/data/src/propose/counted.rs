//! A column changes as the count or the sum of other rows does.
//!
//! The queries return the difference between the two. What differs before the load is remembered, so they hold no values.

use std::collections::{BTreeMap, BTreeSet};

use loadgen_scenario::rules::{DataRule, RuleKind};

use super::{
    Context, Draft,
    links::Link,
    names::{has_word, is_word_for, words},
    states::{Facts, Subset, is_time},
};
use crate::{
    Row,
    schema::Type,
    sql::where_all,
    violations::{BOUNDS, EXACT},
};

/// The words in the names of counters.
const COUNTS: &str = "count num number total quantity size";
/// Sums that differ by less are equal.
const TOLERANCE: f64 = 1e-6;
/// How many rows must have changed for their sum to stay the same not by chance.
const MIN_MOVED: usize = 4;

/// By how much something has changed for each parent, by its key.
type Deltas<'a> = BTreeMap<&'a str, f64>;

/// The count or a sum of a parent's children.
struct Term<'a> {
    link: &'a Link,
    children: Subset,
    /// The column that is summed.
    summed: Option<usize>,
    deltas: Deltas<'a>,
    /// Whether any parent has two of them.
    has_siblings: bool,
}

fn number(row: &Row, column: usize) -> f64 {
    row[column].as_deref().and_then(|value| value.parse().ok()).unwrap_or(0.0)
}

/// The sum of what was added, less that of what was removed.
fn deltas<'a>(facts: &Facts<'a>, by: usize, value: impl Fn(&Row) -> f64) -> Deltas<'a> {
    let mut deltas = Deltas::new();
    for (rows, sign) in [(&facts.changes.added, 1.0), (&facts.changes.removed, -1.0)] {
        for (row, key) in rows.iter().filter_map(|row| Some((row, row[by].as_deref()?))) {
            *deltas.entry(key).or_default() += sign * value(row);
        }
    }
    deltas
}

/// The columns of a table that may be amounts.
fn amounts(context: &Context, table: usize) -> Vec<usize> {
    let facts = &context.facts[table];
    let is_amount = |column: &usize| {
        matches!(facts.table.columns[*column].kind, Type::Integer | Type::Decimal)
            && !facts.table.enforces(&[*column])
            && words(facts.name(*column)).last().is_none_or(|last| last != "id")
            && context.links.iter().all(|link| (link.child, link.column) != (table, *column))
            && facts.states.iter().all(|state| state.column != *column)
            && !facts.changes.added.iter().any(|row| row[*column].as_deref().is_some_and(is_time))
    };
    (0..facts.table.columns.len()).filter(is_amount).collect()
}

/// The simplest come first.
fn terms<'a>(context: &'a Context, parent: usize) -> Vec<Term<'a>> {
    let mut terms = Vec::new();
    for link in context.links.iter().filter(|link| link.parent == parent) {
        let child = &context.facts[link.child];
        let measures =
            Vec::from_iter([None].into_iter().chain(amounts(context, link.child).into_iter().map(Some)));
        for children in
            [child.all()].into_iter().chain((0..child.states.len()).flat_map(|state| child.kinds(state)))
        {
            let is_in = |row: &Row| {
                children
                    .kind
                    .as_ref()
                    .is_none_or(|(state, values)| values.contains(&child.states[*state].of(row)))
            };
            let counts = deltas(child, link.column, |row| f64::from(is_in(row)));
            let has_siblings = counts.values().any(|count| *count > 1.0);
            for &summed in &measures {
                let deltas = deltas(child, link.column, |row| {
                    if is_in(row) { summed.map_or(1.0, |column| number(row, column)) } else { 0.0 }
                });
                terms.push(Term { link, children: children.clone(), summed, deltas, has_siblings });
            }
        }
    }
    terms.sort_by_key(|term| (term.children.kind.is_some(), term.summed.is_some()));
    terms
}

pub(super) fn rules(context: &Context) -> Vec<DataRule> {
    let mut rules = Vec::new();
    for (table, facts) in context.facts.iter().enumerate() {
        let &[key] = facts.table.key() else { continue };
        let mut terms = terms(context, table);
        terms.retain(|term| term.link.key == key);
        for column in amounts(context, table) {
            let changed = deltas(facts, key, |row| number(row, column));
            // If each new parent has one child, any column that is always 1 would count them.
            let new = BTreeSet::from_iter(
                facts.inserted.iter().map(|row| (number(row, column) / TOLERANCE).round() as i64),
            );
            let mut old = facts.changes.removed.iter().filter_map(|row| changed.get(row[key].as_deref()?));
            let has_moved = old.any(|delta| delta.abs() > TOLERANCE);
            if new.len() < 2 && !has_moved {
                continue;
            }
            let is_named = |parts: &Vec<(&Term, f64)>| {
                words(facts.name(column))
                    .iter()
                    .any(|word| is_word_for(word, &context.facts[parts[0].0.link.child].table.name))
            };
            // A column with two values may be a flag or an ID, unless its name says that it counts.
            let is_telling = |parts: &Vec<(&Term, f64)>| {
                has_moved
                    || new.len() > 2
                    || (matches!(parts[..], [(Term { summed: None, .. }, _)])
                        && (is_named(parts) || has_word(facts.name(column), COUNTS)))
            };
            // A number that a new row shares with its only child, such as that of a product, is no sum.
            let is_copy = |parts: &Vec<(&Term, f64)>| {
                !has_moved && matches!(parts[..], [(Term { summed: Some(_), has_siblings: false, .. }, 1.0)])
            };
            let explains = |parts: &Vec<(&Term, f64)>| {
                let sum = |key: &str| {
                    parts.iter().map(|(term, sign)| sign * term.deltas.get(key).unwrap_or(&0.0)).sum::<f64>()
                };
                let mut keys = changed.keys().chain(parts.iter().flat_map(|(term, _)| term.deltas.keys()));
                keys.all(|key| (changed.get(key).unwrap_or(&0.0) - sum(key)).abs() < TOLERANCE)
            };
            let single = terms.iter().flat_map(|term| [1.0, -1.0].map(|sign| vec![(term, sign)]));
            // Money that comes in less money that goes out, by two columns or two kinds of one table.
            let is_pair =
                |one: &Term, other: &Term| (one.link.child, one.summed) == (other.link.child, other.summed);
            let pairs = terms.iter().flat_map(|one| {
                terms
                    .iter()
                    .filter(move |other| is_pair(one, other))
                    .map(move |other| vec![(one, 1.0), (other, -1.0)])
            });
            // `num_repos` does not count the watchers, even if each repository has one.
            let names_a_table = words(facts.name(column)).iter().any(|word| {
                context.facts.iter().any(|other| {
                    other.table.name != facts.table.name
                        && !other.inserted.is_empty()
                        && is_word_for(word, &other.table.name)
                })
            });
            match single
                .chain(pairs)
                .filter(|parts| is_telling(parts) && !is_copy(parts))
                .filter(explains)
                .filter(|parts| !names_a_table || is_named(parts))
                .min_by_key(|parts| (parts.len(), !is_named(parts)))
            {
                Some(parts) => rules.push(adds_up(context, (table, key, column), &parts)),
                None => rules.extend(
                    is_conserved(facts, &changed).then(|| conserved(context, table, column, changed.len())),
                ),
            }
        }
    }
    rules
}

fn is_conserved(facts: &Facts, changed: &Deltas) -> bool {
    facts.changes.added.len() == facts.changes.removed.len()
        && facts.inserted.is_empty()
        && changed.values().filter(|delta| delta.abs() > TOLERANCE).count() >= MIN_MOVED
        && changed.values().sum::<f64>().abs() < TOLERANCE
}

/// Floating-point sums depend on the order of their rows.
fn rounded(facts: &Facts, column: usize, expression: String) -> String {
    if facts.table.columns[column].kind == Type::Decimal {
        format!("round(CAST({expression} AS decimal(38, 8)), 4)")
    } else {
        expression
    }
}

fn conserved(context: &Context, table: usize, column: usize, support: usize) -> DataRule {
    let facts = &context.facts[table];
    let total = rounded(facts, column, format!("sum({})", facts.column("t", column)));
    context.rule(Draft {
        kind: RuleKind::Counted,
        name: &[&facts.table.name, facts.name(column), "is-conserved"],
        description: format!(
            "the sum of {} over {} stays as it was before the load",
            facts.name(column),
            facts.table.label()
        ),
        exempt: Vec::new(),
        tables: &[table],
        query: format!("SELECT {total} AS total\nFROM {}", facts.aliased("t")),
        source: None,
        support,
    })
}

fn adds_up(
    context: &Context,
    (table, key, column): (usize, usize, usize),
    parts: &[(&Term, f64)],
) -> DataRule {
    let parent = &context.facts[table];
    let (mut bounds, mut has_bounds) = ([(); 2].map(|()| parent.column("p", column)), false);
    let (mut joins, mut phrases) = (String::new(), Vec::new());
    let mut conditions = parent.scope("p", &parent.all());
    for ((Term { link, children, summed, .. }, sign), alias) in parts.iter().zip(["a", "b"]) {
        let child = &context.facts[link.child];
        let [own, key] = link.sides(context.sql, &context.facts, ["c", "p"]);
        let amount = summed.map_or("1".to_owned(), |column| child.column("c", column));
        let each = child
            .selects("c", children)
            .map_or(amount.clone(), |kind| format!("CASE WHEN {kind} THEN {amount} ELSE 0 END"));
        // Nobody knows whether a child in another state counts, or even undoes another, so the difference has two bounds.
        let scope = child.scope("c", &child.all()).join(" AND ");
        has_bounds |= !scope.is_empty();
        let (operator, columns) = if *sign > 0.0 { ('-', ["high", "low"]) } else { ('+', ["low", "high"]) };
        let totals = match scope.is_empty() {
            true => format!(" sum({each}) AS total"),
            false => [("low", "-"), ("high", "")]
                .map(|(name, side)| {
                    format!("\n    sum(CASE WHEN {scope} THEN {each} ELSE {side}abs({amount}) END) AS {name}")
                })
                .join(","),
        };
        joins += &format!(
            "\nLEFT JOIN (SELECT {own} AS parent,{totals}\n  FROM {} GROUP BY {own}) {alias} ON {alias}.parent = {key}",
            child.aliased("c")
        );
        for (bound, column) in bounds.iter_mut().zip(if scope.is_empty() { ["total"; 2] } else { columns }) {
            *bound += &format!(" {operator} coalesce({alias}.{column}, 0)");
        }
        let measure = summed.map_or("the number of its rows in".to_owned(), |column| {
            format!("the sum of {} over its rows in", child.name(column))
        });
        let by = if parts.len() > 1 { format!(" by {}", child.name(link.column)) } else { String::new() };
        phrases.push(format!(
            "{} {measure} {}{by}",
            if *sign > 0.0 { "rises with" } else { "falls with" },
            child.describe(children)
        ));
    }
    let [least, most] = bounds.map(|bound| rounded(parent, column, bound));
    let (is_sum, child) = (parts.len() == 1 && parts[0].1 < 0.0, parts[0].0.link.child);
    let (selected, condition) = match has_bounds {
        true => (
            format!("{least} AS {}, {most} AS {}", BOUNDS[0], BOUNDS[1]),
            format!("({least} > 0 OR {most} < 0)"),
        ),
        false => (format!("{least} AS {}", EXACT[usize::from(!is_sum)]), format!("{least} <> 0")),
    };
    conditions.push(condition);
    context.rule(Draft {
        kind: RuleKind::Counted,
        name: &[&parent.table.name, parent.name(column), "adds-up"],
        description: format!(
            "{} of {} {}",
            parent.name(column),
            parent.table.label(),
            phrases.join(", and ")
        ),
        exempt: [table, child].into_iter().filter_map(|one| context.facts[one].exempt(None)).collect(),
        tables: &[table, child],
        query: format!(
            "SELECT {}, {selected}\nFROM {}{joins}{}",
            parent.column("p", key),
            parent.aliased("p"),
            where_all(&conditions)
        ),
        source: None,
        support: parts.iter().map(|(term, _)| term.children.rows.len()).max().unwrap_or(0),
    })
}
