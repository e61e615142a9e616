//! Turns a scenario into those of the steps. Pure.

use std::time::Duration;

use anyhow::{bail, ensure};
use loadgen_cli::StageOptions;
use loadgen_record::quantity::thousands;
use loadgen_scenario::{
    Arrival, Driver, Implied, Limit, Load, Metric, OutcomeKind, Scenario, Stage, When, Window,
    workload::ModelSpec,
};

use super::search::Range;

/// The default length of a step's measured part. It grows at low rates, to hold [`MIN_REQUESTS`].
const STEP: Duration = Duration::from_secs(5);
const MIN_REQUESTS: f64 = 50.0;
/// It also holds this many of each kind of request that has a limit of its own.
const MIN_LIMITED_REQUESTS: f64 = 10.0;
/// The default warm-up, and the one that leaves time for a failover.
const WARMUP: Duration = Duration::from_secs(1);
const FAULT_WARMUP: Duration = Duration::from_secs(5);
/// A shorter step cannot show a growing backlog.
const MIN_STEP: Duration = Duration::from_secs(1);
/// The default range, requests per second.
const LOWEST_RATE: f64 = 5.0;
const HIGHEST_RATE: f64 = 1e6;
/// The rate at which a running system is asked whether it has recovered, per second.
const PROBE_RATE: f64 = 10.0;
/// Only successful requests have a latency, so a limit on latency alone would pass a system that refuses most.
const DEFAULT_LIMIT: &str = "success_rate >= 0.99";

/// What all steps have in common.
#[derive(Debug)]
pub(super) struct Plan {
    /// The scenario of every step, except for its stages.
    pub(super) base: Scenario,
    pub(super) range: Range,
    pub(super) warmup: Duration,
    duration: Option<Duration>,
    /// What the search ignores, for the user.
    pub(super) notes: Vec<String>,
}

impl Plan {
    /// `is_running` says that the nodes outlive a step.
    pub(super) fn new(mut base: Scenario, options: StageOptions, is_running: bool) -> anyhow::Result<Self> {
        ensure!(
            base.cluster.driver != Driver::Simulated,
            "a simulation does not model CPU time, so it cannot measure capacity; use --driver process or docker"
        );
        ensure!(
            base.load.arrival != Arrival::Closed,
            "a closed loop has no rate; use --arrival constant or poisson"
        );
        ensure!(
            !is_running || !meets_earlier_data(&base),
            "running nodes keep the data of one step, which the checks of the next would take for wrong answers; put \
             {{{{ run }}}} into the keys, or give the client a `setup` operation that removes the data"
        );
        ensure!(options.duration.is_none_or(|length| length >= MIN_STEP), "--duration is below 1s");

        let written: Duration =
            base.load.stages.iter().filter(|stage| stage.warmup).map(|stage| stage.length).sum();
        let warmup =
            options.warmup.unwrap_or(written.max(if base.faults.is_empty() { WARMUP } else { FAULT_WARMUP }));
        let range = range(&base.load, options, warmup + options.duration.unwrap_or(STEP))?;
        let mut notes = Vec::from_iter(hold_faults(&mut base, warmup)?);
        notes.extend(choose_limits(&mut base)?);
        let plan = Self { base, range, warmup, duration: options.duration, notes };
        plan.step(range.first, 0).settle()?;
        Ok(plan)
    }

    /// A rate with its unit.
    pub(super) fn per_second(&self, rate: f64) -> String {
        let load = &self.base.load;
        let has_flows = load.flows.keys().any(|flow| load.sends(*flow));
        format!("{} {}/s", number(rate), if has_flows { "flows" } else { "requests" })
    }

    /// The length of the measured part of a step.
    pub(super) fn length(&self, rate: f64) -> Duration {
        let limited = self.base.pass.limits.iter().filter_map(|limit| limit.operation);
        let shares = limited.map(|operation| self.base.load.share(operation)).filter(|share| *share > 0.0);
        let requests = shares.reduce(f64::min).map_or(0.0, |rarest| (MIN_LIMITED_REQUESTS / rarest).round());
        self.duration.unwrap_or_else(|| STEP.max(time_for(requests.max(MIN_REQUESTS), rate)))
    }

    /// The scenario of a step. Each `repetition` of a rate has other arrivals.
    pub(super) fn step(&self, rate: f64, repetition: usize) -> Scenario {
        let mut scenario = self.base.clone();
        scenario.seed ^= repetition as u64;
        // With a ramp, neither a cold start nor a failover leaves a backlog for the measured part.
        let warmup = Stage { length: self.warmup, rate_from: rate / 10.0, rate_to: rate, warmup: true };
        // The last steps of flows only reach the rate after all think times.
        let think = self.base.load.flows.values().map(|flow| flow.think).max().unwrap_or_default();
        let stages = [warmup, Stage { warmup: true, ..steady(rate, think) }, steady(rate, self.length(rate))];
        scenario.load.stages = stages.into_iter().filter(|stage| !stage.length.is_zero()).collect();
        scenario
    }

