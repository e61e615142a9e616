//! Figures, one file each. Each becomes a [`Drawing`], which is painted as PNG and as SVG.

mod capacity;
mod closeup;
mod cluster_size;
mod columns;
mod commits;
mod ecdf;
mod executions;
mod experiment;
mod lane;
mod latency;
mod line;
mod machine;
mod nodes;
mod overlay;
mod paper;
mod percentiles;
mod plot;
mod quota;
mod scale;
mod shares;
mod stages;
mod strip;
pub(crate) mod tenure;
pub(crate) mod theme;
mod throughput;
mod timeline;

pub use capacity::{CapacityPoint, capacity};
pub use commits::{MetricHistory, commits};
pub use drawing::Drawing;
pub use ecdf::LEAST as LEAST_FOR_ECDF;
pub use experiment::answer;
pub use line::{DowntimeContext, Line, NodeTasks};
pub use overlay::Trace;
pub use paint::PaintError;

use std::sync::atomic::{AtomicBool, Ordering};

use evaluation_analysis::{assessment::Assessment, findings::Rule};
use evaluation_drawing::{
    drawing,
    paint::{self, Canvas},
    palette,
};
use loadgen_record::read::{RunDirectory, parallel};

/// The height of a line of text under a drawing, pixels.
const CAVEAT_HEIGHT: f64 = 24.0;

static FOR_PAPER: AtomicBool = AtomicBool::new(false);

/// Makes all reports of this process also write their plots for a column of a paper.
pub fn write_for_paper() {
    FOR_PAPER.store(true, Ordering::Relaxed);
}

pub(crate) fn is_for_paper() -> bool {
    FOR_PAPER.load(Ordering::Relaxed)
}

/// A painted figure.
#[derive(Debug, Clone)]
pub struct Figure {
    /// Its file name, without ending.
    pub name: String,
    /// A description for readers who cannot see it.
    pub caption: String,
    /// The shapes that were painted.
    pub drawing: Drawing,
    /// The figure as a PNG file.
    pub png: Vec<u8>,
    /// The figure as SVG.
    pub svg: String,
}

impl Figure {
    /// Its points as CSV.
    pub(crate) fn csv(&self) -> String {
        let rows = self.drawing.panels.iter().flat_map(|panel| {
            let points =
                panel.series.iter().flat_map(|one| one.points.iter().map(|point| (&one.name, point)));
            points.map(|(name, point)| {
                let (low, high) = point.interval.unzip();
                let [x, y, low, high] = [Some(point.x), Some(point.y), low, high].map(crate::csv::digits);
                [panel.x.name.clone(), panel.y.name.clone(), name.clone(), x, y, low, high]
            })
        });
        crate::csv::table(["x_axis", "y_axis", "series", "x", "y", "y_low", "y_high"], rows)
    }

    /// The same points for a column of a paper.
    pub(crate) fn for_paper(&self) -> Result<Self, PaintError> {
        Sketch::new(&self.name, &self.caption, paper::draw(&self.drawing)).paint(Canvas::COLUMN)
    }
}

/// A figure that is yet to be painted.
struct Sketch {
    name: String,
    caption: String,
    drawing: Drawing,
}

impl Sketch {
    fn new(name: impl Into<String>, caption: impl Into<String>, drawing: Drawing) -> Self {
        Self { name: name.into(), caption: caption.into(), drawing }
    }

    /// The same figure with a caveat, under the drawing and in the caption.
    fn with_caveat(mut self, caveat: Option<&str>) -> Self {
        if let Some(caveat) = caveat {
            self.add_footer(caveat);
            self.drawing.remarks.push(caveat.to_owned());
            self.caption += &format!(" Measured in a {caveat}.");
        }
        self
    }

    fn add_footer(&mut self, text: &str) {
        self.drawing.height += CAVEAT_HEIGHT;
        let at = (drawing::WIDTH / 2.0, self.drawing.height - CAVEAT_HEIGHT / 2.0);
        let text = plot::shortened(text, 12.0, false, plot::RIGHT - plot::LEFT);
        self.drawing.say(text, at, drawing::Anchor::Middle, palette::TEXT);
    }

    fn paint(self, canvas: Canvas) -> Result<Figure, PaintError> {
        let Self { name, caption, mut drawing } = self;
        drawing.clear_labels();
        let (png, svg) = (paint::png(&drawing, canvas)?, paint::svg(&drawing, canvas)?);
        Ok(Figure { name, caption, drawing, png, svg })
    }
}

