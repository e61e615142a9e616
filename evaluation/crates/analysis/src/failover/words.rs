//! Describes faults in words, in the same way in every format and figure.

use loadgen_record::quantity::{counted, thousands, time, times};
use loadgen_scenario::{client::OperationNames, fault::FaultKind};

use super::{Elect, Failover, Recover, Unavailable};

/// `killed`, `paused`.
pub fn participle(fault: &Failover) -> String {
    match FaultKind::named(&fault.kind) {
        Some(kind) => kind.properties().participle.to_owned(),
        // Run directories of other versions may have such faults.
        None => format!("affected by {}", fault.kind),
    }
}

/// `kill of the leader (n2)`; `kill of n2`.
pub fn fault_name(fault: &Failover) -> String {
    let nodes = fault.node_names();
    let victim = fault.victim();
    if victim == nodes {
        format!("{} of {victim}", fault.kind)
    } else {
        format!("{} of {victim} ({nodes})", fault.kind)
    }
}

/// *elect* in words.
pub fn elect(fault: &Failover) -> String {
    match fault.elect {
        Elect::NotLeader if fault.leader_before.is_none() => "no leader is known".to_owned(),
        Elect::NotLeader => "not the leader".to_owned(),
        Elect::Never => "no new leader".to_owned(),
        Elect::After { node, term: 0, .. } => format!("{} ({})", bounds(fault.elect_ms()), fault.label(node)),
        Elect::After { node, term, .. } => {
            format!("{} ({}, term {term})", bounds(fault.elect_ms()), fault.label(node))
        }
    }
}

/// A time between two bounds: `4.1 to 6.4 ms`.
pub fn bounds(ms: Option<(f64, f64)>) -> String {
    ms.map_or_else(|| "–".to_owned(), |(least, most)| times(least, most))
}

/// What the downtime is to be compared with: `noise 3.1 ms`, `within noise of 19 ms`.
pub fn beside_noise(stretch: &Unavailable) -> String {
    let Some((noise, worst)) = stretch.noise.zip(stretch.noise_ms().map(time)) else {
        return "no baseline".to_owned();
    };
    match stretch.is_distinguishable() {
        Some(false) if exceeded_baseline_ms(stretch).is_some() => {
            format!("may be chance: {worst} without a fault")
        }
        Some(false) => format!("within noise: {worst} without a fault"),
        None if noise.ongoing => format!("began {worst} before the fault"),
        Some(true) | None => format!("noise: {worst} without a fault"),
    }
}

/// The kind of operation that alone has an outage, to follow its length: ` for grant requests`.
pub fn only_for(stretch: &Unavailable, names: OperationNames) -> String {
    stretch.operation.map(|kind| format!(" for {} requests", names.of(kind))).unwrap_or_default()
}

/// If the downtime is that of one kind of operation, the longest of another kind: `grant requests waited 911 ms`. `None` if
/// that is not above noise.
pub fn other_kind(fault: &Failover, names: OperationNames) -> Option<String> {
    let named = fault.unavailable.operation?;
    let others = fault
        .unavailable_by_operation
        .iter()
        .filter(|(kind, one)| **kind != named && one.is_distinguishable() == Some(true));
    let (kind, longest) = others.max_by(|a, b| a.1.figure_ms().total_cmp(&b.1.figure_ms()))?;
    Some(format!("{} requests waited {}", names.of(*kind), unavailable(longest)))
}

/// A later outage with its time: `later outage of 1.5 s for grant requests, 2.0 s after the fault`.
pub fn later(fault: &Failover, outage: &Unavailable, names: OperationNames) -> String {
    let after = time((outage.stretch.from_s - fault.asked_s) * 1e3);
    format!("later outage of {}{}, {after} after the fault", unavailable(outage), only_for(outage, names))
}

/// *unavailable* in words: `352 to 354 ms`, or `nobody waited`.
pub fn unavailable(stretch: &Unavailable) -> String {
    if stretch.nobody_waited() {
        return "no request was waiting".to_owned();
    }
    match stretch.at_most_ms() {
        None => format!("more than {}, no end observed", time(stretch.at_least_ms())),
        Some(most) => times(stretch.at_least_ms(), most),
    }
}