    /// A few requests that show whether a running system has worked off an overload.
    pub(super) fn probe(&self) -> Scenario {
        let rate = PROBE_RATE.min(self.range.first);
        let mut scenario = self.base.clone();
        scenario.load.stages = vec![steady(rate, time_for(5.0, rate))];
        scenario.load.arrival = Arrival::Constant;
        scenario.faults.clear();
        scenario.pass.limits.clear();
        scenario
    }
}

/// Whether a checked workload on running nodes would use the same keys in every step, as they were left.
fn meets_earlier_data(scenario: &Scenario) -> bool {
    let Some(system) = scenario.cluster.user_system() else { return false };
    let text = scenario.to_toml();
    let mut placeholders = text.split("{{").skip(1).filter_map(|rest| rest.split("}}").next());
    let names_run =
        placeholders.any(|code| code.split(|c: char| !c.is_alphanumeric()).any(|word| word == "run"));
    ModelSpec::of(system.workload.model).is_checked() && !system.client.has_setup && !names_run
}

pub(super) fn number(rate: f64) -> String {
    if rate >= 100.0 { thousands(rate.round() as u64) } else { ((rate * 1e3).round() / 1e3).to_string() }
}

fn steady(rate: f64, length: Duration) -> Stage {
    Stage { length, rate_from: rate, rate_to: rate, warmup: false }
}

/// How long that many requests take, in whole seconds and at most an hour.
fn time_for(requests: f64, rate: f64) -> Duration {
    Duration::from_secs((requests / rate).ceil().min(3600.0) as u64)
}

fn range(load: &Load, options: StageOptions, step: Duration) -> anyhow::Result<Range> {
    let recordable = (Load::MAX_OPERATIONS as f64 / step.as_secs_f64()).floor().min(HIGHEST_RATE);
    let measured = load.stages.iter().filter(|stage| !stage.warmup);
    let written = measured.flat_map(|stage| [stage.rate_from, stage.rate_to]).find(|rate| *rate > 0.0);
    let written = written.unwrap_or(LOWEST_RATE).min(recordable);
    let (from, to) = options.rates.unwrap_or((written, written));
    ensure!(from > 0.0, "--rate begins at 0; expected a rate above 0, such as 100 or 100..5000");
    ensure!(from <= to, "--rate {from}..{to} descends; expected {to}..{from}");
    ensure!(
        to <= recordable,
        "a step of this length can record at most {recordable} requests/s; lower --rate or --duration"
    );
    Ok(match from < to {
        true => Range { lowest: from, first: from, highest: to },
        false => Range { lowest: LOWEST_RATE.min(from / 4.0), first: from, highest: recordable },
    })
}

/// Makes the faults begin early in the warm-up, and last until the load ends. Returns a note if that drops a schedule.
fn hold_faults(scenario: &mut Scenario, warmup: Duration) -> anyhow::Result<Option<String>> {
    const REMEDY: &str = "use --no-faults, and name those that are to last, such as --fault kill:follower";
    ensure!(scenario.chaos.is_none(), "[chaos] would give each step different faults; {REMEDY}");
    let Some(last) = scenario.faults.last().map(|fault| fault.at) else { return Ok(None) };
    ensure!(!warmup.is_zero(), "faults are injected during the warm-up, and --warmup is 0s");
    let is_scheduled = scenario.faults.iter().any(|fault| !fault.at.is_zero() || fault.heal.is_some());
    for fault in &mut scenario.faults {
        let kind = &fault.kind;
        if kind.properties().heals_by_itself {
            bail!("the fault {} heals by itself, and so cannot last for a step; {REMEDY}", kind.name());
        }
        if fault.trigger.is_some() || fault.heal.is_some_and(|heal| fault.at + heal <= last) {
            bail!("the faults follow one another, but all would be active at once; {REMEDY}");
        }
        fault.at = Duration::from_millis(warmup.as_millis() as u64 / 5);
        fault.spread = Duration::ZERO;
        fault.when = When::Due;
        fault.heal = None;
    }
    Ok(is_scheduled.then(|| {
        "the times of faults are ignored: each lasts from the warm-up to the end of a step".to_owned()
    }))
}

/// Keeps the limits that a step can judge, and adds the default. Returns a note for each other one.
fn choose_limits(scenario: &mut Scenario) -> anyhow::Result<Vec<String>> {
    let has_faults = !scenario.faults.is_empty();
    let pass = &mut scenario.pass;
    let mut notes = Vec::new();
    pass.limits.retain(|limit| {
        let why = match limit.metric {
            Metric::Resource(_) => return true,
            metric if metric.is_about_faults() => "the failover is over before a step is measured",
            _ if has_faults && limit.window == Window::Steady => "the faults are active throughout",
            Metric::Count(OutcomeKind::Ok) => "the number of requests depends on the rate",
            _ => return true,
        };
        notes.push(format!("the limit {:?} is ignored: {why}", limit.text));
        false
    });
    let limits_errors = |limit: &Limit| limit.metric == Metric::SuccessRate && limit.operation.is_none();
    match pass.limits.iter().find(|limit| limits_errors(limit)) {
        None => pass.limits.push(Limit::parse(DEFAULT_LIMIT, 0, Default::default())?),
        // The user expects that half of the requests fail, as with one of two nodes down.
        Some(limit) if limit.value < 0.5 => pass.implied.retain(|implied| *implied != Implied::HalfAnswered),
        Some(_) => {}
    }
    // Steps overload the system on purpose, and end before it can recover.
    pass.implied.retain(|implied| !matches!(implied, Implied::Recovered | Implied::EveryStage));
    Ok(notes)
}

