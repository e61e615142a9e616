//! Throughput and latency against the offered load, over one run or several runs of a scenario.

use crate::{
    inference::{Interval, geometric_mean, mean},
    knee::{KEEPS_UP, Knee},
    load::Step,
};

/// A figure over several runs.
#[derive(Debug, Clone, PartialEq)]
pub struct Repeated {
    /// Its mean, with an interval.
    pub interval: Interval,
    /// Its value in each run that has one.
    pub runs: Vec<f64>,
}

impl Repeated {
    /// The mean of a figure from 0 to `most`; `None` without values.
    pub fn mean(values: impl IntoIterator<Item = f64>, most: f64) -> Option<Self> {
        let runs = Vec::from_iter(values);
        Some(Self { interval: mean(&runs)?.up_to(most), runs })
    }

    /// The same for durations, which vary by a factor. Only a simulation has one of 0, which has no logarithm.
    pub fn duration(values: impl IntoIterator<Item = f64>) -> Option<Self> {
        let runs = Vec::from_iter(values);
        match runs.iter().all(|value| *value > 0.0) {
            true => Some(Self { interval: geometric_mean(&runs)?, runs }),
            false => Self::mean(runs, f64::INFINITY),
        }
    }

    /// The mean.
    pub fn value(&self) -> f64 {
        self.interval.value
    }
}

/// One step of the load, over all runs.
#[derive(Debug, Clone, PartialEq)]
pub struct Point {
    /// The scheduled requests per second.
    pub rate: f64,
    /// The requests that were due, per second.
    pub offered: f64,
    /// The successes that arrived, per second.
    pub throughput: Repeated,
    /// The share of the requests that did not succeed, percent.
    pub errors: Option<Repeated>,
    /// The median latency of the successes, ms.
    pub p50_ms: Option<Repeated>,
    /// Their 99th percentile, ms.
    pub p99_ms: Option<Repeated>,
    /// Whether it is too short to be the peak.
    pub is_brief: bool,
}

/// All steps of a load, over all runs.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Curve {
    /// In the order of the load.
    pub points: Vec<Point>,
    /// `None` unless there are several rates.
    pub knee: Option<Knee>,
    /// Whether throughput kept up with the highest rate of an open loop. Then it does not show what the system can do.
    pub keeps_up: bool,
}

impl Curve {
    /// Joins the steps of runs that had the same load.
    pub fn of(runs: &[&[Step]]) -> Self {
        let point = |place: usize| {
            let all = |of: fn(&Step) -> Option<f64>| runs.iter().filter_map(move |steps| of(&steps[place]));
            let mean = |of| Repeated::mean(all(of), f64::INFINITY);
            Some(Point {
                rate: mean(|step| Some(step.rate))?.value(),
                offered: mean(|step| Some(step.offered))?.value(),
                throughput: mean(|step| Some(step.throughput))?,
                errors: Repeated::mean(all(|step| Some(100.0 * (1.0 - step.success_rate?))), 100.0),
                p50_ms: Repeated::duration(all(|step| step.p50_ms)),
                p99_ms: Repeated::duration(all(|step| step.p99_ms)),
                is_brief: runs.iter().any(|steps| steps[place].is_brief()),
            })
        };
        let count = runs.iter().map(|steps| steps.len()).min().unwrap_or(0);
        let steps = || runs.iter().copied().flatten();
        let knee = Knee::of(steps());
        let kept = steps().filter(|step| step.arrivals > 0.0 && step.kept_up >= KEEPS_UP).count();
        let keeps_up = knee.map_or(2 * kept > steps().count(), |knee| knee.is_at_least());
        Self { points: (0..count).filter_map(point).collect(), knee, keeps_up }
    }

    /// The step with the highest throughput, if there are several rates. Their mean would say little.
    pub fn peak(&self) -> Option<&Point> {
        self.knee?;
        // A step that works off an earlier backlog says nothing about its own load.
        let is_own = |point: &&Point| !point.is_brief && point.throughput.value() <= 1.2 * point.offered;
        self.points
            .iter()
            .rev()
            .filter(is_own)
            .max_by(|a, b| a.throughput.value().total_cmp(&b.throughput.value()))
    }
}
