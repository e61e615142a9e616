//! `veil peer`: runs the user's peer.

mod printer;

use std::{convert::Infallible, future::pending, path::PathBuf, time::Duration};

use anyhow::Context;
use clap::{Args, ValueEnum};
use veil_client::ClientError;
use veil_directory::{MAX_GRANTS, MAX_GROUP_GRANTS, Refusal};
use veil_env::{
    files::interrupt::shutdown_signal,
    network::address::{AddressList, NoAddress},
    os_error::with_causes,
};
use veil_page::{News, PageAddress};
use veil_peer::{Accept, Hooks, OnEvent, Settings, WatchRule, undelivered::Report};
use veil_types::{GroupName, UserName, text::quantity};
use veil_user::{LoggedIn, Relogin, Removal, UserError};
use veil_wire::client::MAX_ADDRESSES;

use self::printer::Printer;
use crate::cli::{
    args::{UserOrGroup, apart, rate, session::UserArgs},
    images::seal::{granted, removal, unique},
    terminal::print::Form,
    users::account::KeyRefused,
};

/// How long to wait for the cluster to confirm the session.
const SESSION_CHECK: Duration = Duration::from_secs(2);

/// Run your peer, which sends and receives sealed images automatically.
///
/// Runs until Ctrl-C, SIGTERM or a terminal hangup. Images that are granted to you arrive by themselves, and
/// `veil view` opens them. What you seal goes to the viewers' peers at once, or as soon as they are online.
#[derive(Debug, Args)]
pub(crate) struct PeerArgs {
    /// The folder with your library. It is remembered. The default is library/NAME in the folder of --home.
    #[arg(long, value_name = "DIR")]
    folder: Option<PathBuf>,
    /// Where to listen for other peers. The default is a free port on all interfaces, or on loopback if the cluster is
    /// reached over loopback.
    #[arg(long, value_name = "HOST:PORT")]
    listen: Option<String>,
    /// Advertise this address to other peers instead of the detected ones, for instance if your router forwards a
    /// port. Up to 8 addresses, separated by commas, best first.
    #[arg(long, value_name = "HOST:PORT", value_parser = parse_addresses)]
    address: Option<AddressList>,
    /// Limit the total upload rate, for instance 5MB/s. At least 100kB/s.
    #[arg(long, value_name = "RATE", value_parser = rate::parse)]
    limit: Option<u64>,
    /// Find other peers on the local network, and be found there by users of this cluster. Anybody on the network can see
    /// that a peer is here. Only those who know your public key and the cluster's can tell that it is yours.
    #[arg(long)]
    lan: bool,
    /// Whose images to download automatically.
    #[arg(long, value_enum, default_value_t, value_name = "WHOM")]
    accept: Whom,
    /// Only fetch images of these users, and those that --accept-for-group names. Separated by commas.
    #[arg(long, value_name = "USERS", value_delimiter = ',', conflicts_with = "accept")]
    accept_from: Vec<UserName>,
    /// Only fetch images for these groups, and those that --accept-from names. Separated by commas.
    #[arg(long, value_name = "GROUPS", value_delimiter = ',', conflicts_with = "accept")]
    accept_for_group: Vec<GroupName>,
    /// Also keep the sealed images of these users, so that viewers get them while their owners are offline. Each of
    /// them must add you, or a group that you share, with `veil keepers add`. Separated by commas; @family stands
    /// for all members of the group family.
    #[arg(long, value_name = "USERS", value_delimiter = ',')]
    keep_for: Vec<UserOrGroup>,
    /// The disk space for the images of each other user, including those that you keep. Beyond it, none are fetched
    /// automatically. The default is 50GiB.
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    quota: Option<u64>,
    /// Seal each new photo that comes into this folder, once. Photos that are there already are left alone.
    #[arg(long, value_name = "DIR")]
    watch: Option<PathBuf>,
    /// Who may view the photos of --watch, and how often: users, and groups with an @, for instance ben=3,@family=10.
    /// Without this, only you.
    #[arg(long, value_name = "GRANTS", value_delimiter = ',', value_parser = parse_grant, requires = "watch")]
    watch_for: Vec<ToWhom>,
    /// Show a small, marked preview of the photos of --watch to everybody who may view them, before they use a view.
    /// Without this, only you see one (`veil gallery`).
    #[arg(long, requires = "watch")]
    watch_thumbnail: bool,
    /// Remove metadata from the photos of --watch before they are sealed, such as the place, the time and the camera. The
    /// images have no titles then, because cameras write the time into the names of files.
    #[arg(long, requires = "watch")]
    watch_strip_metadata: bool,
    /// Let viewers learn where the photos of --watch were taken. By default, a photo that has a location is sealed without
    /// it, and without its other metadata.
    #[arg(long, requires = "watch", conflicts_with = "watch_strip_metadata")]
    watch_keep_location: bool,
    #[command(flatten)]
    who: UserArgs,
}

