//! The data of the interactive part of a report, as small as possible: the page for a run of five minutes has to stay
//! below 3 MB,
//! and the one for a run of two days must not be much larger.

use std::collections::BTreeMap;

use evaluation_analysis::{
    anomalies::episodes,
    assessment::{Assessment, Tally},
    failover::words,
    heat_map::{self, HeatMap, HeatMapColumn},
    quantile_line::{Maker, QuantileLine},
    series::BUCKET_S,
};
use loadgen_record::{
    EventKind,
    read::{Operation, RunDirectory},
    statistics::Precision,
};
use loadgen_scenario::{OperationId, OutcomeKind};
use serde::Serialize;

use crate::figure::{tenure, theme};

/// Maximum number of columns, and of samples of a node. In long runs, each covers more time.
const MAX_COLUMNS: usize = 3000;
/// Maximum number of tenures that are shown. Untrusted run directories may contain more.
const MAX_LEADERS: usize = 2000;
/// Samples further apart than this are not joined, s: the node did not answer in between.
const GAP_S: f64 = 1.6;

/// Everything. Times are seconds since the load began.
#[derive(Debug, Serialize)]
pub(super) struct Data {
    /// How long each column is.
    column_s: f64,
    columns: usize,
    /// The rows of heat maps: how many a factor of ten takes, and the lower edge of the lowest one.
    rows_a_decade: u32,
    lowest_ms: f64,
    warmups: Vec<(f64, f64)>,
    /// The corners of the scheduled rate: when, and operations a second.
    scheduled: Vec<(f64, f64)>,
    /// All together, and then each kind for itself.
    pub(super) operations: Vec<Operations>,
    gap_s: f64,
    nodes: Vec<Node>,
    pub(super) faults: Vec<Lasting>,
    pub(super) leaders: Vec<Lasting>,
    pub(super) anomalies: Vec<Lasting>,
    pub(super) commands: Vec<Lasting>,
}

/// Operations, by column. Where nothing ended in some way, the list is empty.
#[derive(Debug, Clone, Serialize)]
pub(super) struct Operations {
    pub(super) name: &'static str,
    /// When they were due.
    offered: Vec<u32>,
    /// When they ended; shed ones when they were due.
    ok: Vec<u32>,
    failed: Vec<u32>,
    unknown: Vec<u32>,
    shed: Vec<u32>,
    /// The writes that were acknowledged and then lost. They are not among `ok`.
    lost: Vec<u32>,
    /// The latencies of the operations that were due in each column. Columns are separated by commas. Each row that has
    /// operations is
    /// a letter, followed by the count unless it is 1.
    heat: String,
    p50: Option<Line>,
    p99: Option<Line>,
}

/// A quantile of latency in intervals of equal length.
#[derive(Debug, Clone, Serialize)]
struct Line {
    width_s: f64,
    /// The quantile in each column, ms.
    values: Vec<Option<f64>>,
}

/// The measurements of a node: a list for each field, all of the same length.
#[derive(Debug, Serialize)]
struct Node {
    name: String,
    /// The index of its colour.
    colour: usize,
    at: Vec<f64>,
    /// Percent of a core.
    cpu: Vec<u32>,
    /// The memory in use, MiB.
    memory: Vec<u64>,
    /// How many log entries the node was behind.
    behind: Vec<u64>,
}

/// A period: a fault, or the tenure of a leader.
#[derive(Debug, Serialize)]
pub(super) struct Lasting {
    from: f64,
    /// `None`: to the end.
    to: Option<f64>,
    #[serde(skip)]
    pub(super) label: String,
    #[serde(skip)]
    pub(super) told: String,
}

impl Data {
    pub(super) fn of(run: &RunDirectory, assessment: &Assessment) -> Self {
        let buckets = assessment.series.len().max(1);
        let joined = buckets.div_ceil(MAX_COLUMNS);
        let (columns, column_s) = (buckets.div_ceil(joined), joined as f64 * BUCKET_S);
        let end_s = columns as f64 * column_s;
        Self {
            column_s,
            columns,
            rows_a_decade: heat_map::ROWS_A_DECADE,
            lowest_ms: heat_map::LOWEST_MS,
            warmups: run.phases().warmups(),
            scheduled: run.request_rate_corners(end_s),
            operations: operations(run, assessment, columns, column_s),
            gap_s: GAP_S * thinned(run) as f64,
            nodes: nodes(run),
            faults: faults(run, assessment),
            leaders: leaders(run),
            anomalies: anomalies(run, assessment, end_s),
            commands: commands(run, end_s),
        }
    }
}

