//! Asks before a command destroys what may be somebody's last copy.

use std::io::{self, BufRead as _, IsTerminal as _, Read as _, Write as _};

use clap::Args;
use veil_peer::DeleteError;
use veil_types::ImageId;
use veil_user::Revocation;

use super::escape::one_line;

/// Maximum length of an answer, bytes.
const MAX_ANSWER: u64 = 1_024;

/// Options of all commands that delete photos.
#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct ConfirmArgs {
    /// Do not ask before destroying what may be somebody's last copy. Without a terminal, the command refuses that otherwise.
    #[arg(long)]
    force: bool,
}

impl ConfirmArgs {
    /// What waits in the queue if the cluster does not answer.
    pub(crate) fn queued(self, images: Vec<ImageId>) -> Revocation {
        if self.force { Revocation::ForcedWithdraw(images) } else { Revocation::Withdraw(images) }
    }

    /// Runs a deletion, whose argument says whether it is forced. If it has to be, asks the user, and runs it again.
    pub(crate) async fn run<T>(
        self,
        delete: impl AsyncFn(bool) -> Result<T, DeleteError>,
    ) -> anyhow::Result<T> {
        match delete(self.force).await {
            Err(reason @ (DeleteError::LastCopies(_) | DeleteError::NoLibrary(_))) => {
                anyhow::ensure!(
                    is_confirmed(&reason)?,
                    "nothing is deleted: {reason}. --force does it anyway"
                );
                Ok(delete(true).await?)
            }
            deleted => Ok(deleted?),
        }
    }
}

fn is_confirmed(reason: &DeleteError) -> io::Result<bool> {
    if !io::stdin().is_terminal() {
        return Ok(false);
    }
    // Standard output is reserved for the result.
    write!(io::stderr(), "veil: {}. Go on? [y/N] ", one_line(&reason.to_string()))?;
    let mut answer = String::new();
    io::stdin().lock().take(MAX_ANSWER).read_line(&mut answer)?;
    Ok(matches!(answer.trim().to_lowercase().as_str(), "y" | "yes"))
}
