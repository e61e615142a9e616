//! The tables, in MariaDB or another database with the same protocol. No other module of the log knows them.
//!
//! Each statement is a separate transaction. So no transaction stays open, and keeps locks, when a node dies or is cut
//! off.

use std::time::Duration;

use mysql_async::{
    Error, Params, ServerError,
    prelude::{FromRow, Queryable as _},
};
use veil_config::database::DatabaseError;
use veil_types::NodeId;
use veil_wire::client::MemberRole;

use super::{
    batch::{Batch, LogPosition},
    servers::{CONFLICTS, IS_THERE, NO_DATABASE, NO_TABLE, Servers},
    store::{Asked, Head, Lease, Snapshot, Store, StoreError},
};
use crate::SQL_FORMAT;

/// The tables of a cluster, and the row with which its log begins.
const SCHEMA: [&str; 5] = [
    "CREATE TABLE IF NOT EXISTS veil_log (first_entry BIGINT UNSIGNED PRIMARY KEY, \
     last_entry BIGINT UNSIGNED NOT NULL, epoch BIGINT UNSIGNED NOT NULL, chain BINARY(32) NOT NULL, \
     commands LONGBLOB NOT NULL) ENGINE=InnoDB",
    "CREATE TABLE IF NOT EXISTS veil_snapshots (last_entry BIGINT UNSIGNED, epoch BIGINT UNSIGNED, \
     first_entry BIGINT UNSIGNED NOT NULL, chain BINARY(32) NOT NULL, chunks INT UNSIGNED NOT NULL, \
     checksum BINARY(32) NOT NULL, PRIMARY KEY (last_entry, epoch)) ENGINE=InnoDB",
    "CREATE TABLE IF NOT EXISTS veil_snapshot_chunks (last_entry BIGINT UNSIGNED, epoch BIGINT UNSIGNED, \
     number INT UNSIGNED, bytes LONGBLOB NOT NULL, PRIMARY KEY (last_entry, epoch, number)) ENGINE=InnoDB",
    "CREATE TABLE IF NOT EXISTS veil_lease (id TINYINT UNSIGNED PRIMARY KEY, epoch BIGINT UNSIGNED NOT NULL, \
     holder BIGINT UNSIGNED, process VARCHAR(32) NOT NULL, until_ms BIGINT UNSIGNED NOT NULL, \
     members MEDIUMTEXT CHARACTER SET utf8mb4 NOT NULL) ENGINE=InnoDB",
    "INSERT IGNORE INTO veil_log VALUES (0, 0, 0, REPEAT(CHAR(0), 32), '')",
];
/// The version of the tables. Without this table or its row, it is 1.
const VERSION_TABLE: &str = "CREATE TABLE IF NOT EXISTS veil_format (id TINYINT UNSIGNED PRIMARY KEY, version INT UNSIGNED NOT NULL) ENGINE=InnoDB";
const SET_VERSION: &str = "INSERT IGNORE INTO veil_format VALUES (1, ?)";
const VERSION: &str = "SELECT version FROM veil_format WHERE id = 1";
/// The row that makes the tables a cluster.
const FOUND: &str = "INSERT IGNORE INTO veil_lease VALUES (1, 0, NULL, '', 0, ?)";
const HEAD: &str = "SELECT lease.epoch, lease.holder, lease.process, lease.until_ms, \
     CAST(UNIX_TIMESTAMP(NOW(3)) * 1000 AS UNSIGNED), lease.members, log.first_entry, log.last_entry, log.chain, \
     (SELECT MIN(first_entry) FROM veil_log), (SELECT MAX(last_entry) FROM veil_snapshots) \
     FROM veil_lease AS lease JOIN veil_log AS log ON log.first_entry = (SELECT MAX(first_entry) FROM veil_log) \
     WHERE lease.id = 1";
const GRANT: &str = "UPDATE veil_lease SET epoch = ?, holder = ?, process = ?, \
     until_ms = CAST(UNIX_TIMESTAMP(NOW(3)) * 1000 AS UNSIGNED) + ? WHERE id = 1 AND epoch = ?";
const MEMBERS: &str = "SELECT members FROM veil_lease WHERE id = 1";
const SET_MEMBERS: &str = "UPDATE veil_lease SET members = ? WHERE id = 1 AND epoch = ? AND members = ?";
/// The lock on the lease keeps its epoch unchanged until the batch is committed. The previous batch must exist.
/// Otherwise, the database has lost it, and the log would have a gap.
const APPEND: &str = "INSERT INTO veil_log (first_entry, last_entry, epoch, chain, commands) \
     SELECT ?, ?, lease.epoch, ?, ? FROM veil_lease AS lease JOIN veil_log AS previous \
     ON previous.first_entry = ? AND previous.chain = ? WHERE lease.id = 1 AND lease.epoch = ? FOR UPDATE";
