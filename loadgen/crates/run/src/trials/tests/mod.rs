//! Tests the trials and the judge against applications whose truth is known, drawn from a seed.
//!
//! `SEEDS=2000` tries that many seeds, and `SEEDS=17..18` only that one.

mod application;
mod simulation;

use std::{fmt::Write as _, ops::Range, time::Duration};

use loadgen_judge::{
    Finding,
    search::{Blame, Control, Found, blame},
    verdict::Verdict,
};
use loadgen_scenario::Scenario;
use rand::{RngExt as _, SeedableRng as _, seq::IndexedRandom as _};
use rand_chacha::ChaCha8Rng;

use self::{
    application::{Bug, Script},
    simulation::{requests, run},
};

fn seeds() -> Range<u64> {
    let Ok(text) = std::env::var("SEEDS") else { return 0..20 };
    let (from, to) = text.split_once("..").unwrap_or(("0", &text));
    from.parse().unwrap()..to.parse().unwrap()
}

/// A correct application, and a scenario with a few trials. One that is not the last is a kill.
fn draw(seed: u64) -> (Script, Scenario, ChaCha8Rng) {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let convergence = *[15.0, 30.0, 60.0].choose(&mut rng).unwrap();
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
        ..Script::default()
    };
    script.replicas = rng.random_range(1..=3);
    script.latencies = (0..rng.random_range(1..=4)).map(|_| rng.random_range(0.001..0.02)).collect();

    let rate = [5, 10, 20, 50].choose(&mut rng).unwrap();
    let mut text = format!(
        "version = 1\nseed = {seed}\ncluster.nodes = {}\nnode.image = 'n'\ncluster.driver = 'docker'\nnode.ports.client = 80\nworkload.assertions = false\n\
         load.stages = [{{ for = '1s', rate = {rate} }}]\nclient.timeouts.convergence = '{convergence}s'\n\
         pass.latency_tolerance = 10\npass.error_tolerance = {}\n\
         check.queue = {{ service = 'n1', command = ['queue'] }}\n\
         check.data = {{ service = 'n1', command = ['data'], when = 'always' }}\n",
        script.replicas,
        [0.05, 0.1, 0.1, 0.2].choose(&mut rng).unwrap(),
    );
    for request in 0..script.latencies.len() {
        writeln!(
            text,
            "client.http.r{request} = {{ request = 'GET /', weight = {} }}",
            rng.random_range(1..10)
        )
        .unwrap();
    }
    let trials = rng.random_range(2..=6);
    let kill = rng.random_range(0..trials - 1);
    for trial in 0..trials {
        let kind = if trial == kill { "kill" } else { ["kill", "pause", "stop"].choose(&mut rng).unwrap() };
        let (node, heal) = (rng.random_range(1..=script.replicas), rng.random_range(200..5000));
        writeln!(text, "[[fault]]\nat = '0s'\nafter = 'steady'\nwait = '700ms'\ndo = '{kind}'\ntarget = 'n{node}'\nheal = '{heal}ms'").unwrap();
    }
    (script, Scenario::parse(&text, "drawn.toml").unwrap(), rng)
}

/// A bug in this request whose symptom exceeds the tolerance.
fn draw_bug(script: &Script, scenario: &Scenario, request: usize, rng: &mut ChaCha8Rng) -> Bug {
    // A baseline with errors is itself uncertain.
    let least = 2.0 * scenario.pass.error_tolerance.unwrap()
        + if request == 0 && script.background_errors > 0.0 { 0.4 } else { 0.0 };
    match rng.random_range(0..9) {
        0..4 => Bug::Errors {
            request,
            replica: rng.random::<bool>().then(|| rng.random_range(0..script.replicas as usize)),
            share: *[least, rng.random_range(least..1.0), 1.0].choose(rng).unwrap(),
            hangs: rng.random_ratio(1, 3),
        },
        4 => Bug::StuckUntilRestart { request },
        5 => Bug::Slow { request },
        6 => Bug::WrongAnswer { request, after: rng.random_range(0..10) },
        7 => Bug::Crash { after: rng.random_range(0..10) },
        _ => Bug::Loss,
    }
}

/// What a hunt concludes from one run and its control.
#[derive(Debug)]
struct Conclusion {
    verdict: Verdict,
    /// The failures and doubts that are not accepted.
    found: Vec<Found>,
}

