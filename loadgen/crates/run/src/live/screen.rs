//! The terminal while the live view uses it: its alternate screen, without a cursor, and without echoing keys.

use std::{
    io::{self, Stderr, Write as _},
    sync::Once,
};

use loadgen_console::{self as console, Held};
use parking_lot::Mutex;
use ratatui::{
    Frame, Terminal,
    backend::CrosstermBackend,
    crossterm::{
        cursor::{Hide, Show},
        execute,
        terminal::{EnterAlternateScreen, LeaveAlternateScreen},
    },
};
use rustix::{
    process::getpgrp,
    termios::{
        InputModes, LocalModes, OptionalActions, SpecialCodeIndex, Termios, tcgetattr, tcgetpgrp, tcsetattr,
    },
};

/// The earlier settings of the terminal, while the view uses it.
static BEFORE: Mutex<Option<Termios>> = Mutex::new(None);

/// The value that disables a special key in the settings of a terminal.
const NO_KEY: u8 = if cfg!(target_os = "linux") { 0 } else { 0xff };

/// The terminal of standard error. Dropping this restores it, and so does a panic.
pub(super) struct Screen {
    terminal: Terminal<CrosstermBackend<Stderr>>,
    /// Messages are held back, and printed when the terminal is restored.
    _held: Held,
}

impl Screen {
    /// Begins to use the terminal.
    ///
    /// # Errors
    /// If standard error is not a terminal, cannot be configured, or this program runs in the background.
    pub(super) fn enter() -> io::Result<Self> {
        // The system would stop a job in the background that changes the terminal's settings.
        if tcgetpgrp(io::stderr()).is_ok_and(|foreground| foreground != getpgrp()) {
            return Err(io::Error::other("the terminal belongs to another job"));
        }
        static ONCE: Once = Once::new();
        ONCE.call_once(|| {
            let report = std::panic::take_hook();
            std::panic::set_hook(Box::new(move |panic| {
                leave();
                report(panic);
            }));
        });
        let before = tcgetattr(io::stderr())?;
        let mut quiet = before.clone();
        quiet.local_modes -= LocalModes::ECHO;
        // A suspended run would measure nothing, and leave the shell on the alternate screen.
        quiet.special_codes[SpecialCodeIndex::VSUSP] = NO_KEY;
        // Ctrl-S would block output to the terminal, and therefore delay faults.
        quiet.input_modes -= InputModes::IXON;
        let held = console::hold();
        *BEFORE.lock() = Some(before);
        let enter = || -> io::Result<_> {
            tcsetattr(io::stderr(), OptionalActions::Now, &quiet)?;
            execute!(io::stderr(), EnterAlternateScreen, Hide)?;
            let mut terminal = Terminal::new(CrosstermBackend::new(io::stderr()))?;
            terminal.clear()?;
            Ok(terminal)
        };
        match enter() {
            Ok(terminal) => Ok(Self { terminal, _held: held }),
            Err(error) => {
                leave();
                Err(error)
            }
        }
    }

    /// Redraws the screen.
    ///
    /// # Errors
    /// If the terminal is gone, or was restored after a panic elsewhere.
    pub(super) fn draw(&mut self, draw: impl FnOnce(&mut Frame<'_>)) -> io::Result<()> {
        if BEFORE.lock().is_none() {
            return Err(io::Error::other("the terminal is as before"));
        }
        self.terminal.draw(draw).map(drop)
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        leave();
    }
}

/// Restores the terminal if the view is using it. The terminal may be gone.
fn leave() {
    let Some(before) = BEFORE.lock().take() else { return };
    let _ = execute!(io::stderr(), Show, LeaveAlternateScreen);
    let _ = io::stderr().flush();
    // Discard what was typed during the live view.
    let _ = tcsetattr(io::stderr(), OptionalActions::Flush, &before);
}
