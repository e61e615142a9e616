//! The figures of an overlay: those of the whole load, of each type of fault and of each fault, with a cell for each run.

use std::collections::BTreeSet;

use evaluation_analysis::failover::{Failover, Unavailable};
use evaluation_report::words;
use loadgen_record::quantity::{rate, thousands};

use super::Layer;
use crate::runs::{Metric, Quantile, Time};

/// Rows that belong together.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Group {
    /// What they are about.
    pub(super) name: String,
    /// The index in the scenario's list of faults; `None` for the whole load, and for a kind of faults.
    pub(super) fault: Option<usize>,
    /// The kind, if the group is about all faults of one kind.
    pub(super) kind: Option<String>,
    pub(super) rows: Vec<Row>,
}

/// One figure, of every run.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Row {
    /// Its name for scripts.
    pub(super) figure: String,
    pub(super) unit: &'static str,
    pub(super) cells: Vec<Cell>,
}

/// One figure of one run.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Cell {
    /// `None` if there was no value, or it was not observed.
    pub(super) value: Option<f64>,
    /// The value in words, or why there is none.
    pub(super) words: String,
    /// The ratio to the value of the first run, if both can be compared and that is not 0.
    pub(super) ratio: Option<f64>,
    /// False for an instant, and for a mere lower bound.
    is_comparable: bool,
}

impl Cell {
    fn new(value: Option<f64>, words: String) -> Self {
        Self { value, words, ratio: None, is_comparable: true }
    }

    fn count(count: u64) -> Self {
        Self::new(Some(count as f64), thousands(count))
    }

    fn unavailable(stretch: &Unavailable) -> Self {
        let as_without = words::insignificance(stretch).map(|why| format!(", {why}")).unwrap_or_default();
        let words = format!("{}{as_without}", words::unavailable(stretch));
        Self { is_comparable: !stretch.stretch.open_ended, ..Self::new(Some(stretch.at_least_ms()), words) }
    }

    pub(super) fn ratio_words(&self) -> String {
        self.ratio.map_or_else(|| "–".to_owned(), |ratio| format!("×{ratio:.2}"))
    }
}

/// Takes a figure from each of `sources`, and compares it with the first one.
fn row<T>(sources: &[T], figure: &str, unit: &'static str, of: impl Fn(&T) -> Option<Cell>) -> Row {
    let cells = sources.iter().map(|source| of(source).unwrap_or_else(|| Cell::new(None, "–".to_owned())));
    let mut cells = Vec::from_iter(cells);
    let comparable = |cell: &Cell| cell.value.filter(|_| cell.is_comparable);
    let first = cells.first().and_then(comparable).filter(|value| *value > 0.0);
    for cell in cells.iter_mut().skip(1) {
        cell.ratio = comparable(cell).zip(first).map(|(value, first)| value / first);
    }
    Row { figure: figure.to_owned(), unit, cells }
}

pub(super) fn groups(layers: &[Layer]) -> Vec<Group> {
    let mut groups = vec![load(layers)];
    for one in layers.iter().flat_map(|layer| &layer.assessment.kinds).filter(|kind| kind.faults > 1) {
        if groups.iter().all(|group| group.kind.as_ref() != Some(&one.kind)) {
            groups.push(kind(layers, &one.kind));
        }
    }
    let keys = layers.iter().flat_map(|layer| injections(layer).map(|(key, _)| key));
    groups.extend(BTreeSet::from_iter(keys).into_iter().map(|key| fault(layers, key)));
    groups
}

