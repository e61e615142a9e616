//! Shell completions and man pages, generated from the definition of the command line.

use std::path::PathBuf;

use anyhow::Context;
use clap::Subcommand;
use clap_complete::Shell;
use loadgen_console as console;

/// Commands about the command line itself.
#[derive(Debug, Subcommand)]
pub enum ShellCommand {
    /// Print completions for a shell.
    ///
    /// For bash, add `source <(PROGRAM completions bash)` to ~/.bashrc, where PROGRAM is the name of this program.
    Completions {
        /// The shell that is to read the completions.
        shell: Shell,
    },
    /// Write man pages to a folder. Used when a release is made.
    #[command(hide = true)]
    Manual {
        /// The folder, which exists.
        folder: PathBuf,
    },
}

impl ShellCommand {
    /// Carries it out for a program.
    ///
    /// # Errors
    /// If the result cannot be written.
    pub fn run(&self, mut program: clap::Command) -> anyhow::Result<()> {
        match self {
            Self::Completions { shell } => {
                let (name, mut script) = (program.get_name().to_owned(), Vec::new());
                clap_complete::generate(*shell, &mut program, name, &mut script);
                Ok(console::print_bytes(&script)?)
            }
            Self::Manual { folder } => clap_mangen::generate_to(program, folder)
                .with_context(|| format!("{}: cannot be written", folder.display())),
        }
    }
}
