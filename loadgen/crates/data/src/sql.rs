//! Writes SQL in the dialect of an engine. Every name and value is quoted here. No I/O.

use std::borrow::Cow;

use loadgen_scenario::rules::Engine;

use crate::{
    Cell,
    schema::{Column, Table, Type},
};

/// The dialect of an engine.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Sql(pub(crate) Engine);

impl Sql {
    pub(crate) fn name(self, name: &str) -> String {
        let quote = if self.0 == Engine::Mysql { "`" } else { "\"" };
        format!("{quote}{}{quote}", name.replace(quote, &quote.repeat(2)))
    }

    /// The sessions of the clients see to it that backslashes mean what this assumes.
    pub(crate) fn value(self, value: &str) -> String {
        let value = value.replace('\'', "''");
        format!("'{}'", if self.0 == Engine::Mysql { value.replace('\\', "\\\\") } else { value })
    }

    pub(crate) fn table(self, table: &Table) -> String {
        let schema = table.schema.iter().map(|schema| self.name(schema) + ".");
        schema.chain([self.name(&table.name)]).collect()
    }

    /// A column of the table that a query calls `alias`.
    pub(crate) fn column(self, alias: &str, column: &Column) -> String {
        let name = format!("{alias}.{}", self.name(&column.name));
        // MySQL prints and compares a bit as a byte.
        if column.type_name == Column::BIT { format!("({name} + 0)") } else { name }
    }

    /// The same, with the beginning of bytes in hexadecimal.
    pub(crate) fn readable(self, alias: &str, column: &Column) -> String {
        let name = self.column(alias, column);
        match (column.kind, self.0) {
            (Type::Binary, Engine::Postgres) => format!("encode(substr({name}, 1, 32), 'hex')"),
            (Type::Binary, _) => format!("nullif(hex(substr({name}, 1, 32)), '')"),
            _ => name,
        }
    }

    pub(crate) fn text(self, expression: &str) -> String {
        format!("CAST({expression} AS {})", if self.0 == Engine::Mysql { "CHAR" } else { "text" })
    }

    /// The condition that an expression has one of these values, of which there is at least one.
    pub(crate) fn among<'a>(self, expression: &str, values: impl IntoIterator<Item = &'a Cell>) -> String {
        let (known, nulls): (Vec<_>, Vec<_>) = values.into_iter().partition(|value| value.is_some());
        let listed = match &Vec::from_iter(known.into_iter().flatten().map(|value| self.value(value)))[..] {
            [] => return format!("{expression} IS NULL"),
            [only] => format!("{expression} = {only}"),
            all => format!("{expression} IN ({})", all.join(", ")),
        };
        if nulls.is_empty() { listed } else { format!("({listed} OR {expression} IS NULL)") }
    }

    /// The condition that no row of a query, whose only column is `parent`, has this value. Each engine plans the other form badly.
    pub(crate) fn absent(self, value: &str, query: &str) -> String {
        match self.0 {
            Engine::Postgres => format!("NOT EXISTS (SELECT 1 FROM ({query}) x WHERE x.parent = {value})"),
            Engine::Mysql | Engine::Sqlite => format!("{value} NOT IN ({query})"),
        }
    }
}

/// A `WHERE` with all of these conditions, each on a line of its own.
pub(crate) fn where_all(conditions: &[String]) -> String {
    if conditions.is_empty() { String::new() } else { format!("\nWHERE {}", conditions.join("\n  AND ")) }
}

/// A user's query as a table named `q`.
pub(crate) fn subquery(query: &str) -> String {
    // It may end with a comment.
    format!("(\n{}\n) q", query.trim_end().trim_end_matches(';'))
}

/// Whether a value is a UUID, with or without its dashes.
pub(crate) fn is_uuid(value: &str) -> bool {
    let mut digits = value.bytes().filter(|byte| *byte != b'-');
    matches!(value.len(), 32 | 36)
        && digits.clone().count() == 32
        && digits.all(|byte| byte.is_ascii_hexdigit())
}

/// The form in which values are compared. A UUID may be stored without dashes, in upper case or as bytes.
pub(crate) fn comparable(value: &str) -> Cow<'_, str> {
    if is_uuid(value) { value.replace('-', "").to_ascii_lowercase().into() } else { value.into() }
}
