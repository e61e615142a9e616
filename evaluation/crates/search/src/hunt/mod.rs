//! Searches a live system for bugs, trial after trial.
//!
//! Each run is a child process that starts the system, and keeps it under load. Whenever the system works, the run asks for
//! a trial, which one of the strategies proposes. A run ends at its first failure, and is judged like any other. Its finding
//! is then tried alone on a fresh copy.

mod args;
mod attempt;
mod calls;
mod coverage;
mod doubts;
mod error;
mod explore;
mod faults;
mod findings;
mod growth;
mod jobs;
mod learn;
mod outcome;
mod output;
mod page;
mod plan;
mod planner;
mod pool;
mod probe_report;
mod probes;
mod properties;
mod reduce;
mod replay;
mod scratch;
mod search;
mod shard;
mod strategy;
mod summary;
#[cfg(test)]
mod tests;
mod trial;
mod watch;

use std::process::ExitCode;

use evaluation_report::terminal::Detail;

pub use self::{
    args::HuntArgs,
    attempt::{AttemptArgs, attempt},
    error::HuntError,
    learn::{LearnArgs, learn},
    replay::{ReplayArgs, replay},
    strategy::{STRATEGIES, StrategyEntry},
};
use self::{output::Conclusion, pool::Pool, summary::Summary};

/// Hunts, and prints the result. It does so even if a signal ends the hunt early.
///
/// # Errors
/// If the scenario cannot be run on this machine, or the result cannot be written.
pub fn main(args: &HuntArgs, detail: Detail) -> Result<ExitCode, HuntError> {
    let mut request = args.request()?;
    let pool = Pool::new(&args.common.run)?;
    let summary = pool.block_on(async {
        let mut probed = Summary::default();
        if args.learn {
            probed = probes::hunt(args, &request, &pool).await?;
            if probed.smallest.is_some() && !args.keep_going {
                return Ok(probed);
            }
            match learn::from_two_runs(&request.base, false, &pool).await {
                Ok(Some(rules)) => {
                    let file = args.common.run.output.join(format!("{}-rules.toml", args.common.run.name()));
                    rules.write(&file)?;
                    loadgen_console::remark(format_args!(
                        "{}; they are in {}",
                        rules.totals(),
                        file.display()
                    ));
                    request.base = rules.add_to(&request.base)?;
                }
                Err(HuntError::NothingLearned(why))
                    if probed.probes.as_ref().is_some_and(|one| one.probes > 0) =>
                {
                    loadgen_console::aside(format_args!("warning: only the probes check the data: {why}"));
                }
                result => _ = result?,
            }
        }
        pool.keeps_going.set(args.keep_going);
        explore::hunt(args, request, probed, &pool).await
    })?;
    let (verdict, mut reason) = summary.verdict();
    let mut first = summary.findings.failures().next();
    // A probe has no run to report.
    if let Some(entry) = first.take_if(|entry| entry.probe.is_some()) {
        reason = Some(entry.text.clone()).filter(|_| !args.keep_going).or(reason);
    }
    let conclusion = Conclusion {
        verdict,
        reason,
        success: summary.success(),
        failure: first.and_then(|entry| Some((entry.folder.as_deref()?, &*entry.signature))),
        cases: if args.keep_going { summary.findings.cases() } else { Vec::new() },
    };
    conclusion.print(&args.common, ("hunt", &summary), detail)
}