/// Collects the data of one kind of operation, or of all.
struct Counts {
    name: &'static str,
    offered: Vec<u32>,
    ended: [Vec<u32>; OutcomeKind::ALL.len()],
    heat: HeatMap,
    /// Median and p99.
    lines: [Option<Maker>; 2],
}

impl Counts {
    /// For the operations of a tally.
    fn new(name: &'static str, tally: &Tally, columns: usize, column_s: f64, precision: Precision) -> Self {
        let none = || vec![0; columns];
        let (answered, end_s) = (tally.latencies.count(), columns as f64 * column_s);
        Self {
            name,
            offered: none(),
            ended: OutcomeKind::ALL.map(|_| none()),
            heat: HeatMap::new(columns, column_s),
            lines: [0.5, 0.99].map(|q| Maker::with_precision(answered, q, end_s, precision)),
        }
    }

    fn add(&mut self, operation: &Operation) {
        let last = self.offered.len() - 1;
        let column = |at_s: f64| ((at_s / self.heat.width_s).max(0.0) as usize).min(last);
        let due = column(operation.due_s());
        let ended = match operation.outcome {
            OutcomeKind::Shed => due,
            _ => operation.done_s().map_or(due, column),
        };
        self.offered[due] += 1;
        self.ended[operation.outcome as usize][ended] += 1;
        self.heat.add(operation);
        self.lines.iter_mut().flatten().for_each(|line| line.add(operation));
    }

    fn finish(self) -> Operations {
        let [ok, failed, unknown, shed] =
            self.ended.map(|counts| if counts.iter().all(|count| *count == 0) { Vec::new() } else { counts });
        let heat: Vec<String> = self.heat.columns.iter().map(letters).collect();
        let [p50, p99] = self.lines.map(|line| line.map(|line| Line::from(line.finish())));
        let (name, offered) = (self.name, self.offered);
        Operations {
            name,
            offered,
            ok,
            failed,
            unknown,
            shed,
            lost: Vec::new(),
            heat: heat.join(","),
            p50,
            p99,
        }
    }
}

fn letters(column: &HeatMapColumn) -> String {
    let mut text = String::new();
    for (letter, &count) in ('A'..='Z').chain('a'..='z').zip(&column.answered) {
        if count > 0 {
            text.push(letter);
        }
        if count > 1 {
            text.push_str(&count.to_string());
        }
    }
    text
}

fn operations(run: &RunDirectory, assessment: &Assessment, columns: usize, column_s: f64) -> Vec<Operations> {
    let mut all = Counts::new("all", &assessment.total, columns, column_s, run.precision());
    let of_kind = |(kind, tally): (&OperationId, &Tally)| {
        (*kind, Counts::new(run.scenario.operation_name(*kind), tally, columns, column_s, run.precision()))
    };
    let mut kinds: BTreeMap<OperationId, Counts> =
        assessment.busiest().iter().map(|kind| (kind, &assessment.by_operation[kind])).map(of_kind).collect();
    // The only kind has the figures of all.
    let only = if assessment.by_operation.len() == 1 { kinds.pop_first() } else { None };
    for operation in run.rows() {
        all.add(&operation);
        if let Some(counts) = kinds.get_mut(&operation.kind) {
            counts.add(&operation);
        }
    }
    let mut all: Vec<_> = std::iter::once(all).chain(kinds.into_values()).map(Counts::finish).collect();
    all.extend(only.map(|(_, kind)| Operations { name: kind.name, ..all[0].clone() }));
    for write in evaluation_analysis::check::anomalies(run) {
        let Some(lost) = &write.anomaly.diagnosis.lost_write else { continue };
        let column = ((write.at_s / column_s) as usize).min(columns - 1);
        for kind in all.iter_mut().filter(|kind| kind.name == "all" || kind.name == lost.f) {
            if let Some(ok) = kind.ok.get_mut(column).filter(|ok| **ok > 0) {
                *ok -= 1;
                kind.lost.resize(columns, 0);
                kind.lost[column] += 1;
            }
        }
    }
    all
}

