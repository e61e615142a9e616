//! Latency by percentile, as HdrHistogram plots it. Each step to the right shows the slowest tenth of the operations to
//! its
//! left, so the slowest ones are as visible as the others.

use evaluation_analysis::{assessment::Assessment, failover::Failover};
use evaluation_drawing::{
    data::{linear, logarithmic},
    drawing::{Anchor, Drawing},
    palette::{self, Ink},
};
use loadgen_record::{
    quantity::{duration, thousands, time},
    read::{Operation, RunDirectory},
    statistics::{Latencies, LatencyRecorder, milliseconds},
};

use super::{
    Sketch,
    plot::{self, LEFT, Mark, Plot, RIGHT},
    scale::{Scale, logarithmic_bounds},
};

const HEIGHT: f64 = 300.0;

/// A group of operations with its own line: those due in one part of the run, or those of one run.
pub struct Part {
    name: String,
    ink: Ink,
    latencies: Latencies,
    unanswered: u64,
}

impl Part {
    /// Divides the operations after the warm-up into parts with these names and colours, by the index that `choose`
    /// returns. Those without an answer are only counted.
    fn split<const N: usize>(
        run: &RunDirectory,
        parts: [(&str, Ink); N],
        choose: impl Fn(&Operation) -> usize,
    ) -> [Self; N] {
        let mut counts = parts.map(|part| (part, LatencyRecorder::new(run.precision()), 0));
        for operation in run.rows_after_warmup() {
            let (_, latencies, unanswered) = &mut counts[choose(&operation)];
            latencies.add(operation.latency_ns());
            *unanswered += u64::from(operation.latency_ns().is_none());
        }
        counts.map(|((name, ink), latencies, unanswered)| Self {
            name: name.to_owned(),
            ink,
            latencies: latencies.finish(),
            unanswered,
        })
    }

    /// All operations after the warm-up.
    pub fn whole(name: &str, ink: Ink, run: &RunDirectory) -> Self {
        let [whole] = Self::split(run, [(name, ink)], |_| 0);
        whole
    }

    /// Its entry in the legend.
    pub fn label(&self) -> String {
        let answered = thousands(self.latencies.count() as u64);
        match self.unanswered {
            0 => format!("{}: {answered} answered", self.name),
            n => format!("{}: {answered} answered, {} not", self.name, thousands(n)),
        }
    }
}

pub(super) fn sketch(run: &RunDirectory, assessment: &Assessment) -> Vec<Sketch> {
    let parts = parts(run, &assessment.failovers);
    if parts.iter().all(|part| part.latencies.count() == 0) {
        return Vec::new();
    }
    let all = Sketch::new("percentiles", caption(&parts), draw(&parts, assessment));
    std::iter::once(all).chain(by_name(run, assessment)).collect()
}

/// A line for each of the busiest named requests, in panels of as many as have their own colours.
fn by_name(run: &RunDirectory, assessment: &Assessment) -> Option<Sketch> {
    const IN_A_PANEL: usize = 5;
    let busiest = assessment.busiest();
    let named = run.scenario.operation_names().own().filter(|(kind, _)| busiest.contains(kind));
    let tallies =
        named.filter_map(|(kind, name)| Some((name, &assessment.load.by_operation.get(&kind)?.due)));
    let parts = tallies.filter(|(_, tally)| tally.ok > 0).enumerate().map(|(place, (name, tally))| Part {
        name: name.to_owned(),
        ink: palette::run(place % IN_A_PANEL),
        latencies: tally.latencies.clone(),
        unanswered: tally.offered - tally.ok,
    });
    let parts: Vec<Part> = parts.collect();
    let mut drawing = Drawing::default();
    let which = if busiest.len() < assessment.by_operation.len() {
        "the most frequent requests"
    } else {
        "each request"
    };
    drawing.head(format!("Latency of the successes after the warm-up, for {which}"), (LEFT, 28.0), 15.0);
    let mut top = 0.0;
    for panel in parts.chunks(IN_A_PANEL) {
        let legend: Vec<_> = panel.iter().map(|part| (Mark::Line, part.ink, part.name.as_str())).collect();
        plot::heading(&mut drawing, top + 56.0, "Latency", &legend);
        top = chart(&mut drawing, top + 72.0, panel) + 10.0;
    }
    drawing.height = top + 40.0;
    (parts.len() > 1).then(|| Sketch::new("requests", caption(&parts), drawing))
}

/// The quantiles of each part, for those who do not see the figure.
fn caption(parts: &[Part]) -> String {
    let told = parts.iter().filter_map(|part| {
        let [half, most] = [0.5, 0.99].map(|q| part.latencies.quantile_ms(q).map(time));
        Some(format!("{}: p50 {}, p99 {}", part.name, half?, most?))
    });
    format!("Latency by percentile; {}.", told.collect::<Vec<_>>().join("; "))
}

