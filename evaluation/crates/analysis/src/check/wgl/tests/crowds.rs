//! Hundreds of operations in flight on one grant.

use super::{
    stalled::{Stall, Stalled},
    *,
};
use crate::check::wgl::{Overlap, decide::decide, shrink::shrink};

const STALLS: [Stall; 3] = [Stall::Server, Stall::Answers, Stall::Generator];
const CROWD: Stalled = Stalled { seed: 1, stall: Stall::Server, stalls: 2, crowd: 300, unknown: 0 };

fn decided(operations: &[Operation<Views>], used: Used) -> Searched {
    decide(&Views::of_user(used), &[State::NO_IMAGE], operations, Budget { steps: 2_000_000, ..AMPLE })
}

#[test]
fn stalls_of_every_kind_are_ordered() {
    for stall in STALLS {
        for (unknown, used) in [(0, Used::Explained), (5, Used::Ignored), (50, Used::Ignored)] {
            let searched = decided(&Stalled { stall, unknown, ..CROWD }.operations(), used);
            assert_eq!(searched.found, Found::Linearizable, "{stall:?}, {unknown} % unknown: {searched:?}");
        }
    }
}

#[test]
fn ten_times_the_history_takes_about_ten_times_the_steps() {
    let [short, long] = [4, 40].map(|stalls| {
        let searched =
            decided(&Stalled { stall: Stall::Answers, stalls, ..CROWD }.operations(), Used::Explained);
        assert_eq!(searched.found, Found::Linearizable, "{stalls}: {searched:?}");
        searched.steps
    });
    assert!(long < 15 * short && long < 40 * 900 * 50, "{short}, {long}");
}

#[test]
fn the_budget_grows_with_the_history() {
    let story =
        (1..=1_000).fold(Story::default().sealed((0, 1), 0), |story, at| story.refused((2 * at, 2 * at + 1)));
    let searched = decide(&MODEL, &[State::NO_IMAGE], &story.operations(), Budget { steps: 10, ..AMPLE });
    assert_eq!(searched.found, Found::Linearizable);
}

#[test]
fn a_view_that_is_spent_twice_in_a_crowd_is_found() {
    for stall in STALLS {
        // Among all others, one setting of 30 views, and two views that leave 29.
        let story = Story(Stalled { stall, ..CROWD }.operations()).set((100_000, 380_000), 30);
        let operations = story.viewed((100_001, 380_000), 29).viewed((100_002, 380_000), 29).operations();
        let Found::Violation { at } = decided(&operations, Used::Ignored).found else { panic!("{stall:?}") };
        assert_eq!(operations[at].exchange(), (&Call::Take, Some(&Reply::Left(29))));
    }
}

#[test]
fn a_violation_after_a_crowd_is_found_although_every_value_has_a_supplier() {
    // Each of the two settings must be the last. A view of unknown outcome does not help.
    let at = 3_000_000;
    let story = Story(CROWD.operations()).view_unknown(at).set((at + 1, at + 2), 7).set((at + 1, at + 2), 9);
    let list = |story: Story, at, left| story.tell(Call::List, (at, at), Some(Reply::Listed(left)));
    let operations = list(list(story, at + 3, 7), at + 4, 9).operations();
    let Found::Violation { at } = decided(&operations, Used::Ignored).found else { panic!() };
    let example = shrink(&MODEL, &[State::NO_IMAGE], &operations, at);
    assert!(example.minimal && example.answered.len() <= 4, "{example:?}");
}

#[test]
fn operations_that_overlap_are_counted_once() {
    let story = Story::default().sealed((0, 1), 9).view_unknown(2).viewed((2, 9), 8);
    let operations =
        story.viewed((3, 5), 7).viewed((4, 6), 6).viewed((8, 9), 5).viewed((10, 11), 4).operations();
    let mut overlap = Overlap::default();
    overlap.add(&operations);
    overlap.add(&operations);
    assert_eq!(overlap.finish(), (4, 3));
}
