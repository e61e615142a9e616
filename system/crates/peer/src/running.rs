//! The running peer: keeps the library, tells the cluster what is in it, serves it, and fetches what others grant.

use std::{
    collections::BTreeSet,
    fs,
    net::IpAddr,
    path::{Path, PathBuf, absolute},
    pin::pin,
    sync::Arc,
    time::Duration,
};

use futures_util::future::OptionFuture;
use tokio::{
    sync::{mpsc, watch},
    time::{Instant, MissedTickBehavior, interval, sleep, sleep_until},
};
use veil_client::{Client, ClientError, Online};
use veil_crypto::identity::PublicKey;
use veil_directory::Refusal;
use veil_env::{
    FileError,
    files::secret::{self, PUBLIC},
    network::{Network, Tcp},
    system_clock,
};
use veil_types::{GroupName, ImageId, UserName};
use veil_user::{LoggedIn, Relogin};
use veil_wire::client::with_seen;

use crate::{
    Accept, Downloads, Event, KeepError, Kept, Library, OnEvent, PeerError,
    addresses::{self, listen, listen_at, own_addresses},
    lan::Lan,
    library::{lock, store::adopt_outputs},
    live_library::{LiveLibrary, off_thread, rested},
    own_key::OwnKey,
    receiving::{
        arrivals::Arrivals,
        quota::{DEFAULT_QUOTA, Quota},
        reversal::Reversal,
    },
    reconcile::{Policy, Reconciler, Returning, Surveyor},
    session::{self, Route},
    sharing::{
        announced::Announced,
        serving::serve_all,
        undelivered::{self, Report},
    },
    signals::{CalledBack, Signals},
    watched::{WatchRule, WatchedFolder},
};

/// The pause before the peer tries again to go online.
const RETRY: Duration = Duration::from_secs(2);
/// How often the peer determines the address at which others reach it. It changes when a laptop changes networks.
const FIND_ADDRESS: Duration = Duration::from_secs(10);
/// How long a peer that ends tries to tell the cluster.
const FAREWELL: Duration = Duration::from_secs(2);

/// How a peer runs.
#[derive(Debug, Clone, Default)]
pub struct Settings {
    /// Another folder for the library than before. It is remembered.
    pub folder: Option<PathBuf>,
    /// Where it listens, `HOST:PORT`. By default at a free port of the address from which the cluster is reached.
    pub listen: Option<String>,
    /// What is announced to others instead of the address at which it listens: up to 8 addresses, separated by commas,
    /// best first.
    pub address: Option<String>,
    /// How much it sends at most to all others together, bytes per second.
    pub limit: Option<u64>,
    /// The space for the images of each other user, bytes, unless it is the default.
    pub quota: Option<u64>,
    /// Whose images it fetches automatically.
    pub accept: Accept,
    /// Whose images it holds for others. These users have to name this one as a keeper.
    pub keep_for: BTreeSet<UserName>,
    /// The same, of the members of these groups.
    pub keep_for_groups: BTreeSet<GroupName>,
    /// Whether to find other peers on the local network, and be found there.
    pub lan: bool,
    /// The folder whose new photos are sealed.
    pub watch: Option<WatchRule>,
}

/// How a peer calls back the program that runs it.
pub struct Hooks {
    /// Is told what is undelivered.
    pub on_report: Box<dyn Fn(Report) + Send + Sync>,
    /// Is told how many of the user's missing photos have arrived.
    pub on_returning: Box<dyn Fn(Returning) + Send + Sync>,
    /// Is told when the peer continues in another session, or with another client.
    pub on_login: Box<dyn Fn(LoggedIn) + Send + Sync>,
    /// Without one, the peer keeps its client.
    pub route: Option<Box<dyn Route>>,
}

impl Default for Hooks {
    fn default() -> Self {
        Self {
            on_report: Box::new(drop),
            on_returning: Box::new(drop),
            on_login: Box::new(drop),
            route: None,
        }
    }
}

/// Runs a user's peer until `end` completes.
///
/// # Errors
/// If another peer of the user is running, a file or address cannot be used, or the user is logged out.
pub async fn run(
    mut me: LoggedIn,
    settings: Settings,
    hooks: Hooks,
    on_event: OnEvent,
    end: impl Future<Output = ()>,
) -> Result<(), PeerError> {
    let lock = PeerLock::with_library(&me, settings.folder.as_deref())?;
    let library = &lock.library;
    let key = OwnKey::new(me.home.clone(), me.user.clone());
    // Without a key, the peer could do nothing.
    key.read()?;
    let cluster = cluster_key(&me, library).await?;
    let (user, into) = (me.clone(), library.clone());
    off_thread(move || adopt_outputs(&user, &into)).await?;
    let live_library =
        LiveLibrary::open(library.clone(), me.user.clone(), key.clone(), cluster, system_clock()).await?;
    let watched = match settings.watch.clone() {
        Some(rule) => {
            Some(WatchedFolder::new(rule, me.clone(), live_library.clone(), on_event.clone()).await?)
        }
        None => None,
    };
    let mut peer = Peer { settings, hooks, on_event, key, cluster, live_library, watched, was_online: false };
    let mut end = pin!(end);
    while let Ended::Session { saw_outage } = Box::pin(run_session(&mut peer, &me, &mut end)).await? {
        let when = if peer.was_online { Relogin::InUse } else { Relogin::AtStart };
        me = tokio::select! {
            () = &mut end => break,
            next = Box::pin(session::next(me, peer.hooks.route.as_deref(), saw_outage, when)) => next?,
        };
        (peer.hooks.on_login)(me.clone());
    }
    Ok(())
}