const CHAIN: &str = "SELECT chain FROM veil_log WHERE first_entry = ?";
/// A dummy change: once it is confirmed, everything that was visible before is on disk as well. It shortens the lease
/// by a millisecond, which does no harm.
const SYNC: &str = "UPDATE veil_lease SET until_ms = until_ms - 1 WHERE id = 1 AND epoch = ?";
const READ: &str = "SELECT first_entry, last_entry, chain, IF(first_entry > ?, commands, '') FROM veil_log \
     WHERE first_entry >= ? ORDER BY first_entry LIMIT 16";
const SNAPSHOT: &str = "SELECT epoch, first_entry, last_entry, chain, chunks, checksum FROM veil_snapshots \
     ORDER BY last_entry DESC, epoch DESC LIMIT 1";
const CHUNK: &str =
    "SELECT bytes FROM veil_snapshot_chunks WHERE last_entry = ? AND epoch = ? AND number = ?";
const PUT_CHUNK: &str =
    "INSERT INTO veil_snapshot_chunks (last_entry, epoch, number, bytes) VALUES (?, ?, ?, ?)";
/// Where the snapshot before this one ends.
const PREVIOUS: &str =
    "SELECT first_entry FROM veil_snapshots WHERE last_entry < ? ORDER BY last_entry DESC LIMIT 1";
const COMPLETE: &str = "INSERT INTO veil_snapshots (last_entry, epoch, first_entry, chain, chunks, checksum) \
     SELECT log.last_entry, ?, log.first_entry, log.chain, ?, ? FROM veil_log AS log \
     WHERE log.first_entry = ? AND log.chain = ?";
/// These statements are repeated until nothing is left to delete, so that none of them takes long.
const PURGE: &str = "DELETE FROM veil_log WHERE first_entry < ? ORDER BY first_entry LIMIT 1000";
const PURGE_CHUNKS: &str = "DELETE FROM veil_snapshot_chunks WHERE last_entry < ? \
     ORDER BY last_entry, epoch, number LIMIT 16";
const PURGE_SNAPSHOTS: &str = "DELETE FROM veil_snapshots WHERE last_entry < ?";

type HeadRow = (u64, Option<NodeId>, String, u64, u64, String, u64, u64, Vec<u8>, Option<u64>, Option<u64>);
type BatchRow = (u64, u64, Vec<u8>, Vec<u8>);
type SnapshotRow = (u64, u64, u64, Vec<u8>, u32, Vec<u8>);

/// A database for one cluster.
pub struct Database {
    servers: Servers,
}

impl Database {
    /// The database at `mysql://USER:PASSWORD@HOST:PORT/NAME`. Several `HOST:PORT`, separated by commas, are servers of
    /// Galera: one is used, and the others are spares. Does not connect.
    ///
    /// # Errors
    /// If the address is not like this, or a host is neither on loopback nor verified by TLS.
    pub fn at(url: &str) -> Result<Self, DatabaseError> {
        Ok(Self { servers: Servers::at(url)? })
    }

    /// Removes the database with everything in it.
    ///
    /// # Errors
    /// If the server refuses or does not answer.
    pub async fn remove(&self) -> Result<(), Error> {
        let attempt = self.servers.attempt();
        let statement = format!("DROP DATABASE IF EXISTS `{}`", self.servers.name);
        let removed = async { attempt.without_name().await?.query_drop(statement).await }.await;
        attempt.end(removed)
    }

    /// Makes a change, and returns the number of affected rows.
    async fn change(
        &self,
        statement: &'static str,
        values: impl Into<Params> + Send,
    ) -> Result<u64, StoreError> {
        self.try_change(statement, values).await.map_err(trouble)
    }

    async fn try_change(
        &self,
        statement: &'static str,
        values: impl Into<Params> + Send,
    ) -> Result<u64, Error> {
        let attempt = self.servers.attempt();
        let changing = async {
            let mut connection = attempt.connection().await?;
            connection.exec_drop(statement, values).await?;
            let concerned = connection.affected_rows();
            attempt.give_back(connection);
            Ok(concerned)
        };
        let concerned = changing.await;
        attempt.end(concerned)
    }

    /// Inserts a row, unless there is one with this key. Returns whether there is one now.
    async fn insert(
        &self,
        statement: &'static str,
        values: impl Into<Params> + Send,
    ) -> Result<bool, StoreError> {
        match self.try_change(statement, values).await {
            Ok(inserted) => Ok(inserted > 0),
            Err(Error::Server(ServerError { code: IS_THERE, .. })) => Ok(true),
            Err(error) => Err(trouble(error)),
        }
    }

