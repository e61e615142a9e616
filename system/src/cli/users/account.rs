//! `veil login`, `logout`, `sessions`, `passwd` and `rekey`.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use serde_json::{Value, json};
use veil_client::{ClientError, Credential};
use veil_crypto::identity::{Password, SessionId};
use veil_directory::{EndSession, EndSessions, Refusal};
use veil_env::system_clock;
use veil_types::UserName;
use veil_user::{Device, LoggedIn, Rekeyed, Repeated, Revocation, UserError};

use crate::cli::{
    ClusterArgs,
    args::{
        password::{PasswordArgs, new_password},
        session::{UserArgs, catch_up, kept_in},
    },
    complain,
    images::queue::or_queue,
    say, say_json,
    terminal::escape::{in_json, one_line, shown},
};

/// What the end of a session does not prevent.
const CAN_LOG_IN: &str = "devices that have your key or password can log in again";

/// Log in on this device.
///
/// Uses your key if it is on this device, otherwise your password. Stores a session token that only you can
/// read. The session ends with `veil logout`, or when it was not used for a week.
#[derive(Debug, Args)]
pub(crate) struct LoginArgs {
    /// Your name.
    user: UserName,
    /// Use the password even if the key is on this device.
    #[arg(long)]
    password: bool,
    #[command(flatten)]
    password_from: PasswordArgs,
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub(crate) async fn login(args: LoginArgs) -> anyhow::Result<()> {
    let LoginArgs { user, password, password_from, cluster } = args;
    let device = cluster.device()?;
    let by_password = password || password_from.is_given() || device.home.key(&user)?.is_none();
    let file =
        log_in(&device, &user, by_password.then(|| password_from.read(cluster.confirmed()?)).transpose()?)
            .await?;
    cluster.done(
        format_args!("{user} is logged in; {}", kept_in(&file)),
        json!({ "user": user.as_str(), "session_file": in_json(&file) }),
    )?;
    catch_up(&device.logged_in(Some(user)).await?).await;
    Ok(())
}

/// This device is locked out, or has missed a change of the user's key.
#[derive(Debug)]
pub(crate) struct KeyRefused(pub(crate) UserName);

impl std::error::Error for KeyRefused {}

impl std::fmt::Display for KeyRefused {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self(user) = self;
        write!(
            f,
            "{}: the cluster does not accept this device's key for {user}. Use your password (`veil login {user} \
             --password`), or give `veil join` or `veil open --join` a code: that of `veil pair` on another device, or a \
             recovery code, which an operator can make for you",
            ClientError::NotProven
        )
    }
}

/// Logs in with the password, or else the key. Returns the session's file.
pub(crate) async fn log_in(
    device: &Device,
    user: &UserName,
    password: Option<Password>,
) -> anyhow::Result<PathBuf> {
    let repeated = reconcile_key(device, user).await?;
    if let Some(password) = password.filter(|_| repeated != Some(Repeated::LockOut)) {
        return Ok(device.log_in(user, &Credential::Password(password)).await?);
    }
    match device.log_in(user, &Credential::Key(device.home.own_key(user)?)).await {
        Err(UserError::Client(ClientError::NotProven)) => Err(KeyRefused(user.clone()).into()),
        done => Ok(done?),
    }
}

/// Repeats a change of key that a restore has undone, and says so.
pub(super) async fn reconcile_key(device: &Device, user: &UserName) -> Result<Option<Repeated>, UserError> {
    let repeated = device.reconcile_key(user).await?;
    if let Some(repeated) = repeated {
        complain(repeated.explain(user));
    }
    Ok(repeated)
}

/// Says what a command has left open to a lost device.
fn warn_of_lost_device(who: &UserArgs, still_open: &str) {
    if !who.cluster.json {
        complain(format_args!("{still_open}. If one is lost: `veil devices lock-out`"));
    }
}

/// End your session on this device, or all of them.
#[derive(Debug, Args)]
pub(crate) struct LogoutArgs {
    /// End your sessions on all devices.
    #[arg(long)]
    all: bool,
    #[command(flatten)]
    who: UserArgs,
}

