//! The files of a search: a page, a figure, a table of the steps, and JSON.

use std::path::{Path, PathBuf};

use evaluation_analysis::verdict::Verdict;
use evaluation_report::{
    csv::digits,
    document,
    figure::{self, CapacityPoint, Figure},
    file,
    page::{heading, inline, page},
    table::{Cell, Column, Table},
    write_files,
};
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
    let files = [(CSV, csv(&summary.steps)), (JSON, json(summary, &html)), (HTML, render(summary, &figures))];
    write_files(path, &figures, files)?;
    Ok(html)
}

pub(super) fn json(summary: &Summary, html: &Path) -> String {
    document::json(&serde_json::json!({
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
    }))
}

fn csv(steps: &[Step]) -> String {
    type Field = (&'static str, fn(&Figures) -> Option<f64>);
    const COLUMNS: [Field; 9] = [
        ("duration_s", |figures| Some(figures.duration_s)),
        ("throughput", |figures| Some(figures.throughput)),
        ("success_rate_percent", |figures| figures.success_rate_percent),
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
        let figures = COLUMNS.map(|(_, of)| digits(of(&step.figures)));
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
        (steps(&summary.steps).html("Steps"))
    };
    page(&format!("{verdict}: capacity of {}", summary.name), &body, None)
}

fn steps(steps: &[Step]) -> Table {
    let rows = steps.iter().zip(1u32..).map(|(step @ Step { figures, .. }, place)| {
        let verdict = match step.outcome {
            Outcome::Met => Verdict::Pass,
            Outcome::NotMet | Outcome::Violation => Verdict::Fail,
            Outcome::Generator | Outcome::Undecided | Outcome::Invalid => Verdict::Inconclusive,
        };
        let report = step.run.as_ref().map(|run| run.join(file::HTML).display().to_string());
        let rates = [place.to_string(), number(step.rate), number(figures.throughput)];
        let answers = [
            percent(figures.success_rate_percent.unwrap_or(0.0) / 100.0),
            latency(figures.p50_ms),
            latency(figures.p99_ms),
        ];
        rates.into_iter().chain(answers).map(Cell::from).chain([
            Cell::mark(step.outcome.name().replace('_', " "), verdict),
            step.reason.clone().unwrap_or_default().into(),
            Cell::link(if report.is_some() { "report" } else { "" }, report),
        ])
    });
    Table::default()
        .columns(Column::Number, ["step", "offered/s", "throughput/s", "succeeded", "p50 (ms)", "p99 (ms)"])
        .columns(Column::Short, ["verdict"])
        .columns(Column::Text, ["details"])
        .columns(Column::Short, ["run"])
        .rows(rows)
}
