//! Connections to the database: to one server, or to one of several that replicate with Galera.
//!
//! All connections go to the same server until it fails or does not answer. Then they go to the next one.

use std::time::Duration;

use mysql_async::{Conn, Error, Opts, OptsBuilder, ServerError, prelude::Queryable as _};
use parking_lot::Mutex;
use tokio::time::Instant;
use veil_config::database::DatabaseError;

/// Empty unless the server replicates with Galera.
const IS_GALERA: &str = "SHOW GLOBAL VARIABLES WHERE Variable_name = 'wsrep_on' AND Value = 'ON'";
/// Before each statement, a server of Galera applies what the others have committed. With dirty reads, it would not.
const SYNC_WAIT: &str = "SET wsrep_sync_wait = 7, wsrep_dirty_reads = OFF";

/// A connection that was idle for longer is not used again: a proxy or firewall may have closed it, and the failure would
/// count against the server.
const MAX_IDLE: Duration = Duration::from_secs(30);

// Error codes of the server.
pub(super) const NO_DATABASE: u16 = 1049;
pub(super) const NO_TABLE: u16 = 1146;
pub(super) const IS_THERE: u16 = 1062;
/// "Lock wait timeout". With [`SYNC_WAIT`], a server of Galera without a majority answers this, too.
const LOCK_WAIT: u16 = 1205;
/// The row was changed in the meantime, was locked for too long, or there was a deadlock.
pub(super) const CONFLICTS: [u16; 3] = [1020, LOCK_WAIT, 1213];

/// The servers that have the database.
pub(super) struct Servers {
    /// At least one.
    all: Vec<Opts>,
    /// The name of the database. It has no backtick.
    pub(super) name: String,
    pool: Mutex<Pool>,
}

#[derive(Default)]
struct Pool {
    /// How often a server was given up.
    turn: usize,
    /// Idle connections to the server whose turn it is, and since when they are.
    idle: Vec<(Conn, Instant)>,
}

/// The use of a server. If it is dropped without an answer, as after a timeout, that server is given up.
pub(super) struct Attempt<'a> {
    servers: &'a Servers,
    turn: usize,
    is_answered: bool,
}

impl Servers {
    /// The servers in `mysql://USER:PASSWORD@HOST:PORT,HOST:PORT/NAME`. Does not connect.
    pub(super) fn at(url: &str) -> Result<Self, DatabaseError> {
        let (all, name) = veil_config::database::servers(url)?;
        Ok(Self { all, name, pool: Mutex::default() })
    }

    /// Begins to use the server whose turn it is.
    pub(super) fn attempt(&self) -> Attempt<'_> {
        Attempt { servers: self, turn: self.pool.lock().turn, is_answered: false }
    }
}

impl Attempt<'_> {
    /// A connection for exclusive use. It is only reused if it is given back.
    pub(super) async fn connection(&self) -> Result<Conn, Error> {
        let idle = {
            let mut pool = self.servers.pool.lock();
            pool.idle.retain(|(_, since)| since.elapsed() < MAX_IDLE);
            if pool.turn == self.turn { pool.idle.pop() } else { None }
        };
        if let Some((connection, _)) = idle {
            return Ok(connection);
        }
        let mut connection = self.without_name().await?;
        connection.query_drop(format!("USE `{}`", self.servers.name)).await?;
        Ok(connection)
    }

    /// A new connection, for which the database need not exist.
    pub(super) async fn without_name(&self) -> Result<Conn, Error> {
        let server = self.server();
        let mut connection =
            Conn::new(OptsBuilder::from_opts(server.clone()).db_name(None::<String>)).await?;
        let galera: Option<(String, String)> = connection.query_first(IS_GALERA).await?;
        if galera.is_some() {
            connection.query_drop(SYNC_WAIT).await?;
        } else if self.servers.all.len() > 1 {
            // Each of them would have a log of its own, or an outdated copy.
            let (host, port) = (server.ip_or_hostname(), server.tcp_port());
            let reason =
                format!("{host}:{port} is one of several servers, but does not replicate with Galera");
            return Err(Error::Other(reason.into()));
        }
        Ok(connection)
    }

    pub(super) fn give_back(&self, connection: Conn) {
        let mut pool = self.servers.pool.lock();
        if pool.turn == self.turn {
            pool.idle.push((connection, Instant::now()));
        }
    }

    /// Ends the attempt. The server is kept if any other would have answered the same.
    pub(super) fn end<T>(mut self, answer: Result<T, Error>) -> Result<T, Error> {
        self.is_answered = match &answer {
            Ok(_) => true,
            Err(Error::Server(ServerError { code: LOCK_WAIT, .. })) => false,
            Err(Error::Server(ServerError { code, .. })) => {
                [NO_DATABASE, NO_TABLE, IS_THERE].contains(code) || CONFLICTS.contains(code)
            }
            Err(_) => false,
        };
        answer
    }

    fn server(&self) -> &Opts {
        &self.servers.all[self.turn % self.servers.all.len()]
    }
}

impl Drop for Attempt<'_> {
    fn drop(&mut self) {
        let mut pool = self.servers.pool.lock();
        // Attempts that fail together give up one server, not one each.
        if !self.is_answered && pool.turn == self.turn {
            *pool = Pool { turn: self.turn.wrapping_add(1), idle: Vec::new() };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_database_has_a_name_and_is_on_loopback() {
        for url in [
            "mysql://veil:secret@127.0.0.1:3306/veil",
            "mysql://root@localhost/veil_2",
            "mysql://[::1]:3307/veil",
            "mysql://veil:a,b@127.0.0.1:3306,[::1]:3307/veil",
        ] {
            assert!(Servers::at(url).is_ok(), "{url}");
        }
        for (url, text) in [
            ("veil", "relative URL without a base"),
            ("postgres://localhost/veil", "Unsupported connection URL scheme `postgres'"),
            ("mysql://localhost", "the name of the database is missing"),
            ("mysql://localhost/a`b", "the name of the database"),
            ("mysql://veil:secret@10.0.0.1/veil", "10.0.0.1 is not on loopback"),
            ("mysql://veil:secret@127.0.0.1,10.0.0.2/veil", "10.0.0.2 is not on loopback"),
        ] {
            let error = Servers::at(url).err().unwrap().to_string();
            assert!(error.contains(text) && !error.contains("secret"), "{url}: {error}");
        }
    }

    #[test]
    fn a_server_is_used_until_it_fails_or_does_not_answer() {
        let servers = Servers::at("mysql://root@127.0.0.1:1,127.0.0.1:2,127.0.0.1:3/veil").unwrap();
        let end = |code| {
            let error = ServerError { code, message: String::new(), state: String::new() };
            servers.attempt().end::<()>(Err(Error::Server(error))).unwrap_err();
        };
        let used = || {
            let attempt = servers.attempt();
            let port = attempt.server().tcp_port();
            attempt.end(Ok(port)).unwrap()
        };
        for code in [IS_THERE, 1213, NO_TABLE] {
            end(code);
        }
        assert_eq!(used(), 1);
        // A server of Galera without a majority.
        end(1047);
        assert_eq!(used(), 2);
        drop([servers.attempt(), servers.attempt()]);
        assert_eq!(used(), 3);
        drop(servers.attempt());
        assert_eq!(used(), 1);
        end(1205);
        assert_eq!(used(), 2);
    }
}
