//! Finds what holds for nearly all rows although there was no fault. The exceptions may be a bug that needs none.

use std::collections::{BTreeMap, HashMap};

use loadgen_scenario::{
    rules::{DataRule, RuleKind},
    secrets::is_secret,
};

use super::{
    Context, MIN_ROWS,
    links::{Link, is_distinctive},
    states::is_time,
};
use crate::sql::comparable;

/// The share of rows for which it must hold.
const MIN_SHARE: f64 = 0.85;
/// How many exceptions are named.
const SHOWN: usize = 3;

/// A sentence for each such property that none of the `rules` explains.
pub(super) fn sentences(context: &Context, rules: &[DataRule]) -> Vec<String> {
    let links = context.links.iter().flat_map(|link| of_link(context, link, rules));
    of_requests(context).into_iter().chain(links).collect()
}

/// `cases` has the name of each row or request, and the number of rows that were found for it.
fn sentence(property: &str, cases: &[(String, usize)], holds: impl Fn(usize) -> bool) -> Option<String> {
    let wrong = Vec::from_iter(cases.iter().filter(|(_, count)| !holds(*count)));
    let right = cases.len() - wrong.len();
    let shown = Vec::from_iter(wrong.iter().take(SHOWN).map(|(name, count)| format!("{name} has {count}")));
    (right >= MIN_ROWS && !wrong.is_empty() && right as f64 >= MIN_SHARE * cases.len() as f64)
        .then(|| format!("{property} in {right} of {} cases, but {}", cases.len(), shown.join(", ")))
}

fn named(name: &str, value: &str) -> String {
    format!("{name} = {}", if is_secret(name, value) { "[redacted]" } else { value })
}

fn of_link(context: &Context, link: &Link, rules: &[DataRule]) -> Vec<String> {
    let (child, parent) = (&context.facts[link.child], &context.facts[link.parent]);
    let name = |row| named(parent.name(link.key), parent.value(row, link.key).unwrap_or_default());
    let mut cases = Vec::from_iter((0..parent.inserted.len()).map(|row| (name(row), 0)));
    link.parents.iter().flatten().for_each(|row| cases[*row].1 += 1);
    let (child, parent) = (child.table.label(), parent.table.label());
    // A rule for some kind of rows may cover all that have children.
    let with_children = cases.iter().filter(|(_, count)| *count > 0).count() as u32;
    let is_open = |kind, tables: [&String; 2]| {
        !rules.iter().any(|rule| {
            rule.kind == kind && rule.tables.iter().eq(tables) && rule.support >= Some(with_children)
        })
    };
    let has = sentence(&format!("a row of {parent} has a row in {child}"), &cases, |count| count > 0);
    cases.retain(|(_, count)| *count > 0);
    let one = sentence(&format!("a row of {parent} has only one row in {child}"), &cases, |count| count == 1);
    let has = has.filter(|_| is_open(RuleKind::Complete, [&parent, &child]));
    has.into_iter().chain(one.filter(|_| is_open(RuleKind::Unique, [&child, &parent]))).collect()
}

/// For each request without a rule of its own, the first field that nearly always leaves exactly one row.
fn of_requests(context: &Context) -> Vec<String> {
    let mut sent = BTreeMap::<(&str, &str), Vec<&str>>::new();
    for write in context.written.writes.iter().filter(|write| write.is_ok) {
        let fields = write
            .fields
            .iter()
            .filter(|(_, value)| is_distinctive(value, &context.written.ids) && !is_time(value));
        fields.for_each(|(field, value)| sent.entry((&write.request, field)).or_default().push(value));
    }
    sent.retain(|(request, _), values| {
        let is_fresh = std::collections::HashSet::<_>::from_iter(values.iter()).len() == values.len();
        is_fresh && context.matches.iter().all(|one| one.source.request != *request)
    });
    let mut found = BTreeMap::new();
    for facts in context.facts.iter().filter(|_| !sent.is_empty()) {
        for column in 0..facts.table.columns.len() {
            let mut copies = HashMap::<_, usize>::new();
            let stored = (0..facts.inserted.len()).filter_map(|row| facts.value(row, column));
            stored.for_each(|value| *copies.entry(comparable(value)).or_default() += 1);
            for ((request, field), values) in &sent {
                let count = |value| copies.get(&comparable(value)).copied().unwrap_or(0);
                let cases = Vec::from_iter(values.iter().map(|value| (named(field, value), count(value))));
                let property =
                    format!("a successful {request} leaves exactly one row in {}", facts.table.label());
                if let Some(sentence) = sentence(&property, &cases, |count| count == 1) {
                    found.entry(request).or_insert(sentence);
                }
            }
        }
    }
    found.into_values().collect()
}
