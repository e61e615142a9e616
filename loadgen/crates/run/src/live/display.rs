//! Shows a run on the terminal.

use std::{
    io::{self, IsTerminal as _},
    time::Duration,
};

use loadgen_console as say;

use super::{Model, model::words, screen::Screen};

/// The interval between lines.
const LINE_PERIOD: Duration = Duration::from_secs(10);

/// How a run is to be shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Shown {
    /// On the whole terminal, if standard error is a terminal; otherwise in lines.
    #[default]
    Live,
    /// A line every ten seconds, and one for each fault.
    Lines,
    /// Nothing is shown.
    Not,
}

/// Shows a run until it is dropped.
pub struct Display {
    screen: Option<Screen>,
    shown: Shown,
    /// When the next line is due.
    next: Duration,
    /// The number of fault events that were printed.
    faults: usize,
}

impl Display {
    /// Begins to show a run.
    pub fn begin(shown: Shown) -> Self {
        let is_terminal =
            io::stderr().is_terminal() && std::env::var_os("TERM").is_none_or(|term| term != "dumb");
        let screen = match shown {
            Shown::Live if is_terminal => {
                Screen::enter().inspect_err(|error| veil_env::debug!(%error, "no live view")).ok()
            }
            Shown::Live | Shown::Lines | Shown::Not => None,
        };
        Self { screen, shown, next: LINE_PERIOD, faults: 0 }
    }

    /// Updates the display.
    pub fn show(&mut self, model: &Model) {
        if self.shown == Shown::Not {
            return;
        }
        // The screen shows faults as well, but these lines remain when it is closed.
        for event in model.faults.iter().skip(self.faults) {
            say::aside(words(event));
        }
        self.faults = model.faults.len();
        // If the screen can no longer be drawn, continue with lines.
        if let Some(screen) = &mut self.screen
            && screen.draw(|frame| model.draw(frame)).is_err()
        {
            self.screen = None;
        }
        if model.now.at >= self.next {
            self.next += LINE_PERIOD;
            if self.screen.is_none() {
                say::aside(model.line());
            }
        }
    }
}
