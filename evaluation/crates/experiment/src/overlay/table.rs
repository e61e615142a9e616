//! The table: the figures of the whole load, and the four figures of every fault, with one column for each run.

use evaluation_analysis::{
    assessment::Tally,
    failover::{Failover, KindFigures, Unavailable},
};
use evaluation_report::words;
use loadgen_record::{
    quantity::{rate, thousands},
    statistics::Distribution,
};

use super::Layer;

/// Rows that belong together.
#[derive(Debug, Clone, PartialEq)]
pub struct Group {
    /// What they are about.
    pub name: String,
    /// The index in the scenario's list of faults; `None` for the whole load, and for a kind of faults.
    pub fault: Option<usize>,
    /// The kind, if the group is about all faults of one kind.
    pub kind: Option<String>,
    /// The rows of the group, one for each figure.
    pub rows: Vec<Row>,
}

/// One figure, of every run.
#[derive(Debug, Clone, PartialEq)]
pub struct Row {
    /// Its name for scripts.
    pub figure: &'static str,
    /// The unit of its values.
    pub unit: &'static str,
    /// One cell for each run, in their order.
    pub cells: Vec<Cell>,
}

/// One figure of one run.
#[derive(Debug, Clone, PartialEq)]
pub struct Cell {
    /// `None` if there was no value, or it was not observed.
    pub value: Option<f64>,
    /// The value in words, or why there is none.
    pub words: String,
    /// The ratio to the value of the first run; `None` if a value is missing or only a lower bound, or if the first one
    /// is 0.
    pub ratio: Option<f64>,
}

impl Cell {
    /// The ratio in words.
    pub fn ratio_words(&self) -> String {
        self.ratio.map_or_else(|| "–".to_owned(), |ratio| format!("×{ratio:.2}"))
    }
}

/// A figure of one run, before it is compared.
struct Figure {
    value: Option<f64>,
    words: String,
    comparable: bool,
}

impl Figure {
    fn new(value: Option<f64>, words: String) -> Self {
        Self { value, words, comparable: true }
    }

    fn unavailable(stretch: &Unavailable) -> Self {
        let as_without = words::insignificance(stretch).map(|why| format!(", {why}")).unwrap_or_default();
        let words = format!("{}{as_without}", words::unavailable(stretch));
        Self { comparable: !stretch.stretch.open_ended, ..Self::new(Some(stretch.at_least_ms()), words) }
    }

    fn comparable(&self) -> Option<f64> {
        self.value.filter(|_| self.comparable)
    }
}

impl Row {
    /// The name of the figure, for people.
    pub fn name(&self) -> String {
        self.figure.replace('_', " ")
    }

    fn of(figure: &'static str, unit: &'static str, of_runs: Vec<Figure>) -> Self {
        let first = of_runs.first().and_then(Figure::comparable).filter(|value| *value > 0.0);
        let cell = |(place, figure): (usize, Figure)| Cell {
            ratio: match (first, figure.comparable()) {
                (Some(first), Some(value)) if place > 0 => Some(value / first),
                _ => None,
            },
            value: figure.value,
            words: figure.words,
        };
        Self { figure, unit, cells: of_runs.into_iter().enumerate().map(cell).collect() }
    }
}

/// The groups of the table.
pub fn groups(layers: &[Layer]) -> Vec<Group> {
    let mut groups = vec![load(layers)];
    groups.extend(kind_names(layers).into_iter().map(|name| kind(layers, name)));
    groups.extend(keys(layers).into_iter().map(|key| fault(layers, key)));
    groups
}

fn load(layers: &[Layer]) -> Group {
    let row = |figure, unit, of: &dyn Fn(&Tally) -> Figure| {
        Row::of(figure, unit, layers.iter().map(|layer| of(&layer.assessment.load.all.due)).collect())
    };
    let quantile = |q: f64| {
        move |tally: &Tally| {
            let ms = tally.latencies.quantile_ms(q);
            let scope = if tally.ok < tally.offered { " (of successes)" } else { "" };
            Figure::new(ms, ms.map_or("–".to_owned(), |ms| words::time(ms) + scope))
        }
    };
    let mut rows = vec![
        row("offered", "operations", &|tally| {
            Figure::new(Some(tally.offered as f64), thousands(tally.offered))
        }),
        row("ok_ratio", "ratio", &|tally| {
            let ratio = tally.success_rate();
            // Not rounded up to a value that it does not reach.
            let floor = |ratio: f64| format!("{:.5}", (ratio * 1e5).floor() / 1e5);
            Figure::new(ratio, ratio.map_or("–".to_owned(), floor))
        }),
        row("p50", "ms", &quantile(0.5)),
        row("p99", "ms", &quantile(0.99)),
    ];
    let worst = |layer: &Layer| {
        let stretches = layer.assessment.failovers.iter().map(Failover::main_stretch);
        let worst = stretches.max_by(|a, b| a.figure_ms().total_cmp(&b.figure_ms()));
        worst.map_or_else(|| Figure::new(None, "no fault".to_owned()), Figure::unavailable)
    };
    rows.push(Row::of("worst_unavailable_at_least", "ms", layers.iter().map(worst).collect()));
    let throughput = |layer: &Layer| {
        let per_s = layer.assessment.load.all.throughput;
        Figure::new(Some(per_s), rate(per_s))
    };
    rows.push(Row::of("throughput", "/s", layers.iter().map(throughput).collect()));
    Group { name: "the load, without warm-up".to_owned(), fault: None, kind: None, rows }
}

