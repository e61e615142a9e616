//! `veil open`: opens the page of the user's peer in the browser.

use std::{
    fs::DirBuilder,
    io,
    os::unix::fs::DirBuilderExt as _,
    process::{Command, Stdio},
};

use anyhow::Context;
use clap::Args;
use maud::{DOCTYPE, html};
use serde_json::json;
use veil_env::{
    files::secret::{self, PRIVATE},
    os_error::with_causes,
};
use veil_page::{JoinForm, PageAddress, Welcome};
use veil_peer::Settings;
use veil_types::shown;
use veil_user::{Home, LoggedIn, UserError};

use super::peer::{keep, session};
use crate::cli::{
    args::session::UserArgs,
    complain,
    terminal::unreachable::is_unreachable,
    users::{account::KeyRefused, join::Joining},
};

/// What the page for joining adds if no node answers.
const MOVED: &str = ". If the cluster has moved, start again with: veil open --join --nodes HOST:PORT";

/// View and share photos in the browser.
///
/// The page is served by your peer, on this machine only. If no `veil peer` of yours runs, this command is your peer until
/// Ctrl-C.
#[derive(Debug, Args)]
pub(crate) struct OpenArgs {
    /// Print the login URL instead of opening it. It works once, and expires after a minute. Whoever has it can act
    /// for you.
    #[arg(long)]
    print: bool,
    /// Show the page on which you join a cluster with an invitation, a pairing code or a recovery code. This is the default
    /// if nobody is logged in on this device, except with --print.
    #[arg(long)]
    join: bool,
    #[command(flatten)]
    who: UserArgs,
}

pub(crate) async fn run(args: OpenArgs) -> anyhow::Result<()> {
    let OpenArgs { print, join, who } = args;
    let open = |place: &PageAddress, home: &Home| match print {
        true => {
            let address = place.entrance();
            who.cluster.print(&address, json!({ "address": address }))
        }
        false => show(place, home),
    };
    let is_newcomer =
        || anyhow::Ok(!print && who.user.is_none() && who.cluster.device()?.home.last_user()?.is_none());
    let me = match join || is_newcomer()? {
        true => None,
        false => match session(&who, veil_user::Relogin::ByUser).await {
            // The page asks for a pairing code or a recovery code.
            Err(error) if !print && error.is::<KeyRefused>() => {
                complain(error);
                None
            }
            me => Some(me?),
        },
    };
    let Some(me) = me else {
        let (welcome, home) = (Welcome::serve().await?, who.cluster.home.home()?);
        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(home.folder())
            .with_context(|| shown(home.folder()))?;
        open(welcome.address(), &home)?;
        return join_on_page(welcome, &who).await;
    };
    let home = me.home.clone();
    if let Some(place) = PageAddress::of(&home, &me.user).await? {
        return open(&place, &home);
    }
    // Before an address is printed at which nothing would answer.
    if let Err(error @ UserError::KeyElsewhere { .. }) = home.own_key(&me.user) {
        anyhow::bail!(
            "{error}. Type `veil pair` on a device that has it, and `veil join` with its code here"
        );
    }
    let on_page = |place: &PageAddress| {
        if let Err(error) = open(place, &home) {
            complain(with_causes(error.as_ref()));
        }
    };
    keep(me, Settings::default(), &who, on_page).await
}

/// Waits until the user has joined, and then runs their peer, to whose page the browser goes.
async fn join_on_page(mut welcome: Welcome, who: &UserArgs) -> anyhow::Result<()> {
    loop {
        let form = welcome.next().await.context("the page has failed")?;
        let (me, who) = match join(&form, who).await {
            Ok(joined) => joined,
            Err(error) => {
                let hint = if is_unreachable(&error) { MOVED } else { "" };
                form.answer(Err(with_causes(error.as_ref()) + hint));
                continue;
            }
        };
        if let Some(place) = PageAddress::of(&me.home, &me.user).await? {
            // The browser has to get its answer before this program ends.
            form.answer_and_wait(&place).await;
            return Ok(());
        }
        welcome.close();
        return keep(me, Settings::default(), &who, |place| form.answer(Ok(place))).await;
    }
}

async fn join(form: &JoinForm, who: &UserArgs) -> anyhow::Result<(LoggedIn, UserArgs)> {
    let cluster = &who.cluster;
    let mut joining = Joining::prepare(
        &form.invitation,
        cluster.nodes.as_ref(),
        None,
        false,
        cluster.home.clone(),
        cluster.timeout,
        cluster.json,
    )?;
    let user = joining.paired_user().cloned().map_or_else(|| veil_types::UserName::typed(&form.name), Ok)?;
    joining.enter(&user, None).await?;
    joining.remember().await?;
    let who = UserArgs { user: Some(user), cluster: joining.cluster };
    Ok((who.session().await?, who))
}

/// Opens the page in the browser of this desktop.
fn show(place: &PageAddress, home: &Home) -> anyhow::Result<()> {
    // All users of this machine see the arguments of programs, so the address is in a file.
    let file = home.folder().join("open.html");
    let forward = html! {
        (DOCTYPE)
        meta charset="utf-8";
        title { "Veil" }
        meta http-equiv="refresh" content={ "0; url=" (place.entrance()) };
    };
    secret::replace(&file, &forward.into_string(), PRIVATE)?;
    let opener = if cfg!(target_os = "macos") { "open" } else { "xdg-open" };
    // The browser's output is not part of this program's answer.
    let opened = Command::new(opener).arg(&file).stdin(Stdio::null()).stdout(io::stderr()).spawn();
    let mut opened =
        opened.with_context(|| format!("{opener} does not start: `veil open --print` prints the address"))?;
    // It may run as long as the browser.
    std::thread::spawn(move || opened.wait());
    Ok(())
}
