//! The files of a search: a page, a figure, a table of the steps, and JSON.

use std::path::{Path, PathBuf};

use evaluation_report::{
    Folder,
    figure::{self, CapacityPoint, Figure},
    file,
    page::{heading, inline, mark, page},
    write_figures,
};
use evaluation_run::escape;
use loadgen_record::quantity::{latency, percent};
use loadgen_scenario::Metric;
use maud::html;

use super::{figures::Figures, plan::number, search::Outcome, step::Step, summary::Summary};

const HTML: &str = "capacity.html";
const CSV: &str = "capacity.csv";
const JSON: &str = "capacity.json";

/// Writes all files, and returns the path of the page.
pub(super) fn write(summary: &Summary, path: &Path) -> anyhow::Result<PathBuf> {
    let html = path.join(HTML);
    let figures = figures(summary)?;
    let folder = Folder::open(path)?;
    write_figures(&folder, &figures)?;
    folder.put(CSV, csv(&summary.steps).as_bytes())?;
    folder.put(JSON, json(summary, &html).as_bytes())?;
    folder.put(HTML, render(summary, &figures).as_bytes())?;
    Ok(html)
}

pub(super) fn json(summary: &Summary, html: &Path) -> String {
    let json = serde_json::json!({
        "format": 1,
        "verdict": summary.verdict.name(),
        "reason": summary.headline,
        "scenario": summary.name,
        "capacity": summary.bounds.met,
        "upper_bound": summary.bounds.not_met,
        "generator_bottleneck": summary.generator(),
        "limits": summary.limits(),
        "faults": summary.faults(),
        "warmup_s": summary.plan.warmup.as_secs_f64(),
        "steps": summary.steps,
        "report": veil_types::in_json(html),
    });
    escape::json(&format!("{json:#}")) + "\n"
}

fn csv(steps: &[Step]) -> String {
    type Column = (&'static str, fn(&Figures) -> Option<f64>);
    const COLUMNS: [Column; 9] = [
        ("duration_s", |figures| Some(figures.duration_s)),
        ("throughput", |figures| Some(figures.throughput)),
        ("ok_ratio", |figures| figures.ok_ratio),
        ("shed", |figures| Some(figures.shed as f64)),
        ("p50_ms", |figures| figures.p50_ms),
        ("p99_ms", |figures| figures.p99_ms),
        ("send_lag_p99_ms", |figures| figures.send_lag_p99_ms),
        ("machine_cpu_percent", |figures| figures.machine_cpu_percent),
        ("generator_cpu_percent", |figures| figures.generator_cpu_percent),
    ];
    let names = COLUMNS.map(|(name, _)| name);
    let head = [&["step", "rate", "verdict"][..], &names, &["reason", "run"]].concat();
    let mut rows = vec![Vec::from_iter(head.into_iter().map(str::to_owned))];
    for (place, step) in steps.iter().enumerate() {
        let first = [(place + 1).to_string(), step.rate.to_string(), step.outcome.name().to_owned()];
        let digits = |value: f64| ((value * 1e6).round() / 1e6).to_string();
        let figures = COLUMNS.map(|(_, of)| of(&step.figures).map(digits).unwrap_or_default());
        let run = step.run.as_deref().and_then(Path::to_str);
        let texts = [step.reason.as_deref(), run].map(|text| text.unwrap_or_default().to_owned());
        rows.push([&first[..], &figures, &texts].concat());
    }
    evaluation_report::csv::text(rows)
}

fn figures(summary: &Summary) -> anyhow::Result<Vec<Figure>> {
    let point = |step: &Step| {
        Some(CapacityPoint {
            rate: step.rate,
            throughput: step.figures.throughput,
            p50_ms: step.figures.p50_ms?,
            p99_ms: step.figures.p99_ms?,
            is_met: step.outcome == Outcome::Met,
        })
    };
    let points: Vec<_> =
        summary.steps.iter().filter(|step| step.outcome != Outcome::Invalid).filter_map(point).collect();
    if points.is_empty() {
        return Ok(Vec::new());
    }
    let limits = summary.plan.base.pass.limits.iter();
    let limits = limits.filter(|limit| matches!(limit.metric, Metric::Latency { .. }));
    let limits: Vec<_> = limits.map(|limit| (limit.text.as_str(), limit.value)).collect();
    let title = format!("Capacity: {}", summary.capacity().unwrap_or_else(|| "not found".to_owned()));
    let range = summary.bounds.met.map(|met| (met, summary.bounds.not_met.unwrap_or(met)));
    Ok(figure::capacity(&title, &points, range, &limits)?)
}

fn render(summary: &Summary, figures: &[Figure]) -> String {
    let verdict = summary.verdict.name();
    let body = html! {
        h1 { "Capacity of " (summary.name) }
        div class={ "verdict " (verdict) } { b { (verdict) } p { (summary.headline) } }
        table { tbody { @for (label, text) in summary.rows() { tr { th scope="row" { (label) } td { (text) } } } } }
        @for figure in figures { (inline(figure)) }
        (heading("Steps"))
        div.wide tabindex="0" role="group" aria-label="Steps" { table {
            thead { tr {
                @for name in ["step", "offered/s", "throughput/s", "succeeded", "p50 (ms)", "p99 (ms)"] {
                    th.n scope="col" { (name) }
                }
                th scope="col" { "verdict" } th scope="col" { "details" }
            } }
            tbody { @for (place, step) in summary.steps.iter().enumerate() { tr {
                @let class = match step.outcome {
                    Outcome::Met => "pass",
                    Outcome::NotMet | Outcome::Violation => "fail",
                    Outcome::Generator | Outcome::Undecided | Outcome::Invalid => "inconclusive",
                };
                td.n { (place + 1) }
                td.n { (number(step.rate)) }
                td.n { (number(step.figures.throughput)) }
                td.n { (percent(step.figures.ok_ratio.unwrap_or(0.0))) }
                td.n { (latency(step.figures.p50_ms)) }
                td.n { (latency(step.figures.p99_ms)) }
                td { (mark(class, &step.outcome.name().replace('_', " "))) }
                td {
                    (step.reason.as_deref().unwrap_or_default())
                    @if let Some(run) = &step.run { " " a href=(run.join(file::HTML).display()) { "report" } }
                }
            } } }
        } }
    };
    page(&format!("{verdict}: capacity of {}", summary.name), &body, None)
}
