//! What `hunt` and `simulate` share: they make runs in child processes until one fails, and then shrink its faults.

pub mod shrink;

use std::time::{Duration, Instant};

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use indicatif::ProgressBar;
use loadgen_console as console;
use tokio::time::timeout;

/// The scenario with the fewest faults, in the run directory.
pub const LEAST: &str = "least.toml";
/// How often a search is asked for another run while none ends.
const TICK: Duration = Duration::from_millis(250);

/// The runs in progress.
pub struct Runs<F>(FuturesUnordered<F>);

impl<F> Default for Runs<F> {
    fn default() -> Self {
        Self(FuturesUnordered::new())
    }
}

impl<F: Future> Runs<F> {
    /// Waits for the next result, and meanwhile begins the runs that `begin` returns. That gets the number of runs in
    /// progress. `None` if there are none left.
    pub async fn next(&mut self, mut begin: impl FnMut(usize) -> Option<F>) -> Option<F::Output> {
        loop {
            while let Some(run) = begin(self.0.len()) {
                self.0.push(run);
            }
            if let Ok(result) = timeout(TICK, self.0.next()).await {
                return result;
            }
        }
    }
}

/// Shows progress on standard error until it is dropped.
pub struct Progress {
    spinner: ProgressBar,
    /// The interval between lines without a terminal.
    period: Duration,
    last_line: Instant,
}

impl Progress {
    /// Shows a spinner on a terminal, and elsewhere a line in each `period`.
    pub fn begin(period: Duration) -> Self {
        let spinner = if console::is_quiet() { ProgressBar::hidden() } else { ProgressBar::new_spinner() };
        spinner.enable_steady_tick(TICK);
        Self { spinner, period, last_line: Instant::now() }
    }

    /// The same without a spinner, even on a terminal.
    pub fn in_lines(period: Duration) -> Self {
        Self { spinner: ProgressBar::hidden(), period, last_line: Instant::now() }
    }

    /// Replaces what is shown.
    pub fn show(&mut self, state: String) {
        if self.spinner.is_hidden() && self.last_line.elapsed() >= self.period {
            self.last_line = Instant::now();
            console::remark(&state);
        }
        self.spinner.set_message(state);
    }

    /// Prints a line that stays.
    pub fn remark(&self, line: &str) {
        self.spinner.suspend(|| console::remark(line));
    }

    /// The same, even with `--quiet`.
    pub fn aside(&self, line: &str) {
        self.spinner.suspend(|| console::aside(line));
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.spinner.finish_and_clear();
    }
}

/// Reads a time limit on the command line.
pub fn parse_limit(text: &str) -> Result<Duration, &'static str> {
    veil_types::text::quantity::duration(text)
        .filter(|limit| *limit < Duration::MAX)
        .ok_or("expected a time such as 30s")
}

/// How many CPUs this process may use.
pub fn cpus() -> usize {
    std::thread::available_parallelism().map_or(1, std::num::NonZero::get)
}
