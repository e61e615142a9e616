//! The options that say what a restore does with the grants that it brings back.

use clap::Args;
use veil_directory::extension::hold::OldViews;

/// Without either, a shared photo stays closed until its owner's devices have repeated what was lost.
#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct OldViewsArgs {
    /// Let the old grants work at once, even those that were revoked since. By default, a shared photo stays closed until
    /// its owner has logged in on all their devices, which repeat the revocations.
    #[arg(long, conflicts_with = "revoke_views")]
    keep_views: bool,
    /// Take every photo back from all its viewers, so that none of the old grants works. Owners then share again.
    #[arg(long)]
    revoke_views: bool,
}

impl OldViewsArgs {
    pub(crate) fn chosen(self) -> OldViews {
        match (self.keep_views, self.revoke_views) {
            (true, _) => OldViews::Keep,
            (_, true) => OldViews::Revoke,
            _ => OldViews::Hold,
        }
    }

    /// The same choice on another command line, with a leading space.
    pub(crate) fn typed(self) -> &'static str {
        match self.chosen() {
            OldViews::Hold => "",
            OldViews::Keep => " --keep-views",
            OldViews::Revoke => " --revoke-views",
        }
    }

    /// What users will notice.
    pub(crate) fn outcome(self) -> &'static str {
        match self.chosen() {
            OldViews::Hold => {
                "ask all users to log in on each device: an owner's shared photos stay closed until then"
            }
            OldViews::Keep => {
                "ask all users to log in on each device: what they took back opens again until then"
            }
            OldViews::Revoke => "ask all users to log in, and to share their photos again",
        }
    }
}
