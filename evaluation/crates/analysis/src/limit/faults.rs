//! Limits on the figures of faults.

use std::cmp::Ordering;

use loadgen_judge::limits::decide;
use loadgen_record::{
    limit::{Measured, Range, Stalls},
    quantity::{time, times},
    read::RunDirectory,
    statistics::Distribution,
};
use loadgen_scenario::{Comparison, FailoverFigure, Limit, OutcomeKind};

use super::windows::Lateness;
use crate::failover::{Elect, Failover, Recover, Unavailable, words};

/// The length of the second that shows that service has recovered, s.
const RECOVERED_S: f64 = 1.0;
/// Why a figure of a fault is not known.
const UNSEEN: &str = "another fault came, or the load paused or ended, before it could be seen";

/// The delays for which the cluster is not responsible.
#[derive(Clone, Copy)]
pub(super) struct Delays<'a> {
    pub run: &'a RunDirectory,
    /// How late operations were sent.
    pub generator: &'a Lateness<'a>,
    /// The stalls of the machine that are left out.
    pub stalls: &'a Stalls,
}

impl Delays<'_> {
    /// How much of an outage is left out, ms.
    fn stalled_ms(self, from_s: f64, to_s: f64) -> f64 {
        self.stalls.delay_s(from_s, to_s) * 1e3
    }

    /// How late operations were sent in some time, ms, apart from the stalls that are already subtracted.
    fn late_ms(self, from_s: f64, to_s: f64, stalled_ms: f64) -> f64 {
        (self.generator.between_ms(from_s, to_s) - stalled_ms).max(self.generator.apart_ms)
    }

    /// The lost work of a fault, without the operations that stalls explain.
    fn lost_work(self, fault: &Failover) -> f64 {
        if self.stalls.is_empty() {
            return fault.lost_work as f64;
        }
        let from_s = fault.impact.map_or(fault.asked_s, |(from_s, _)| from_s);
        let during = self.run.rows().due_between(from_s, fault.until_s + RECOVERED_S);
        let stalled = during.iter().filter(|o| o.outcome != OutcomeKind::Ok && self.stalls.disturbs(o));
        fault.lost_work.saturating_sub(stalled.count() as u64) as f64
    }
}

/// The number of distinguishable faults. Faults without anything to compare with may or may not be distinguishable.
pub(super) fn distinguishable(failovers: &[Failover], stalls: &Stalls) -> Measured {
    let is_own = |fault: &&Failover| {
        let mut notable = fault.stretches().filter(|outage| outage.is_distinguishable() != Some(false));
        notable.any(|outage| !stalls.explain(outage.stretch.from_s, outage.stretch.to_s))
    };
    let told =
        |as_which| failovers.iter().filter(is_own).filter(|f| f.is_distinguishable() == as_which).count();
    let (told, unknown) = (told(Some(true)), told(None));
    let faults = failovers.len();
    if faults == 0 {
        return Measured::Nothing("no fault was injected".to_owned());
    }
    let shown = match unknown {
        0 => format!("{told} of {faults} faults"),
        _ => format!("{told} of {faults} faults, and {unknown} without a baseline"),
    };
    let value = Range::between(told as f64, (told + unknown) as f64);
    Measured::Between { value, shown, samples: faults as u64 }
}

/// Every fault that has the figure must satisfy the limit: the worst one decides.
pub(super) fn fault_figure(
    limit: &Limit,
    delays: Delays<'_>,
    failovers: &[Failover],
    index: Option<usize>,
    figure: FailoverFigure,
) -> Measured {
    let chosen: Vec<&Failover> = failovers.iter().filter(|f| index.is_none_or(|i| f.index == i)).collect();
    if chosen.is_empty() {
        return Measured::Nothing(match index {
            None => "no fault was injected".to_owned(),
            Some(i) => format!("fault {i} was not injected"),
        });
    }
    let undecided = chosen.iter().filter(|fault| is_undecided(fault, figure)).count();
    let seen: Vec<(Seen, String)> = chosen
        .into_iter()
        .filter_map(|fault| {
            let seen = seen(delays, fault, figure)?;
            // A fault that was interrupted by the next one breaks no limit, unless it had already done so.
            if is_undecided(fault, figure) && decide(limit, seen.value).1 {
                return None;
            }
            let name = format!(" (fault {}: {} of {})", fault.index, fault.kind, fault.victim());
            Some((seen, name))
        })
        .collect();
    // The worst known value. If only bounds are known, the worst that is possible.
    let worst =
        seen.iter().reduce(|worst, other| if worse(limit, &other.0, &worst.0) { other } else { worst });
    match worst {
        None if undecided > 0 => Measured::Undecided(UNSEEN.to_owned()),
        None => Measured::Nothing("no fault hit the leader".to_owned()),
        Some((of, name)) => Measured::Between {
            value: of.value,
            shown: format!("{}{name}", of.shown),
            samples: seen.len() as u64,
        },
    }
}

