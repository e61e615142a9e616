//! The tables that are derived from a run. Cells are empty if there was no value, or it was not observed.

use evaluation_analysis::{
    anomalies::Episode,
    check::{CheckReport, CheckResult},
    failover::{Failover, Recover, Unavailable},
    series::Bucket,
    waits::Wait,
};
use loadgen_record::read::{ErrorCount, RunDirectory, escape::cell};
use loadgen_scenario::{HistoryCheck, OperationId, OperationKind, client::OperationNames};

/// The columns of an outage, after its name.
const OUTAGE: [&str; 12] = [
    "at_least_ms",
    "at_most_ms",
    "not_ended",
    "last_answer_s",
    "from_s",
    "to_s",
    "next_answer_s",
    "noise_at_least_ms",
    "noise_at_most_ms",
    "noise_worst_at_least_ms",
    "noise_worst_at_most_ms",
    "distinguishable",
];

/// One row a fault.
pub fn failover(run: &RunDirectory, failovers: &[Failover]) -> String {
    let names = run.scenario.operation_names();
    let mut header: Vec<String> = [
        "fault",
        "kind",
        "target",
        "nodes",
        "asked_at_s",
        "injected_at_s",
        "healed_at_s",
        "settled_at_s",
        "elect_ms",
        "recover_ms",
        "lost_work",
        "recover_undecided",
        "longest_gap_ms",
        "longest_gap_open_ended",
        "mean_gap_ms",
        "caught_up_ms",
    ]
    .map(str::to_owned)
    .into();
    for name in ["unavailable", "healing"] {
        header.extend(OUTAGE.map(|column| format!("{name}_{column}")));
    }
    // The steps of an album are recorded as other operations.
    let recorded = || OperationKind::ALL.into_iter().filter(|kind| *kind != OperationKind::Album);
    header.extend(columns_of(recorded().map(OperationKind::name)));
    header.extend(["unavailable_operation", "healing_operation"].map(str::to_owned));
    let standard = || OperationKind::KNOWN.into_iter().skip(OperationKind::ALL.len());
    header.extend(columns_of(standard().map(OperationKind::name)));
    // A named request has the columns with its name, which may be that of a built-in operation.
    let names = names.only_own();
    let fixed = |kind: OperationKind| names.exactly(kind.name());
    let is_new =
        |(_, name): &(OperationId, &str)| OperationKind::KNOWN.iter().all(|kind| kind.name() != *name);
    header.extend(columns_of(names.own().filter(is_new).map(|(_, name)| name)));
    header.extend(
        ["elect_at_least_ms", "elect_at_most_ms", "recover_at_most_ms", "detected_at_s"].map(str::to_owned),
    );
    let mut rows = vec![header];
    for fault in failovers {
        let (elect_at_least_ms, elect_at_most_ms) = fault.elect_ms().unzip();
        let mut row = vec![
            fault.index.to_string(),
            fault.kind.clone(),
            fault.target.clone(),
            fault.stored_names().replace(", ", " "),
            number(Some(fault.asked_s)),
            number(Some(fault.injected_s)),
            number(fault.healed_s),
            number(fault.settled_s),
            number(elect_at_most_ms),
            number(fault.recover.ms()),
            fault.lost_work.to_string(),
            matches!(fault.recover, Recover::Undecided { .. }).to_string(),
            number(Some(fault.longest_gap.ms())),
            fault.longest_gap.open_ended.to_string(),
            number(fault.mean_gap_ms),
            number(fault.caught_up_ms),
        ];
        row.extend(outage(Some(&fault.unavailable)));
        row.extend(outage(fault.healing.as_ref()));
        row.extend(cells_of(recorded().map(fixed), fault));
        let kinds = [fault.unavailable.operation, fault.healing.and_then(|healing| healing.operation)];
        row.extend(kinds.map(|kind| kind.map_or("", |kind| names.of(kind)).to_owned()));
        row.extend(cells_of(standard().map(fixed), fault));
        row.extend(cells_of(names.own().filter(is_new).map(|(kind, _)| Some(kind)), fault));
        row.extend(
            [elect_at_least_ms, elect_at_most_ms, fault.recover_ms().map(|(_, most)| most), fault.detected_s]
                .map(number),
        );
        rows.push(row);
    }
    text(rows)
}

/// The columns with the bounds of *unavailable* for these operations: first all lower ones.
fn columns_of(names: impl Iterator<Item = &'static str> + Clone) -> impl Iterator<Item = String> {
    let of_each = move |side| names.clone().map(move |name| format!("unavailable_{name}_{side}_ms"));
    ["at_least", "at_most"].into_iter().flat_map(of_each)
}

/// Their cells.
fn cells_of(kinds: impl Iterator<Item = Option<OperationId>> + Clone, fault: &Failover) -> Vec<String> {
    let outages = kinds.map(|kind| fault.unavailable_by_operation.get(&kind?));
    let at_least = outages.clone().map(|outage| outage.map(Unavailable::at_least_ms));
    at_least.chain(outages.map(|outage| outage?.at_most_ms())).map(number).collect()
}

/// The cells of an outage; empty if there was no time for one.
fn outage(outage: Option<&Unavailable>) -> [String; OUTAGE.len()] {
    let Some(u) = outage else { return OUTAGE.map(|_| String::new()) };
    let noise = u.noise.as_ref();
    [
        number(Some(u.at_least_ms())),
        number(u.at_most_ms()),
        u.stretch.open_ended.to_string(),
        time(u.stretch.last_answer_s),
        time(u.stretch.from_s),
        time(u.stretch.to_s),
        time(u.stretch.next_answer_s),
        number(noise.map(|noise| noise.latest.at_least_ms())),
        number(noise.and_then(|noise| noise.latest.at_most_ms())),
        number(noise.map(|noise| noise.worst.at_least_ms())),
        number(noise.and_then(|noise| noise.worst.at_most_ms())),
        u.is_distinguishable().map_or_else(String::new, |told| told.to_string()),
    ]
}

/// Outages are written to the microsecond.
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
