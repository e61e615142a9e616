//! Shows what a run is doing: on a terminal, and to the search that has started it.

use std::{sync::OnceLock, time::Duration};

use indicatif::ProgressBar;
use loadgen_console as console;
use parking_lot::Mutex;
use veil_env::executor;

/// The interval between updates.
const PERIOD: Duration = Duration::from_millis(200);

type Listener = Box<dyn Fn(Option<String>) + Send + Sync>;

static LISTENER: OnceLock<Listener> = OnceLock::new();
/// The steps that have begun and not ended, from the outermost on.
static OPEN: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// Shows the current step of the run until it is dropped.
pub struct Step {
    what: String,
    spinner: Option<ProgressBar>,
}

impl Step {
    /// Gives `listener` the innermost step whenever that changes. Only the first call counts.
    pub fn listen(listener: Listener) {
        LISTENER.get_or_init(|| listener);
    }

    /// Shows `what` and a spinner.
    pub(crate) fn begin(what: impl Into<String>) -> Self {
        let mut step = Self::under_load(what);
        // In a simulation, everything is over at once.
        if !console::is_quiet() && !executor::is_simulated() {
            let spinner = ProgressBar::new_spinner().with_message(step.what.clone());
            step.spinner.insert(spinner).enable_steady_tick(PERIOD);
        }
        step
    }

    /// Only tells the listener, since the live view has the terminal.
    pub(crate) fn under_load(what: impl Into<String>) -> Self {
        let what = what.into();
        change(|open| open.push(what.clone()));
        Self { what, spinner: None }
    }
}

impl Drop for Step {
    fn drop(&mut self) {
        self.spinner.iter().for_each(ProgressBar::finish_and_clear);
        change(|open| open.retain(|what| *what != self.what));
    }
}

fn change(apply: impl FnOnce(&mut Vec<String>)) {
    if let Some(listener) = LISTENER.get() {
        let mut open = OPEN.lock();
        apply(&mut open);
        listener(open.last().cloned());
    }
}
