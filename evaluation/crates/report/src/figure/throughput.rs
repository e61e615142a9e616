//! Throughput and errors against the offered load, with the knee; and latency against throughput.

use evaluation_analysis::curve::{Point, Repeated};
use evaluation_drawing::{
    data::{Axis, linear, logarithmic},
    drawing::{Anchor, Drawing},
    palette,
};
use loadgen_record::quantity::{duration, rate, time};

use super::{
    line::{Line, draw_spread, extremes, method, point, spread},
    overlay::heading,
    plot::{self, LEFT, Mark, Plot, RIGHT},
    scale::{Scale, linear_ticks, logarithmic_bounds, round_up},
};

const OFFERED: &str = "offered load (requests/s)";
const THROUGHPUT: &str = "throughput (successes/s)";
/// The height of the panels on the left together, and of that of the errors.
const HEIGHT: f64 = 330.0;
const ERRORS: f64 = 66.0;
/// Where the panels on the left end, and where those on the right begin.
const MIDDLE: (f64, f64) = (LEFT + 530.0, LEFT + 620.0);

/// The peak throughput, and where the system stops keeping up. If it never does, what remains to compare is latency.
pub(super) fn result(lines: &[Line]) -> Option<String> {
    let [(low, least), (high, most)] = extremes(lines, |line| Some(line.headline_throughput()?.value()))?;
    let what = if high.curve.knee.is_some() { "peak throughput" } else { "throughput" };
    let knee = |line: &Line| line.curve.knee.map(|knee| format!("knee {knee}"));
    if let [line] = lines {
        let latency = line.p99_ms.map(|ms| format!("p99 latency {}", time(ms)));
        return Some(
            Vec::from_iter([format!("{what} {}", rate(most))].into_iter().chain(knee(line).or(latency)))
                .join(", "),
        );
    }
    let each = |line: &Line, value| {
        format!(
            "{} with {}{}",
            rate(value),
            line.name(),
            knee(line).map(|knee| format!(" ({knee})")).unwrap_or_default()
        )
    };
    let keep_up = lines.iter().all(|line| line.curve.keeps_up);
    match extremes(lines, |line| line.p99_ms).filter(|_| keep_up) {
        Some([(quick, short), (slow, long)]) => Some(format!(
            "all keep up with the highest load, at a {what} of {} to {}; p99 latency from {} with {} to {} with {}",
            rate(least).trim_end_matches("/s"),
            rate(most),
            time(short),
            quick.name(),
            time(long),
            slow.name()
        )),
        None => Some(format!("{what} from {} down to {}", each(high, most), each(low, least))),
    }
}

