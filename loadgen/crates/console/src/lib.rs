//! The output of the programs. The terminal may be gone or the disk full, and neither should end a run.

pub mod reminders;
pub mod signals;
pub mod table;

use std::{
    fmt::Display,
    io::{self, Write as _},
    process::ExitCode,
    sync::OnceLock,
};

pub use veil_env::stderr::{Held, hold};
#[doc(inline)]
pub use veil_env::stderr::{Verbosity, init, is_quiet, is_verbose};
use veil_env::{
    help::Help,
    os_error::{plain, with_causes},
    stderr, stdout_was_closed,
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

type Listener = Box<dyn Fn(String) + Send + Sync>;

static LISTENER: OnceLock<Listener> = OnceLock::new();

/// Also passes each line of [`aside`] to `listener`, for a process whose standard error nobody sees. Only the first call counts.
pub fn listen(listener: Listener) {
    LISTENER.get_or_init(|| listener);
}

/// Writes a line to standard error. Errors while writing are ignored.
pub fn aside(line: impl Display) {
    LISTENER.get().inspect(|listener| listener(line.to_string()));
    // Written at once, so that lines of other threads do not get mixed up with it.
    stderr::write(format!("{line}\n").as_bytes());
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

/// Prints a complete text on standard output.
///
/// # Errors
/// If standard output is closed or cannot be written, because a reader may rely on the text.
pub fn print(text: &str) -> Result<(), PrintError> {
    print_bytes(text.as_bytes())
}

/// Like [`print`], but only with `--verbose`.
///
/// # Errors
/// As for [`print`].
pub fn print_detail(text: &str) -> Result<(), PrintError> {
    if is_verbose() { print(text) } else { Ok(()) }
}

/// Like [`print`], for bytes that need not be UTF-8, such as a path.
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
pub fn parse<T: clap::FromArgMatches>(program: clap::Command, help: Help) -> Result<T, ExitCode> {
    let arguments = Vec::from_iter(std::env::args_os());
    let matches = veil_env::arguments::parse(help.add_to(program, &arguments), arguments);
    matches.and_then(|matches| T::from_arg_matches(&matches)).map_err(|answer| {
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