#[cfg(test)]
mod tests {
    use super::*;

    const KILL: &str = "[[fault]]\nat = '10s'\ndo = 'kill'\ntarget = 'leader'\nheal = '5s'\n";

    fn plan(rest: &str, options: StageOptions) -> Result<Plan, String> {
        let text = format!("version = 1\n[load]\nstages = [{{ for = '60s', rate = 300 }}]\n{rest}");
        Plan::new(Scenario::parse(&text, "test").unwrap(), options, false).map_err(|error| error.to_string())
    }

    fn limits(plan: &Plan) -> Vec<&str> {
        plan.base.pass.limits.iter().map(|limit| limit.text.as_str()).collect()
    }

    #[test]
    fn a_fault_lasts_from_the_warm_up_to_the_end_and_limits_on_its_failover_are_ignored() {
        let pass = "[pass]\nlimits = ['p99 < 50ms', 'fault[*].elect < 1s', 'max < 1s @ steady', 'ok > 9000']";
        let plan = plan(&format!("{KILL}{pass}"), StageOptions::default()).unwrap();
        let step = Scenario::parse(&plan.step(800.0, 0).to_toml(), "step").unwrap();
        assert!(step.faults[0].at < plan.warmup && step.faults[0].heal.is_none());
        assert_eq!(step.load.rate_at(plan.warmup), 800.0);
        assert_eq!(limits(&plan), ["p99 < 50ms", DEFAULT_LIMIT]);
        assert_eq!(plan.notes.len(), 4);
    }

    #[test]
    fn the_scenario_gives_the_first_rate_and_may_allow_more_errors() {
        let plan = plan("[pass]\nlimits = ['success_rate >= 0.9']", StageOptions::default()).unwrap();
        assert_eq!(plan.range, Range { lowest: 5.0, first: 300.0, highest: 1e6 });
        assert_eq!(limits(&plan), ["success_rate >= 0.9"]);
        assert_eq!([5.0, 300.0].map(|rate| plan.length(rate).as_secs()), [10, 5]);
    }

    #[test]
    fn no_implied_limit_overrides_one_that_allows_most_requests_to_fail() {
        let needs_half = |limit: &str| {
            let plan = plan(&format!("[pass]\nlimits = ['{limit}']"), StageOptions::default()).unwrap();
            plan.step(100.0, 0).pass.implied.contains(&Implied::HalfAnswered)
        };
        assert!(needs_half("success_rate >= 0.9") && !needs_half("success_rate >= 0.3"));
    }

    #[test]
    fn a_step_is_long_enough_for_a_rare_request_with_a_limit() {
        let rest = "mix = { view = 99, seal = 1 }\n[pass]\nlimits = ['seal.p99 < 1s']";
        let plan = plan(rest, StageOptions::default()).unwrap();
        assert_eq!([50.0, 1000.0].map(|rate| plan.length(rate).as_secs()), [20, 5]);
    }

    #[test]
    fn a_checked_workload_on_running_nodes_needs_fresh_keys() {
        let meets = |argument: &str| {
            let text = format!(
                "version = 1\n[node]\naddress = '127.0.0.1:1'\n[client]\ncommand = ['run', '{argument}']\n\
                 [workload]\nname = 'set'\n[load]\nstages = [{{ for = '1s', rate = 1 }}]"
            );
            meets_earlier_data(&Scenario::parse(&text, "test").unwrap())
        };
        assert!(meets("{{ host }}") && !meets("key-{{ run }}"));
    }

    #[test]
    fn what_has_no_capacity_is_refused() {
        let none = StageOptions::default();
        let twice = format!("{KILL}{}", KILL.replace("10s", "30s"));
        for (rest, options, message) in [
            ("[cluster]\ndriver = 'simulated'", none, "simulation"),
            (&twice, none, "follow one another"),
            ("[[fault]]\nat = '1s'\ndo = 'restart'\ntarget = 'leader'", none, "heals by itself"),
            (KILL, StageOptions { warmup: Some(Duration::ZERO), ..none }, "--warmup is 0s"),
            ("", StageOptions { rates: Some((500.0, 100.0)), ..none }, "expected 100..500"),
            ("", StageOptions { rates: Some((0.0, 100.0)), ..none }, "above 0"),
        ] {
            let refused = plan(rest, options).unwrap_err();
            assert!(refused.contains(message), "{refused}");
        }
    }
}
