//! `veil reveal`: returns the data that `veil hide` has hidden.

use std::{
    io::{IsTerminal, Write as _},
    path::PathBuf,
};

use anyhow::Context;
use clap::Args;
use veil_crypto::seal;
use veil_env::files::Readers;

use crate::cli::{
    args::{
        file::{LOCK_TIMEOUT, ensure_read_once},
        passphrase::PassphraseArgs,
    },
    ensure_apart, read_sealed,
    terminal::{
        escape::shown,
        output::{ForceArgs, Output, STANDARD},
        print::put_with,
    },
};

/// Return the data that `veil hide` has hidden in a picture.
#[derive(Debug, Args)]
pub(crate) struct RevealArgs {
    /// The picture; - for standard input.
    picture: PathBuf,
    /// Where to write the data; only you can read the file. The default is standard output, or -.
    #[arg(short, long, value_name = "FILE")]
    output: Option<PathBuf>,
    #[command(flatten)]
    force: ForceArgs,
    #[command(flatten)]
    passphrase: PassphraseArgs,
}

pub(crate) fn run(args: &RevealArgs) -> anyhow::Result<()> {
    let RevealArgs { picture, output, force, passphrase } = args;
    let name = || shown(picture);
    ensure_read_once([Some(picture.as_path()), passphrase.file()].into_iter().flatten())?;
    let file = read_sealed(picture, LOCK_TIMEOUT)?;
    // Check this before asking for a passphrase.
    seal::check_hidden(&file).with_context(name)?;
    let output = match output.as_deref().filter(|output| output.as_os_str() != STANDARD) {
        Some(output) => {
            ensure_apart(picture, output)?;
            Some(Output::prepare(output, force.existing(), Readers::Owner, 0)?)
        }
        None => None,
    };
    let passphrase = passphrase.read(false)?;
    let bytes = seal::reveal(&file, &passphrase).with_context(name)?;
    if let Some(output) = output {
        return output.write(&bytes);
    }
    let text = std::str::from_utf8(&bytes)
        .is_ok_and(|text| !text.contains(|c: char| c.is_control() && !c.is_whitespace()));
    anyhow::ensure!(
        text || !std::io::stdout().is_terminal(),
        "the {} hidden bytes are not text: write them to a file with --output",
        bytes.len()
    );
    Ok(put_with(|out| {
        out.write_all(&bytes)?;
        match out.is_terminal() && !bytes.ends_with(b"\n") {
            true => out.write_all(b"\n"),
            false => Ok(()),
        }
    })?)
}