/// What outlasts a session.
struct Peer {
    settings: Settings,
    hooks: Hooks,
    on_event: OnEvent,
    key: OwnKey,
    cluster: PublicKey,
    live_library: LiveLibrary,
    watched: Option<WatchedFolder>,
    was_online: bool,
}

/// What has ended.
enum Ended {
    Peer,
    Session { saw_outage: bool },
}

/// Runs a peer for one session. A restore ends it, so nothing that was read from the earlier directory is used afterwards.
async fn run_session(
    peer: &mut Peer,
    me: &LoggedIn,
    end: impl Future<Output = ()>,
) -> Result<Ended, PeerError> {
    let Peer { ref hooks, ref on_event, ref key, cluster, ref live_library, .. } = *peer;
    let settings = peer.settings.clone();
    let library = live_library.library();
    let network: Arc<dyn Network> = Arc::new(Tcp::default());
    let nodes = me.client.nodes().to_vec();
    let listen_at = match settings.listen {
        Some(address) => vec![address],
        None => {
            let mut own = own_addresses(&nodes).await;
            // Others on the local network cannot reach the address by which this machine reaches itself.
            own.retain(|own| !settings.lan || !own.is_loopback());
            listen_at(&own).iter().map(ToString::to_string).collect()
        }
    };
    let listener = listen(&*network, listen_at).await?;
    let listening = listener.local_address();
    let lan = settings.lan.then(|| Lan::join(cluster, &listening, system_clock())).transpose()?;
    let (announcing, own_address) = watch::channel(String::new());
    let mut downloads =
        Downloads::new(me, cluster, network.clone()).telling(on_event.clone()).with_lan(lan.clone());
    downloads.reversal = Some(Arc::new(Reversal::new(me, network.clone(), Some(own_address.clone()))));
    downloads.quota =
        Some(Arc::new(Quota::new(settings.quota.unwrap_or(DEFAULT_QUOTA), live_library.clone())));
    let (told, at) = (settings.address, listening.clone());
    let address = move |own: &[IpAddr]| {
        let all = told.clone().or_else(|| addresses::announced(&at, own))?;
        announcing.send_if_modified(|known| std::mem::replace(known, all.clone()) != all);
        Some(all)
    };
    let (connected, called_back) = mpsc::channel(1);
    let listeners = vec![listener, Box::new(CalledBack(called_back))];
    let (user, folder, images) = (me.user.clone(), library.folder().to_owned(), live_library.len());
    let say = on_event.clone();
    let on_announced = move |address: String| {
        // Only the cluster knows the address from which this peer connects.
        let address = with_seen(&address, None);
        say.call(Event::Online { user, address, listening, library: folder, images });
    };
    let client = me.client.clone();
    let keep_for = settings.keep_for.clone();
    let arrivals = Arc::new(Arrivals::new(live_library.clone(), downloads, on_event.clone(), keep_for));
    let (announced, knowing) = (Announced::new(on_event.clone()), arrivals.clone());
    let offers = || {
        let offers = live_library.offers(|owner| knowing.is_stranger(owner));
        // A command may have fetched them.
        offers.iter().for_each(|image| knowing.obstacles.clear(*image));
        announced.first_of(offers)
    };
    let policy = Policy {
        accept: settings.accept,
        keep_for: settings.keep_for,
        keep_for_groups: settings.keep_for_groups,
    };
    let surveyor = Surveyor::new(me.clone(), policy, live_library.clone(), arrivals);
    let reconciler = Reconciler::new(surveyor, on_event.clone(), &*hooks.on_returning);
    let deliveries = live_library.deliveries();
    let signals = Signals {
        client: &client,
        network,
        address: own_address,
        obstacles: &knowing.obstacles,
        connected,
        on_copies: [deliveries, &reconciler.copies_changed],
    };
    let mut online = None;
    let ended = tokio::select! {
        () = end => Ok(Ended::Peer),
        () = serve_all(listeners, live_library.clone(), key.clone(), settings.limit) => Ok(Ended::Peer),
        Some(()) = OptionFuture::from(lan.clone().map(|lan| lan.run(key.clone()))) => Ok(Ended::Peer),
        Some(()) = OptionFuture::from(peer.watched.as_mut().map(|watched| watched.run(me.clone()))) => Ok(Ended::Peer),
        () = Box::pin(reconciler.run()) => Ok(Ended::Session { saw_outage: reconciler.saw_outage() }),
        () = session::keep(me, hooks.route.as_deref()) => Ok(Ended::Session { saw_outage: true }),
        never = signals.run() => match never {},
        never = undelivered::follow(me, None, deliveries, &hooks.on_report) => match never {},
        error = live_library.keep_looking() => Err(error),
        error = stay_online(&client, &nodes, live_library, offers, address, on_announced, &mut online) => match error {
            ClientError::Refused(Refusal::NoSession) => Ok(Ended::Session { saw_outage: reconciler.saw_outage() }),
            error => Err(error.into()),
        },
    };
    if let Some(lan) = lan {
        lan.leave().await;
    }
    if let Some(online) = online {
        peer.was_online = true;
        // If this fails, the cluster notices after a few seconds.
        let _ = online.leave().timeout(FAREWELL).await;
    }
    ended
}

