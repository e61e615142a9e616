//! A short summary of a run: rates, latencies and errors.

use std::{
    collections::{BTreeMap, HashMap},
    fmt,
    path::Path,
    time::Duration,
};

use loadgen_console::table;
use loadgen_record::{
    HistoryReader, HistoryRecord, RecordError, file,
    interval::Reasons,
    statistics::{LatencyRecorder, Precision},
};
use loadgen_scenario::{OperationId, OutcomeKind, Scenario};
use serde::Serialize;

/// The summary of a run. Only operations that were due outside warm-up stages count.
#[derive(Debug, Clone, Serialize)]
pub struct Summary {
    /// How the gaps between operations were drawn.
    pub arrival: &'static str,
    /// A warning about the meaning of these figures, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub caveat: Option<&'static str>,
    /// How long the measured stages were planned to last, s.
    pub measured_s: f64,
    /// Operations that were due per second.
    pub offered_per_s: f64,
    /// The throughput: successes that arrived in the measured stages, per second.
    pub answered_per_s: f64,
    /// How long after their due times operations were sent; `None` if none was.
    pub send_error: Option<Latency>,
    /// All operations together.
    pub all: Operations,
    /// Each kind of operation that was due.
    pub operations: BTreeMap<&'static str, Operations>,
    /// Why operations were not answered, and how many.
    pub errors: Reasons,
    /// The order of the table.
    #[serde(skip)]
    order: Vec<&'static str>,
}

/// How operations ended.
#[derive(Debug, Clone, Serialize)]
pub struct Operations {
    /// How many were due.
    pub offered: u64,
    /// The number of operations with each outcome.
    #[serde(flatten)]
    pub outcomes: BTreeMap<&'static str, u64>,
    /// The time from the due time of an operation to its answer; `None` if none was answered.
    pub latency: Option<Latency>,
}

/// Quantiles of durations, in milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub struct Latency {
    /// The mean latency, ms.
    pub mean_ms: f64,
    /// The median, ms.
    pub p50_ms: f64,
    /// The 95th percentile, ms.
    pub p95_ms: f64,
    /// The 99th percentile, ms.
    pub p99_ms: f64,
    /// The highest latency, ms.
    pub max_ms: f64,
}

impl Latency {
    fn of(times: LatencyRecorder) -> Option<Self> {
        let times = times.finish();
        Some(Self {
            mean_ms: times.mean_ms()?,
            p50_ms: times.quantile_ms(0.5)?,
            p95_ms: times.quantile_ms(0.95)?,
            p99_ms: times.quantile_ms(0.99)?,
            max_ms: times.quantile_ms(1.0)?,
        })
    }
}

/// Counts operations while a history is read.
struct Tally {
    offered: u64,
    outcomes: BTreeMap<&'static str, u64>,
    answered: LatencyRecorder,
}

impl Tally {
    fn new() -> Self {
        let outcomes = OutcomeKind::ALL.map(|kind| (kind.name(), 0)).into();
        Self { offered: 0, outcomes, answered: times() }
    }

    fn end(&mut self, outcome: OutcomeKind, took_ns: i64) {
        self.offered += 1;
        *self.outcomes.entry(outcome.name()).or_default() += 1;
        if outcome == OutcomeKind::Ok {
            note(&mut self.answered, took_ns);
        }
    }

    fn operations(self) -> Operations {
        let Self { offered, outcomes, answered } = self;
        Operations { offered, outcomes, latency: Latency::of(answered) }
    }
}

fn times() -> LatencyRecorder {
    LatencyRecorder::new(Precision::ThreeDigits)
}

fn note(times: &mut LatencyRecorder, ns: i64) {
    times.add(Some(u64::try_from(ns).unwrap_or(0)));
}

