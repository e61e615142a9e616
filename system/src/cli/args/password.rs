//! Gets a password from the user.

use std::path::{Path, PathBuf};

use anyhow::Context;
use clap::Args;
use veil_crypto::identity::Password;

use super::{file::read_secret, target::Confirmed};

/// The source of the password. It cannot be given on the command line, where other users could see it.
#[derive(Debug, Args)]
pub(crate) struct PasswordArgs {
    /// A file whose first line is the password. The environment variable VEIL_PASSWORD can be used instead.
    /// By default, you are asked for it on the terminal.
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
}

impl PasswordArgs {
    /// Whether a password was given, so that the terminal is not needed.
    pub(crate) fn is_given(&self) -> bool {
        self.password_file.is_some() || std::env::var_os("VEIL_PASSWORD").is_some()
    }

    /// Returns the user's password.
    pub(crate) fn read(&self, _: Confirmed) -> anyhow::Result<Password> {
        let text = match (&self.password_file, std::env::var_os("VEIL_PASSWORD")) {
            (Some(path), _) => read_secret(path)?,
            (None, Some(given)) => {
                given.into_string().map_err(|_| anyhow::anyhow!("VEIL_PASSWORD is not UTF-8"))?
            }
            (None, None) => prompt("Password: ")?,
        };
        Ok(Password::try_from(text)?)
    }

    /// Returns a new password. On the terminal, the user has to type it twice.
    pub(crate) fn read_new(&self, cluster: Confirmed) -> anyhow::Result<Password> {
        if self.is_given() {
            return new(self.read(cluster)?.into());
        }
        new_from_terminal()
    }
}

/// Reads a new password from a file, or from the terminal, where the user has to type it twice.
pub(crate) fn new_password(file: Option<&Path>, _: Confirmed) -> anyhow::Result<Password> {
    match file {
        Some(path) => new(read_secret(path)?),
        None => new_from_terminal(),
    }
}

/// Checks a new password. It must be long enough in every form in which it may be typed later.
fn new(typed: String) -> anyhow::Result<Password> {
    Password::try_from(veil_types::text::secret(&typed))?;
    Ok(Password::try_from(typed)?)
}

fn new_from_terminal() -> anyhow::Result<Password> {
    let password = new(prompt("New password: ")?)?;
    let again = prompt("The same again: ")?;
    anyhow::ensure!(String::from(password.clone()) == again, "the two passwords differ");
    Ok(password)
}

fn prompt(text: &str) -> anyhow::Result<String> {
    rpassword::prompt_password(text)
        .context("no password: set VEIL_PASSWORD or give a file (there is no terminal to ask on)")
}