pub(crate) async fn logout(args: LogoutArgs) -> anyhow::Result<()> {
    let LogoutArgs { all, who } = args;
    let me = who.logged_in().await?;
    let (request, user, deadline) = (me.client.request_id(), me.user.clone(), who.cluster.deadline());
    let ended = match all {
        true => {
            me.client.end_sessions(EndSessions { user, keep: None }).request(request).deadline(deadline).await
        }
        false => {
            let end = EndSession { user, session: me.session.token.id() };
            me.client.end_session(end).request(request).deadline(deadline).await.map(|()| 1)
        }
    };
    let count = match ended {
        // The session has already ended: it has expired, was ended from another device, or an earlier answer was lost.
        Err(ClientError::Refused(Refusal::NoSession)) => 0,
        Err(error) if error.is_unanswered() && all => {
            return Err(anyhow::Error::new(error).context(
                "only the cluster can end all sessions; without --all, this device is logged out anyway",
            ));
        }
        Err(error) if error.is_unanswered() => return log_out_here(&me, &who),
        ended => ended?,
    };
    me.home.forget_session(&me.user)?;
    who.cluster.done(
        format_args!(
            "{} is logged out ({count} {})",
            me.user,
            if count == 1 { "session" } else { "sessions" }
        ),
        json!({ "user": me.user.as_str(), "sessions_ended": count }),
    )?;
    if all {
        warn_of_lost_device(&who, CAN_LOG_IN);
    }
    Ok(())
}

fn log_out_here(me: &LoggedIn, who: &UserArgs) -> anyhow::Result<()> {
    me.abandon_session()?;
    complain("the cluster does not answer, so it ends the session at your next login here, or within a week");
    if !me.queue().is_empty().unwrap_or(true) {
        complain("your queued changes, including revocations, are not in effect until you log in here again");
    }
    who.cluster.done(
        format_args!("{} is logged out on this device", me.user),
        json!({ "user": me.user.as_str(), "sessions_ended": 0 }),
    )
}

/// List your sessions, or end some.
///
/// A device that has your key or password can log in again. For a lost one, use `veil devices lock-out`.
#[derive(Debug, Args)]
pub(crate) struct SessionsArgs {
    #[command(subcommand)]
    command: Option<SessionsCommand>,
    #[command(flatten)]
    who: UserArgs,
}

#[derive(Debug, Subcommand)]
enum SessionsCommand {
    /// End one session.
    Revoke {
        /// The session as shown in the list, or enough of its first digits to be unique.
        session: String,
    },
    /// End all sessions except the one on this device.
    RevokeOthers,
}

pub(crate) async fn sessions(args: SessionsArgs) -> anyhow::Result<()> {
    let SessionsArgs { command, who } = args;
    let me = who.logged_in().await?;
    let later = command.as_ref().map(|command| match command {
        SessionsCommand::Revoke { session } => Revocation::Session(Some(session.clone())),
        SessionsCommand::RevokeOthers => Revocation::Session(None),
    });
    or_queue(list_or_end(&me, command, &who).await, &me, &who.cluster, later)
}

async fn list_or_end(me: &LoggedIn, command: Option<SessionsCommand>, who: &UserArgs) -> anyhow::Result<()> {
    let (user, own) = (me.user.clone(), me.session.token.id());
    let deadline = who.cluster.deadline();
    let listed = me.client.sessions(user.clone()).deadline(deadline).await?;
    let request = me.client.request_id();
    match command {
        None => {
            let now = system_clock()();
            let rows = listed.iter().map(|(id, session)| {
                json!({
                    "session": id.to_string(),
                    "device": session.device,
                    "began_ms": session.began_ms,
                    "expires_ms": session.expires_ms,
                    "this_device": *id == own,
                })
            });
            if who.cluster.json {
                say_json(&Value::from_iter(rows))?;
                return Ok(());
            }
            say(format_args!("{:16}  {:>10}  {:>10}  DEVICE", "SESSION", "BEGAN", "ENDS IN"))?;
            for (id, session) in &listed {
                let here = if *id == own { " (this one)" } else { "" };
                let (began, ends) =
                    (now.saturating_sub(session.began_ms), session.expires_ms - now.min(session.expires_ms));
                let (id, device) = (&id.to_string()[..16], one_line(&session.device));
                say(format_args!("{id}  {:>6} ago  {:>10}  {device}{here}", span(began), span(ends)))?;
            }
        }
        Some(SessionsCommand::Revoke { session }) => {
            let matching: Vec<SessionId> =
                listed.iter().map(|(id, _)| *id).filter(|id| id.to_string().starts_with(&session)).collect();
            let [found] = matching[..] else {
                anyhow::bail!("{session:?} matches {} of your sessions, expected 1", matching.len());
            };
            me.client
                .end_session(EndSession { user, session: found })
                .request(request)
                .deadline(deadline)
                .await?;
            if found == own {
                me.home.forget_session(&me.user)?;
            }
            who.cluster.done(format_args!("session {found} is ended"), json!({ "sessions_ended": 1 }))?;
            warn_of_lost_device(who, CAN_LOG_IN);
        }
        Some(SessionsCommand::RevokeOthers) => {
            let count = me
                .client
                .end_sessions(EndSessions { user, keep: Some(own) })
                .request(request)
                .deadline(deadline)
                .await?;
            who.cluster
                .done(format_args!("other sessions ended: {count}"), json!({ "sessions_ended": count }))?;
            warn_of_lost_device(who, CAN_LOG_IN);
        }
    }
    Ok(())
}

