//! Finds the rows that a load has written, by reading a database before, during and after it.
//!
//! Of the rows before the load, only hashes stay in memory. The rows themselves wait in a temporary file.

use std::{
    collections::{HashMap, HashSet},
    fs::File,
    hash::{DefaultHasher, Hash as _, Hasher as _},
    io::{BufRead as _, BufReader, BufWriter, Seek as _, Write as _},
};

use loadgen_cluster::requests::Write;
use loadgen_scenario::rules::Engine;

use crate::{
    DataError, Result, Row,
    client::{Client, Line, cells},
    schema::{Column, Table, Type},
    sql::Sql,
};

/// How many rows of a database are read. Of the largest tables beyond that, only new rows are.
const MAX_READ: usize = 3_000_000;
/// How many of the written rows of a table are kept.
const MAX_KEPT: usize = 20_000;
/// How much memory the kept rows of a database may take in each reading, bytes.
const MAX_BYTES: usize = 48 << 20;
/// How many of the newest rows of each table a sample has.
const SAMPLE: usize = 30;

/// What a load has done to a table. An update removes one row, and adds another.
#[derive(Debug, Clone, Default)]
pub(crate) struct Changes {
    pub(crate) added: Vec<Row>,
    pub(crate) removed: Vec<Row>,
    /// New rows as samples have seen them during the load.
    pub(crate) passing: Vec<Row>,
}

/// The query of a table's rows, or why it has none.
pub(crate) type Selection = Result<String, String>;

/// A database since the start of a load.
pub(crate) struct Capture {
    pub(crate) tables: Vec<Table>,
    /// What selects the rows of each that are read, or why none are.
    queries: Vec<Selection>,
    /// The hash of each row before the load, and whether it is still there.
    before: HashMap<u64, bool>,
    spool: File,
    sampled: HashSet<u64>,
    passing: Kept,
}

/// Rows of each table, in bounded memory.
struct Kept {
    engine: Engine,
    rows: Vec<Vec<Row>>,
    bytes: usize,
}

impl Kept {
    fn new(engine: Engine, tables: usize) -> Self {
        Self { engine, rows: vec![Vec::new(); tables], bytes: 0 }
    }

    fn add(&mut self, tables: &[Table], table: usize, line: &[u8]) {
        if self.rows[table].len() < MAX_KEPT && self.bytes < MAX_BYTES {
            let row = cells(self.engine, line);
            // Each value has a pointer and an allocation.
            self.bytes += line.len() + 40 * row.len();
            self.rows[table].extend((row.len() == tables[table].columns.len()).then_some(row));
        }
    }
}

fn hash(table: usize, line: &[u8]) -> u64 {
    let mut hasher = DefaultHasher::new();
    (table, line).hash(&mut hasher);
    hasher.finish()
}

/// Selects all rows of a table, which the query calls `t`.
pub(crate) fn select(sql: Sql, table: &Table) -> String {
    format!("SELECT {} FROM {} t", values(sql, table, "t", false), sql.table(table))
}

/// The beginning of each value of the row `alias`, as text. With `has_documents`, JSON is enough to see a change.
pub(crate) fn values(sql: Sql, table: &Table, alias: &str, has_documents: bool) -> String {
    let values = table.columns.iter().enumerate().map(|(index, column)| {
        let name = sql.readable(alias, column);
        let value = match column.kind {
            Type::Other if has_documents && column.type_name.to_lowercase().contains("json") => match sql.0 {
                Engine::Sqlite => name,
                Engine::Postgres | Engine::Mysql => format!("md5({})", sql.text(&name)),
            },
            Type::Other => "NULL".to_owned(),
            Type::Text => format!("substr({}, 1, {})", sql.text(&name), Write::MAX_VALUE),
            Type::Boolean => sql.text(&name),
            _ => name,
        };
        format!("{value} AS c{index}")
    });
    Vec::from_iter(values).join(", ")
}

/// The column of a table's key, if that is a single number.
fn serial(sql: Sql, table: &Table) -> Option<String> {
    let [key] = table.key() else { return None };
    (table.columns[*key].kind == Type::Integer).then(|| format!("t.{}", sql.name(&table.columns[*key].name)))
}

/// The column that says when a row was created.
fn created(sql: Sql, table: &Table) -> Option<String> {
    let is_created =
        |column: &&Column| ["creat", "insert"].iter().any(|stem| column.name.to_lowercase().contains(stem));
    table
        .columns
        .iter()
        .filter(|column| column.kind == Type::Time)
        .find(is_created)
        .map(|column| sql.column("t", column))
}

impl Capture {
    /// Reads the rows before the load.
    pub(crate) async fn begin(client: Client<'_>, tables: Vec<Table>) -> Result<Self> {
        let queries = plan(client, &tables, MAX_READ).await?;
        let (spool, passing) = (tempfile::tempfile()?, Kept::new(client.database.engine, tables.len()));
        let (mut before, mut writer, mut written) = (HashMap::new(), BufWriter::new(&spool), Ok(()));
        read(client, &queries, |table, line| {
            before.insert(hash(table, line), false);
            if written.is_ok() {
                written = writer.write_all(&[format!("{table} ").as_bytes(), line, b"\n"].concat());
            }
        })
        .await?;
        written.and_then(|()| writer.flush())?;
        drop(writer);
        Ok(Self { tables, queries, before, spool, sampled: HashSet::new(), passing })
    }

