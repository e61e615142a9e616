//! `report.html`: one file that opens offline and reads from top to bottom.

mod checks;
mod environment;
mod failover;
mod finding;
mod logs;
mod overview;

use evaluation_analysis::{absences::Absences, assessment::Assessment, limit::LimitReport, waits::LONG_MS};
use loadgen_record::{
    EventKind,
    properties::{Execution, Property},
    quantity::thousands,
    read::{LogLine, RunDirectory},
    statistics::Precision,
};
use loadgen_scenario::client::OperationNames;
use maud::{Html, html};

use self::{checks::checks, environment::environment, failover::failovers};
use crate::{
    absences,
    cause::Cause,
    explorer,
    figure::{self, Figure},
    page::{anchor, heading, inline, mark, page},
    setup::Setup,
    stages,
    table::list,
    tables::{self, Request},
    traffic, words,
};

/// Longer lists of events are folded.
const MANY_EVENTS: usize = 40;
/// How many of the longest waits are listed, and of the most frequent errors.
const WAITS: usize = 10;
const ERRORS: usize = 30;
/// How many properties are listed, and how many executions of commands.
const PROPERTIES: usize = 2000;
const EXECUTIONS: usize = 300;

/// Renders the report. `logs` are the lines around its anomalies.
pub(crate) fn render(
    run: &RunDirectory,
    assessment: &Assessment,
    figures: &[Figure],
    logs: &[LogLine],
    repeat: &[(&str, String)],
    cause: Option<&Cause>,
) -> String {
    let name = &run.manifest.name;
    let title = format!("{}: {name}", assessment.judgement.verdict.name());
    let (lead, others): (Vec<&Figure>, Vec<_>) =
        figures.iter().partition(|figure| figure.name == figure::lead(assessment));
    let (near, others): (Vec<&Figure>, _) =
        others.into_iter().partition(|figure| fault_of(figure, assessment).is_some());
    let names = run.scenario.operation_names();
    let has_requests = !run.scenario.runs_commands();
    let mut load = vec![
        ("Flows", list(&traffic::flows(run, assessment), "Flows", loadgen_record::file::FLOWS)),
        ("Operations", html! { @if has_requests { (operations(run, assessment)) } }),
        ("Errors", list(&tables::errors(assessment, ERRORS, names), "Errors", crate::file::ERRORS)),
    ];
    load.retain(|(_, content)| !is_empty(content));
    // Without faults, the requests are what the run is about.
    let first = if assessment.failovers.is_empty() { std::mem::take(&mut load) } else { Vec::new() };
    let mut sections = vec![
        ("Properties", properties(assessment)),
        (absences::TITLE, absences::html(&Absences::of(run))),
        ("Commands", executions(run)),
        (
            if run.scenario.cluster.names_leader() { "Failover" } else { "Faults" },
            failovers(run, assessment, &near),
        ),
        ("Fault evidence", evidence(run)),
        ("Limits", limits(assessment)),
        ("Checks", checks(run, assessment)),
    ];
    sections.extend(load);
    sections.extend([
        ("Slowest requests", waits(assessment, names)),
        ("HTTP timings", list(&traffic::timings(run), "HTTP timings", loadgen_record::file::TIMINGS)),
        ("Write latency by stage", stages(run)),
        ("Plots", html! { @for figure in others { (inline(figure)) } }),
        ("Events", events(run)),
        ("Environment", environment(run)),
        ("Scenario", scenario(run)),
        ("Files", files(run, assessment.curve().knee.is_some())),
    ]);
    sections.retain(|(_, content)| !is_empty(content));
    let body = html! {
        h1 { (name) }
        p.quiet { (words::subject(run)) ", seed " (run.manifest.seed) ", started " (run.manifest.started) }
        (verdict(assessment))
        @for note in [words::original_verdict(run), words::not_recorded(run)].into_iter().flatten() { p { "Note: " (note) "." } }
        @if traffic::is_unchecked(run, assessment) { p { "Note: the responses were not checked." } }
        @for text in words::excused(run) { p { "Excused: " (text) "." } }
        @for warning in traffic::warnings(run) { p { "Warning: " (warning) "." } }
        @if let Some(cause) = cause { (finding::cause(cause)) }
        @if has_requests { (overview::table(assessment)) }
        @for figure in lead { div.lead { (inline(figure)) } }
        (finding::finding(run, assessment, logs, repeat))
        nav.contents aria-label="Contents" { ul {
            @for (title, _) in first.iter().chain(&sections) { li { a href={ "#" (anchor(title)) } { (title) } } }
        } }
        @for (title, content) in &first { (heading(title)) (content) }
        (explorer::render(run, assessment))
        @for (title, content) in &sections { (heading(title)) (content) }
    };
    let requests = Vec::from_iter(names.own().map(|(_, name)| name));
    Setup::of_run(run).redact_page(&page(&title, &body, Some(explorer::SCRIPT)), &requests)
}

