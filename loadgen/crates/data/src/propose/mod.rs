//! Proposes rules from what a load has written. No I/O.
//!
//! A rule is proposed if it held, if chance would hardly explain that, and if neither the schema nor another rule implies it.

mod acknowledged;
mod complete;
mod counted;
mod links;
pub(crate) mod names;
mod nearly;
mod settles;
pub(crate) mod states;
mod unique;

use std::ops::Range;

use loadgen_cluster::requests::Write;
use loadgen_scenario::rules::{DataRule, Database, RequestField, RuleKind};

use self::{acknowledged::Match, links::Link, states::Facts};
use crate::{capture::Changes, schema::Table, sql::Sql};

/// How many rows a rule needs.
pub(crate) const MIN_ROWS: usize = 10;
/// The maximum length of a rule's name, characters.
const MAX_NAME: usize = 80;

/// What a load has done to a database.
pub(crate) struct Written<'a> {
    pub(crate) database: &'a Database,
    pub(crate) tables: &'a [(Table, Changes)],
    /// The IDs among which each sequence has a range of its own.
    pub(crate) ids: Range<i64>,
    pub(crate) writes: &'a [Write],
}

/// What the kinds of rules build on.
struct Context<'a> {
    written: &'a Written<'a>,
    sql: Sql,
    /// For each table.
    facts: Vec<Facts<'a>>,
    links: Vec<Link>,
    matches: Vec<Match>,
}

/// The rules by their kinds, and sentences about what has nearly always held.
pub(crate) fn propose(written: &Written) -> (Vec<DataRule>, Vec<String>) {
    let (sql, unchanged) = (Sql(written.database.engine), Changes::default());
    let facts = Vec::from_iter(written.tables.iter().map(|(table, changes)| {
        Facts::new(sql, table, if names::is_transient(&table.name) { &unchanged } else { changes })
    }));
    let links = links::find(&facts, &written.ids);
    let matches = acknowledged::find(&facts, &links, written);
    let context = Context { written, sql, facts, links, matches };
    let kinds = [acknowledged::rules, unique::rules, settles::rules, complete::rules, counted::rules];
    let rules = Vec::from_iter(kinds.into_iter().flat_map(|rules| rules(&context)));
    let nearly = nearly::sentences(&context, &rules);
    (rules, nearly)
}

/// A rule before it has its name.
struct Draft<'a> {
    kind: RuleKind,
    /// The parts of its name.
    name: &'a [&'a str],
    description: String,
    /// The rows that its query leaves out.
    exempt: Vec<String>,
    /// The indexes of the tables that it reads.
    tables: &'a [usize],
    query: String,
    source: Option<RequestField>,
    support: usize,
}

impl Context<'_> {
    fn rule(
        &self,
        Draft { kind, name, description, exempt, tables, query, source, support }: Draft,
    ) -> DataRule {
        let words = name
            .iter()
            .flat_map(|part| part.split(|c: char| !c.is_alphanumeric() && c != '_'))
            .filter(|word| !word.is_empty());
        let mut tables = Vec::from_iter(tables.iter().map(|table| self.facts[*table].table.label()));
        tables.dedup();
        DataRule {
            name: Vec::from_iter(words).join("-").chars().take(MAX_NAME).collect(),
            description: match exempt.is_empty() {
                true => description,
                false => format!("{description}, apart from {}", exempt.join(" and ")),
            },
            kind,
            database: self.written.database.label.clone(),
            tables,
            query,
            source,
            status: Vec::new(),
            redirects: false,
            support: Some(support as u32),
            accept: None,
        }
    }

    /// The request that has written most of these inserted rows of a table, if it has written nearly all.
    fn origin(&self, table: usize, rows: &[usize]) -> Option<&Match> {
        let shared = |one: &Match| rows.iter().filter(|row| one.rows.contains(row)).count();
        let own = self.matches.iter().filter(|one| one.table == table && 10 * shared(one) >= 9 * rows.len());
        own.min_by_key(|one| (std::cmp::Reverse(shared(one)), Write::is_received(&one.source.field)))
    }

    /// What a query selects to identify these rows of a table, and the field of a request that comes first in it.
    fn identify(&self, table: usize, alias: &str, rows: &[usize]) -> (String, Option<RequestField>) {
        let (facts, origin) = (&self.facts[table], self.origin(table, rows));
        let linked = self.links.iter().filter(|link| link.child == table).map(|link| link.column);
        let key = if facts.table.key().is_empty() { linked.collect() } else { facts.table.key().to_vec() };
        let mut columns = Vec::from_iter(origin.map(|one| one.column));
        columns.extend(Vec::from_iter(key.into_iter().filter(|column| !columns.contains(column))));
        if columns.is_empty() {
            columns.extend(
                facts
                    .table
                    .columns
                    .iter()
                    .position(|column| column.kind != crate::schema::Type::Other)
                    .or(Some(0)),
            );
        }
        let named = |&column: &usize| match facts.readable(alias, column) {
            plain if plain == facts.column(alias, column) => plain,
            expression => format!("{expression} AS {}", self.sql.name(facts.name(column))),
        };
        let selected = Vec::from_iter(columns.iter().map(named)).join(", ");
        (selected, origin.map(|one| one.source.clone()))
    }
}
