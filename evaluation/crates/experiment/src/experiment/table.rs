//! The figures of each combination over all its runs.

use std::collections::{BTreeMap, BTreeSet};

use evaluation_analysis::{
    curve::{Curve, Repeated},
    inference::{Interval, quantile},
};
use evaluation_report::{
    figure::{DowntimeContext, Line},
    narrow, words,
};
use loadgen_record::{quantity::rate, statistics::Distribution};
use rand::SeedableRng as _;
use rand_chacha::ChaCha8Rng;

use super::measure::{Measured, Quantity};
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
    /// Whether its `goodput` is that of an earlier release.
    has_first_definitions: bool,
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
    let repeated = |quantity: &Quantity| {
        let values = runs.iter().filter_map(|run| run.values.get(quantity).copied());
        if quantity.unit() == "ms" {
            Repeated::duration(values)
        } else {
            Repeated::mean(values, quantity.most())
        }
    };
    let value = |figure: &Repeated| Value { interval: figure.interval, runs: figure.runs.len() };
    let mut values: BTreeMap<Quantity, Value> = quantities
        .iter()
        .filter_map(|quantity| Some(((*quantity).clone(), value(&repeated(quantity)?))))
        .collect();

    // These two come from the steps of all runs together: a mean of knees is no offered rate, and one of peaks is too high.
    let curve = Curve::of(&Vec::from_iter(runs.iter().map(|run| &run.steps[..])));
    values.extend(curve.peak().map(|peak| (Quantity::Peak, value(&peak.throughput))));
    values.extend(curve.knee.map(|knee| {
        let interval = Interval { value: knee.kept.unwrap_or(f64::NAN), bounds: None };
        (Quantity::Knee, Value { interval, runs: runs.len() })
    }));

    for quantity in
        BTreeSet::from_iter(runs.iter().flat_map(|run| &run.of_faults).map(|(quantity, _)| quantity))
    {
        let own = |run: &&Measured| {
            Vec::from_iter(run.of_faults.iter().filter(|one| one.0 == *quantity).map(|one| one.1))
        };
        let all: Distribution = runs.iter().flat_map(own).collect();
        let value = all.quantile(if matches!(quantity, Quantity::LaterOutage(_)) { 1.0 } else { 0.5 });
        let runs = runs.iter().filter(|run| !own(run).is_empty()).count();
        values.extend(
            value.map(|value| (quantity.clone(), Value { interval: Interval { value, bounds: None }, runs })),
        );
    }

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
    let mean = |quantity: Quantity| values.get(&quantity).map(|value| value.interval.value);
    let shares = quantities.iter().filter_map(|quantity| match quantity {
        Quantity::Share(node) => Some((*node, repeated(quantity)?)),
        _ => None,
    });
    let context = outages.keys().map(|kind: &String| {
        let [at_most_ms, noise_ms, later_ms] =
            [Quantity::DowntimeAtMost, Quantity::Noise, Quantity::LaterOutage]
                .map(|of| mean(of(kind.clone())));
        (kind.clone(), DowntimeContext { at_most_ms, noise_ms, later_ms })
    });
    let line = Line {
        letter,
        settings: first.map(|run| run.settings.clone()).unwrap_or_default(),
        label: first.map_or_else(String::new, |run| name(&run.settings)),
        runs: runs.len(),
        size: first.map(|run| run.size).unwrap_or_default(),
        curve,
        throughput: Repeated::mean(runs.iter().map(|run| run.throughput), f64::INFINITY),
        p50_ms: mean(Quantity::Median),
        p99_ms: mean(Quantity::Metric(Metric::Tail)),
        succeeded: mean(Quantity::Metric(Metric::Answered)),
        shares: shares.collect(),
        evenness: mean(Quantity::Evenness),
        context: context.collect(),
        outages,
        medians,
        tasks: first.map_or_else(Vec::new, |run| run.tasks.clone()),
    };
    let has_first_definitions = runs.iter().any(|run| run.has_first_definitions);
    Row { runs: runs.len(), verdicts, values, has_first_definitions, line }
}

/// The quantities that get a column: those that any combination has.
pub(super) fn columns(rows: &[Row]) -> Vec<&Quantity> {
    let is_shown = |quantity: &&Quantity| match quantity {
        Quantity::Median | Quantity::RequestMedian(_) | Quantity::Share(_) => false,
        // The mean over a rising load says little.
        Quantity::Metric(Metric::Goodput) => rows.iter().any(|row| row.line.curve.knee.is_none()),
        Quantity::Metric(metric) => {
            matches!(metric, Metric::Answered | Metric::Tail | Metric::Outage(_) | Metric::LongOutage(_))
        }
        _ => true,
    };
    let all: BTreeSet<&Quantity> = rows.iter().flat_map(|row| row.values.keys()).collect();
    all.into_iter().filter(is_shown).collect()
}

fn in_words(value: f64, quantity: &Quantity) -> String {
    match quantity.unit() {
        "/s" => rate(value),
        "%" => words::success_rate(value / 100.0),
        unit => number(value, unit),
    }
}