fn commands(run: &RunDirectory, end_s: f64) -> Vec<Lasting> {
    const MAX: usize = 500;
    let executions =
        crate::properties::notable(&run.properties.executions, MAX).into_iter().map(|one| Lasting {
            from: one.from_s.min(end_s * 0.99),
            to: Some(one.to_s.min(end_s)),
            label: format!("{}: {}", one.name, one.result()),
            told: format!(
                "{}: {}, {}\n{}",
                one.name,
                one.result(),
                crate::properties::duration(one),
                one.output
            ),
        });
    executions.collect()
}

fn anomalies(run: &RunDirectory, assessment: &Assessment, end_s: f64) -> Vec<Lasting> {
    let episodes = episodes(run, &assessment.failovers).into_iter().map(|episode| {
        let (from, to) = episode.span_s();
        let label = format!("{} {}", episode.anomalies.len(), episode.name());
        // Final reads come after the end of the axis.
        Lasting { from: from.min(end_s * 0.99), to: Some(to.min(end_s)), label, told: episode.describe(run) }
    });
    let incidents = crate::finding::incidents(assessment).into_iter().map(|(incident, [from, to])| Lasting {
        from: from.min(end_s * 0.99),
        to: Some(to.min(end_s)),
        label: incident.kind.label(),
        told: incident.text.clone(),
    });
    episodes.chain(incidents).collect()
}

impl From<QuantileLine> for Line {
    fn from(line: QuantileLine) -> Self {
        let to_the_microsecond = |ms: f64| (ms * 1e3).round() / 1e3;
        let values = line.values.into_iter().map(|ms| ms.map(to_the_microsecond)).collect();
        Self { width_s: line.width_s, values }
    }
}

/// Keeps one in so many samples of a node.
fn thinned(run: &RunDirectory) -> usize {
    run.nodes.len().div_ceil(MAX_COLUMNS * 3).max(1)
}

fn nodes(run: &RunDirectory) -> Vec<Node> {
    let behind = run.entries_behind();
    let every = thinned(run);
    let node = |(colour, id): (usize, u64)| {
        let own =
            run.nodes.iter().zip(&behind).filter(move |(sample, _)| sample.node == id && sample.at_s >= 0.0);
        let own: Vec<_> = own.step_by(every).collect();
        Node {
            name: run.label(id),
            colour: colour % theme::NODES,
            at: own.iter().map(|(sample, _)| (sample.at_s * 100.0).round() / 100.0).collect(),
            cpu: own.iter().map(|(sample, _)| sample.cpu_percent.round() as u32).collect(),
            memory: own.iter().map(|(sample, _)| sample.memory_bytes >> 20).collect(),
            behind: own.iter().map(|(_, behind)| **behind).collect(),
        }
    };
    run.node_ids().into_iter().enumerate().map(node).filter(|node| !node.at.is_empty()).collect()
}

fn faults(run: &RunDirectory, assessment: &Assessment) -> Vec<Lasting> {
    let faults = assessment.failovers.iter().map(|fault| Lasting {
        from: fault.injected_s,
        to: fault.healed_s,
        label: format!("{} {}", fault.kind, fault.node_names()),
        told: format!(
            "{} at {:.1} s, downtime: {}",
            words::fault_name(fault),
            fault.injected_s,
            words::or_noise(&fault.unavailable, run.scenario.operation_names())
        ),
    });
    faults.collect()
}

fn leaders(run: &RunDirectory) -> Vec<Lasting> {
    let leaders = run.events.iter().enumerate().filter(|(_, event)| event.event == EventKind::Leader);
    let lasting = leaders.map(|(place, event)| {
        let term = event.term.map_or_else(String::new, |term| format!(" · term {term}"));
        let label = format!("{}{term}", run.label(event.node));
        let to = tenure::end(event.node, &run.events[place + 1..]);
        Lasting { from: event.completed_s, to, told: label.clone(), label }
    });
    lasting.filter(|leader| leader.to.is_none_or(|to| to > 0.0)).take(MAX_LEADERS).collect()
}