/// Whether a fault is further from satisfying a limit than another one: because it fails, because it may fail, or by
/// its value.
fn worse(limit: &Limit, one: &Seen, other: &Seen) -> bool {
    let rank = |seen: &Seen| match decide(limit, seen.value) {
        (true, _) => 0,
        (false, true) => 1,
        (false, false) => 2,
    };
    match rank(one).cmp(&rank(other)) {
        Ordering::Equal => is_worse(limit, one.value.least, other.value.least),
        ordering => ordering == Ordering::Greater,
    }
}

/// Whether `value` is further from satisfying the limit than `other`.
fn is_worse(limit: &Limit, value: f64, other: f64) -> bool {
    match limit.comparison {
        Comparison::Less | Comparison::AtMost => value > other,
        Comparison::AtLeast | Comparison::Greater => value < other,
        Comparison::Equal => (value - limit.value).abs() > (other - limit.value).abs(),
    }
}

/// A quantile over all faults with this metric, as a range between the lower and upper bounds of their values. If the
/// end of an outage was not observed, there is no upper bound.
pub(super) fn quantile_of_faults(
    delays: Delays<'_>,
    failovers: &[Failover],
    figure: FailoverFigure,
    quantile: f64,
) -> Measured {
    if failovers.is_empty() {
        return Measured::Nothing("no fault was injected".to_owned());
    }
    let undecided = failovers.iter().filter(|fault| is_undecided(fault, figure)).count();
    let seen: Vec<Seen> = failovers.iter().filter_map(|fault| seen(delays, fault, figure)).collect();
    let quantile_of = |which: fn(&Range) -> f64| {
        seen.iter().map(|seen| which(&seen.value)).collect::<Distribution>().quantile(quantile)
    };
    let samples = seen.len() as u64;
    let (Some(least), Some(most), Some(own)) =
        (quantile_of(|value| value.least), quantile_of(|value| value.most), quantile_of(|value| value.own))
    else {
        return match undecided {
            0 => Measured::Nothing("no fault hit the leader".to_owned()),
            _ => Measured::Undecided(UNSEEN.to_owned()),
        };
    };
    let told = |value: f64| match figure {
        FailoverFigure::LostWork => format!("{value} operations"),
        FailoverFigure::Elect | FailoverFigure::Unavailable | FailoverFigure::Recover => time(value),
    };
    let mut shown = match most {
        _ if least.is_infinite() => "no end".to_owned(),
        _ if least == most => told(least),
        most if most.is_infinite() => format!("at least {}", told(least)),
        // Only durations are not known exactly.
        most => times(least, most),
    };
    let next_above = seen.iter().filter(|seen| seen.value.least >= least);
    let that_one = next_above.min_by(|a, b| a.value.least.total_cmp(&b.value.least));
    if that_one.is_some_and(|seen| seen.at_healing) {
        shown.push_str(", in a later outage");
    }
    shown.push_str(&format!(", over {samples} faults"));
    if undecided > 0 {
        shown.push_str(&format!(", {undecided} of them undecided"));
    }
    Measured::Between { value: Range { least, most, own }, shown, samples }
}

/// The observed value of a metric of one fault.
struct Seen {
    value: Range,
    shown: String,
    /// Whether this is a later outage, not the downtime.
    at_healing: bool,
}

/// Whether the end of a metric could not be observed, because the next fault or the end of the load came too soon, or
/// because there were no operations.
fn is_undecided(fault: &Failover, figure: FailoverFigure) -> bool {
    let is_open = matches!(fault.recover, Recover::Undecided { .. });
    match figure {
        FailoverFigure::Recover => is_open && !fault.cut_off,
        FailoverFigure::Unavailable => is_open && fault.unavailable.nobody_waited(),
        FailoverFigure::Elect | FailoverFigure::LostWork => false,
    }
}

