//! The tables that are derived from a run. Cells are empty if there was no value, or it was not observed.

use std::io;

use evaluation_analysis::{
    anomalies::Episode,
    check::{CheckReport, CheckResult},
    curve::{Curve, Repeated},
    failover::{Failover, Unavailable},
    series::Bucket,
    waits::Wait,
};
use loadgen_record::{
    read::{ErrorCount, RunDirectory, escape::cell},
    statistics::milliseconds,
};
use loadgen_scenario::{HistoryCheck, client::OperationNames};

/// A number with six decimal places; empty if it is missing or infinite.
pub fn digits(value: Option<f64>) -> String {
    let value = value.filter(|value| value.is_finite());
    value.map_or_else(String::new, |value| rounded(value).to_string())
}

/// Six decimal places: ratios close to 1 need them, and no value has more that matter.
pub fn rounded(value: f64) -> f64 {
    (value * 1e6).round() / 1e6
}

/// One row for each fault.
pub fn failover(failovers: &[Failover], names: OperationNames) -> String {
    let columns: [Column<'_, Failover>; _] = [
        ("fault", &|fault| fault.index.to_string()),
        ("kind", &|fault| fault.kind.clone()),
        ("target", &|fault| fault.target.clone()),
        ("nodes", &|fault| fault.stored_names().replace(", ", " ")),
        ("asked_at_s", &|fault| number(Some(fault.asked_s))),
        ("injected_at_s", &|fault| number(Some(fault.injected_s))),
        ("healed_at_s", &|fault| number(fault.healed_s)),
        ("lost_work", &|fault| fault.lost_work.to_string()),
        ("recover_at_least_ms", &|fault| number(fault.recover_ms().map(|ms| ms.0))),
        ("recover_at_most_ms", &|fault| number(fault.recover_ms().map(|ms| ms.1))),
        ("downtime_at_least_ms", &|fault| number(Some(fault.unavailable.at_least_ms()))),
        ("downtime_at_most_ms", &|fault| number(fault.unavailable.at_most_ms())),
        ("downtime_operation", &|fault| fault.unavailable.operation.map_or("", |kind| names.of(kind)).into()),
        ("noise_ms", &|fault| number(fault.unavailable.noise_ms())),
        ("distinguishable", &|fault| distinguishable(&fault.unavailable)),
        ("elect_at_least_ms", &|fault| number(fault.elect_ms().map(|ms| ms.0))),
        ("elect_at_most_ms", &|fault| number(fault.elect_ms().map(|ms| ms.1))),
        ("later_outage_at_least_ms", &|fault| number(fault.later_outage().map(Unavailable::at_least_ms))),
    ];
    table(columns.map(|(name, _)| name), failovers.iter().map(|fault| columns.map(|(_, cell)| cell(fault))))
}

/// The name of a column, and its cell in a row.
type Column<'a, T> = (&'static str, &'a dyn Fn(&T) -> String);

/// One row for each fault and kind of request.
pub fn failover_by_operation(failovers: &[Failover], names: OperationNames) -> String {
    let head = [
        "fault",
        "asked_at_s",
        "operation",
        "lost_work",
        "downtime_at_least_ms",
        "downtime_at_most_ms",
        "noise_ms",
        "distinguishable",
    ];
    let rows = failovers.iter().flat_map(|fault| {
        fault.unavailable_by_operation.iter().map(move |(kind, downtime)| {
            [
                fault.index.to_string(),
                number(Some(fault.asked_s)),
                names.of(*kind).to_owned(),
                fault.lost_by_operation.get(kind).unwrap_or(&0).to_string(),
                number(Some(downtime.at_least_ms())),
                number(downtime.at_most_ms()),
                number(downtime.noise_ms()),
                distinguishable(downtime),
            ]
        })
    });
    table(head, rows)
}

fn distinguishable(outage: &Unavailable) -> String {
    outage.is_distinguishable().map_or_else(String::new, |is_above_noise| is_above_noise.to_string())
}

/// One row for each named curve and load.
pub fn load<'a>(curves: impl IntoIterator<Item = (&'a str, &'a Curve)>) -> String {
    const HEAD: &str = "combination,scheduled,offered,throughput,throughput_low,throughput_high,errors_percent,\
        p50_ms,p50_low_ms,p50_high_ms,p99_ms,p99_low_ms,p99_high_ms";
    let numbers = |figure: Option<&Repeated>| {
        let (low, high) = figure.and_then(|figure| figure.interval.bounds).unzip();
        [figure.map(Repeated::value), low, high]
    };
    let mut rows = vec![Vec::from_iter(HEAD.split(',').map(str::to_owned))];
    for (name, curve) in curves {
        for point in &curve.points {
            let [p50, p99, errors] =
                [&point.p50_ms, &point.p99_ms, &point.errors].map(|one| numbers(one.as_ref()));
            let (rates, throughput) =
                ([point.rate, point.offered].map(Some), numbers(Some(&point.throughput)));
            let numbers = [&rates[..], &throughput, &errors[..1], &p50, &p99].concat();
            rows.push([name.to_owned()].into_iter().chain(numbers.into_iter().map(digits)).collect());
        }
    }
    text(rows)
}

