//! A table for people, and its form in a terminal, in Markdown and in HTML. Each of them shows a cell's text as text.

use evaluation_analysis::verdict::Verdict;
use loadgen_record::quantity::thousands;
use maud::{Html, html};

use crate::{
    cells::{self, plain, row},
    figure,
    page::mark,
};

/// A table with a header.
#[derive(Debug, Default)]
pub struct Table {
    columns: Vec<(String, Column)>,
    pub(crate) rows: Vec<Vec<Cell>>,
    /// How many rows are left out.
    pub(crate) more: usize,
}

/// What a column holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Column {
    /// A few words, which stay on one line.
    Short,
    /// Text that may be wrapped.
    Text,
    /// Figures, aligned to the right.
    Number,
}

/// The text of a cell, and how a page decorates it.
#[derive(Debug, Clone)]
pub struct Cell {
    pub(crate) text: String,
    style: Style,
}

#[derive(Debug, Clone)]
enum Style {
    Plain,
    Link(String),
    Mark(Verdict),
    Trace(usize),
    Interval(String),
}

impl<T: Into<String>> From<T> for Cell {
    fn from(text: T) -> Self {
        Self { text: text.into(), style: Style::Plain }
    }
}

impl Cell {
    /// With a link, if there is one.
    pub fn link(text: impl Into<String>, href: Option<String>) -> Self {
        Self { text: text.into(), style: href.map_or(Style::Plain, Style::Link) }
    }

    /// With the symbol and the colour of a verdict.
    pub fn mark(text: impl Into<String>, verdict: Verdict) -> Self {
        Self { text: text.into(), style: Style::Mark(verdict) }
    }

    /// With the colour that plots give to the run or combination at this place, if they show it.
    pub fn trace(text: impl Into<String>, place: usize) -> Self {
        Self { text: text.into(), style: Style::Trace(place) }
    }

    /// A figure with its interval, for which a terminal has no room.
    pub fn interval(text: impl Into<String>, interval: Option<String>) -> Self {
        Self { text: text.into(), style: interval.map_or(Style::Plain, Style::Interval) }
    }

    fn markdown(&self) -> String {
        match &self.style {
            Style::Interval(interval) => plain(&format!("{} ({interval})", self.text)),
            _ => plain(&self.text),
        }
    }

    fn html(&self) -> Html {
        let text = &self.text;
        match &self.style {
            Style::Link(href) => html! { a href=(href) { (text) } },
            Style::Mark(verdict) => mark(verdict.name(), text),
            Style::Trace(place) if *place < figure::MAX_TRACES => {
                html! { span.swatch style={ "background: " (figure::trace_colour(*place)) } {} b { (text) } }
            }
            Style::Interval(interval) => html! { (text) br; span.quiet { (interval) } },
            Style::Plain | Style::Trace(_) => html! { (text) },
        }
    }
}

impl Table {
    /// Adds columns with these names.
    #[must_use]
    pub fn columns(mut self, column: Column, names: impl IntoIterator<Item: ToString>) -> Self {
        self.columns.extend(names.into_iter().map(|name| (name.to_string(), column)));
        self
    }

    /// Adds rows, each with a cell for every column.
    #[must_use]
    pub fn rows(mut self, rows: impl IntoIterator<Item: IntoIterator<Item: Into<Cell>>>) -> Self {
        self.rows.extend(rows.into_iter().map(|cells| cells.into_iter().map(Into::into).collect()));
        self
    }

    /// The first rows of a list, at most so many.
    pub(crate) fn of<T>(columns: &[&str], all: &[T], most: usize, row: impl Fn(&T) -> Vec<String>) -> Self {
        let mut rows = Vec::from_iter(all.iter().take(most).map(row));
        // The last column is often for remarks, of which there may be none.
        let width =
            columns.len() - usize::from(rows.iter().all(|cells| cells.last().is_some_and(String::is_empty)));
        rows.iter_mut().for_each(|cells| cells.truncate(width));
        let (short, last) = columns[..width].split_at(width - 1);
        let table = Self { more: all.len().saturating_sub(most), ..Self::default() };
        table.columns(Column::Short, short).columns(Column::Text, last).rows(rows)
    }

    /// For a terminal, without the last line break.
    pub fn text(&self) -> String {
        let head = Vec::from_iter(self.columns.iter().map(|(name, _)| name.clone()));
        let rows = self.rows.iter().map(|cells| cells.iter().map(|cell| cell.text.clone()).collect());
        cells::table(&Vec::from_iter([head].into_iter().chain(rows)))
    }

    pub(crate) fn markdown(&self) -> String {
        let mut out = String::new();
        let names = Vec::from_iter(self.columns.iter().map(|(name, _)| plain(name)));
        row(&mut out, &names);
        let rule = |(_, column): &(_, Column)| if *column == Column::Number { "---:" } else { "---" };
        row(&mut out, &Vec::from_iter(self.columns.iter().map(rule).map(str::to_owned)));
        for cells in &self.rows {
            row(&mut out, &Vec::from_iter(cells.iter().map(Cell::markdown)));
        }
        out
    }

    /// For a page. Screen readers announce the `label`.
    pub fn html(&self, label: &str) -> Html {
        let class = |column: &Column| match column {
            Column::Short => "short",
            Column::Text => "text",
            Column::Number => "n",
        };
        html! {
            div.wide tabindex="0" role="group" aria-label=(label) { table {
                thead { tr { @for (name, column) in &self.columns {
                    @if name.is_empty() { td {} }
                    @else if *column == Column::Number { th.n scope="col" { (name) } }
                    @else { th scope="col" { (name) } }
                } } }
                tbody { @for cells in &self.rows { tr {
                    @for (cell, (_, column)) in cells.iter().zip(&self.columns) {
                        td class=(class(column)) { (cell.html()) }
                    }
                } } }
            } }
        }
    }
}

/// A table in HTML, unless it is empty. All its rows are in `file`.
pub(crate) fn list(table: &Table, label: &str, file: &str) -> Html {
    html! {
        @if !table.rows.is_empty() {
            (table.html(label))
            @if table.more > 0 { p.quiet { (thousands(table.more as u64)) " more are in " code { (file) } "." } }
        }
    }
}
