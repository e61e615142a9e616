//! Gets a passphrase from the user.

use std::path::{Path, PathBuf};

use anyhow::Context;
use clap::Args;

use super::file::read_secret;

/// Maximum length of a passphrase, bytes.
const LONGEST: u64 = 4_096;

/// The source of the passphrase. By default, the user is asked for it on the terminal. It cannot be given on
/// the command line, where other users could see it.
#[derive(Debug, Args)]
pub(crate) struct PassphraseArgs {
    /// A file whose first line is the passphrase. The environment variable VEIL_PASSPHRASE can be used
    /// instead.
    #[arg(long, value_name = "FILE")]
    passphrase_file: Option<PathBuf>,
}

impl PassphraseArgs {
    /// The file with the passphrase, if one was given.
    pub(crate) fn file(&self) -> Option<&Path> {
        self.passphrase_file.as_deref()
    }

    /// Returns the passphrase. The user has to type a `new` one twice.
    pub(crate) fn read(&self, new: bool) -> anyhow::Result<String> {
        let passphrase = match (&self.passphrase_file, std::env::var_os("VEIL_PASSPHRASE")) {
            (Some(path), _) => read_secret(path)?,
            (None, Some(given)) => {
                given.into_string().map_err(|_| anyhow::anyhow!("VEIL_PASSPHRASE is not UTF-8"))?
            }
            (None, None) => ask(new)?,
        };
        anyhow::ensure!(!passphrase.is_empty(), "the passphrase is empty");
        let length = passphrase.len() as u64;
        anyhow::ensure!(length <= LONGEST, "the passphrase is {length} bytes long, the limit is {LONGEST}");
        Ok(passphrase)
    }
}

fn ask(new: bool) -> anyhow::Result<String> {
    // Use the terminal even if standard input is redirected.
    let prompt = |text| {
        rpassword::prompt_password(text).context(
            "no passphrase: set VEIL_PASSPHRASE or give --passphrase-file (there is no terminal to ask on)",
        )
    };
    let passphrase = prompt("Passphrase: ")?;
    if new {
        anyhow::ensure!(passphrase == prompt("The same again: ")?, "the two passphrases differ");
    }
    Ok(passphrase)
}
