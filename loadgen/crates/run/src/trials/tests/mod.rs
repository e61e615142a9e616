//! Tests the trials and the judge against applications whose truth is known, drawn from a seed.
//!
//! `SEEDS=2000` tries that many seeds, and `SEEDS=17..18` only that one.

mod application;
mod commands;
mod simulation;

use std::{fmt::Write as _, time::Duration};

use loadgen_judge::{Finding, Kind, Rule, control, verdict::Verdict};
use loadgen_scenario::{Limit, Scenario};
use rand::{RngExt as _, SeedableRng as _, seq::IndexedRandom as _};
use rand_chacha::ChaCha8Rng;

use self::{
    application::{Bug, Script},
    commands::{Conclusion, hunt, judge, plain},
    simulation::run,
};

/// Rare cases: a machine that becomes quiet just before a wait ends, a lucky moment of a failing request, a quota that
/// ends near the first fault, and two controls that end between the bursts of a rate limit.
const HARD_SEEDS: [u64; 5] = [189, 271, 454, 87, 406];

fn seeds() -> Vec<u64> {
    let Ok(text) = std::env::var("SEEDS") else { return (0..20).chain(HARD_SEEDS).collect() };
    let (from, to) = text.split_once("..").unwrap_or(("0", &text));
    (from.parse().unwrap()..to.parse().unwrap()).collect()
}

/// Every third seed is a plain run, and the others are hunts.
fn is_plain(seed: u64) -> bool {
    seed % 3 == 2
}

/// A correct application, and a scenario with a few faults. The last one is a kill, and so is an earlier one.
fn draw(seed: u64) -> (Script, Scenario, ChaCha8Rng) {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    // A plain run has a fixed grace period.
    let convergence = if is_plain(seed) { 4.0 } else { *[15.0, 30.0, 60.0].choose(&mut rng).unwrap() };
    let mut sometimes = |most: f64| if rng.random_ratio(1, 3) { rng.random_range(0.0..most) } else { 0.0 };
    let mut script = Script {
        background_errors: sometimes(0.15),
        start: sometimes(2.0 * convergence),
        cold: sometimes(convergence / 3.0),
        back_off: sometimes(1.0),
        breaker: sometimes(convergence / 4.0),
        rate_limit: sometimes(convergence / 4.0),
        exits: sometimes(1.0) > 0.0,
        queue: sometimes(convergence / 2.0),
        warm_up: sometimes(6.0),
        ..Script::default()
    };
    script.replicas = rng.random_range(1..=3);
    script.latencies = (0..rng.random_range(1..=4)).map(|_| rng.random_range(0.001..0.02)).collect();

    // A plain run cannot ask for more answers.
    let (rate, lightest) =
        if is_plain(seed) { (50, 5) } else { (*[5, 10, 20, 50].choose(&mut rng).unwrap(), 1) };
    if rng.random_ratio(1, 6) {
        script.bucket = Some((0.8 * f64::from(rate), f64::from(rate) * rng.random_range(0.2..6.0)));
    }
    if rng.random_ratio(1, 4) {
        let starts_s = (0..rng.random_range(1..6)).map(|_| script.start + rng.random_range(0.0..100.0));
        script.stalls = Vec::from_iter(starts_s)
            .into_iter()
            .map(|at_s| (at_s, at_s + rng.random_range(0.05..1.0)))
            .collect();
    }
    let trials = rng.random_range(2..=if is_plain(seed) { 3 } else { 6 });
    let length = if is_plain(seed) { 80 + 15 * trials } else { 1 };
    let mut text = format!(
        "version = 1\nseed = {seed}\ncluster.nodes = {}\nnode.image = 'n'\ncluster.driver = 'docker'\nnode.ports.client = 80\nworkload.assertions = false\n\
         load.stages = [{{ for = '{length}s', rate = {rate} }}]\nclient.timeouts.convergence = '{convergence}s'\n\
         pass.error_tolerance = {}\n\
         check.queue = {{ service = 'n1', command = ['queue'] }}\n\
         check.data = {{ service = 'n1', command = ['data'], when = 'always' }}\n",
        script.replicas,
        [0.05, 0.1, 0.1, 0.2].choose(&mut rng).unwrap(),
    );
    for request in 0..script.latencies.len() {
        writeln!(
            text,
            "client.http.r{request} = {{ request = 'GET /', weight = {} }}",
            rng.random_range(lightest..10)
        )
        .unwrap();
    }
    if rng.random_ratio(1, 3) {
        text += "client.flows.job = { steps = ['r0'], weight = 5 }\n";
    }
    let kill = rng.random_range(0..trials - 1);
    for trial in 0..trials {
        let kind = if trial == kill || trial == trials - 1 {
            "kill"
        } else {
            ["kill", "pause", "stop"].choose(&mut rng).unwrap()
        };
        let (node, heal) = (rng.random_range(1..=script.replicas), rng.random_range(200..5000));
        let when = if is_plain(seed) {
            format!("at = '{}s'", 30 + 15 * trial)
        } else {
            "at = '0s'\nafter = 'steady'\nwait = '700ms'".to_owned()
        };
        writeln!(text, "[[fault]]\n{when}\ndo = '{kind}'\ntarget = 'n{node}'\nheal = '{heal}ms'").unwrap();
    }
    (script, Scenario::parse(&text, "drawn.toml").unwrap(), rng)
}

