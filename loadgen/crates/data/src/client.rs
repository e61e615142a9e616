//! Sends queries to a database in one call, and reads their rows as they arrive.
//!
//! All engines answer in one format: for each query a marker, a header, and lines of values that tabs separate.

use std::{
    hash::{BuildHasher as _, RandomState},
    time::Duration,
};

use loadgen_cluster::exec::Stream;
use loadgen_scenario::rules::{Database, Engine};
use parking_lot::Mutex;
use rusqlite::{Connection, InterruptHandle, OpenFlags, types::ValueRef};
use tokio::{
    sync::mpsc,
    time::{Instant, timeout},
};

use crate::{Access, DataError, Result, Row, sql::Sql};

/// How much of a client's standard error is kept, bytes.
const MAX_ERROR: usize = 2000;
/// How often a query of SQLite is looked after.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Prints the first of these variables that is set, or the content of the file that `NAME_FILE` names.
const SECRET: &str = r#"secret() {
    for name; do
        eval "value=\${$name:-} file=\${${name}_FILE:-}"
        [ -z "$file" ] || [ -n "$value" ] || value=$(cat "$file")
        [ -z "$value" ] || break
    done
    printf %s "$value"
}
"#;

/// Starts the client of the server in the same container, with the credentials of the usual images.
const PSQL: &str = r#"
case ${PGHOST:-/} in /*) ;; *) unset PGHOST ;; esac
unset PGHOSTADDR PGSERVICE
user=$(secret PGUSER POSTGRES_USER POSTGRESQL_USERNAME POSTGRESQL_USER)
password=$(secret PGPASSWORD POSTGRES_PASSWORD POSTGRESQL_PASSWORD)
PGUSER=${user:-postgres} PGPASSWORD=$password PGDATABASE=${PGDATABASE:-postgres} exec psql "$@"
"#;
const MYSQL: &str = r#"
unset MYSQL_HOST
client=$(command -v mariadb || echo mysql)
user=root
MYSQL_PWD=$(secret MYSQL_PWD MARIADB_ROOT_PASSWORD MYSQL_ROOT_PASSWORD)
export MYSQL_PWD
if ! "$client" --user=root --execute=';' >/dev/null 2>&1; then
    other=$(secret MARIADB_USER MYSQL_USER)
    [ -z "$other" ] || user=$other MYSQL_PWD=$(secret MARIADB_PASSWORD MYSQL_PASSWORD)
fi
exec "$client" --user="$user" "$@"
"#;

/// A row as it has arrived.
pub(crate) struct Line<'a> {
    /// The index of its query.
    pub(crate) query: usize,
    pub(crate) header: &'a [String],
    pub(crate) bytes: &'a [u8],
}

/// A database of a running system.
#[derive(Clone, Copy)]
pub(crate) struct Client<'a> {
    pub(crate) access: &'a dyn Access,
    pub(crate) database: &'a Database,
}

/// Splits the output of a client.
struct Reader<F> {
    marker: String,
    /// The index of the query whose rows are arriving, and its header.
    current: Option<(usize, Vec<String>)>,
    partial: Vec<u8>,
    errors: Vec<u8>,
    each: F,
}

impl<F: FnMut(Line<'_>)> Reader<F> {
    fn push(&mut self, stream: Stream, bytes: &[u8]) {
        if stream == Stream::Err {
            return self.errors.extend(bytes.iter().take(MAX_ERROR.saturating_sub(self.errors.len())));
        }
        let mut partial = std::mem::take(&mut self.partial);
        for piece in bytes.split_inclusive(|byte| *byte == b'\n') {
            partial.extend_from_slice(piece);
            if let Some(line) = partial.strip_suffix(b"\n") {
                self.line(line);
                partial.clear();
            }
        }
        self.partial = partial;
    }

    fn line(&mut self, bytes: &[u8]) {
        match (bytes.strip_prefix(self.marker.as_bytes()), &mut self.current) {
            (Some(index), current) => {
                *current = String::from_utf8_lossy(index).parse().ok().map(|index| (index, Vec::new()));
            }
            (None, Some((_, header))) if header.is_empty() => {
                header.extend(String::from_utf8_lossy(bytes).split('\t').map(str::to_owned));
            }
            (None, Some((query, header))) => (self.each)(Line { query: *query, header, bytes }),
            (None, None) => {}
        }
    }
}

impl Client<'_> {
    pub(crate) fn sql(self) -> Sql {
        Sql(self.database.engine)
    }

    /// Whether this is a server in one of the run's containers. The user's own client may connect to a server outside of the run.
    pub(crate) fn is_own_server(self) -> bool {
        let Database { engine, command, env, .. } = self.database;
        command.is_empty() && env.is_empty() && *engine != Engine::Sqlite
    }

    /// The rows of each query.
    pub(crate) async fn rows(self, queries: &[String]) -> Result<Vec<Vec<Row>>> {
        let (mut all, engine) = (vec![Vec::new(); queries.len()], self.database.engine);
        self.stream(queries, |line| all[line.query].push(cells(engine, line.bytes))).await?;
        Ok(all)
    }

    /// Runs queries on one snapshot, which they cannot change. The first error ends the call.
    pub(crate) async fn stream(self, queries: &[String], each: impl FnMut(Line<'_>) + Send) -> Result<()> {
        if queries.is_empty() {
            return Ok(());
        }
        // No value can pass for it.
        let marker = format!("veil-{:016x}-", RandomState::new().hash_one(0));
        let reader = Mutex::new(Reader {
            marker: marker.clone(),
            current: None,
            partial: Vec::new(),
            errors: Vec::new(),
            each,
        });
        let sink = |stream, bytes: &[u8]| reader.lock().push(stream, bytes);
        let code = match self.database.engine {
            Engine::Sqlite => self.read_copy(queries, &marker, &sink).await?,
            engine => {
                let script = script(engine, queries, &marker);
                self.access.run(self.database, &self.words(), script.as_bytes(), &sink).await?
            }
        };
        let Reader { current, errors, .. } = reader.into_inner();
        match current.map(|(index, _)| index) {
            Some(index) if index == queries.len() => Ok(()),
            Some(index) => Err(DataError::Query {
                database: self.database.label.clone(),
                index,
                reason: reason(code, &errors),
            }),
            None => Err(self.unreachable(reason(code, &errors))),
        }
    }

    /// Runs statements that change a server.
    pub(crate) async fn execute(self, statements: &str) -> Result<()> {
        let errors = Mutex::new(Vec::new());
        let sink = |stream, bytes: &[u8]| {
            errors.lock().extend(bytes.iter().filter(|_| stream == Stream::Err).take(MAX_ERROR));
        };
        match self.access.run(self.database, &self.words(), statements.as_bytes(), &sink).await? {
            0 => Ok(()),
            code => Err(self.unreachable(reason(code, &errors.into_inner()))),
        }
    }

    fn unreachable(self, reason: String) -> DataError {
        DataError::Unreachable { database: self.database.label.clone(), reason }
    }

    /// What follows the database's own command.
    fn words(self) -> Vec<String> {
        let Database { engine, name, command, .. } = self.database;
        let (script, options, name): (_, &[&str], _) = match engine {
            Engine::Postgres => (
                PSQL,
                &[
                    "-X",
                    "-q",
                    "-A",
                    "-w",
                    "-F",
                    "\t",
                    "-P",
                    "footer=off",
                    "-v",
                    "ON_ERROR_STOP=1",
                    "-v",
                    "VERBOSITY=terse",
                ],
                // A bare name may pass for a connection string.
                name.as_ref().map(|name| match command.is_empty() {
                    true => format!("--dbname=dbname='{}'", name.replace('\\', "\\\\").replace('\'', "\\'")),
                    false => format!("--dbname={name}"),
                }),
            ),
            _ => (
                MYSQL,
                &["--batch", "--quick", "--binary-mode", "--default-character-set=utf8mb4"],
                name.as_ref().map(|name| format!("--database={name}")),
            ),
        };
        let own = ["/bin/sh".to_owned(), "-c".to_owned(), format!("{SECRET}{script}"), "sh".to_owned()];
        let own = own.into_iter().filter(|_| command.is_empty());
        own.chain(options.iter().map(ToString::to_string)).chain(name).collect()
    }

    /// Queries a copy of a SQLite database. Its locks would disturb the application.
    async fn read_copy(self, queries: &[String], marker: &str, sink: &dyn Fn(Stream, &[u8])) -> Result<i32> {
        let file =
            self.database.file.as_ref().ok_or_else(|| self.unreachable("it has no file".to_owned()))?;
        let (path, host) = (self.access.path(self.database, file)?, self.access.host(self.database)?);
        let folder = tempfile::tempdir()?;
        for ending in ["", "-wal", "-journal"] {
            let (from, to) =
                (format!("{}{ending}", path.display()), folder.path().join(format!("copy{ending}")));
            let exists = match host.as_ref().zip(self.access.containers()) {
                Some((host, containers)) => containers.copy_file(host.id, &from, &to).await?,
                None => match std::fs::copy(&from, &to) {
                    Err(error) if error.kind() == std::io::ErrorKind::NotFound => false,
                    copied => {
                        copied.map(|_| true).map_err(|error| self.unreachable(format!("{from}: {error}")))?
                    }
                },
            };
            if !exists && ending.is_empty() {
                return Err(self.unreachable(format!("there is no file {from}")));
            }
        }
        let (sender, mut receiver) = mpsc::channel(4);
        let (queries, marker) = (queries.to_vec(), marker.to_owned());
        // Only a writer can apply the journal.
        let connection =
            Connection::open_with_flags(folder.path().join("copy"), OpenFlags::SQLITE_OPEN_READ_WRITE);
        let connection = connection.map_err(|error| self.unreachable(error.to_string()))?;
        let (running, began) = (Interrupt(connection.get_interrupt_handle()), Instant::now());
        let reading = tokio::task::spawn_blocking(move || {
            let send = |stream, bytes| sender.blocking_send((stream, bytes)).is_ok();
            let read = query_file(&connection, &queries, &marker, |bytes| send(Stream::Out, bytes));
            read.map_or_else(|error| i32::from(send(Stream::Err, error.to_string().into_bytes())), |()| 0)
        });
        loop {
            match timeout(POLL_INTERVAL, receiver.recv()).await {
                Ok(Some((stream, bytes))) => sink(stream, &bytes),
                Ok(None) => break,
                Err(_) if self.access.is_stopped() || began.elapsed() > self.access.timeout() => {
                    running.0.interrupt();
                }
                Err(_) => {}
            }
        }
        Ok(reading.await.unwrap_or_else(|panic| std::panic::resume_unwind(panic.into_panic())))
    }
}

/// Ends the query of a connection when it is dropped.
struct Interrupt(InterruptHandle);

impl Drop for Interrupt {
    fn drop(&mut self) {
        self.0.interrupt();
    }
}

/// Prints the results as a client would, for as long as `print` takes them.
fn query_file(
    connection: &Connection,
    queries: &[String],
    marker: &str,
    print: impl Fn(Vec<u8>) -> bool,
) -> rusqlite::Result<()> {
    connection.query_row("SELECT count(*) FROM sqlite_master", [], |_| Ok(()))?;
    for (index, query) in queries.iter().enumerate() {
        print(format!("{marker}{index}\n").into_bytes());
        let mut statement = connection.prepare(query)?;
        let (mut out, width) = (
            Vec::from_iter(statement.column_names()).join("\t").replace('\n', " ").into_bytes(),
            statement.column_count(),
        );
        let mut rows = statement.query([])?;
        while let Some(row) = rows.next()? {
            for column in 0..width {
                out.push(if column == 0 { b'\n' } else { b'\t' });
                match row.get_ref(column)? {
                    ValueRef::Null => out.extend(b"\\N"),
                    ValueRef::Integer(number) => out.extend(number.to_string().bytes()),
                    ValueRef::Real(number) => out.extend(number.to_string().bytes()),
                    ValueRef::Text(bytes) | ValueRef::Blob(bytes) => {
                        bytes.iter().for_each(|byte| match byte {
                            b'\n' => out.extend(b"\\n"),
                            b'\t' => out.extend(b"\\t"),
                            b'\\' => out.extend(b"\\\\"),
                            other => out.push(*other),
                        });
                    }
                }
            }
            if out.len() > 64 << 10 && !print(std::mem::take(&mut out)) {
                return Ok(());
            }
        }
        out.push(b'\n');
        print(out);
    }
    print(format!("{marker}{}\n", queries.len()).into_bytes());
    Ok(())
}

fn script(engine: Engine, queries: &[String], marker: &str) -> String {
    let is_postgres = engine == Engine::Postgres;
    let mark = |index: usize| match is_postgres {
        true => format!("\\echo {marker}{index}\n"),
        false => format!("SELECT '{marker}{index}';\n"),
    };
    let start = match is_postgres {
        true => {
            "SET client_encoding = 'UTF8'; SET standard_conforming_strings = on; BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY;\n"
        }
        false => {
            "SET SESSION sql_mode = '', SESSION sql_big_selects = 1; SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ;\n\
                  START TRANSACTION READ ONLY, WITH CONSISTENT SNAPSHOT;\n"
        }
    };
    let each = queries.iter().enumerate().map(|(index, query)| match is_postgres {
        // Only COPY escapes values, and it prints no header.
        true => {
            format!("{}SELECT * FROM ({query}) header LIMIT 0;\nCOPY ({query}) TO STDOUT;\n", mark(index))
        }
        false => format!("{}{query};\n", mark(index)),
    });
    [start.to_owned()].into_iter().chain(each).chain([mark(queries.len())]).collect()
}

/// The last error of a client.
fn reason(code: i32, errors: &[u8]) -> String {
    let text = String::from_utf8_lossy(errors);
    // MariaDB repeats the statement before it.
    let from = text.rfind("ERROR").unwrap_or(0);
    match Vec::from_iter(text[from..].split_whitespace()).join(" ") {
        text if text.is_empty() => format!("its client exited with code {code}"),
        text => text,
    }
}

/// The values of a line.
pub(crate) fn cells(engine: Engine, line: &[u8]) -> Row {
    let null: &[u8] = if engine == Engine::Mysql { b"NULL" } else { b"\\N" };
    line.split(|byte| *byte == b'\t').map(|cell| (cell != null).then(|| unescape(cell))).collect()
}

fn unescape(cell: &[u8]) -> String {
    let (mut plain, mut bytes) = (Vec::with_capacity(cell.len()), cell.iter().copied());
    while let Some(byte) = bytes.next() {
        plain.push(match if byte == b'\\' { bytes.next() } else { None } {
            None => byte,
            Some(b'n') => b'\n',
            Some(b't') => b'\t',
            Some(b'r') => b'\r',
            Some(b'0') => 0,
            Some(b'b') => 8,
            Some(b'v') => 11,
            Some(b'f') => 12,
            Some(other) => other,
        });
    }
    String::from_utf8_lossy(&plain).into_owned()
}
