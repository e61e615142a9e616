//! The instant of a kill, the election, the downtime and later outages.

use evaluation_calibration::{Effect, Failover, Latency, Outage, Script};
use loadgen_record::quantity::times;
use loadgen_scenario::{Limit, OperationKind};
use rand::RngExt as _;

use crate::{assert_near, for_seeds, outputs::Outputs, scenario};

/// Asserts that the truth lies between two bounds, which are at most `width` apart.
#[track_caller]
pub fn assert_bounded(what: &str, (low, high): (f64, f64), (least, most): (i64, i64), width: i64) {
    let holds = low <= most as f64 + 1e-3 && least as f64 <= high + 1e-3 && high - low <= width as f64 + 1e-3;
    assert!(
        holds,
        "{what}: Veil reads {low} to {high}; the truth is {least} to {most}, and {width} would be wide enough"
    );
}

#[test]
fn the_bounds_of_a_failover_contain_the_truth() {
    for_seeds(6, |seed, rng| {
        // Every third kill is of a follower, and only stops grants.
        let only = (seed % 3 == 2).then_some(OperationKind::Grant);
        let (rate, latency) =
            (rng.random_range(100..250), Latency { least: rng.random_range(1..5), tail: 0.0 });
        let detected = rng.random_range(2..300);
        let elected = detected + rng.random_range(2..200);
        let length = elected + rng.random_range(0..150) + if only.is_some() { 400 } else { 30 };
        let mut outages = vec![Outage { during: 0..length, only, effect: Effect::Holds }];
        // Every second one has a later outage, which is longer than the downtime.
        let later = (seed % 2 == 1).then(|| length + rng.random_range(50..200));
        let later_at = length + rng.random_range(600..1_200);
        outages.extend(later.map(|later| Outage {
            during: later_at..later_at + later,
            only: None,
            effect: Effect::Holds,
        }));
        // Like a container engine, the driver may take long before and after the instant.
        let [delay, confirmed] =
            [300, 600].map(|most| if seed % 4 == 0 { 0 } else { rng.random_range(1..most) });
        let failover = Failover { delay, confirmed, is_silent: seed % 5 == 3, detected, elected, outages };
        // Some systems pause just as long without a fault.
        let is_noisy = seed % 6 == 4;
        let outages = Vec::from_iter(is_noisy.then(|| Outage {
            during: 1_000..1_100 + length,
            only: None,
            effect: Effect::Holds,
        }));
        let script = Script { latency, outages, failovers: vec![failover.clone()], ..Script::default() };

        let (asked, target) =
            (rng.random_range(4_000..5_000), if only.is_some() { "follower" } else { "leader" });
        let load = format!(
            "arrival = 'constant'\ntimeout = '5s'\nmix = {{ grant = 50, register = 50 }}\nstages = [{{ for = '11s', rate = {rate} }}]
            [[fault]]\nat = '{asked}ms'\ndo = 'kill'\ntarget = '{target}'\nheal = '4s'"
        );
        let mut scenario = scenario(seed, [3, 5][rng.random_range(..2_usize)], &load);
        // All of these are false, and the last one only because of the later outage, if there is one.
        let longest = later.unwrap_or(length);
        let limits =
            [format!("fault[*].elect < {}ms", elected - 1), format!("fault[*].downtime < {}ms", longest - 1)];
        scenario.pass.limits =
            limits.iter().map(|text| Limit::parse(text, 1, Default::default()).unwrap()).collect();
        let outputs = Outputs::of_run(&script, scenario);
        let (json, row) = (outputs.json(), outputs.table("failover.csv").remove(0));
        let (fault, instant) = (&json["faults"][0], outputs.ledgers[0].kills[0]);
        assert_eq!(instant, asked + delay);

        // The first evidence is a closed connection, or else the other nodes or the driver.
        let evidence = if !failover.is_silent {
            0
        } else if only.is_some() {
            confirmed
        } else {
            confirmed.min(detected)
        };
        let doubt = delay + evidence;
        let [from, to] = ["asked_at_s", "injected_at_s"].map(|column| 1e3 * row.number(column));
        assert_bounded("instant", (from, to), (instant, instant), doubt);

        if only.is_none() {
            let elect = outputs.figure("fault-0.elect").bounds();
            assert_bounded("election", elect, (elected, elected), doubt);
            assert_bounded(
                "detection",
                outputs.figure("fault-0.detection").bounds(),
                (detected, detected),
                doubt,
            );
            assert_near(
                "the election itself",
                outputs.value("fault-0.election"),
                (elected - detected) as f64,
                0.0,
            );
            assert_near("failover.csv", row.number("elect_at_least_ms"), elect.0, 0.0);
            assert_near("summary.json", fault["elect_at_most_ms"].as_f64().unwrap(), elect.1, 0.0);
            outputs.assert_shown("fault-0", &format!("elected after {}", times(elect.0, elect.1)));
            assert_eq!(json["limits"][0]["holds"], false);
            // A limit between the bounds is not failed either.
            assert_eq!(
                json["limits"][0]["undecided"],
                elect.0 < (elected - 1) as f64,
                "{}",
                json["limits"][0]
            );
        }

        // The bounds are as far apart as the requests of a kind, and the usual latency.
        let width = if only.is_some() { 30 } else { 4 } * 1_000 / rate + latency.least;
        let downtime = outputs.figure("fault-0.downtime");
        let (low, high) = downtime.bounds();
        // The simulated clock sends a request up to 1 ms after it is due, and that wait counts.
        assert_bounded("downtime", (low, high), (length, length + 1), width);
        assert_near("failover.csv", row.number("downtime_at_least_ms"), low, 0.0);
        assert_near("summary.json", fault["downtime"]["at_most_ms"].as_f64().unwrap(), high, 0.0);
        assert_eq!(row.text("downtime_operation"), only.map_or("", OperationKind::name));
        // A bound that ends in exactly .5 may be rounded either way.
        let words = [(-1e-6, -1e-6), (-1e-6, 1e-6), (1e-6, -1e-6), (1e-6, 1e-6)]
            .map(|off| times(low + off.0, high + off.1));
        outputs.assert_shown(
            "fault-0",
            words
                .iter()
                .find(|words| outputs.summary.contains(&format!("downtime {words} ")))
                .unwrap_or(&words[0]),
        );
        outputs.assert_shown("fault-0", if is_noisy { "(within noise: " } else { "(noise: " });

        only.into_iter().for_each(|_| outputs.assert_shown("fault-0", "for grant requests"));

        assert_eq!(outputs.find("fault-0.later_outage").is_some(), later.is_some(), "{}", outputs.summary);
        if let Some(later) = later {
            assert_bounded(
                "later outage",
                outputs.figure("fault-0.later_outage").bounds(),
                (later, later + 1),
                4_000 / rate + latency.least,
            );
            assert!(fault["later_outage"]["operation"].is_null(), "all kinds had it");
        }
        assert_eq!(json["limits"][1]["holds"], false, "{}", json["limits"][1]);
    });
}

