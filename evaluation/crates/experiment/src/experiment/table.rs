//! The figures of each combination over all its runs.

use std::collections::{BTreeMap, BTreeSet};

use evaluation_analysis::inference::{Interval, geometric_mean, mean, quantile};
use evaluation_report::figure::{Line, LoadPoint};
use rand::SeedableRng as _;
use rand_chacha::ChaCha8Rng;

use super::measure::{Measured, Quantity, Step};
use crate::gate::{Metric, show::number};

/// The number of resamples that show how much a quantile varies.
const RESAMPLES: usize = 2_000;

/// A figure of a combination.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Value {
    pub(super) interval: Interval,
    /// The number of runs that have it.
    pub(super) runs: usize,
}

/// The figures of one combination.
#[derive(Debug, Clone)]
pub(super) struct Row {
    /// The number of its runs that count.
    pub(super) runs: usize,
    /// The verdicts of all its runs: `pass`, or `1 fail, 2 pass`.
    pub(super) verdicts: String,
    pub(super) values: BTreeMap<Quantity, Value>,
    /// The data for the figures.
    pub(super) line: Line,
}

/// The name of a combination.
pub(super) fn name(settings: &BTreeMap<String, String>) -> String {
    if settings.is_empty() {
        return "the scenario as it is".to_owned();
    }
    settings.iter().map(|(key, value)| format!("{key} = {value}")).collect::<Vec<_>>().join(", ")
}

/// A row for each combination, in the order of the matrix. Runs that are not complete do not count.
pub(super) fn rows(measured: &[Measured]) -> Vec<Row> {
    let mut combinations: BTreeMap<usize, Vec<&Measured>> = BTreeMap::new();
    for run in measured.iter().filter(|run| run.interrupted.is_none()) {
        combinations.entry(run.combination).or_default().push(run);
    }
    ('A'..).zip(combinations).map(|(letter, (at, runs))| row(letter, &runs, verdicts(measured, at))).collect()
}

fn verdicts(measured: &[Measured], combination: usize) -> String {
    let mut counts = BTreeMap::new();
    for run in measured.iter().filter(|run| run.combination == combination) {
        *counts.entry(run.verdict.name()).or_insert(0) += 1;
    }
    let words = counts.iter().map(|(name, count)| match counts.len() {
        1 => (*name).to_owned(),
        _ => format!("{count} {name}"),
    });
    words.collect::<Vec<_>>().join(", ")
}

fn row(letter: char, runs: &[&Measured], verdicts: String) -> Row {
    let quantities: BTreeSet<&Quantity> = runs.iter().flat_map(|run| run.values.keys()).collect();
    let value = |quantity: &Quantity| {
        let values: Vec<f64> = runs.iter().filter_map(|run| run.values.get(quantity).copied()).collect();
        // Durations vary by a factor.
        let interval = if quantity.unit() == "ms" { geometric_mean(&values) } else { mean(&values) };
        Some((quantity.clone(), Value { interval: interval?.up_to(quantity.most()), runs: values.len() }))
    };
    let mut values: BTreeMap<Quantity, Value> = quantities.into_iter().filter_map(value).collect();

    let kinds: BTreeSet<&String> = runs.iter().flat_map(|run| run.outages.keys()).collect();
    let (mut outages, mut medians) = (BTreeMap::new(), BTreeMap::new());
    for kind in kinds {
        let of_runs: Vec<Vec<f64>> = runs.iter().filter_map(|run| run.outages.get(kind).cloned()).collect();
        for (metric, q) in [(Metric::Outage(kind.clone()), 0.5), (Metric::LongOutage(kind.clone()), 0.99)] {
            let interval = quantile(&of_runs, q, RESAMPLES, &mut ChaCha8Rng::seed_from_u64(1));
            let value = interval.map(|interval| Value { interval, runs: of_runs.len() });
            values.extend(value.map(|value| (Quantity::Metric(metric), value)));
        }
        let median = values.get(&Quantity::Metric(Metric::Outage(kind.clone())));
        medians.extend(median.map(|median| (kind.clone(), median.interval)));
        outages.insert(kind.clone(), of_runs.concat().into_iter().collect());
    }
    let first = runs.first();
    let line = Line {
        letter,
        label: first.map_or_else(String::new, |run| name(&run.settings)),
        points: points(runs),
        outages,
        medians,
        tasks: first.map_or_else(Vec::new, |run| run.tasks.clone()),
    };
    Row { runs: runs.len(), verdicts, values, line }
}

/// Every step of the load, over all runs.
fn points(runs: &[&Measured]) -> Vec<LoadPoint> {
    let steps = runs.iter().map(|run| run.steps.len()).min().unwrap_or(0);
    let point = |place: usize| {
        let all = |of: fn(&Step) -> Option<f64>| -> Vec<f64> {
            runs.iter().filter_map(|run| of(&run.steps[place])).collect()
        };
        Some(LoadPoint {
            offered: mean(&all(|step| Some(step.offered)))?.value,
            answered: mean(&all(|step| Some(step.answered)))?.up_to(f64::INFINITY),
            p50_ms: geometric_mean(&all(|step| step.p50_ms)),
            p99_ms: geometric_mean(&all(|step| step.p99_ms)),
        })
    };
    (0..steps).filter_map(point).collect()
}

