//! The new rows of a table, and the states and kinds that they were seen in.
//!
//! A correct application compensates, so a rule only covers rows in states that were seen without faults.

use std::collections::{BTreeSet, HashSet};

use super::{
    MIN_ROWS,
    names::{ends_with, has_stem, has_word, words},
};
use crate::{
    Cell, Row,
    capture::Changes,
    catalog::MAX_ID,
    schema::{Table, Type},
    sql::Sql,
};

/// The words in the names of columns with states.
const STATES: &str = "state status stage phase";
/// The same for kinds of rows.
const KINDS: &str = "type kind action event operation";
/// The words before `key` in the name of a column that says which attribute its row has.
const ATTRIBUTES: &str = "meta setting option attribute property";
/// How the names of columns, and of states, begin that tell of a failure or of its compensation.
const SETBACKS: &str = "abort archiv cancel dead delet disabl discard err expir fail invalid refund reject remov revers revert revok rolled trash void";
/// The same for flags that are then unset.
const SUCCESSES: &str = "activ enabl ok succe valid";
/// A column with more values has no states.
const MAX_STATES: usize = 40;
/// Of a table with more flags, only those count that change, or whose names tell.
const MAX_FLAGS: usize = 3;

/// A column that says which state or kind a row has.
#[derive(Debug, Clone)]
pub(super) struct State {
    pub(super) column: usize,
    /// Whether it only matters if it is set, as with `deleted_at`. Its values are then `None` and the empty text.
    is_presence: bool,
    /// Its values at rest.
    pub(super) resting: BTreeSet<Cell>,
    /// Those that rows only pass through.
    pub(super) passing: BTreeSet<Cell>,
}

/// Some of the inserted rows of a table.
#[derive(Debug, Clone)]
pub(super) struct Subset {
    /// The index of a state, and the values of it that select the rows; `None` for all.
    pub(super) kind: Option<(usize, BTreeSet<Cell>)>,
    /// Their indexes.
    pub(super) rows: Vec<usize>,
}

impl Subset {
    /// The index of the state that selects its rows.
    pub(super) fn state(&self) -> Option<usize> {
        self.kind.as_ref().map(|(state, _)| *state)
    }
}

/// What is known of a table.
pub(super) struct Facts<'a> {
    sql: Sql,
    pub(super) table: &'a Table,
    pub(super) changes: &'a Changes,
    /// The added rows that are not updates.
    pub(super) inserted: Vec<&'a Row>,
    pub(super) states: Vec<State>,
}

impl State {
    pub(super) fn of(&self, row: &Row) -> Cell {
        row[self.column].as_ref().map(|value| if self.is_presence { String::new() } else { value.clone() })
    }

    /// Whether it tells kinds of rows apart that rest.
    pub(super) fn varies(&self) -> bool {
        self.resting.len() > 1
    }

    fn find(table: &Table, changes: &Changes, column: usize) -> Option<Self> {
        let about = &table.columns[column];
        let name = &*about.name;
        let seen = || changes.added.iter().chain(&changes.passing).map(|row| &row[column]);
        let is_setback = has_stem(name, SETBACKS);
        let is_set_later = changes.added.iter().all(|row| row[column].is_some()) && !changes.added.is_empty();
        let is_set_at_times = about.kind == Type::Time && seen().any(Option::is_some);
        if about.kind == Type::Other || is_region(table, name) || table.enforces(&[column]) && !is_set_later {
            return None;
        }
        let has_states = about.kind == Type::Enum || ends_with(name, STATES);
        let is_presence =
            !has_states && seen().any(Option::is_none) && (is_setback || is_set_later || is_set_at_times);
        let mut state = Self { column, is_presence, resting: BTreeSet::new(), passing: BTreeSet::new() };
        state.resting = changes.added.iter().map(|row| state.of(row)).collect();
        state.passing = changes.passing.iter().map(|row| state.of(row)).collect();
        let is_flag = about.kind == Type::Boolean
            || (about.kind == Type::Integer && words(name).first().is_some_and(|first| first == "is"));
        // A row that has failed may rightly keep such a default.
        let is_final =
            |default: &String| has_stem(default, SETBACKS) || (is_flag && has_stem(name, SUCCESSES));
        state.passing.extend(
            about
                .default
                .clone()
                .filter(|default| (has_states || is_flag) && !is_presence && !is_final(default))
                .map(Some),
        );
        state.passing.retain(|value| !state.resting.contains(value));

        let count = state.resting.len() + state.passing.len();
        let flags = table.columns.iter().filter(|one| one.kind == Type::Boolean).count();
        let is_attribute =
            matches!(&words(name)[..], [.., before, last] if last == "key" && has_word(before, ATTRIBUTES));
        let is_named = match about.kind {
            _ if is_flag => {
                count > 1 || is_setback || has_stem(name, SUCCESSES) || (1..=MAX_FLAGS).contains(&flags)
            }
            Type::Enum | Type::Text | Type::Integer => {
                has_states
                    || is_attribute
                    || ends_with(name, KINDS)
                    || (is_setback
                        && state.resting.iter().flatten().all(|value| matches!(&**value, "" | "0")))
            }
            _ => false,
        };
        let repeats = state.resting.len() <= 2.max(changes.added.len() / 2) && count <= MAX_STATES;
        let has_names = state.resting.iter().chain(&state.passing).flatten().all(|value| is_name(value));
        (is_presence || (is_named && repeats && has_names)).then_some(state)
    }
}

