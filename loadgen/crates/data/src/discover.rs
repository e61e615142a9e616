//! Finds the databases in the containers of a system: servers by their processes, and SQLite by its files.

use std::{collections::BTreeSet, path::Path};

use loadgen_cluster::{MemberKind, exec::Stream};
use loadgen_scenario::{
    rules::{Database, Engine},
    template::Template,
};
use parking_lot::Mutex;

use crate::{Access, Result, client::Client};

/// Prints the names of all processes, with built-in commands only.
const PROCESSES: &str = r#"for file in /proc/[0-9]*/comm; do read -r name < "$file" && echo "$name"; done"#;
const SQLITE_MAGIC: &[u8] = b"SQLite format 3\0";

/// The processes of other stores, with their names.
const UNSUPPORTED: [(&str, &str); 8] = [
    ("mongod", "MongoDB"),
    ("redis-server", "Redis"),
    ("valkey-server", "Valkey"),
    ("etcd", "etcd"),
    ("cockroach", "CockroachDB"),
    ("sqlservr", "SQL Server"),
    ("clickhouse-serv", "ClickHouse"),
    ("scylla", "ScyllaDB"),
];

/// What a system stores its data in.
#[derive(Debug, Default)]
pub(crate) struct Found {
    pub(crate) databases: Vec<Database>,
    /// The stores that are not read, and why.
    pub(crate) notes: Vec<String>,
    /// The services that run, and are neither a node nor a server of data.
    pub(crate) programs: Vec<String>,
}

/// The databases that a scenario names, and those in its other services.
pub(crate) async fn discover(access: &dyn Access, named: &[Database]) -> Result<Found> {
    let mut found = Found { databases: named.to_vec(), ..Found::default() };
    let Some(containers) = access.containers() else { return Ok(found) };
    let mut services = BTreeSet::from_iter(named.iter().filter_map(|one| one.service.clone()));
    let mut files = BTreeSet::new();
    for host in containers.hosts() {
        let service = host.service.unwrap_or(host.label);
        if !services.insert(service.clone()) {
            continue;
        }
        let (label, service) = (service.clone(), Some(service));
        let place = Database {
            label,
            engine: Engine::Sqlite,
            service,
            name: None,
            file: None,
            command: Vec::new(),
            env: Vec::new(),
        };
        let names = processes(access, &place).await;
        let runs = |name: &str| names.lines().any(|line| line == name);
        let engine = match () {
            () if runs("postgres") || runs("postmaster") => Some(Engine::Postgres),
            () if runs("mysqld") || runs("mariadbd") => Some(Engine::Mysql),
            () => None,
        };
        if let Some(engine) = engine {
            let server = Database { engine, ..place };
            match names_on(Client { access, database: &server }).await {
                Ok(names) => found.add(
                    names
                        .into_iter()
                        .map(|name| (name.clone(), Database { name: Some(name), ..server.clone() })),
                ),
                Err(error) => found
                    .notes
                    .push(format!("{error}; a table [database.{}] can say how to connect", server.label)),
            }
        } else if let Some((_, store)) = UNSUPPORTED.iter().find(|(process, _)| runs(process)) {
            found.notes.push(format!("{} runs {store}, which is not read", place.label));
        } else {
            let is_program = !names.is_empty() && MemberKind::of(host.id) == MemberKind::Service;
            found.programs.extend(is_program.then(|| place.label.clone()));
            let own = containers.find_files(host.id, SQLITE_MAGIC).await?;
            found.add(own.into_iter().filter(|file| files.insert(file.identity.clone())).map(|file| {
                let stem =
                    Path::new(&file.path).file_stem().unwrap_or_default().to_string_lossy().into_owned();
                (stem, Database { file: Some(Template::literal(&file.path)), ..place.clone() })
            }));
        }
    }
    Ok(found)
}

impl Found {
    /// Adds the databases of one service, each with a name that tells it from the others.
    fn add(&mut self, databases: impl Iterator<Item = (String, Database)>) {
        for (name, mut database) in databases {
            database.label =
                format!("{}-{name}", database.label).chars().filter(|c| !c.is_control()).take(80).collect();
            while self.databases.iter().any(|other| other.label == database.label) {
                database.label.push('_');
            }
            self.databases.push(database);
        }
    }
}

/// Empty for a job that has ended, and for an image without a shell.
async fn processes(access: &dyn Access, place: &Database) -> String {
    let output = Mutex::new(Vec::new());
    let sink = |stream, bytes: &[u8]| output.lock().extend(bytes.iter().filter(|_| stream == Stream::Out));
    let _ = access.run(place, &["/bin/sh", "-c", PROCESSES].map(str::to_owned), &[], &sink).await;
    String::from_utf8_lossy(&output.into_inner()).into_owned()
}

/// The databases of a server, unless it is a replica.
async fn names_on(client: Client<'_>) -> Result<Vec<String>> {
    let query = match client.database.engine {
        Engine::Postgres => {
            "SELECT datname FROM pg_database WHERE datallowconn AND NOT datistemplate AND has_database_privilege(oid, 'CONNECT')
             AND NOT pg_is_in_recovery() ORDER BY 1"
        }
        _ => {
            "SELECT schema_name FROM information_schema.schemata
             WHERE schema_name NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema') AND NOT @@read_only ORDER BY 1"
        }
    };
    Ok(client.rows(&[query.to_owned()]).await?.concat().into_iter().flatten().flatten().collect())
}
