//! Checks rules at rest. Wrong rows are reported once and then remembered, so that a run can go on with the same data.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    io,
    path::Path,
    time::{Duration, SystemTime},
};

use loadgen_scenario::rules::{DataRule, Database, RuleKind};
use tokio::time::{Instant, sleep};

use crate::{
    Access, Cell, DataError, Result, Row,
    client::{Client, cells},
    sql::{Sql, comparable, is_uuid, subquery},
    violations::{Copies, Sent, Violation, Wrong, Wrongs, describe, group},
    writes::Writes,
};

/// How many rows may violate a learned rule before the load.
const MAX_BEFORE: usize = 20_000;
/// How many values of an acknowledged rule are read before the load.
const MAX_OLDER: usize = 1_000_000;
/// How many new rows of a rule one check reads.
const MAX_NEW: usize = 1000;
/// For how long a duplicate has to stay.
const DUPLICATE_PATIENCE: Duration = Duration::from_secs(5);
/// For how long further rows of a reported rule have to stay.
const KNOWN_PATIENCE: Duration = Duration::from_secs(2);
/// The shortest and the longest pause between two checks.
const PAUSES: [Duration; 2] = [Duration::from_millis(150), Duration::from_secs(2)];

/// How long to wait for a system.
#[derive(Debug, Clone, Copy)]
pub struct Patience {
    /// For wrong rows to go away.
    pub rows: Duration,
    /// For a database to answer.
    pub errors: Duration,
}

/// The rules of a run.
pub struct Checker {
    databases: Vec<Database>,
    rules: Vec<DataRule>,
    writes: Writes,
    /// For each rule, the wrong rows that were there before the load, or have been reported.
    remembered: Vec<HashSet<String>>,
    /// For each counted rule, the bounds of each sum before the load.
    bounds: Vec<HashMap<Cell, [f64; 2]>>,
    /// For each written rule, whether rows violated it before the load. Their texts may change, as an age does.
    has_older_rows: Vec<bool>,
    /// The rules that have been reported as findings of their own, each with its group.
    reported: BTreeMap<usize, Vec<usize>>,
    /// For each acknowledged rule, the values before the load. Another run may have sent the same.
    older: Vec<Copies>,
    /// When the load began.
    began: (Instant, SystemTime),
}

impl Checker {
    /// Asks the clients to log their writes into `folder`.
    ///
    /// # Errors
    /// If that file cannot be created.
    pub fn new(databases: &[Database], rules: &[DataRule], folder: &Path) -> io::Result<Self> {
        Ok(Self::with(databases.to_vec(), rules.to_vec(), Writes::create(folder, Some(rules))?))
    }

    pub(crate) fn with(databases: Vec<Database>, rules: Vec<DataRule>, writes: Writes) -> Self {
        let (remembered, older) = (vec![HashSet::new(); rules.len()], vec![Copies::default(); rules.len()]);
        Self {
            has_older_rows: vec![false; rules.len()],
            bounds: vec![HashMap::new(); rules.len()],
            databases,
            rules,
            writes,
            remembered,
            older,
            reported: BTreeMap::new(),
            began: (Instant::now(), SystemTime::now()),
        }
    }

    /// Remembers the rows that violate learned rules before the load.
    ///
    /// # Errors
    /// If a database cannot be read, a query fails, or too many rows violate a rule.
    pub async fn begin(&mut self, access: &dyn Access) -> Result<()> {
        for database in &self.databases {
            let own =
                self.rules.iter().enumerate().filter(|(_, rule)| {
                    rule.database == database.label && rule.kind == RuleKind::Acknowledged
                });
            let (own, queries): (Vec<_>, Vec<_>) = own
                .map(|(index, rule)| {
                    (index, format!("SELECT * FROM {} LIMIT {MAX_OLDER}", subquery(&rule.query)))
                })
                .unzip();
            own.iter().for_each(|index| self.older[*index] = Copies::default());
            let read = Client { access, database }.stream(&queries, |line| {
                self.older[own[line.query]].add(&cells(database.engine, line.bytes));
            });
            read.await.map_err(|error| blame(error, |query| &self.rules[own[query]]))?;
        }
        self.remember(access).await
    }

    async fn remember(&mut self, access: &dyn Access) -> Result<()> {
        for (index, rows) in self.examine(access, MAX_BEFORE + 1).await? {
            let DataRule { name, support, .. } = &self.rules[index];
            if support.is_some() && rows.len() > MAX_BEFORE {
                let reason = format!("more than {MAX_BEFORE} rows violate it before the load");
                return Err(DataError::Rule { name: name.clone(), reason });
            }
            self.has_older_rows[index] = support.is_none();
            for row in rows.into_iter().filter(|_| support.is_some()) {
                self.bounds[index].extend(row.sum.map(|sum| (sum.key, sum.bounds)));
                self.remembered[index].insert(row.text);
            }
        }
        Ok(())
    }

