//! The clocks of a machine, which may be wrong.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering},
    },
    time::Duration,
};

use loadgen_cluster::WrongClock;
use tokio::runtime::{Builder, Runtime};
use veil_env::UnixClock;

/// The length of a turn, which is the resolution of simulated time.
pub(super) const TURN: Duration = Duration::from_millis(1);

/// A runtime with a paused clock, for one part of a simulation.
pub(super) fn runtime() -> io::Result<Runtime> {
    Builder::new_current_thread().enable_time().start_paused(true).build()
}

/// The clocks of a machine.
pub(super) struct MachineClock {
    /// The correct time of day.
    right: UnixClock,
    wrong: WrongClock,
    /// How far the time of day is ahead, milliseconds.
    off_ms: Arc<AtomicI64>,
    /// The part of a turn that has passed for the machine, but not yet for its timers.
    passed: Duration,
}

impl MachineClock {
    /// Clocks that are correct at first.
    pub(super) fn new(right: UnixClock) -> Self {
        Self { right, wrong: WrongClock::RIGHT, off_ms: Arc::default(), passed: Duration::ZERO }
    }

    /// Sets the time of day, and how fast time passes from now on.
    pub(super) fn set(&mut self, wrong: WrongClock) {
        self.off_ms.store(wrong.off_ms, Ordering::Relaxed);
        self.wrong = wrong;
    }

    /// The time of day.
    pub(super) fn time_of_day(&self) -> UnixClock {
        let (right, off_ms) = (self.right.clone(), self.off_ms.clone());
        Arc::new(move || right().saturating_add_signed(off_ms.load(Ordering::Relaxed)))
    }

    /// Called after each turn of the simulation. Returns how much time passes for the machine's timers, in whole turns.
    pub(super) fn pass(&mut self) -> Duration {
        self.passed += TURN.mul_f64(self.wrong.rate);
        let mut whole = 0;
        while self.passed >= TURN {
            self.passed -= TURN;
            whole += 1;
        }
        let shown = if self.wrong.stopped { 0 } else { i64::from(whole) };
        self.off_ms.fetch_add(shown - 1, Ordering::Relaxed);
        TURN * whole
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicU64;

    use super::*;

    /// Runs this clock for 100 ms. Returns the time of day that it shows then, how much time has passed for timers, and
    /// the time of day after it was corrected.
    fn after_100_ms(wrong: WrongClock) -> (u64, Duration, u64) {
        let right = Arc::new(AtomicU64::new(1_000));
        let simulation = right.clone();
        let mut clock = MachineClock::new(Arc::new(move || simulation.load(Ordering::Relaxed)));
        clock.set(wrong);
        let shown = clock.time_of_day();
        let mut passed = Duration::ZERO;
        for _ in 0..100 {
            right.fetch_add(1, Ordering::Relaxed);
            passed += clock.pass();
        }
        let then = shown();
        clock.set(WrongClock::RIGHT);
        (then, passed, shown())
    }

    #[test]
    fn a_clock_is_off_or_slow_or_stands_still_until_it_is_set_right() {
        let all = Duration::from_millis(100);
        assert_eq!(after_100_ms(WrongClock::RIGHT), (1_100, all, 1_100));
        let behind = WrongClock { off_ms: -500, ..WrongClock::RIGHT };
        assert_eq!(after_100_ms(behind), (600, all, 1_100));
        let slow = WrongClock { rate: 0.5, ..WrongClock::RIGHT };
        assert_eq!(after_100_ms(slow), (1_050, all / 2, 1_100));
        let stopped = WrongClock { stopped: true, ..WrongClock::RIGHT };
        assert_eq!(after_100_ms(stopped), (1_000, all, 1_100));
    }
}
