//! What the waits for a recovery share: their time limit, and how they fail.

use std::{fs, time::Duration};

use loadgen_record::{limit::CONTENDED_PERCENT, trials::State};
use tokio::time::Instant;

/// The pause between two looks at the system.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// What keeps a system from its steady state.
#[derive(Debug, PartialEq)]
pub(crate) struct Unsteady {
    pub(crate) state: State,
    /// The request, command or check.
    pub(crate) subject: String,
    pub(crate) node: Option<u64>,
    pub(crate) detail: String,
}

impl Unsteady {
    pub(crate) fn new(state: State, subject: &str, detail: &str) -> Self {
        Self { state, subject: subject.to_owned(), node: None, detail: detail.to_owned() }
    }
}

impl From<State> for Unsteady {
    fn from(state: State) -> Self {
        Self::new(state, "", "")
    }
}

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
            && 100.0 * now.saturating_sub(before).div_duration_f64(elapsed) >= CONTENDED_PERCENT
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