    /// Says when the load begins.
    pub fn set_start(&mut self, start: Instant) {
        let now = Instant::now();
        self.began = (
            start,
            SystemTime::now() + start.saturating_duration_since(now) - now.saturating_duration_since(start),
        );
    }

    /// When the load began.
    pub fn start(&self) -> Instant {
        self.began.0
    }

    /// The rules that have had something to look at.
    pub fn reached(&self) -> impl Iterator<Item = &DataRule> {
        self.rules.iter().filter(|rule| Sent::new(rule, &self.writes.all).is_reached())
    }

    /// The rules whose queries work, and return few enough rows to be remembered. The others get a note.
    pub(crate) async fn usable(
        mut self,
        access: &dyn Access,
        notes: &mut Vec<String>,
    ) -> Result<Vec<DataRule>> {
        loop {
            match self.remember(access).await {
                Ok(()) => return Ok(self.rules),
                Err(DataError::Rule { name, reason }) => {
                    notes.push(format!("the rule {name} is left out: {reason}"));
                    self.rules.retain(|rule| rule.name != name);
                    self = Self::with(self.databases, self.rules, self.writes);
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// The wrong rows that are not remembered, with one call to each database.
    async fn examine(&mut self, access: &dyn Access, most: usize) -> Result<Wrongs> {
        // Before the queries, so that each acknowledged write has had its chance.
        self.writes.update()?;
        let mut wrongs = Wrongs::new();
        for database in &self.databases {
            let client = Client { access, database };
            let own = self.rules.iter().enumerate().filter(|(_, rule)| rule.database == database.label);
            let own = Vec::from_iter(own.map(|(index, rule)| (index, Sent::new(rule, &self.writes.all))));
            let queries = Vec::from_iter(own.iter().map(|(index, sent)| {
                query(client.sql(), &self.rules[*index], sent, self.remembered[*index].len() + most)
            }));
            let mut results = vec![(Vec::new(), Vec::<Row>::new()); own.len()];
            let read = client.stream(&queries, |line| {
                let (header, rows) = &mut results[line.query];
                header.extend_from_slice(&line.header[header.len()..]);
                rows.push(cells(database.engine, line.bytes));
            });
            read.await.map_err(|error| blame(error, |query| &self.rules[own[query].0]))?;
            for ((index, sent), (header, rows)) in own.iter().zip(results) {
                let mut new = sent.wrong(&header, &rows, &self.older[*index]);
                let (before, is_learned) = (&self.bounds[*index], self.rules[*index].support.is_some());
                new.retain(|row| {
                    !self.remembered[*index].contains(&row.text)
                        && !row.sum.as_ref().is_some_and(|sum| sum.may_be_unchanged(before))
                });
                for row in &mut new {
                    row.may_be_older = self.has_older_rows[*index];
                    row.excess = row.sum.as_ref().filter(|_| is_learned).and_then(|sum| sum.excess(before));
                }
                wrongs.extend((!new.is_empty()).then_some((*index, new)));
            }
        }
        Ok(wrongs)
    }

    /// Waits until all rules hold, and reports the violations that stay. `pause_load` says whether the load is to pause, once there is reason to wait.
    /// Returns whether the wait has come to its end, instead of being stopped.
    ///
    /// # Errors
    /// If a database has not answered in time.
    pub async fn at_rest(
        &mut self,
        access: &dyn Access,
        patience: Patience,
        pause_load: &dyn Fn(bool),
        report: &mut dyn FnMut(Violation),
    ) -> Result<bool> {
        let mut waiting = Waiting::new(Instant::now());
        loop {
            let asked = Instant::now();
            match self.examine(access, MAX_NEW).await {
                _ if access.is_stopped() => return Ok(false),
                Ok(mut wrongs) => {
                    waiting.note(&wrongs, asked);
                    self.report_due(&mut wrongs, &waiting, asked, patience.rows, report);
                    // Work in the background may keep some row or other in progress.
                    let waited = asked.saturating_duration_since(waiting.progressed);
                    let only_flickers = waited > 2 * patience.rows + PAUSES[1]
                        || (waited > patience.rows
                            && waiting.older(&wrongs, asked, KNOWN_PATIENCE).is_empty());
                    if wrongs.is_empty() || only_flickers {
                        return Ok(true);
                    }
                }
                Err(error) if asked - waiting.answered >= patience.errors => return Err(error),
                Err(_) => {}
            }
            // Some applications only run their jobs while they get requests.
            pause_load(!(patience.rows / 6..patience.rows / 2).contains(&waiting.began.elapsed()));
            sleep((waiting.began.elapsed() / 4).clamp(PAUSES[0], PAUSES[1])).await;
        }
    }

    /// Reports and removes the rows that have stayed for long enough.
    fn report_due(
        &mut self,
        wrongs: &mut Wrongs,
        waiting: &Waiting,
        now: Instant,
        limit: Duration,
        report: &mut dyn FnMut(Violation),
    ) {
        let lasting = waiting.older(wrongs, now, KNOWN_PATIENCE.min(limit));
        for group in group(&self.rules, &lasting, &self.reported) {
            let (first, is_known) = (group[0], self.reported.contains_key(&group[0]));
            // While a backlog drains, rows that are late may yet be put right.
            let is_due = |row: &&Wrong| match waiting.since[&(first, row.text.clone())] {
                _ if is_known => true,
                since if row.is_duplicate => now - since >= DUPLICATE_PATIENCE.min(limit),
                since => now - since.max(waiting.progressed) >= limit,
            };
            let Some(since) = lasting[&first]
                .iter()
                .filter(is_due)
                .map(|row| waiting.since[&(first, row.text.clone())])
                .min()
            else {
                continue;
            };
            if !is_known {
                self.reported.insert(first, group.clone());
                let began_s =
                    self.began.1.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_secs_f64();
                let at_s = (since - self.began.0).as_secs_f64();
                describe(&self.rules, &lasting, &group, &self.writes.all, began_s, at_s)
                    .into_iter()
                    .for_each(&mut *report);
            }
            for rule in group {
                self.remembered[rule].extend(lasting[&rule].iter().map(|row| row.text.clone()));
            }
        }
        wrongs.retain(|rule, rows| {
            rows.retain(|row| !self.remembered[*rule].contains(&row.text));
            !rows.is_empty()
        });
    }
}

/// The course of one wait.
struct Waiting {
    began: Instant,
    /// When the databases last answered.
    answered: Instant,
    /// Since when each row has been wrong, by its rule.
    since: HashMap<(usize, String), Instant>,
    /// When a row of the first check was last put right.
    progressed: Instant,
    /// When that check began.
    first: Option<Instant>,
}

impl Waiting {
    fn new(began: Instant) -> Self {
        Self { began, answered: began, since: HashMap::new(), progressed: began, first: None }
    }

    fn note(&mut self, wrongs: &Wrongs, now: Instant) {
        let (mut earlier, first) = (std::mem::take(&mut self.since), *self.first.get_or_insert(now));
        for key in wrongs.iter().flat_map(|(rule, rows)| rows.iter().map(|row| (*rule, row.text.clone()))) {
            let since = earlier.remove(&key).unwrap_or(now);
            self.since.entry(key).or_insert(since);
        }
        if earlier.values().any(|since| *since == first) {
            self.progressed = now;
        }
        self.answered = now;
    }

    /// The rows that have been wrong for at least this long.
    fn older(&self, wrongs: &Wrongs, now: Instant, age: Duration) -> Wrongs {
        let older = wrongs.iter().map(|(rule, rows)| {
            (
                *rule,
                Vec::from_iter(
                    rows.iter().filter(|row| now - self.since[&(*rule, row.text.clone())] >= age).cloned(),
                ),
            )
        });
        older.filter(|(_, rows)| !rows.is_empty()).collect()
    }
}

/// Names the rule of a query that has failed.
fn blame<'a>(error: DataError, rule: impl Fn(usize) -> &'a DataRule) -> DataError {
    match error {
        DataError::Query { index, reason, .. } => DataError::Rule { name: rule(index).name.clone(), reason },
        other => other,
    }
}

fn query(sql: Sql, rule: &DataRule, sent: &Sent, most: usize) -> String {
    let rows = subquery(&rule.query);
    if rule.kind != RuleKind::Acknowledged {
        return format!("SELECT * FROM {rows} LIMIT {most}");
    }
    let stored = sql.text(&format!("q.{}", sql.name("value")));
    let (uuids, others): (Vec<_>, Vec<_>) = sent.latest().into_iter().partition(|value| is_uuid(value));
    let [uuids, others] = [uuids, others].map(|values| {
        Vec::from_iter(
            values.into_iter().map(|value| sql.value(&comparable(value))).chain(["NULL".to_owned()]),
        )
        .join(", ")
    });
    format!(
        "SELECT * FROM {rows} WHERE {stored} IN ({others}) OR lower(replace({stored}, '-', '')) IN ({uuids})"
    )
}
