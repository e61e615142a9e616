//! The figures of each combination over all its runs.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use evaluation_analysis::{
    curve::{Curve, Repeated},
    inference::{Interval, quantile},
    load::Step,
};
use evaluation_report::{
    Made,
    ci::{self, Suite},
    figure::{DowntimeContext, Line, NodeTasks},
    narrow, words,
};
use loadgen_record::{quantity::rate, statistics::Distribution};
use rand::SeedableRng as _;
use rand_chacha::ChaCha8Rng;

use crate::runs::{Metric, Quantile, Run, Time};

/// The number of resamples that show how much a quantile varies.
const RESAMPLES: usize = 2_000;
/// What an experiment says about the faults of each type.
const OF_FAULTS: [(Time, Quantile); 6] = [
    (Time::Downtime, Quantile::P50),
    (Time::Downtime, Quantile::P99),
    (Time::Downtime, Quantile::Max),
    (Time::DowntimeAtMost, Quantile::P50),
    (Time::Noise, Quantile::P50),
    (Time::LaterOutage, Quantile::Max),
];

/// One run of an experiment: its row, its combination, and what plots and CI systems need besides.
#[derive(Debug, Clone)]
pub(super) struct Measured {
    pub(super) run: Run,
    /// The number of its combination.
    pub(super) combination: usize,
    /// The keys of the matrix with their values.
    pub(super) settings: BTreeMap<String, String>,
    /// The results of checks and limits.
    pub(super) suite: Suite,
    /// The nodes that vote, and the workers.
    size: (u32, u32),
    /// The steps of the load, without warm-up.
    steps: Vec<Step>,
    /// The sealing tasks of each node, running and waiting, second by second.
    tasks: Vec<NodeTasks>,
}

impl Measured {
    pub(super) fn of(
        combination: usize,
        settings: BTreeMap<String, String>,
        path: &Path,
        Made { run, assessment, .. }: &Made,
    ) -> Self {
        let mut nodes: BTreeMap<u64, Vec<(f64, f64)>> = BTreeMap::new();
        for sample in run.nodes.iter().filter(|sample| sample.at_s >= 0.0) {
            let tasks = f64::from(sample.tasks_active) + f64::from(sample.tasks_queued);
            nodes.entry(sample.node).or_default().push((sample.at_s, tasks));
        }
        Self {
            run: Run::of(path, run, assessment),
            combination,
            settings,
            suite: ci::of_run(run, assessment),
            size: (run.scenario.cluster.nodes, run.scenario.cluster.workers()),
            steps: assessment.load.steps.clone(),
            tasks: nodes.into_iter().map(|(node, tasks)| NodeTasks { node, tasks }).collect(),
        }
    }
}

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
    pub(super) values: BTreeMap<Metric, Value>,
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
    for one in measured.iter().filter(|one| one.run.interrupted.is_none()) {
        combinations.entry(one.combination).or_default().push(one);
    }
    ('A'..).zip(combinations).map(|(letter, (at, runs))| row(letter, &runs, verdicts(measured, at))).collect()
}

fn verdicts(measured: &[Measured], combination: usize) -> String {
    let mut counts = BTreeMap::new();
    for Measured { run, .. } in measured.iter().filter(|one| one.combination == combination) {
        *counts.entry(run.verdict.name()).or_insert(0) += 1;
    }
    let words = counts.iter().map(|(name, count)| match counts.len() {
        1 => (*name).to_owned(),
        _ => format!("{count} {name}"),
    });
    words.collect::<Vec<_>>().join(", ")
}

