//! What the waits for a recovery share: their time limit.

use std::{fs, time::Duration};

use loadgen_record::limit::is_overloaded;
use tokio::time::Instant;

/// The pause between two looks at the system.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// A time limit that doubles if the machine was overloaded meanwhile.
pub(crate) struct Deadline {
    began: Instant,
    limit: Duration,
    /// [`cpu_wait`] at the beginning, until the limit was first reached.
    waited: Option<Duration>,
}

impl Deadline {
    pub(crate) fn after(limit: Duration) -> Self {
        Self { began: Instant::now(), limit, waited: cpu_wait() }
    }

    pub(crate) fn has_passed(&mut self) -> bool {
        let elapsed = self.began.elapsed();
        if let Some(before) = self.waited.take_if(|_| elapsed >= self.limit)
            && let Some(now) = cpu_wait()
            && is_overloaded(100.0 * now.saturating_sub(before).div_duration_f64(elapsed))
        {
            self.limit *= 2;
        }
        elapsed >= self.limit
    }
}

/// For how long some task of the machine has waited for a CPU. Simulated time does not depend on that.
fn cpu_wait() -> Option<Duration> {
    let text =
        fs::read_to_string("/proc/pressure/cpu").ok().filter(|_| !veil_env::executor::is_simulated())?;
    crate::probe::number_after(&text, "total=").map(Duration::from_micros)
}
