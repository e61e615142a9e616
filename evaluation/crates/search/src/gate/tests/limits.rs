//! Limits of the gate, and those of the scenario.

use super::*;

#[test]
fn a_version_that_answers_less_regresses_however_fast_it_is() {
    // 4 % of all operations fail: too few for the limit of throughput.
    let pairs = pairs(12, |_, is_head| {
        let answered = if is_head { 96.0 } else { 100.0 };
        vec![(Metric::Goodput, answered), (Metric::Answered, answered)]
    });
    let decision = decided(&pairs);
    assert_eq!(decision.verdict, Verdict::Fail);
    assert_eq!(decision.reasons, ["success_rate is worse by +4.0 % (+4.0 to +4.0 %); the limit is 0.5 %"]);
}

#[test]
fn a_loss_is_a_share_of_the_base_and_the_metric_furthest_beyond_its_limit_leads() {
    let with = |throughput: f64, seal: f64| {
        let head = [(Metric::Goodput, throughput), (SEAL, seal)];
        decided(&pairs(12, |_, is_head| {
            head.iter()
                .map(|(metric, value)| (metric.clone(), if is_head { *value } else { 100.0 }))
                .collect()
        }))
    };
    let loss = "throughput is worse by +30.0 % (+30.0 to +30.0 %); the limit is 5 %";
    assert_eq!(with(70.0, 110.0).reasons[0], loss);
    assert_eq!(with(70.0, 300.0).reasons[1], loss);
    let json: serde_json::Value = serde_json::from_str(&show::json(&[with(70.0, 100.0)])).unwrap();
    assert!((json["scenarios"][0]["metrics"][0]["worse"].as_f64().unwrap() - 0.3).abs() < 1e-9);
    // The limit is a share of the base too.
    assert_eq!(
        [95.1, 94.9].map(|throughput| with(throughput, 100.0).verdict),
        [Verdict::Pass, Verdict::Fail]
    );
}

#[test]
fn only_noise_lets_an_inconclusive_comparison_through() {
    let noisy =
        decided(&pairs(12, |run, is_head| vec![(SEAL, if is_head { [0.7, 1.4][run / 2 % 2] } else { 1.0 })]));
    assert_eq!((noisy.verdict, noisy.can_pass), (Verdict::Inconclusive, true));
    let mut few_kills = pairs(12, |_, _| vec![(SEAL, 4.0)]);
    few_kills.iter_mut().flatten().for_each(|run| run.set_kills([9.0]));
    for pairs in [&few_kills[..], &pairs(3, |_, _| vec![(SEAL, 4.0)])] {
        let decision = decided(pairs);
        assert_eq!((decision.verdict, decision.can_pass), (Verdict::Inconclusive, false));
        assert!(
            show::render(&[decision], Format::Terminal).starts_with("steady: inconclusive and cannot pass")
        );
    }
}

#[test]
fn a_limit_that_only_the_head_breaks_fails_and_one_that_both_break_does_not() {
    let break_in = |base: usize, head: usize| {
        let mut pairs = pairs(12, |_, _| vec![(SEAL, 4.0)]);
        for (side, count) in [base, head].into_iter().enumerate() {
            let runs = pairs.iter_mut().take(count).map(|pair| &mut pair[side]);
            runs.flat_map(|run| run.limits.values_mut()).for_each(|broken| *broken = true);
        }
        decided(&pairs)
    };
    let all = break_in(0, 12);
    assert_eq!(all.verdict, Verdict::Fail);
    let message =
        "limit \"success_rate >= 0.99\" was not met in 12 of 12 runs of the head, and in 0 of the base";
    assert_eq!(all.reasons, [message]);
    assert_eq!(break_in(0, 1).verdict, Verdict::Inconclusive, "one may be chance, and holds nothing");
    assert_eq!(break_in(1, 6).verdict, Verdict::Inconclusive);
    assert_eq!(break_in(3, 4).verdict, Verdict::Pass);
    assert_eq!(break_in(12, 12).verdict, Verdict::Pass);
}

#[test]
fn a_limit_that_starvation_excuses_in_a_run_is_compared_as_broken() {
    use evaluation_synthetic::machine::{always, limit, plan};
    use loadgen_record::MachineMetric::{CpuPressurePercent, OtherCpuPercent};

    let mut run = plan(&[]).run();
    limit(&mut run, &["success_rate >= 0.99"]);
    always(&mut run, CpuPressurePercent, 100.0);
    always(&mut run, OtherCpuPercent, 40.0);
    let latency_ns = run.scenario.load.timeout.as_nanos() as i64 / 2;
    for (index, operation) in run.history.operations.iter_mut().enumerate() {
        *operation = operation.at(operation.sent_ns(), Some(operation.due_ns + latency_ns));
        if index % 20 == 0 {
            operation.outcome = loadgen_scenario::OutcomeKind::Failed;
        }
    }
    let assessment = assess(&run);
    let limit = &assessment.limits[0];
    assert!(limit.undecided, "{}", limit.shown);
    assert!(Run::of("somewhere".as_ref(), &run, &assessment).limits["success_rate >= 0.99"]);

    // Other excuses count as they do for nodes that are idle, and so not starved.
    let operation = &mut run.history.operations[1_001];
    let [sent_ns, done_ns] = [2, 3].map(|later_s| Some(operation.due_ns + later_s * 1_000_000_000));
    *operation = operation.at(sent_ns, done_ns);
    let starved = Run::of("somewhere".as_ref(), &run, &assess(&run));
    run.nodes.iter_mut().for_each(|sample| sample.cpu_percent = 2.0);
    let idle = Run::of("somewhere".as_ref(), &run, &assess(&run));
    assert_eq!((starved.limits, starved.blind), (idle.limits, idle.blind));
}

#[test]
fn limits_are_read_and_those_that_cannot_be_seen_refused() {
    let parse = |text| Limits::parse(text, OperationNames::default());
    assert_eq!(parse("seal.p50=10%"), Ok((SEAL, 0.1)));
    assert_eq!(parse("answered=1%"), Ok((Metric::Answered, 0.01)));
    for (text, message) in [
        ("seal.p50", "invalid limit \"seal.p50\"; expected METRIC=PERCENT, for instance view.p50=10%"),
        (
            "seal.p50=fast",
            "invalid limit \"seal.p50=fast\"; expected METRIC=PERCENT, for instance view.p50=10%",
        ),
        ("seal.p50=2%", "seal.p50: the limit is 2 %, and must be from 5 to 10000 %"),
        ("success_rate=0.1%", "success_rate: the limit is 0.1 %, and must be from 0.5 to 10000 %"),
    ] {
        assert_eq!(parse(text).unwrap_err().to_string(), message);
    }
    let unknown = parse("speed=10%").unwrap_err().to_string();
    assert!(
        unknown.starts_with("unknown metric \"speed\"; expected one of throughput, success_rate, p99"),
        "{unknown}"
    );
    let smallest = BTreeMap::from([(SEAL, 0.14)]);
    let refused = Limits::new([(SEAL, 0.1)], smallest.clone()).unwrap_err().to_string();
    assert_eq!(
        refused,
        "seal.p50: the limit is 10 %, but the smallest detectable change on this machine is 14 %"
    );
    let limits = Limits::new([], smallest).unwrap();
    assert_eq!((limits.of(&SEAL), limits.of(&Metric::Memory)), (0.14, 0.05));
}