impl Summary {
    /// Reads the history of the run in `folder`. If the load was `stopped` early, it lasted until the last operation that
    /// was due.
    ///
    /// # Errors
    /// If it cannot be read.
    pub fn of(folder: &Path, scenario: &Scenario, stopped: bool) -> Result<Self, RecordError> {
        let is_measured = |due_ns| scenario.load.is_measured(due_ns);
        let mut open: HashMap<u64, (OperationId, i64)> = HashMap::new();
        let (mut kinds, mut all) = (BTreeMap::<OperationId, Tally>::new(), Tally::new());
        let (mut late, mut errors) = (times(), Reasons::default());
        let mut end = |kind, outcome, took_ns| {
            all.end(outcome, took_ns);
            kinds.entry(kind).or_insert_with(Tally::new).end(outcome, took_ns);
        };
        let mut last_due_ns = 0;
        // Those after the last request do not count if the load was stopped then.
        let (mut arrived, mut arrived_by_last_due) = (0, 0);
        let length_ns = scenario.load.length().as_nanos() as i64;
        for record in HistoryReader::open(&folder.join(file::HISTORY))? {
            let record = record?;
            if let HistoryRecord::Invoke { due_ns, .. }
            | HistoryRecord::InvokeNamed { due_ns, .. }
            | HistoryRecord::Shed { due_ns, .. } = &record
            {
                last_due_ns = last_due_ns.max(u64::try_from(*due_ns).unwrap_or(0));
                arrived_by_last_due = arrived;
            }
            match record {
                HistoryRecord::Invoke { op, due_ns, at_ns, .. }
                | HistoryRecord::InvokeNamed { op, due_ns, at_ns, .. }
                    if is_measured(due_ns) =>
                {
                    note(&mut late, at_ns - due_ns);
                    open.extend(record.sent().map(|sent| (op, (sent.kind, due_ns))));
                }
                HistoryRecord::Complete { op, at_ns, outcome } => {
                    arrived += u64::from(
                        outcome.kind() == OutcomeKind::Ok && is_measured(at_ns) && at_ns < length_ns,
                    );
                    if let Some((kind, due_ns)) = open.remove(&op) {
                        end(kind, outcome.kind(), at_ns - due_ns);
                        errors.end(scenario.operation_name(kind), &outcome);
                    }
                }
                HistoryRecord::Shed { due_ns, kind, .. } if is_measured(due_ns) => {
                    end(kind, OutcomeKind::Shed, 0);
                    errors.shed(scenario.operation_name(kind));
                }
                HistoryRecord::Invoke { .. }
                | HistoryRecord::InvokeNamed { .. }
                | HistoryRecord::Shed { .. } => {}
            }
        }
        for (kind, _) in open.into_values() {
            end(kind, OutcomeKind::Unknown, 0);
        }
        let ended = if stopped { Duration::from_nanos(last_due_ns) } else { scenario.load.length() };
        let measured = measured(scenario, ended);
        let all = all.operations();
        Ok(Self {
            arrival: scenario.load.arrival.name(),
            caveat: scenario.load.arrival.caveat(),
            measured_s: measured.as_secs_f64(),
            offered_per_s: rate(all.offered, measured),
            answered_per_s: rate(if stopped { arrived_by_last_due } else { arrived }, measured),
            send_error: Latency::of(late),
            all,
            operations: kinds
                .into_iter()
                .map(|(kind, tally)| (scenario.operation_name(kind), tally.operations()))
                .collect(),
            errors,
            order: scenario
                .operations_in_order()
                .into_iter()
                .map(|kind| scenario.operation_name(kind))
                .collect(),
        })
    }
}

/// The total length of the measured stages, if the load ended at the time `ended`.
fn measured(scenario: &Scenario, ended: Duration) -> Duration {
    let (mut begins, mut measured) = (Duration::ZERO, Duration::ZERO);
    for stage in &scenario.load.stages {
        let lasted = ended.saturating_sub(begins).min(stage.length);
        measured += if stage.warmup { Duration::ZERO } else { lasted };
        begins += stage.length;
    }
    measured
}

/// Operations per second; 0 if nothing was measured.
fn rate(operations: u64, measured: Duration) -> f64 {
    if measured.is_zero() { 0.0 } else { operations as f64 / measured.as_secs_f64() }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { measured_s, offered_per_s, answered_per_s, send_error, all, operations, errors, .. } =
            self;
        self.caveat.iter().try_for_each(|caveat| writeln!(f, "{caveat}"))?;
        write!(
            f,
            "{offered_per_s:.1} requests/s offered for {measured_s:.1} s, {answered_per_s:.1}/s succeeded"
        )?;
        if let Some(Latency { p50_ms, p99_ms, .. }) = send_error {
            write!(f, "; generator lag {p50_ms:.2} ms (p50), {p99_ms:.2} ms (p99)")?;
        }
        writeln!(f)?;
        let mut rows = Vec::from_iter(operations.iter().map(|(name, row)| (*name, row)));
        rows.sort_by_cached_key(|(name, _)| self.order.iter().position(|other| other == name));
        rows.push(("all", all));
        let head = ["", "due"].into_iter().chain(OutcomeKind::ALL.map(OutcomeKind::name));
        let head = head.chain(["mean", "p50", "p95", "p99", "max ms"]).map(str::to_owned).collect();
        let rows = rows.into_iter().map(|(name, Operations { offered, outcomes, latency })| {
            let counts = OutcomeKind::ALL.map(|kind| outcomes[kind.name()].to_string());
            let times = latency.map_or([None; 5], |Latency { mean_ms, p50_ms, p95_ms, p99_ms, max_ms }| {
                [mean_ms, p50_ms, p95_ms, p99_ms, max_ms].map(Some)
            });
            let times = times.map(|ms| ms.map_or_else(|| "-".to_owned(), |ms| format!("{ms:.2}")));
            [name.to_owned(), offered.to_string()].into_iter().chain(counts).chain(times).collect()
        });
        let rows: Vec<Vec<String>> = std::iter::once(head).chain(rows).collect();
        writeln!(f, "\n{}", table::fitted(&rows, |column| column > 0).join("\n"))?;
        if !errors.is_empty() {
            writeln!(f, "\nnot answered:")?;
        }
        errors.iter().try_for_each(|(reason, count)| writeln!(f, "{count:>9}  {reason}"))
    }
}

