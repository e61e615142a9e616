//! The tenure of a leader.

use loadgen_record::{Event, EventKind};
use loadgen_scenario::fault::FaultKind;

/// When the tenure of `leader` ended, given the events `after` its beginning: with a fault that stopped the node or was
/// still
/// active when the next leader was elected, otherwise with the next leader. `None` if it did not end.
pub fn end(leader: u64, after: &[Event]) -> Option<f64> {
    let next = after.iter().position(|event| event.event == EventKind::Leader);
    let mut meanwhile = after[..next.unwrap_or(after.len())].iter().filter(|event| event.node == leader);
    while let Some(event) = meanwhile.next() {
        let ends = FaultKind::named(&event.detail).is_some_and(|kind| kind.properties().ends_tenure);
        let healed = |later: &Event| later.event == EventKind::Heal && later.fault == event.fault;
        let active = next.is_some() && !meanwhile.clone().any(healed);
        if event.event == EventKind::Fault && (ends || active) {
            return Some(event.completed_s);
        }
    }
    next.map(|next| after[next].completed_s)
}

#[cfg(test)]
mod tests {
    use evaluation_synthetic::{fault_event, leader};

    use super::*;

    fn cut(event: EventKind, node: u64, at_s: f64) -> Event {
        Event { detail: "partition".into(), ..fault_event(event, 0, node, at_s) }
    }

    #[test]
    fn a_tenure_lasts_until_a_fault_ends_it_or_another_leads() {
        let (fault, heal) = (EventKind::Fault, EventKind::Heal);
        assert_eq!(end(1, &[]), None);
        assert_eq!(end(1, &[leader(9.0, 2, 2)]), Some(9.0));
        assert_eq!(end(1, &[fault_event(fault, 0, 2, 5.0), leader(9.0, 2, 2)]), Some(9.0), "another node's");
        assert_eq!(end(1, &[fault_event(fault, 0, 1, 5.0)]), Some(5.0));
        assert_eq!(
            end(1, &[fault_event(fault, 0, 1, 5.0), fault_event(heal, 0, 1, 5.1), leader(9.0, 2, 2)]),
            Some(5.0)
        );
        assert_eq!(end(1, &[cut(fault, 1, 5.0), leader(5.3, 2, 2), cut(heal, 1, 8.0)]), Some(5.0));
    }

    #[test]
    fn a_leader_that_outlives_a_cut_leads_on() {
        let (fault, heal) = (EventKind::Fault, EventKind::Heal);
        let survived = [cut(fault, 1, 5.0), cut(heal, 1, 8.0), leader(9.0, 2, 2)];
        assert_eq!(end(1, &survived), Some(9.0));
        assert_eq!(end(1, &survived[..2]), None);
        assert_eq!(end(1, &survived[..1]), None, "nobody else has led");
    }
}
