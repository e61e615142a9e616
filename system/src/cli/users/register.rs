//! `veil register`: creates an account.

use clap::Args;
use serde_json::json;
use veil_client::Credential;
use veil_types::UserName;
use veil_user::{UserError, UserKey};

use crate::cli::{
    ClusterArgs,
    args::password::PasswordArgs,
    terminal::escape::{in_json, shown},
};

/// Create an account and log in.
///
/// Generates a key pair on this device and sends the public key to the cluster, which also stores a hash of
/// the password. With the password, you can log in on devices without the key. An existing key is used.
#[derive(Debug, Args)]
pub(crate) struct RegisterArgs {
    /// The user name: up to 64 characters from a-z 0-9 . _ -
    user: UserName,
    /// Set no password: you can only log in with the key.
    #[arg(long, conflicts_with = "password_file")]
    no_password: bool,
    #[command(flatten)]
    password: PasswordArgs,
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub(crate) async fn run(args: RegisterArgs) -> anyhow::Result<()> {
    let RegisterArgs { user, no_password, password, cluster } = args;
    let password = match no_password {
        true => None,
        false => Some(password.read_new(cluster.confirmed()?)?),
    };
    let device = cluster.device()?;
    let UserKey { pair, path: file, .. } = device.register(&user, password, None).await?;
    let key = pair.public();
    let logged_in = device.log_in(&user, &Credential::Key(pair)).await;
    let session = logged_in
        .map_err(|error| UserError::RegisteredOnly { user: user.clone(), error: Box::new(error) })?;
    cluster.done(
        format_args!("{user} is registered and logged in; the key is in {}", shown(&file)),
        json!({
            "user": user.as_str(),
            "public_key": key.to_string(),
            "key_file": in_json(&file),
            "session_file": in_json(&session),
        }),
    )?;
    Ok(())
}