#[test]
fn an_experiment_says_that_only_some_runs_had_a_later_outage() {
    let load = "arrival = 'constant'\nmix = { grant = 100 }\nstages = [{ for = '8s', rate = 50 }]
        [[fault]]\nat = '4s'\ndo = 'kill'\ntarget = 'leader'\nheal = '2s'";
    let run = |outages: &[(i64, i64)]| {
        let outages =
            outages.iter().map(|&(from, to)| Outage { during: from..to, only: None, effect: Effect::Holds });
        let failovers =
            vec![Failover { detected: 10, elected: 20, outages: outages.collect(), ..Failover::default() }];
        (
            Script { latency: Latency { least: 1, tail: 0.0 }, failovers, ..Script::default() },
            scenario(1, 3, load),
        )
    };
    let outputs = Outputs::of_experiment([run(&[(0, 200)]), run(&[(0, 200), (1_000, 1_500)])]);
    // Lower bounds leave out the usual latency.
    assert_near("downtime", outputs.value("kill.downtime.p50"), 199.0, 0.0);
    assert_near("later outage", outputs.value("kill.later_outage.max"), 499.0, 0.0);
    assert_eq!(outputs.figure("kill.later_outage.max").text("note"), "in 1 of 2 runs");
    assert!(outputs.summary.contains("499 ms in 1 of 2 runs"), "{}", outputs.summary);
}
