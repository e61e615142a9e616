//! Reads `[chaos]`.

use std::time::Duration;

use super::{
    fault::{BETWEEN, HEAL_GRACE, between},
    kind,
};
use crate::{
    Chaos, Cluster,
    document::{Invalid, Item, Section},
    fault::FaultKind,
};

const EVERY: Duration = Duration::from_secs(12);
const HEAL: [Duration; 2] = [Duration::from_secs(2), Duration::from_secs(8)];
const RECOVERY: Duration = Duration::from_secs(3);

/// Reads how faults are drawn, for stages with a total duration of `end`.
pub(crate) fn chaos(section: &Section, end: Duration, cluster: &Cluster) -> Result<Chaos, Invalid> {
    if cluster.is_running() && cluster.own_faults().is_empty() {
        return Err(section.invalid(
            "faults",
            "there is none for running nodes",
            "commands in [node.faults]",
        ));
    }
    Ok(Chaos {
        between: between(&section.need("between", BETWEEN)?, end)?,
        every: section.get("every").map_or(Ok(EVERY), |item| item.duration_above_zero())?,
        heal: section.get("heal").map_or(Ok(HEAL), |item| heal(&item))?,
        recovery: section.get("recovery").map_or(Ok(RECOVERY), |item| item.duration())?,
        faults: section.get("faults").map(|item| faults(&item, cluster)).transpose()?,
    })
}

fn heal(item: &Item) -> Result<[Duration; 2], Invalid> {
    const EXPECTED: &str = "the shortest and the longest such as [\"2s\", \"8s\"]";
    let [shortest, longest] = item.pair(EXPECTED)?;
    let heal = [shortest.duration_above_zero()?, longest.duration_above_zero()?];
    if heal[1] < heal[0] {
        return Err(item.invalid("begins with the longer one", EXPECTED));
    }
    if heal[1] > HEAL_GRACE {
        let longest_allowed = humantime::format_duration(HEAL_GRACE);
        let wrong = format!("{} is too long", humantime::format_duration(heal[1]));
        return Err(longest.invalid(wrong, format_args!("at most \"{longest_allowed}\"")));
    }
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
        kind::is_possible(&kind, &item, cluster)?;
        faults.push(kind);
    }
    if faults.is_empty() {
        return Err(item.invalid("is empty", EXPECTED));
    }
    Ok(faults)
}
