//! Watches the databases of a system during a load without faults, and writes down the rules that held.

use std::{io, ops::Range, path::Path, time::Duration};

use loadgen_record::quantity::counted;
use loadgen_scenario::rules::{DataRule, Database, MAX_RULES};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};
use toml::Table;

use crate::{
    Access, Checker, DataError, Result,
    capture::Capture,
    catalog,
    client::Client,
    discover::{Found, discover},
    propose::{MIN_ROWS, Written, propose},
    writes::Writes,
};

/// The shortest pause between two samples.
const SAMPLE_PAUSE: Duration = Duration::from_millis(150);
/// Data that has not changed for this long is at rest.
const QUIET: Duration = Duration::from_secs(2);
/// Heartbeats change some data for ever, so the wait for that ends after this.
const MAX_WAIT: Duration = Duration::from_secs(12);

/// What a run has learned.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Learned {
    /// The tables `database` and `rule` of a scenario.
    pub tables: Table,
    /// What the user should know, such as stores that were not read.
    pub notes: Vec<String>,
    /// The services that may clean up data when they start, besides the nodes.
    pub programs: Vec<String>,
    /// Whether a note is about something that has held for nearly all rows.
    pub has_exceptions: bool,
}

/// The databases of a run that learns.
pub struct Learner {
    named: Vec<Database>,
    is_private: bool,
    writes: Writes,
    /// Each with the IDs that its sequences were given.
    captures: Vec<(Database, Capture, Range<i64>)>,
    notes: Vec<String>,
    programs: Vec<String>,
}

impl Learner {
    /// Asks the clients to log their writes into `folder`. `is_private` says that the run has created or copied the data of
    /// its containers, so that it may change their sequences.
    ///
    /// # Errors
    /// If that file cannot be created.
    pub fn new(named: &[Database], is_private: bool, folder: &Path) -> io::Result<Self> {
        let writes = Writes::create(folder, None)?;
        let (captures, notes, programs) = Default::default();
        Ok(Self { named: named.to_vec(), is_private, writes, captures, notes, programs })
    }

    /// Finds the databases, and reads them before the load.
    ///
    /// # Errors
    /// If there is none with a table, or one that the scenario names cannot be read.
    pub async fn begin(&mut self, access: &dyn Access) -> Result<()> {
        let Found { databases, notes, programs } = discover(access, &self.named).await?;
        (self.notes, self.programs) = (notes, programs);
        // The rows of logins are there before the load.
        self.writes.update()?;
        self.writes.all.clear();
        let mut empty = Vec::new();
        for database in databases {
            match self.capture(Client { access, database: &database }).await {
                Ok(Some((capture, ids))) => self.captures.push((database, capture, ids)),
                Ok(None) => empty.push(database.label),
                Err(error) if self.named.contains(&database) => return Err(error),
                Err(error) => self.notes.push(error.to_string()),
            }
        }
        match &empty[..] {
            _ if !self.captures.is_empty() => Ok(()),
            [] => Err(self.nothing(
                "found no PostgreSQL, MySQL, MariaDB or SQLite database to learn from; name one in a table [database.NAME], or \
                 write a [check] for another kind of store",
            )),
            empty => Err(self.nothing(&format!(
                "there is no table in {}; create the schema before the load, as in a job that the application depends on",
                empty.join(" or ")
            ))),
        }
    }

    async fn capture(&mut self, client: Client<'_>) -> Result<Option<(Capture, Range<i64>)>> {
        let (tables, label) = (catalog::read(client).await?, &client.database.label);
        if tables.is_empty() {
            return Ok(None);
        }
        let is_own = self.is_private && client.is_own_server();
        let ids = match if is_own { catalog::separate_sequences(client).await } else { Ok(0..0) } {
            Ok(ids) => ids,
            Err(error) => {
                self.notes.push(format!(
                    "only names and foreign keys show how the tables of {label} are related: {error}"
                ));
                0..0
            }
        };
        let capture = Capture::begin(client, tables).await?;
        self.notes.extend(capture.unread().map(|(table, why)| format!("{} of {label} {why}", table.label())));
        Ok(Some((capture, ids)))
    }

    fn nothing(&self, why: &str) -> DataError {
        DataError::Nothing(
            self.notes.iter().fold(why.to_owned(), |text, note| format!("{text}\nnote: {note}")),
        )
    }