/// The quantities that get a column: those that any combination has.
pub(super) fn columns(rows: &[Row]) -> Vec<&Quantity> {
    let is_shown = |quantity: &&Quantity| match quantity {
        Quantity::Evenness | Quantity::ElectionMessages | Quantity::ElectionBytes | Quantity::Knee => true,
        Quantity::RequestMedian(_) => false,
        Quantity::Metric(metric) => matches!(
            metric,
            Metric::Goodput | Metric::Answered | Metric::Tail | Metric::Outage(_) | Metric::LongOutage(_)
        ),
    };
    let all: BTreeSet<&Quantity> = rows.iter().flat_map(|row| row.values.keys()).collect();
    all.into_iter().filter(is_shown).collect()
}

impl Row {
    /// A value in words.
    pub(super) fn value(&self, quantity: &Quantity) -> String {
        self.values
            .get(quantity)
            .map_or_else(|| "–".to_owned(), |value| number(value.interval.value, quantity.unit()))
    }

    /// Its interval in words, and how many runs have the value if not all do; empty if there is nothing to say.
    pub(super) fn interval(&self, quantity: &Quantity) -> String {
        let Some(Value { interval, runs }) = self.values.get(quantity) else { return String::new() };
        let unit = quantity.unit();
        let ends =
            interval.bounds.map(|(low, high)| format!("{} to {}", number(low, unit), number(high, unit)));
        let some = (*runs < self.runs).then(|| format!("in {runs} of {} runs", self.runs));
        ends.into_iter().chain(some).collect::<Vec<_>>().join(", ")
    }
}

#[cfg(test)]
mod tests {
    use evaluation_analysis::verdict::Verdict;
    use evaluation_report::ci::{Outcome, Suite};

    use super::*;
    use crate::overlay::Facts;

    fn run(combination: usize, goodput: f64, outages: &[f64], knee: Option<f64>) -> Measured {
        let goodput = (Quantity::Metric(Metric::Goodput), goodput);
        let step = |offered: f64| Step { offered, answered: offered, p50_ms: Some(2.0), p99_ms: None };
        Measured {
            combination,
            settings: [("cluster.nodes".to_owned(), combination.to_string())].into(),
            name: "run".to_owned(),
            verdict: Verdict::Pass,
            interrupted: None,
            caveat: None,
            circumstances: Facts::new(),
            values: [goodput].into_iter().chain(knee.map(|knee| (Quantity::Knee, knee))).collect(),
            steps: [100.0, 200.0].map(step).into(),
            outages: [("kill".to_owned(), outages.to_vec())].into(),
            tasks: vec![],
            suite: Suite { name: "run".to_owned(), verdict: Outcome::Passed, cases: vec![] },
        }
    }

    #[test]
    fn an_interval_has_no_impossible_values() {
        let answered = Quantity::Metric(Metric::Answered);
        let run = |share: f64| Measured {
            values: [(answered.clone(), 100.0 * share), (Quantity::Evenness, share)].into(),
            ..run(1, 0.0, &[], None)
        };
        let row = &rows(&[run(1.0), run(0.5)])[0];
        assert_eq!(row.values[&answered].interval.bounds, Some((0.0, 100.0)));
        assert_eq!(row.values[&Quantity::Evenness].interval.bounds, Some((0.0, 1.0)));
    }

    #[test]
    fn runs_of_a_combination_become_one_row_with_intervals() {
        let broken = Measured { interrupted: Some("stopped".to_owned()), ..run(1, 1.0, &[], None) };
        let measured = [
            run(3, 90.0, &[5.0, 6.0], None),
            run(1, 100.0, &[10.0, 20.0], Some(150.0)),
            run(1, 110.0, &[30.0], None),
            broken,
        ];
        let rows = rows(&measured);
        assert_eq!(rows.len(), 2);
        let [one, three] = &rows[..] else { panic!("{rows:?}") };
        assert_eq!((one.runs, one.line.letter, one.line.label.as_str()), (2, 'A', "cluster.nodes = 1"));
        let goodput = Quantity::Metric(Metric::Goodput);
        assert_eq!(one.value(&goodput), "105.0/s");
        assert!(one.interval(&goodput).contains(" to "));
        assert_eq!((three.value(&goodput), three.interval(&goodput)), ("90.0/s".to_owned(), String::new()));
        assert_eq!(one.interval(&Quantity::Knee), "in 1 of 2 runs");
        assert_eq!(one.values[&Quantity::Metric(Metric::Outage("kill".to_owned()))].interval.value, 20.0);
        assert_eq!(one.line.outages["kill"].count(), 3);
        assert_eq!(one.line.medians["kill"].value, 20.0);
        assert_eq!(one.line.points.len(), 2);
        assert_eq!(columns(&rows).len(), 4);
    }
}