/// The index of the fault of which a figure is a close-up.
fn fault_of(figure: &Figure, assessment: &Assessment) -> Option<usize> {
    let place: usize = figure.name.strip_prefix("fault-")?.parse().ok()?;
    (place < assessment.failovers.len()).then_some(place)
}

fn verdict(assessment: &Assessment) -> Html {
    let judgement = &assessment.judgement;
    let name = judgement.verdict.name();
    html! {
        div class={ "verdict " (name) } {
            b { (name) }
            p { (words::headline(assessment)) "." }
            @if let [_, others @ ..] = &judgement.reasons[..] {
                @if let Some(reason) = words::full_reason(assessment) { p { (reason) "." } }
                @if !others.is_empty() { ul { @for reason in others { li { (reason) } } } }
                p { (words::story(assessment)) "." }
            }
        }
        @if let Some(stalls) = words::stalls(assessment) { p { "Note: " (stalls) "." } }
    }
}

fn properties(assessment: &Assessment) -> Html {
    let table = crate::properties::table(&assessment.properties, PROPERTIES);
    html! { @if !table.rows.is_empty() { div.output { (list(&table, "Properties", Property::FILE)) } } }
}

fn executions(run: &RunDirectory) -> Html {
    let table = crate::properties::executions(&run.properties.executions, EXECUTIONS);
    let content =
        html! { @if !table.rows.is_empty() { div.output { (list(&table, "Commands", Execution::FILE)) } } };
    folded(table.rows.len() > WAITS, "Each execution, with its output", &content)
}

fn evidence(run: &RunDirectory) -> Html {
    let table = tables::evidence(run, usize::MAX);
    let content = list(&table, "Fault evidence", loadgen_record::file::EVIDENCE);
    folded(table.rows.len() > words::MANY_FAULTS, "What each fault did", &content)
}

fn waits(assessment: &Assessment, names: OperationNames) -> Html {
    html! {
        @if !assessment.waits.is_empty() {
            p { "Latency spikes of " (words::time(LONG_MS)) " or more, by cause: " (tables::causes(assessment)) "." }
            (list(&tables::waits(assessment, WAITS, names), "Slowest requests", crate::file::WAITS))
            p.quiet { "Slow requests that overlap in time share a row, which shows the cause of the slowest." }
        }
    }
}

fn is_empty(content: &Html) -> bool {
    content.clone().into_string().is_empty()
}

/// Folds long content.
fn folded(long: bool, summary: &str, content: &Html) -> Html {
    html! {
        @if long { details { summary { (summary) } (content) } } @else { (content) }
    }
}

fn limits(assessment: &Assessment) -> Html {
    html! {
        @if !assessment.limits.is_empty() {
            div.wide tabindex="0" role="group" aria-label="Limits" { table {
                thead { tr {
                    th scope="col" { "limit" } th scope="col" { "measured" } th scope="col" { "result" }
                    th.n scope="col" { "samples" }
                } }
                tbody { @for limit in &assessment.limits { tr {
                    th scope="row" {
                        @match limit.implied {
                            None => code { (limit.text) },
                            Some(_) => { (limit.text) br; span.quiet { "implied in every run" } }
                        }
                    }
                    td { (limit.shown) }
                    td { (limit_mark(limit)) }
                    td.n { (thousands(limit.samples)) }
                } } }
            } }
            p.quiet {
                "Limits exclude the warm-up. " code { "@ steady" } " also excludes faults and the recovery from them. "
                @if let Some(note) = words::unstalled_note(assessment) { (note) " " }
                "A request that timed out counts as at least its "
                "timeout. A limit without samples is not met. Implied limits apply unless the scenario turns them off."
            }
        }
    }
}

fn limit_mark(limit: &LimitReport) -> Html {
    let (class, word) = words::holds(limit);
    mark(class, word)
}

