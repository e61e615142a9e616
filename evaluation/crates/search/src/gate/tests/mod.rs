mod blind;
mod circumstances;
mod coarse;
mod early;
mod left_out;
mod limits;

use std::collections::{BTreeMap, BTreeSet};

use evaluation_analysis::{assessment::assess, verdict::Verdict};
use evaluation_report::document::Format;
use evaluation_synthetic::{Noise, SyntheticRun};
use loadgen_scenario::{Arrival, OperationKind, client::OperationNames};

use super::*;
use crate::runs::{Metric, Run, Time, facts::in_words};

const SEAL: Metric = Metric::Median(loadgen_scenario::OperationId(OperationKind::Seal as u16), "seal");
const TWO_LOOKS: Looks = Looks { each: 2, scenarios: 1 };

/// Pairs in turns; `values` gets the number of a run, and whether it is the head's.
fn pairs(count: usize, mut values: impl FnMut(usize, bool) -> Vec<(Metric, f64)>) -> Vec<[Run; 2]> {
    let pair = |place: usize| {
        let [base, head] =
            if place.is_multiple_of(2) { [2 * place, 2 * place + 1] } else { [2 * place + 1, 2 * place] };
        [Run::with(base, &values(base, false)), Run::with(head, &values(head, true))]
    };
    (0..count).map(pair).collect()
}

fn sides(pairs: &[[Run; 2]]) -> [Vec<Run>; 2] {
    [0, 1].map(|side| pairs.iter().map(|pair| pair[side].clone()).collect())
}

fn decide_by(sides: &[Vec<Run>; 2], limits: &Limits, disturbed: Option<&str>) -> Result<Decision, String> {
    decide("steady", sides, Rule { limits, looks: TWO_LOOKS, varied: &[] }, disturbed)
        .map_err(|found| in_words(&found))
}

fn decide_while(pairs: &[[Run; 2]], disturbed: Option<&str>) -> Result<Decision, String> {
    decide_by(&sides(pairs), &Limits::default(), disturbed)
}

fn decided(pairs: &[[Run; 2]]) -> Decision {
    decide_while(pairs, None).unwrap()
}

/// Decides as `regress` does: after each pair, until the result is clear.
fn regress(pairs: &[[Run; 2]]) -> Decision {
    let mut looks = (1..=pairs.len()).map(|count| {
        let rule =
            Rule { limits: &Limits::default(), looks: Looks::after(count, pairs.len(), 1), varied: &[] };
        decide("steady", &sides(&pairs[..count]), rule, None).unwrap()
    });
    looks.find(|decision| decision.is_clear || decision.pairs == pairs.len()).unwrap()
}

/// Twenty-four pairs of a machine as they are: runs differ by 3 %, it becomes slower by 15 % meanwhile, and something
/// else keeps it busy in one run of forty. Of eight metrics, that of seals is `slower` in the head.
fn noisy(noise: &mut Noise, slower: f64) -> Vec<[Run; 2]> {
    let metrics = [Metric::Processor, Metric::Memory, Metric::Entries].into_iter().chain(
        OperationKind::ALL
            .into_iter()
            .take(5)
            .map(|kind| Metric::median(kind.into(), OperationNames::default())),
    );
    let metrics: Vec<Metric> = metrics.collect();
    assert!(metrics.len() == 8 && metrics.contains(&SEAL));
    pairs(24, |run, is_head| {
        let drift = 1.0 + 0.15 * run as f64 / 48.0;
        let busy = if noise.uniform() < 1.0 / 40.0 { 1.2 + noise.uniform() } else { 1.0 };
        let mut value = |metric: &Metric| {
            let change = if is_head && *metric == SEAL { slower } else { 1.0 };
            (metric.clone(), noise.lognormal(4.0, 0.03) * drift * busy * change)
        };
        metrics.iter().map(&mut value).collect()
    })
}

