//! Shows a run on the terminal.

use std::{
    io::{self, IsTerminal as _},
    time::Duration,
};

use loadgen_console as console;
use loadgen_scenario::OutcomeKind;

use super::{model::Model, screen::Screen};

/// The interval between lines.
const LINE_PERIOD: Duration = Duration::from_secs(10);

/// How a run is to be shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum DisplayMode {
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
    shown: DisplayMode,
    /// When the next line is due.
    next: Duration,
    /// The number of fault events that were printed.
    faults: usize,
}

impl Display {
    /// Begins to show a run.
    pub fn begin(shown: DisplayMode) -> Self {
        let is_terminal =
            io::stderr().is_terminal() && std::env::var_os("TERM").is_none_or(|term| term != "dumb");
        let screen = match shown {
            DisplayMode::Live if is_terminal => {
                Screen::enter().inspect_err(|error| tracing::debug!(%error, "no live view")).ok()
            }
            DisplayMode::Live | DisplayMode::Lines | DisplayMode::Not => None,
        };
        Self { screen, shown, next: LINE_PERIOD, faults: 0 }
    }

    /// Updates the display.
    pub fn show(&mut self, model: &Model) {
        if self.shown == DisplayMode::Not {
            return;
        }
        // The screen shows faults as well, but these lines remain when it is closed.
        for event in model.faults.iter().skip(self.faults) {
            console::aside(model.words(event));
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
                console::aside(model.line());
            }
        }
    }
}

impl Model {
    /// The state of the run, in one line.
    pub(super) fn line(&self) -> String {
        let (answered, [p50, p99]) = (self.second().answered, self.second().latencies());
        let counts = &self.now.counts;
        let lost: u64 = OutcomeKind::ALL.into_iter().skip(1).map(|outcome| counts.ended(outcome)).sum();
        let leader = match &self.now.leadership.leader {
            // The samples of other systems than Veil have no term, and the one here may only count their leaders.
            Some(leader) if self.nodes.values().all(|node| node.term == 0) => {
                format!("; {} leads", self.label(leader.id))
            }
            Some(leader) => format!("; n{} leads term {}", leader.id, self.now.leadership.term),
            None if self.names_leader => "; no leader".to_owned(),
            None => String::new(),
        };
        format!(
            "{}: {answered}/s ok, p50 {p50}, p99 {p99}; {} in flight, {lost} errors so far{leader}",
            self.phase(),
            counts.in_flight,
        )
    }
}
