//! Finds the fewest faults that still break an invariant.

use loadgen_scenario::Scenario;

/// Removes faults one by one as long as the scenario still `breaks` an invariant. The result needs every remaining
/// fault.
pub(super) async fn shrink(
    mut scenario: Scenario,
    breaks: impl AsyncFn(&Scenario) -> anyhow::Result<bool>,
) -> anyhow::Result<Scenario> {
    // Limits may refer to a fault that is removed, and are not needed here.
    scenario.pass.limits.retain(|limit| !limit.metric.is_about_faults());
    let mut place = 0;
    // A fault that was needed may become unnecessary when another one is removed.
    let mut needed = 0;
    while needed < scenario.faults.len() {
        let mut fewer = scenario.clone();
        place %= scenario.faults.len();
        fewer.faults.remove(place);
        if breaks(&fewer).await? {
            (scenario, needed) = (fewer, 0);
        } else {
            (place, needed) = (place + 1, needed + 1);
        }
    }
    Ok(scenario)
}

#[cfg(test)]
mod tests {
    use evaluation_run::synthetic;
    use loadgen_scenario::Target;

    use super::*;

    #[tokio::test]
    async fn what_is_left_is_needed() {
        let faults = (0..8).map(|at| synthetic::fault(at, Target::Leader)).collect();
        let scenario = synthetic::scenario(vec![synthetic::stage(10, 1.0, false)], faults);
        // The fault at 2 s and one of those at 5 and 6 s.
        let breaks = async |scenario: &Scenario| {
            let has = |second| scenario.faults.iter().any(|fault| fault.at.as_secs() == second);
            Ok(has(2) && (has(5) || has(6)))
        };
        let least = shrink(scenario, breaks).await.unwrap();
        let left: Vec<_> = least.faults.iter().map(|fault| fault.at.as_secs()).collect();
        assert_eq!(left, [2, 6]);
    }
}
