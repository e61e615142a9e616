//! Several runs over one another: one line for each run, aligned at the beginning of the first stage.

use evaluation_analysis::{
    assessment::Assessment,
    failover::{Failover, KindFigures},
    quantile_line::QuantileLine,
    series::BUCKET_S,
};
use evaluation_drawing::{
    data::{linear, logarithmic},
    drawing::{Anchor, Drawing, Text},
    palette::{self, Ink},
};
use loadgen_record::{
    quantity::{duration, thousands},
    read::RunDirectory,
};
use loadgen_scenario::OutcomeKind;

use super::{
    columns::{Column, columns},
    ecdf::{self, Curve, Panel},
    lane::{self, Bar, LANE, Look},
    latency,
    percentiles::{self, Part},
    plot::{self, LEFT, MANY_FAULTS, Mark, Plot, RIGHT},
    scale::{Scale, logarithmic_bounds},
    timeline,
};

/// The height of the panel of one run, and the gap between panels.
const HEIGHT: f64 = 92.0;
const GAP: f64 = 16.0;
/// The width of the lines over time.
const LINE: f64 = 1.4;
/// The height of a row of the legend.
const ROW: f64 = 20.0;
/// The maximum number of lanes per run. If there are more overlapping faults, they share the last lane.
const MAX_LANES: usize = 24;

/// One of the runs.
#[derive(Debug, Clone)]
pub struct Trace<'a> {
    /// The short name: `A`, `B`, …
    pub letter: char,
    /// Its name in legends.
    pub label: String,
    /// The recorded run.
    pub run: &'a RunDirectory,
    /// The results of the run.
    pub assessment: &'a Assessment,
}

