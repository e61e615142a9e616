//! The command line of a hunt. An option that would have no effect is refused.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use crate::batch::parse_limit;
use clap::Args;
use loadgen_cli::RunArgs;
use loadgen_console as console;
use loadgen_scenario::{Edit, Implied, Metric, Scenario, ScenarioChange, client::Driving};

use crate::hunt::{
    error::{HuntError, Result},
    faults::FaultArgs,
    plan::Settings,
    shard::Shard,
};

/// The command line of `evaluation hunt`.
#[derive(Debug, Args)]
#[command(mut_arg("faults", |refused| refused.hide(true)))]
pub struct HuntArgs {
    /// How long to search, once the system has started. Only the watch after crashes and the confirming of a finding take longer.
    #[arg(long, value_name = "TIME", default_value = "2m", value_parser = parse_limit)]
    pub(crate) time_limit: Duration,
    /// Use the whole time, and report each distinct finding, instead of stopping at the first.
    #[arg(long, conflicts_with = "abort_on_fail")]
    pub(crate) keep_going: bool,
    /// Check the system's databases: first probe whether each request is all or nothing, for up to another --time-limit. Then
    /// learn rules, as `evaluation learn` does, and check those under load.
    #[arg(long)]
    pub(crate) learn: bool,
    /// How long to shrink and repeat each finding; 0s for not at all. By default, three times as long as its trial takes
    /// on a fresh copy, and at least a minute. If calls were observed, a limit below ten minutes grows fourfold, to ten minutes at most.
    #[arg(long, value_name = "TIME", value_parser = parse_limit)]
    pub(crate) shrink_limit: Option<Duration>,
    /// How long each member is once watched after a crash, without a restart that could cure it; 0s for not at all.
    #[arg(long, value_name = "TIME", default_value = "30s", value_parser = parse_limit)]
    watch_crashes: Duration,
    /// Make only this part of the trials, so that several CI jobs share a hunt: 2/4 is the second of four.
    #[arg(long, value_name = "K/N")]
    shard: Option<Shard>,
    /// Draw every fault at random, to measure what aiming is worth.
    #[arg(long, hide = true)]
    random: bool,
    #[command(flatten)]
    pub(crate) faults: FaultArgs,
    #[command(flatten)]
    pub(crate) common: CommonArgs,
}

/// The options that `hunt` and `replay` share.
#[derive(Debug, Args)]
#[command(mut_arg("prometheus", |refused| refused.hide(true)))]
pub(crate) struct CommonArgs {
    /// How many runs to make at once. By default, as many as the CPUs allow, but one while a hunt searches an application, or if runs might share data.
    #[arg(short, long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=256))]
    pub(crate) jobs: Option<u16>,
    /// Print JSON: the verdict, the summary of the failing run, and what was tried.
    #[arg(long)]
    pub(crate) json: bool,
    /// Write the verdict as JUnit XML.
    #[arg(long, value_name = "FILE")]
    pub(crate) junit: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) run: RunArgs,
}

impl CommonArgs {
    /// Refuses the options that only a single run can honour.
    pub(crate) fn check(&self) -> Result<()> {
        if self.run.nodes.is_some() {
            return Err(HuntError::ExistingNodes);
        }
        if self.run.watch.clone().options().prometheus.is_some() {
            return Err(HuntError::NoEffect(
                "--prometheus".to_owned(),
                "only `evaluation run` serves metrics",
            ));
        }
        Ok(())
    }
}

/// What the user has asked for.
#[derive(Clone)]
pub(crate) struct Request {
    /// The scenario without what the hunt chooses itself.
    pub(crate) base: Scenario,
    pub(crate) settings: Settings,
    /// Whether limits were all that checked its answers.
    pub(crate) has_dropped_checks: bool,
}

impl HuntArgs {
    /// Whether it uses the Docker driver.
    pub fn uses_docker(&self) -> bool {
        self.common.run.scenario.uses_docker()
    }

    /// The JUnit file that it is to write.
    pub fn junit(&self) -> Option<&Path> {
        self.common.junit.as_deref()
    }

    pub(crate) fn request(&self) -> Result<Request> {
        self.common.check()?;
        let options = &self.common.run.scenario;
        let (mut base, hunt, mut changes) = options.scenario_for_hunt()?;
        changes.retain(|change| change.edit != Edit::Remove);
        for change in &changes {
            if let Some(why) = why_refused(change, &base) {
                return Err(HuntError::NoEffect(change.option.clone(), why));
            }
        }
        if base.chaos.take().is_some() | !std::mem::take(&mut base.faults).is_empty() {
            console::remark(
                "note: the hunt draws its own faults instead of the scenario's; see --only and --exclude",
            );
        }
        let drops_limits = base.pass.limits.iter().any(|limit| limit.resource().is_none());
        let has_dropped_checks = drops_limits && !judges_answers(&base);
        if drops_limits {
            console::aside("warning: a hunt only judges limits on resources; `evaluation run` judges all");
        }
        base.pass.limits.retain(|limit| limit.resource().is_some());
        base.pass.implied = vec![Implied::WholeHistory];
        base.clone().settle()?;
        let measured = base.load.stages.iter().filter(|stage| !stage.warmup).map(|stage| stage.length).sum();
        let settings = Settings {
            time_limit: self.time_limit,
            watch: self.watch_crashes,
            length: options.has_duration().then_some(measured),
            has_rate: options.has_rate(),
            one_node: self.faults.one_node,
            shard: self.shard.unwrap_or_default(),
            is_random: self.random,
            free_bytes: crate::hunt::jobs::free_kib().unwrap_or_default() << 10,
            hunt,
            options: changes,
        };
        Ok(Request { base, settings, has_dropped_checks })
    }
}

/// Why a hunt cannot honour an option.
fn why_refused(change: &ScenarioChange, scenario: &Scenario) -> Option<&'static str> {
    let is_unjudged = |text: &toml::Value| {
        let mut limits = scenario.pass.limits.iter().filter(|limit| limit.resource().is_none());
        change.is_within("pass.limits") && limits.any(|limit| Some(&*limit.text) == text.as_str())
    };
    const UNJUDGED: &str = "a hunt only judges limits on resources";
    match &change.edit {
        Edit::Set(toml::Value::Array(list)) if list.is_empty() => None,
        Edit::Set(toml::Value::Array(list)) if list.iter().any(is_unjudged) => Some(UNJUDGED),
        Edit::Add(limit) if is_unjudged(limit) => Some(UNJUDGED),
        _ if change.is_within("fault") || change.is_within("chaos") => {
            Some("a hunt draws its own faults; see --only and --exclude")
        }
        _ if change.is_within("pass.implied") => {
            Some("a hunt has no implied limits, because dense faults break them")
        }
        _ => None,
    }
}

/// Whether a wrong answer is a finding without the scenario's limits.
fn judges_answers(scenario: &Scenario) -> bool {
    let Some(system) = scenario.cluster.user_system().filter(|_| !scenario.checks_history()) else {
        return true;
    };
    // A client program may report wrong answers as errors, and leave them to such a limit.
    let counts_errors = scenario
        .pass
        .limits
        .iter()
        .any(|limit| matches!(limit.metric, Metric::Count(_) | Metric::SuccessRate));
    !system.judged_operations().is_empty()
        && (matches!(system.client.driving, Driving::Http(_)) || !counts_errors)
}
