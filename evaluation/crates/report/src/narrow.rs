//! The narrow table, with one figure in each row: `summary.csv` of a run, and `experiment.csv`.

use evaluation_analysis::{
    assessment::Assessment,
    curve::Curve,
    failover::{Failover, Unavailable},
    knee::Knee,
    load::Period,
};
use loadgen_record::{
    process_name,
    quantity::{counted, rate},
    read::RunDirectory,
};

use crate::{csv::digits, words};

/// The note on a latency if requests were lost.
pub const OF_SUCCESSES: &str = "successful requests only";

/// One figure of a run, or of a combination of an experiment.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Row {
    /// The scenario, or the settings.
    pub combination: String,
    /// Its name.
    pub figure: String,
    /// Its unit, if it has one.
    pub unit: &'static str,
    /// `None` or infinite if it was not observed.
    pub value: Option<f64>,
    /// In a run, its lower bound; over several runs, the lower end of its 95 % interval.
    pub low: Option<f64>,
    /// The other end.
    pub high: Option<f64>,
    /// How many runs have it.
    pub runs: usize,
    /// What a reader must know about it.
    pub note: String,
}

impl Row {
    fn new(figure: impl Into<String>, unit: &'static str, value: f64) -> Self {
        Self { figure: figure.into(), unit, value: Some(value), runs: 1, ..Self::default() }
    }

    fn noting(self, note: impl Into<String>) -> Self {
        Self { note: note.into(), ..self }
    }

    /// A time that is known to lie between two bounds, ms.
    fn between(figure: String, value: f64, (low, high): (f64, f64)) -> Self {
        Self { low: Some(low), high: Some(high), ..Self::new(figure, "ms", value) }
    }
}

/// The table as text.
pub fn csv(rows: &[Row]) -> String {
    let head = ["combination", "figure", "unit", "value", "low", "high", "runs", "note"];
    let rows = rows.iter().map(|row| {
        let [value, low, high] = [row.value, row.low, row.high].map(digits);
        let Row { combination, figure, unit, runs, note, .. } = row.clone();
        [combination, figure, unit.to_owned(), value, low, high, runs.to_string(), note]
    });
    crate::csv::table(head, rows)
}

/// What the figure `throughput` is in a load with this curve.
pub fn throughput_note(curve: &Curve) -> &'static str {
    if curve.knee.is_some() { "mean of all stages" } else { "" }
}

/// What the value of a knee leaves open.
pub fn knee_note(knee: &Knee) -> String {
    match knee.kept.and(knee.missed) {
        Some(missed) => format!("did not keep up with {}", rate(missed)),
        None => knee.to_string(),
    }
}

/// The figures of a run after its warm-up. Those that an experiment has too bear the same names.
pub(crate) fn of_run(run: &RunDirectory, assessment: &Assessment) -> Vec<Row> {
    let (load, curve) = (&assessment.load, assessment.curve());
    let mut rows = Vec::new();
    rows.extend(curve.peak().map(|peak| {
        Row::new("peak_throughput", "/s", peak.throughput.value())
            .noting(format!("at {} offered", rate(peak.rate)))
    }));
    rows.extend(
        curve
            .knee
            .map(|knee| Row { value: knee.kept, ..Row::new("knee", "/s", 0.0).noting(knee_note(&knee)) }),
    );
    rows.extend(period("", &load.all, &curve));
    for kind in &assessment.kinds {
        for (name, unit, values, note) in [
            ("lost_work", "", &kind.lost_work, "requests"),
            ("recover", "ms", &kind.recover, "lower bound"),
            ("downtime", "ms", &kind.unavailable, "lower bound"),
            ("elect", "ms", &kind.elect, "upper bound"),
        ] {
            rows.extend([("p50", 0.5), ("p99", 0.99), ("max", 1.0)].into_iter().filter_map(|(which, q)| {
                let row =
                    Row::new(format!("{}.{name}.{which}", kind.kind), unit, values.supported_quantile(q)?);
                Some(row.noting(format!("{note}; {}", counted(values.count() as u64, "fault"))))
            }));
        }
    }
    if assessment.failovers.len() <= words::MANY_FAULTS {
        rows.extend(
            assessment.failovers.iter().enumerate().flat_map(|(place, one)| fault(assessment, place, one)),
        );
    }
    if let Some(evenness) = load.evenness() {
        rows.push(Row::new("evenness", "", evenness));
        rows.extend(
            load.shares()
                .map(|(node, share)| Row::new(format!("{}.share", process_name(node)), "%", 100.0 * share)),
        );
    }
    for (kind, one) in &load.by_operation {
        rows.extend(period(&format!("{}.", assessment.names.of(*kind)), one, &curve));
    }
    rows.iter_mut().for_each(|row| row.combination.clone_from(&run.manifest.scenario));
    rows
}

fn period(prefix: &str, Period { offered, throughput, due, .. }: &Period, curve: &Curve) -> Vec<Row> {
    let row = |name: &str, unit, value| Row::new(format!("{prefix}{name}"), unit, value);
    let Some(success_rate) = due.success_rate() else { return Vec::new() };
    let mut rows = vec![
        row("offered", "/s", *offered),
        row("throughput", "/s", *throughput).noting(throughput_note(curve)),
        row("success_rate", "%", 100.0 * success_rate),
    ];
    let counts =
        [("requests", due.offered), ("failed", due.failed), ("unknown", due.unknown), ("shed", due.shed)];
    rows.extend(counts.map(|(name, count)| row(name, "", count as f64)));
    rows.extend(words::QUANTILES.into_iter().filter_map(|(name, q)| {
        Some(row(name, "ms", due.latencies.quantile_ms(q)?).noting(if due.ok < due.offered {
            OF_SUCCESSES
        } else {
            ""
        }))
    }));
    rows
}

/// The figures of the fault that `fault-PLACE.png` shows.
fn fault(assessment: &Assessment, place: usize, fault: &Failover) -> Vec<Row> {
    let name = |figure: &str| format!("fault-{place}.{figure}");
    let outage = |figure, what: &str, one: &Unavailable| {
        let note = format!("{what}{}; {}", words::only_for(one, assessment.names), words::beside_noise(one));
        let bounds = (one.at_least_ms(), one.at_most_ms().unwrap_or(f64::INFINITY));
        Row::between(name(figure), one.figure_ms(), bounds).noting(note)
    };
    let mut rows =
        vec![outage("downtime", &format!("after the {}", words::fault_name(fault)), &fault.unavailable)];
    rows.extend(
        fault
            .elect_ms()
            .map(|ms| Row::between(name("elect"), ms.1, ms).noting("from the fault to a new leader")),
    );
    rows.extend(
        fault.phases().iter().map(|phase| Row::between(name(phase.part.name()), phase.ms.1, phase.ms)),
    );
    rows.extend(fault.later_outage().map(|later| outage("later_outage", "the longest", later)));
    rows.extend(fault.recover_ms().map(|ms| Row::between(name("recover"), ms.0, ms)));
    rows.push(
        Row::new(name("lost_work"), "", fault.lost_work as f64)
            .noting("requests that failed, timed out or were shed"),
    );
    rows
}