/// Whether a column is part of an address, as `billing_state` beside `billing_city`.
///
/// A bare `state` of an order may tell that it was cancelled, so only that of a table of addresses counts.
fn is_region(table: &Table, name: &str) -> bool {
    let prefix_of = |name: &str, list: &str| {
        let mut words = words(name);
        words.pop().is_some_and(|last| has_word(&last, list)).then_some(words)
    };
    prefix_of(name, "state").is_some_and(|prefix| {
        (!prefix.is_empty() || has_stem(&table.name, "address"))
            && table
                .columns
                .iter()
                .any(|one| prefix_of(&one.name, "city zip postcode").as_ref() == Some(&prefix))
    })
}

/// Whether a value looks like the name of a state. Only those reach a rule.
fn is_name(value: &str) -> bool {
    match value.parse::<i64>() {
        Ok(number) => number.abs() < 1000,
        Err(_) => {
            value.chars().count() <= 50
                && value.chars().filter(char::is_ascii_digit).count() <= 2
                && value.matches(' ').count() <= 2
                && value.chars().all(|c| c.is_alphanumeric() || " _-.:/\\".contains(c))
        }
    }
}

/// Whether a value is a date, or a number as large as a Unix time.
pub(crate) fn is_time(value: &str) -> bool {
    match value.as_bytes() {
        [year @ .., b'-', _, _, b'-', _, _] if year.len() == 4 => true,
        [_, _, _, _, b'-', _, _, b'-', _, _, b' ' | b'T', ..] => true,
        _ => value.parse::<f64>().is_ok_and(|number| number.abs() >= MAX_ID as f64),
    }
}

impl<'a> Facts<'a> {
    pub(super) fn new(sql: Sql, table: &'a Table, changes: &'a Changes) -> Self {
        let key = |row: &'a Row| Vec::from_iter(table.key().iter().map(|column| &row[*column]));
        let old = HashSet::<_>::from_iter(changes.removed.iter().map(key));
        let inserted =
            changes.added.iter().filter(|row| table.key().is_empty() || !old.contains(&key(row))).collect();
        let is_written = !changes.added.is_empty() || !changes.passing.is_empty();
        let states = (0..table.columns.len())
            .filter(|_| is_written)
            .filter_map(|column| State::find(table, changes, column));
        Self { sql, table, changes, inserted, states: states.collect() }
    }

