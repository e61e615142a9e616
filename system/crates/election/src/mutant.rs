//! Planted bugs. The tests of this crate plant one in their own thread, because they share a process.

pub(crate) use veil_types::mutant::Mutant;

#[cfg(test)]
thread_local! {
    static PLANTED: std::cell::Cell<Option<Mutant>> = const { std::cell::Cell::new(None) };
}

/// Whether this bug is planted in this process, or by a test in this thread.
pub(crate) fn is_planted(mutant: Mutant) -> bool {
    #[cfg(test)]
    if PLANTED.get() == Some(mutant) {
        return true;
    }
    veil_types::mutant::is_planted(mutant)
}

/// Whether a test fails with this bug. The test must not start threads.
#[cfg(test)]
pub(crate) fn is_found_by(mutant: Mutant, test: fn()) -> bool {
    PLANTED.set(Some(mutant));
    let ended = std::panic::catch_unwind(test);
    PLANTED.set(None);
    ended.is_err()
}
