//! MariaDB, on one server. Each server of Galera is used in the same way.
//!
//! Each write is one transaction. It begins by inserting the id of the request, which is a primary key. For a repeated
//! request, this fails, and the answer of the first one is returned.

use std::{collections::BTreeMap, path::PathBuf};

use futures_util::future::BoxFuture;
use loadgen_cluster::{FirstRun, NodeState, NodeStates, Server};
use loadgen_record::{Call, Listing, Outcome, Reply};
use loadgen_scenario::{MariaDbFlush, MariaDbUpdate};
use mysql_async::{Conn, Error, Opts, OptsBuilder, ServerError, prelude::Queryable as _};
use parking_lot::Mutex;
use veil_types::{ImageId, Member, NodeId};

use crate::systems::{AttemptError, Held, LINES, Store, SystemError, no_grant, ports};

/// One statement per line, as the server requires on its first run. A grant without a number of views belongs to the
/// owner.
const SCHEMA: &str = "\
CREATE DATABASE veil CHARACTER SET ascii COLLATE ascii_bin;
CREATE TABLE veil.requests (id BIGINT UNSIGNED PRIMARY KEY, answer INT UNSIGNED, \
repeats INT UNSIGNED NOT NULL DEFAULT 0);
CREATE TABLE veil.users (name VARCHAR(64) PRIMARY KEY);
CREATE TABLE veil.images (id CHAR(32) PRIMARY KEY, owner VARCHAR(64) NOT NULL, digest CHAR(64) NOT NULL);
CREATE TABLE veil.grants (viewer VARCHAR(64), image CHAR(32), remaining INT UNSIGNED, \
used BIGINT UNSIGNED NOT NULL DEFAULT 0, PRIMARY KEY (viewer, image));
";
/// The maximum number of connections for operations. With one for each operation that has waited through an outage, a
/// server would do little else than accept connections, and never recover.
pub(crate) const CONNECTIONS: usize = 64;
/// Maximum size of a packet to or from a server, bytes.
const MAX_PACKET: usize = 16 << 20;
/// How long a server keeps an idle connection, seconds.
const IDLE: usize = 28_800;

/// The path of the server.
pub(crate) fn find() -> Result<PathBuf, SystemError> {
    ports::find("mariadbd", "mariadb-server-core")
}

/// The only server of a cluster.
pub(crate) fn servers(settings: loadgen_scenario::MariaDbSettings) -> Result<Vec<Server>, SystemError> {
    let program = find()?;
    let member = ports::members(1)?.pop().ok_or(SystemError::NoPorts { count: 2 })?;
    let mut arguments = arguments(&member, settings.flush);
    if settings.update == MariaDbUpdate::ReadThenWrite {
        // Later versions detect the bug that `MariaDbUpdate::ReadThenWrite` plants.
        arguments.push("--loose-innodb-snapshot-isolation=OFF".into());
    }
    let first_run = Some(first_run(""));
    Ok(vec![Server { member, program, arguments, starter: Vec::new(), first_run }])
}

/// The arguments for every start of a server. It ignores the machine's configuration, and has no user accounts.
fn common() -> Vec<String> {
    let mut common = vec!["--no-defaults".to_owned(), "--datadir=@data".into(), "--skip-grant-tables".into()];
    if rustix::process::geteuid().is_root() {
        // Without this, it refuses to run as root.
        common.push("--user=root".into());
    }
    common
}

/// Creates the tables, after these statements.
pub(crate) fn first_run(before: &str) -> FirstRun {
    let mut arguments = common();
    arguments.push("--bootstrap".into());
    FirstRun { arguments, input: format!("{before}{SCHEMA}") }
}

/// The arguments of a server that clients connect to.
pub(crate) fn arguments(member: &Member, flush: MariaDbFlush) -> Vec<String> {
    let port = member.client.rsplit(':').next().unwrap_or_default();
    let (at_commit, interval_s) = match flush {
        MariaDbFlush::Commit => (1, 1),
        MariaDbFlush::Second => (0, 1),
        MariaDbFlush::Rarely => (0, 2_700),
    };
    let mut arguments = common();
    arguments.extend([
        "--bind-address=@host".to_owned(),
        format!("--port={port}"),
        "--socket=server.sock".to_owned(),
        "--pid-file=server.pid".to_owned(),
        "--skip-name-resolve".to_owned(),
        "--max-connections=4096".to_owned(),
        format!("--innodb-flush-log-at-trx-commit={at_commit}"),
        format!("--innodb-flush-log-at-timeout={interval_s}"),
    ]);
    arguments
}

