//! Flows, and the phases and bytes of HTTP requests, for every format.

use evaluation_analysis::assessment::{Assessment, Tally};
use loadgen_console::table::fitted;
use loadgen_record::{
    properties::Source,
    quantity::{bytes, counted, thousands, time},
    read::{Operation, RunDirectory, Unrecorded},
    traffic::{Timing, is_cut_off},
};
use loadgen_scenario::OutcomeKind;
use serde::Serialize;

use crate::{
    table::Table,
    tables::{self, Request, in_order},
};

/// The figures of a flow. Its latency is that of its steps together, without think time.
#[derive(Serialize)]
pub(crate) struct FlowFigures {
    /// Its name.
    name: &'static str,
    /// How many were due, without those that the end of the run cut off.
    offered: u64,
    /// How many began; `null` if that was not recorded.
    started: Option<u64>,
    /// How many of those came to an end, whether they succeeded or not.
    finished: u64,
    /// How many the end of the run cut off; `null` if that was not recorded.
    cut_off: Option<u64>,
    /// How many succeeded in every step.
    ok: u64,
    /// How many ended with a step that failed or timed out.
    failed: u64,
    /// How many found no free user.
    shed: u64,
    /// The median latency of those that succeeded, ms.
    p50_ms: Option<f64>,
    /// Its 99th percentile, ms.
    p99_ms: Option<f64>,
    /// Its maximum, ms.
    max_ms: Option<f64>,
    /// Their median time on the clock, with think time and the pauses of polling, ms.
    duration_p50_ms: Option<f64>,
    /// Its 99th percentile, ms.
    duration_p99_ms: Option<f64>,
}

impl FlowFigures {
    pub(crate) fn after_warmup(run: &RunDirectory) -> Vec<Self> {
        let load = &run.scenario.load;
        let counts = |flow: &Operation| load.is_measured(flow.due_ns);
        let all = load.flows.keys().filter(|kind| load.sends(**kind)).map(|kind| {
            let own = || run.flows.rows().iter().filter(|flow| flow.kind == *kind && counts(flow));
            let Tally { offered, ok, shed, latencies, .. } =
                Tally::count(own().filter(|flow| !is_cut_off(flow)), run.precision());
            let finished = offered - shed;
            let cut_off = (!run.lacks(Unrecorded::FlowEnds)).then(|| own().filter(is_cut_off).count() as u64);
            let durations =
                run.flow_durations.rows().iter().filter(|flow| flow.kind == *kind && counts(flow));
            let durations = Tally::count(durations, run.precision()).latencies;
            let [duration_p50_ms, duration_p99_ms] = [0.5, 0.99].map(|q| durations.quantile_ms(q));
            let [p50_ms, p99_ms, max_ms] = [0.5, 0.99, 1.0].map(|q| latencies.quantile_ms(q));
            let name = run.scenario.operation_name(*kind);
            Self {
                name,
                offered,
                started: cut_off.map(|cut_off| finished + cut_off),
                finished,
                cut_off,
                ok,
                failed: finished - ok,
                shed,
                p50_ms,
                p99_ms,
                max_ms,
                duration_p50_ms,
                duration_p99_ms,
            }
        });
        all.collect()
    }

    fn latencies(&self) -> [String; 5] {
        [self.p50_ms, self.p99_ms, self.max_ms, self.duration_p50_ms, self.duration_p99_ms].map(time_or_dash)
    }
}

/// The user's own flows and requests after the warm-up, as an aligned table.
pub(crate) fn table(run: &RunDirectory, assessment: &Assessment) -> Vec<String> {
    let (scenario, flows) = (&run.scenario, FlowFigures::after_warmup(run));
    let mut rows = vec![
        ["", "ok", "not ok", "cut off", "p50", "p99", "max", "duration p50, p99", "limits"]
            .map(str::to_owned),
    ];
    for kind in scenario.operations_in_order().into_iter().filter(|kind| kind.own_index().is_some()) {
        let name = scenario.operation_name(kind);
        let limits = tables::limits_on(name, run, assessment);
        if let Some(flow) = flows.iter().find(|flow| flow.name == name) {
            let ([ok, not_ok], [p50, p99, max, duration @ ..]) =
                ([flow.ok, flow.failed + flow.shed].map(thousands), flow.latencies());
            let cut_off = flow.cut_off.filter(|count| *count > 0).map(thousands).unwrap_or_default();
            rows.push([name.to_owned(), ok, not_ok, cut_off, p50, p99, max, duration.join(", "), limits]);
        } else if let Some(Request { label: name, tally, .. }) = Request::of(assessment, kind) {
            let users = scenario
                .load
                .flows
                .iter()
                .filter(|(id, flow)| scenario.load.sends(**id) && flow.steps.contains(&kind));
            let name = match users.count() {
                0 => name,
                1 if scenario.load.mix.get(&kind).is_none_or(|weight| *weight == 0) => format!("  {name}"),
                _ => format!("  {name} (all uses)"),
            };
            let [ok, not_ok] = [tally.ok, tally.offered - tally.ok].map(thousands);
            let [p50, p99, max] = [0.5, 0.99, 1.0].map(|q| time_or_dash(tally.latencies.quantile_ms(q)));
            rows.push([name, ok, not_ok, String::new(), p50, p99, max, String::new(), limits]);
        }
    }
    // The totals say all about a single request.
    if rows.len() > 2 { fitted(&rows, |column| (1..8).contains(&column)) } else { Vec::new() }
}

