//! `[database.NAME]` and `[rule.NAME]`: rules for stored data, as SQL queries.

use std::collections::BTreeSet;

use toml::{Table, Value};

use super::{Check, checks::by_name};
use crate::{
    document::{Invalid, Item, Section, one_of},
    keys::{format::*, table},
    node::env,
    template::{Template, command},
};

/// The maximum number of rules of a scenario.
pub const MAX_RULES: usize = 1000;

table! {
    DatabaseKeys "database" "`[database.NAME]`" {
        /// `postgres`, `mysql` (also for MariaDB) or `sqlite`; [Databases](../testing/learned-rules.md#databases) explains this table
        engine: Engine = named(Engine::ALL.map(|one| (one.name(), one)).into_iter().chain(Engine::ALIASES))
            .required("\"postgres\", \"mysql\" or \"sqlite\"");
        /// the Compose service or the node in whose container its client runs, or that has its file
        service: Option<String> = string("the name of a service").optional().by_default("this machine");
        /// the name of the database on its server
        name: Option<String> = string("the name of a database").optional().by_default("the client's default");
        /// the file of a SQLite database
        file: Option<Template> = text().read(|item| Template::read(item, "a path")).optional();
        /// `psql`, `mariadb` or `mysql` with the options that connect it
        command: Vec<Template> = command().or_value(Vec::new()).by_default("the server's own client, with the credentials in its environment");
        /// environment variables of the client, such as `PGPASSWORD`
        env: Vec<(String, Template)> = env();
    }
}

table! {
    RuleKeys "rule" "`[rule.NAME]`" {
        /// the rule in a sentence; [The file](../testing/learned-rules.md#the-file) explains this table
        description: Option<String> = string("a sentence").optional().by_default("its name");
        /// a `SELECT` that returns the rows that violate it; for `acknowledged`, the stored values
        query: String = string("a SELECT").required("a SELECT that returns what is wrong");
        /// `acknowledged`, `unique`, `complete`, `counted` or `settles`; it ranks findings
        kind: RuleKind = choice(&RuleKind::ALL, RuleKind::name).or("complete");
        /// the database that it reads
        database: Option<String> = string("the name of a [database]").optional().by_default("the only one");
        /// the tables that it reads; violations that share one can be one finding
        tables: Vec<String> = list(text()).read(names).or_value(Vec::new());
        /// the request that writes its rows
        request: Option<String> = string("the name of a request").optional();
        /// the field of that request or of its response that is in the query's first column, such as `form.title`
        field: Option<String> = string("a field such as \"response.id\"").optional();
        /// for `acknowledged`, the statuses that acknowledge a write
        status: Vec<u32> = list(number()).read(statuses).or_value(Vec::new()).by_default("any success");
        /// for `acknowledged`, whether only a redirect does; a form that is refused is often shown again with 200
        redirects: bool = flag().or(false);
        /// from how many rows it was learned; with this key, rows that violate it before the load are ignored
        support: Option<u32> = count(0..=u32::MAX).optional();
        /// why its violations do not fail a hunt
        accept: Option<String> = string("why the finding is acceptable").optional();
    }
}

/// A kind of database.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Engine {
    /// PostgreSQL.
    Postgres,
    /// MySQL or MariaDB.
    Mysql,
    /// SQLite.
    Sqlite,
}

impl Engine {
    const ALL: [Self; 3] = [Self::Postgres, Self::Mysql, Self::Sqlite];
    const ALIASES: [(&str, Self); 2] = [("postgresql", Self::Postgres), ("mariadb", Self::Mysql)];

    /// Its name in scenarios.
    pub fn name(self) -> &'static str {
        match self {
            Self::Postgres => "postgres",
            Self::Mysql => "mysql",
            Self::Sqlite => "sqlite",
        }
    }
}

