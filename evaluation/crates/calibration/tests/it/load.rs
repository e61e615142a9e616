//! Offered load, throughput, success rate, latency and evenness of one run, which may be cold, faulty and overloaded.

use evaluation_analysis::assessment::assess;
use evaluation_calibration::{Latency, Script};
use evaluation_search::runs::{Metric, Run};
use loadgen_record::{
    quantity::{rate, time},
    read::RunDirectory,
};
use loadgen_scenario::OperationKind;
use rand::RngExt as _;

use crate::{assert_near, for_seeds, outputs::Outputs, scenario};

const WARMUP: i64 = 2_000;

#[test]
fn the_figures_of_a_load_are_those_of_the_system() {
    for_seeds(4, |seed, rng| {
        // A whole number of milliseconds apart, so that a request is received at the very time at which it is due.
        let offered = [40.0, 50.0, 100.0, 125.0][rng.random_range(..4_usize)];
        let (seconds, nodes) = (rng.random_range(4..8), [3, 5][rng.random_range(..2_usize)]);
        let (is_overloaded, sheds) = (seed % 2 == 1, seed % 4 == 3);
        let script = Script {
            capacity: is_overloaded.then(|| offered * rng.random_range(0.3..0.8)),
            latency: Latency { least: rng.random_range(1..40), tail: rng.random_range(1.0..50.0) },
            cold: (WARMUP, rng.random_range(100..300)),
            errors: if seed % 4 == 0 { 0.0 } else { rng.random_range(0.0..0.3) },
            weights: (0..nodes).map(|node| rng.random_range(u32::from(node == 0)..5)).collect(),
            ..Script::default()
        };
        // A client moves a seal that waits for long to another node, which is not in the script.
        let mix = if is_overloaded { "grant = 70, register = 30" } else { "seal = 70, grant = 30" };
        let load = format!(
            "arrival = 'constant'\ntimeout = '30s'\nmax_in_flight = {}\nmix = {{ {mix} }}
            stages = [{{ for = '{WARMUP}ms', rate = 10, warmup = true }}, {{ for = '{seconds}s', rate = {offered} }}]",
            if sheds { 20 } else { 4096 }
        );
        let outputs = Outputs::of_run(&script, scenario(seed, nodes, &load));
        let (ledger, measured) = (&outputs.ledgers[0], WARMUP..WARMUP + 1_000 * seconds);
        let (seconds, due) = (seconds as f64, offered * seconds as f64);

        let successes = ledger.requests.iter().filter_map(|one| Some((one, one.succeeded?)));
        let arrived = successes.clone().filter(|(_, (at, _))| measured.contains(at)).count() as f64;
        let successes = successes.filter(|(one, _)| one.received >= WARMUP);
        let mut latencies =
            Vec::from_iter(successes.clone().map(|(one, (at, _))| (at - one.received) as f64));
        latencies.sort_by(f64::total_cmp);
        let quantile = |q: f64| latencies[(q * latencies.len() as f64).ceil() as usize - 1];
        let reached = ledger.requests.iter().filter(|one| one.received >= WARMUP).count() as f64;

        let (json, run) = (outputs.json(), RunDirectory::open(&outputs.folder).unwrap());
        let regress = Run::of(&outputs.folder, &run, &assess(&run));
        let check = |figure: &str, truth: f64, pointer: &str, metric: Option<Metric>| {
            assert_near(figure, outputs.value(figure), truth, 0.0);
            assert_near(pointer, json["measured"].pointer(pointer).unwrap().as_f64().unwrap(), truth, 0.0);
            metric
                .into_iter()
                .for_each(|metric| assert_near("regress", regress.value(&metric).unwrap(), truth, 0.0));
        };
        check("offered", offered, "/offered_per_s", None);
        check("throughput", arrived / seconds, "/throughput_per_s", Some(Metric::Goodput));
        check(
            "success_rate",
            100.0 * latencies.len() as f64 / due,
            "/success_rate_percent",
            Some(Metric::Answered),
        );
        check("shed", due - reached, "/requests/shed", None);
        check("p50", quantile(0.5), "/latency_ms/p50", Some(Metric::MedianOfAll));
        check("p99", quantile(0.99), "/latency_ms/p99", Some(Metric::Tail));
        check("max", quantile(1.0), "/latency_ms/max", None);
        assert_eq!(due > reached, sheds);
        assert!(script.capacity.is_none_or(|capacity| outputs.value("throughput") <= capacity + 5.0));

        outputs.assert_shown(
            "timeline",
            &format!("throughput {} of {} offered", rate(arrived / seconds), rate(offered)),
        );
        let [p50, p99, max] = [0.5, 0.99, 1.0].map(|q| time(quantile(q)));
        let scope = if (latencies.len() as f64) < due { " (successful requests only)" } else { "" };
        outputs.assert_shown("percentiles", &format!("p50 {p50}, p99 {p99}, max {max}{scope}"));
        assert_eq!(outputs.summary.contains("successful requests only"), !scope.is_empty());

        if !is_overloaded {
            let seals = |node| {
                successes
                    .clone()
                    .filter(|(one, (_, by))| one.kind == OperationKind::Seal && *by == node)
                    .count()
            };
            let seals = Vec::from_iter((1..=nodes.into()).map(|node| seals(node) as f64));
            let (all, squares) =
                (seals.iter().sum::<f64>(), seals.iter().map(|count| count * count).sum::<f64>());
            let evenness = all * all / (f64::from(nodes) * squares);
            check("evenness", evenness, "/evenness", None);
            outputs.assert_shown("shares", &format!("evenness {evenness:.3}"));
            for (count, node) in seals.iter().zip(1..) {
                assert_near("share", outputs.value(&format!("n{node}.share")), 100.0 * count / all, 0.0);
            }
        }
    });
}