fn hunt(script: &Script, scenario: &Scenario, accepted: &[String]) -> Conclusion {
    let first = run(script, scenario, 0, accepted);
    let found = |finding: &Finding| Found::of(finding, &first.findings, scenario);
    let control = std::cell::LazyCell::new(|| {
        let without_faults = Scenario { faults: Vec::new(), seed: !scenario.seed, ..scenario.clone() };
        run(&Script { busy: 0.0..0.0, ..script.clone() }, &without_faults, requests(&first.errors), accepted)
    });
    let (mut all, mut has_failure) = (Vec::new(), false);
    for (finding, mut one) in first.findings.iter().map(|finding| (finding, found(finding))) {
        if accepted.contains(&one.signature) {
            continue;
        }
        let mut is_failure = finding.is_failure();
        if is_failure && one.needs_control {
            let those = |is_failure| {
                Vec::from_iter(
                    control.findings.iter().filter(|one| one.is_failure() == is_failure).map(found),
                )
            };
            let (failures, doubts) = (those(true), those(false));
            let control = Control {
                failures: failures.iter().collect(),
                doubts: doubts.iter().collect(),
                errors: &control.errors,
                has_ended_steady: control.has_ended_steady(),
            };
            match blame(&one, Some(&control)) {
                Blame::Fault => {}
                Blame::Age => continue,
                Blame::Unknown(text) => (is_failure, one.text) = (false, text),
            }
        }
        has_failure |= is_failure;
        all.push(one);
    }
    Conclusion { verdict: Verdict::of(has_failure, !all.is_empty()), found: all }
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
    println!("{what}: {} of {} are inconclusive: {open:?}", open.len(), seeds().count());
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    open.len()
}

/// The verdict, unless it is the `wrong` one.
fn never(wrong: Verdict, script: &Script, scenario: &Scenario) -> Result<Verdict, String> {
    let conclusion = hunt(script, scenario, &[]);
    let texts = Vec::from_iter(conclusion.found.iter().map(|one| &one.text));
    let story = format!(
        "{:?} {texts:?} for {script:?}, {:?}, {:?}",
        conclusion.verdict, scenario.pass.error_tolerance, scenario.load.stages[0].rate_to
    );
    if seeds().count() == 1 {
        println!("{story}");
    }
    if conclusion.verdict == wrong { Err(story) } else { Ok(conclusion.verdict) }
}

#[test]
fn a_correct_application_never_fails_and_mostly_passes() {
    let open = for_seeds("correct", |script, scenario, _| never(Verdict::Fail, &script, &scenario));
    assert!(10 * open <= seeds().count());
}

#[test]
fn neither_a_busy_machine_nor_a_quota_nor_a_growing_table_is_blamed_on_a_fault() {
    for_seeds("disturbed", |mut script, scenario, rng| {
        // Usually after the first fault.
        let after = Some((12.0 * scenario.load.stages[0].rate_to) as u64 + 60 + rng.random_range(0..400));
        match rng.random_range(0..3) {
            0 => script.busy = script.start + rng.random_range(10.0..40.0)..f64::MAX,
            1 => script.quota = after,
            _ => script.growth = after,
        }
        never(Verdict::Fail, &script, &scenario)
    });
}

#[test]
fn a_broken_application_never_passes_and_mostly_fails() {
    let open = for_seeds("broken", |mut script, scenario, rng| {
        let request = rng.random_range(0..script.latencies.len());
        script.bugs.push(draw_bug(&script, &scenario, request, rng));
        never(Verdict::Pass, &script, &scenario)
    });
    assert!(3 * open <= seeds().count());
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
    let Conclusion { verdict, found } = hunt(&script, &scenario, &[]);
    assert!(verdict == Verdict::Fail && found[0].text.contains("after the load had paused"), "{found:?}");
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
        let began_s = run(&script, &scenario, 0, &[]).trials[1].began_s;
        assert_eq!(began_s > 60.5, is_measured_again, "{factor}: {began_s}");
    }
}

#[test]
fn accepting_one_bug_hides_no_other() {
    for_seeds("accepted", |mut script, scenario, rng| {
        let (request, verdict) = (script.latencies.len() - 1, Verdict::Pass);
        let (known, signature) = *[
            (Bug::Errors { request: 0, replica: None, share: 1.0, hangs: false }, "not_recovered/steady/r0"),
            (Bug::WrongAnswer { request: 0, after: 0 }, "wrong_answer/response/r0"),
        ]
        .choose(rng)
        .unwrap();
        // A run ends at an outage, so the other bug has to show by then.
        let other = match draw_bug(&script, &scenario, request, rng) {
            Bug::Loss if matches!(known, Bug::Errors { .. }) => return Ok(verdict),
            _ if request == 0 => return Ok(verdict),
            other => other,
        };
        script.bugs = vec![known, other];
        match hunt(&script, &scenario, &[signature.to_owned()]).verdict {
            Verdict::Pass => Err(format!("it passes with {script:?}")),
            verdict => Ok(verdict),
        }
    });
}