    pub(super) fn name(&self, column: usize) -> &'a str {
        &self.table.columns[column].name
    }

    /// A column in a query that calls the table `alias`.
    pub(super) fn column(&self, alias: &str, column: usize) -> String {
        self.sql.column(alias, &self.table.columns[column])
    }

    /// The same for a result that is shown, or compared with requests.
    pub(super) fn readable(&self, alias: &str, column: usize) -> String {
        self.sql.readable(alias, &self.table.columns[column])
    }

    /// The table in a query.
    pub(super) fn aliased(&self, alias: &str) -> String {
        format!("{} {alias}", self.sql.table(self.table))
    }

    pub(super) fn value(&self, row: usize, column: usize) -> Option<&'a str> {
        self.inserted[row][column].as_deref()
    }

    pub(super) fn all(&self) -> Subset {
        Subset { kind: None, rows: (0..self.inserted.len()).collect() }
    }

    /// The rows that have one of these values of a state.
    pub(super) fn with(&self, state: usize, values: BTreeSet<Cell>) -> Subset {
        let rows = (0..self.inserted.len())
            .filter(|row| values.contains(&self.states[state].of(self.inserted[*row])))
            .collect();
        Subset { kind: Some((state, values)), rows }
    }

    /// The rows of each value of a state, where there are enough.
    pub(super) fn kinds(&self, state: usize) -> impl Iterator<Item = Subset> {
        let each =
            self.states[state].resting.iter().map(move |value| self.with(state, [value.clone()].into()));
        each.filter(|subset| (MIN_ROWS..self.inserted.len()).contains(&subset.rows.len()))
    }

    /// The largest set of enough rows in which each kind has a property: all rows, or those with some values of one state.
    pub(super) fn largest(&self, holds: impl Fn(&Subset) -> bool) -> Option<Subset> {
        let all = self.all();
        if all.rows.len() < MIN_ROWS || holds(&all) {
            return (all.rows.len() >= MIN_ROWS).then_some(all);
        }
        let merged = (0..self.states.len()).map(|state| {
            self.with(
                state,
                self.kinds(state)
                    .filter(&holds)
                    .flat_map(|subset| subset.kind)
                    .flat_map(|(_, values)| values)
                    .collect(),
            )
        });
        merged
            .filter(|subset| !subset.rows.is_empty())
            .min_by_key(|subset| std::cmp::Reverse(subset.rows.len()))
    }

    /// The condition that a state has one of these values.
    pub(super) fn is_in(&self, alias: &str, state: &State, values: &BTreeSet<Cell>) -> Option<String> {
        let column = self.column(alias, state.column);
        match (state.is_presence, &Vec::from_iter(values)[..]) {
            (_, []) | (true, [_, _]) => None,
            (true, [Some(_)]) => Some(format!("{column} IS NOT NULL")),
            _ => Some(self.sql.among(&column, values)),
        }
    }

    /// The condition that selects a subset.
    pub(super) fn selects(&self, alias: &str, subset: &Subset) -> Option<String> {
        subset.kind.as_ref().and_then(|(state, values)| self.is_in(alias, &self.states[*state], values))
    }

    /// The conditions for the rows of a subset that rest in a state that was seen.
    pub(super) fn scope(&self, alias: &str, subset: &Subset) -> Vec<String> {
        let conditions = self.states.iter().enumerate().filter_map(|(index, state)| match &subset.kind {
            Some((own, values)) if *own == index => self.is_in(alias, state, values),
            _ => self.is_in(alias, state, &state.resting),
        });
        conditions.collect()
    }

    /// The conditions for rows in any state that was seen.
    pub(super) fn seen(&self, alias: &str) -> Vec<String> {
        self.states
            .iter()
            .filter_map(|state| self.is_in(alias, state, &(&state.resting | &state.passing)))
            .collect()
    }

    /// The rows that a query leaves out for their states, in words. A sentence may already have `named` one state.
    pub(super) fn exempt(&self, named: Option<usize>) -> Option<String> {
        let others = self.states.iter().enumerate().filter(|(index, _)| Some(*index) != named);
        let limited = others.filter(|(_, state)| self.is_in("t", state, &state.resting).is_some());
        let names = Vec::from_iter(limited.map(|(_, state)| self.name(state.column))).join(" or ");
        (!names.is_empty()).then(|| format!("rows of {} whose {names} was not learned", self.table.label()))
    }

    /// `status is new or open`.
    pub(super) fn phrase(&self, state: &State, values: &BTreeSet<Cell>) -> String {
        let words = values.iter().map(|value| match value.as_deref() {
            None => "unset",
            Some(_) if state.is_presence => "set",
            Some("") => "empty",
            Some(value) => value,
        });
        format!("{} is {}", self.name(state.column), Vec::from_iter(words).join(" or "))
    }

    /// `orders whose status is paid`.
    pub(super) fn describe(&self, subset: &Subset) -> String {
        let kind = subset
            .kind
            .as_ref()
            .map(|(state, values)| format!(" whose {}", self.phrase(&self.states[*state], values)));
        self.table.label() + &kind.unwrap_or_default()
    }
}