#[test]
fn of_200_comparisons_without_a_change_at_most_2_raise_an_alarm() {
    let mut noise = Noise(11);
    let verdicts: Vec<Verdict> = (0..200).map(|_| regress(&noisy(&mut noise, 1.0)).verdict).collect();
    let count = |verdict| verdicts.iter().filter(|one| **one == verdict).count();
    assert!(count(Verdict::Fail) <= 2, "{} alarms", count(Verdict::Fail));
    assert!(count(Verdict::Pass) >= 175, "{} of 200 hold", count(Verdict::Pass));
}

#[test]
fn of_200_changes_by_10_percent_190_are_found() {
    let mut noise = Noise(12);
    let found = |_: &usize| {
        let decision = regress(&noisy(&mut noise, 1.1));
        let regressed = decision.rows.iter().filter(|row| row.finding == Finding::Regressed);
        decision.verdict == Verdict::Fail && regressed.map(|row| &row.metric).eq([&SEAL])
    };
    let found = (0..200).filter(found).count();
    assert!(found >= 190, "{found} of 200 were found");
}

/// Twelve pairs with ten kills in each run.
fn kills(noise: &mut Noise, slower: f64) -> Vec<[Run; 2]> {
    let mut pairs = pairs(12, |_, _| vec![(Metric::Goodput, 100.0)]);
    for pair in &mut pairs {
        for (run, change) in pair.iter_mut().zip([1.0, slower]) {
            let median = noise.lognormal(12.0, 0.03) * change;
            run.set_kills((0..10).map(|_| noise.lognormal(median, 0.3)));
        }
    }
    pairs
}

#[test]
fn an_outage_that_lasts_half_as_long_again_is_found_and_chance_is_not() {
    let mut noise = Noise(13);
    let alarms = (0..6).filter(|_| decided(&kills(&mut noise, 1.0)).verdict == Verdict::Fail).count();
    assert_eq!(alarms, 0);
    let decision = decided(&kills(&mut noise, 1.5));
    let row = decision.rows.iter().find(|row| row.metric == Metric::outages("kill")[0]).unwrap();
    assert_eq!((decision.verdict, row.finding), (Verdict::Fail, Finding::Regressed), "{row:?}");
    assert!(decision.reasons.contains(&row.sentence()), "{:?}", decision.reasons);
    assert!(row.sentence().starts_with("kill.downtime.p50 is worse by +"), "{row:?}");
    let without_tail = decided(&kills(&mut noise, 1.0)[..8]);
    assert_eq!(without_tail.pairs_for_tails(), 10);
    assert!(without_tail.notes.contains(&"too few faults to compare kill.downtime.p99".to_owned()));
    let few = decided(&kills(&mut noise, 1.0)[..4]);
    assert!(few.reasons.iter().any(|why| why.contains("outages are not compared")), "{:?}", few.reasons);
}

#[test]
fn faults_without_downtime_hold() {
    let mut pairs = pairs(12, |_, _| vec![(Metric::Goodput, 100.0)]);
    for [base, head] in &mut pairs {
        base.set_kills([0.0; 10]);
        head.set_kills([0.01; 10]);
    }
    assert_eq!(decided(&pairs).verdict, Verdict::Pass);
}

#[test]
fn a_metric_without_a_limit_is_not_compared() {
    let pairs =
        pairs(12, |_, is_head| vec![(SEAL, 4.0), (Metric::MedianOfAll, if is_head { 8.0 } else { 4.0 })]);
    let decision = decided(&pairs);
    assert_eq!((decision.verdict, decision.rows.len()), (Verdict::Pass, 1));
}

