//! `[chaos]`.

use std::time::Duration;

use super::{
    fault::{BETWEEN, HEAL_GRACE, between},
    kind,
};
use crate::{
    Chaos, Cluster,
    document::{Invalid, Item},
    fault::FaultKind,
    keys::{REQUIRED, format::*, table},
};

table! {
    ChaosKeys "chaos" "`[chaos]`" write(chaos: &Chaos) {
        /// `["8s", "4m 50s"]`: the first fault is at the start, and none at or after the end
        between = list(text()).by_default(REQUIRED) => chaos.between.to_vec();
        /// mean of the exponential gaps
        every: Duration = positive_duration().or("12s") => chaos.every;
        /// the types, equally likely; some, such as `ring` and `drop_connections`, only if listed
        faults = list(kind::name()).by_default("all that are possible").written_after("recovery")
            => chaos.faults.as_ref().map(|kinds| Vec::from_iter(kinds.iter().map(|kind| kind.name())));
        /// range of the uniform durations, at most 1 min
        heal: [Duration; 2] = list(text()).read(heal).or(vec!["2s", "8s"]) => chaos.heal.to_vec();
        /// how long a healed node still counts as affected
        recovery: Duration = duration().or("3s") => chaos.recovery;
    }
}

/// Reads how faults are drawn, for stages with a total duration of `end`.
pub(crate) fn read(keys: &ChaosKeys, end: Duration, cluster: &Cluster) -> Result<Chaos, Invalid> {
    if cluster.is_running() && cluster.own_faults().is_empty() {
        return Err(keys.invalid("faults", "there is none for running nodes", "commands in [node.faults]"));
    }
    Ok(Chaos {
        between: between(&keys.need("between", BETWEEN)?, end)?,
        every: keys.every()?,
        heal: keys.heal()?,
        recovery: keys.recovery()?,
        faults: keys.faults().map(|item| faults(&item, cluster)).transpose()?,
    })
}

fn heal(item: &Item) -> Result<[Duration; 2], Invalid> {
    const EXPECTED: &str = "the shortest and the longest such as [\"2s\", \"8s\"]";
    let [shortest, longest] = item.pair(EXPECTED)?;
    let heal = [shortest.duration_above_zero()?, longest.duration_above_zero()?];
    if heal[1] < heal[0] {
        return Err(item.invalid("begins with the longer one", EXPECTED));
    }
    longest.at_most(HEAL_GRACE, heal[1])?;
    Ok(heal)
}

fn faults(item: &Item, cluster: &Cluster) -> Result<Vec<FaultKind>, Invalid> {
    const EXPECTED: &str = "a list of faults such as [\"kill\", \"pause\"]";
    let mut faults = Vec::new();
    for item in item.array(EXPECTED)? {
        let kind = kind::named(&item, cluster)?;
        if faults.contains(&kind) {
            return Err(item.invalid("is listed twice", "each fault once"));
        }
        if kind.capability() == crate::fault::Capability::Calls {
            return Err(item
                .invalid("needs a call", "it in a [[fault]], or `evaluation hunt`, which tries each call"));
        }
        kind::is_possible(&kind, &item, cluster)?;
        faults.push(kind);
    }
    if faults.is_empty() {
        return Err(item.invalid("is empty", EXPECTED));
    }
    Ok(faults)
}
