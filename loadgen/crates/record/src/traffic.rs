//! What HTTP requests record beside the history: `timings.csv`, `matches.csv` and `flows.bin`.

use std::{collections::BTreeMap, path::Path};

use loadgen_scenario::Scenario;
use serde::{Deserialize, Serialize};

use crate::{
    Bounds, Operation, Operations, RecordError, file, rows,
    table::{Storage, Table},
};

/// No count is higher, so that sums cannot overflow.
const MAX_COUNT: u64 = 1 << 50;

/// Where the time of one kind of request went, and what was transferred.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Timing {
    /// The name of the request.
    pub operation: String,
    /// How many got a whole response. The times are sums over these.
    pub responses: u64,
    /// The time in the load generator: from being due to being sent, and waiting for memory, ms.
    pub queued_ms: f64,
    /// The time for name lookups, TCP and TLS, ms.
    pub connecting_ms: f64,
    /// The time from sending to the head of the response, ms.
    pub first_byte_ms: f64,
    /// The time from there to its last byte, ms.
    pub receiving_ms: f64,
    /// The size of the request bodies, bytes.
    pub sent_bytes: u64,
    /// The size of the response bodies before decompression, bytes.
    pub received_bytes: u64,
    /// How many connections were opened.
    pub connections: u64,
    /// How many requests were repeated because the server had closed an idle connection.
    pub repeats: u64,
    /// How many timed out after their response had waited for the load generator's memory.
    #[serde(default)]
    pub unread: u64,
    /// How many were rejected while they had cookies that the scenario has not asked for.
    #[serde(default)]
    pub rejected_with_cookies: u64,
}

impl Timing {
    /// Adds the figures of another.
    pub fn merge(&mut self, other: &Self) {
        self.responses += other.responses;
        self.queued_ms += other.queued_ms;
        self.connecting_ms += other.connecting_ms;
        self.first_byte_ms += other.first_byte_ms;
        self.receiving_ms += other.receiving_ms;
        self.sent_bytes += other.sent_bytes;
        self.received_bytes += other.received_bytes;
        self.connections += other.connections;
        self.repeats += other.repeats;
        self.unread += other.unread;
        self.rejected_with_cookies += other.rejected_with_cookies;
    }

    /// The mean times of queueing, connecting, waiting for the first byte and receiving, ms.
    pub fn means_ms(&self) -> [f64; 4] {
        [self.queued_ms, self.connecting_ms, self.first_byte_ms, self.receiving_ms]
            .map(|sum| sum / self.responses.max(1) as f64)
    }
}

impl rows::Row for Timing {
    const MAX_ROWS: usize = 2000;
    const MAX_BYTES: u64 = 1 << 20;

    fn check(&self, bounds: Bounds<'_>) -> Result<(), RecordError> {
        let counts = [
            self.responses,
            self.sent_bytes,
            self.received_bytes,
            self.connections,
            self.repeats,
            self.unread,
            self.rejected_with_cookies,
        ];
        let times = self.means_ms().map(|ms| if ms >= 0.0 { ms as u64 } else { u64::MAX });
        counts.into_iter().chain(times).try_for_each(|figure| bounds.most("a figure", figure, MAX_COUNT))
    }
}

/// How often a response rule of the type `ok` applied, logins included.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RuleMatches {
    /// The name of the request.
    pub operation: String,
    /// The index of the rule in its `responses`.
    pub rule: usize,
    /// How many responses it matched.
    pub matched: u64,
    /// How many responses to the request succeeded without matching any rule.
    pub unmatched: u64,
}

impl rows::Row for RuleMatches {
    const MAX_ROWS: usize = 10_000;
    const MAX_BYTES: u64 = 4 << 20;

    fn check(&self, bounds: Bounds<'_>) -> Result<(), RecordError> {
        bounds.most("a count", self.matched.max(self.unmatched), MAX_COUNT)
    }
}

/// The figures of a run's HTTP requests.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Traffic {
    /// For each request of the load.
    pub timings: Vec<Timing>,
    /// For each success rule of a load test.
    pub matches: Vec<RuleMatches>,
}

impl Traffic {
    /// Reads that of a folder. It is empty without HTTP templates.
    ///
    /// # Errors
    /// If a file is there and cannot be read.
    pub fn read(folder: &Path) -> Result<Self, RecordError> {
        Ok(Self {
            timings: rows::read_optional(&folder.join(file::TIMINGS))?,
            matches: rows::read_optional(&folder.join(file::MATCHES))?,
        })
    }

    /// Writes the sum of these into a folder.
    ///
    /// # Errors
    /// If a file cannot be written.
    pub fn write(folder: &Path, parts: &[Self]) -> Result<(), RecordError> {
        let mut timings = BTreeMap::<_, Timing>::new();
        for one in parts.iter().flat_map(|part| &part.timings) {
            timings.entry(&one.operation).and_modify(|sum| sum.merge(one)).or_insert_with(|| one.clone());
        }
        let mut matches = BTreeMap::new();
        for one in parts.iter().flat_map(|part| &part.matches) {
            let none = || RuleMatches { matched: 0, unmatched: 0, ..one.clone() };
            let sum = matches.entry((&one.operation, one.rule)).or_insert_with(none);
            sum.matched += one.matched;
            sum.unmatched += one.unmatched;
        }
        rows::write_optional(&folder.join(file::TIMINGS), &Vec::from_iter(timings.into_values()))?;
        rows::write_optional(&folder.join(file::MATCHES), &Vec::from_iter(matches.into_values()))
    }

    /// Points out cookies that may have caused errors, and success rules that never matched while responses succeeded.
    pub fn warnings(&self) -> impl Iterator<Item = String> {
        let cookies = self.timings.iter().find(|one| one.rejected_with_cookies > 0).map(|one| {
            format!(
                "{} failed with cookies from earlier responses; client.cookies = false sends none, as up to 0.1.3",
                one.operation
            )
        });
        let rules = self.matches.iter().filter(|one| one.matched == 0 && one.unmatched > 0).map(|one| {
            format!(
                "the rule client.http.{}.responses[{}] never matched, and any 2xx counted as ok; use `expect` to \
                 require it",
                one.operation, one.rule
            )
        });
        cookies.into_iter().chain(rules)
    }
}

/// Whether the run has ended before this flow.
pub fn is_cut_off(flow: &Operation) -> bool {
    flow.sent_ns().is_some() && flow.done_ns().is_none()
}

/// The flows in a run's `flows.bin` or `flow-durations.bin`.
///
/// # Errors
/// If their file is there and cannot be read.
pub fn read_flows(
    path: &Path,
    scenario: &Scenario,
    storage: &Storage,
) -> Result<Table<Operation>, RecordError> {
    let mut flows = Table::new(storage);
    if path.metadata().is_ok_and(|about| about.len() > 0) {
        for flow in Operations::open(path, scenario.operation_names())? {
            flows.push(flow?);
        }
    }
    Ok(flows)
}
