//! Sorts data that is almost in order, such as records in the order in which they were observed.

/// Operations that were in flight together are usually within this distance.
const NEAR: usize = 1 << 12;

/// Sorts overlapping pieces, which is faster than sorting everything at once. Repeats with larger pieces until all is
/// in order.
pub(crate) fn sort<T, K: Ord>(all: &mut [T], key: impl Fn(&T) -> K + Copy) {
    sort_from(all, key, NEAR);
}

fn sort_from<T, K: Ord>(all: &mut [T], key: impl Fn(&T) -> K + Copy, mut near: usize) {
    while !all.is_sorted_by_key(key) {
        for from in (0..all.len()).step_by(near) {
            let to = all.len().min(from + 2 * near);
            all[from..to].sort_unstable_by_key(key);
        }
        near *= 16;
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn what_is_far_from_its_place_comes_to_it_too() {
        let mut all: Vec<usize> = (1..=40 * NEAR).map(|number| number ^ 7).collect();
        all.push(0);
        sort(&mut all, |number| *number);
        assert!(all.is_sorted());
    }

    proptest! {
        /// However far each is from its place, and however small the first pieces are.
        #[test]
        fn it_sorts_like_the_standard_library(
            all in proptest::collection::vec(0u16..500, 0..300),
            near in 1usize..20,
        ) {
            let (mut sorted, mut right) = (all.clone(), all);
            sort_from(&mut sorted, |number| *number, near);
            right.sort_unstable();
            prop_assert_eq!(sorted, right);
        }
    }
}