/// Throughput, latency and faults of all runs on one time axis.
pub fn timeline(title: &str, traces: &[Trace<'_>]) -> Drawing {
    let buckets = traces.iter().map(|t| t.assessment.series.len()).max().unwrap_or(1);
    let x = Scale::linear((0.0, buckets as f64 * BUCKET_S), (LEFT, RIGHT));
    let labels: Vec<String> = traces.iter().map(|t| t.label.clone()).collect();
    let mut drawing = Drawing::default();
    let mut y = heading(&mut drawing, title, &[], &labels) + 32.0;
    y = rates(&mut drawing, traces, x, y);
    for (quantile, name) in [(0.99, "p99"), (0.5, "p50")] {
        y = latencies(&mut drawing, traces, x, y, quantile, name);
    }
    y = lanes(&mut drawing, traces, x, y);
    plot::time_axis(&mut drawing, &x, y, "time (s)");
    drawing.height = y + 50.0;
    drawing
}

/// Latency by percentile, with one line for each run.
pub fn percentiles(traces: &[Trace<'_>]) -> Drawing {
    let part =
        |(place, trace): (usize, &Trace<'_>)| Part::whole(&trace.label, palette::run(place), trace.run);
    let parts: Vec<Part> = traces.iter().enumerate().map(part).collect();
    let labels: Vec<String> = parts.iter().map(Part::label).collect();
    let mut drawing = Drawing::default();
    let y = heading(&mut drawing, "Latency of the successes by percentile, without warm-up", &[], &labels);
    let bottom = percentiles::chart(&mut drawing, y + 14.0, &parts);
    drawing.height = bottom + 50.0;
    drawing
}

/// The distribution of downtime and other figures over many faults of a kind, with one line for each run. Only for
/// kinds of
/// which two runs have enough faults; `None` if there is none.
pub fn ecdf(traces: &[Trace<'_>]) -> Option<Drawing> {
    let mut names: Vec<&str> = Vec::new();
    for kind in traces.iter().flat_map(drawn) {
        let runs = traces.iter().flat_map(drawn).filter(|other| other.kind == kind.kind).count();
        if runs > 1 && !names.contains(&kind.kind.as_str()) {
            names.push(&kind.kind);
        }
    }
    if names.is_empty() {
        return None;
    }
    let panel = |name| {
        let title = format!("{name}: downtime (solid), election (dashed), at least");
        let mut panel =
            Panel { kind: name, title, legend: Vec::new(), curves: Vec::new(), medians: Vec::new() };
        for (place, trace) in traces.iter().enumerate() {
            let Some(kind) = drawn(trace).find(|kind| kind.kind == name) else { continue };
            let ink = palette::run(place);
            let marks = Some(format!("{} ", trace.letter));
            panel.legend.push((Mark::Line, ink, format!("{} (n = {})", trace.letter, kind.faults)));
            panel.curves.push(Curve {
                name: format!("{} downtime", trace.letter),
                values: &kind.unavailable,
                ink,
                dashed: false,
                marks,
            });
            panel.curves.push(Curve {
                name: format!("{} election", trace.letter),
                values: &kind.elect_at_least,
                ink,
                dashed: true,
                marks: None,
            });
        }
        panel
    };
    let panels: Vec<Panel<'_>> = names.into_iter().map(panel).collect();
    let labels: Vec<String> = traces.iter().map(|t| t.label.clone()).collect();
    let mut drawing = Drawing::default();
    let y = heading(&mut drawing, "Failover time by fault type (CDF)", &[], &labels);
    ecdf::stack(&mut drawing, y + 32.0, &panels);
    Some(drawing)
}

/// The kinds of faults of which a run has enough.
fn drawn<'a>(trace: &Trace<'a>) -> impl Iterator<Item = &'a KindFigures> + use<'a> {
    trace.assessment.kinds.iter().filter(|kind| ecdf::is_drawn(kind))
}

/// Draws the title, and below it a row for each run. Returns the lower edge.
pub(super) fn heading(drawing: &mut Drawing, title: &str, details: &[String], labels: &[String]) -> f64 {
    let mut y = plot::title(drawing, title, details) + 4.0;
    for (place, label) in labels.iter().enumerate() {
        let middle = y + ROW - 4.5;
        drawing.line(vec![(LEFT, middle), (LEFT + 22.0, middle)], 3.0, palette::run(place));
        for line in plot::wrap(label, 12.0, false, RIGHT - LEFT - 32.0) {
            y += ROW;
            drawing.say(line, (LEFT + 32.0, y), Anchor::Start, palette::TEXT);
        }
    }
    y
}

/// The warm-up of a run, and when its faults were injected and healed.
fn shade(drawing: &mut Drawing, plot: &Plot, trace: &Trace<'_>) {
    plot::shade(drawing, plot, &trace.run.phases().warmups(), &trace.assessment.failovers);
}

/// A panel for each run, with the others pale behind it, so that lines never hide one another.
fn rates(drawing: &mut Drawing, traces: &[Trace<'_>], x: Scale, y: f64) -> f64 {
    let mut legend: Vec<(Mark, Ink, &str)> = vec![(Mark::Dashes, palette::OFFERED, "scheduled")];
    if has_faults(traces) {
        legend.extend([(Mark::Line, palette::FAULT, "fault"), (Mark::Dashes, palette::FAULT, "healed")]);
    }
    legend.push((Mark::Line, palette::OTHERS, "the other runs"));
    let series: Vec<(&Trace<'_>, Vec<Column>)> =
        traces.iter().map(|trace| (trace, columns(&trace.assessment.series))).collect();
    let all = || series.iter().flat_map(|(_, columns)| columns);
    let widest = all().map(|column| column.width_s).fold(0.0, f64::max);
    let heading = format!("Throughput (requests/s, per {})", duration(widest * 1e3));
    plot::heading(drawing, y, &heading, &legend);
    let corners = traces.first().map(|t| t.run.request_rate_corners(x.values().1)).unwrap_or_default();
    let ceiling = timeline::ceiling(&corners, all().map(throughput));
    let panel = plot::over_time(drawing, linear("throughput (successes/s)"), &[]);
    for (trace, columns) in &series {
        panel.add(&trace.label, columns.iter().map(|column| (column.middle_s(), throughput(column))));
    }
    each(drawing, traces, y + 12.0, |drawing, place, top| {
        let (trace, columns) = &series[place];
        let plot = Plot { x, y: Scale::linear((0.0, ceiling), (top + HEIGHT, top)) };
        plot.linear_grid(drawing, 3, |v| thousands(v as u64));
        shade(drawing, &plot, trace);
        for ((other, columns), ink, width) in behind(&series, place) {
            // Answers after the end of the load are left out, because they do not show a rate.
            let end_s = other.run.end_s();
            let during = columns.iter().filter(|column| column.middle_s() < end_s);
            let line = during.map(|column| plot.at(column.middle_s(), throughput(column)));
            drawing.line(line.collect(), width, ink);
        }
        let scheduled: Vec<(f64, f64)> = corners.iter().map(|&(at, rate)| plot.at(at, rate)).collect();
        drawing.dashes(&scheduled, (6.0, 3.5), 1.5, palette::OFFERED);
        let rated = columns.iter().map(|column| (column, throughput(column), palette::run(place)));
        timeline::bursts(drawing, &plot, rated);
        plot.frame(drawing);
    })
}

fn throughput(column: &Column) -> f64 {
    column.rate(OutcomeKind::Ok)
}

/// The same for a quantile of latency. `None` if every run has too few operations for it.
fn latencies(
    drawing: &mut Drawing,
    traces: &[Trace<'_>],
    x: Scale,
    y: f64,
    quantile: f64,
    name: &str,
) -> f64 {
    let end_s = x.values().1;
    let lines: Vec<Option<QuantileLine>> = traces
        .iter()
        .map(|trace| {
            QuantileLine::of_run(trace.run, trace.assessment.total.latencies.count(), quantile, end_s)
        })
        .collect();
    if lines.iter().all(Option::is_none) {
        return y;
    }
    let y = y + 40.0;
    let widest = lines.iter().flatten().map(|line| line.width_s).fold(0.0, f64::max);
    let stretch = duration(widest * 1e3);
    let heading = format!("Latency ({name} per {stretch})");
    plot::heading(drawing, y, &heading, &[]);
    let all = lines.iter().flatten().flat_map(|line| line.values.iter().flatten().copied());
    let bounds = logarithmic_bounds(all);
    let panel = plot::over_time(drawing, logarithmic(format!("{name} latency (ms)")), &[]);
    for (trace, line) in traces.iter().zip(&lines) {
        panel.add(&trace.label, line.iter().flat_map(latency::points));
    }
    each(drawing, traces, y + 14.0, |drawing, place, top| {
        let plot = Plot { x, y: Scale::logarithmic(bounds, (top + HEIGHT, top)) };
        plot.decade_grid(drawing, duration);
        shade(drawing, &plot, &traces[place]);
        for (line, ink, width) in behind(&lines, place) {
            if let Some(line) = line {
                latency::quantile_line(drawing, &plot, line, width, ink);
            }
        }
        plot.frame(drawing);
    })
}

/// Draws a panel for each run, from `top` on, with the run's letter beside it. Returns the lower edge of the last one.
fn each(
    drawing: &mut Drawing,
    traces: &[Trace<'_>],
    top: f64,
    panel: impl Fn(&mut Drawing, usize, f64),
) -> f64 {
    let mut y = top;
    for (place, trace) in traces.iter().enumerate() {
        panel(drawing, place, y);
        let text = Text {
            text: trace.letter.to_string(),
            x: RIGHT + 10.0,
            y: y + HEIGHT / 2.0 + 5.0,
            size: 14.0,
            bold: true,
            anchor: Anchor::Start,
            ink: palette::run(place),
        };
        drawing.text(text);
        y += HEIGHT + GAP;
    }
    y - GAP
}

/// The runs in the order of painting, with their colours and widths: first the others, pale, and then the one at
/// `place`.
fn behind<T>(all: &[T], place: usize) -> impl Iterator<Item = (&T, Ink, f64)> {
    let others = all.iter().enumerate().filter(move |(other, _)| *other != place);
    let others = others.map(|(_, other)| (other, palette::OTHERS, 1.0));
    others.chain(all.get(place).map(|own| (own, palette::run(place), LINE)))
}

fn has_faults(traces: &[Trace<'_>]) -> bool {
    traces.iter().any(|trace| !trace.assessment.failovers.is_empty())
}

/// A lane for each run, and further ones where its faults overlap. Nothing if no run has a fault.
fn lanes(drawing: &mut Drawing, traces: &[Trace<'_>], x: Scale, y: f64) -> f64 {
    if !has_faults(traces) {
        return y;
    }
    let y = y + 40.0;
    plot::heading(drawing, y, "Faults", &[]);
    let mut top = y + 12.0;
    for (place, trace) in traces.iter().enumerate() {
        let ink = palette::run(place);
        let mut rows = side_by_side(&trace.assessment.failovers);
        // A run without faults has a lane too, if others have some.
        rows.resize_with(rows.len().max(1), Vec::new);
        for (row, faults) in rows.iter().enumerate() {
            let name = if row == 0 { trace.letter.to_string() } else { String::new() };
            let bars: Vec<Bar<'_>> =
                faults.iter().map(|&fault| Bar { fault, wordings: wordings(fault, trace) }).collect();
            lane::draw(drawing, top, &name, Look { line: ink, bar: ink, beside: ink }, &x, &bars);
            top += LANE;
        }
    }
    drawing.line(vec![(LEFT, top), (RIGHT, top)], 1.0, palette::FRAME);
    top
}

/// Distributes faults over rows in which none overlap.
fn side_by_side(failovers: &[Failover]) -> Vec<Vec<&Failover>> {
    let mut rows: Vec<Vec<&Failover>> = Vec::new();
    for fault in failovers {
        let free = |row: &&mut Vec<&Failover>| {
            row.last().and_then(|last| last.healed_s).is_some_and(|healed| healed <= fault.injected_s)
        };
        let is_full = rows.len() >= MAX_LANES;
        match rows.iter_mut().find(free) {
            Some(row) => row.push(fault),
            None if is_full => rows[MAX_LANES - 1].push(fault),
            None => rows.push(vec![fault]),
        }
    }
    rows
}

/// Possible labels, such as `kill n2 · 8.2 s · 354 ms downtime`, and shorter ones. None if there are many faults.
fn wordings(fault: &Failover, trace: &Trace<'_>) -> Vec<String> {
    if trace.assessment.failovers.len() > MANY_FAULTS {
        return Vec::new();
    }
    let what = format!("{} {}", fault.kind, fault.node_names());
    let length = lane::lasted(fault).unwrap_or_else(|| "never healed".to_owned());
    let main = fault.main_stretch();
    let gap = crate::words::insignificance(main).unwrap_or_else(|| timeline::outage_note(fault, main).text);
    vec![format!("{what} · {length} · {gap}"), format!("{what} · {length}"), what]
}