/// The noise beside *unavailable*, and whether *unavailable* is distinguishable from it.
pub fn noise(stretch: &Unavailable) -> String {
    let Some((noise, longest)) = stretch.noise.zip(stretch.noise_ms().map(time)) else {
        return "no baseline".to_owned();
    };
    let finding = match stretch.is_distinguishable() {
        _ if stretch.nobody_waited() => "",
        Some(false) if exceeded_baseline_ms(stretch).is_some() => "may be chance; ",
        Some(false) => "within noise; ",
        Some(true) => "above noise; ",
        None if noise.ongoing => "began before the fault; ",
        None => "too little data to compare; ",
    };
    format!("{finding}noise {longest} in {}", counted(noise.times as u64, "window"))
}

/// *unavailable* in words, and whether it is no more than noise.
pub fn or_noise(stretch: &Unavailable, names: OperationNames) -> String {
    with_name(stretch, names) + &insignificance(stretch).map(|why| format!(", {why}")).unwrap_or_default()
}

/// The longest outage without a fault, if this one is longer.
fn exceeded_baseline_ms(stretch: &Unavailable) -> Option<f64> {
    stretch.noise?.worst.at_most_ms().filter(|ms| stretch.at_least_ms() > *ms)
}

/// Why an outage need not be due to its fault; `None` if it is above noise, or that is unknown.
pub fn insignificance(stretch: &Unavailable) -> Option<String> {
    (stretch.is_distinguishable() == Some(false) && !stretch.nobody_waited()).then(|| {
        match exceeded_baseline_ms(stretch) {
            Some(ms) => format!("may be chance: {} without a fault", time(ms)),
            None => "within noise".to_owned(),
        }
    })
}

/// The label of an outage in a figure: `352 to 354 ms downtime`.
pub fn label(stretch: &Unavailable) -> String {
    match stretch.at_most_ms() {
        _ if stretch.nobody_waited() => unavailable(stretch),
        Some(_) => format!("{} downtime", unavailable(stretch)),
        None => format!("still down after {}", time(stretch.at_least_ms())),
    }
}

/// *unavailable* in words, with the kind of operation if others were answered sooner: `8.0 s (grant requests)`.
pub fn with_name(stretch: &Unavailable, names: OperationNames) -> String {
    match stretch.operation {
        Some(kind) => format!("{} ({} requests)", unavailable(stretch), names.of(kind)),
        None => unavailable(stretch),
    }
}

/// What a fault cost users: `760 requests lost, recovered after 4.0 s`.
pub fn impact(fault: &Failover) -> String {
    let lost = match fault.lost_work {
        0 => "no request lost".to_owned(),
        count if fault.lost_anyway == 0 => format!("{} lost", counted(count, "request")),
        count => format!(
            "{} lost (about {} without a fault)",
            counted(count, "request"),
            thousands(fault.lost_anyway)
        ),
    };
    match fault.recover {
        Recover::After { .. } if fault.impact.is_none() => lost,
        Recover::After { .. } => format!("{lost}, recovered after {}", recover(fault)),
        Recover::Never => format!("{lost}, not recovered"),
        Recover::Undecided { seen_ms } if seen_ms > 0.0 => {
            format!("{lost}, not recovered within {}", time(seen_ms))
        }
        Recover::Undecided { .. } => format!("{lost}, recovery not observed"),
    }
}

/// *recover* in words.
pub fn recover(fault: &Failover) -> String {
    match fault.recover {
        Recover::After { .. } => bounds(fault.recover_ms()),
        Recover::Never => "not recovered".to_owned(),
        Recover::Undecided { .. } => "undecided".to_owned(),
    }
}

/// When it was healed, in words.
pub fn healed(fault: &Failover) -> String {
    fault.healed_s.map_or_else(|| "never".to_owned(), |s| format!("{s:.3} s"))
}

/// *caught up* in words, if it was seen.
pub fn caught_up(fault: &Failover) -> Option<String> {
    fault.caught_up_ms.map(|ms| format!("caught up within {}", time(ms)))
}
