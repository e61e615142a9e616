//! Latency over time: a heat map of all operations, and quantiles as lines over it.

use evaluation_analysis::{
    assessment::Assessment,
    heat_map::{HeatMap, edge_ms},
    quantile_line::{Maker, QuantileLine},
    series::BUCKET_S,
};
use evaluation_drawing::{
    data::{Point, logarithmic},
    drawing::Drawing,
    palette::{self, Ink},
};
use loadgen_record::{
    quantity::{counted, duration},
    read::RunDirectory,
};

use super::{
    columns,
    plot::{self, Mark, Plot},
    scale::Scale,
};

const HEIGHT: f64 = 230.0;
/// Maximum number of columns of a heat map. Each is a few pixels wide.
const MAX_COLUMNS: usize = 360;
/// The height of the marks for unanswered operations.
const MARKS: f64 = 7.0;

/// Draws the panel, with its heading at `y`. Returns its lower edge.
pub fn panel(drawing: &mut Drawing, run: &RunDirectory, assessment: &Assessment, x: Scale, y: f64) -> f64 {
    let end_s = x.values().1;
    let (map, [p99, p50]) = measure(run, assessment, [0.99, 0.5], end_s);
    let lines = [("p99", p99, palette::P99), ("p50", p50, palette::MEDIAN)].map(|(name, line, ink)| {
        let label = line.as_ref().map(|line| format!("{name} per {}", duration(line.width_s * 1e3)));
        (line, label, ink)
    });
    let scale = colour_scale(&map);
    let mut legend: Vec<_> = scale.iter().map(|(ink, label)| (Mark::Fill, *ink, label.as_str())).collect();
    if map.columns.iter().any(|column| column.unanswered > 0) {
        legend.push((Mark::Fill, palette::FAILED, "errors"));
    }
    legend.extend(lines.iter().filter_map(|(_, label, ink)| Some((Mark::Line, *ink, label.as_deref()?))));
    plot::heading(drawing, y, "Latency of the successes", &legend);

    let top = y + 14.0 + MARKS;
    let (low, high) = map.used_rows().map_or((1.0, 10.0), |(low, high)| (edge_ms(low), edge_ms(high)));
    let plot = Plot { x, y: Scale::logarithmic((low, high.max(low * 10.0)), (top + HEIGHT, top)) };
    plot.logarithmic_grid(drawing, duration);
    plot::shade(drawing, &plot, &run.phases().warmups(), &assessment.failovers);
    cells(drawing, &plot, &map);
    marks(drawing, &plot, &map);
    let panel = plot::over_time(drawing, logarithmic("latency (ms)"), &assessment.failovers);
    for (line, label, _) in &lines {
        panel.add(label.clone().unwrap_or_default(), line.iter().flat_map(points));
    }
    for (line, _, ink) in &lines {
        if let Some(line) = line {
            quantile_line(drawing, &plot, line, 4.0, palette::PAPER);
            quantile_line(drawing, &plot, line, 1.8, *ink);
        }
    }
    plot.frame(drawing);
    top + HEIGHT
}

/// The heat map and the lines of these quantiles, from one pass.
fn measure(
    run: &RunDirectory,
    assessment: &Assessment,
    quantiles: [f64; 2],
    end_s: f64,
) -> (HeatMap, [Option<QuantileLine>; 2]) {
    let buckets = (end_s / BUCKET_S - 1e-9).ceil().max(1.0) as usize;
    let joined = buckets.div_ceil(MAX_COLUMNS).max(columns::joined(&assessment.series));
    let answered = assessment.total.latencies.count();
    let mut map = HeatMap::new(buckets.div_ceil(joined), joined as f64 * BUCKET_S);
    let mut lines = quantiles.map(|q| Maker::with_precision(answered, q, end_s, run.precision()));
    for operation in run.rows() {
        map.add(&operation);
        lines.iter_mut().flatten().for_each(|line| line.add(&operation));
    }
    (map, lines.map(|line| line.map(Maker::finish)))
}

/// The number of requests in the fullest cell.
fn max_count(map: &HeatMap) -> u64 {
    map.columns.iter().flat_map(|column| column.answered).max().map_or(0, u64::from)
}

/// The two ends of the colour scale, with their labels.
fn colour_scale(map: &HeatMap) -> Vec<(Ink, String)> {
    let most = max_count(map);
    let mut ends = vec![most.min(1), most];
    ends.dedup();
    let entry = |count| Some((palette::heat(count, most)?, counted(count, "request")));
    ends.into_iter().filter_map(entry).collect()
}

/// Draws all cells that contain operations. Neighbours of the same colour become one shape.
fn cells(drawing: &mut Drawing, plot: &Plot, map: &HeatMap) {
    let Some((low, high)) = map.used_rows() else { return };
    let most = max_count(map);
    for row in low..high {
        let (bottom, top) = (plot.y.at(edge_ms(row)), plot.y.at(edge_ms(row + 1)));
        let inks = map.columns.iter().map(|column| palette::heat(column.answered[row].into(), most));
        runs(inks, |from, to, ink| {
            let [left, right] = [from, to].map(|column| plot.x.at(column as f64 * map.width_s));
            drawing.rect(left, top, right, bottom, ink);
        });
    }
}

/// Draws marks above the panel where operations were due that were not answered.
fn marks(drawing: &mut Drawing, plot: &Plot, map: &HeatMap) {
    let (top, _) = plot.edges();
    let inks = map.columns.iter().map(|column| (column.unanswered > 0).then_some(palette::FAILED));
    runs(inks, |from, to, ink| {
        let [left, right] = [from, to].map(|column| plot.x.at(column as f64 * map.width_s));
        drawing.rect(left, top - MARKS, right.max(left + 1.5), top - 1.0, ink);
    });
}

/// Calls `draw` with the start, end and colour of every run of equal colours.
fn runs(inks: impl Iterator<Item = Option<Ink>>, mut draw: impl FnMut(usize, usize, Ink)) {
    let mut current: Option<(usize, Ink)> = None;
    for (place, ink) in inks.chain([None]).enumerate() {
        match current {
            Some((_, same)) if ink == Some(same) => {}
            _ => {
                if let Some((from, before)) = current {
                    draw(from, place, before);
                }
                current = ink.map(|ink| (place, ink));
            }
        }
    }
}

/// Draws a quantile over time, with gaps where too few operations were answered.
pub fn quantile_line(drawing: &mut Drawing, plot: &Plot, line: &QuantileLine, width: f64, ink: Ink) {
    let mut piece: Vec<(f64, f64)> = Vec::new();
    for (at_s, ms) in line.points() {
        match ms {
            Some(ms) => piece.push(plot.at(at_s, ms)),
            None => drawing.piece(&mut piece, width, ink),
        }
    }
    drawing.piece(&mut piece, width, ink);
}

/// The points of such a line.
pub fn points(line: &QuantileLine) -> impl Iterator<Item = Point> {
    line.points().map(|(at_s, ms)| (at_s, ms.unwrap_or(f64::NAN)).into())
}
