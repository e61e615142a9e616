//! Finds the columns that refer to the rows of another table.

use std::{
    collections::{BTreeSet, HashMap},
    ops::Range,
};

use super::{
    MIN_ROWS,
    names::{refers_to, words},
    states::{Facts, is_time},
};
use crate::{schema::Type, sql::Sql};

/// A column whose values are keys of rows that the load has written.
#[derive(Debug, Clone)]
pub(super) struct Link {
    pub(super) child: usize,
    pub(super) column: usize,
    pub(super) parent: usize,
    pub(super) key: usize,
    /// Whether a foreign key says so.
    pub(super) is_declared: bool,
    /// For each inserted child, the index of its parent among the inserted rows, if that is new as well.
    pub(super) parents: Vec<Option<usize>>,
}

impl Link {
    /// The child's column and the parent's key in a query, such that they can be compared.
    pub(super) fn sides(&self, sql: Sql, facts: &[Facts], [child, parent]: [&str; 2]) -> [String; 2] {
        let sides = [(self.child, child, self.column), (self.parent, parent, self.key)];
        let [one, other] =
            sides.map(|(table, _, column)| facts[table].table.columns[column].type_name == "uuid");
        sides
            .map(|(table, alias, column)| facts[table].column(alias, column))
            .map(|side| if one == other { side } else { sql.text(&side) })
    }

    /// Whether the child's column has only new parents in these rows.
    pub(super) fn covers(&self, rows: &[usize]) -> bool {
        rows.iter().all(|row| self.parents[*row].is_some())
    }
}

/// Whether a value that occurs in two places is no coincidence: it is from a sequence with its own range, or no small number.
pub(super) fn is_distinctive(value: &str, ids: &Range<i64>) -> bool {
    value.parse::<i64>().map_or_else(
        |_| !is_time(value) && value.parse::<f64>().is_err(),
        |number| ids.contains(&number) || number > 1 << 52,
    )
}

/// The columns that identify the rows of a table, and do not themselves refer to another.
fn own_keys(facts: &[Facts], table: usize) -> Vec<usize> {
    let own = facts[table].table;
    let single = own.unique.iter().filter(|index| index.len() == 1).map(|index| index[0]);
    let unindexed = (0..own.columns.len())
        .filter(|column| own.unique.is_empty() && words(facts[table].name(*column)) == ["id"]);
    let refers = |column: &usize| {
        own.columns[*column].references.is_some()
            || (!refers_to(facts[table].name(*column), &own.name)
                && facts.iter().any(|other| refers_to(facts[table].name(*column), &other.table.name)))
    };
    single.chain(unindexed).filter(|column| !refers(column)).collect()
}

pub(super) fn find(facts: &[Facts], ids: &Range<i64>) -> Vec<Link> {
    let mut links = Vec::<Link>::new();
    let mut parents =
        Vec::from_iter((0..facts.len()).filter(|table| !facts[*table].changes.added.is_empty()));
    // A sequence shows whose key it is. Of `users` and `admin_users`, a `user_id` rather means the first.
    parents.sort_by_key(|table| {
        (!facts[*table].table.columns.iter().any(|column| column.is_serial), facts[*table].table.name.len())
    });
    for (parent, key) in parents
        .into_iter()
        .flat_map(|parent| own_keys(facts, parent).into_iter().map(move |key| (parent, key)))
    {
        // It shares the key of another table.
        if links.iter().any(|link| (link.child, link.column) == (parent, key)) {
            continue;
        }
        let of_parent = &facts[parent];
        let mut keys = HashMap::<&str, Option<usize>>::from_iter(
            of_parent.changes.added.iter().filter_map(|row| Some((row[key].as_deref()?, None))),
        );
        keys.extend(
            (0..of_parent.inserted.len()).filter_map(|row| Some((of_parent.value(row, key)?, Some(row)))),
        );
        let kind = of_parent.table.columns[key].kind;
        for (child, own) in
            facts.iter().enumerate().filter(|(child, own)| *child != parent && own.inserted.len() >= MIN_ROWS)
        {
            for (column, about) in own
                .table
                .columns
                .iter()
                .enumerate()
                .filter(|(_, about)| about.kind == kind && kind != Type::Time)
            {
                let found = Vec::from_iter(
                    (0..own.inserted.len())
                        .filter_map(|row| own.value(row, column))
                        .filter(|value| keys.contains_key(value)),
                );
                let is_named = || {
                    let has_same_name = about.name == of_parent.name(key) && words(&about.name).len() > 1;
                    (refers_to(&about.name, &of_parent.table.name) || has_same_name)
                        && !links.iter().any(|other| (other.child, other.column) == (child, column))
                };
                let is_evident = || {
                    found.iter().all(|value| is_distinctive(value, ids))
                        && (kind == Type::Integer || BTreeSet::from_iter(&found).len() >= MIN_ROWS)
                };
                let is_link = found.len() >= MIN_ROWS
                    && about
                        .references
                        .map_or_else(|| is_named() || is_evident(), |target| target == (parent, key));
                if !is_link {
                    continue;
                }
                let parents =
                    Vec::from_iter((0..own.inserted.len()).map(|row| *keys.get(own.value(row, column)?)?));
                let is_repeated = |other: &Link| {
                    (other.child, other.parent) == (child, parent)
                        && other.parents == parents
                        && parents.iter().any(Option::is_some)
                };
                if !about.is_serial && !links.iter().any(is_repeated) {
                    links.push(Link {
                        child,
                        column,
                        parent,
                        key,
                        is_declared: about.references.is_some(),
                        parents,
                    });
                }
            }
        }
    }
    links
}
