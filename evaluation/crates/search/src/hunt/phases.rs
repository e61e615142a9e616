//! The phases of a hunt: probes, the learning of rules, and trials under load.

use std::time::Duration;

use loadgen_console as console;
use loadgen_run::atomicity::{Latency, Order};
use loadgen_scenario::{Arrival, Load};
use veil_env::os_error::with_causes;

use crate::hunt::{
    args::{HuntArgs, Request},
    error::{HuntError, Result},
    explore, learn,
    plan::stage,
    pool::{Pool, STOPPED},
    probes,
    summary::Summary,
};

/// The load that `init compose` writes without knowing the application.
const GUESSED_LENGTH: Duration = Duration::from_secs(10);
const GUESSED_RATE: f64 = 20.0;
const GUESSED_TIMEOUT: Duration = Duration::from_secs(2);
/// A rate is lowered if it keeps a single worker busier than the first share, to keep it as busy as the second.
const UTILISATION: [f64; 2] = [0.7, 0.5];
/// The timeout is then this many times the longest flow.
const TIMEOUT_FACTOR: f64 = 10.0;
/// After probes, rules are learned only if that takes no longer than this, or than the time limit.
const LEARNING_LIMIT: Duration = Duration::from_secs(180);

pub(crate) async fn hunt(args: &HuntArgs, mut request: Request, pool: &Pool) -> Result<Summary> {
    let mut probed = Summary::default();
    if args.learn {
        probed = probes::hunt(args, &request, pool).await?;
        if probed.smallest.is_some() && !args.keep_going {
            return Ok(probed);
        }
        fit_rate(args, &mut request, &probed, pool).await?;
        match add_rules(args, &mut request, &probed, pool).await {
            Err(error) if probed.smallest.is_some() => probed.interrupted = Some(with_causes(&error)),
            result => result?,
        }
        probed.interrupted = probed.interrupted.or(pool.is_interrupted.get().then(|| STOPPED.to_owned()));
        if probed.interrupted.is_some() {
            return Ok(probed);
        }
    }
    pool.keeps_going.set(args.keep_going);
    let summary = explore::hunt(args, request.clone(), probed, pool).await?;
    let has_never_worked = summary.trials == 0 && summary.undecided > 0 && summary.interrupted.is_none();
    if has_never_worked && !args.learn && fit_rate(args, &mut request, &Summary::default(), pool).await? {
        return explore::hunt(args, request, Summary::default(), pool).await;
    }
    Ok(summary)
}

async fn add_rules(args: &HuntArgs, request: &mut Request, probed: &Summary, pool: &Pool) -> Result<()> {
    let start =
        probed.probes.as_ref().filter(|one| one.probes > 0).map(|one| Duration::from_secs_f64(one.start_s));
    if let Some(start) = start
        && let needed = 2 * (start + learn::length(&request.base)?)
        && needed > args.time_limit.max(LEARNING_LIMIT)
    {
        console::aside(format_args!(
            "warning: only the probes check the data, because learning rules would take {} s; a longer --time-limit allows that",
            needed.as_secs()
        ));
        return Ok(());
    }
    match learn::from_two_runs(&request.base, false, pool).await {
        Ok(Some(rules)) => {
            let file = args.common.run.output.join(format!("{}-rules.toml", args.common.run.name()));
            rules.write(&file)?;
            console::remark(format_args!("{}; they are in {}", rules.totals(), file.display()));
            request.base = rules.add_to(&request.base)?;
        }
        Err(HuntError::NothingLearned(why)) if start.is_some() => {
            console::aside(format_args!("warning: only the probes check the data: {why}"));
        }
        result => _ = result?,
    }
    Ok(())
}

/// Lowers a guessed rate that the application cannot keep up with. Returns whether it has.
async fn fit_rate(
    args: &HuntArgs,
    Request { base, settings, .. }: &mut Request,
    probed: &Summary,
    pool: &Pool,
) -> Result<bool> {
    let is_guessed =
        base.load.stages == [stage(GUESSED_LENGTH, GUESSED_RATE)] && base.load.arrival != Arrival::Closed;
    if !is_guessed || settings.has_rate || !base.cluster.is_compose() {
        return Ok(false);
    }
    let timed = match &probed.probes {
        Some(probed) => Some(probed.latency),
        None => {
            probes::make(&args.common.run, base, &Order::default(), pool).await?.probes.map(|one| one.latency)
        }
    };
    let Some(rate) = timed.and_then(|latency| lower(&mut base.load, latency)) else { return Ok(false) };
    console::remark(format_args!(
        "note: the application is too slow for a rate of {GUESSED_RATE}, so the hunt has {rate} and a timeout of {:?}; set load.stages to \
         choose another",
        base.load.timeout
    ));
    Ok(true)
}

/// Returns the new rate, if it is lowered.
fn lower(load: &mut Load, Latency { mean_s, longest_s }: Latency) -> Option<f64> {
    let rate =
        (GUESSED_RATE * mean_s > UTILISATION[0]).then(|| (UTILISATION[1] / mean_s * 100.0).ceil() / 100.0)?;
    load.stages = vec![stage(GUESSED_LENGTH, rate)];
    if load.timeout == GUESSED_TIMEOUT {
        load.timeout = GUESSED_TIMEOUT.max(Duration::from_secs((TIMEOUT_FACTOR * longest_s).ceil() as u64));
    }
    Some(rate)
}

#[cfg(test)]
mod tests {
    use loadgen_scenario::Scenario;

    use super::*;

    #[test]
    fn only_a_slow_application_gets_a_lower_rate_and_a_longer_timeout() {
        let text = "version = 1\nnode.command = ['n']\nclient.http.a.request = 'GET /'\n\
                    load = { timeout = '2s', stages = [{ for = '10s', rate = 20 }] }";
        for (mean_s, rate, timeout_s) in [(0.01, 20.0, 2), (0.05, 10.0, 2), (0.5, 1.0, 10)] {
            let mut load = Scenario::parse(text, "a.toml").unwrap().load;
            lower(&mut load, Latency { mean_s, longest_s: 2.0 * mean_s });
            assert_eq!((load.stages, load.timeout.as_secs()), (vec![stage(GUESSED_LENGTH, rate)], timeout_s));
        }
    }
}
