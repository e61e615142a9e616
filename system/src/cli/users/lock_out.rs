//! `veil devices`: lists a user's devices, and locks some out.

use anyhow::Context as _;
use clap::{Args, Subcommand};
use serde_json::{Value, json};
use veil_client::Credential;
use veil_directory::extension::device::{Account, ListedDevice};
use veil_env::system_clock;
use veil_user::{DeviceList, Revocation, short_id};

use super::account::span;
use crate::cli::{
    args::{password::PasswordArgs, session::UserArgs},
    images::queue::or_queue,
    say, say_json,
    terminal::escape::one_line,
};

/// List your devices, or lock out a lost one.
///
/// A device stays listed after its session has ended, because it may still have your key.
#[derive(Debug, Args)]
#[command(mut_args(|option| option.global(true)))]
pub(crate) struct DevicesArgs {
    #[command(subcommand)]
    command: Option<DevicesCommand>,
    #[command(flatten)]
    who: UserArgs,
}

#[derive(Debug, Subcommand)]
enum DevicesCommand {
    /// Lock a device out of your account.
    ///
    /// Replaces your key, and cancels your password, recovery code and pairing codes, which the device may know.
    /// Devices that were paired with this one get the new key automatically, unless they were paired through the lost
    /// device. The command names the others, which have to be paired again. It needs your password only if your key is
    /// not on this device.
    LockOut(LockOutArgs),
}

#[derive(Debug, Args)]
struct LockOutArgs {
    /// The device's name, or its id as shown in the list.
    #[arg(required_unless_present = "others", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    device: Option<String>,
    /// Lock out all devices but this one, including unlisted ones and copies of this home folder.
    #[arg(long, conflicts_with = "device")]
    others: bool,
    #[command(flatten)]
    password: PasswordArgs,
}

pub(crate) async fn run(DevicesArgs { command, who }: DevicesArgs) -> anyhow::Result<()> {
    match command {
        None => list(&who).await,
        Some(DevicesCommand::LockOut(args)) => lock_out(args, &who).await,
    }
}

async fn list(who: &UserArgs) -> anyhow::Result<()> {
    let DeviceList { account, own } = who.logged_in().await?.enrolled().await?.devices().await?;
    if who.cluster.json {
        let rows = account.devices.iter().map(|ListedDevice { id, record, sessions }| {
            json!({
                "device": id.to_string(),
                "name": record.name,
                "added_ms": record.added_ms,
                "last_login_ms": record.login_ms,
                "paired_by": record.paired_by.map(|other| other.to_string()),
                "logged_in": !sessions.is_empty(),
                "this_device": *id == own,
            })
        });
        return Ok(say_json(&Value::from_iter(rows))?);
    }
    say(format_args!("DEVICE    {:>11}  {:>11}  SESSION  NAME", "ADDED", "LAST LOGIN"))?;
    let now = system_clock()();
    for ListedDevice { id, record, sessions } in &account.devices {
        let [added, login] = [record.added_ms, record.login_ms].map(|at| span(now.saturating_sub(at)));
        let session = if sessions.is_empty() { "ended" } else { "active" };
        let here = if *id == own { " (this one)" } else { "" };
        say(format_args!(
            "{}  {added:>7} ago  {login:>7} ago  {session:7}  {}{here}",
            short_id(*id),
            one_line(&record.name)
        ))?;
    }
    Ok(())
}

fn find(devices: &DeviceList, text: &str) -> anyhow::Result<ListedDevice> {
    let is_meant =
        |device: &&ListedDevice| device.record.name == text || device.id.to_string().starts_with(text);
    let matching: Vec<_> = devices.account.devices.iter().filter(is_meant).collect();
    match matching[..] {
        [device] if device.id == devices.own => {
            anyhow::bail!("{text:?} is this device: lock it out from another one")
        }
        [device] => Ok(device.clone()),
        [] => anyhow::bail!(
            "you have no device {text:?}: `veil devices` lists them, and --others locks out unlisted ones too"
        ),
        _ => anyhow::bail!("{text:?} matches {} devices: give an id from `veil devices`", matching.len()),
    }
}

fn named(devices: &[ListedDevice]) -> String {
    let names =
        devices.iter().map(|device| format!("{} ({})", one_line(&device.record.name), short_id(device.id)));
    names.collect::<Vec<_>>().join(", ")
}

async fn lock_out(args: LockOutArgs, who: &UserArgs) -> anyhow::Result<()> {
    let mut me = who.logged_in().await?.enrolled().await?;
    // A password cannot wait in the queue.
    let later = me.home.key(&me.user)?.map(|_| Revocation::Device(args.device.clone()));
    let mut devices = or_queue(me.devices().await, &me, &who.cluster, later)?;
    let Account { has_password, has_recovery_code, .. } = devices.account;
    let lost: Vec<_> = match &args.device {
        Some(text) => vec![find(&devices, text)?],
        None => devices.others().cloned().collect(),
    };
    if !me.has_key(&devices).await? {
        let password = args
            .password
            .read(who.cluster.confirmed()?)
            .context("your key is not on this device, so your password is needed")?;
        me.rekey(&Credential::Password(password)).await?;
        // No other device has that key.
        devices.account.devices.iter_mut().for_each(|device| device.record.paired_by = None);
    }
    let mut lines = Vec::new();
    let mut kept = Vec::new();
    let mut unpaired = Vec::new();
    if let [device] = &lost[..]
        && !args.others
    {
        let plan = devices.without(device.id);
        me.lock_out(&plan).await?;
        lines.push(format!("{} is locked out, and {} has a new key", named(&lost), me.user));
        kept = plan.kept;
        unpaired = plan.unpaired;
    } else {
        me.lock_out_others().await?;
        lines.push(format!("all other devices are locked out, and {} has a new key", me.user));
        lines.push("pair those that you still have again (`veil pair`)".to_owned());
    }
    if !kept.is_empty() {
        lines.push(format!("nothing to do on: {}", named(&kept)));
    }
    if !unpaired.is_empty() {
        lines.push(format!(
            "also locked out, because the lost device may have added them: {}. Pair yours again: `veil pair`",
            named(&unpaired)
        ));
    }
    if has_password != Some(false) {
        lines.push("no password is valid any more; set a different one: `veil passwd --key`".to_owned());
    }
    if has_recovery_code == Some(true) {
        lines.push("your recovery code is cancelled; make a new one: `veil recovery-code`".to_owned());
    }
    lines.push("your own photos that are on a lost device can still be opened there".to_owned());
    let ids = |devices: &[ListedDevice]| Value::from_iter(devices.iter().map(|device| device.id.to_string()));
    who.cluster.done(
        lines.join("\n"),
        json!({
            "user": me.user.as_str(),
            "locked_out": ids(&lost),
            "kept": ids(&kept),
            "pair_again": ids(&unpaired),
            "password_removed": has_password,
            "recovery_code_cancelled": has_recovery_code == Some(true),
        }),
    )
}
