//! Reads the databases of a system again and again, to tell what a single request has changed.

use std::{collections::HashMap, ops::Range};

use loadgen_scenario::rules::{Database, Engine};

use crate::{
    Access, Effect, Result,
    capture::{Selection, plan, read, select, values},
    catalog,
    client::{Client, cells},
    discover::discover,
    journal,
    schema::Table,
};

/// How many rows of a database are read each time: where larger tables can have a journal, and elsewhere.
const MAX_ROWS: [usize; 2] = [2_000, 30_000];

/// The databases of a system.
#[derive(Default)]
pub struct Tracker {
    databases: Vec<Tracked>,
    /// What is not seen.
    pub notes: Vec<String>,
}

struct Tracked {
    database: Database,
    tables: Vec<Table>,
    queries: Vec<Selection>,
    /// For each table, whether its query reads a [journal].
    has_journal: Vec<bool>,
    /// The IDs that its sequences were given.
    ids: Range<i64>,
}

/// For each database and table, the number of copies of each row. With a journal, it is the change since that began.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Snapshot(Vec<Vec<HashMap<Vec<u8>, i64>>>);

impl Tracker {
    /// Finds the databases. `is_private` says that the run has created or copied the data of its containers, so that it may
    /// move their sequences and add triggers.
    ///
    /// # Errors
    /// If a database that the scenario names cannot be read.
    pub async fn begin(access: &dyn Access, named: &[Database], is_private: bool) -> Result<Self> {
        let found = discover(access, named).await?;
        let mut tracker = Self { notes: found.notes, ..Self::default() };
        for database in &found.databases {
            let client = Client { access, database };
            match tracker.add(client, is_private && client.is_own_server()).await {
                Err(error) if named.contains(database) => return Err(error),
                result => tracker.notes.extend(result.err().map(|error| error.to_string())),
            }
        }
        Ok(tracker)
    }

    pub(crate) async fn add(&mut self, client: Client<'_>, may_change: bool) -> Result<()> {
        let tables = catalog::read(client).await?;
        if tables.is_empty() {
            return Ok(());
        }
        // Without these ranges, only foreign keys tell IDs from counters.
        let ids = if may_change { catalog::separate_sequences(client).await.unwrap_or(0..0) } else { 0..0 };
        let mut queries = plan(client, &tables, MAX_ROWS[usize::from(!may_change)]).await?;
        let mut has_journal = vec![false; tables.len()];
        for (index, (table, query)) in tables.iter().zip(&mut queries).enumerate() {
            if *query == Ok(select(client.sql(), table)) {
                *query = Ok(format!(
                    "SELECT {} FROM {} t",
                    values(client.sql(), table, "t", true),
                    client.sql().table(table)
                ));
                continue;
            }
            let (statements, journal) = journal::start(client.sql(), table, index);
            if may_change && client.execute(&statements).await.is_ok() {
                (*query, has_journal[index]) = (Ok(journal), true);
            } else {
                let why =
                    query.as_ref().err().map_or("is large, so only its new rows are seen", String::as_str);
                self.notes.push(format!("{} of {} {why}", table.label(), client.database.label));
            }
        }
        self.databases.push(Tracked { database: client.database.clone(), tables, queries, has_journal, ids });
        Ok(())
    }

    /// Whether no database has a table.
    pub fn is_empty(&self) -> bool {
        self.databases.is_empty()
    }

    /// Whether a program can work on the data without any call.
    pub fn has_embedded_database(&self) -> bool {
        self.databases.iter().any(|one| one.database.engine == Engine::Sqlite)
    }

    /// Reads the rows.
    ///
    /// # Errors
    /// If a database cannot be read.
    pub async fn read(&self, access: &dyn Access) -> Result<Snapshot> {
        let each = self.databases.iter().map(async |Tracked { database, queries, has_journal, .. }| {
            let mut tables = vec![HashMap::new(); queries.len()];
            read(Client { access, database }, queries, |table, line| {
                let signed =
                    || line.strip_suffix(b"\t-1").zip(Some(-1)).or(line.strip_suffix(b"\t1").zip(Some(1)));
                let (row, copies) = has_journal[table].then(signed).flatten().unwrap_or((line, 1));
                *tables[table].entry(row.to_vec()).or_default() += copies;
            })
            .await?;
            Ok(tables)
        });
        futures_util::future::try_join_all(each).await.map(Snapshot)
    }

    /// What has changed between two readings.
    pub fn effect(&self, before: &Snapshot, after: &Snapshot) -> Effect {
        let mut effect = Effect::default();
        for (Tracked { database, tables, ids, .. }, (before, after)) in
            self.databases.iter().zip(before.0.iter().zip(&after.0))
        {
            for (table, (before, after)) in tables.iter().zip(before.iter().zip(after)) {
                let copies = |rows: &HashMap<Vec<u8>, i64>, line| rows.get(line).copied().unwrap_or(0);
                let mut rows = [Vec::new(), Vec::new()];
                for line in after.keys().chain(before.keys().filter(|line| !after.contains_key(*line))) {
                    let added = copies(after, line) - copies(before, line);
                    let each = (0..added.abs()).map(|_| cells(database.engine, line));
                    rows[usize::from(added > 0)].extend(each.filter(|row| row.len() == table.columns.len()));
                }
                let is_ambiguous = |other: &Tracked| {
                    other.database != *database
                        && other.tables.iter().any(|other| other.label() == table.label())
                };
                if rows.iter().any(|rows| !rows.is_empty()) {
                    let label = match self.databases.iter().any(is_ambiguous) {
                        true => format!("{}.{}", database.label, table.label()),
                        false => table.label(),
                    };
                    effect.add_rows(&label, table, ids, &rows);
                }
            }
        }
        effect
    }
}
