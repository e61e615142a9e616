//! Each successful request has left exactly one row, in which is a value that it has sent or received.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet, HashMap},
};

use loadgen_cluster::requests::Write;
use loadgen_scenario::rules::{DataRule, RequestField, RuleKind};

use super::{
    Context, Draft, MIN_ROWS, Written,
    links::{Link, is_distinctive},
    names::{is_word_for, words},
    states::{Facts, Subset, is_time},
};
use crate::{
    schema::Type,
    sql::{comparable, where_all},
};

/// A field of a request whose value is in exactly one new row for each success.
#[derive(Debug, Clone)]
pub(super) struct Match {
    pub(super) source: RequestField,
    pub(super) table: usize,
    pub(super) column: usize,
    /// The kind of those rows.
    subset: Subset,
    /// Their indexes.
    pub(super) rows: BTreeSet<usize>,
    /// The index of the first success among all writes.
    first: usize,
    status: BTreeSet<u32>,
    redirects: bool,
    /// Whether the match of its parent and the rules between both tables imply it.
    pub(super) is_implied: bool,
}

/// The successes of one request.
struct Request<'a> {
    name: &'a str,
    first: usize,
    writes: Vec<&'a Write>,
}

impl<'a> Request<'a> {
    /// The value of a field in each success, if it tells them all apart.
    fn values(&self, field: &str) -> Option<Vec<&'a str>> {
        let values: Vec<_> = self
            .writes
            .iter()
            .map(|write| write.fields.get(field).map(String::as_str))
            .collect::<Option<_>>()?;
        // Keys repeat in a longer load.
        let has_key =
            |(write, value): (&&Write, &&str)| write.key.is_some_and(|key| value.contains(&key.to_string()));
        let is_fresh = BTreeSet::from_iter(&values).len() == values.len()
            && !self.writes.iter().zip(&values).all(has_key);
        (is_fresh
            && !values
                .iter()
                .all(|value| is_time(value) && value.len() < 16 || value.contains(':') && is_time(value)))
        .then_some(values)
    }

    /// Whether names say that small numbers in a field are those of a column.
    fn names(&self, field: &str, facts: &Facts, column: usize) -> bool {
        let leaf = words(field.rsplit('.').next().unwrap_or_default());
        let constant = self.writes[0]
            .fields
            .iter()
            .filter(|(name, value)| self.writes.iter().all(|write| write.fields.get(*name) == Some(value)));
        let texts = constant.filter(|(name, _)| !Write::is_received(name)).map(|(_, value)| value.as_str());
        let names_table = || {
            texts.chain([self.name, field]).flat_map(words).any(|word| is_word_for(&word, &facts.table.name))
        };
        let may_be_key = leaf.last().is_some_and(|last| {
            matches!(last.as_str(), "id" | "result" | "value")
                || last.parse::<u32>().is_ok()
                || is_word_for(last, &facts.table.name)
        });
        if facts.table.key() == [column] && may_be_key {
            names_table()
        } else {
            leaf == words(facts.name(column)) && leaf != ["id"]
        }
    }
}

/// The best match for each request and table.
pub(super) fn find(facts: &[Facts], links: &[Link], written: &Written) -> Vec<Match> {
    let mut requests = BTreeMap::<&str, Request>::new();
    for (first, write) in written.writes.iter().enumerate().filter(|(_, write)| write.is_ok) {
        requests
            .entry(&write.request)
            .or_insert(Request { name: &write.request, first, writes: Vec::new() })
            .writes
            .push(write);
    }
    // Where each value of the new rows is.
    let mut places = HashMap::<_, BTreeSet<(usize, usize)>>::new();
    for (table, own) in facts.iter().enumerate() {
        for (column, _) in own
            .table
            .columns
            .iter()
            .enumerate()
            .filter(|(_, one)| matches!(one.kind, Type::Integer | Type::Text | Type::Binary))
        {
            (0..own.inserted.len())
                .filter_map(|row| own.value(row, column))
                .for_each(|value| _ = places.entry(comparable(value)).or_default().insert((table, column)));
        }
    }
    let mut all = Vec::new();
    for request in requests.values().filter(|request| request.writes.len() >= MIN_ROWS) {
        for (field, values) in
            request.writes[0].fields.keys().filter_map(|field| Some((field, request.values(field)?)))
        {
            for &(table, column) in places.get(&comparable(values[0])).into_iter().flatten() {
                let own = &facts[table];
                let is_linked = links.iter().any(|link| (link.child, link.column) == (table, column));
                let is_evident = values.iter().all(|value| is_distinctive(value, &written.ids))
                    || request.names(field, own, column);
                let mut subsets =
                    [own.all()].into_iter().chain((0..own.states.len()).flat_map(|state| own.kinds(state)));
                let found =
                    subsets.find_map(|subset| Some((rows_of(own, &subset, column, &values)?, subset)));
                if let Some((rows, subset)) = found.filter(|(rows, subset)| {
                    is_evident || (rows.len() == subset.rows.len() && is_sparse(&values))
                }) {
                    let source = RequestField { request: request.name.to_owned(), field: field.clone() };
                    let status =
                        request.writes.iter().filter_map(|write| write.status).map(u32::from).collect();
                    all.push((
                        is_linked,
                        Match {
                            source,
                            table,
                            column,
                            subset,
                            rows,
                            is_implied: false,
                            first: request.first,
                            status,
                            redirects: request.writes.iter().all(|write| write.is_redirected),
                        },
                    ));
                }
            }
        }
    }
    choose(all, facts, links)
}

