//! `veil repair`: completes an interrupted update of a sealed file.

use std::path::PathBuf;

use anyhow::Context;
use clap::Args;
use veil_env::files::interrupt::undisturbed;
use veil_user::SealedCopy;

use super::{
    escape::shown,
    file::LOCK_TIMEOUT,
    print::{Form, Stream},
};

/// Repair a sealed file whose update was interrupted.
///
/// The file then contains the old or the new permission block. Other damage cannot be repaired, and the file
/// is not changed.
#[derive(Debug, Args)]
pub(super) struct RepairArgs {
    /// The sealed file.
    sealed: PathBuf,
}

pub(super) fn run(args: &RepairArgs) -> anyhow::Result<()> {
    let path = shown(&args.sealed);
    let repaired = SealedCopy::open(&args.sealed, LOCK_TIMEOUT)
        .and_then(|mut copy| undisturbed(|| copy.repair()))
        .with_context(|| path.clone())?;
    let what = if repaired { "put in order" } else { "nothing to do" };
    Ok(Form::Text.say_done(Stream::Output, format_args!("{path}: {what}"), &serde_json::Value::Null)?)
}
