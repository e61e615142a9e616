//! Searches for failures with many runs, each with different faults and another load.

mod aging;
mod application;
mod args;
mod attempt;
mod coverage;
mod crash_points;
mod episode;
mod explore;
mod faults;
mod findings;
mod isolation;
mod jobs;
mod leak;
mod output;
mod pace;
mod page;
mod plan;
mod pool;
mod properties;
mod reduce;
mod replay;
mod summary;
#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, process::ExitCode};

use evaluation_report::terminal::Detail;
use humantime::format_duration;
use loadgen_console as console;
use loadgen_record::quantity::counted;
use loadgen_scenario::{
    custom::Route,
    fault::{FaultKind, Kill},
};

pub use self::{
    args::HuntArgs,
    attempt::{AttemptArgs, attempt},
    replay::{ReplayArgs, replay},
};
use self::{
    args::Request,
    coverage::Coverage,
    explore::Hunt,
    findings::Findings,
    jobs::Jobs,
    output::Conclusion,
    plan::Planner,
    pool::{Pool, STOPPED},
    summary::Summary,
};

/// Hunts, and prints the result. It does so even if a signal ends the hunt early.
///
/// # Errors
/// If the scenario cannot be run on this machine, or the result cannot be written.
pub fn main(args: &HuntArgs, detail: Detail) -> anyhow::Result<ExitCode> {
    let request = args.request()?;
    let pool = Pool::new(&args.common.run)?;
    let summary = pool.block_on(hunt(args, request, &pool))?;
    let (verdict, reason) = summary.verdict();
    let first = summary.findings.failures().next();
    let conclusion = Conclusion {
        verdict,
        reason,
        success: summary.success(),
        failure: first.and_then(|entry| Some((entry.folder.as_deref()?, &*entry.signature))),
        cases: if args.keep_going { summary.findings.cases() } else { Vec::new() },
    };
    conclusion.print(&args.common, ("hunt", &summary), detail)
}

async fn hunt(args: &HuntArgs, request: Request, pool: &Pool) -> anyhow::Result<Summary> {
    let Request { base, settings, accept, has_dropped_checks } = request;
    let program = std::env::current_exe()?;
    let inventory = tokio::select! {
        inventory = loadgen_run::survey(&base, &program) => inventory?,
        () = pool.cancelled() => {
            let mut summary = Summary::new(base.seed, BTreeMap::new());
            summary.interrupted = Some(STOPPED.to_owned());
            return Ok(summary);
        }
    };
    let (kinds, mut not_tried) = args.faults.choose(&inventory)?;
    console::remark(format_args!(
        "hunting for {} with {} of faults",
        format_duration(args.time_limit),
        counted(kinds.len() as u64, "type")
    ));
    not_tried.extend(
        kinds.iter().map(|kind| (kind.name().to_owned(), "in no decided run; raise --time-limit".to_owned())),
    );
    // What keeps a member from being killed keeps every fault from it.
    let kill = FaultKind::from(Kill);
    for info in inventory.members().iter().filter(|info| info.member.service().is_some()) {
        not_tried.extend(
            inventory
                .obstacle(&kill, info)
                .map(|why| (format!("the service {}", info.label), why.to_string())),
        );
    }
    if !base.cluster.names_leader() && base.cluster.nodes > 1 {
        not_tried.insert("aiming at the leader".to_owned(), "the client has no `status`".to_owned());
    }
    if base.cluster.custom.as_ref().is_some_and(|custom| custom.client.route == Route::Leader) {
        let why = "client.route is \"leader\"; set it to \"any\" if every node must answer correctly";
        not_tried.insert("requests to followers".to_owned(), why.to_owned());
    }
    let mut summary = Summary::new(base.seed, not_tried);
    summary.coverage = Coverage::new(&inventory, &kinds);
    summary.findings = Findings::new(accept);
    summary.has_dropped_checks = has_dropped_checks;
    summary.page = args.keep_going.then(|| page::path(&args.common.run, base.seed));
    let jobs = Jobs::new(args.common.jobs, &base);
    let planner = Planner::new(base, inventory, kinds, settings);
    Hunt { args, pool, summary, jobs, planner, progress: args.common.progress() }.run().await
}
