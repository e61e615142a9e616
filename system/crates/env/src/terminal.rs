//! The terminal of this process: its width, and whether it was closed.

use std::{fs, io};

/// The terminal from which this process was started, if there was one.
#[derive(Debug, Clone, Copy)]
pub struct Terminal {
    had_one: bool,
}

impl Terminal {
    /// Finds the terminal, unless the process should outlive it.
    pub fn find() -> Self {
        Self { had_one: is_there() && !hang_ups_are_ignored() }
    }

    /// Whether the terminal was closed since.
    pub fn is_closed(self) -> bool {
        self.had_one && !is_there()
    }
}

/// The width of the terminal on standard output, in characters; 0 if it is not a terminal.
pub fn width() -> usize {
    rustix::termios::tcgetwinsize(rustix::stdio::stdout()).map_or(0, |size| size.ws_col.into())
}

fn is_there() -> bool {
    opened().is_ok()
}

fn opened() -> io::Result<fs::File> {
    fs::File::open("/dev/tty")
}

/// Whether hangups are ignored, for instance because of `nohup`.
fn hang_ups_are_ignored() -> bool {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let ignored = ignored.and_then(|digits| u64::from_str_radix(digits.trim(), 16).ok());
    // SIGHUP has number 1, which is the lowest bit.
    ignored.is_some_and(|ignored| ignored & 1 == 1)
}
