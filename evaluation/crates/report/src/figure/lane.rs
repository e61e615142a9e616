//! A lane under the panels: a line from edge to edge, and a bar for as long as something lasts.

use evaluation_analysis::failover::Failover;
use evaluation_drawing::{
    drawing::{Anchor, Drawing, Text},
    palette::{self, Ink},
};

use super::{
    plot::{self, LEFT, RIGHT},
    scale::Scale,
};

/// The height of a lane.
pub const LANE: f64 = 24.0;
/// The gap between words and whatever is next to them.
const GAP: f64 = 6.0;
/// The maximum number of lanes of one node.
const MAX_STACKED: usize = 3;
/// How many characters fit to the left of a lane.
const MAX_NAME: usize = 9;

/// A fault in a lane.
pub struct Bar<'a> {
    /// The fault that the bar stands for.
    pub fault: &'a Failover,
    /// Possible labels. The first one that fits is used.
    pub wordings: Vec<String>,
}

/// How a lane looks.
#[derive(Debug, Clone, Copy)]
pub struct Look {
    /// The colour of the line.
    pub line: Ink,
    /// The colour of the bars.
    pub bar: Ink,
    /// The colour of words beside their bar. Words in a bar are white.
    pub beside: Ink,
}

/// Distributes the faults of a node, which are in order of time, over one or more lanes so that they do not overlap.
pub fn stack<'a>(faults: impl Iterator<Item = &'a Failover>) -> Vec<Vec<&'a Failover>> {
    let mut lanes: Vec<Vec<&Failover>> = vec![Vec::new()];
    for fault in faults {
        let is_over = |earlier: &&Failover| earlier.healed_s.is_some_and(|at_s| at_s <= fault.injected_s);
        match lanes.iter().position(|lane| lane.last().is_none_or(is_over)) {
            None if lanes.len() < MAX_STACKED => lanes.push(vec![fault]),
            free => lanes[free.unwrap_or(MAX_STACKED - 1)].push(fault),
        }
    }
    lanes
}

/// As much of a name as fits to the left of a lane.
pub fn short_name(name: &str) -> String {
    match name.chars().nth(MAX_NAME) {
        Some(_) => {
            // Replicas differ at the end.
            let end = name.chars().skip(name.chars().count() - 2);
            name.chars().take(MAX_NAME - 3).chain(['…']).chain(end).collect()
        }
        None => name.to_owned(),
    }
}

/// Draws a lane at `top`: its name, its line, bars in order of time, and words in or beside each of them.
pub fn draw(drawing: &mut Drawing, top: f64, name: &str, look: Look, x: &Scale, bars: &[Bar<'_>]) {
    let middle = top + LANE / 2.0;
    drawing.say(name, (LEFT - 8.0, middle + 4.0), Anchor::End, palette::QUIET);
    drawing.line(vec![(LEFT, middle), (RIGHT, middle)], 2.0, look.line);
    let (_, end_s) = x.values();
    let edges: Vec<(f64, f64)> = bars
        .iter()
        .map(|Bar { fault, .. }| {
            let left = x.at(fault.asked_s);
            (left, x.at(fault.healed_s.unwrap_or(end_s)).max(left + 2.0))
        })
        .collect();
    for &(left, right) in &edges {
        drawing.rect(left, top + 3.0, right, top + LANE - 3.0, look.bar);
    }
    // Where the next words or bars may begin.
    let mut taken = LEFT - GAP;
    for (place, bar) in bars.iter().enumerate() {
        let next = edges.get(place + 1).map_or(RIGHT + GAP, |next| next.0);
        let Some(label) = bar.wordings.iter().find_map(|words| fit(words, edges[place], (taken, next), look))
        else {
            taken = taken.max(edges[place].1);
            continue;
        };
        let (begin, end) = label.extent();
        if label.ink == look.beside {
            drawing.rect(begin - 2.0, top + 4.0, end + 2.0, top + LANE - 4.0, palette::PAPER);
        }
        drawing.text(Text { y: middle + 4.0, ..label });
        taken = end.max(edges[place].1);
    }
}

/// Places words in their bar or, if they do not fit, after or before it without touching anything.
fn fit(words: &str, (left, right): (f64, f64), (taken, next): (f64, f64), look: Look) -> Option<Text> {
    let place =
        |x: f64, anchor, ink| Text { text: words.to_owned(), x, y: 0.0, size: 12.0, bold: true, anchor, ink };
    let inside = place(left + GAP, Anchor::Start, palette::PAPER);
    let after = place(right + GAP, Anchor::Start, look.beside);
    let before = place(left - GAP, Anchor::End, look.beside);
    if inside.extent().1 <= right - 4.0 {
        Some(inside)
    } else if after.extent().1 + GAP <= next {
        Some(after)
    } else if before.extent().0 - GAP >= taken {
        Some(before)
    } else {
        None
    }
}

/// The duration of a fault in words: `8.2 s`.
pub fn lasted(fault: &Failover) -> Option<String> {
    let tenths = ((fault.healed_s? - fault.injected_s) * 10.0).round();
    Some(format!("{} s", plot::plain(tenths / 10.0)))
}

#[cfg(test)]
mod tests {
    use evaluation_analysis::failover::analyse;
    use evaluation_synthetic::SyntheticRun;

    use super::*;

    #[test]
    fn a_fault_during_another_gets_a_lane_of_its_own() {
        let kill = analyse(&SyntheticRun::leader_kill().run()).remove(0);
        let faults = [(1.0, 9.0), (3.0, 4.0), (10.0, 11.0)].map(|(injected_s, healed_s)| Failover {
            injected_s,
            healed_s: Some(healed_s),
            ..kill.clone()
        });
        assert_eq!(stack(faults.iter()), [vec![&faults[0], &faults[2]], vec![&faults[1]]]);
    }
}