/// How to read a database.
#[derive(Debug, Clone, PartialEq)]
pub struct Database {
    /// What rules call it.
    pub label: String,
    /// Its kind.
    pub engine: Engine,
    /// Where its client runs, or its file is, unless on this machine.
    pub service: Option<String>,
    /// Its name on the server.
    pub name: Option<String>,
    /// Its file, for SQLite.
    pub file: Option<Template>,
    /// Its client; empty for the server's own.
    pub command: Vec<Template>,
    /// Further environment variables of that.
    pub env: Vec<(String, Template)>,
}

/// What a rule says. Among equally harmful violations, the earlier kinds are closer to the cause.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RuleKind {
    /// A successful request has left one row, and a failed one at most one.
    Acknowledged,
    /// No two rows have the same values.
    Unique,
    /// No row stays in a passing state.
    Settles,
    /// A row has others that belong to it.
    Complete,
    /// A column is a count or a sum.
    Counted,
}

impl RuleKind {
    const ALL: [Self; 5] = [Self::Acknowledged, Self::Unique, Self::Complete, Self::Counted, Self::Settles];

    /// Its name in scenarios.
    pub fn name(self) -> &'static str {
        match self {
            Self::Acknowledged => "acknowledged",
            Self::Unique => "unique",
            Self::Settles => "settles",
            Self::Complete => "complete",
            Self::Counted => "counted",
        }
    }
}

/// A rule that a query examines.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DataRule {
    /// Its name in reports and signatures.
    pub name: String,
    /// The rule in a sentence.
    pub description: String,
    /// What it says.
    pub kind: RuleKind,
    /// The label of its database.
    pub database: String,
    /// The tables that it reads.
    pub tables: Vec<String>,
    /// A `SELECT`.
    pub query: String,
    /// The request whose field is in the first column.
    pub source: Option<RequestField>,
    /// The statuses that acknowledge a write; empty for any success.
    pub status: Vec<u32>,
    /// Whether only a redirect does.
    pub redirects: bool,
    /// From how many rows it was learned, if it was.
    pub support: Option<u32>,
    /// Why its violations do not fail a hunt.
    pub accept: Option<String>,
}

/// A value that a request sends or receives.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RequestField {
    /// The name of the request.
    pub request: String,
    /// Where the value is, such as `form.title` or `response.id`.
    pub field: String,
}

impl Database {
    /// The keys of its table.
    pub fn to_table(&self) -> Table {
        let sources = self.command.iter().map(|word| Value::from(word.source()));
        let env = self.env.iter().map(|(name, value)| (name.clone(), Value::from(value.source())));
        entries([
            ("engine", Some(self.engine.name().into())),
            ("service", self.service.as_deref().map(Value::from)),
            ("name", self.name.as_deref().map(Value::from)),
            ("file", self.file.as_ref().map(|file| file.source().into())),
            ("command", (!self.command.is_empty()).then(|| Vec::from_iter(sources).into())),
            ("env", (!self.env.is_empty()).then(|| Table::from_iter(env).into())),
        ])
    }
}

impl DataRule {
    /// The keys of its table.
    pub fn to_table(&self) -> Table {
        entries([
            ("description", Some(self.description.as_str().into())),
            ("kind", Some(self.kind.name().into())),
            ("support", self.support.map(Value::from)),
            ("database", Some(self.database.as_str().into())),
            ("tables", Some(self.tables.clone().into())),
            ("request", self.source.as_ref().map(|source| source.request.as_str().into())),
            ("field", self.source.as_ref().map(|source| source.field.as_str().into())),
            ("status", (!self.status.is_empty()).then(|| self.status.clone().into())),
            ("redirects", self.redirects.then_some(true.into())),
            ("query", Some(self.query.as_str().into())),
            ("accept", self.accept.as_deref().map(Value::from)),
        ])
    }

    /// The signature of a finding that violates it.
    pub fn signature(&self) -> String {
        format!("wrong_answer/check/{}", self.name)
    }
}

