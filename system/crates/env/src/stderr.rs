//! Writes the log and messages of a program to standard error. A failure to do so never ends the program.

use std::{
    io::{self, Write},
    sync::{
        OnceLock,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use clap::{ArgAction, Args};
use crossbeam_channel::{Sender, bounded};
use parking_lot::Mutex;

use crate::{executor, os_error::Plain};

/// Maximum number of lines that wait to be written. Further ones are dropped.
const MAX_LINES: usize = 1_024;
/// How long to wait for the last lines when the program ends.
const TIMEOUT: Duration = Duration::from_millis(200);

/// The channel to the writer thread, once it is running.
static WRITER: OnceLock<Sender<Line>> = OnceLock::new();
/// Number of lines that were dropped and not reported yet.
static DROPPED: AtomicU64 = AtomicU64::new(0);

/// Messages that are held back while something else uses the terminal.
static HELD: Mutex<Option<Vec<u8>>> = Mutex::new(None);
/// The maximum size of the messages that are held back, bytes. Further ones are dropped.
const MAX_HELD: usize = 64 << 10;

enum Line {
    Text(Vec<u8>),
    /// Dropped when all earlier lines are written.
    Flush(Sender<()>),
}

/// How much is said beside the result.
#[derive(Debug, Clone, Copy, Default, Args)]
pub struct Verbosity {
    /// Print only results and errors.
    #[arg(short, long, global = true, conflicts_with = "verbose")]
    quiet: bool,
    /// Log what happens; twice for details. The variable RUST_LOG selects more precisely.
    #[arg(short, long, global = true, action = ArgAction::Count)]
    verbose: u8,
}

static QUIET: AtomicBool = AtomicBool::new(false);
static VERBOSE: AtomicBool = AtomicBool::new(false);

/// Whether only results and errors should be printed.
pub fn is_quiet() -> bool {
    QUIET.load(Ordering::Relaxed)
}

/// Whether details should be printed.
pub fn is_verbose() -> bool {
    VERBOSE.load(Ordering::Relaxed)
}

/// Logs to standard error. `RUST_LOG` takes precedence over the options.
pub fn init(verbosity: Verbosity) {
    QUIET.store(verbosity.quiet, Ordering::Relaxed);
    VERBOSE.store(verbosity.verbose > 0, Ordering::Relaxed);
    let level = match (verbosity.quiet, verbosity.verbose) {
        (true, _) => "error",
        (false, 0) => "warn,openraft=error",
        (false, 1) => "info,openraft=error",
        (false, _) => "debug,openraft=info",
    };
    let filter = tracing_subscriber::EnvFilter::try_from_default_env()
        .unwrap_or_else(|_| tracing_subscriber::EnvFilter::new(level));
    // https://no-color.org
    let coloured = std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty());
    let ansi = coloured && io::IsTerminal::is_terminal(&io::stderr());
    let subscriber =
        tracing_subscriber::fmt().with_env_filter(filter).with_ansi(ansi).with_writer(|| Plain(Out));
    // Errors of the logger itself would be printed to standard error as well, and panic if that fails.
    let subscriber = subscriber.log_internal_errors(false);
    // This only fails if a program that uses this library has set up the log already.
    let _ = subscriber.try_init();
}

/// Moves the writing of the log to a thread, so that neither a stalled disk nor a full pipe blocks a server.
///
/// # Errors
/// If the thread cannot be started.
pub fn non_blocking() -> io::Result<FlushGuard> {
    let (sender, lines) = bounded::<Line>(MAX_LINES);
    executor::spawn_thread("veil-stderr", async move {
        for line in lines {
            if let dropped @ 1.. = DROPPED.swap(0, Ordering::Relaxed) {
                write(format!("{dropped} log lines were dropped: standard error is too slow\n").as_bytes());
            }
            match line {
                Line::Text(line) => write(&line),
                Line::Flush(done) => drop(done),
            }
        }
    })?;
    // If there is a writer already, the new one ends.
    Ok(FlushGuard(WRITER.get_or_init(|| sender)))
}

/// When it is dropped, it waits a short time for the last lines of the log.
#[must_use]
pub struct FlushGuard(&'static Sender<Line>);

impl Drop for FlushGuard {
    fn drop(&mut self) {
        let (done, waiting) = bounded(0);
        if self.0.send_timeout(Line::Flush(done), TIMEOUT).is_ok() {
            let _ = waiting.recv_timeout(TIMEOUT);
        }
    }
}

/// Writes a message in one piece, or holds it back. Errors are ignored: nobody may be reading, or the disk may be full.
pub fn write(message: &[u8]) {
    match HELD.lock().as_mut() {
        Some(held) if held.len() + message.len() <= MAX_HELD => held.extend_from_slice(message),
        Some(_) => {}
        None => drop(io::stderr().write_all(message)),
    }
}

/// Holds back all messages to standard error until the guard is dropped.
pub fn hold() -> Held {
    HELD.lock().get_or_insert_default();
    Held(())
}

/// Messages are held back while this value exists, and printed when it is dropped.
#[must_use]
pub struct Held(());

impl Drop for Held {
    fn drop(&mut self) {
        let held = HELD.lock().take();
        let _ = io::stderr().write_all(&held.unwrap_or_default());
    }
}

struct Out;

impl Write for Out {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        match WRITER.get() {
            Some(sender) => {
                if sender.try_send(Line::Text(line.to_vec())).is_err() {
                    DROPPED.fetch_add(1, Ordering::Relaxed);
                }
            }
            None => write(line),
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_that_a_stalled_writer_cannot_queue_are_counted() {
        let mut stalled = HELD.lock();
        *stalled = Some(Vec::new());
        let _log = non_blocking().unwrap();
        (0..3 * MAX_LINES).for_each(|_| Out.write_all(b"1 line\n").unwrap());
        drop(stalled);
        test_support::processes::wait_until("each line is written or counted", || {
            let written = String::from_utf8(HELD.lock().clone().unwrap()).unwrap();
            let counts =
                written.lines().map(|line| line.split(' ').next().unwrap().parse::<usize>().unwrap());
            counts.sum::<usize>() == 3 * MAX_LINES
        });
    }
}
