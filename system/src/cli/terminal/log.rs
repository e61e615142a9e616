//! Writes the log to standard error without ever blocking or ending the program.

use std::{
    io::{self, Write},
    sync::{
        OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use clap::{ArgAction, Args};
use crossbeam_channel::{Sender, bounded};
use veil_env::os_error::Plain;

/// Maximum number of lines that wait to be written. Further ones are dropped.
const LINES: usize = 1_024;
/// How long to wait for the last lines when the program ends.
const TIMEOUT: Duration = Duration::from_millis(200);

/// The channel to the writer thread, once it is running.
static DETACHED: OnceLock<Sender<Line>> = OnceLock::new();

enum Line {
    Text(Vec<u8>),
    /// Reply when all earlier lines are written.
    Settle(Sender<()>),
}

/// How much is said beside the result.
#[derive(Debug, Clone, Copy, Default, Args)]
pub(crate) struct Verbosity {
    /// Print only results and errors.
    #[arg(short, long, global = true, conflicts_with = "verbose")]
    quiet: bool,
    /// Log what happens; twice for details. The variable RUST_LOG selects more precisely.
    #[arg(short, long, global = true, action = ArgAction::Count)]
    verbose: u8,
}

static QUIET: AtomicBool = AtomicBool::new(false);

/// Whether only results and errors should be printed.
pub(crate) fn is_quiet() -> bool {
    QUIET.load(Ordering::Relaxed)
}

/// Logs to standard error. `RUST_LOG` takes precedence over the options.
pub(crate) fn init(verbosity: Verbosity) {
    QUIET.store(verbosity.quiet, Ordering::Relaxed);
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

/// Moves writing to a separate thread, so that a reader that stops reading does not block the program.
///
/// # Errors
/// If the thread cannot be started.
pub(crate) fn detach() -> io::Result<()> {
    let (sender, lines) = bounded::<Line>(LINES);
    std::thread::Builder::new().name("veil-says".to_owned()).spawn(move || {
        for line in lines {
            match line {
                Line::Text(line) => write(&line),
                Line::Settle(settled) => drop(settled),
            }
        }
    })?;
    // This only fails if there is a writer thread already.
    let _ = DETACHED.set(sender);
    Ok(())
}

/// Waits a short time until all lines are written.
pub(crate) fn settle() {
    let Some(sender) = DETACHED.get() else { return };
    let (settled, waiting) = bounded(0);
    if sender.send_timeout(Line::Settle(settled), TIMEOUT).is_ok() {
        // The writer replies by dropping the sender.
        let _ = waiting.recv_timeout(TIMEOUT);
    }
}

/// This may fail because nobody reads the log, or the disk is full.
fn write(line: &[u8]) {
    let _ = io::stderr().write_all(line);
}

struct Out;

impl Write for Out {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        match DETACHED.get() {
            Some(sender) => drop(sender.try_send(Line::Text(line.to_vec()))),
            None => write(line),
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