fn load(layers: &[Layer]) -> Group {
    let latency = |metric: Metric| {
        row(layers, &metric.to_string(), metric.unit(), |Layer { run, .. }| {
            let ms = run.value(&metric)?;
            let scope = if run.value(&Metric::Answered) < Some(100.0) { " (of successes)" } else { "" };
            Some(Cell::new(Some(ms), words::time(ms) + scope))
        })
    };
    let rows = vec![
        row(layers, "offered", "operations", |layer| {
            Some(Cell::count(layer.assessment.load.all.due.offered))
        }),
        row(layers, "success_rate", "%", |layer| {
            let percent = layer.run.value(&Metric::Answered)?;
            Some(Cell::new(Some(percent), words::success_rate(percent / 100.0)))
        }),
        latency(Metric::MedianOfAll),
        latency(Metric::Tail),
        row(layers, "worst_downtime_at_least", "ms", |layer| {
            let stretches = layer.assessment.failovers.iter().map(Failover::main_stretch);
            let worst = stretches.max_by(|a, b| a.figure_ms().total_cmp(&b.figure_ms()));
            Some(worst.map_or_else(|| Cell::new(None, "no fault".to_owned()), Cell::unavailable))
        }),
        row(layers, "throughput", "/s", |layer| {
            layer.run.value(&Metric::Goodput).map(|per_s| Cell::new(Some(per_s), rate(per_s)))
        }),
    ];
    Group { name: "the load, without warm-up".to_owned(), fault: None, kind: None, rows }
}

/// All faults of a kind together.
fn kind(layers: &[Layer], kind: &str) -> Group {
    let mut rows = vec![row(layers, "faults", "faults", |layer| {
        layer.run.times(Time::Downtime, kind).map(|times| Cell::count(times.count() as u64))
    })];
    for (name, time) in
        [("elect", Time::Elect), ("downtime_at_least", Time::Downtime), ("recover", Time::Recover)]
    {
        rows.extend([Quantile::P50, Quantile::P99, Quantile::Max].map(|quantile| {
            row(layers, &format!("{name}_{}", quantile.name()), "ms", |layer| {
                let (times, q) = (layer.run.times(time, kind)?, quantile.share());
                Some(Cell::new(
                    times.supported_quantile(q).filter(|ms| ms.is_finite()),
                    words::spread(times, q),
                ))
            })
        }));
    }
    Group { name: format!("all faults: {kind}"), fault: None, kind: Some(kind.to_owned()), rows }
}

/// An injection: the index in the scenario's list of faults, and the number among the injections of that entry.
type Key = (usize, usize);

/// The injections of a run, each with its key.
fn injections(layer: &Layer) -> impl Iterator<Item = (Key, &Failover)> {
    let all = &layer.assessment.failovers;
    all.iter().enumerate().map(|(place, fault)| {
        let earlier = all[..place].iter().filter(|other| other.index == fault.index).count();
        ((fault.index, earlier), fault)
    })
}

fn fault(layers: &[Layer], key: Key) -> Group {
    let found: Vec<Option<&Failover>> = layers
        .iter()
        .map(|layer| injections(layer).find(|(k, _)| *k == key).map(|(_, fault)| fault))
        .collect();
    let named = found.iter().flatten().next();
    let name = named.map_or_else(String::new, |fault| format!("{} of {}", fault.kind, fault.victim()));
    let row =
        |figure, unit, of: fn(&Failover) -> Option<Cell>| row(&found, figure, unit, |fault| of((*fault)?));
    let rows = vec![
        row("injected", "s", |fault| {
            let words = format!("{} at {:.3} s", fault.node_names(), fault.injected_s);
            Some(Cell { is_comparable: false, ..Cell::new(Some(fault.injected_s), words) })
        }),
        row("elect", "ms", |fault| Some(Cell::new(fault.elect.ms(), words::elect(fault)))),
        row("downtime_at_least", "ms", |fault| Some(Cell::unavailable(&fault.unavailable))),
        row("later_outage_at_least", "ms", |fault| fault.healing.as_ref().map(Cell::unavailable)),
        row("recover", "ms", |fault| Some(Cell::new(fault.recover.ms(), words::recover(fault)))),
        row("lost_work", "operations", |fault| Some(Cell::count(fault.lost_work))),
    ];
    Group { name: format!("fault {}: {name}", key.0), fault: Some(key.0), kind: None, rows }
}
