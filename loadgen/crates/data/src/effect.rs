//! What a request has changed, in terms that do not depend on its IDs and times. No I/O.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    ops::Range,
};

use crate::{
    Cell, Row,
    propose::states::is_time,
    schema::{Column, Table, Type},
};

/// The changes of all tables, and the calls that have arrived at other services. Each fact has a sorted value for each row.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Effect(pub(crate) BTreeMap<Fact, Vec<String>>);

/// One aspect of the rows that have changed in one way.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Fact {
    /// A table, or a call.
    pub(crate) subject: String,
    pub(crate) change: Change,
    pub(crate) aspect: Aspect,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Change {
    Insert,
    Update,
    Delete,
    Call,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Aspect {
    /// How many there are.
    Count,
    /// In how many this column was set.
    Set(String),
    /// What it was set to.
    Value(String),
    /// By how much it has changed.
    By(String),
}

impl Fact {
    /// The number of the rows that it is about.
    pub(crate) fn count(&self) -> Self {
        Self { subject: self.subject.clone(), change: self.change, aspect: Aspect::Count }
    }
}

impl fmt::Display for Fact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let rows = match self.change {
            Change::Insert => format!("new rows of {}", self.subject),
            Change::Update => format!("updated rows of {}", self.subject),
            Change::Delete => format!("deleted rows of {}", self.subject),
            Change::Call => format!("call `{}`", self.subject),
        };
        match &self.aspect {
            Aspect::Count => f.write_str(&rows),
            Aspect::Set(column) => write!(f, "{rows} that set {column}"),
            Aspect::Value(column) => write!(f, "{column} in {rows}"),
            Aspect::By(column) => write!(f, "change of {column} in {rows}"),
        }
    }
}

/// Whether a new row can do without this value.
fn is_blank(value: &str) -> bool {
    matches!(value, "" | "false") || value.parse() == Ok(0.0)
}

impl Effect {
    /// Adds what has happened to a table, given the rows that are gone and those that are new. `ids` come from sequences.
    pub(crate) fn add_rows(&mut self, label: &str, table: &Table, ids: &Range<i64>, rows: &[Vec<Row>; 2]) {
        let mut by_key = BTreeMap::<Row, [Vec<Row>; 2]>::new();
        for (side, row) in
            rows.iter().enumerate().flat_map(|(side, rows)| rows.iter().map(move |row| (side, row)))
        {
            // Whether one time differs from another depends on the clock.
            let timeless =
                Vec::from_iter(row.iter().zip(&table.columns).map(|(cell, column)| match column.kind {
                    Type::Time => {
                        cell.as_ref().filter(|time| !time.starts_with("0000")).map(|_| "a time".to_owned())
                    }
                    Type::Text | Type::Integer | Type::Decimal if cell.as_deref().is_some_and(is_time) => {
                        Some("a time".to_owned())
                    }
                    _ => cell.clone(),
                }));
            let key = match table.key() {
                [] => timeless.clone(),
                key => key.iter().map(|column| row[*column].clone()).collect(),
            };
            by_key.entry(key).or_default()[side].push(timeless);
        }
        for [old, new] in by_key.values() {
            for (old, new) in (0..old.len().max(new.len())).map(|index| (old.get(index), new.get(index))) {
                let change = match (old, new) {
                    _ if old == new => continue,
                    (None, _) => Change::Insert,
                    (_, None) => Change::Delete,
                    _ => Change::Update,
                };
                self.add(label, change, Aspect::Count, String::new());
                for (index, (column, new)) in table.columns.iter().zip(new.into_iter().flatten()).enumerate()
                {
                    if let Some((aspect, value)) = value(column, ids, old.map(|old| &old[index]), new) {
                        self.add(label, change, Aspect::Set(column.name.clone()), String::new());
                        // Of a document, only a change is known.
                        if column.kind != Type::Other {
                            self.add(label, change, aspect, value);
                        }
                    }
                }
            }
        }
        self.0.values_mut().for_each(|values| values.sort());
    }

    /// Adds that a call has arrived. A correct application may repeat it, so it counts once.
    pub fn add_call(&mut self, name: &str) {
        let fact = Fact { subject: name.to_owned(), change: Change::Call, aspect: Aspect::Count };
        self.0.insert(fact, vec![String::new()]);
    }

    fn add(&mut self, subject: &str, change: Change, aspect: Aspect, value: String) {
        self.0.entry(Fact { subject: subject.to_owned(), change, aspect }).or_default().push(value);
    }

    /// Whether nothing has changed.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The tables that have changed.
    pub fn tables(&self) -> BTreeSet<String> {
        self.0.keys().filter(|fact| fact.change != Change::Call).map(|fact| fact.subject.clone()).collect()
    }

    /// Leaves out these tables.
    pub fn without(mut self, tables: &BTreeSet<String>) -> Self {
        self.0.retain(|fact, _| !tables.contains(&fact.subject));
        self
    }

    /// Whether it has changed the rows and columns that the other effect has, to whatever values.
    pub fn covers(&self, other: &Self) -> bool {
        other.0.keys().all(|fact| self.0.contains_key(fact))
    }
}

/// What has become of a column, if it was set. A new row has no `old` value.
fn value(column: &Column, ids: &Range<i64>, old: Option<&Cell>, new: &Cell) -> Option<(Aspect, String)> {
    let (name, text) = (column.name.clone(), new.as_deref());
    let Some(old) = old else {
        // A row with the ID 0 may exist.
        let is_set = |text: &&str| column.references.is_some() || !is_blank(text);
        return text.filter(is_set).map(|text| (Aspect::Value(name), text.to_owned()));
    };
    // A rollback leaves a gap in a sequence, so the distance between two IDs says nothing.
    let is_id = column.references.is_some()
        || text.and_then(|text| text.parse().ok()).is_some_and(|id| ids.contains(&id));
    let number = |cell: &Cell| {
        cell.as_ref()?
            .parse::<f64>()
            .ok()
            .filter(|_| matches!(column.kind, Type::Integer | Type::Decimal) && !is_id)
    };
    (old != new).then(|| match number(old).zip(number(new)) {
        Some((old, new)) => (Aspect::By(name), (((new - old) * 1e6).round() / 1e6).to_string()),
        None => (Aspect::Value(name), text.unwrap_or("NULL").to_owned()),
    })
}