/// A server with its connections.
pub(crate) struct MariaDb {
    options: Opts,
    update: MariaDbUpdate,
    /// A prefix for questions whose answer may be outdated.
    stale: &'static str,
    /// Idle connections.
    idle: Mutex<Vec<Conn>>,
}

/// Why a transaction was not completed.
enum Trouble {
    /// It conflicted with another one, and has to be repeated.
    Conflict,
    /// The server or the connection has failed.
    Error(AttemptError),
}

impl From<Error> for Trouble {
    /// An error before the commit. The transaction then has no effect.
    fn from(error: Error) -> Self {
        // Another transaction has changed the row, has locked it for too long, or waits for this one.
        let is_conflict = matches!(&error, Error::Server(ServerError { code: 1020 | 1205 | 1213, .. }));
        if is_conflict { Self::Conflict } else { Self::Error(not_done(error)) }
    }
}

fn not_done(error: impl ToString) -> AttemptError {
    AttemptError::NotDone(error.to_string())
}

impl MariaDb {
    /// The server at an address. `stale` is a prefix for questions whose answer may be outdated.
    pub(crate) fn new(update: MariaDbUpdate, stale: &'static str, address: &str) -> Self {
        let port = address.rsplit(':').next().and_then(|port| port.parse().ok());
        let options = OptsBuilder::default()
            .ip_or_hostname("127.0.0.1")
            .tcp_port(port.unwrap_or_default())
            .user(Some("root"))
            .db_name(Some("veil"))
            .prefer_socket(false)
            // Otherwise, every new connection would ask the server for these values.
            .max_allowed_packet(Some(MAX_PACKET))
            .wait_timeout(Some(IDLE));
        Self { options: options.into(), update, stale, idle: Mutex::default() }
    }

    /// A connection for exclusive use. Dropping it ends its transaction.
    async fn connection(&self) -> Result<Conn, AttemptError> {
        let idle = self.idle.lock().pop();
        match idle {
            Some(connection) => Ok(connection),
            None => Conn::new(self.options.clone()).await.map_err(not_done),
        }
    }

    fn give_back(&self, connection: Conn) {
        self.idle.lock().push(connection);
    }

    /// The names and values that a statement returns.
    pub(crate) async fn values(&self, statement: &str) -> Result<BTreeMap<String, String>, AttemptError> {
        let mut connection = self.connection().await?;
        let values: Vec<(String, String)> = connection.query(statement).await.map_err(not_done)?;
        self.give_back(connection);
        Ok(values.into_iter().collect())
    }

    async fn carry_out(&self, op: u64, call: &Call) -> Result<Outcome, AttemptError> {
        let mut connection = self.connection().await?;
        loop {
            match self.transact(&mut connection, op, call).await {
                Ok(outcome) => {
                    self.give_back(connection);
                    return Ok(outcome);
                }
                Err(Trouble::Conflict) => {
                    connection.query_drop("ROLLBACK").await.map_err(not_done)?;
                }
                Err(Trouble::Error(error)) => {
                    // When one connection breaks, the idle ones are broken as well.
                    self.idle.lock().clear();
                    return Err(error);
                }
            }
        }
    }