/// Parses the addresses that are announced to others. The cluster limits their number.
fn parse_addresses(text: &str) -> Result<AddressList, String> {
    let addresses: AddressList = text.parse().map_err(|error: NoAddress| error.to_string())?;
    match addresses.as_slice().len() {
        count if count > MAX_ADDRESSES => Err(format!("{count} addresses, the limit is {MAX_ADDRESSES}")),
        _ => Ok(addresses),
    }
}

fn parse_size(text: &str) -> Result<u64, &'static str> {
    quantity::bytes(text).ok_or("expected a size such as 500MB or 20GiB")
}

/// A grant to a user or a group.
#[derive(Debug, Clone)]
enum ToWhom {
    User(UserName, u32),
    Group(GroupName, u32),
}

fn parse_grant(text: &str) -> Result<ToWhom, String> {
    let expected = "expected USER=VIEWS or @GROUP=VIEWS, for instance ben=3,@family=10";
    match text.strip_prefix('@') {
        Some(group) => granted(group, expected).map(|(group, views)| ToWhom::Group(group, views)),
        None => granted(text, expected).map(|(user, views)| ToWhom::User(user, views)),
    }
}

#[derive(Debug, Clone, Copy, Default, ValueEnum)]
enum Whom {
    /// Like contacts if anybody can register from other hosts, and otherwise like everybody.
    #[default]
    Auto,
    /// Images from all users. Those from strangers may take up to 1 GiB.
    Everybody,
    /// Images from users you have granted views to, whose images you have opened, or who share a group with you.
    Contacts,
    /// None. `veil fetch` gets single images.
    Nobody,
}

impl PeerArgs {
    fn accept(&self) -> Accept {
        match self.accept {
            _ if !self.accept_from.is_empty() || !self.accept_for_group.is_empty() => Accept::Only {
                users: self.accept_from.iter().cloned().collect(),
                groups: self.accept_for_group.iter().cloned().collect(),
            },
            Whom::Auto => Accept::Auto,
            Whom::Everybody => Accept::Everybody,
            Whom::Contacts => Accept::Contacts,
            Whom::Nobody => Accept::Nobody,
        }
    }
}

/// The rule for the watched folder, with the defaults for thumbnails and metadata.
fn watch_rule(folder: PathBuf, to: Vec<ToWhom>) -> anyhow::Result<WatchRule> {
    let (mut users, mut groups) = (Vec::new(), Vec::new());
    for whom in to {
        match whom {
            ToWhom::User(user, views) => users.push((user, views)),
            ToWhom::Group(group, views) => groups.push((group, views)),
        }
    }
    for (whom, count, limit) in
        [("users", users.len(), MAX_GRANTS), ("groups", groups.len(), MAX_GROUP_GRANTS)]
    {
        anyhow::ensure!(count <= limit, "--watch-for names {count} {whom}, the limit is {limit}");
    }
    Ok(WatchRule {
        folder,
        grants: unique(users)?,
        group_grants: unique(groups)?,
        shows_thumbnails: false,
        removal: Removal::default(),
    })
}