fn time_or_dash(ms: Option<f64>) -> String {
    ms.map_or_else(|| "–".to_owned(), time)
}

pub(crate) fn flows(run: &RunDirectory, assessment: &Assessment) -> Table {
    let columns = &[
        "flow",
        "started",
        "ok",
        "failed",
        "cut off",
        "shed",
        "p50",
        "p99",
        "max",
        "duration p50",
        "duration p99",
        "limits",
    ];
    let mut flows = FlowFigures::after_warmup(run);
    in_order(run, &mut flows, |flow| flow.name);
    Table::of(columns, &flows, usize::MAX, |flow| {
        let counts = [flow.started, Some(flow.ok), Some(flow.failed), flow.cut_off, Some(flow.shed)]
            .map(|count| count.map_or_else(|| "not recorded".to_owned(), thousands));
        [flow.name.to_owned()]
            .into_iter()
            .chain(counts)
            .chain(flow.latencies())
            .chain([tables::limits_on(flow.name, run, assessment)])
            .collect()
    })
}

pub(crate) fn timings(run: &RunDirectory) -> Table {
    let columns = &[
        "request",
        "mean queued",
        "mean connecting",
        "mean first byte",
        "mean receiving",
        "sent",
        "received",
        "connections",
        "repeats",
    ];
    let mut timings = Vec::from_iter(&run.traffic.timings);
    in_order(run, &mut timings, |one| &one.operation);
    Table::of(columns, &timings, usize::MAX, |one| {
        let mut cells = vec![one.operation.clone()];
        cells.extend(one.means_ms().map(time));
        cells.extend([one.sent_bytes, one.received_bytes].map(bytes));
        cells.extend([one.connections, one.repeats].map(thousands));
        cells
    })
}

/// The phases and bytes of all requests of a load test.
pub(crate) fn totals(run: &RunDirectory) -> Vec<String> {
    let mut all = Timing::default();
    run.traffic.timings.iter().for_each(|one| all.merge(one));
    if all.responses == 0 || run.scenario.operation_names().own().len() == 0 {
        return Vec::new();
    }
    let [queued, connecting, first_byte, receiving] = all.means_ms().map(time);
    let [sent, received] = [all.sent_bytes, all.received_bytes].map(bytes);
    let mut lines = vec![
        format!(
            "mean: queued {queued}, connecting {connecting}, first byte {first_byte}, receiving {receiving}"
        ),
        format!("{sent} sent, {received} received, {}", counted(all.connections, "new connection")),
    ];
    if all.repeats > 0 {
        lines.push(format!(
            "{} repeated after the server closed an idle connection",
            counted(all.repeats, "request")
        ));
    }
    lines
}

/// Whether no check, rule or expectation has looked at the responses.
pub(crate) fn is_unchecked(run: &RunDirectory, assessment: &Assessment) -> bool {
    assessment.checks.is_empty()
        && assessment.properties.iter().all(|one| one.source == Source::Log)
        && !has_expectations(run)
}

/// Whether a request says what its response must be like.
fn has_expectations(run: &RunDirectory) -> bool {
    let Some(requests) = run.scenario.cluster.http_requests() else { return false };
    requests.values().any(|request| request.expect != Default::default())
}

/// Where the scenario may not do what its author thinks.
pub(crate) fn warnings(run: &RunDirectory) -> Vec<String> {
    let shed = run.flows.rows().iter().filter(|flow| flow.outcome == OutcomeKind::Shed).count() as u64;
    let busy = (shed > 0).then(|| {
        format!(
            "{} could not start, as all users were busy; raise load.clients or load.max_in_flight",
            counted(shed, "flow")
        )
    });
    let cut_off = run.flows.rows().iter().filter(is_cut_off).count() as u64;
    let cut_off = (cut_off > 0
        && run.manifest.interrupted.is_none()
        && !run.scenario.faults.iter().any(|fault| fault.begins_trial()))
    .then(|| {
        format!(
            "the end of the run cut off {}; raise client.timeouts.convergence to wait longer",
            counted(cut_off, "flow")
        )
    });
    loadgen_record::statuses::warning(&run.statuses)
        .into_iter()
        .chain(run.traffic.warnings())
        .chain(busy)
        .chain(cut_off)
        .chain(evaluation_analysis::caveats::of(run))
        .collect()
}