    async fn transact(&self, connection: &mut Conn, op: u64, call: &Call) -> Result<Outcome, Trouble> {
        // Names consist of letters, digits and hyphens.
        let (changes, reply) = match call {
            Call::Register { user } => {
                (vec![format!("INSERT INTO users VALUES ('{user}')")], Reply::Registered)
            }
            Call::Seal { owner, grants, digest } => {
                // Every attempt names the same image, and none is 0.
                let image = ImageId(u128::from(op) + 1);
                let digest = blake3::Hash::from_bytes(*digest).to_hex();
                let mut changes = vec![
                    format!("INSERT INTO images VALUES ('{image}', '{owner}', '{digest}')"),
                    format!("INSERT INTO grants (viewer, image) VALUES ('{owner}', '{image}')"),
                ];
                changes.extend(grants.iter().map(|(viewer, views)| set(viewer, image, *views)));
                (changes, Reply::Sealed { image, intact: None })
            }
            Call::Grant { image, viewer, views, .. } => {
                (vec![set(viewer, *image, *views)], Reply::Granted { views_left: *views })
            }
            Call::Revoke { image, viewer, .. } => {
                (vec![set(viewer, *image, 0)], Reply::Granted { views_left: 0 })
            }
            Call::View { viewer, image } => return self.view(connection, op, viewer, *image).await,
            Call::Discover { user } => return list(connection, "", user, Some(0)).await,
            Call::DiscoverStale { user } => return list(connection, self.stale, user, None).await,
            // Scenarios with other operations are refused.
            other => {
                let wrong = format!("mariadb does not offer {}", other.kind().name());
                return Err(Trouble::Error(AttemptError::NotDone(wrong)));
            }
        };
        if begin(connection, op).await? {
            for change in changes {
                connection.query_drop(change).await?;
            }
            commit(connection).await?;
        }
        Ok(Outcome::Ok(reply))
    }

    /// Uses a view if one is left.
    async fn view(
        &self,
        connection: &mut Conn,
        op: u64,
        viewer: &str,
        image: ImageId,
    ) -> Result<Outcome, Trouble> {
        let outcome = |left: Option<u32>| {
            let viewed = |views_left| Reply::Viewed { views_left, intact: None };
            Ok(Outcome::Ok(left.map_or(Reply::Refused, viewed)))
        };
        if !begin(connection, op).await? {
            let question = format!("SELECT answer FROM requests WHERE id = {op}");
            let answer: Option<Option<u32>> = connection.query_first(question).await?;
            return outcome(answer.flatten());
        }
        let grant = format!("viewer = '{viewer}' AND image = '{image}'");
        let question = format!("SELECT remaining FROM grants WHERE {grant}");
        let (less, condition) = match self.update {
            MariaDbUpdate::Conditional => ("remaining - 1".to_owned(), "remaining > 0"),
            MariaDbUpdate::ReadThenWrite => {
                let left: Option<Option<u32>> = connection.query_first(question.as_str()).await?;
                match left.flatten().and_then(|left| left.checked_sub(1)) {
                    Some(less) => (less.to_string(), "TRUE"),
                    None => ("0".to_owned(), "FALSE"),
                }
            }
        };
        let change =
            format!("UPDATE grants SET remaining = {less}, used = used + 1 WHERE {grant} AND {condition}");
        connection.query_drop(change).await?;
        let is_taken = connection.affected_rows() == 1;
        // The owner has a grant without a number of views.
        let left: Option<Option<u32>> = connection.query_first(question).await?;
        let Some(left) = left else {
            connection.query_drop("ROLLBACK").await?;
            return no_grant(viewer, image).map_err(Trouble::Error);
        };
        let left = left.filter(|_| is_taken);
        if let Some(left) = left {
            connection.query_drop(format!("UPDATE requests SET answer = {left} WHERE id = {op}")).await?;
        }
        commit(connection).await?;
        outcome(left)
    }
}

/// Begins the transaction of a request. Returns false, without a transaction, if the request was carried out before.
async fn begin(connection: &mut Conn, op: u64) -> Result<bool, Trouble> {
    connection.query_drop("BEGIN").await?;
    match connection.query_drop(format!("INSERT INTO requests (id) VALUES ({op})")).await {
        // Duplicate key: there is already a request with this id.
        Err(Error::Server(ServerError { code: 1062, .. })) => {
            // The first one is visible shortly before it is on disk. Once a later commit is confirmed, it is there.
            connection
                .query_drop(format!("UPDATE requests SET repeats = repeats + 1 WHERE id = {op}"))
                .await?;
            commit(connection).await?;
            Ok(false)
        }
        inserted => {
            inserted?;
            Ok(true)
        }
    }
}