    /// Looks at the newest rows, to see the states that they pass through. Returns a hash of them, and how long to pause.
    pub async fn sample(&mut self, access: &dyn Access) -> (u64, Duration) {
        let (began, mut digest) = (Instant::now(), 0);
        for (database, capture, _) in &mut self.captures {
            // A lasting error shows in the last reading.
            digest ^= capture.sample(Client { access, database }).await.unwrap_or_default();
        }
        (digest, SAMPLE_PAUSE.max(2 * began.elapsed()))
    }

    /// Lets the data come to rest after the load, and proposes rules.
    ///
    /// # Errors
    /// If a database cannot be read, or no rule has enough rows.
    pub async fn finish(mut self, access: &dyn Access) -> Result<Learned> {
        let (began, mut last) = (Instant::now(), (0, Instant::now()));
        while last.1.elapsed() < QUIET && began.elapsed() < MAX_WAIT && !access.is_stopped() {
            let (digest, pause) = self.sample(access).await;
            last = if digest == last.0 { last } else { (digest, Instant::now()) };
            sleep(pause).await;
        }
        self.writes.update()?;
        let (mut databases, mut rules, mut rows) = (Vec::new(), Vec::<DataRule>::new(), 0);
        let mut has_exceptions = false;
        for (database, capture, ids) in std::mem::take(&mut self.captures) {
            let tables = capture.finish(Client { access, database: &database }).await?;
            rows += tables.iter().map(|(_, changes)| changes.added.len()).sum::<usize>();
            let (proposed, nearly) =
                propose(&Written { database: &database, tables: &tables, ids, writes: &self.writes.all });
            has_exceptions |= !nearly.is_empty();
            self.notes.extend(nearly.iter().map(|sentence| format!("without any fault, {sentence}")));
            for mut rule in proposed {
                let name = rule.name.clone();
                for number in 2.. {
                    if rules.iter().all(|other| other.name != rule.name) {
                        break;
                    }
                    rule.name = format!("{name}-{number}");
                }
                rules.push(rule);
            }
            databases.push(database);
        }
        self.note_rare_writes();
        rules.sort_by_key(|rule| rule.kind);
        self.notes.extend(
            (rules.len() > MAX_RULES)
                .then(|| format!("only the first {MAX_RULES} of {} rules are kept", rules.len())),
        );
        rules.truncate(MAX_RULES);
        let labels = Vec::from_iter(databases.iter().map(|one| &*one.label)).join(" or ");
        let nothing = self.nothing(&match rows {
            0 => format!("the load wrote nothing to {labels}; add a request that creates something, and see with `evaluation try -v` that it works"),
            _ => format!(
                "no rule follows from the {} that the load wrote; each needs {MIN_ROWS} new rows, so raise --duration, or add a request \
                 that creates something with {{{{ value }}}} in it",
                counted(rows as u64, "row")
            ),
        });
        let rules =
            Checker::with(databases.clone(), rules, self.writes).usable(access, &mut self.notes).await?;
        if rules.is_empty() {
            return Err(nothing);
        }
        // The scenario has its own, with their secrets.
        databases.retain(|database| {
            !self.named.contains(database) && rules.iter().any(|rule| rule.database == database.label)
        });
        let tables = [
            (
                "database",
                Table::from_iter(databases.iter().map(|one| (one.label.clone(), one.to_table().into()))),
            ),
            ("rule", Table::from_iter(rules.iter().map(|one| (one.name.clone(), one.to_table().into())))),
        ];
        Ok(Learned {
            tables: tables
                .into_iter()
                .filter(|(_, table)| !table.is_empty())
                .map(|(key, table)| (key.to_owned(), table.into()))
                .collect(),
            notes: self.notes,
            programs: self.programs,
            has_exceptions,
        })
    }

    fn note_rare_writes(&mut self) {
        let mut counts = std::collections::BTreeMap::<&str, [usize; 2]>::new();
        for write in &self.writes.all {
            counts.entry(&write.request).or_default()[usize::from(write.is_ok)] += 1;
        }
        for (request, [failed, ok]) in counts {
            match (failed, ok) {
                (_, MIN_ROWS..) | (0, 0) => {}
                (0, _) => self.notes.push(format!(
                    "{request} was only sent {ok} times, which is too few for a rule; raise --duration"
                )),
                _ => self.notes.push(format!(
                    "{request} succeeded only {ok} of {} times; `evaluation try -v` shows its response",
                    ok + failed
                )),
            }
        }
    }
}
