//! Latency against throughput, with a point for each step of a capacity search.

use evaluation_drawing::{
    data::{linear, logarithmic},
    drawing::{Anchor, Drawing},
    palette,
};
use loadgen_record::quantity::duration;

use super::{
    Figure, PaintError, Sketch, paint_all,
    plot::{self, LEFT, Mark, Plot, RIGHT},
    scale::{Scale, logarithmic_bounds, nice},
};

const TOP: f64 = 70.0;
const BOTTOM: f64 = TOP + 340.0;

/// One step.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct CapacityPoint {
    /// Requests that were due, per second.
    pub rate: f64,
    /// Successful requests per second.
    pub throughput: f64,
    /// The median latency, ms.
    pub p50_ms: f64,
    /// The 99th percentile, ms.
    pub p99_ms: f64,
    /// Whether the limits were met.
    pub is_met: bool,
}

/// Paints the figure. `capacity` has both ends of the result, and `limits` the text and bound of each latency limit, ms.
///
/// # Errors
/// If it cannot be painted.
pub fn capacity(
    title: &str,
    points: &[CapacityPoint],
    capacity: Option<(f64, f64)>,
    limits: &[(&str, f64)],
) -> Result<Vec<Figure>, PaintError> {
    let mut points = points.to_vec();
    points.sort_by(|a, b| a.rate.total_cmp(&b.rate));
    let mut drawing = Drawing::default();
    drawing.head(title, (LEFT, 28.0), 15.0);
    let mut legend = vec![
        (Mark::Line, palette::P50, "p50"),
        (Mark::Line, palette::P99, "p99"),
        (Mark::Dot, palette::TEXT, "limits met"),
        (Mark::Fill, palette::UNKNOWN, "not met"),
    ];
    legend.extend(capacity.map(|_| (Mark::Fill, palette::AFTER.thin(0.3), "capacity")));
    plot::heading(&mut drawing, 56.0, "Latency against throughput", &legend);

    let rates = points.iter().map(|point| point.throughput).chain(capacity.map(|(_, high)| high));
    let highest = rates.fold(1.0, f64::max) * 1.02;
    let tick = nice(highest / 12.0);
    let latencies = points.iter().flat_map(|point| [point.p50_ms, point.p99_ms]);
    let bounds = logarithmic_bounds(latencies.chain(limits.iter().map(|(_, ms)| *ms)));
    let plot = Plot {
        x: Scale::linear((0.0, (highest / tick).ceil() * tick), (LEFT, RIGHT)),
        y: Scale::logarithmic(bounds, (BOTTOM, TOP)),
    };
    plot.logarithmic_grid(&mut drawing, duration);
    if let Some(range) = capacity {
        plot.band(&mut drawing, range, palette::AFTER.thin(0.2));
        plot.upright(&mut drawing, range.0, false, palette::AFTER);
    }
    for (text, ms) in limits {
        let y = plot.y.at(*ms);
        drawing.dashes(&[(LEFT, y), (RIGHT, y)], (6.0, 3.5), 1.2, palette::QUIET);
        drawing.say(*text, (LEFT + 8.0, y - 6.0), Anchor::Start, palette::TEXT);
    }
    for (is_median, ink) in [(true, palette::P50), (false, palette::P99)] {
        let at = |point: &CapacityPoint| {
            plot.at(point.throughput, if is_median { point.p50_ms } else { point.p99_ms })
        };
        // A line through every repetition would zigzag.
        let middles = points.chunk_by(|a, b| a.rate == b.rate).map(|steps| {
            let mut places: Vec<_> = steps.iter().map(at).collect();
            places.sort_by(|a, b| a.1.total_cmp(&b.1));
            places[places.len() / 2]
        });
        drawing.piece(&mut middles.collect(), 1.6, ink);
        for point in &points {
            let (x, y) = at(point);
            match point.is_met {
                true => drawing.dot((x, y), 3.5, palette::TEXT),
                false => drawing.rect(x - 3.5, y - 3.5, x + 3.5, y + 3.5, palette::UNKNOWN),
            }
        }
    }
    plot.frame(&mut drawing);
    drawing
        .panel(linear("throughput (successes/s)"), logarithmic("latency (ms)"))
        .add("p50", points.iter().map(|point| (point.throughput, point.p50_ms)))
        .add("p99", points.iter().map(|point| (point.throughput, point.p99_ms)));
    plot::time_axis(&mut drawing, &plot.x, BOTTOM, "throughput (successful requests/s)");
    drawing.height = BOTTOM + 50.0;
    let caption = "Latency against throughput. Each point is a step, and the lines join the median step of each offered rate.";
    paint_all([Sketch::new("capacity", caption, drawing)])
}
