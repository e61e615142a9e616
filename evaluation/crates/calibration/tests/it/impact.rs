//! The impact of a fault that is no plain outage, and the peak of a system that answers in batches.

use evaluation_calibration::{Effect, Failover, Latency, Outage, Script};
use loadgen_record::quantity::counted;
use rand::RngExt as _;

use crate::{assert_near, failover::assert_bounded, for_seeds, outputs::Outputs, scenario};

const KILL: i64 = 6_000;

/// Kills a follower, with this effect on the first `length` milliseconds. Checks the lost requests against the ledger.
fn kill(seed: u64, rate: i64, script: Script, (length, effect): (i64, Effect)) -> Outputs {
    let outages = vec![Outage { during: 0..length, only: None, effect }];
    let script = Script { failovers: vec![Failover { outages, ..Failover::default() }], ..script };
    let load = format!(
        "arrival = 'constant'\ntimeout = '10s'\nmix = {{ grant = 100 }}\nstages = [{{ for = '16s', rate = {rate} }}]
        [[fault]]\nat = '{KILL}ms'\ndo = 'kill'\ntarget = 'follower'\nheal = '5s'"
    );
    let outputs = Outputs::of_run(&script, scenario(seed, 3, &load));
    let lost = outputs.ledgers[0].requests.iter().filter(|one| one.succeeded.is_none()).count();
    assert_near("lost requests", outputs.value("fault-0.lost_work"), lost as f64, 0.0);
    for table in ["failover.csv", "failover-by-operation.csv"] {
        assert_near(table, outputs.table(table)[0].number("lost_work"), lost as f64, 0.0);
    }
    let lost = if lost == 0 { "no request".to_owned() } else { counted(lost as u64, "request") };
    outputs.assert_shown("fault-0", &format!("{lost} lost, recovered after "));
    outputs
}

#[test]
fn a_partial_outage_lasts_until_its_last_loss() {
    for_seeds(3, |seed, rng| {
        // Nearly all requests, one replica of three, and one of twenty.
        let share = [0.95, 1.0 / 3.0, 0.05][seed as usize % 3];
        let (length, least) = (rng.random_range(3_000..4_500), rng.random_range(1..5));
        let script = Script { latency: Latency { least, tail: 0.0 }, ..Script::default() };
        let outputs = kill(seed, 200, script, (length, Effect::Refuses(share)));
        // The last loss may come long before the end, if few requests are lost.
        let width = (100.0 / share) as i64;
        assert_bounded(
            "recovery",
            outputs.figure("fault-0.recover").bounds(),
            (length - least, length),
            width,
        );
    });
}

#[test]
fn service_has_recovered_when_its_backlog_has_drained() {
    for_seeds(2, |seed, rng| {
        let (length, least) = (rng.random_range(300..900), rng.random_range(5..20));
        let capacity = rng.random_range(125.0..200.0);
        let latency = Latency { least, tail: 0.0 };
        let script = Script { capacity: Some(capacity), latency, ..Script::default() };
        let outputs = kill(seed, 100, script, (length, Effect::Stalls));
        // The queue shrinks by the spare capacity. Its last requests take less than twice as long as usual.
        let drained = length as f64 * capacity / (capacity - 100.0);
        let unnoticed = (least + 10) as f64 * capacity / (capacity - 100.0);
        let truth = ((drained - unnoticed) as i64, drained as i64);
        assert_bounded("recovery", outputs.figure("fault-0.recover").bounds(), truth, 50);
        assert_bounded("downtime", outputs.figure("fault-0.downtime").bounds(), (length - least, length), 50);
    });
}

#[test]
fn the_usual_latency_is_no_downtime_and_requests_in_flight_count() {
    for_seeds(2, |seed, rng| {
        let (length, least) = (rng.random_range(100..300), rng.random_range(400..900));
        let script = Script { latency: Latency { least, tail: 0.0 }, ..Script::default() };
        let outputs = kill(seed, 100, script, (length, Effect::Aborts));
        assert_near("lost requests", outputs.value("fault-0.lost_work"), (least + length) as f64 / 10.0, 2.0);
        for figure in ["fault-0.downtime", "fault-0.recover"] {
            assert_bounded(figure, outputs.figure(figure).bounds(), (length, length), 30);
        }
    });
}

#[test]
fn batches_raise_no_peak() {
    for_seeds(3, |seed, rng| {
        let script = Script { batch: Some(rng.random_range(300..900)), ..Script::default() };
        let load = "arrival = 'constant'\ntimeout = '10s'\nmix = { grant = 100 }
            stages = [{ for = '3s', rate = 50 }, { for = '3s', rate = 100 }]";
        let peak = Outputs::of_run(&script, scenario(seed, 3, load)).value("peak_throughput");
        // A batch may have one request more than its share.
        assert!((70.0..=101.0).contains(&peak), "{peak} with {script:?}");
    });
}