/// A bug in this request whose symptom exceeds the tolerance.
fn draw_bug(script: &Script, scenario: &Scenario, request: usize, rng: &mut ChaCha8Rng) -> Bug {
    // A reference with errors is itself uncertain.
    let has_errors = (request == 0 && script.background_errors > 0.0) || script.warm_up > 0.0;
    let least = 2.0 * scenario.pass.error_tolerance.unwrap() + if has_errors { 0.4 } else { 0.0 };
    let replicas = if is_plain(scenario.seed) { 0 } else { script.replicas as usize };
    match rng.random_range(0..12) {
        0..4 => Bug::Errors {
            request,
            // The recording of a plain run does not name the replica.
            replica: (replicas > 0 && rng.random()).then(|| rng.random_range(0..replicas)),
            share: *[least, rng.random_range(least..1.0), 1.0].choose(rng).unwrap(),
            hangs: rng.random_ratio(1, 3),
        },
        4 => Bug::StuckUntilRestart { request },
        5 => Bug::Slow { request },
        6 => Bug::WrongAnswer { request, after: rng.random_range(0..10) },
        7 => Bug::Crash { after: rng.random_range(0..10) },
        8 => Bug::Late { request, after_s: rng.random_range(5.0..25.0) },
        9 if least <= 0.2 => Bug::ComesAndGoes { request, period_s: rng.random_range(2.0..20.0) },
        10 if !scenario.load.flows.is_empty() => Bug::StuckJobs,
        _ => Bug::Loss,
    }
}

/// Checks each seed, and then names all that failed. Returns how many were inconclusive.
fn for_seeds(
    what: &str,
    check: impl Fn(Script, Scenario, &mut ChaCha8Rng) -> Result<Verdict, String>,
) -> usize {
    let (mut wrong, mut open) = (Vec::new(), Vec::new());
    for seed in seeds() {
        let (script, scenario, mut rng) = draw(seed);
        match check(script, scenario, &mut rng) {
            Ok(Verdict::Inconclusive) => open.push(seed),
            Ok(_) => {}
            Err(why) => wrong.push(format!("seed {seed}: {why}")),
        }
    }
    println!(
        "{what}: {} of {} are inconclusive, such as {:?}",
        open.len(),
        seeds().len(),
        &open[..open.len().min(20)]
    );
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    open.len()
}

/// The verdict, unless it is the `wrong` one.
fn never(wrong: Verdict, script: &Script, scenario: &Scenario) -> Result<Verdict, String> {
    let conclusion =
        if is_plain(scenario.seed) { plain(script, scenario) } else { hunt(script, scenario, &[]) };
    let story = format!(
        "{conclusion:?} for {script:?}, {:?}, {:?}",
        scenario.pass.error_tolerance, scenario.load.stages[0].rate_to
    );
    if seeds().len() == 1 {
        println!("{story}");
    }
    if conclusion.verdict == wrong { Err(story) } else { Ok(conclusion.verdict) }
}

