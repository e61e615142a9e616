//! The option for the home folder.

use std::path::PathBuf;

use anyhow::Context;
use clap::Args;
use veil_user::Home;

use super::help::CONNECTION;

/// The option for the home folder.
#[derive(Debug, Clone, Default, Args)]
pub(super) struct HomeArgs {
    /// The folder for users' keys and sessions (DIR/users) and known nodes (DIR/known_nodes). The default is
    /// the configuration folder of this account, such as ~/.config/veil.
    #[arg(long, env = "VEIL_HOME", value_name = "DIR", help_heading = CONNECTION)]
    home: Option<PathBuf>,
}

impl HomeArgs {
    pub(super) fn home(&self) -> anyhow::Result<Home> {
        let home = self.home.clone().map(Home::new).or_else(Home::of_account);
        home.context("this account has no home folder: say where keys are kept, with --home DIR")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_says_where_keys_are_kept_finds_them_there() {
        let folder = PathBuf::from("keys");
        assert_eq!(HomeArgs { home: Some(folder.clone()) }.home().unwrap().folder(), folder);
    }
}
