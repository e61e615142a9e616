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
mod phases;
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
use self::{output::Conclusion, pool::Pool};

/// Hunts, and prints the result. It does so even if a signal ends the hunt early.
///
/// # Errors
/// If the scenario cannot be run on this machine, or the result cannot be written.
pub fn main(args: &HuntArgs, detail: Detail) -> Result<ExitCode, HuntError> {
    let request = args.request()?;
    let pool = Pool::new(&args.common.run)?;
    let summary = pool.block_on(phases::hunt(args, request, &pool))?;
    let (verdict, mut reason) = summary.verdict();
    let mut first = summary.findings.failures().next();
    // A probe has no run to report.
    if let Some(entry) = first.take_if(|entry| entry.probe.is_some()) {
        reason = (!args.keep_going).then(|| entry.text.clone()).or(reason);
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
