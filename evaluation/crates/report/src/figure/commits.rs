//! Each metric of a history over its commits.

use evaluation_drawing::{
    data::linear,
    drawing::{Anchor, Drawing},
    palette,
};
use loadgen_record::{quantity::counted, statistics::Distribution};

use super::{
    Figure, PaintError, Sketch, paint_all,
    plot::{self, LEFT, Plot, RIGHT},
    scale::{Scale, round_up},
};

const HEIGHT: f64 = 110.0;
/// The most commits that are named on the axis.
const MAX_LABELS: usize = 12;
const LABEL_WIDTH: f64 = 70.0;

/// The values of a metric.
#[derive(Debug, Clone, PartialEq)]
pub struct MetricHistory {
    /// Its name and unit.
    pub name: String,
    /// Each value, after the index of its commit.
    pub values: Vec<(usize, f64)>,
}

/// Paints the figure with this file `name`, with a panel for each metric.
///
/// # Errors
/// If it cannot be painted.
pub fn commits(name: &str, commits: &[String], metrics: &[MetricHistory]) -> Result<Vec<Figure>, PaintError> {
    let caption = format!("Each metric of {name} over {}", counted(commits.len() as u64, "commit"));
    let details = "A dot is a run, or one side of a comparison. The line joins the median of each commit";
    let mut drawing = Drawing::default();
    let mut y = plot::title(&mut drawing, &caption, &[details.to_owned()]) + 32.0;
    let x = Scale::linear((0.5, commits.len() as f64 + 0.5), (LEFT, RIGHT));
    for MetricHistory { name, values } in metrics {
        plot::heading(&mut drawing, y, &plot::shortened(name, 13.0, true, RIGHT - LEFT), &[]);
        let most = values.iter().map(|(_, value)| *value).fold(1e-9, f64::max);
        let (top, bottom) = (y + 12.0, y + 12.0 + HEIGHT);
        let plot = Plot { x, y: Scale::linear((0.0, round_up(most * 1.05, 4)), (bottom, top)) };
        plot.linear_grid(&mut drawing, 4, plot::count);
        plot.frame(&mut drawing);
        let medians = Vec::from_iter((0..commits.len()).filter_map(|commit| {
            let own = values.iter().filter(|(of, _)| *of == commit).map(|(_, value)| *value);
            Some((commit as f64 + 1.0, Distribution::from_iter(own).quantile(0.5)?))
        }));
        drawing.piece(&mut medians.iter().map(|(x, y)| plot.at(*x, *y)).collect(), 1.8, palette::P50);
        let points = || values.iter().map(|(commit, value)| (*commit as f64 + 1.0, *value));
        points().for_each(|(x, y)| drawing.dot(plot.at(x, y), 3.0, palette::P50));
        drawing
            .panel(linear("commit, counted from 1"), linear(name))
            .add("value", points())
            .add("median", medians);
        y = bottom + 34.0;
    }
    let bottom = y - 34.0;
    // The latest commit is always named.
    for (index, commit) in commits.iter().enumerate().rev().step_by(commits.len().div_ceil(MAX_LABELS).max(1))
    {
        let x = x.at(index as f64 + 1.0);
        drawing.line(vec![(x, bottom), (x, bottom + 5.0)], 1.0, palette::FRAME);
        let label = plot::shortened(commit, 12.0, false, LABEL_WIDTH);
        drawing.say(label, (x, bottom + 19.0), Anchor::Middle, palette::QUIET);
    }
    drawing.say("commit", ((LEFT + RIGHT) / 2.0, bottom + 38.0), Anchor::Middle, palette::QUIET);
    drawing.height = bottom + 50.0;
    paint_all([Sketch::new(name, format!("{caption}."), drawing)])
}