/// How the runs of an experiment were made.
#[derive(Debug, Clone, Default)]
pub struct Setting {
    /// Their driver and machine, in words.
    pub words: String,
    /// Whether any was simulated.
    pub is_simulated: bool,
    /// A caveat about their latencies.
    pub caveat: Option<&'static str>,
}

/// The figures that a module draws for a run: one, one for each of several faults, or none if there is nothing to show.
type Draw = fn(&RunDirectory, &Assessment) -> Vec<Sketch>;

/// All figures of a report, in their order.
const FIGURES: &[Draw] = &[
    ecdf::sketch,
    timeline::sketch,
    closeup::sketch,
    percentiles::sketch,
    experiment::of_run,
    nodes::sketch,
    quota::sketch,
    stages::sketch,
];

/// The name of the figure that answers the question of a run's scenario.
pub fn lead(assessment: &Assessment) -> &'static str {
    let faults = &assessment.failovers;
    let has_bug =
        assessment.failures().any(|finding| matches!(finding.rule, Rule::Check(_) | Rule::Property(..)));
    if has_bug || assessment.total.offered == 0 {
        "timeline"
    } else if assessment.kinds.iter().any(ecdf::is_drawn) {
        "ecdf"
    } else if faults.len() == 1 {
        "fault-0"
    } else if faults.is_empty() && assessment.curve().knee.is_some() {
        "throughput"
    } else if faults.is_empty() && assessment.load.is_mostly_tasks() && assessment.load.evenness().is_some() {
        "shares"
    } else {
        "timeline"
    }
}

/// Draws and paints every figure of a run.
///
/// # Errors
/// When one cannot be painted.
pub fn all(run: &RunDirectory, assessment: &Assessment) -> Result<Vec<Figure>, PaintError> {
    let painted = parallel::map(FIGURES, |draw| {
        let sketches = draw(run, assessment).into_iter();
        paint_all(sketches.map(|sketch| sketch.with_caveat(assessment.caveat)))
    });
    let painted: Vec<Vec<Figure>> = painted.into_iter().collect::<Result<_, _>>()?;
    Ok(painted.into_iter().flatten().collect())
}

/// Draws and paints the figures that compare several runs: their timelines, their percentiles and, if there are many
/// faults, the
/// distribution of their figures.
///
/// # Errors
/// If one cannot be painted.
pub fn overlay(title: &str, traces: &[Trace<'_>]) -> Result<Vec<Figure>, PaintError> {
    let mut sketches = vec![
        Sketch::new(
            "overlay-timeline",
            "Throughput, latency and any faults of every run on one time axis.",
            overlay::timeline(title, traces),
        ),
        Sketch::new(
            "overlay-percentiles",
            "Latency by percentile, one line per run.",
            overlay::percentiles(traces),
        ),
    ];
    if let Some(drawing) = overlay::ecdf(traces) {
        let caption = "CDF of failover time by fault type, one line per run.";
        sketches.push(Sketch::new("overlay-ecdf", caption, drawing));
    }
    let caveat = traces.iter().find_map(|trace| trace.run.scenario.load.arrival.caveat());
    paint_all(sketches.into_iter().map(|sketch| sketch.with_caveat(caveat)))
}

/// Draws and paints the figures that compare the combinations of an experiment. Those with a colour for each show up to
/// [`MAX_TRACES`]. Every figure names the `setting`.
///
/// # Errors
/// If one cannot be painted.
pub fn experiment(lines: &[Line], setting: &Setting) -> Result<Vec<Figure>, PaintError> {
    paint_all(experiment::sketches(lines).into_iter().map(|mut sketch| {
        sketch.add_footer(&setting.words);
        sketch.drawing.remarks.extend(setting.is_simulated.then(|| "simulated".to_owned()));
        sketch.with_caveat(setting.caveat)
    }))
}

/// The maximum number of runs that can be distinguished by colour.
pub const MAX_TRACES: usize = palette::RUNS.len();

/// The colour of a run in figures that compare several runs, as CSS.
pub fn trace_colour(place: usize) -> String {
    theme::css(palette::run(place))
}

fn paint_all(sketches: impl IntoIterator<Item = Sketch>) -> Result<Vec<Figure>, PaintError> {
    sketches.into_iter().map(|sketch| sketch.paint(Canvas::SCREEN)).collect()
}

#[cfg(test)]
mod tests;