#[test]
fn a_correct_application_never_fails_and_mostly_passes() {
    let open = for_seeds("correct", |script, scenario, _| never(Verdict::Fail, &script, &scenario));
    assert!(20 * open <= seeds().len());
}

/// A number of requests that usually comes after the first fault.
fn later(scenario: &Scenario, rng: &mut ChaCha8Rng) -> Option<u64> {
    let seconds = if is_plain(scenario.seed) { 35.0 } else { 20.0 };
    Some(((seconds + rng.random_range(0.0..10.0)) * scenario.load.stages[0].rate_to) as u64)
}

#[test]
fn neither_a_busy_machine_nor_a_growing_table_is_blamed_on_a_fault() {
    let open = for_seeds("disturbed", |mut script, scenario, rng| {
        let from_s = script.start + rng.random_range(10.0..40.0);
        match rng.random() {
            true => script.busy = from_s..from_s + rng.random_range(10.0..600.0),
            false => script.growth = later(&scenario, rng),
        }
        never(Verdict::Fail, &script, &scenario)
    });
    assert!(4 * open <= seeds().len());
}

#[test]
fn a_used_up_quota_is_inconclusive() {
    let open = for_seeds("quota", |script, scenario, rng| {
        // A load that pauses for a queue may not use it up.
        let script = Script { quota: later(&scenario, rng), queue: 0.0, ..script };
        never(Verdict::Fail, &script, &scenario)
    });
    assert_eq!(open, seeds().len());
}

#[test]
fn a_load_test_is_judged_by_its_errors_and_limits_and_not_by_stalls() {
    for_seeds("load tests", |script, mut scenario, rng| {
        let (is_slow, has_errors, is_unstalled) =
            (rng.random_ratio(1, 3), rng.random_ratio(1, 3), rng.random());
        let script = Script {
            latencies: Vec::from_iter(
                script.latencies.iter().map(|usual| if is_slow { 0.15 } else { *usual }),
            ),
            background_errors: if has_errors { 0.5 } else { 0.0 },
            stalls: (0..rng.random_range(0..4))
                .map(|place| 9.0 + 5.0 * f64::from(place))
                .map(|at_s| (at_s, at_s + 0.4))
                .collect(),
            replicas: script.replicas,
            warm_up: script.warm_up,
            ..Script::default()
        };
        let stage = |seconds, warmup| loadgen_scenario::Stage {
            length: Duration::from_secs(seconds),
            rate_from: 100.0,
            rate_to: 100.0,
            warmup,
        };
        (scenario.faults, scenario.load.stages) = (Vec::new(), vec![stage(7, true), stage(20, false)]);
        let text = format!("r0.p99 < 100ms{}", if is_unstalled { " @ unstalled" } else { "" });
        scenario.pass.limits = vec![Limit::parse(&text, 0, scenario.operation_names()).unwrap()];
        let Conclusion { verdict, reasons } = plain(&script, &scenario);
        let is_right = match verdict {
            Verdict::Fail => is_slow || has_errors,
            Verdict::Pass => !is_slow && !has_errors,
            Verdict::Inconclusive => !is_slow && !has_errors && !is_unstalled && !script.stalls.is_empty(),
        };
        if is_right { Ok(verdict) } else { Err(format!("{verdict:?} {reasons:?} for {text}, {script:?}")) }
    });
}

#[test]
fn a_broken_application_never_passes_and_mostly_fails() {
    let open = for_seeds("broken", |mut script, scenario, rng| {
        // The sizes of the bugs do not allow for the noise of a rate limit.
        script.bucket = None;
        let request = rng.random_range(0..script.latencies.len());
        script.bugs.push(draw_bug(&script, &scenario, request, rng));
        never(Verdict::Pass, &script, &scenario)
    });
    assert!(3 * open <= seeds().len());
}

#[test]
fn errors_that_only_a_pause_of_the_load_cures_are_a_failure() {
    let (script, mut scenario, _) = draw(0);
    let script = Script {
        replicas: script.replicas,
        latencies: script.latencies,
        bugs: vec![Bug::RetryStorm],
        ..Script::default()
    };
    scenario.faults.retain(|fault| fault.kind.name() == "kill");
    scenario.faults.truncate(1);
    (scenario.load.stages[0].rate_from, scenario.load.stages[0].rate_to) = (100.0, 100.0);
    let Conclusion { verdict, reasons } = hunt(&script, &scenario, &[]);
    assert!(verdict == Verdict::Fail && reasons[0].contains("after the load had paused"), "{reasons:?}");
}