pub(crate) async fn run(args: PeerArgs) -> anyhow::Result<()> {
    let accept = args.accept();
    let PeerArgs { folder, listen, address, limit, lan, keep_for, .. } = args;
    let PeerArgs { watch, watch_for, watch_thumbnail, watch_strip_metadata, who, .. } = args;
    let watch = watch.map(|folder| watch_rule(folder, watch_for)).transpose()?.map(|rule| WatchRule {
        shows_thumbnails: watch_thumbnail,
        removal: removal(watch_strip_metadata, args.watch_keep_location),
        ..rule
    });
    let me = session(&who, Relogin::AtStart).await?;
    let address = address.map(|addresses| addresses.to_string());
    let (keep_for, keep_for_groups) = apart(keep_for);
    let settings = Settings {
        folder,
        listen,
        address,
        limit,
        quota: args.quota,
        accept,
        keep_for,
        keep_for_groups,
        lan,
        watch,
    };
    keep(me, settings, &who, |_| {}).await
}

/// The session in which a peer starts. If it has ended, the key on this device [may](Relogin) begin another one.
pub(super) async fn session(who: &UserArgs, when: Relogin) -> anyhow::Result<LoggedIn> {
    let me = who.session().await?;
    let sessions = me.client.sessions(me.user.clone()).deadline(me.short_deadline(SESSION_CHECK).await).await;
    if sessions != Err(ClientError::Refused(Refusal::NoSession)) || me.home.key(&me.user)?.is_none() {
        return Ok(me);
    }
    match me.relogin(when).await {
        // The peer tries again, and meanwhile the page shows the user's own images.
        Err(UserError::Client(error)) if error.is_unanswered() => Ok(me),
        Err(UserError::Client(ClientError::NotProven)) => Err(KeyRefused(me.user).into()),
        Err(error @ UserError::NotLoggedIn { .. }) => Err(anyhow::Error::new(error)
            .context("the session was ended from another device or by a restore, or has expired")),
        me => Ok(me?),
    }
}

/// Runs a peer with its page until the user ends it. `on_page` is called when the page can be opened.
pub(crate) async fn keep(
    me: LoggedIn,
    settings: Settings,
    who: &UserArgs,
    on_page: impl FnOnce(&PageAddress),
) -> anyhow::Result<()> {
    // Many threads read and write its files.
    veil_env::process::use_small_pages();
    let end = shutdown_signal().context("signals cannot be watched")?;
    // The cluster lists one peer for each session.
    let me = me.enrolled().await?;
    let _log = veil_env::stderr::non_blocking().context("cannot start a thread")?;
    let printer = Printer::start(Form::json_if(who.cluster.json)).context("cannot start a thread")?;
    let (news, print_event) = (News::default(), printer.on_event());
    news.note_settings(&settings);
    let (authority, told) = (who.cluster.authority().ok(), news.clone());
    let on_event = OnEvent::new(move |event| {
        told.note(&event);
        print_event.call(event);
    });
    let print_undelivered = printer.on_undelivered();
    let told = news.clone();
    let on_report = Box::new(move |report: Report| {
        told.note_undelivered(report.all);
        report.new.iter().for_each(&print_undelivered);
    });
    let (told, print_returning) = (news.clone(), printer.on_returning());
    let on_returning = Box::new(move |progress| {
        told.note_returning(progress);
        print_returning(progress);
    });
    let told = news.clone();
    let on_login = Box::new(move |me| told.note_login(me));
    let hooks = Hooks { on_report, on_returning, on_login, route: Some(who.cluster.route()?) };
    let page = veil_page::serve(me.clone(), authority, news.clone(), on_page);
    let page = async {
        let Err(error) = page.await;
        // The peer also works without a page.
        tracing::warn!("the peer has no page: {}", with_causes(&error));
        pending::<Infallible>().await
    };
    let peer = async {
        let ended = veil_peer::run(me, settings, hooks, on_event, end).await;
        news.wait_for_last_work().await;
        ended
    };
    let ended = tokio::select! {
        ended = peer => ended,
        never = page => match never {},
    };
    printer.settle();
    Ok(ended?)
}