    /// The tables that are not read, each with the reason.
    pub(crate) fn unread(&self) -> impl Iterator<Item = (&Table, &String)> {
        self.tables
            .iter()
            .zip(&self.queries)
            .filter_map(|(table, query)| Some((table, query.as_ref().err()?)))
    }

    /// Reads the newest rows of each table. Returns a hash of them all.
    pub(crate) async fn sample(&mut self, client: Client<'_>) -> Result<u64> {
        let sql = client.sql();
        let queries = Vec::from_iter(self.tables.iter().zip(&self.queries).map(|(table, query)| {
            let order = serial(sql, table)
                .or_else(|| created(sql, table))
                .map(|key| format!(" ORDER BY {key} DESC"))
                .unwrap_or_default();
            query.clone().map(|query| format!("{query}{order} LIMIT {SAMPLE}"))
        }));
        let mut digest = 0_u64;
        read(client, &queries, |table, line| {
            let hash = hash(table, line);
            digest = digest.wrapping_add(hash);
            if !self.before.contains_key(&hash) && self.sampled.insert(hash) {
                self.passing.add(&self.tables, table, line);
            }
        })
        .await?;
        Ok(digest)
    }

    /// Reads the rows after the load, and returns the tables with their changes.
    pub(crate) async fn finish(mut self, client: Client<'_>) -> Result<Vec<(Table, Changes)>> {
        let [mut added, mut removed] = [(); 2].map(|()| Kept::new(client.database.engine, self.tables.len()));
        read(client, &self.queries, |table, line| match self.before.get_mut(&hash(table, line)) {
            Some(is_left) => *is_left = true,
            None => added.add(&self.tables, table, line),
        })
        .await?;
        self.spool.rewind()?;
        for line in BufReader::new(&self.spool).split(b'\n') {
            let line = line?;
            let (table, row) =
                line.split_at(line.iter().position(|byte| *byte == b' ').map_or(0, |space| space + 1));
            if let Ok(table) = String::from_utf8_lossy(table).trim_end().parse()
                && self.before.get(&hash(table, row)) == Some(&false)
            {
                removed.add(&self.tables, table, row);
            }
        }
        let changes = added.rows.into_iter().zip(removed.rows).zip(self.passing.rows);
        Ok(self
            .tables
            .into_iter()
            .zip(changes.map(|((added, removed), passing)| Changes { added, removed, passing }))
            .collect())
    }
}

/// The query of each table. The smallest tables are read whole, up to `most` rows in all.
pub(crate) async fn plan(client: Client<'_>, tables: &[Table], most: usize) -> Result<Vec<Selection>> {
    let sql = client.sql();
    let sizes = tables.iter().map(|table| {
        let name = sql.table(table);
        let last =
            serial(sql, table).map_or("NULL".to_owned(), |key| format!("(SELECT max({key}) FROM {name} t)"));
        // One row shows whether it can be read. MySQL would copy all columns of the rows that are counted.
        let sample = format!("(SELECT count(*) FROM ({} LIMIT 1) sample)", select(sql, table));
        format!(
            "SELECT count(*) AS size, {last} AS last, {sample} AS sampled FROM (SELECT 1 AS one FROM {name} LIMIT {}) bounded",
            most + 1
        )
    });
    let (mut sizes, mut errors) = (Vec::from_iter(sizes), HashMap::new());
    // A table may need a collation or a module that only its application has.
    let sizes = loop {
        match client.rows(&sizes).await {
            Err(DataError::Query { index, reason, .. }) if !errors.contains_key(&index) => {
                errors.insert(index, format!("cannot be read: {reason}"));
                "SELECT 0".clone_into(&mut sizes[index]);
            }
            sizes => break sizes?,
        }
    };
    let cell = |table: usize, column: usize| sizes[table].first()?.get(column)?.as_ref()?.parse::<i64>().ok();
    let mut order = Vec::from_iter(0..tables.len());
    order.sort_by_key(|table| cell(*table, 0));
    let (mut queries, mut left) = (vec![Ok(String::new()); tables.len()], most as i64);
    for table in order {
        left -= cell(table, 0).unwrap_or(0);
        let all = select(sql, &tables[table]);
        queries[table] = match serial(sql, &tables[table]).zip(cell(table, 1)) {
            _ if let Some(error) = errors.remove(&table) => Err(error),
            _ if left >= 0 => Ok(all),
            Some((key, last)) => Ok(format!("{all} WHERE {key} > {last}")),
            None => Err("is too large to be read, and has no serial key".to_owned()),
        };
    }
    Ok(queries)
}

/// Passes on each row with the index of its table.
pub(crate) async fn read(
    client: Client<'_>,
    queries: &[Selection],
    mut each: impl FnMut(usize, &[u8]) + Send,
) -> Result<()> {
    let (tables, queries): (Vec<_>, Vec<_>) =
        queries.iter().enumerate().filter_map(|(table, query)| Some((table, query.clone().ok()?))).unzip();
    client.stream(&queries, |Line { query, bytes, .. }| each(tables[query], bytes)).await
}
