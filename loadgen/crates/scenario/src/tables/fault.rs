//! `[[fault]]`.

use std::time::Duration;

use super::{kind, target::target};
use crate::{
    After, Cluster, Fault, Load, Target, Trigger, When,
    client::NEEDS_STATUS,
    document::{Invalid, Item},
    fault::FaultKind,
    keys::{Entries, REQUIRED, format::*, table},
    target::MAX_FAULTS,
};

/// How long after the last stage a fault may still be healed.
pub(crate) const HEAL_GRACE: Duration = Duration::from_secs(60);

pub(crate) const BETWEEN: &str = "two times such as [\"30s\", \"50s\"]";

table! {
    FaultKeys "fault" "`[[fault]]`" write(fault: &Fault, nodes: u32) {
        /// when to inject it; before the last stage ends
        at = text() => fault.at;
        /// instead of `at`: the interval at which it is repeated
        every = text();
        /// with `every`: the start and the exclusive end of the repetitions. With `"end"` for the second, they go on while
        /// a whole interval fits the load
        between = list(text());
        /// a uniform random delay up to this, at most `every`
        spread: Duration = duration().or_omitted("0s") => fault.spread;
        /// otherwise, it also [waits for a healthy cluster](scenarios.md#timing)
        when: When = choice(&When::ALL, When::name).or_omitted("due") => fault.when.name();
        /// it also waits for this [event](scenarios.md#triggers) of the previous fault
        after: Option<After> = choice(&After::ALL, After::name).optional()
            => fault.trigger.map(|trigger| trigger.after.name());
        /// with `after`: the time from the event to the injection
        wait: Duration = duration().or("0s") => fault.trigger.map(|trigger| trigger.wait);
        /// the [fault type](faults.md), which says what settings it takes
        r#do = kind::name().by_default(REQUIRED) => fault.kind.name();
        /// see [Targets](scenarios.md#targets); a fault at a call hits the callee by default
        target = text().by_default("\"leader\"")
            => fault.kind.own_targets(nodes).is_none().then(|| fault.target.to_string());
        /// how long after its scheduled time, or its wait, it is healed; at most 1 min after the last stage. Not with
        /// `restart`
        heal: Option<Duration> = positive_duration().optional().by_default("the end of the load") => fault.heal;
        ..FaultKind::all_keys().iter().cloned()
    }
}

/// The keys of a fault, with its settings after its name.
pub(super) fn write(fault: &Fault, cluster: &Cluster) -> Entries {
    let Entries(mut entries) = FaultKeys::write(fault, cluster.nodes);
    let at = entries.iter().take_while(|(key, _)| *key != "do").count() + 1;
    entries.splice(at..at, fault.kind.written());
    Entries(entries)
}

/// The fault schedule for this load, in order of time. Repeated faults are listed individually.
pub(crate) fn faults(list: Option<Item>, load: &Load, cluster: &Cluster) -> Result<Vec<Fault>, Invalid> {
    let end = load.length();
    let Some(list) = list else {
        return Ok(Vec::new());
    };
    let mut faults = Vec::new();
    for item in list.array("[[fault]], in double brackets")? {
        let keys = FaultKeys::of(&item)?;
        let kind = kind::kind(&keys, cluster)?;
        let template = Fault {
            spread: spread(&keys)?,
            when: keys.when()?,
            heal: heal(&keys, &kind)?,
            target: target(&keys, &kind, cluster, load)?,
            trigger: trigger(&keys, cluster)?,
            at: Duration::ZERO,
            kind,
        };
        for at in times(&keys, end)? {
            faults.push(Fault { at, ..template.clone() });
            if faults.len() > MAX_FAULTS {
                let wrong = format!("more than {MAX_FAULTS} faults");
                let name = if keys.every().is_some() { "every" } else { "at" };
                return Err(keys.invalid(name, wrong, format_args!("at most {MAX_FAULTS} in all")));
            }
            let latest = at + template.spread;
            if !template.spread.is_zero() && latest >= end {
                return Err(keys.invalid(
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
                return Err(keys.invalid(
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

fn trigger(keys: &FaultKeys, cluster: &Cluster) -> Result<Option<Trigger>, Invalid> {
    let Some(after) = keys.after()? else {
        return keys.get("wait").map_or(Ok(None), |wait| {
            Err(wait.invalid("given without after", "after = \"heal\" or another event"))
        });
    };
    if after == After::Election && !cluster.names_leader() {
        return Err(keys.invalid("after", "waits for a leader, and none is known", NEEDS_STATUS));
    }
    Ok(Some(Trigger { after, wait: keys.wait()? }))
}

/// Checks that each fault that refers to the previous one has a suitable one.
fn check_chains(list: &Item, faults: &[Fault]) -> Result<(), Invalid> {
    for (index, fault) in faults.iter().enumerate() {
        let is_relative = matches!(fault.target, Target::Same | Target::Others);
        if !is_relative && fault.trigger.is_none_or(|trigger| !trigger.after.is_of_previous()) {
            continue;
        }
        let expected = match faults[..index].last() {
            _ if fault.begins_trial() => "a target of its own, since it begins a trial",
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

fn heal(keys: &FaultKeys, kind: &FaultKind) -> Result<Option<Duration>, Invalid> {
    match keys.get("heal") {
        Some(item) if kind.properties().heals_by_itself => {
            let wrong = format!("cannot be combined with {}, which heals by itself", kind.name());
            Err(item.invalid(wrong, "no heal"))
        }
        _ => keys.heal(),
    }
}

/// The maximum random delay of a fault. It must be injected before its next repetition is due.
fn spread(keys: &FaultKeys) -> Result<Duration, Invalid> {
    let spread = keys.spread()?;
    let every = keys.every().filter(|_| !spread.is_zero()).map(|every| every.duration()).transpose()?;
    match every {
        Some(every) if spread > every => {
            let expected =
                format_args!("at most {}, as every says", humantime::format_duration(every)).to_string();
            Err(keys.invalid(
                "spread",
                format_args!("{} is too long", humantime::format_duration(spread)),
                expected,
            ))
        }
        _ => Ok(spread),
    }
}

/// When the fault is injected: once at `at`, or at intervals of `every` from the first time of `between` until just
/// before the second one.
fn times(keys: &FaultKeys, end: Duration) -> Result<Vec<Duration>, Invalid> {
    match (keys.at(), keys.every(), keys.between()) {
        (Some(at), None, None) => Ok(vec![before_end(&at, end)?]),
        (None, Some(every), Some(limits)) => {
            let every = every.duration_above_zero()?;
            let [first, last] = match limits.pair(BETWEEN)? {
                // A repetition needs its whole interval, to be healed and measured.
                [from, to] if to.string(BETWEEN).is_ok_and(|to| to == "end") => {
                    let first = before_end(&from, end)?;
                    [first, end.saturating_sub(every).max(first) + Duration::from_nanos(1)]
                }
                _ => between(&limits, end)?,
            };
            let times = std::iter::successors(Some(first), |at| Some(*at + every));
            // One more than allowed is enough for the caller to refuse.
            Ok(times.take_while(|at| *at < last).take(MAX_FAULTS + 1).collect())
        }
        (None, None, None) => Err(keys.invalid("at", "missing", "at = \"15s\", or every and between")),
        (None, Some(_), None) => Err(keys.invalid("between", "missing", BETWEEN)),
        (None, None, Some(_)) => Err(keys.invalid("every", "missing", "every = \"15s\"")),
        (Some(_), ..) => Err(keys.invalid("at", "given with every or between", "one or the other")),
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