    /// Repeats a statement until it finds nothing more to delete.
    async fn purge(&self, statement: &'static str, before: u64) -> Result<(), StoreError> {
        while self.change(statement, (before,)).await? > 0 {}
        Ok(())
    }

    async fn rows<T>(&self, question: &'static str, values: impl Into<Params> + Send) -> Result<Vec<T>, Error>
    where
        T: FromRow + Send + 'static,
    {
        let attempt = self.servers.attempt();
        let asking = async {
            let mut connection = attempt.connection().await?;
            let rows = connection.exec(question, values).await?;
            attempt.give_back(connection);
            Ok(rows)
        };
        let rows = asking.await;
        attempt.end(rows)
    }

    async fn first<T>(
        &self,
        question: &'static str,
        values: impl Into<Params> + Send,
    ) -> Result<Option<T>, StoreError>
    where
        T: FromRow + Send + 'static,
    {
        let rows = self.rows(question, values).await.map_err(trouble)?;
        Ok(rows.into_iter().next())
    }
}

impl Store for Database {
    fn found<'a>(&'a self, members: &'a [MemberRole]) -> Asked<'a, ()> {
        Box::pin(async move {
            let members = in_json(members)?;
            let (attempt, name) = (self.servers.attempt(), &self.servers.name);
            let founding = async {
                let mut connection = attempt.without_name().await?;
                connection.query_drop(format!("CREATE DATABASE IF NOT EXISTS `{name}`")).await?;
                connection.query_drop(format!("USE `{name}`")).await?;
                connection.query_drop(VERSION_TABLE).await?;
                connection.exec_drop(SET_VERSION, (SQL_FORMAT.written,)).await?;
                for statement in SCHEMA {
                    connection.query_drop(statement).await?;
                }
                connection.exec_drop(FOUND, (members,)).await
            };
            let founded = founding.await;
            attempt.end(founded).map_err(trouble)
        })
    }

    fn version(&self) -> Asked<'_, u32> {
        Box::pin(async move {
            match self.rows::<(u32,)>(VERSION, ()).await {
                Err(Error::Server(ServerError { code: NO_DATABASE | NO_TABLE, .. })) => Ok(1),
                found => Ok(found.map_err(trouble)?.first().map_or(1, |(version,)| *version)),
            }
        })
    }