#[cfg(test)]
mod tests {
    use loadgen_scenario::OperationKind;

    use loadgen_record::{Call, HistoryWriter, Outcome, Reply};

    use super::*;

    const SCENARIO: &str =
        "version = 1\nload.stages = [{ for = '1s', rate = 2, warmup = true }, { for = '2s', rate = 2 }]\n";

    /// How an operation ended, and after how long, ms.
    type End = Option<(i64, Outcome)>;

    /// The summary of some registrations: when each was due, how late it was sent, in ms, and its end.
    fn summary(operations: &[(i64, i64, End)]) -> Summary {
        let folder = tempfile::tempdir().unwrap();
        let mut writer = HistoryWriter::create(&folder.path().join(file::HISTORY)).unwrap();
        let ns = |ms: i64| ms * 1_000_000;
        for ((due, late, end), op) in operations.iter().zip(0..) {
            let call = Call::Register { user: "a".to_owned() };
            writer
                .append(&HistoryRecord::Invoke { op, due_ns: ns(*due), at_ns: ns(due + late), call })
                .unwrap();
            if let Some((took, outcome)) = end {
                let (at_ns, outcome) = (ns(due + took), outcome.clone());
                writer.append(&HistoryRecord::Complete { op, at_ns, outcome }).unwrap();
            }
        }
        let (op, due_ns, kind) = (99, ns(2_500), OperationKind::View.into());
        writer.append(&HistoryRecord::Shed { op, due_ns, kind }).unwrap();
        writer.finish().unwrap();
        Summary::of(folder.path(), &Scenario::parse(SCENARIO, "test").unwrap(), false).unwrap()
    }

    #[test]
    fn only_what_was_due_after_the_warm_up_counts_from_when_it_was_due() {
        let ok = |took| Some((took, Outcome::Ok(Reply::Registered)));
        let unknown = |took, why: &str| Some((took, Outcome::Unknown(why.to_owned())));
        let summary = summary(&[
            // Registered before the load began.
            (-100, 0, ok(10)),
            // Due in the warm-up, and answered after it.
            (500, 0, ok(900)),
            (1_500, 5, ok(20)),
            (2_000, 0, unknown(2_000, "127.0.0.1:7101 did not answer within 2s")),
            (2_100, 0, unknown(2_000, "127.0.0.1:7102 did not answer within 1.9s")),
            // The run ended before this operation.
            (2_900, 0, None),
        ]);
        let register = &summary.operations["register"];
        assert_eq!((register.offered, register.outcomes["ok"], register.outcomes["unknown"]), (4, 1, 3));
        assert!((register.latency.unwrap().max_ms - 20.0).abs() < 0.1, "{register:?}");
        assert!((summary.send_error.unwrap().max_ms - 5.0).abs() < 0.1, "{summary:?}");
        assert_eq!((summary.all.offered, summary.offered_per_s, summary.answered_per_s), (5, 2.5, 1.0));
        let errors: Vec<_> = summary.errors.iter().collect();
        let silent = "register: a node did not answer in time";
        assert_eq!(errors, [(silent, 2), ("view: too many operations were in flight", 1)]);
        let text = summary.to_string();
        assert!(text.lines().all(|line| line.len() <= 160), "{text}");
        // No view was answered, so views have no latency, and not one of zero.
        assert_eq!(summary.operations["view"].latency, None);
        assert!(text.lines().any(|line| line.starts_with("view") && line.ends_with(" -")), "{text}");
    }

    #[test]
    fn a_load_that_ended_early_was_measured_for_less() {
        let scenario = Scenario::parse(SCENARIO, "test").unwrap();
        let lasted = |ms| measured(&scenario, Duration::from_millis(ms)).as_millis();
        assert_eq!([500, 1_000, 1_500, 3_000, 9_000].map(lasted), [0, 0, 500, 2_000, 2_000]);
        assert_eq!([rate(0, Duration::ZERO), rate(3, Duration::from_secs(2))], [0.0, 1.5]);
    }
}