/// The row of each value, if each has exactly one.
fn rows_of(facts: &Facts, subset: &Subset, column: usize, values: &[&str]) -> Option<BTreeSet<usize>> {
    let mut rows = HashMap::<_, Vec<_>>::new();
    subset
        .rows
        .iter()
        .for_each(|row| rows.entry(facts.value(*row, column).map(comparable)).or_default().push(*row));
    values
        .iter()
        .map(|value| rows.get(&Some(comparable(value))).filter(|rows| rows.len() == 1).map(|rows| rows[0]))
        .collect()
}

/// Whether numbers have so many gaps that no counter would give the same.
fn is_sparse(values: &[&str]) -> bool {
    let numbers = BTreeSet::from_iter(values.iter().filter_map(|value| value.parse::<i64>().ok()));
    numbers
        .first()
        .zip(numbers.last())
        .is_some_and(|(least, most)| most.abs_diff(*least) >= 3 * values.len() as u64 / 2)
}

/// Later steps of a flow send the same values, so a row belongs to the request that has most, and then to the earliest. A column
/// without an index also shows a second row, and a sent value also finds the rows of a failure.
fn choose(mut all: Vec<(bool, Match)>, facts: &[Facts], links: &[Link]) -> Vec<Match> {
    all.sort_by_key(|(is_linked, one)| {
        let is_enforced = facts[one.table].table.enforces(&[one.column]);
        (*is_linked, Reverse(one.rows.len()), one.first, is_enforced, Write::is_received(&one.source.field))
    });
    let mut chosen = Vec::<Match>::new();
    for (_, one) in all {
        let has_parent = |table: usize| {
            links.iter().any(|link| {
                (link.child, link.parent) == (one.table, table)
                    && link.covers(&Vec::from_iter(one.rows.clone()))
            })
        };
        if chosen.iter().all(|other| other.table != one.table || other.rows.is_disjoint(&one.rows)) {
            let is_implied = chosen
                .iter()
                .any(|other| other.source.request == one.source.request && has_parent(other.table));
            chosen.push(Match { is_implied, ..one });
        }
    }
    chosen
}

pub(super) fn rules(context: &Context) -> Vec<DataRule> {
    let rule = |one: &Match| {
        let (facts, request) = (&context.facts[one.table], &*one.source.request);
        let seen = facts.seen("t").join(" AND ");
        let counts =
            if seen.is_empty() { seen } else { format!(",\n  CASE WHEN {seen} THEN 1 ELSE 0 END AS counts") };
        // A row that has moved on to another state is not lost, so only other kinds that were seen are left out.
        let other_kinds = one.subset.kind.as_ref().and_then(|(state, values)| {
            let state = &facts.states[*state];
            Some(format!(
                "CASE WHEN {} THEN 1 ELSE 0 END = 0",
                facts.is_in("t", state, &(&state.resting - values))?
            ))
        });
        let (value, name) = (facts.readable("t", one.column), context.sql.name("value"));
        let draft = Draft {
            kind: RuleKind::Acknowledged,
            name: &[request, "writes-one", &facts.table.name],
            description: format!(
                "each successful {request} leaves exactly one row in {}",
                facts.describe(&one.subset)
            ),
            exempt: Vec::from_iter(facts.exempt(one.subset.state())),
            tables: &[one.table],
            query: format!(
                "SELECT {value} AS {name}{counts}\nFROM {}{}",
                facts.aliased("t"),
                where_all(other_kinds.as_slice())
            ),
            source: Some(one.source.clone()),
            support: one.rows.len(),
        };
        DataRule {
            status: one.status.iter().copied().collect(),
            redirects: one.redirects,
            ..context.rule(draft)
        }
    };
    context.matches.iter().filter(|one| !one.is_implied).map(rule).collect()
}
