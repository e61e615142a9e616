//! How soon the nodes of a healed fault have everything that the cluster had when it was healed.

use std::collections::BTreeMap;

use loadgen_record::NodeSample;

use super::occurrence::Occurrence;

/// A node has to catch up within this many samples after it was healed. There is one sample per second.
const MAX_SAMPLES: usize = 120;

/// A time, s, and a log index that had been applied then.
type Applied = (f64, u64);

/// How far the nodes were, each in order of time.
pub(super) struct Progress {
    /// The furthest of all nodes until then.
    furthest: Vec<Applied>,
    nodes: BTreeMap<u64, Vec<Applied>>,
}

impl Progress {
    pub(super) fn of(samples: &[NodeSample]) -> Self {
        let mut sorted: Vec<&NodeSample> = samples.iter().collect();
        sorted.sort_by(|a, b| a.at_s.total_cmp(&b.at_s));
        let (mut furthest, mut most) = (Vec::with_capacity(sorted.len()), 0);
        let mut nodes = BTreeMap::<u64, Vec<Applied>>::new();
        for sample in sorted {
            most = most.max(sample.applied);
            furthest.push((sample.at_s, most));
            nodes.entry(sample.node).or_default().push((sample.at_s, sample.applied));
        }
        Self { furthest, nodes }
    }

    /// The time from the healing of a fault until each of its nodes was seen to have applied what any node had applied
    /// before, ms.
    /// `None` if that was not seen.
    pub(super) fn caught_up_ms(&self, fault: &Occurrence) -> Option<f64> {
        let healed_s = fault.healed_s?;
        let (_, needed) = *self.furthest.get(first_after(&self.furthest, healed_s).checked_sub(1)?)?;
        // The nodes of other systems do not say how far they are.
        self.furthest.last().filter(|(_, applied)| *applied > 0)?;
        let mut last_s = healed_s;
        for node in &fault.nodes {
            let applied = self.nodes.get(node)?;
            let mut later = applied[first_after(applied, healed_s)..].iter().take(MAX_SAMPLES);
            let (at_s, _) = later.find(|(_, applied)| *applied >= needed)?;
            last_s = last_s.max(*at_s);
        }
        Some((last_s - healed_s) * 1e3)
    }
}

/// The index of the first one after this time.
fn first_after(applied: &[Applied], at_s: f64) -> usize {
    applied.partition_point(|(then_s, _)| *then_s <= at_s)
}

#[cfg(test)]
mod tests {
    use evaluation_synthetic::{SyntheticRun, fault_event};
    use loadgen_record::EventKind;

    use super::*;

    #[test]
    fn a_node_has_caught_up_when_it_holds_what_the_others_held_at_its_return() {
        let template = SyntheticRun::leader_kill().run().nodes[0].clone();
        let sample = |at_s, node, applied| NodeSample { at_s, node, applied, ..template.clone() };
        let mut samples = vec![
            sample(9.0, 1, 100),
            sample(9.0, 2, 100),
            sample(29.5, 1, 900),
            sample(30.5, 1, 950),
            sample(30.5, 2, 400),
            sample(31.5, 2, 920),
        ];
        let events = [fault_event(EventKind::Fault, 0, 2, 10.0), fault_event(EventKind::Heal, 0, 2, 30.0)];
        let fault = &Occurrence::all(&events)[0];
        let caught_up = Progress::of(&samples).caught_up_ms(fault);
        assert_eq!(caught_up, Some(1_500.0));
        samples.pop();
        assert_eq!(Progress::of(&samples).caught_up_ms(fault), None);
        assert_eq!(Progress::of(&[]).caught_up_ms(fault), None);
    }
}
