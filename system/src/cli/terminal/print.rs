//! Prints answers to standard output, and messages to standard error.
//!
//! All commands print through this module. If an answer cannot be written, the command fails, so that a
//! script never mistakes missing output for an empty list.

use std::{
    fmt::Display,
    io::{self, ErrorKind, Write as _},
    process::ExitCode,
};

use serde_json::Value;
use veil_env::{os_error::plain, stderr::is_quiet, stdout_was_closed};

use super::escape;

/// The exit code if the reader of the output has stopped reading. Shells report the same code for programs
/// that end by SIGPIPE.
const PIPE_CLOSED: u8 = 141;

/// Standard output could not be written.
#[derive(Debug, thiserror::Error)]
#[error("{}standard output cannot be written: {error}", self.before())]
pub(crate) struct Unprinted {
    /// What the command has done nevertheless.
    done: Option<String>,
    error: io::Error,
}

impl Unprinted {
    /// Adds what was done before printing failed.
    pub(crate) fn after(self, done: String) -> Self {
        Self { done: Some(done), ..self }
    }

    fn before(&self) -> String {
        self.done.as_ref().map_or(String::new(), |done| format!("{done}; "))
    }

    /// The exit code. Prints the error first, unless the reader has stopped reading.
    pub(crate) fn exit(&self) -> ExitCode {
        if self.error.kind() == ErrorKind::BrokenPipe {
            return ExitCode::from(PIPE_CLOSED);
        }
        fail(self);
        ExitCode::FAILURE
    }
}

impl From<io::Error> for Unprinted {
    fn from(error: io::Error) -> Self {
        Self { done: None, error }
    }
}

/// Prints one or several lines.
pub(crate) fn say(text: impl Display) -> Result<(), Unprinted> {
    put(&escape::lines(&text.to_string()))
}

/// Prints JSON on one line.
pub(crate) fn say_json(value: &Value) -> Result<(), Unprinted> {
    put(&escape::json_text(value))
}

/// The format of an answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Form {
    /// Text for people.
    Text,
    /// JSON for scripts.
    Json,
}

impl Form {
    pub(crate) fn json_if(json: bool) -> Self {
        if json { Self::Json } else { Self::Text }
    }

    /// Prints what was done. If that fails, the error contains it.
    pub(crate) fn say_done(self, on: Stream, text: impl Display, value: &Value) -> Result<(), Unprinted> {
        let text = text.to_string();
        let line = match self {
            Self::Json => escape::json_text(value),
            Self::Text => escape::lines(&text).into_owned(),
        };
        match on {
            Stream::Output => put(&line).map_err(|unprinted| Unprinted { done: Some(text), ..unprinted }),
            Stream::Error => {
                complain_in_full(&line);
                Ok(())
            }
        }
    }
}

/// The stream for a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stream {
    /// Standard output.
    Output,
    /// Standard error, if standard output contains a file.
    Error,
}

/// Prints why a command has failed.
pub(crate) fn fail(text: impl Display) {
    complain_in_full(&escape::lines(&plain(&format!("error: {text}"))));
}

/// Prints a message to standard error, unless only errors should be printed. Ignores errors, because there is nowhere
/// else to report them.
pub(crate) fn complain(text: impl Display) {
    if is_quiet() {
        return;
    }
    complain_in_full(&escape::lines(&plain(&format!("veil: {text}"))));
}

fn complain_in_full(text: &str) {
    let _ = io::stderr().write_all(format!("{text}\n").as_bytes());
}

/// Flushes every line, so that nothing is lost when the program ends.
fn put(text: &str) -> Result<(), Unprinted> {
    put_with(|out| out.write_all(format!("{text}\n").as_bytes()))
}

/// Calls `put` with standard output, and flushes it.
pub(crate) fn put_with(put: impl FnOnce(&mut io::Stdout) -> io::Result<()>) -> Result<(), Unprinted> {
    if stdout_was_closed() {
        return Err(io::Error::from(rustix::io::Errno::BADF).into());
    }
    let mut out = io::stdout();
    put(&mut out)?;
    Ok(out.flush()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_done_is_told_with_what_could_not_be_said() {
        let full = || io::Error::from(ErrorKind::StorageFull);
        let only = Unprinted::from(full()).to_string();
        assert!(only.starts_with("standard output cannot be written: "), "{only}");
        let done = Unprinted { done: Some("photo.png is sealed".to_owned()), error: full() }.to_string();
        assert!(done.starts_with("photo.png is sealed; standard output cannot be written: "), "{done}");
    }
}