fn entries<const N: usize>(all: [(&str, Option<Value>); N]) -> Table {
    all.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value?))).collect()
}

fn names(list: &Item) -> Result<Vec<String>, Invalid> {
    list.array("a list of tables")?.iter().map(|name| name.string("a name").map(str::to_owned)).collect()
}

fn statuses(list: &Item) -> Result<Vec<u32>, Invalid> {
    list.array("statuses such as [201]")?.iter().map(|status| status.integer_u32(100..=599)).collect()
}

fn database((label, item): (String, Item)) -> Result<Database, Invalid> {
    let keys = DatabaseKeys::of(&item)?;
    let engine = keys.engine()?;
    let foreign: &[&str] = if engine == Engine::Sqlite { &["name", "command", "env"] } else { &["file"] };
    if let Some(item) = foreign.iter().find_map(|key| keys.get(key)) {
        return Err(item.invalid(format!("is not for {}", engine.name()), "no such key"));
    }
    let (service, file, command) = (keys.service()?, keys.file()?, keys.command()?);
    match engine {
        Engine::Sqlite if file.is_none() => Err(keys.invalid("file", "missing", "the path of the database")),
        // A client without options would connect to this machine's own server.
        Engine::Postgres | Engine::Mysql if service.is_none() && command.is_empty() => {
            Err(keys.invalid("service", "missing", "the service of the server, or the command of a client"))
        }
        _ => Ok(Database { label, engine, service, name: keys.name()?, file, command, env: keys.env()? }),
    }
}

fn rule((name, item): (String, Item), labels: &[&str], checks: &[Check]) -> Result<DataRule, Invalid> {
    let keys = RuleKeys::of(&item)?;
    if checks.iter().any(|check| check.name == name) {
        return Err(item.invalid("has the name of a check", "another name"));
    }
    let database = match (keys.database()?, labels) {
        (_, []) => return Err(item.invalid("has no database", "a table [database.NAME]")),
        (None, [only]) => (*only).to_owned(),
        (Some(label), _) if labels.contains(&&*label) => label,
        (None, _) => return Err(keys.invalid("database", "missing", one_of(labels))),
        (Some(_), _) => return Err(keys.invalid("database", "is unknown", one_of(labels))),
    };
    let kind = keys.kind()?;
    let source = match (keys.request()?, keys.field()?) {
        (Some(request), Some(field)) => Some(RequestField { request, field }),
        (None, None) if kind != RuleKind::Acknowledged => None,
        (None, _) => return Err(keys.invalid("request", "missing", "the name of a request")),
        (_, None) => return Err(keys.invalid("field", "missing", "a field such as \"response.id\"")),
    };
    Ok(DataRule {
        description: keys.description()?.unwrap_or_else(|| name.clone()),
        name,
        kind,
        database,
        tables: keys.tables()?,
        query: keys.query()?,
        source,
        status: keys.status()?,
        redirects: keys.redirects()?,
        support: keys.support()?,
        accept: keys.accept()?,
    })
}

/// `others` are the labels of databases that another file defines.
pub(crate) fn read(
    root: &Section,
    checks: &[Check],
    others: &[&str],
) -> Result<(Vec<Database>, Vec<DataRule>), Invalid> {
    let all =
        |key, expected| root.get(key).map_or(Ok(Vec::new()), |table| by_name(&table, expected, MAX_RULES));
    let databases = all("database", "a table for each database, such as [database.db]")?;
    let databases: Vec<_> = databases.into_iter().map(database).collect::<Result<_, _>>()?;
    let rules = all("rule", "a table for each rule, such as [rule.orders-are-paid]")?;
    let labels = BTreeSet::from_iter(databases.iter().map(|one| &*one.label).chain(others.iter().copied()));
    let labels = Vec::from_iter(labels);
    let rules = rules.into_iter().map(|one| rule(one, &labels, checks)).collect::<Result<_, _>>()?;
    Ok((databases, rules))
}
