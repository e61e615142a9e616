//! Shows the progress before and after the load. Without a terminal, it shows nothing.

use std::time::Duration;

use indicatif::ProgressBar;
use loadgen_console as console;
use veil_env::executor;

/// The interval between updates.
const PERIOD: Duration = Duration::from_millis(200);

/// Shows the current step of the run until it is dropped.
pub struct Step(ProgressBar);

impl Step {
    /// Shows `what` and a spinner.
    pub fn begin(what: impl Into<String>) -> Self {
        // In a simulation, everything is over at once.
        if console::is_quiet() || executor::is_simulated() {
            return Self(ProgressBar::hidden());
        }
        let bar = ProgressBar::new_spinner().with_message(what.into());
        bar.enable_steady_tick(PERIOD);
        Self(bar)
    }
}

impl Drop for Step {
    fn drop(&mut self) {
        self.0.finish_and_clear();
    }
}
