//! A database on this machine.

use std::{
    fs::File,
    io::Write as _,
    path::{Path, PathBuf},
    process::{Child, Command},
};

use futures_util::future::LocalBoxFuture;
use loadgen_cluster::{
    DriverError,
    exec::{Exec, Host, Sink, Stream},
    requests::Write,
};
use loadgen_scenario::{
    rules::{Database, Engine},
    template::Template,
};
use tempfile::TempDir;

use crate::{Access, client::Client};

pub(super) struct Site {
    pub(super) database: Database,
    pub(super) server: Option<Child>,
    pub(super) folder: TempDir,
}

impl Site {
    pub(super) fn sqlite() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let file = Some(Template::literal(folder.path().join("a {{ b.db").to_str().unwrap()));
        let database = Database {
            label: "db".to_owned(),
            engine: Engine::Sqlite,
            service: None,
            name: None,
            file,
            command: Vec::new(),
            env: Vec::new(),
        };
        Self { database, server: None, folder }
    }

    pub(super) fn folder(&self) -> &Path {
        self.folder.path()
    }

    pub(super) async fn execute(&self, statements: &str) {
        let client = Client { access: self, database: &self.database };
        match (&self.database.file, self.database.engine) {
            _ if statements.is_empty() => {}
            (Some(file), _) => rusqlite::Connection::open(self.path(&self.database, file).unwrap())
                .unwrap()
                .execute_batch(statements)
                .unwrap(),
            (None, Engine::Mysql) => client.execute(&statements.replace('"', "`")).await.unwrap(),
            (None, _) => client.execute(statements).await.unwrap(),
        }
    }

    /// Logs a write as a client would.
    pub(super) fn log(&self, request: &str, reference: &str, is_ok: bool) {
        self.log_field(request, "form.reference", reference, is_ok);
    }

    pub(super) fn log_field(&self, request: &str, field: &str, value: &str, is_ok: bool) {
        let (fields, status) =
            ([(field.to_owned(), value.to_owned())].into(), Some(if is_ok { 201 } else { 503 }));
        let write = Write { request: request.to_owned(), is_ok, status, fields, ..Write::default() };
        let mut file = File::options().append(true).open(self.folder().join(Write::FILE)).unwrap();
        writeln!(file, "{}", serde_json::to_string(&write).unwrap()).unwrap();
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        if let Some(server) = &mut self.server {
            server.kill().and_then(|()| server.wait()).unwrap();
        }
    }
}

impl Access for Site {
    fn containers(&self) -> Option<&dyn Exec> {
        None
    }

    fn host(&self, _: &Database) -> Result<Option<Host>, DriverError> {
        Ok(None)
    }

    fn path(&self, _: &Database, file: &Template) -> Result<PathBuf, DriverError> {
        Ok(file.render(&serde_json::Value::Null).unwrap().into())
    }

    fn run<'a>(
        &'a self,
        database: &'a Database,
        words: &'a [String],
        input: &'a [u8],
        sink: Sink<'a>,
    ) -> LocalBoxFuture<'a, Result<i32, DriverError>> {
        let script = self.folder().join("script.sql");
        std::fs::write(&script, input).unwrap();
        let mut command = Command::new(database.command[0].source());
        command.args(database.command[1..].iter().map(Template::source)).args(words);
        let output = command.stdin(File::open(script).unwrap()).output().unwrap();
        // Lines arrive in pieces.
        output.stdout.chunks(7).for_each(|piece| sink(Stream::Out, piece));
        sink(Stream::Err, &output.stderr);
        Box::pin(async move { Ok(output.status.code().unwrap()) })
    }

    fn timeout(&self) -> std::time::Duration {
        std::time::Duration::from_secs(60)
    }

    fn is_stopped(&self) -> bool {
        false
    }
}
