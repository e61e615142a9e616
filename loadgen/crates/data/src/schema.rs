//! A table, with its columns and constraints.

use crate::Cell;

/// What the values of a column are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Type {
    Integer,
    Decimal,
    Boolean,
    Enum,
    Text,
    Binary,
    Time,
    /// They are not read.
    Other,
}

#[derive(Debug, Clone)]
pub(crate) struct Column {
    pub(crate) name: String,
    pub(crate) kind: Type,
    /// What the engine calls its type.
    pub(crate) type_name: String,
    /// Whether a sequence fills it.
    pub(crate) is_serial: bool,
    /// Its default, if that is a constant.
    pub(crate) default: Cell,
    /// The indexes of the table and of the column to which a foreign key ties it.
    pub(crate) references: Option<(usize, usize)>,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Table {
    /// `None` if the engine has none.
    pub(crate) schema: Option<String>,
    pub(crate) name: String,
    pub(crate) columns: Vec<Column>,
    /// The columns of each unique index. The first is the primary key, or stands for it.
    pub(crate) unique: Vec<Vec<usize>>,
}

impl Column {
    /// The name of the type `bit(1)` of MySQL.
    pub(crate) const BIT: &str = "boolean bit";
}

impl Type {
    pub(crate) fn named(name: &str) -> Self {
        let name = name.to_lowercase();
        let has = |parts: &str| parts.split(' ').any(|part| name.contains(part));
        match () {
            () if name.starts_with('_') || has("point interval range vector json") => Self::Other,
            () if has("bool") => Self::Boolean,
            () if has("int") => Self::Integer,
            () if has("numeric decimal float double real") => Self::Decimal,
            () if has("enum") => Self::Enum,
            () if has("date time") => Self::Time,
            () if has("char text clob uuid string varbinary") || name.is_empty() => Self::Text,
            () if has("binary blob bytea") => Self::Binary,
            () => Self::Other,
        }
    }
}

impl Table {
    /// The columns that identify a row; none if nothing does.
    pub(crate) fn key(&self) -> &[usize] {
        self.unique.first().map_or(&[], Vec::as_slice)
    }

    /// Whether an index keeps these columns unique.
    pub(crate) fn enforces(&self, columns: &[usize]) -> bool {
        self.unique.iter().any(|index| index.iter().all(|column| columns.contains(column)))
    }

    /// Its name for people.
    pub(crate) fn label(&self) -> String {
        let schema = self.schema.as_ref().filter(|schema| *schema != "public");
        schema.map_or_else(|| self.name.clone(), |schema| format!("{schema}.{}", self.name))
    }

    pub(crate) fn column(&self, name: &Cell) -> Option<usize> {
        self.columns.iter().position(|column| Some(&column.name) == name.as_ref())
    }
}
