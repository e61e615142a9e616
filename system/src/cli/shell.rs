//! `veil completions`, and the man pages of a release. Both are generated from the definition of the command line.

use std::path::PathBuf;

use anyhow::Context;
use clap::{Args, CommandFactory as _};
use clap_complete::Shell;

use super::{Cli, terminal::print::put_with};

/// Print completions for a shell.
///
/// For bash, add `source <(veil completions bash)` to ~/.bashrc.
#[derive(Debug, Args)]
pub(super) struct CompletionsArgs {
    /// The shell that is to read the completions.
    shell: Shell,
}

/// Write man pages to a folder. Used when a release is made.
#[derive(Debug, Args)]
#[command(hide = true)]
pub(super) struct ManualArgs {
    /// The folder, which exists.
    folder: PathBuf,
}

pub(super) fn completions(args: &CompletionsArgs) -> anyhow::Result<()> {
    let mut script = Vec::new();
    clap_complete::generate(args.shell, &mut Cli::command(), "veil", &mut script);
    Ok(put_with(|out| std::io::Write::write_all(out, &script))?)
}

pub(super) fn manual(args: &ManualArgs) -> anyhow::Result<()> {
    let written = clap_mangen::generate_to(Cli::command(), &args.folder);
    written.with_context(|| format!("{}: cannot be written", args.folder.display()))
}