fn row(letter: char, measured: &[&Measured], verdicts: String) -> Row {
    let runs = Vec::from_iter(measured.iter().map(|one| &one.run));
    let metrics: BTreeSet<&Metric> = runs.iter().flat_map(|run| run.values.keys()).collect();
    let repeated = |metric: &Metric| {
        let values = runs.iter().filter_map(|run| run.value(metric));
        if metric.unit() == "ms" { Repeated::duration(values) } else { Repeated::mean(values, metric.most()) }
    };
    let value = |figure: &Repeated| Value { interval: figure.interval, runs: figure.runs.len() };
    let mut values: BTreeMap<Metric, Value> =
        metrics.iter().filter_map(|metric| Some(((*metric).clone(), value(&repeated(metric)?)))).collect();

    // These two come from the steps of all runs together: a mean of knees is no offered rate, and one of peaks is too high.
    let curve = Curve::of(&Vec::from_iter(measured.iter().map(|one| &one.steps[..])));
    values.extend(curve.peak().map(|peak| (Metric::Peak, value(&peak.throughput))));
    values.extend(curve.knee.map(|knee| {
        let interval = Interval { value: knee.kept.unwrap_or(f64::NAN), bounds: None };
        (Metric::Knee, Value { interval, runs: runs.len() })
    }));

    let (mut outages, mut medians, mut context) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
    for kind in BTreeSet::from_iter(runs.iter().flat_map(|run| run.outages()).map(|(kind, _)| kind)) {
        let times = |time| {
            Vec::from_iter(runs.iter().filter_map(|run| Some(run.times(time, kind)?.sorted().to_vec())))
        };
        let [median, _, _, at_most, noise, later] = OF_FAULTS.map(|(time, which)| {
            // Without resamples, there is no interval. No resample exceeds the maximum, so an interval of it would mislead.
            let has_interval = time == Time::Downtime && which != Quantile::Max;
            let (times, resamples) = (times(time), if has_interval { RESAMPLES } else { 0 });
            Distribution::from_iter(times.concat()).supported_quantile(which.share())?;
            let interval = quantile(&times, which.share(), resamples, &mut ChaCha8Rng::seed_from_u64(1))?;
            values
                .insert(Metric::Faults(time, which, kind.to_owned()), Value { interval, runs: times.len() });
            Some(interval)
        });
        let [at_most_ms, noise_ms, later_ms] = [at_most, noise, later].map(|one| Some(one?.value));
        context.insert(kind.to_owned(), DowntimeContext { at_most_ms, noise_ms, later_ms });
        medians.extend(median.map(|median| (kind.to_owned(), median)));
        outages.insert(kind.to_owned(), Distribution::from_iter(times(Time::Downtime).concat()));
    }
    let first = measured.first();
    let mean = |metric: Metric| values.get(&metric).map(|value| value.interval.value);
    let shares = metrics.iter().filter_map(|metric| match metric {
        Metric::Share(node) => Some((*node, repeated(metric)?)),
        _ => None,
    });
    let line = Line {
        letter,
        settings: first.map(|run| run.settings.clone()).unwrap_or_default(),
        label: first.map_or_else(String::new, |run| name(&run.settings)),
        runs: runs.len(),
        size: first.map(|run| run.size).unwrap_or_default(),
        curve,
        throughput: repeated(&Metric::Goodput),
        p50_ms: mean(Metric::MedianOfAll),
        p99_ms: mean(Metric::Tail),
        succeeded: mean(Metric::Answered),
        shares: shares.collect(),
        evenness: mean(Metric::Evenness),
        context,
        outages,
        medians,
        tasks: first.map_or_else(Vec::new, |run| run.tasks.clone()),
    };
    Row { runs: runs.len(), verdicts, values, line }
}

/// The metrics that get a column: those that any combination has.
pub(super) fn columns(rows: &[Row]) -> Vec<&Metric> {
    let is_shown = |metric: &&Metric| match metric {
        Metric::MedianOfAll | Metric::Share(_) => false,
        // The mean over a rising load says little.
        Metric::Goodput => rows.iter().any(|row| row.line.curve.knee.is_none()),
        Metric::Answered | Metric::Tail | Metric::Faults(..) => true,
        // The others that versions are compared by are in the files only.
        _ => metric.limit().is_none(),
    };
    let all: BTreeSet<&Metric> = rows.iter().flat_map(|row| row.values.keys()).collect();
    all.into_iter().filter(is_shown).collect()
}

fn in_words(value: f64, metric: &Metric) -> String {
    match metric.unit() {
        "/s" => rate(value),
        "%" => words::success_rate(value / 100.0),
        _ => metric.words(value),
    }
}

impl Row {
    /// A value in words, and how many runs have it if not all do.
    pub(super) fn value(&self, metric: &Metric) -> String {
        let Some(value) = self.values.get(metric) else { return "–".to_owned() };
        let words = match self.line.curve.knee.filter(|_| *metric == Metric::Knee) {
            Some(knee) => knee.to_string(),
            None => in_words(value.interval.value, metric),
        };
        words + &self.in_some_runs(value).map(|some| format!(" {some}")).unwrap_or_default()
    }

