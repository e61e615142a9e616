//! `veil pair`, `veil recovery-code` and `veil delete-account`.

use clap::Args;
use serde_json::json;
use veil_client::Credential;
use veil_types::UserName;
use veil_user::PAIRING_LIFETIME;

use crate::cli::{
    args::{password::PasswordArgs, session::UserArgs},
    complain,
    terminal::confirm::ConfirmArgs,
};

/// Print a code that adds another device to your account.
///
/// On the other device, type `veil join CODE`, or paste the code into the page that `veil open` shows. It gets your key,
/// and its peer fetches your photos while both devices are online. The code works once, for ten minutes. Whoever uses it
/// becomes you: send it to nobody else.
#[derive(Debug, Args)]
pub(crate) struct PairArgs {
    #[command(flatten)]
    who: UserArgs,
}

pub(crate) async fn pair(PairArgs { who }: PairArgs) -> anyhow::Result<()> {
    let me = who.logged_in().await?.enrolled().await?;
    // Once a node has answered, the authority is known.
    me.client.leader().deadline(who.cluster.deadline()).await?;
    let code = me.pairing_code(who.cluster.authority()?).await?.to_text()?;
    who.cluster.print(&code, json!({ "code": code, "valid_ms": PAIRING_LIFETIME.as_millis() as u64 }))?;
    if !who.cluster.json {
        complain(
            "on your other device, within ten minutes: `veil join`, and this text. Give it to nobody else",
        );
    }
    Ok(())
}

/// Print a code that gets you back into your account if all your devices are lost.
///
/// Keep it away from this device: whoever has it can become you. To use it, type `veil join CODE`, or paste it into the page
/// of `veil open`. That works once, and locks out all other devices. A newer code, a new key or a lock-out cancels it.
#[derive(Debug, Args)]
pub(crate) struct RecoveryCodeArgs {
    /// Make the code for a user who cannot log in. Needs --operator.
    #[arg(long = "for", value_name = "USER")]
    locked_out: Option<UserName>,
    #[command(flatten)]
    who: UserArgs,
}

pub(crate) async fn recovery_code(
    RecoveryCodeArgs { locked_out, who }: RecoveryCodeArgs,
) -> anyhow::Result<()> {
    let device = who.cluster.device()?;
    // Once a node has answered, the authority is known.
    device.client.leader().deadline(who.cluster.deadline()).await?;
    let authority = who.cluster.authority()?;
    let code = match &locked_out {
        Some(user) => device.recovery_code(user, authority, None).await?,
        None => who.logged_in().await?.recovery_code(authority).await?,
    };
    let user = code.user();
    let text = code.to_text()?;
    who.cluster.print(&text, json!({ "user": user.as_str(), "code": text }))?;
    if !who.cluster.json {
        let advice =
            if locked_out.is_some() { "Give it to nobody else" } else { "Keep it away from this device" };
        complain(format_args!(
            "`veil join` with this code logs in as {user}, once, and locks out all other devices. {advice}"
        ));
    }
    Ok(())
}

/// Delete your account, with all your images. This cannot be undone.
///
/// Your images are withdrawn, you leave your groups, and no device can log in again. Your key and your sealed files are
/// deleted from this device; kept originals stay, and the command names all that remains. Your peer here ends. If the drive
/// of your library is missing, or you keep copies for others, you are asked first. Your name stays taken, so that nobody can pose as you.
#[derive(Debug, Args)]
pub(crate) struct DeleteAccountArgs {
    /// Your name, to confirm.
    name: UserName,
    #[command(flatten)]
    confirm: ConfirmArgs,
    #[command(flatten)]
    password: PasswordArgs,
    #[command(flatten)]
    who: UserArgs,
}

pub(crate) async fn delete_account(args: DeleteAccountArgs) -> anyhow::Result<()> {
    let DeleteAccountArgs { name, confirm, password, who } = args;
    let me = who.session().await?;
    anyhow::ensure!(name == me.user, "you are logged in as {}, not as {name}: nothing is deleted", me.user);
    let credential = match me.home.key(&name)? {
        Some(key) if !password.is_given() => Credential::Key(key),
        _ => Credential::Password(password.read(who.cluster.confirmed()?)?),
    };
    let (withdrawn, remnants) =
        confirm.run(async |is_forced| veil_peer::delete_account(&me, &credential, is_forced).await).await?;
    let remnants = Vec::from_iter(remnants.iter().map(ToString::to_string));
    let lines = String::from_iter(remnants.iter().map(|what| format!("\nthis remains: {what}")));
    who.cluster.done(
        format_args!("the account of {name} is deleted; images withdrawn: {withdrawn}{lines}"),
        json!({ "user": name.as_str(), "withdrawn": withdrawn, "remains": remnants }),
    )
}
