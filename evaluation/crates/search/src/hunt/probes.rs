//! The first phase of a hunt with `--learn`: a run of probes, whose findings are saved like those under load.

use evaluation_report::{Folder, document::Format, file};
use loadgen_cli::RunArgs;
use loadgen_console as console;
use loadgen_run::atomicity::Order;
use loadgen_scenario::Scenario;

use crate::hunt::{
    args::{HuntArgs, Request},
    error::Result,
    findings::{Findings, Reproduction},
    learn, output,
    plan::change,
    pool::{self, Pool},
    probe_report,
    summary::Summary,
};

/// Further findings are listed, but get no folder.
const MAX_KEPT: usize = 50;

/// Probes the requests of a hunt, if the system has calls that can be broken.
pub(crate) async fn hunt(
    args: &HuntArgs,
    Request { base, settings, .. }: &Request,
    pool: &Pool,
) -> Result<Summary> {
    let inventory = loadgen_run::on_this_machine(&base.cluster, &std::env::current_exe()?).await;
    let (chosen, _) = args.faults.choose(&inventory, false)?;
    let has_calls =
        base.cluster.user_system().is_some() && (inventory.has_project() || base.cluster.nodes > 1);
    if !has_calls || !chosen.iter().any(|kind| kind.name() == "reset_call") {
        return Ok(Summary::default());
    }
    let all = base.cluster.fault_types().into_iter().map(|kind| kind.name().to_owned());
    let order = Order {
        time_limit: args.time_limit,
        excluded: all.filter(|name| args.faults.excludes(name)).collect(),
        keeps_going: args.keep_going,
        accept: settings.hunt.accept.clone(),
        ..Order::default()
    };
    make(&args.common.run, base, &order, pool).await
}

/// Makes a run of probes, and saves its findings.
pub(crate) async fn make(args: &RunArgs, base: &Scenario, order: &Order, pool: &Pool) -> Result<Summary> {
    let mut changes = base.cluster.user_system().map(learn::private_and_unchecked).unwrap_or_default();
    let is_timing = order.time_limit.is_zero();
    changes.extend((!is_timing).then(|| change("node.observe_calls", true)));
    let scenario = Scenario::parse_changed(&base.to_toml(), "the scenario", &changes)?.settle()?;
    console::remark(format_args!(
        "starting the system, to {} one request at a time",
        if is_timing { "time" } else { "probe" }
    ));
    pool.probes.replace(Some(order.clone()));
    let run = pool.run_phase(&scenario, if is_timing { "timing the requests" } else { "probing" }).await;
    pool.probes.take();
    let mut summary = Summary::default();
    let Some((mut probed, run)) = run?.and_then(|mut run| Some((run.outcome.probed.take()?, run))) else {
        return Ok(summary);
    };
    (summary.seed, summary.seconds, summary.runs) = (base.seed, run.took.as_secs_f64(), 1);
    summary.findings = Findings::new(order.accept.clone());
    let mut first = None;
    for broken in probed.broken.extract_if(.., |one| one.is_finding()) {
        let index = summary.findings.all.len();
        summary.findings.all.push(broken.clone().into());
        if broken.accepted.is_some() || summary.findings.failures().count() > MAX_KEPT {
            continue;
        }
        let folder = match &first {
            None => first.insert(run.keep(&args.output, "-probe")?).clone(),
            Some(first) => pool::copy_run(first)?,
        };
        for (name, format) in [(file::MARKDOWN, Format::Markdown), (file::HTML, Format::Html)] {
            Folder::open(&folder)?
                .put(name, probe_report::document(&broken, &base.to_redacted_toml(), format).as_bytes())?;
        }
        let reproduction = Reproduction { failed: broken.failed, runs: broken.runs };
        output::save(&mut summary.findings, index, folder, base, 1, reproduction)?;
    }
    let smallest = summary.findings.failures().find_map(|entry| entry.smallest.clone());
    (summary.smallest, summary.probes) = (smallest, Some(probed));
    Ok(summary)
}