#[test]
fn a_control_leaves_out_the_pause_that_follows_the_decisive_answers() {
    let (script, mut scenario, _) = draw(0);
    let script = Script {
        replicas: script.replicas,
        latencies: script.latencies,
        bugs: vec![Bug::Errors { request: 0, replica: None, share: 1.0, hangs: false }],
        ..Script::default()
    };
    scenario.faults.retain(|fault| fault.kind.name() == "kill");
    scenario.faults.truncate(1);
    (scenario.load.stages[0].rate_from, scenario.load.stages[0].rate_to) = (100.0, 100.0);
    let run = run(&script, &scenario, None);
    let (found, trial) = (judge(&run, &[]), &run.trials[1]);
    let cause = found.iter().find(|one| one.rule == Rule::Steady).unwrap();
    let length_s = |all: &[Finding]| control::length(&run, &[cause], all, None).unwrap();
    let wait_s = scenario.cluster.convergence().unwrap().as_secs_f64();
    // The pause lasts for a sixth of the wait, and the control's length is rounded up.
    let expected_s = trial.healed_s + wait_s..trial.ended_s - wait_s / 6.0 + 1.0;
    assert!(expected_s.contains(&length_s(&[])), "{} is not in {expected_s:?}: {found:?}", length_s(&[]));

    // The load alone may have caused an outage that began after the count.
    let mut outage = cause.clone();
    (outage.kind, outage.rule, outage.unsteady) = (Kind::Outage, Rule::NoOutage, None);
    outage.span_s = Some((trial.ended_s - 5.0, trial.ended_s));
    assert!(length_s(&[cause.clone(), outage]) >= trial.ended_s);
}

#[test]
fn the_baseline_is_measured_again_if_the_rate_has_risen() {
    let (script, mut scenario, _) = draw(0);
    let script = Script { replicas: script.replicas, latencies: script.latencies, ..Script::default() };
    let warmup = Duration::from_secs(60);
    scenario.faults.truncate(1);
    scenario.faults[0].at = warmup;
    scenario.load.stages = vec![scenario.load.stages[0]; 2];
    scenario.load.stages[0].length = warmup;
    for (factor, is_measured_again) in [(1.0, false), (0.5, false), (2.0, true)] {
        let rate = factor * scenario.load.stages[0].rate_to;
        (scenario.load.stages[1].rate_from, scenario.load.stages[1].rate_to) = (rate, rate);
        let began_s = run(&script, &scenario, None).trials[1].began_s;
        assert_eq!(began_s > 60.5, is_measured_again, "{factor}: {began_s}");
    }
}

#[test]
fn accepting_one_bug_hides_no_other() {
    for_seeds("accepted", |mut script, scenario, rng| {
        let (request, verdict) = (script.latencies.len() - 1, Verdict::Pass);
        script.bucket = None;
        let (known, signature) = *[
            (Bug::Errors { request: 0, replica: None, share: 1.0, hangs: false }, "not_recovered/steady/r0"),
            (Bug::WrongAnswer { request: 0, after: 0 }, "wrong_answer/response/r0"),
        ]
        .choose(rng)
        .unwrap();
        // A run ends at an outage, so the other bug has to show by then.
        let other = match draw_bug(&script, &scenario, request, rng) {
            Bug::Loss | Bug::Late { .. } | Bug::ComesAndGoes { .. } | Bug::StuckJobs
                if matches!(known, Bug::Errors { .. }) =>
            {
                return Ok(verdict);
            }
            _ if request == 0 || is_plain(scenario.seed) => return Ok(verdict),
            other => other,
        };
        script.bugs = vec![known, other];
        match hunt(&script, &scenario, &[signature.to_owned()]).verdict {
            Verdict::Pass => Err(format!("it passes with {script:?}")),
            verdict => Ok(verdict),
        }
    });
}
