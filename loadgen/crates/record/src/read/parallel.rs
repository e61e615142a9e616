//! Independent work on two threads. More threads would need more memory.

use std::{
    panic,
    sync::atomic::{AtomicUsize, Ordering},
    thread,
};

const THREADS: usize = 2;

/// Applies `work` to each item, and returns the results in the order of the items. Items are started in this order,
/// too: each
/// thread takes the next one as soon as it is free.
pub fn map<T: Sync, R: Send>(items: &[T], work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let next = AtomicUsize::new(0);
    let do_some = || -> Vec<(usize, R)> {
        let next = || {
            let place = next.fetch_add(1, Ordering::Relaxed);
            Some((place, items.get(place)?))
        };
        std::iter::from_fn(next).map(|(place, item)| (place, work(item))).collect()
    };
    let mut done: Vec<(usize, R)> = thread::scope(|scope| {
        let working: Vec<_> = (0..THREADS).map(|_| scope.spawn(do_some)).collect();
        let done = working.into_iter().map(thread::ScopedJoinHandle::join);
        done.flat_map(|done| done.unwrap_or_else(|payload| panic::resume_unwind(payload))).collect()
    });
    done.sort_unstable_by_key(|(place, _)| *place);
    done.into_iter().map(|(_, result)| result).collect()
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;

    use super::*;

    #[test]
    fn results_are_in_the_order_of_the_items_and_two_are_worked_on_at_a_time() {
        let two = Barrier::new(THREADS);
        let items: Vec<usize> = (0..100).collect();
        let results = map(&items, |item| {
            // Nobody comes past this alone.
            two.wait();
            2 * item
        });
        let right: Vec<usize> = items.iter().map(|item| 2 * item).collect();
        assert_eq!(results, right);
    }
}