/// `None` without a step of load. Each combination needs a colour.
pub(super) fn draw(lines: &[Line], result: &str) -> Option<Drawing> {
    let points = || lines.iter().flat_map(|line| &line.curve.points);
    points().next()?;
    let label = |line: &Line| {
        let peak = line.curve.peak().map(|peak| format!("peak {}", rate(peak.throughput.value())));
        let knee = line.curve.knee.map(|knee| format!("knee {knee}"));
        let latency = line.p99_ms.map(|ms| format!("p99 over all loads {}", time(ms)));
        let figures = Vec::from_iter([peak, knee, latency].into_iter().flatten());
        [format!("{}  {}", line.letter, plot::shortened(&line.label, 12.0, false, 560.0)), figures.join(", ")]
            .join(":  ")
    };
    let mut drawing = Drawing::default();
    let details = [format!(
        "The knee is the highest offered load of which throughput is 95 %, apart from the worst second; {}",
        method(lines)
    )];
    let labels = if lines.len() > 1 { lines.iter().map(label).collect() } else { Vec::new() };
    let y = heading(&mut drawing, result, &details, &labels) + 30.0;
    let (top, bottom) = (y + 12.0, y + 12.0 + HEIGHT);

    let highest = |of: &dyn Fn(&Point) -> Vec<f64>| points().flat_map(of).fold(0.0, f64::max);
    let with_mean = |figure: &Repeated| [spread(figure), vec![figure.value()]].concat();
    let achieved = highest(&|point| with_mean(&point.throughput));
    let offered = round_up(highest(&|point| vec![point.offered]).max(achieved), 8);
    let x = Scale::linear((0.0, offered), (LEFT, MIDDLE.0));
    let plot = Plot { x, y: Scale::linear((0.0, offered), (bottom - ERRORS - 36.0, top)) };
    let mut legend = vec![(Mark::Dashes, palette::OFFERED, "offered")];
    legend.extend(
        lines.iter().any(|line| line.curve.knee.is_some_and(|knee| knee.kept.is_some())).then_some((
            Mark::Ring,
            palette::TEXT,
            "knee",
        )),
    );
    plot::heading_between(&mut drawing, (LEFT, MIDDLE.0), y, "Throughput (successes/s)", &legend);
    plot.linear_grid(&mut drawing, 5, plot::count);
    drawing.dashes(&[plot.at(0.0, 0.0), plot.at(offered, offered)], (6.0, 3.5), 1.5, palette::OFFERED);
    curves(
        &mut drawing,
        (&plot, [linear(OFFERED), linear(THROUGHPUT)], false),
        lines,
        |point, _| point.offered,
        |point| Some(&point.throughput),
    );
    for (place, line) in lines.iter().enumerate() {
        let Some(kept) = line.curve.knee.and_then(|knee| knee.kept) else { continue };
        let nearest =
            line.curve.points.iter().min_by(|a, b| (a.rate - kept).abs().total_cmp(&(b.rate - kept).abs()));
        if let Some(point) = nearest {
            // Combinations may share a knee.
            plot::ring(
                &mut drawing,
                plot.at(point.offered, point.throughput.value()),
                7.0 + 2.0 * place as f64,
                palette::run(place),
            );
        }
    }

    let errors = highest(&|point| point.errors.as_ref().map(with_mean).unwrap_or_default());
    let title = match points().any(|point| point.errors.is_some()) {
        true if errors > 0.0 => "Errors (failed, timed out or shed)",
        true => "Errors: none",
        false => "Errors: not known",
    };
    drawing.head(title, (LEFT, bottom - ERRORS - 10.0), 13.0);
    let plot = Plot { x, y: Scale::linear((0.0, round_up(errors.max(1.0), 2)), (bottom, bottom - ERRORS)) };
    plot.linear_grid(&mut drawing, 2, |percent| format!("{} %", plot::plain(percent)));
    curves(
        &mut drawing,
        (&plot, [linear(OFFERED), linear("errors (%)")], errors == 0.0),
        lines,
        |point, _| point.offered,
        |point| point.errors.as_ref(),
    );
    axis(&mut drawing, &x, bottom, OFFERED);

    let x = Scale::linear((0.0, round_up(achieved, 8)), (MIDDLE.1, RIGHT));
    type Latency = fn(&Point) -> Option<&Repeated>;
    let latencies: [(&str, Latency); 2] =
        [("p99", |point| point.p99_ms.as_ref()), ("p50", |point| point.p50_ms.as_ref())];
    for ((name, of), top) in latencies.into_iter().zip([top, top + HEIGHT / 2.0 + 18.0]) {
        drawing.head(format!("Latency of the successes ({name})"), (MIDDLE.1, top - 12.0), 13.0);
        let bounds =
            logarithmic_bounds(points().filter_map(of).flat_map(with_mean).filter(|ms| ms.is_finite()));
        let plot = Plot { x, y: Scale::logarithmic(bounds, (top + HEIGHT / 2.0 - 18.0, top)) };
        plot.decade_grid(&mut drawing, duration);
        let achieved = |point: &Point, run: Option<usize>| {
            // A run without successes has no latency, and then the places of the runs differ.
            let are_paired =
                of(point).is_some_and(|latency| latency.runs.len() == point.throughput.runs.len());
            run.filter(|_| are_paired).map_or(point.throughput.value(), |run| point.throughput.runs[run])
        };
        let axes = [linear(THROUGHPUT), logarithmic(format!("{name} latency (ms)"))];
        curves(&mut drawing, (&plot, axes, name == "p50"), lines, achieved, of);
    }
    axis(&mut drawing, &x, bottom, THROUGHPUT);
    drawing.height = bottom + 50.0;
    Some(drawing)
}

/// A line for each combination, in the order of the offered loads.
fn curves(
    drawing: &mut Drawing,
    (plot, [x_axis, y_axis], is_minor): (&Plot, [Axis; 2], bool),
    lines: &[Line],
    x: impl Fn(&Point, Option<usize>) -> f64,
    y: impl Fn(&Point) -> Option<&Repeated>,
) {
    plot.frame(drawing);
    let mut noted = Vec::new();
    for (place, line) in lines.iter().enumerate() {
        let mut points =
            Vec::from_iter(line.curve.points.iter().filter_map(|point| Some((point, y(point)?))));
        points.sort_by(|a, b| a.0.rate.total_cmp(&b.0.rate));
        noted.push(Vec::from_iter(points.iter().map(|(step, figure)| point(x(step, None), figure))));
        let (ink, mut curve) = (palette::run(place), Vec::new());
        for (point, figure) in points {
            draw_spread(drawing, figure, ink, |value, run| plot.at(x(point, run), value));
            curve.push(plot.at(x(point, None), figure.value()));
        }
        curve.iter().for_each(|at| drawing.dot(*at, 3.5, ink));
        drawing.piece(&mut curve, 1.8, ink);
    }
    let panel = drawing.panel(x_axis, y_axis);
    panel.is_minor = is_minor;
    for (line, points) in lines.iter().zip(noted) {
        panel.add(line.name(), points);
    }
}

/// An axis of rates under half the width of a figure.
fn axis(drawing: &mut Drawing, x: &Scale, y: f64, label: &str) {
    for tick in linear_ticks(x.values(), 7) {
        drawing.line(vec![(x.at(tick), y), (x.at(tick), y + 5.0)], 1.0, palette::FRAME);
        drawing.say(plot::count(tick), (x.at(tick), y + 19.0), Anchor::Middle, palette::QUIET);
    }
    let (left, right) = x.pixels();
    drawing.say(label, ((left + right) / 2.0, y + 38.0), Anchor::Middle, palette::QUIET);
}
