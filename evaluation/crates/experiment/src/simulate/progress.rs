//! Shows how far the seeds are, and each finding at once. Without a terminal, it writes a line a minute.

use std::time::{Duration, Instant};

use indicatif::ProgressBar;
use loadgen_console as console;

use super::{SeedResult, summary::Summary};

/// The interval between lines without a terminal.
const PERIOD: Duration = Duration::from_secs(60);

/// Shows progress on standard error until it is dropped.
pub(super) struct Progress {
    bar: ProgressBar,
    all: u64,
    last_line: Instant,
}

impl Progress {
    /// Begins to count up to `all` seeds.
    pub(super) fn begin(all: u64) -> Self {
        let bar = if console::is_quiet() { ProgressBar::hidden() } else { ProgressBar::new(all) };
        bar.enable_steady_tick(Duration::from_millis(200));
        Self { bar, all, last_line: Instant::now() }
    }

    /// Shows a seed that has ended. `before` counts the earlier ones.
    pub(super) fn show(&mut self, result: &SeedResult, before: &Summary) {
        if self.bar.is_hidden() && self.last_line.elapsed() >= PERIOD {
            self.last_line = Instant::now();
            console::remark(format_args!("{} of {} seeds: {} broken", before.seeds, self.all, before.broken));
        }
        if result.is_broken() {
            self.bar.suspend(|| result.in_words().lines().take(1).for_each(console::remark));
        }
        self.bar.inc(1);
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}