/// The key that verifies the cluster's signatures. It is remembered, so that a peer can also start while the cluster is
/// away.
async fn cluster_key(me: &LoggedIn, library: &Library) -> Result<PublicKey, PeerError> {
    let path = library.cluster_file();
    match me.client.keys().timeout(me.timeout).await {
        Ok(keys) => {
            let text = keys.cluster.to_string();
            let known = fs::read_to_string(&path).is_ok_and(|known| known.trim() == text);
            if !known {
                secret::replace(&path, &text, PUBLIC)?;
            }
            Ok(keys.cluster)
        }
        Err(error) => {
            let text = fs::read_to_string(&path).map_err(FileError::at(&path));
            let known = text.ok().and_then(|text| text.trim().parse().ok());
            known.ok_or_else(|| match error {
                ClientError::Refused(Refusal::NoSession) => PeerError::LoggedOut { user: me.user.clone() },
                error => error.into(),
            })
        }
    }
}

/// Tells the cluster where the peer is and what it has, whenever that changes. Returns if the cluster refuses.
async fn stay_online(
    client: &Client,
    nodes: &[String],
    live_library: &LiveLibrary,
    offers: impl Fn() -> Vec<ImageId>,
    address: impl Fn(&[IpAddr]) -> Option<String>,
    on_announced: impl FnOnce(String),
    online: &mut Option<Online>,
) -> ClientError {
    // `None` while there is no way to the cluster.
    let now = async || -> Option<(String, Vec<ImageId>)> {
        let address = address(&own_addresses(nodes).await)?;
        Some((address, offers()))
    };
    let mut changes = live_library.changes();
    let (online, mut told) = loop {
        if let Some(now) = now().await {
            match client.go_online(now.0.clone(), now.1.clone()).await {
                Ok(begun) => break (online.insert(begun), now),
                Err(error @ (ClientError::Refused(_) | ClientError::Presence(_))) => return error,
                Err(error) => tracing::debug!("not online yet: {error}"),
            }
        }
        sleep(RETRY).await;
    };
    on_announced(told.0.clone());
    let mut looks = interval(FIND_ADDRESS);
    looks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            // Cannot fail: the library keeps the sender.
            _ = changes.changed() => {}
            _ = looks.tick() => {}
            () = online.ended() => return ClientError::Refused(Refusal::NoSession),
        }
        let Some(address) = address(&own_addresses(nodes).await) else { continue };
        let begun = Instant::now();
        let now = (address, offers());
        if now != told {
            online.announce(now.0.clone(), now.1.clone());
            told = now;
        }
        sleep_until(rested(begun)).await;
    }
}

/// The library of a running peer. Until this is dropped, no other peer can use it, or run for this user on this device.
pub struct PeerLock {
    pub library: Library,
    _kept: [Kept; 2],
}

impl PeerLock {
    /// Opens the user's library, or the one in `folder`, which is remembered.
    ///
    /// # Errors
    /// If another peer of the user runs on this device, or keeps the library, or a file cannot be used.
    pub fn with_library(me: &LoggedIn, folder: Option<&Path>) -> Result<Self, PeerError> {
        let LoggedIn { home, user, .. } = me;
        // The lock of a library does not keep a peer with another library away.
        let Some(only) = lock(&home.peer_lock(user))? else {
            return Err(KeepError::Taken { user: user.clone(), folder: home.library(user)? }.into());
        };
        let (folder, before) =
            (folder.map(|folder| absolute(folder).map_err(FileError::at(folder))), home.library(user));
        let other = folder.transpose()?.filter(|folder| before.ok().as_ref() != Some(folder));
        let kept = match other {
            Some(folder) => {
                let kept = Library::at(&folder).keep(user)?;
                home.store_library(user, &folder)?;
                kept
            }
            None => Library::of(home, user)?.keep(user)?,
        };
        Ok(Self { library: Library::of(home, user)?, _kept: [only, kept] })
    }
}