fn operations(run: &RunDirectory, assessment: &Assessment) -> Html {
    let requests = tables::requests(run, assessment);
    let limits = |name: &str| tables::limits_on(name, run, assessment);
    let has_limits = requests.iter().any(|request| !limits(request.name).is_empty());
    let statuses = &run.statuses;
    let row = |Request { name, label, tally, throughput }: &Request<'_>, class: &str| {
        let own = statuses.iter().filter(|count| class == "all" || count.operation == *name);
        html! {
            tr class=(class) {
                th scope="row" { (label) }
                @for count in [tally.offered, tally.ok, tally.failed, tally.unknown, tally.shed] {
                    td.n { (thousands(count)) }
                }
                td.n { (throughput) }
                @for (_, quantile) in words::QUANTILES {
                    td.n { (words::latency(tally.latencies.quantile_ms(quantile))) }
                }
                @if !statuses.is_empty() { td { (words::statuses(own).unwrap_or_default()) } }
                @if has_limits { td { (limits(name)) } }
            }
        }
    };
    html! {
        div.wide tabindex="0" role="group" aria-label="Operations" { table {
            thead { tr {
                th scope="col" { "operation" }
                @for name in ["offered", "ok", "failed", "unknown", "shed", "throughput"] { th.n scope="col" { (name) } }
                @for (name, _) in words::QUANTILES { th.n scope="col" { (name) ", ms" } }
                @if !statuses.is_empty() { th scope="col" { "HTTP status, with warm-up" } }
                @if has_limits { th scope="col" { "limits" } }
            } }
            tbody {
                @if requests.len() != 1 { (row(&Request::all(assessment), "all")) }
                @for request in &requests { (row(request, "")) }
            }
        } }
        p.quiet {
            @if let Some(sent) = words::send_error(&assessment.total) { (sent) ". " }
            (tables::ABOUT_REQUESTS) ", from their scheduled time to their response, however late they were sent; "
            @match run.precision() {
                Precision::Exact => "quantiles are exact",
                Precision::ThreeDigits => "the run is long, so quantiles are from histograms, and up to 0.1 % too high",
            }
            ". Unknown operations got no answer in time, and may have taken effect. They "
            "have no latency, and are only counted. Shed requests were never sent, because too many were in flight."
        }
    }
}

/// The stages of writes, if the nodes have reported them.
fn stages(run: &RunDirectory) -> Html {
    let rows = stages::rows(run);
    html! {
        @if !rows.is_empty() {
            div.wide tabindex="0" role="group" aria-label="Write latency by stage" { table {
                thead { tr { @for (place, name) in stages::COLUMNS.into_iter().enumerate() {
                    th.n[place > 1] scope="col" { (name) }
                } } }
                tbody { @for cells in &rows { tr {
                    @for (place, cell) in cells.iter().enumerate() { td.n[place > 1] { (cell) } }
                } } }
            } }
            p.quiet {
                b { "client" } ": the whole write, as users saw it after the warm-up. Each node has measured the stages since "
                "it was last started, while it led. Their quantiles do not add up to those of the whole."
            }
        }
    }
}

fn events(run: &RunDirectory) -> Html {
    if run.events.is_empty() {
        return html! {};
    }
    html! {
        (folded(run.events.len() > MANY_EVENTS, &format!("All {} events", run.events.len()), &html! {
        div.wide tabindex="0" role="group" aria-label="Events" { table {
            thead { tr {
                th.n scope="col" { "requested" } th.n scope="col" { "happened" }
                th scope="col" { "node" } th scope="col" { "what" }
            } }
            tbody { @for event in &run.events { tr {
                td.n { (format!("{:.3} s", event.invoked_s)) }
                td.n { (format!("{:.3} s", event.completed_s)) }
                td { (run.label(event.node)) }
                td { @match (event.event, event.term) {
                    (EventKind::Leader, Some(term)) => { "leads term " (term) }
                    (EventKind::Leader, None) => { "leads" }
                    (EventKind::Fault, _) => { (event.detail) }
                    (EventKind::Heal, _) => { (event.detail) " healed" }
                } }
            } } }
        } }
        }))
        p.quiet { "Seconds since the load began. Negative values are before that." }
    }
}

fn scenario(run: &RunDirectory) -> Html {
    let shown = loadgen_scenario::secrets::outline(&run.scenario_text);
    html! {
        p.quiet {
            "As it ran, with all defaults."
            @if shown != run.scenario_text { " The values of headers and bodies are only in scenario.toml." }
        }
        pre.wrapped { (shown) }
    }
}

/// The files that have any content in this run.
fn files(run: &RunDirectory, has_rates: bool) -> Html {
    use loadgen_record::{file, read::Unrecorded};
    let has_content = |name| match name {
        file::EVIDENCE if run.lacks(Unrecorded::FaultEvidence) => false,
        crate::file::LOAD => has_rates,
        crate::file::FAILOVER | crate::file::FAILOVER_BY_OPERATION | file::EVIDENCE => {
            !run.scenario.faults.is_empty()
        }
        crate::file::ANOMALIES => run.scenario.checks_history(),
        crate::file::ORIGINAL_SUMMARY => run.original.is_some(),
        file::EVENTS => !run.events.is_empty(),
        file::NODES => !run.nodes.is_empty(),
        file::COMPLETED_TASKS => !run.tasks.is_empty(),
        file::TRANSITIONS => !run.transitions.is_empty(),
        file::STAGES => !run.stages.is_empty(),
        file::READBACK => run.scenario.system().keeps_directory,
        "nodes/" => !run.scenario.cluster.is_running(),
        _ => true,
    };
    html! {
        dl { @for (name, what) in crate::FILES.iter().filter(|(name, _)| has_content(*name)) { dt { code { (name) } } dd { (what) } } }
    }
}