impl Row {
    /// A value in words, and how many runs have it if not all do.
    pub(super) fn value(&self, quantity: &Quantity) -> String {
        let Some(value) = self.values.get(quantity) else { return "–".to_owned() };
        let words = match self.line.curve.knee.filter(|_| *quantity == Quantity::Knee) {
            Some(knee) => knee.to_string(),
            None => in_words(value.interval.value, quantity),
        };
        words + &self.in_some_runs(value).map(|some| format!(" {some}")).unwrap_or_default()
    }

    /// Its interval in words; empty if it has none.
    pub(super) fn interval(&self, quantity: &Quantity) -> String {
        let bounds = self.values.get(quantity).and_then(|value| value.interval.bounds);
        bounds.map_or_else(String::new, |(low, high)| {
            format!("{} to {}", in_words(low, quantity), in_words(high, quantity))
        })
    }

    fn in_some_runs(&self, value: &Value) -> Option<String> {
        (value.runs < self.runs).then(|| format!("in {} of {} runs", value.runs, self.runs))
    }

    /// Whether some requests did not succeed.
    pub(super) fn has_losses(&self) -> bool {
        self.line.succeeded.is_some_and(|percent| percent < 100.0)
    }

    /// Its rows of the narrow table.
    pub(super) fn narrow(&self) -> impl Iterator<Item = narrow::Row> {
        self.values.iter().map(|(quantity, value)| {
            let curve = &self.line.curve;
            let note = match quantity {
                Quantity::Knee => curve.knee.as_ref().map(narrow::knee_note),
                Quantity::Peak => curve.peak().map(|peak| format!("at {} offered", rate(peak.rate))),
                Quantity::Metric(Metric::Goodput) if self.has_first_definitions => {
                    Some("as its release defined it: successes, by when they were due".to_owned())
                }
                Quantity::Metric(Metric::Goodput) => Some(narrow::throughput_note(curve).to_owned()),
                Quantity::Metric(Metric::Answered) => Some("success rate".to_owned()),
                Quantity::Metric(Metric::Outage(_) | Metric::LongOutage(_)) => {
                    Some("downtime, lower bound".to_owned())
                }
                Quantity::Median
                | Quantity::RequestMedian(_)
                | Quantity::Metric(Metric::Tail | Metric::Median(_)) => {
                    self.has_losses().then(|| narrow::OF_SUCCESSES.to_owned())
                }
                _ => None,
            };
            let (low, high) = value.interval.bounds.unzip();
            narrow::Row {
                combination: self.line.label.clone(),
                figure: quantity.to_string(),
                unit: quantity.unit(),
                value: Some(value.interval.value),
                low,
                high,
                runs: value.runs,
                note: Vec::from_iter(note.into_iter().chain(self.in_some_runs(value))).join("; "),
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use evaluation_analysis::verdict::Verdict;
    use evaluation_report::ci::{Outcome, Suite};

    use super::*;
    use crate::overlay::Facts;

    fn run(combination: usize, goodput: f64, outages: &[f64], evenness: Option<f64>) -> Measured {
        let goodput = (Quantity::Metric(Metric::Goodput), goodput);
        Measured {
            combination,
            settings: [("cluster.nodes".to_owned(), combination.to_string())].into(),
            name: "run".to_owned(),
            verdict: Verdict::Pass,
            interrupted: None,
            caveat: None,
            circumstances: Facts::new(),
            values: [goodput.clone()]
                .into_iter()
                .chain(evenness.map(|value| (Quantity::Evenness, value)))
                .collect(),
            has_first_definitions: false,
            throughput: goodput.1,
            size: (3, 0),
            of_faults: vec![],
            steps: vec![],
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
            run(1, 100.0, &[10.0, 20.0], Some(0.5)),
            run(1, 110.0, &[30.0], None),
            broken,
        ];
        let rows = rows(&measured);
        assert_eq!(rows.len(), 2);
        let [one, three] = &rows[..] else { panic!("{rows:?}") };
        assert_eq!((one.runs, one.line.letter, one.line.label.as_str()), (2, 'A', "cluster.nodes = 1"));
        let goodput = Quantity::Metric(Metric::Goodput);
        assert_eq!(one.value(&goodput), "105/s");
        assert!(one.interval(&goodput).contains(" to "));
        assert_eq!((three.value(&goodput), three.interval(&goodput)), ("90/s".to_owned(), String::new()));
        assert_eq!(one.value(&Quantity::Evenness), "0.500 in 1 of 2 runs");
        assert!(one.narrow().any(|row| row.figure == "evenness" && row.note == "in 1 of 2 runs"));
        assert_eq!(one.values[&Quantity::Metric(Metric::Outage("kill".to_owned()))].interval.value, 20.0);
        assert_eq!(one.line.outages["kill"].count(), 3);
        assert_eq!(one.line.medians["kill"].value, 20.0);

        assert_eq!(columns(&rows).len(), 4);
    }
}
