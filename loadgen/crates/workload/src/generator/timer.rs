//! Waits until a time, with an accuracy of microseconds. The runtime's own timers have a resolution of one millisecond.
//! In a simulation, those are the only ones.

use std::{io, time::Duration};

use tokio::time::Instant;
use veil_env::executor;

/// The minimum time between wake-ups. Operations that become due in the meantime are sent together. Linux delays
/// sleeping threads by as much by default.
const GRAIN: Duration = Duration::from_micros(50);

/// Something to wait for.
pub(super) struct Timer(Option<KernelTimer>);

impl Timer {
    /// Creates a timer. Must be called on a tokio runtime.
    ///
    /// # Errors
    /// If the kernel cannot create another timer.
    pub(super) fn new() -> io::Result<Self> {
        let timer = if executor::is_simulated() { None } else { Some(KernelTimer::new()?) };
        Ok(Self(timer))
    }

    /// Waits until `at`, but at least for [`GRAIN`]. If `at` has passed, it only lets other tasks run.
    pub(super) async fn until(&self, at: Instant) {
        let left = at.saturating_duration_since(Instant::now());
        if left.is_zero() {
            return tokio::task::yield_now().await;
        }
        let waited = match &self.0 {
            Some(timer) => timer.wait(left.max(GRAIN)).await.is_ok(),
            None => false,
        };
        if !waited {
            // The timer has failed. This one is less accurate.
            tokio::time::sleep_until(at).await;
        }
    }
}

/// A timer of the kernel.
#[cfg(target_os = "linux")]
struct KernelTimer(tokio::io::unix::AsyncFd<std::os::fd::OwnedFd>);

#[cfg(target_os = "linux")]
impl KernelTimer {
    fn new() -> io::Result<Self> {
        use rustix::time::{TimerfdClockId, TimerfdFlags, timerfd_create};
        use tokio::io::{Interest, unix::AsyncFd};
        let timer =
            timerfd_create(TimerfdClockId::Monotonic, TimerfdFlags::NONBLOCK | TimerfdFlags::CLOEXEC)?;
        #[expect(
            deprecated,
            reason = "its successor is unsafe; an OwnedFd keeps its number as long as it lives"
        )]
        let timer = AsyncFd::with_interest(timer, Interest::READABLE)?;
        Ok(Self(timer))
    }

    async fn wait(&self, length: Duration) -> io::Result<()> {
        use rustix::time::{Itimerspec, TimerfdTimerFlags, Timespec, timerfd_settime};
        let never = Timespec { tv_sec: 0, tv_nsec: 0 };
        let once = Itimerspec {
            it_interval: never,
            it_value: Timespec::try_from(length).map_err(io::Error::other)?,
        };
        // This also resets the timer, so there is no need to read from it.
        timerfd_settime(self.0.get_ref(), TimerfdTimerFlags::empty(), &once)?;
        self.0.readable().await?.clear_ready();
        Ok(())
    }
}

/// A timer of the runtime.
#[cfg(not(target_os = "linux"))]
struct KernelTimer;

#[cfg(not(target_os = "linux"))]
impl KernelTimer {
    fn new() -> io::Result<Self> {
        Ok(Self)
    }

    async fn wait(&self, length: Duration) -> io::Result<()> {
        tokio::time::sleep(length).await;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn it_wakes_again_and_again() {
        let timer = Timer::new().unwrap();
        for wait in [300, 50, 0, 1_200].map(Duration::from_micros) {
            let at = Instant::now() + wait;
            while Instant::now() < at {
                timer.until(at).await;
            }
        }
    }
}