#[test]
fn what_was_not_compared_never_holds() {
    assert_eq!(decided(&[]).verdict, Verdict::Inconclusive);
    let same = |count| pairs(count, |_, _| vec![(SEAL, 4.0)]);
    assert_eq!(decided(&same(12)).verdict, Verdict::Pass);
    assert_eq!(decided(&same(3)).verdict, Verdict::Inconclusive);
    let nothing = pairs(12, |_, _| Vec::new());
    assert_eq!(decided(&nothing).reasons, ["the runs have no metric in common"]);
    let no_seals = pairs(12, |_, is_head| {
        let seal = (!is_head).then_some((SEAL, 4.0));
        seal.into_iter().chain([(Metric::Goodput, 100.0)]).collect()
    });
    assert_eq!(decided(&no_seals).reasons, ["seal.p50 is missing in runs of the head"]);
    let mut cut_short = same(12);
    cut_short.iter_mut().for_each(|pair| pair[1].interrupted = Some("stopped by the user".to_owned()));
    let decision = decided(&cut_short);
    assert_eq!((decision.verdict, decision.pairs), (Verdict::Inconclusive, 0));
    let mut half = same(12);
    half.iter_mut().step_by(2).for_each(|pair| pair[1].interrupted = Some("out of memory".to_owned()));
    assert_eq!(decided(&half).reasons, ["6 runs of the head are not complete, and 0 of the base"]);
    let mut few_kills = same(12);
    few_kills.iter_mut().flatten().for_each(|run| run.set_kills([9.0]));
    assert_eq!(decided(&few_kills).verdict, Verdict::Inconclusive);
}

#[test]
fn lost_work_always_fails_and_so_do_elections() {
    let same = pairs(12, |_, _| vec![(SEAL, 4.0)]);
    let mut lost = same.clone();
    lost[7][1].violations = vec!["no_lost_ack: 1".to_owned()];
    let decision = decided(&lost);
    assert_eq!(decision.verdict, Verdict::Fail);
    assert_eq!(decision.reasons, ["run-14: a check found violations: no_lost_ack: 1"]);
    let mut unstable = same;
    unstable.iter_mut().for_each(|pair| pair[1].elections = 1);
    assert_eq!(decided(&unstable).reasons, ["12 elections instead of 0"]);
    unstable.iter_mut().skip(1).for_each(|pair| pair[1].elections = 0);
    assert_eq!(decided(&unstable).verdict, Verdict::Pass, "one may be chance");
}

#[test]
fn a_count_that_is_the_same_in_all_runs_may_not_rise_at_all() {
    let entries = |more: f64, of_one_run: f64| {
        pairs(12, |run, is_head| {
            let own = if run == 3 { of_one_run } else { 0.0 };
            vec![(Metric::Entries, if is_head { 1.5 + more } else { 1.5 + own })]
        })
    };
    assert_eq!(decided(&entries(0.0, 0.0)).verdict, Verdict::Pass);
    let decision = decided(&entries(0.01, 0.0));
    assert_eq!((decision.verdict, decision.rows[0].limit), (Verdict::Fail, 0.0), "{:?}", decision.reasons);
    assert_eq!(
        decided(&entries(0.0003, 0.0)).reasons,
        ["entries is worse by +0.02 % (+0.02 to +0.02 %); the limit is 0 %"]
    );
    let mut row = decided(&entries(0.0, 0.0)).rows.remove(0);
    assert_eq!(row.change(), "+0.0 % (+0.0 to +0.0 %)");
    (row.worse.low, row.worse.value, row.worse.high) = (0.0002, 0.0005, 0.0008);
    assert_eq!(row.change(), "+0.05 % (+0.02 to +0.08 %)");
    let decision = decided(&entries(0.01, 0.001));
    assert_eq!((decision.verdict, decision.rows[0].limit), (Verdict::Pass, 0.05), "{:?}", decision.reasons);
}

#[test]
fn a_version_that_was_only_measured_later_is_not_judged_by_the_clock() {
    let mut pairs = pairs(12, |_, is_head| {
        let slower = if is_head { 2.0 } else { 1.0 };
        vec![(SEAL, 4.0 * slower), (Metric::Syncs, 1.0 * slower)]
    });
    assert_eq!(decided(&pairs).rows.iter().filter(|row| row.finding == Finding::Regressed).count(), 2);
    pairs.iter_mut().for_each(|pair| pair[1].started.insert(0, '9'));
    let decision = decided(&pairs);
    let regressed: Vec<&Metric> =
        decision.rows.iter().filter(|row| row.finding == Finding::Regressed).map(|row| &row.metric).collect();
    assert_eq!(regressed, [&Metric::Syncs]);
    assert!(decision.reasons[1].contains("were not interleaved"), "{:?}", decision.reasons);
}