fn draw(parts: &[Part], assessment: &Assessment) -> Drawing {
    let mut drawing = Drawing::default();
    let labels: Vec<String> = parts.iter().map(Part::label).collect();
    let legend: Vec<(Mark, Ink, &str)> =
        parts.iter().zip(&labels).map(|(part, label)| (Mark::Line, part.ink, label.as_str())).collect();
    let result =
        format!("Latency after the warm-up: {}", crate::words::percentiles(&assessment.load.all.due));
    let y = plot::title(&mut drawing, &result, &[]);
    plot::heading(&mut drawing, y + 28.0, "Latency by percentile", &legend);
    let bottom = chart(&mut drawing, y + 44.0, parts);
    drawing.height = bottom + 50.0;
    drawing
}

/// Draws the panel with a line for each part, from `top` on. Returns its lower edge.
pub fn chart(drawing: &mut Drawing, top: f64, parts: &[Part]) -> f64 {
    let most = parts.iter().map(|p| p.latencies.count()).max().unwrap_or(0).max(1);
    let nines = (most as f64).log10().ceil().clamp(2.0, 6.0);
    let bounds = logarithmic_bounds(
        parts.iter().flat_map(|p| [0.0, 1.0].into_iter().filter_map(|q| p.latencies.quantile_ms(q))),
    );
    let plot = Plot {
        x: Scale::linear((0.0, nines), (LEFT, RIGHT)),
        y: Scale::logarithmic(bounds, (top + HEIGHT, top)),
    };
    plot.logarithmic_grid(drawing, duration);
    for nine in 0..=nines as i32 {
        let at = plot.x.at(f64::from(nine));
        drawing.line(vec![(at, top), (at, top + HEIGHT)], 1.0, palette::GRID);
        // 0, 90, 99, 99.9, …
        let percentile = 100.0 * (1.0 - 10f64.powi(-nine));
        let digits = (nine - 2).max(0) as usize;
        drawing.say(
            format!("{percentile:.digits$} %"),
            (at, top + HEIGHT + 19.0),
            Anchor::Middle,
            palette::QUIET,
        );
    }
    for part in parts {
        drawing.line(curve(&part.latencies, &plot), 2.0, part.ink);
    }
    let panel = drawing.panel(linear("percentile, in nines (2 is p99)"), logarithmic("latency (ms)"));
    for part in parts {
        let steps = (0..=nines as u32 * 20).map(|step| f64::from(step) / 20.0);
        let seen = steps.take_while(|nines| 10_f64.powf(*nines) <= part.latencies.count() as f64);
        panel.add(
            &part.name,
            seen.filter_map(|x| Some((x, part.latencies.quantile_ms(1.0 - 10_f64.powf(-x))?))),
        );
    }
    plot.frame(drawing);
    drawing.say("percentile", ((LEFT + RIGHT) / 2.0, top + HEIGHT + 38.0), Anchor::Middle, palette::QUIET);
    top + HEIGHT
}

fn parts(run: &RunDirectory, failovers: &[Failover]) -> Vec<Part> {
    let Some(first) = failovers.first().map(|f| f.asked_s) else {
        return vec![Part::whole("whole run", palette::BEFORE, run)];
    };
    // Operations that were in flight when the fault was injected count as disturbed, although they were due before.
    // Each entry has the start of an operation, and the latest end of all operations up to this one.
    let mut lasted: Vec<(f64, f64)> =
        failovers.iter().map(|f| (f.asked_s, f.settled_s.unwrap_or(f.until_s))).collect();
    lasted.sort_by(|a, b| a.0.total_cmp(&b.0));
    for place in 1..lasted.len() {
        lasted[place].1 = lasted[place].1.max(lasted[place - 1].1);
    }
    let disturbed = |o: &Operation| {
        let begun = lasted.partition_point(|one| one.0 <= o.done_s().unwrap_or(o.due_s()));
        begun > 0 && o.due_s() < lasted[begun - 1].1
    };
    let names = if failovers.len() == 1 {
        ["before", "during the fault", "after"]
    } else {
        ["before", "during faults", "between and after"]
    };
    let looks = [(names[0], palette::BEFORE), (names[1], palette::DURING), (names[2], palette::AFTER)];
    let mut parts = Vec::from(Part::split(run, looks, |o| match disturbed(o) {
        false if o.due_s() < first => 0,
        true => 1,
        false => 2,
    }));
    parts.retain(|p| p.latencies.count() > 0);
    parts
}

/// The curve of one group: at most one point per pixel, but always with both ends.
fn curve(latencies: &Latencies, plot: &Plot) -> Vec<(f64, f64)> {
    let count = latencies.count();
    let mut points: Vec<(f64, f64)> = Vec::new();
    let mut faster = 0;
    for (ns, alike) in latencies.counts() {
        // A bin of a histogram reaches from its first operation to its last.
        for below in std::iter::once(faster).chain((alike > 1).then_some(faster + alike - 1)) {
            let x = -(1.0 - below as f64 / count as f64).log10();
            let point = plot.at(x, milliseconds(ns));
            let near = points.last().is_some_and(|last| point.0 - last.0 < 1.0);
            if !near || below + 1 == count {
                points.push(point);
            }
        }
        faster += alike;
    }
    if let [lone] = points.as_slice() {
        points.push((lone.0 + 3.0, lone.1));
    }
    points
}