/// Commits a transaction. This is the only step in which the transaction may have taken effect despite an error.
async fn commit(connection: &mut Conn) -> Result<(), Trouble> {
    connection.query_drop("COMMIT").await.map_err(|error| match Trouble::from(error) {
        Trouble::Error(AttemptError::NotDone(reason)) => Trouble::Error(AttemptError::Unknown(reason)),
        other => other,
    })
}

/// The statement that sets the views left.
fn set(viewer: &str, image: ImageId, views: u32) -> String {
    format!(
        "INSERT INTO grants (viewer, image, remaining) VALUES ('{viewer}', '{image}', {views}) \
         ON DUPLICATE KEY UPDATE remaining = {views}"
    )
}

/// Lists what a user may view. `before` is a prefix for the question.
async fn list(
    connection: &mut Conn,
    before: &str,
    user: &str,
    age_ns: Option<u64>,
) -> Result<Outcome, Trouble> {
    let most = LINES + 1;
    let question = format!(
        "{before}SELECT image, remaining FROM grants WHERE viewer = '{user}' ORDER BY image LIMIT {most}"
    );
    let found: Vec<(String, Option<u32>)> = connection.query(question).await?;
    let whole = found.len() <= LINES;
    let mut lines = Vec::new();
    for (image, left) in found.into_iter().take(LINES) {
        lines.push((image.parse::<ImageId>().map_err(|error| Trouble::Error(not_done(error)))?, left));
    }
    Ok(Outcome::Ok(Reply::Images(Listing { lines, whole, age_ns })))
}

/// Reads the complete state at one moment. Every write adds one request, so their number is the version.
async fn read_all(connection: &mut Conn) -> Result<Held, AttemptError> {
    let mut held = Held::default();
    connection.query_drop("START TRANSACTION WITH CONSISTENT SNAPSHOT").await.map_err(not_done)?;
    let version: Option<u64> =
        connection.query_first("SELECT COUNT(*) FROM requests").await.map_err(not_done)?;
    held.version = version.unwrap_or_default();
    let users: Vec<String> = connection.query("SELECT name FROM users").await.map_err(not_done)?;
    held.users.extend(users);
    let images: Vec<(String, String, String)> =
        connection.query("SELECT id, owner, digest FROM images").await.map_err(not_done)?;
    for (image, owner, digest) in images {
        let digest = blake3::Hash::from_hex(digest).map_err(not_done)?;
        held.images.insert(image.parse::<ImageId>().map_err(not_done)?, (owner, *digest.as_bytes()));
    }
    let question = "SELECT image, viewer, remaining, used FROM grants WHERE remaining IS NOT NULL";
    let grants: Vec<(String, String, u32, u64)> = connection.query(question).await.map_err(not_done)?;
    for (image, viewer, left, used) in grants {
        let grant = (image.parse::<ImageId>().map_err(not_done)?, viewer);
        held.left.insert(grant.clone(), left);
        held.used.insert(grant, used);
    }
    connection.query_drop("COMMIT").await.map_err(not_done)?;
    Ok(held)
}

impl NodeStates for MariaDb {
    /// The only server counts as the leader.
    fn state(&self, node: NodeId) -> BoxFuture<'_, Option<NodeState>> {
        Box::pin(async move {
            let mut connection = self.connection().await.ok()?;
            connection.ping().await.ok()?;
            self.give_back(connection);
            Some(NodeState { term: 1, leader: Some(node), applied: 0 })
        })
    }
}

impl Store for MariaDb {
    fn attempt<'a>(
        &'a self,
        _: NodeId,
        op: u64,
        call: &'a Call,
    ) -> BoxFuture<'a, Result<Outcome, AttemptError>> {
        Box::pin(self.carry_out(op, call))
    }

    fn answers_alone(&self, _: &Call) -> bool {
        false
    }

    fn most_at_once(&self) -> Option<usize> {
        Some(CONNECTIONS)
    }

    fn read_back(&self, _: NodeId) -> BoxFuture<'_, Result<Held, AttemptError>> {
        Box::pin(async move {
            let mut connection = self.connection().await?;
            let held = read_all(&mut connection).await?;
            self.give_back(connection);
            Ok(held)
        })
    }
}
