//! A run that is evaluated from temporary files and histograms shows what it shows in memory.

use std::path::Path;

use evaluation_analysis::assessment::{Assessment, assess};
use evaluation_synthetic::load_test::LoadTest;
use loadgen_record::{file as recorded, read::RunDirectory, table::Storage};

use crate::{file, write};

/// The run in memory, and as a long one.
fn both(folder: &Path) -> [(RunDirectory, Assessment); 2] {
    [RunDirectory::open(folder), RunDirectory::open_as_long(folder)].map(|run| {
        let run = run.unwrap();
        let assessment = assess(&run);
        (run, assessment)
    })
}

fn written(test: &LoadTest) -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    test.write(folder.path());
    folder
}

#[test]
fn percentiles_are_those_of_the_known_delays_and_the_stall() {
    let folder =
        written(&LoadTest { rate: 2000, seconds: 20, stalls: vec![(10.0, 11.0)], ..LoadTest::default() });
    // 95 % take 1 to 11 ms. The others wait for the rest of the stall as well, and are spread over 6 to 1006 ms.
    let computed_ms =
        |q: f64| if q < 0.95 { 1.0 + 10.0 * q / 0.95 } else { 6.0 + 1000.0 * (q - 0.95) / 0.05 };
    for (run, assessment) in both(folder.path()) {
        let summary: serde_json::Value =
            serde_json::from_str(&crate::summary_json(&run, &assessment)).unwrap();
        for (name, q) in [("p50", 0.5), ("p90", 0.9), ("p99", 0.99), ("p999", 0.999)] {
            let reported_ms = summary["latency_ms"][name].as_f64().unwrap();
            assert!((reported_ms / computed_ms(q) - 1.0).abs() < 0.01, "{name}: {reported_ms}");
        }
    }
}

#[test]
fn faults_outages_and_counts_are_the_same() {
    let folder = written(&LoadTest {
        rate: 1000,
        seconds: 45,
        stalls: vec![(14.0, 14.4)],
        refusals: vec![(8.0, 9.5), (34.0, 41.0)],
        faults: vec![(8.0, 9.5), (14.0, 15.0)],
        limits: vec!["fault[*].downtime < 1s", "failed == 0", "max < 2s", "p50 < 7ms @ steady"],
    });
    let [(run, exact), (long_run, long)] = both(folder.path());
    assert!(long_run.history.operations.is_empty() && long_run.rows().is_on_disk());
    assert!(long_run.rows().iter().eq(run.rows()));
    assert!((1490.0..1520.0).contains(&long.failovers[0].unavailable.at_least_ms()));
    assert_eq!(long.failovers, exact.failovers);
    assert_eq!(long.judgement, exact.judgement);
    assert!(long.judgement.reasons.iter().any(|reason| reason.starts_with("outage without a fault")));
    assert_eq!((&long.series, &long.waits, &long.errors), (&exact.series, &exact.waits, &exact.errors));
    assert_eq!((long.total.ok, long.total.failed), (36_500, 8_500));
    assert_eq!(long.limits[..3], exact.limits[..3]);
    assert!(long.limits[3].holds);

    write(folder.path(), &long_run, &long).unwrap();
    let page = std::fs::read_to_string(folder.path().join(file::HTML)).unwrap();
    assert!(page.contains("quantiles are from histograms") && !page.contains("quantiles are exact"));
}

#[test]
fn a_limit_within_the_error_of_a_histogram_is_undecided() {
    let folder =
        written(&LoadTest { rate: 2000, seconds: 5, limits: vec!["p90 < 1s"], ..LoadTest::default() });
    let [(mut run, exact), (mut long_run, _)] = both(folder.path());
    let p90_ms = exact.total.latencies.quantile_ms(0.9).unwrap();
    for (factor, expected) in [(1.002, (true, false)), (1.000_001, (false, true)), (0.99, (false, false))] {
        run.scenario.pass.limits[0].value = p90_ms * factor;
        long_run.scenario = run.scenario.clone();
        let limit = assess(&long_run).limits.remove(0);
        assert_eq!((limit.holds, limit.undecided), expected, "{limit:?}");
        assert_eq!(limit.shown.contains("between"), limit.undecided, "{limit:?}");
        assert_eq!(assess(&run).limits[0].holds, factor > 1.0);
    }
}

#[test]
fn a_run_that_was_killed_is_read_as_far_as_it_got() {
    let folder = written(&LoadTest {
        rate: 2000,
        seconds: 5,
        limits: vec!["success_rate == 1"],
        ..LoadTest::default()
    });
    let path = |name| folder.path().join(name);
    std::fs::rename(path(recorded::MANIFEST), path(recorded::UNFINISHED)).unwrap();
    let history = std::fs::File::options().write(true).open(path(recorded::HISTORY)).unwrap();
    history.set_len(history.metadata().unwrap().len() * 9 / 10).unwrap();
    let [(_, exact), (_, long)] = both(folder.path());
    assert!(long.limits[0].shown.contains("still in flight"), "{:?}", long.limits[0]);
    assert_eq!((long.limits, long.judgement, long.errors), (exact.limits, exact.judgement, exact.errors));
}

#[test]
fn only_a_long_run_without_history_checks_goes_to_disk() {
    let folder = written(&LoadTest { rate: 10, seconds: 1, ..LoadTest::default() });
    let RunDirectory { mut scenario, mut manifest, .. } = RunDirectory::open_lean(folder.path()).unwrap();
    assert_eq!(Storage::for_run(folder.path(), &scenario, &manifest), Storage::Memory);
    manifest.history.as_mut().unwrap().whole.records = 2 * 3600 * 60_000;
    assert_eq!(
        Storage::for_run(folder.path(), &scenario, &manifest),
        Storage::Disk(folder.path().to_owned())
    );
    let hour = scenario.to_toml().replace("\"1s\", rate = 10", "\"1h\", rate = 60000");
    let hour = loadgen_scenario::Scenario::parse(&hour, "hour").unwrap();
    assert_eq!(hour.load.stages[0].operations(), 216e6);
    scenario.cluster.system = loadgen_scenario::VeilSettings::default().into();
    assert_eq!(Storage::for_run(folder.path(), &scenario, &manifest), Storage::Memory);
}
