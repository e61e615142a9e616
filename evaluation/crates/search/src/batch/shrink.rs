//! Finds the fewest faults that still fail.

use loadgen_scenario::{Fault, Target};

/// Removes faults for as long as `find_failing` returns one of the smaller schedules that it is offered.
pub async fn shrink<E>(
    mut faults: Vec<Fault>,
    mut find_failing: impl AsyncFnMut(Vec<Vec<Fault>>) -> Result<Option<Vec<Fault>>, E>,
) -> Result<Vec<Fault>, E> {
    let mut offered = candidates(&faults);
    offered.insert(0, Vec::new());
    while !faults.is_empty() && !offered.is_empty() {
        let Some(fewer) = find_failing(offered).await? else { break };
        faults = fewer;
        offered = candidates(&faults);
    }
    Ok(faults)
}

/// Splits a schedule into episodes: a fault, and those that refer to it.
pub fn episodes(faults: &[Fault]) -> impl Iterator<Item = &[Fault]> {
    faults.chunk_by(|_, next| {
        matches!(next.target, Target::Same | Target::Others)
            || next.trigger.is_some_and(|trigger| trigger.after.is_of_previous())
    })
}

/// Smaller schedules that are not empty, the smallest first.
fn candidates(faults: &[Fault]) -> Vec<Vec<Fault>> {
    /// More episodes than this are halved before each is tried alone.
    const FEW: usize = 6;
    let episodes: Vec<_> = episodes(faults).collect();
    let mut all: Vec<Vec<Fault>> = Vec::new();
    if episodes.len() <= FEW {
        all.extend(episodes.iter().map(|episode| episode.to_vec()));
    }
    let mut size = episodes.len();
    while size > 1 {
        size = size.div_ceil(2);
        for start in (0..episodes.len()).step_by(size) {
            let end = episodes.len().min(start + size);
            all.push([episodes[..start].concat(), episodes[end..].concat()].concat());
        }
    }
    for (index, episode) in episodes.iter().enumerate().filter(|(_, episode)| episode.len() > 1) {
        let prefixes = (1..episode.len()).map(|length| episode[..length].to_vec());
        for part in prefixes.chain((0..episode.len() - 1).filter_map(|place| without(episode, place))) {
            all.push([episodes[..index].concat(), part, episodes[index + 1..].concat()].concat());
        }
    }
    let mut distinct = Vec::new();
    for candidate in all {
        if candidate.len() < faults.len() && !distinct.contains(&candidate) {
            distinct.push(candidate);
        }
    }
    distinct
}

/// Removes a fault that is not the last of its episode. The next one takes its place, unless it cannot do without it.
fn without(episode: &[Fault], place: usize) -> Option<Vec<Fault>> {
    let mut rest = episode.to_vec();
    let removed = rest.remove(place);
    let next = &mut rest[place];
    match next.target {
        Target::Others => return None,
        Target::Same => next.target = removed.target,
        _ => {}
    }
    next.trigger = removed.trigger;
    Some(rest)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use evaluation_synthetic as synthetic;
    use loadgen_scenario::{After, Target, Trigger, fault::FaultKind};

    use super::*;

    async fn least(faults: Vec<Fault>, fails: impl Fn(&Vec<Fault>) -> bool) -> Vec<Fault> {
        shrink(faults, async |offered| anyhow::Ok(offered.into_iter().find(&fails))).await.unwrap()
    }

    #[tokio::test]
    async fn what_is_left_is_needed() {
        let faults = (0..8).map(|at| synthetic::fault(at, Target::Leader)).collect();
        // The fault at 2 s and one of those at 5 and 6 s.
        let fails = |faults: &Vec<Fault>| {
            let has = |second| faults.iter().any(|fault| fault.at.as_secs() == second);
            has(2) && (has(5) || has(6))
        };
        let left: Vec<_> = least(faults, fails).await.iter().map(|fault| fault.at.as_secs()).collect();
        assert_eq!(left, [2, 6]);
    }

    #[tokio::test]
    async fn a_fault_inherits_the_target_of_the_one_that_it_referred_to() {
        let kill = FaultKind::named("kill").unwrap();
        let trigger = Trigger { after: After::Heal, wait: Duration::ZERO };
        let faults = vec![
            Fault::new(FaultKind::named("pause").unwrap(), Target::Follower),
            Fault { trigger: Some(trigger), ..Fault::new(kill.clone(), Target::Same) },
        ];
        let kills = |faults: &Vec<Fault>| faults.iter().any(|fault| fault.kind == kill);
        assert_eq!(least(faults.clone(), kills).await, [Fault::new(kill.clone(), Target::Follower)]);
        assert_eq!(least(faults, |_| true).await, []);
    }
}