    /// Its interval in words, if it has one.
    pub(super) fn interval(&self, metric: &Metric) -> Option<String> {
        let (low, high) = self.values.get(metric)?.interval.bounds?;
        Some(format!("{} to {}", in_words(low, metric), in_words(high, metric)))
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
        self.values.iter().map(|(metric, value)| {
            let curve = &self.line.curve;
            let note = match metric {
                Metric::Knee => curve.knee.as_ref().map(narrow::knee_note),
                Metric::Peak => curve.peak().map(|peak| format!("at {} offered", rate(peak.rate))),
                Metric::Goodput => Some(narrow::throughput_note(curve).to_owned()),
                Metric::Answered => Some("success rate".to_owned()),
                Metric::Faults(Time::Downtime, ..) => Some("downtime, lower bound".to_owned()),
                Metric::MedianOfAll | Metric::Tail | Metric::Median(..) => {
                    self.has_losses().then(|| narrow::OF_SUCCESSES.to_owned())
                }
                _ => None,
            };
            let (low, high) = value.interval.bounds.unzip();
            narrow::Row {
                combination: self.line.label.clone(),
                figure: metric.to_string(),
                unit: metric.unit(),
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
    use evaluation_report::ci::Outcome;

    use super::*;

    fn run(combination: usize, goodput: f64, outages: &[f64], evenness: Option<f64>) -> Measured {
        let values =
            [(Metric::Goodput, goodput)].into_iter().chain(evenness.map(|value| (Metric::Evenness, value)));
        let mut run = Run::with(0, &Vec::from_iter(values));
        run.set_kills(outages.iter().copied());
        Measured {
            run,
            combination,
            settings: [("cluster.nodes".to_owned(), combination.to_string())].into(),
            suite: Suite { name: "run".to_owned(), verdict: Outcome::Passed, cases: vec![] },
            size: (3, 0),
            steps: vec![],
            tasks: vec![],
        }
    }

    #[test]
    fn an_interval_has_no_impossible_values() {
        let answered = Metric::Answered;
        let run = |share: f64| Measured {
            run: Run::with(0, &[(answered.clone(), 100.0 * share), (Metric::Evenness, share)]),
            ..run(1, 0.0, &[], None)
        };
        let row = &rows(&[run(1.0), run(0.5)])[0];
        assert_eq!(row.values[&answered].interval.bounds, Some((0.0, 100.0)));
        assert_eq!(row.values[&Metric::Evenness].interval.bounds, Some((0.0, 1.0)));
    }

    #[test]
    fn runs_of_a_combination_become_one_row_with_intervals() {
        let mut broken = run(1, 1.0, &[], None);
        broken.run.interrupted = Some("stopped".to_owned());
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
        let goodput = Metric::Goodput;
        assert_eq!(one.value(&goodput), "105/s");
        assert!(one.interval(&goodput).unwrap().contains(" to "));
        assert_eq!((three.value(&goodput), three.interval(&goodput)), ("90/s".to_owned(), None));
        assert_eq!(one.value(&Metric::Evenness), "0.500 in 1 of 2 runs");
        assert!(one.narrow().any(|row| row.figure == "evenness" && row.note == "in 1 of 2 runs"));
        assert_eq!(one.values[&Metric::outages("kill")[0]].interval.value, 20.0);
        assert_eq!(one.line.outages["kill"].count(), 3);
        assert_eq!(one.line.medians["kill"].value, 20.0);

        assert_eq!(columns(&rows).len(), 4);
    }

    #[test]
    fn a_p99_of_downtimes_needs_a_hundred_faults_in_all_runs() {
        let figures = |each: usize| {
            let outages = Vec::from_iter((1..=each).map(|ms| ms as f64));
            let row = rows(&[run(1, 1.0, &outages, None), run(1, 1.0, &outages, None)]).remove(0);
            Vec::from_iter(row.narrow().map(|row| row.figure).filter(|figure| figure.starts_with("kill.")))
        };
        assert_eq!(figures(49), ["kill.downtime.p50", "kill.downtime.max"]);
        assert_eq!(figures(50), ["kill.downtime.p50", "kill.downtime.p99", "kill.downtime.max"]);
    }
}