/// The kinds of faults that were injected several times in any of the runs.
fn kind_names(layers: &[Layer]) -> Vec<&str> {
    let mut names: Vec<&str> = Vec::new();
    for kind in layers.iter().flat_map(|layer| &layer.assessment.kinds).filter(|kind| kind.faults > 1) {
        if !names.contains(&kind.kind.as_str()) {
            names.push(&kind.kind);
        }
    }
    names
}

/// All faults of a kind together.
fn kind(layers: &[Layer], name: &str) -> Group {
    type Values = fn(&KindFigures) -> &Distribution;
    const ROWS: [(&str, f64, Values); 9] = [
        ("elect_p50", 0.5, |kind| &kind.elect),
        ("elect_p99", 0.99, |kind| &kind.elect),
        ("elect_max", 1.0, |kind| &kind.elect),
        ("unavailable_at_least_p50", 0.5, |kind| &kind.unavailable),
        ("unavailable_at_least_p99", 0.99, |kind| &kind.unavailable),
        ("unavailable_at_least_max", 1.0, |kind| &kind.unavailable),
        ("recover_p50", 0.5, |kind| &kind.recover),
        ("recover_p99", 0.99, |kind| &kind.recover),
        ("recover_max", 1.0, |kind| &kind.recover),
    ];
    let found: Vec<Option<&KindFigures>> =
        layers.iter().map(|layer| layer.assessment.kinds.iter().find(|kind| kind.kind == name)).collect();
    let row = |figure, unit, of: &dyn Fn(&KindFigures) -> Figure| {
        let missing = || Figure::new(None, "–".to_owned());
        Row::of(figure, unit, found.iter().map(|kind| kind.map_or_else(missing, of)).collect())
    };
    let mut rows =
        vec![row("faults", "faults", &|kind| Figure::new(Some(kind.faults as f64), kind.faults.to_string()))];
    rows.extend(ROWS.into_iter().map(|(figure, q, values)| {
        row(figure, "ms", &|kind| {
            let values = values(kind);
            let value = values.quantile(q).filter(|value| value.is_finite());
            Figure::new(value, words::spread(values, q))
        })
    }));
    Group { name: format!("all faults: {name}"), fault: None, kind: Some(name.to_owned()), rows }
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

/// Every injection in any of the runs, in order.
fn keys(layers: &[Layer]) -> Vec<Key> {
    let mut keys: Vec<Key> = layers.iter().flat_map(|layer| injections(layer).map(|(key, _)| key)).collect();
    keys.sort_unstable();
    keys.dedup();
    keys
}

fn fault(layers: &[Layer], key: Key) -> Group {
    let found: Vec<Option<&Failover>> = layers
        .iter()
        .map(|layer| injections(layer).find(|(k, _)| *k == key).map(|(_, fault)| fault))
        .collect();
    let named = found.iter().flatten().next();
    let name = named.map_or_else(String::new, |fault| format!("{} of {}", fault.kind, fault.victim()));
    let row = |figure, unit, of: &dyn Fn(&Failover) -> Figure| {
        let missing = || Figure::new(None, "–".to_owned());
        Row::of(figure, unit, found.iter().map(|fault| fault.map_or_else(missing, of)).collect())
    };
    let rows = vec![
        row("injected", "s", &|fault| Figure {
            comparable: false,
            ..Figure::new(
                Some(fault.injected_s),
                format!("{} at {:.3} s", fault.node_names(), fault.injected_s),
            )
        }),
        row("elect", "ms", &|fault| Figure::new(fault.elect.ms(), words::elect(fault))),
        row("unavailable_at_least", "ms", &|fault| Figure::unavailable(&fault.unavailable)),
        row("healing_at_least", "ms", &|fault| {
            fault.healing.as_ref().map_or_else(|| Figure::new(None, "–".to_owned()), Figure::unavailable)
        }),
        row("recover", "ms", &|fault| Figure::new(fault.recover.ms(), words::recover(fault))),
        row("lost_work", "operations", &|fault| {
            Figure::new(Some(fault.lost_work as f64), thousands(fault.lost_work))
        }),
    ];
    Group { name: format!("fault {}: {name}", key.0), fault: Some(key.0), kind: None, rows }
}
