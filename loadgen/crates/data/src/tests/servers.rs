//! The same shop in PostgreSQL, MariaDB and MySQL.

use std::{
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use loadgen_scenario::{
    rules::{Database, Engine},
    template::Template,
};
use test_support::processes::wait_until;

use super::{
    Site, effects::a_journal_shows_the_changes_of_a_large_table,
    learns_the_rules_of_the_shop_and_finds_each_defect, schemas::finds_a_uuid_in_any_form,
};
use crate::{catalog::separate_sequences, client::Client};

/// Runs a script that creates and starts a server in its working directory, as a user other than root.
fn start(engine: Engine, program: Option<PathBuf>, script: &str, client: &[&str]) -> Option<Site> {
    let Some(program) = program.filter(|program| program.exists()) else {
        test_support::skip(format_args!("there is no server for {}", engine.name()));
        return None;
    };
    let folder = tempfile::tempdir().unwrap();
    let client =
        Vec::from_iter(client.iter().map(|word| word.replace("DIR", folder.path().to_str().unwrap())));
    let mut server = Command::new("unshare");
    server.args(["--user", "--map-user=65534", "--map-group=65534", "sh", "-ec", script]).arg(program);
    let server = server.current_dir(&folder).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    let command = client.iter().map(|word| Template::literal(word)).collect();
    let database = Database { engine, file: None, command, ..Site::sqlite().database.clone() };
    let site = Site { database, server: Some(server), folder };
    wait_until("the server answers", || {
        Command::new(&client[0]).args(&client[1..]).stdin(Stdio::null()).output().unwrap().status.success()
    });
    Some(site)
}

async fn separates_sequences(site: &Site, serial: &str) {
    site.execute(&format!("CREATE TABLE \"a'\" (id {serial}, n int); CREATE TABLE b (id {serial}, n int); INSERT INTO b (n) VALUES (0)")).await;
    let client = Client { access: site, database: &site.database };
    let ids = separate_sequences(client).await.unwrap();
    site.execute("INSERT INTO \"a'\" (n) VALUES (1); INSERT INTO b (n) VALUES (1)").await;
    let queries = ["a'", "b"].map(|table| format!("SELECT max(id) FROM {}", client.sql().name(table)));
    let new = client.rows(&queries).await.unwrap().concat().concat();
    let new = Vec::from_iter(new.into_iter().flatten().map(|id| id.parse::<i64>().unwrap()));
    assert!(new.iter().all(|id| ids.contains(id)) && new[0].abs_diff(new[1]) > 50_000, "{new:?} {ids:?}");
}

#[tokio::test(start_paused = true)]
#[ignore = "slow: .ci/run --all runs it"]
async fn postgres_learns_the_rules_of_the_shop_and_finds_each_defect() {
    let programs = std::fs::read_dir("/usr/lib/postgresql")
        .into_iter()
        .flatten()
        .map(|version| version.unwrap().path().join("bin"));
    let script = r#""$0/initdb" --no-sync --encoding=UTF8 --locale=C --username=shop data; exec "$0/postgres" -D data -F -h '' -k "$PWD""#;
    let Some(site) = start(
        Engine::Postgres,
        programs.max(),
        script,
        &["psql", "--host=DIR", "--username=shop", "--dbname=postgres"],
    ) else {
        return;
    };
    separates_sequences(&site, "serial PRIMARY KEY").await;
    site.execute("CREATE SCHEMA own; ALTER ROLE shop SET search_path = own").await;
    finds_a_uuid_in_any_form(&site, "bytea", |hex| format!("decode('{hex}', 'hex')")).await;
    site.execute("ALTER ROLE shop RESET search_path").await;
    learns_the_rules_of_the_shop_and_finds_each_defect(&site).await;
    a_journal_shows_the_changes_of_a_large_table(&site).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow: .ci/run --all runs it"]
async fn mariadb_learns_the_rules_of_the_shop_and_finds_each_defect() {
    let script = r#"mkdir -p data/shop; exec "$0" --no-defaults --datadir="$PWD/data" --socket="$PWD/socket" --skip-networking --skip-grant-tables"#;
    let client = ["mariadb", "--no-defaults", "--socket=DIR/socket", "--database=shop"];
    let Some(site) = start(Engine::Mysql, Some(Path::new("/usr/sbin/mariadbd").into()), script, &client)
    else {
        return;
    };
    learns_from_mysql(&site).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow: .ci/run --all runs it"]
async fn oracles_mysql_learns_the_rules_of_the_shop_and_finds_each_defect() {
    // Debian has only MariaDB, so `.ci/run databases` installs it there.
    let programs = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../target/mysql/bin");
    let script = r#"echo 'CREATE DATABASE shop;' > init.sql; "$0/mysqld" --no-defaults --datadir="$PWD/data" --initialize-insecure
        exec "$0/mysqld" --no-defaults --datadir="$PWD/data" --socket="$PWD/socket" --skip-networking --mysqlx=OFF --init-file="$PWD/init.sql""#;
    let program = programs.join("mysql");
    let client =
        [program.to_str().unwrap(), "--no-defaults", "--user=root", "--socket=DIR/socket", "--database=shop"];
    let Some(site) = start(Engine::Mysql, Some(programs.clone()), script, &client) else { return };
    learns_from_mysql(&site).await;
}

async fn learns_from_mysql(site: &Site) {
    site.execute(
        "SET sql_mode = ''; CREATE TABLE posts (id int AUTO_INCREMENT PRIMARY KEY, day date DEFAULT '0000-00-00');
         SET GLOBAL sql_mode = 'TRADITIONAL'",
    )
    .await;
    separates_sequences(site, "int AUTO_INCREMENT PRIMARY KEY").await;
    finds_a_uuid_in_any_form(site, "binary(16)", |hex| format!("x'{hex}'")).await;
    learns_the_rules_of_the_shop_and_finds_each_defect(site).await;
    a_journal_shows_the_changes_of_a_large_table(site).await;
}