    fn head(&self) -> Asked<'_, Option<Head>> {
        Box::pin(async move {
            let rows: Vec<HeadRow> = match self.rows(HEAD, ()).await {
                Err(Error::Server(ServerError { code: NO_DATABASE | NO_TABLE, .. })) => return Ok(None),
                found => found.map_err(trouble)?,
            };
            let Some(row) = rows.into_iter().next() else { return Ok(None) };
            let (epoch, holder, process, until_ms, now_ms, members, first, last, chain, oldest, snapshot) =
                row;
            let left = Duration::from_millis(until_ms.saturating_sub(now_ms));
            Ok(Some(Head {
                lease: Lease { epoch, holder, process, left },
                now_ms,
                members: from_json(&members)?,
                at: LogPosition { first, last, chain: hash(chain)? },
                first: oldest.unwrap_or_default(),
                snapshot: snapshot.unwrap_or_default(),
            }))
        })
    }

    fn grant<'a>(&'a self, epoch: u64, lease: &'a Lease) -> Asked<'a, bool> {
        Box::pin(async move {
            let left_ms = lease.left.as_millis() as u64;
            let values = (lease.epoch, lease.holder, lease.process.as_str(), left_ms, epoch);
            Ok(self.change(GRANT, values).await? > 0)
        })
    }

    fn set_members<'a>(
        &'a self,
        epoch: u64,
        known: &'a [MemberRole],
        members: &'a [MemberRole],
    ) -> Asked<'a, bool> {
        Box::pin(async move {
            // Compare the decoded members, because another version may encode them differently.
            let found: Option<(String,)> = self.first(MEMBERS, ()).await?;
            let Some((text,)) = found else { return Ok(false) };
            if from_json(&text)? != known {
                return Ok(false);
            }
            Ok(self.change(SET_MEMBERS, (in_json(members)?, epoch, text)).await? > 0)
        })
    }

    fn append<'a>(&'a self, epoch: u64, previous: &'a LogPosition, batch: &'a Batch) -> Asked<'a, bool> {
        Box::pin(async move {
            let LogPosition { first, last, chain } = &batch.at;
            let values = (
                *first,
                *last,
                chain.as_slice(),
                batch.commands.as_slice(),
                previous.first,
                previous.chain.as_slice(),
                epoch,
            );
            match self.try_change(APPEND, values).await {
                Ok(appended) => Ok(appended > 0),
                // Either an earlier attempt has inserted this batch, or another process has inserted another one.
                Err(Error::Server(ServerError { code: IS_THERE, .. })) => {
                    let found: Option<(Vec<u8>,)> = self.first(CHAIN, (*first,)).await?;
                    let is_there = found.is_some_and(|(found,)| found == chain);
                    // A batch becomes visible shortly before it is on disk.
                    Ok(is_there && self.change(SYNC, (epoch,)).await? > 0)
                }
                Err(error) => Err(trouble(error)),
            }
        })
    }

    fn read(&self, first: u64) -> Asked<'_, Vec<Batch>> {
        Box::pin(async move {
            let rows: Result<Vec<BatchRow>, Error> = self.rows(READ, (first, first)).await;
            let rows = rows.map_err(trouble)?;
            let batch = |(first, last, chain, commands): BatchRow| -> Result<Batch, StoreError> {
                Ok(Batch { at: LogPosition { first, last, chain: hash(chain)? }, commands })
            };
            rows.into_iter().map(batch).collect()
        })
    }

    fn snapshot(&self) -> Asked<'_, Option<Snapshot>> {
        Box::pin(async move {
            let found: Option<SnapshotRow> = self.first(SNAPSHOT, ()).await?;
            let Some((epoch, first, last, chain, chunks, checksum)) = found else { return Ok(None) };
            let at = LogPosition { first, last, chain: hash(chain)? };
            Ok(Some(Snapshot { epoch, at, chunks, checksum: hash(checksum)? }))
        })
    }

    fn chunk<'a>(&'a self, of: &'a Snapshot, number: u32) -> Asked<'a, Option<Vec<u8>>> {
        Box::pin(async move {
            let found: Option<(Vec<u8>,)> = self.first(CHUNK, (of.at.last, of.epoch, number)).await?;
            Ok(found.map(|(bytes,)| bytes))
        })
    }

    fn put_chunk<'a>(&'a self, of: &'a Snapshot, number: u32, bytes: &'a [u8]) -> Asked<'a, ()> {
        Box::pin(async move {
            // If the chunk exists, an earlier attempt of this process has inserted it, and the same state gives the
            // same chunks.
            self.insert(PUT_CHUNK, (of.at.last, of.epoch, number, bytes)).await.map(|_is_there| ())
        })
    }

    fn complete<'a>(&'a self, snapshot: &'a Snapshot) -> Asked<'a, bool> {
        Box::pin(async move {
            let Snapshot { epoch, at: LogPosition { first, last, chain }, chunks, checksum } = snapshot;
            let previous: Option<(u64,)> = self.first(PREVIOUS, (*last,)).await?;
            let values = (*epoch, *chunks, checksum.as_slice(), *first, chain.as_slice());
            if !self.insert(COMPLETE, values).await? {
                return Ok(false);
            }
            // The log first: without the previous snapshot, another attempt would not know how much to remove.
            if let Some((before,)) = previous {
                self.purge(PURGE, before).await?;
            }
            self.change(PURGE_SNAPSHOTS, (*last,)).await?;
            self.purge(PURGE_CHUNKS, *last).await?;
            Ok(true)
        })
    }
}

fn trouble(error: Error) -> StoreError {
    match error {
        Error::Server(ServerError { code, message, .. }) if CONFLICTS.contains(&code) => {
            StoreError::Conflict(message)
        }
        error => StoreError::Failed(error.to_string()),
    }
}

/// As text, so that an operator can read it in the table.
fn in_json(members: &[MemberRole]) -> Result<String, StoreError> {
    serde_json::to_string(members).map_err(|error| StoreError::Failed(error.to_string()))
}

fn from_json(members: &str) -> Result<Vec<MemberRole>, StoreError> {
    serde_json::from_str(members).map_err(|error| StoreError::Failed(format!("the members: {error}")))
}

fn hash(bytes: Vec<u8>) -> Result<[u8; 32], StoreError> {
    let wrong = |bytes: Vec<u8>| StoreError::Failed(format!("a hash of {} bytes", bytes.len()));
    bytes.try_into().map_err(wrong)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tables_are_those_of_their_version() {
        let golden = test_support::stored::folder().join(format!("sql-store-{}.sql", SQL_FORMAT.written));
        assert_eq!(SCHEMA.join(";\n") + ";\n", std::fs::read_to_string(golden).unwrap());
    }
}
