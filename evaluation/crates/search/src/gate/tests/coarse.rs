//! Metrics that the runs of a custom system cannot measure precisely.

use super::*;
use crate::runs::Profile;

const VIEW: Metric = Metric::Median(loadgen_scenario::OperationId(OperationKind::View as u16), "view");

/// The verdict if `SEAL` is coarse, and in the head these factors of the base in turns. `steady` metrics never change.
fn verdict(factors: [f64; 2], steady: &[Metric], asked: &[(Metric, f64)]) -> Verdict {
    let mut pairs = pairs(12, |run, is_head| {
        let seal = if is_head { factors[run / 2 % 2] } else { 1.0 };
        steady.iter().map(|metric| (metric.clone(), 10.0)).chain([(SEAL, seal)]).collect()
    });
    let profile = Profile { has_unknown_noise: true, coarse: [SEAL].into(), ..Profile::default() };
    pairs.iter_mut().flatten().for_each(|run| run.profile = profile.clone());
    decide_by(&sides(&pairs), &Limits::new(asked.to_vec(), BTreeMap::new()).unwrap(), None).unwrap().verdict
}

#[test]
fn noise_in_a_coarse_metric_passes_unless_it_has_a_limit_or_is_the_only_latency() {
    assert_eq!(verdict([0.7, 1.4], &[VIEW], &[]), Verdict::Pass);
    assert_eq!(verdict([0.7, 1.4], &[VIEW], &[(SEAL, 0.05)]), Verdict::Inconclusive);
    assert_eq!(verdict([0.7, 1.4], &[Metric::Goodput], &[]), Verdict::Inconclusive);
}

#[test]
fn a_coarse_metric_that_is_worse_does_not_pass() {
    assert_eq!(verdict([1.01, 1.4], &[VIEW], &[]), Verdict::Inconclusive);
    assert_eq!(verdict([1.2, 1.4], &[VIEW], &[]), Verdict::Fail);
}