/// The observed value of a metric of a fault; `None` if the fault does not have it.
fn seen(delays: Delays<'_>, fault: &Failover, figure: FailoverFigure) -> Option<Seen> {
    if let Some((least, shown)) = so_far(fault, figure) {
        let when = if fault.cut_off { "when the run was ended" } else { "when observation ended" };
        let shown = format!("at least {shown}, {when}");
        return Some(Seen { value: Range::between(least, f64::INFINITY), shown, at_healing: false });
    }
    if figure == FailoverFigure::Unavailable {
        return (!is_undecided(fault, figure)).then(|| unavailable(delays, fault));
    }
    let (lateness, value) = (delays.generator, fault.figure(figure)?);
    // The instant of the fault is only known between two bounds, and so is every time that counts from it.
    let (least, most) = match figure {
        FailoverFigure::Elect => fault.elect_ms(),
        FailoverFigure::Recover => fault.recover_ms(),
        FailoverFigure::Unavailable | FailoverFigure::LostWork => None,
    }
    .unwrap_or((value, value));
    let stalled_ms = delays.stalled_ms(fault.injected_s, fault.injected_s + least / 1e3);
    let [value, most] = [least, most].map(|ms| match figure {
        FailoverFigure::LostWork => delays.lost_work(fault),
        _ => (ms - stalled_ms).max(0.0),
    });
    let shown = match figure {
        FailoverFigure::Elect if value.is_infinite() => "no new leader was elected".to_owned(),
        FailoverFigure::Recover if value.is_infinite() => "not recovered".to_owned(),
        FailoverFigure::LostWork => format!("{value} operations"),
        FailoverFigure::Elect | FailoverFigure::Unavailable | FailoverFigure::Recover => times(value, most),
    };
    let late_ms = match figure {
        FailoverFigure::Recover => {
            delays.late_ms(fault.injected_s, fault.injected_s + value / 1e3 + RECOVERED_S, stalled_ms)
        }
        // These figures do not depend on operations.
        FailoverFigure::Elect | FailoverFigure::Unavailable | FailoverFigure::LostWork => 0.0,
    };
    let most = if figure == FailoverFigure::Recover { most + lateness.apart_ms } else { most };
    Some(Seen { value: Range::between(value, most).sent_late(late_ms), shown, at_healing: false })
}

/// *unavailable* of a fault: its downtime or a later outage, whichever is the longest for any kind of operation.
fn unavailable(delays: Delays<'_>, fault: &Failover) -> Seen {
    let lateness = delays.generator;
    let stalled_ms = |outage: &Unavailable| delays.stalled_ms(outage.stretch.from_s, outage.stretch.to_s);
    let least_ms = |outage: &Unavailable| (outage.figure_ms() - stalled_ms(outage)).max(0.0);
    let main = delays.run.scenario.load.main_operations();
    let each = fault.unavailable_by_operation.iter().filter(|(kind, _)| main.contains(kind));
    // Of equals, the last one is taken.
    let all = each.map(|(_, outage)| outage).chain(fault.stretches());
    let longest = all.max_by(|a, b| least_ms(a).total_cmp(&least_ms(b))).unwrap_or(&fault.unavailable);
    // The other one may have been longer, because its end was not observed.
    let most = fault.stretches().map(|u| u.at_most_ms().unwrap_or(f64::INFINITY) - stalled_ms(u));
    let most = most.fold(least_ms(longest), f64::max);
    let at_healing = fault.is_at_healing(longest);
    let mut shown = match (longest.stretch.open_ended, longest.stretch.is_endless()) {
        (_, true) => format!("more than {}, and not available again", time(longest.at_least_ms())),
        (true, false) => {
            format!("at least {}, with too few requests to observe its end", time(longest.at_least_ms()))
        }
        (false, false) if stalled_ms(longest) > 0.0 || longest.at_most_ms().is_some_and(|own| own > most) => {
            times(least_ms(longest), most)
        }
        (false, false) if longest.at_most_ms().is_some_and(|own| own < most) => {
            format!("{}, and {} at most", words::unavailable(longest), time(most))
        }
        (false, false) => words::unavailable(longest),
    };
    if let Some(kind) = longest.operation {
        shown.push_str(&format!(", for {}", delays.run.scenario.operation_name(kind)));
    }
    if at_healing {
        shown.push_str(", in a later outage");
    }
    let late_ms = match longest.operation {
        None => {
            delays.late_ms(longest.stretch.last_answer_s, longest.stretch.next_answer_s, stalled_ms(longest))
        }
        Some(_) => delays.late_ms(longest.stretch.from_s, longest.stretch.to_s, stalled_ms(longest)),
    };
    let value = Range::between(least_ms(longest), most + lateness.apart_ms);
    Seen { value: value.sent_late(late_ms), shown, at_healing }
}

/// The value of a metric when the run was ended early, if it was not complete by then.
fn so_far(fault: &Failover, figure: FailoverFigure) -> Option<(f64, String)> {
    let since_s = fault.until_s - fault.injected_s;
    let ms = match figure {
        _ if !fault.cut_off && !is_undecided(fault, figure) => None,
        FailoverFigure::Elect => (fault.elect == Elect::Never).then_some(since_s * 1e3),
        FailoverFigure::Unavailable => {
            let is_open = fault.stretches().any(|u| u.stretch.open_ended);
            is_open.then(|| fault.stretches().map(Unavailable::at_least_ms).fold(0.0, f64::max))
        }
        FailoverFigure::Recover => match fault.recover {
            Recover::Undecided { seen_ms } => Some(seen_ms),
            Recover::After { .. } | Recover::Never => None,
        },
        FailoverFigure::LostWork => {
            let lost = fault.lost_work;
            return fault.recover.ms().is_none().then(|| (lost as f64, format!("{lost} operations")));
        }
    };
    ms.map(|ms| ms.max(0.0)).map(|ms| (ms, time(ms)))
}