/// Writes one row for each request of the load, in the order in which they were due. A long run has too many for memory.
///
/// # Errors
/// If `out` cannot be written.
pub fn requests(run: &RunDirectory, out: impl io::Write) -> io::Result<()> {
    let (mut writer, names) = (csv::Writer::from_writer(out), run.scenario.operation_names());
    writer.write_record(["due_s", "done_s", "operation", "outcome", "latency_ms", "warmup"])?;
    for one in run.rows() {
        let row = [
            time(one.due_s()),
            one.done_s().map_or_else(String::new, time),
            cell(names.of(one.kind)),
            one.outcome.name().to_owned(),
            number(one.latency_ns().map(milliseconds)),
            (!run.scenario.load.is_measured(one.due_ns)).to_string(),
        ];
        // Otherwise a closed pipe would lose its kind.
        writer.write_record(row).map_err(|error| match error.into_kind() {
            csv::ErrorKind::Io(error) => error,
            other => io::Error::other(format!("{other:?}")),
        })?;
    }
    writer.flush()
}

/// Times are written to the microsecond.
fn time(at_s: f64) -> String {
    format!("{at_s:.6}")
}

/// One row for each tenth of a second: counts, not rates, and the latency of the operations that were due in it.
pub fn timeseries(series: &[Bucket]) -> String {
    let header = ["from_s", "offered", "ok", "failed", "unknown", "shed", "p50_ms", "p99_ms", "max_ms"];
    let rows = series.iter().map(|bucket| {
        let [p50, p99, max] = bucket.latency_ms.map(number);
        vec![
            format!("{:.1}", bucket.from_s),
            bucket.offered.to_string(),
            bucket.ok.to_string(),
            bucket.failed.to_string(),
            bucket.unknown.to_string(),
            bucket.shed.to_string(),
            p50,
            p99,
            max,
        ]
    });
    text(std::iter::once(header.map(str::to_owned).into()).chain(rows))
}

/// One row for each group of long waits, the longest first.
pub fn waits(waits: &[Wait], names: OperationNames) -> String {
    let header = ["from_s", "to_s", "operations", "longest_ms", "operation", "cause", "evidence"];
    let rows = waits.iter().map(|wait| {
        vec![
            time(wait.from_s),
            time(wait.to_s),
            wait.operations.to_string(),
            number(Some(wait.longest_ms)),
            names.of(wait.operation).to_owned(),
            wait.cause.name().to_owned(),
            wait.evidence.clone(),
        ]
    });
    text(std::iter::once(header.map(str::to_owned).into()).chain(rows))
}

/// One row for each operation, outcome and message, the most frequent first.
pub fn errors(errors: &[ErrorCount], names: OperationNames) -> String {
    let header = ["operation", "outcome", "count", "first_s", "last_s", "message", "example"];
    let rows = errors.iter().map(|error| {
        vec![
            names.of(error.operation).to_owned(),
            error.outcome.name().to_owned(),
            error.count.to_string(),
            time(error.first_s),
            time(error.last_s),
            error.message.clone(),
            error.example.clone(),
        ]
    });
    text(std::iter::once(header.map(str::to_owned).into()).chain(rows))
}

/// One row for each anomaly; `None` if there are none. Checks other than `consistency` only describe their first ones.
pub fn anomalies(episodes: &[Episode<'_>], checks: &[CheckReport]) -> Option<String> {
    let header = [
        "check",
        "anomaly",
        "at_s",
        "node",
        "process",
        "operation",
        "fault",
        "context",
        "explanation",
        "operations",
    ];
    let all = episodes.iter().flat_map(|episode| episode.anomalies.iter().map(move |one| (one, episode)));
    let mut all: Vec<_> = all.collect();
    all.sort_by(|a, b| a.0.at_s.total_cmp(&b.0.at_s));
    let mut rows = vec![header.map(str::to_owned).to_vec()];
    for (one, episode) in all {
        rows.push(vec![
            HistoryCheck::Consistency.name().to_owned(),
            one.kind(),
            time(one.at_s),
            one.operation.node.clone().unwrap_or_default(),
            one.operation.process.to_string(),
            one.operation.text.clone(),
            episode.fault.map_or_else(String::new, |(_, fault)| fault.index.to_string()),
            episode.context(),
            one.anomaly.explanation.clone(),
            one.anomaly.operations.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "),
        ]);
    }
    for check in checks.iter().filter(|check| check.check != HistoryCheck::Consistency || episodes.is_empty())
    {
        let CheckResult::Fail { examples, .. } = &check.result else { continue };
        for example in examples {
            let explanation = example.lines().next().unwrap_or_default();
            let row = [check.check.name(), check.symptom(), "", "", "", "", "", "", explanation, ""];
            rows.push(row.map(str::to_owned).into());
        }
    }
    (rows.len() > 1).then(|| text(rows))
}

fn number(value: Option<f64>) -> String {
    value.map_or_else(String::new, |v| format!("{v:.3}"))
}

/// Writes a table, the header first. No cell becomes a formula.
pub fn text(rows: impl IntoIterator<Item: IntoIterator<Item: AsRef<str>>>) -> String {
    let mut writer = csv::Writer::from_writer(Vec::new());
    for row in rows {
        // Writing to memory cannot fail, and every row is as long as the header.
        let _ = writer.write_record(row.into_iter().map(|text| cell(text.as_ref())));
    }
    String::from_utf8(writer.into_inner().unwrap_or_default()).unwrap_or_default()
}

/// The same for rows that have as many cells as the header.
pub fn table<const N: usize>(head: [&str; N], rows: impl IntoIterator<Item = [String; N]>) -> String {
    text([head.map(str::to_owned)].into_iter().chain(rows))
}
