//! Reads `[[fault]]`.

use std::time::Duration;

use super::{kind, target::target};
use crate::{
    After, Cluster, Fault, Load, Target, Trigger, When,
    custom::NEEDS_STATUS,
    document::{Invalid, Item, Section},
    fault::FaultKind,
    keys::FAULT,
    target::MAX_FAULTS,
};

/// How long after the last stage a fault may still be healed.
pub(crate) const HEAL_GRACE: Duration = Duration::from_secs(60);

pub(crate) const BETWEEN: &str = "two times such as [\"30s\", \"50s\"]";

/// The fault schedule for this load, in order of time. Repeated faults are listed individually.
pub(crate) fn faults(list: Option<Item>, load: &Load, cluster: &Cluster) -> Result<Vec<Fault>, Invalid> {
    let end = load.length();
    let Some(list) = list else {
        return Ok(Vec::new());
    };
    let mut faults = Vec::new();
    for item in list.array("[[fault]], in double brackets")? {
        let section = item.section(&FAULT)?;
        let kind = kind::kind(&section, cluster)?;
        let template = Fault {
            spread: spread(&section)?,
            when: section.get("when").map_or(Ok(When::Due), |item| item.choice(&When::NAMES, &[]))?,
            heal: heal(&section, &kind)?,
            target: target(&section, &kind, cluster, load)?,
            trigger: trigger(&section, cluster)?,
            at: Duration::ZERO,
            kind,
        };
        for at in times(&section, end)? {
            faults.push(Fault { at, ..template.clone() });
            if faults.len() > MAX_FAULTS {
                let wrong = format!("more than {MAX_FAULTS} faults");
                let name = if section.get("every").is_some() { "every" } else { "at" };
                return Err(section.invalid(name, wrong, format_args!("at most {MAX_FAULTS} in all")));
            }
            let latest = at + template.spread;
            if !template.spread.is_zero() && latest >= end {
                return Err(section.invalid(
                    "spread",
                    format_args!("the fault is injected as late as {}", humantime::format_duration(latest)),
                    format_args!(
                        "a time before {}, when the last stage ends",
                        humantime::format_duration(end)
                    ),
                ));
            }
            if template.heal.is_some_and(|heal| latest + heal > end + HEAL_GRACE) {
                let healed = humantime::format_duration(latest + template.heal.unwrap_or_default());
                return Err(section.invalid(
                    "heal",
                    format_args!("the fault is healed at {healed}"),
                    format_args!(
                        "at most {} after the last stage, which ends at {}",
                        humantime::format_duration(HEAL_GRACE),
                        humantime::format_duration(end),
                    ),
                ));
            }
        }
    }
    // The sort is stable, so faults with the same time keep their order in the file.
    faults.sort_by_key(|fault: &Fault| fault.at);
    check_chains(&list, &faults)?;
    Ok(faults)
}

fn trigger(section: &Section, cluster: &Cluster) -> Result<Option<Trigger>, Invalid> {
    let wait = section.get("wait");
    let Some(item) = section.get("after") else {
        return wait.map_or(Ok(None), |wait| {
            Err(wait.invalid("given without after", "after = \"heal\" or another event"))
        });
    };
    let after = item.choice(&After::ALL.map(|after| (after.name(), after)), &[])?;
    if after == After::Election && !cluster.names_leader() {
        return Err(item.invalid("waits for a leader, and none is known", NEEDS_STATUS));
    }
    Ok(Some(Trigger { after, wait: wait.map_or(Ok(Duration::ZERO), |wait| wait.duration())? }))
}

/// Checks that each fault that refers to the previous one has a suitable one.
fn check_chains(list: &Item, faults: &[Fault]) -> Result<(), Invalid> {
    for (index, fault) in faults.iter().enumerate() {
        let is_relative = matches!(fault.target, Target::Same | Target::Others);
        if !is_relative && fault.trigger.is_none_or(|trigger| trigger.after == After::AllHealed) {
            continue;
        }
        let expected = match faults[..index].last() {
            None => "a fault that is due before it",
            Some(previous) if previous.at + previous.spread > fault.at => "no spread that can reorder them",
            Some(previous) if is_relative && !previous.target.is_nodes() => "that one to target nodes",
            Some(_) => continue,
        };
        let at = humantime::format_duration(fault.at);
        let wrong = format!("the {} at {at} refers to the previous fault", fault.kind.name());
        return Err(list.invalid(wrong, expected));
    }
    Ok(())
}

fn heal(section: &Section, kind: &FaultKind) -> Result<Option<Duration>, Invalid> {
    match section.get("heal") {
        Some(item) if kind.heals_by_itself() => {
            let wrong = format!("cannot be combined with {}, which heals by itself", kind.name());
            Err(item.invalid(wrong, "no heal"))
        }
        item => item.map(|item| item.duration_above_zero()).transpose(),
    }
}

/// The maximum random delay of a fault. It must be injected before its next repetition is due.
fn spread(section: &Section) -> Result<Duration, Invalid> {
    let Some(item) = section.get("spread") else { return Ok(Duration::ZERO) };
    let spread = item.duration()?;
    let every = section.get("every").map(|every| every.duration()).transpose()?;
    match every {
        Some(every) if spread > every => {
            let expected =
                format_args!("at most {}, as every says", humantime::format_duration(every)).to_string();
            Err(item.invalid(format_args!("{} is too long", humantime::format_duration(spread)), expected))
        }
        _ => Ok(spread),
    }
}

/// When the fault is injected: once at `at`, or at intervals of `every` from the first time of `between` until just
/// before the second one.
fn times(section: &Section, end: Duration) -> Result<Vec<Duration>, Invalid> {
    match (section.get("at"), section.get("every"), section.get("between")) {
        (Some(at), None, None) => Ok(vec![before_end(&at, end)?]),
        (None, Some(every), Some(limits)) => {
            let every = every.duration_above_zero()?;
            let [first, last] = between(&limits, end)?;
            let times = std::iter::successors(Some(first), |at| Some(*at + every));
            // One more than allowed is enough for the caller to refuse.
            Ok(times.take_while(|at| *at < last).take(MAX_FAULTS + 1).collect())
        }
        (None, None, None) => Err(section.invalid("at", "missing", "at = \"15s\", or every and between")),
        (None, Some(_), None) => Err(section.invalid("between", "missing", BETWEEN)),
        (None, None, Some(_)) => Err(section.invalid("every", "missing", "every = \"15s\"")),
        (Some(_), ..) => Err(section.invalid("at", "given with every or between", "one or the other")),
    }
}

/// Two times. The first one is before `end`, the end of the last stage, and the second one not after it.
pub(crate) fn between(item: &Item, end: Duration) -> Result<[Duration; 2], Invalid> {
    let [from, to] = item.pair(BETWEEN)?;
    let first = before_end(&from, end)?;
    let last = to.duration()?;
    if last > end {
        return Err(to.invalid(
            format_args!("{} is after the end", humantime::format_duration(last)),
            format_args!("at most {}, when the last stage ends", humantime::format_duration(end)),
        ));
    }
    if last <= first {
        return Err(item.invalid("ends before it begins", BETWEEN));
    }
    Ok([first, last])
}

fn before_end(item: &Item, end: Duration) -> Result<Duration, Invalid> {
    match item.duration()? {
        at if at < end => Ok(at),
        at => Err(item.invalid(
            format_args!("{} is not before the end", humantime::format_duration(at)),
            format_args!("a time before {}, when the last stage ends", humantime::format_duration(end)),
        )),
    }
}