/// An approximate duration.
pub(super) fn span(ms: u64) -> String {
    match ms / 1_000 {
        s @ 0..120 => format!("{s} s"),
        s @ 120..7_200 => format!("{} min", s / 60),
        s @ 7_200..172_800 => format!("{} h", s / 3_600),
        s => format!("{} d", s / 86_400),
    }
}

/// Change your password.
///
/// You need the old password, or your key if you have no password yet (--key). Your sessions on other devices
/// end, but those that have your key can log in again. For a lost device, use `veil devices lock-out`.
#[derive(Debug, Args)]
pub(crate) struct PasswdArgs {
    /// Authenticate with your key instead of the old password.
    #[arg(long)]
    key: bool,
    /// A file whose first line is the new password. By default, you are asked for it on the terminal.
    #[arg(long, value_name = "FILE")]
    new_password_file: Option<PathBuf>,
    #[command(flatten)]
    old: PasswordArgs,
    #[command(flatten)]
    who: UserArgs,
}

pub(crate) async fn passwd(args: PasswdArgs) -> anyhow::Result<()> {
    let PasswdArgs { key, new_password_file, old, who } = args;
    let me = who.logged_in().await?;
    let credential = match key {
        true => Credential::Key(me.home.own_key(&me.user)?),
        false => Credential::Password(old.read(who.cluster.confirmed()?)?),
    };
    let new = new_password(new_password_file.as_deref(), who.cluster.confirmed()?)?;
    let (request, user) = (me.client.request_id(), me.user.clone());
    let ended = me
        .client
        .set_password(user, new, &credential)
        .request(request)
        .deadline(who.cluster.deadline())
        .await?;
    who.cluster.done(
        format_args!("{} has a new password; other sessions ended: {ended}", me.user),
        json!({ "user": me.user.as_str(), "sessions_ended": ended }),
    )?;
    warn_of_lost_device(&who, "devices that have your key can log in again until `veil rekey`");
    Ok(())
}

/// Change your key.
///
/// Generates a new key pair. You need the old key, or your password if the old key is lost (--password). Your
/// sessions on other devices end, they have to be paired again, and your recovery code is cancelled. Images that you have
/// sealed still name the old key. Your password stays valid: for a lost device, use `veil devices lock-out`.
#[derive(Debug, Args)]
pub(crate) struct RekeyArgs {
    /// Authenticate with your password instead of the old key.
    #[arg(long)]
    password: bool,
    #[command(flatten)]
    password_from: PasswordArgs,
    #[command(flatten)]
    who: UserArgs,
}

pub(crate) async fn rekey(args: RekeyArgs) -> anyhow::Result<()> {
    let RekeyArgs { password, password_from, who } = args;
    let me = who.logged_in().await?;
    let credential = match password {
        true => Credential::Password(password_from.read(who.cluster.confirmed()?)?),
        false => Credential::Key(me.home.own_key(&me.user)?),
    };
    let Rekeyed { key, path: file, sessions_ended: ended } = me.rekey(&credential).await?;
    who.cluster.done(
        format_args!("{} has a new key, in {}; other sessions ended: {ended}", me.user, shown(&file)),
        json!({ "user": me.user.as_str(), "public_key": key.to_string(), "sessions_ended": ended }),
    )?;
    warn_of_lost_device(
        &who,
        "pair your other devices again, and make a new recovery code. Devices that have your password can still log in",
    );
    Ok(())
}
