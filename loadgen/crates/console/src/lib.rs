//! The output of the programs. The terminal may be gone or the disk full, and neither should end a run.

pub mod signals;

use std::{
    fmt::Display,
    io::{self, Write as _},
    process::ExitCode,
    sync::atomic::{AtomicBool, Ordering},
};

use clap::{ArgAction, Args};
use parking_lot::Mutex;
use veil_env::{
    os_error::{Plain, plain, with_causes},
    stdout_was_closed,
};

/// Standard output cannot be written.
#[derive(Debug, thiserror::Error)]
#[error("standard output cannot be written: {reason}")]
pub struct PrintError {
    /// The reason as text. It is not the `source` of this error, because messages would then contain it twice.
    reason: String,
}

impl From<io::Error> for PrintError {
    fn from(error: io::Error) -> Self {
        Self { reason: plain(&error.to_string()).into_owned() }
    }
}

/// Writes a line to standard error. Errors while writing are ignored.
pub fn aside(line: impl Display) {
    // Written at once, so that lines of other threads do not get mixed up with it.
    let _ = Aside.write_all(format!("{line}\n").as_bytes());
}

/// Like [`aside`], but writes nothing with `--quiet`.
pub fn remark(line: impl Display) {
    if !is_quiet() {
        aside(line);
    }
}

/// Prints an error to standard error.
pub fn error(error: impl Display) {
    aside(format_args!("error: {error}"));
}

/// Messages that are held back while something else uses the terminal.
static HELD: Mutex<Option<Vec<u8>>> = Mutex::new(None);
/// The maximum size of the messages that are held back, bytes. Further ones are dropped.
const MAX_HELD: usize = 64 << 10;

/// Writes to standard error, or to the held-back messages.
struct Aside;

impl io::Write for Aside {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match HELD.lock().as_mut() {
            Some(held) if held.len() + bytes.len() <= MAX_HELD => held.extend_from_slice(bytes),
            Some(_) => {}
            None => io::stderr().write_all(bytes)?,
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        io::stderr().flush()
    }
}

/// Holds back all messages to standard error until the guard is dropped.
#[doc(hidden)]
pub fn hold() -> Held {
    HELD.lock().get_or_insert_default();
    Held(())
}

/// Messages are held back while this value exists, and printed when it is dropped.
#[must_use]
#[doc(hidden)]
pub struct Held(());

impl Drop for Held {
    fn drop(&mut self) {
        let held = HELD.lock().take();
        let _ = io::stderr().write_all(&held.unwrap_or_default());
    }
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

/// Whether only results and errors should be printed.
pub fn is_quiet() -> bool {
    QUIET.load(Ordering::Relaxed)
}

/// Prints a complete text on standard output.
///
/// # Errors
/// If standard output is closed or cannot be written, because a reader may rely on the text.
pub fn print(text: &str) -> Result<(), PrintError> {
    print_bytes(text.as_bytes())
}

/// The same for bytes that need not be UTF-8, such as a path.
///
/// # Errors
/// As for [`print`].
pub fn print_bytes(bytes: &[u8]) -> Result<(), PrintError> {
    ensure_open()?;
    let mut out = io::stdout().lock();
    Ok(out.write_all(bytes).and_then(|()| out.flush())?)
}

fn ensure_open() -> Result<(), PrintError> {
    match stdout_was_closed() {
        true => Err(PrintError { reason: "it is closed".to_owned() }),
        false => Ok(()),
    }
}

/// Parses the command line. Prints the help or the error if necessary, and exits.
///
/// # Errors
/// The exit code if there is no command to run: 0 if help or version was printed, 2 otherwise.
pub fn parse<T: clap::Parser>() -> Result<T, ExitCode> {
    let matches = veil_env::arguments::parse(T::command(), std::env::args_os());
    matches.and_then(|mut matches| T::from_arg_matches_mut(&mut matches)).map_err(|answer| {
        let printed = answer.print().map_err(PrintError::from);
        if answer.exit_code() != 0 {
            return ExitCode::from(2);
        }
        match printed.and_then(|()| ensure_open()) {
            Ok(()) => ExitCode::SUCCESS,
            Err(unprinted) => {
                error(unprinted);
                ExitCode::from(2)
            }
        }
    })
}

/// An error and its causes, as one readable line.
pub fn sentence(error: &anyhow::Error) -> String {
    with_causes(error.as_ref())
}

/// Writes logs to standard error. Errors while writing are ignored.
pub fn init(verbosity: Verbosity) {
    use tracing_subscriber::EnvFilter;
    QUIET.store(verbosity.quiet, Ordering::Relaxed);
    let level = match (verbosity.quiet, verbosity.verbose) {
        (true, _) => "error",
        (false, 0) => "warn,openraft=error",
        (false, 1) => "info,openraft=error",
        (false, _) => "debug,openraft=info",
    };
    let filter = EnvFilter::try_from_default_env().unwrap_or_else(|_| EnvFilter::new(level));
    // https://no-color.org
    let coloured = std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty());
    let ansi = coloured && io::IsTerminal::is_terminal(&io::stderr());
    tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_ansi(ansi)
        .with_writer(|| Plain(Aside))
        // These errors would be logged to standard error, which has just failed.
        .log_internal_errors(false)
        .init();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_the_system_says_is_said_without_its_number() {
        let error = || io::Error::from_raw_os_error(28);
        let unprinted = PrintError::from(error()).to_string();
        assert_eq!(unprinted, "standard output cannot be written: no space left on the device");
        let chain = anyhow::Error::from(error()).context("cannot write a/b");
        assert_eq!(sentence(&chain), "cannot write a/b: no space left on the device");
    }
}
