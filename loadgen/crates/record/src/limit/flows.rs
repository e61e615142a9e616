//! Measures limits on flows.

use loadgen_scenario::{Limit, OutcomeKind, Scenario};

use super::{Measured, Population, Range, Stalls};
use crate::{Operation, quantity::counted, statistics::Precision, table::Rows, traffic::is_cut_off};

/// Measures a limit on the flows that are due, if it is about a flow. Those that were cut off might have ended in any way.
pub fn measure(
    limit: &Limit,
    flows: Rows<'_, Operation>,
    is_due: impl Fn(&Operation) -> bool,
    scenario: &Scenario,
    stalls: &Stalls,
    precision: Precision,
) -> Option<Measured> {
    let kind = limit.operation.filter(|kind| scenario.load.flows.contains_key(kind))?;
    let own = || flows.iter().filter(|flow| flow.kind == kind && is_due(flow));
    let assuming = |end: Option<(OutcomeKind, i64)>| {
        let ended = own().filter_map(|flow| match is_cut_off(&flow) {
            true => end.map(|(outcome, wait_ns)| {
                Operation::new(kind, outcome, flow.due_ns, Some(flow.due_ns), Some(flow.due_ns + wait_ns))
            }),
            false => Some(flow),
        });
        Population::of_scenario(ended, scenario, stalls, precision).measure(limit)
    };
    let (finished, cut_off) = (assuming(None), own().filter(is_cut_off).count() as u64);
    if cut_off == 0 {
        return Some(finished);
    }
    let note = format!("the end of the run cut off {}", counted(cut_off, "flow"));
    let Measured::Between { mut value, shown, samples } = finished else {
        return Some(Measured::Undecided(note));
    };
    for end in [
        (OutcomeKind::Ok, 0),
        (OutcomeKind::Failed, 0),
        (OutcomeKind::Unknown, scenario.load.timeout.as_nanos() as i64),
    ] {
        if let Measured::Between { value: Range { least, most, own }, .. } = assuming(Some(end)) {
            value =
                Range { least: value.least.min(least), most: value.most.max(most), own: value.own.min(own) };
        }
    }
    Some(Measured::Between { value, shown: format!("{shown}, and {note}"), samples })
}
