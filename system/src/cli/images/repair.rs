//! `veil repair`: completes an interrupted update of a sealed file.

use std::path::PathBuf;

use anyhow::Context;
use clap::Args;
use veil_env::files::interrupt::undisturbed;
use veil_user::SealedCopy;

use crate::cli::{
    args::file::LOCK_TIMEOUT,
    terminal::{
        escape::shown,
        print::{Form, Stream},
    },
};

/// Repair a sealed file whose update was interrupted.
///
/// The file then contains the old or the new permission block. Other damage cannot be repaired, and the file
/// is not changed.
#[derive(Debug, Args)]
pub(crate) struct RepairArgs {
    /// The sealed file.
    sealed: PathBuf,
}

pub(crate) fn run(args: &RepairArgs) -> anyhow::Result<()> {
    let path = shown(&args.sealed);
    let repaired = SealedCopy::open(&args.sealed, LOCK_TIMEOUT)
        .and_then(|mut copy| undisturbed(|| copy.repair()))
        .with_context(|| path.clone())?;
    let what = if repaired { "put in order" } else { "nothing to do" };
    Ok(Form::Text.say_done(Stream::Output, format_args!("{path}: {what}"), &serde_json::Value::Null)?)
}