#[test]
fn the_worst_pair_is_that_in_which_the_worst_metric_is() {
    let pairs = pairs(12, |run, is_head| {
        let slower = if is_head { 1.5 + if run / 2 == 5 { 0.5 } else { 0.0 } } else { 1.0 };
        vec![(Metric::Memory, 100.0), (SEAL, 4.0 * slower)]
    });
    assert_eq!(decided(&pairs).worst, Some(5));
}

#[test]
fn unlike_runs_are_refused_with_what_differs() {
    let mut pairs = pairs(12, |_, _| vec![(SEAL, 4.0)]);
    pairs[3][1].facts.insert("seed".to_owned(), "2".to_owned());
    assert_eq!(decide_while(&pairs, None).unwrap_err(), "seed is 1 and 2");
    // Each pair may have a seed of its own, and nothing else.
    pairs[3][0].facts.insert("seed".to_owned(), "2".to_owned());
    assert!(decide_while(&pairs, None).is_ok());
    pairs[3].iter_mut().for_each(|run| drop(run.facts.insert("load.clients".to_owned(), "64".to_owned())));
    assert_eq!(decide_while(&pairs, None).unwrap_err(), "load.clients is absent and 64");
}

#[test]
fn a_run_comes_to_numbers() {
    let run = SyntheticRun::many_kills(20).run();
    let numbers = Run::of("somewhere".as_ref(), &run, &assess(&run));
    assert_eq!((numbers.times(Time::Downtime, "kill").unwrap().count(), numbers.elections), (20, 20));
    assert!((numbers.values[&Metric::Goodput] - 500.0).abs() < 20.0, "{:?}", numbers.values);
    assert_eq!(numbers.values[&Metric::Answered], 100.0);
    assert!(numbers.limits.contains_key("success_rate >= 0.99"), "{:?}", numbers.limits);
    assert!(numbers.values.contains_key(&Metric::Median(OperationKind::View.into(), "view")));
    assert!(!numbers.values.contains_key(&Metric::Syncs), "nodes that were killed have counted anew");
    assert_eq!(numbers.facts["the driver"], "process");
}

#[test]
fn latencies_of_a_closed_loop_are_told_as_such() {
    let mut pairs = pairs(12, |_, _| vec![(SEAL, 4.0)]);
    let caveat = Arrival::Closed.caveat();
    pairs.iter_mut().flatten().for_each(|run| run.caveat = caveat);
    assert_eq!(decided(&pairs).notes, [caveat.unwrap()]);
}

#[test]
fn a_decision_is_told_in_every_format() {
    let decisions = [decided(&pairs(12, |_, is_head| vec![(SEAL, if is_head { 5.0 } else { 4.0 })]))];
    let text = show::render(&decisions, Format::Terminal);
    assert!(
        text.starts_with("steady: regressed, after 12 pairs: seal.p50 is worse by +25.0 % (+25.0 to +25.0 %); the limit is 5 %\n"),
        "{text}"
    );
    let markdown = show::render(&decisions, Format::Markdown);
    assert!(
        markdown.contains("| seal.p50 | 4.0 ms | 5.0 ms | +25.0 % (+25.0 to +25.0 %) | 5 % | regressed |"),
        "{markdown}"
    );
    let json: serde_json::Value = serde_json::from_str(&show::json(&decisions)).unwrap();
    let seal = &json["scenarios"][0]["metrics"][0];
    assert_eq!((&seal["name"], &seal["finding"]), (&"seal.p50".into(), &"regressed".into()));
}
