//! Throughput, peak and knee of an experiment with rising load.

use evaluation_calibration::{Effect, Latency, Outage, Script};
use loadgen_record::quantity::rate;
use rand::RngExt as _;

use crate::{assert_near, for_seeds, outputs::Outputs, scenario};

const STAGE: i64 = 3_000;

#[test]
fn the_peak_is_the_capacity_and_the_knee_is_the_last_rate_below_it() {
    for_seeds(3, |seed, rng| {
        let lowest = f64::from(rng.random_range(8..16));
        let rates = [1.0, 2.0, 4.0, 8.0].map(|factor| lowest * factor);
        // Every third system keeps up throughout.
        let kept = [3, 1, 2][seed as usize % 3];
        let capacity = rates[kept] * rng.random_range(1.1..1.6);
        let latency = Latency { least: rng.random_range(1..30), tail: rng.random_range(0.0..5.0) };
        let script = Script { capacity: Some(capacity), latency, ..Script::default() };
        // The first run has one bad second, and the second one is on a worse machine.
        let bad = STAGE * rng.random_range(0..=kept as i64) + rng.random_range(0..STAGE - 1_000);
        let outages = vec![Outage { during: bad..bad + 1_000, only: None, effect: Effect::Refuses(1.0) }];
        let scripts = [
            Script { outages, ..script.clone() },
            Script { capacity: Some(capacity / 2.0), ..script.clone() },
            script,
        ];
        let stages = rates.map(|rate| format!("{{ for = '{STAGE}ms', rate = {rate} }}")).join(", ");
        let load =
            format!("arrival = 'constant'\ntimeout = '60s'\nmix = {{ grant = 100 }}\nstages = [{stages}]");
        let outputs = Outputs::of_experiment(scripts.map(|script| (script, scenario(seed, 3, &load))));

        let mut peak: f64 = 0.0;
        let rows = outputs.table("load.csv");
        assert_eq!(rows.len(), rates.len());
        for ((row, offered), stage) in rows.iter().zip(rates).zip(0..) {
            let requests = outputs.ledgers.iter().flat_map(|ledger| &ledger.requests);
            let arrived = requests
                .filter_map(|one| one.succeeded)
                .filter(|(at, _)| at.div_euclid(STAGE) == stage)
                .count();
            let throughput = arrived as f64 / 3.0 / (STAGE as f64 / 1e3);
            assert_near("offered", row.number("offered"), offered, 0.4);
            assert_near("throughput", row.number("throughput"), throughput, 0.0);
            assert!(throughput <= capacity);
            peak = peak.max(throughput);
        }
        assert_near("peak", outputs.value("peak_throughput"), peak, 0.0);
        outputs.assert_shown("experiment-load", &rate(outputs.value("peak_throughput")));

        let knee = outputs.figure("knee");
        assert_eq!((knee.number("value"), knee.number("runs")), (rates[kept], 3.0), "{knee:?}");
        assert_eq!(knee.text("note").contains("at least"), kept == 3, "{knee:?}");
        let at_least = if kept == 3 { "at least " } else { "" };
        outputs.assert_shown("experiment-load", &format!("{at_least}{}", rate(rates[kept])));

        // One bad second does not decide the knee of its own run either.
        let first = &outputs.table("runs.csv");
        let own = first.iter().find(|row| row.text("figure") == "knee").unwrap();
        assert_eq!(own.number("value"), rates[kept], "{own:?}");
    });
}
