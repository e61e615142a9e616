//! Fetches sealed images from other users' peers.

use std::{
    collections::BTreeMap,
    io,
    path::PathBuf,
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures_util::{
    FutureExt as _,
    future::{BoxFuture, Either, OptionFuture, select},
};
use parking_lot::Mutex;
use tokio::time::{Instant, sleep, timeout};
use veil_client::{Client, ClientError};
use veil_crypto::{
    identity::{KeyPair, PublicKey},
    seal::Ticket,
};
use veil_env::{
    network::{Network, first_of},
    os_error::with_causes,
};
use veil_types::{ImageId, UserName};
use veil_user::{LoggedIn, UserError};
use veil_wire::{client::Holder, round_trip::RoundTrip};

use super::{
    quota::Quota,
    reversal::{NoCallback, Reversal},
    spare::{Ends, Spare},
};
use crate::{
    DownloadError, Event, Library, OnEvent,
    addresses::{dialable, of_one},
    bans::{BAN, Bans},
    lan::Lan,
    live_library::{off_thread, rested},
    own_key::OwnKey,
    transfer::{
        BadManifest, Connection, FetchError, FetchProgress, Fetched, Fetching, PartialError, Source,
        SourceError, TransferRefusal, Wanted, connect_by_name, fetch, fetch_signed_by,
    },
};

/// How long a peer may take to accept a connection, and then, without the measured round trips, to be ready to send.
const CONNECT: Duration = Duration::from_secs(5);
/// How long a peer may take to answer directly before it is asked to call back.
const HEAD_START: Duration = Duration::from_secs(1);

/// What is needed to fetch images for a user.
#[derive(Clone)]
pub struct Downloads {
    pub(crate) client: Client,
    pub(crate) user: UserName,
    pub(crate) key: OwnKey,
    /// Verifies the cluster's signatures.
    pub(crate) cluster: PublicKey,
    pub(crate) network: Arc<dyn Network>,
    /// The local network, which is also searched for peers.
    lan: Option<Lan>,
    pub(crate) timeout: Duration,
    /// `None` for simulated users, whose fetches are each measured with a handshake.
    spare: Option<Arc<Spare>>,
    /// `None` for simulated users, who can all be reached.
    pub(crate) reversal: Option<Arc<Reversal>>,
    /// `None` unless images are fetched automatically.
    pub(crate) quota: Option<Arc<Quota>>,
    bans: Arc<Bans>,
    begun: Arc<Mutex<Option<Begun>>>,
    on_event: OnEvent,
}

/// The incomplete files of a library. Finding them takes a look at all its names, so that is not done for each image.
struct Begun {
    folder: PathBuf,
    files: BTreeMap<ImageId, PathBuf>,
    valid_until: Instant,
}

impl Begun {
    /// The file in which an image was begun, or else is begun now.
    fn path(known: &mut Option<Self>, library: &Library, image: ImageId, new: PathBuf) -> PathBuf {
        let now = Instant::now();
        known.take_if(|known| known.valid_until <= now || known.folder != library.folder());
        let read = || Self {
            folder: library.folder().to_owned(),
            files: library.all_begun(),
            valid_until: rested(now),
        };
        known.get_or_insert_with(read).files.entry(image).or_insert(new).clone()
    }
}

/// An image that was fetched.
#[derive(Debug)]
pub struct Downloaded {
    /// Where it is now.
    pub path: PathBuf,
    /// Its size, bytes.
    pub bytes: u64,
    /// The peers that sent it: their users, their addresses, and how much each has sent, bytes.
    pub from: Vec<(UserName, String, u64)>,
}

impl Downloads {
    /// Fetches images for a user over this network. Asks the cluster for its key.
    ///
    /// # Errors
    /// If the cluster does not answer.
    pub async fn of(me: &LoggedIn, network: Arc<dyn Network>) -> Result<Self, UserError> {
        let cluster = me.client.keys().timeout(me.timeout).await?.cluster;
        Ok(Self::new(me, cluster, network))
    }

    /// The same, if the key of the cluster is known.
    pub(crate) fn new(me: &LoggedIn, cluster: PublicKey, network: Arc<dyn Network>) -> Self {
        let LoggedIn { client, user, home, timeout, .. } = me;
        let key = OwnKey::new(home.clone(), user.clone());
        let (client, user, timeout) = (client.clone(), user.clone(), *timeout);
        let (bans, on_event) = (Arc::default(), OnEvent::new(|_| {}));
        let reversal = Some(Arc::new(Reversal::new(me, network.clone(), None)));
        Self {
            client,
            user,
            key,
            cluster,
            network,
            lan: None,
            timeout,
            spare: Some(Arc::default()),
            reversal,
            quota: None,
            bans,
            begun: Arc::default(),
            on_event,
        }
    }

    /// Reports misbehaving peers with [`Event::Banned`].
    #[must_use]
    pub fn telling(self, on_event: OnEvent) -> Self {
        Self { on_event, ..self }
    }

    /// Also looks for peers on the local network.
    pub(crate) fn with_lan(self, lan: Option<Lan>) -> Self {
        Self { lan, ..self }
    }

    /// Fetches images for a user without files of their own on this device. `client` asks in the user's session; each
    /// request may take `timeout`.
    pub fn with_key(
        client: Client,
        user: UserName,
        key: KeyPair,
        cluster: PublicKey,
        network: Arc<dyn Network>,
        timeout: Duration,
    ) -> Self {
        let (bans, on_event) = (Arc::default(), OnEvent::new(|_| {}));
        Self {
            client,
            user,
            key: OwnKey::Given(key),
            cluster,
            network,
            lan: None,
            timeout,
            spare: None,
            reversal: None,
            quota: None,
            bans,
            begun: Arc::default(),
            on_event,
        }
    }

    /// Fetches an image from the peers that have it and are online. Continues an earlier attempt. If the file goes into
    /// a library, the library's peer can pass it on, and the file keeps the name under which it was begun. Peers that
    /// misbehave are not asked again for a while.
    ///
    /// # Errors
    /// If the user's key is not on this device, the user may not have the image, nobody who has it is online, or none of
    /// them delivers it.
    pub fn download<'a>(
        &'a self,
        image: ImageId,
        path: PathBuf,
        library: Option<&'a Library>,
        progress: &'a mut (dyn FnMut(FetchProgress) + Send),
    ) -> BoxFuture<'a, Result<Downloaded, DownloadError>> {
        self.download_from_any(image, path, library, progress).boxed()
    }

    async fn download_from_any(
        &self,
        image: ImageId,
        path: PathBuf,
        library: Option<&Library>,
        progress: &mut (dyn FnMut(FetchProgress) + Send),
    ) -> Result<Downloaded, DownloadError> {
        let Self { client, user, timeout, .. } = self;
        let own = self.key.read()?;
        let is_asked = |holder: &Holder| !self.bans.include(holder, Instant::now());
        let ticket_and_block = || async move {
            tokio::try_join!(
                client.ticket(user.clone(), image).timeout(*timeout).into_future(),
                client.block(image).timeout(*timeout).into_future(),
            )
        };
        // A peer may repeat this for many images for a long time, so it has to be cheap if nobody is online. But right
        // after a transfer, somebody probably is, and asking for everything at once saves a round trip.
        let is_likely = self.spare.as_ref().is_some_and(|spare| spare.has_fresh());
        let early = OptionFuture::from(is_likely.then(ticket_and_block));
        let (holders, early) = tokio::join!(who_has(client, image, *timeout, is_asked), early);
        let mut holders = holders?;
        let mut anybody = !holders.is_empty();
        let is_alone = self.lan.as_ref().is_none_or(Lan::is_empty);
        if holders.is_empty() && is_alone {
            return Err(DownloadError::NobodyOnline { image });
        }
        self.leave_out_banned(&mut holders);
        if holders.is_empty() && is_alone {
            return Err(DownloadError::AllBanned { image });
        }
        let (ticket, block) = match early {
            Some(answers) => answers?,
            None => ticket_and_block().await?,
        };
        let permit = Ticket::verify(&ticket, &self.cluster)?;
        if let Some(lan) = &self.lan {
            holders = lan.complete(holders, &permit);
            anybody |= !holders.is_empty();
            self.leave_out_banned(&mut holders);
        }
        match holders.is_empty() {
            true if anybody => return Err(DownloadError::AllBanned { image }),
            true => return Err(DownloadError::NobodyOnline { image }),
            false => {}
        }
        if let Some(reversal) = &self.reversal {
            holders.sort_by_cached_key(|holder| reversal.is_unreached(holder));
        }
        let Ticket { owner_key, sealing_key, .. } = permit;
        block.verify(&self.cluster)?;
        let path = match library.cloned() {
            // Otherwise, owners who change the title could fill the disk with incomplete files.
            Some(library) => {
                let (begun, new) = (self.begun.clone(), path.clone());
                off_thread(move || Begun::path(&mut begun.lock(), &library, image, new)).await.unwrap_or(path)
            }
            None => path,
        };
        library.map_or(Ok(()), Library::check_present).map_err(UserError::from)?;
        let has_new_key = sealing_key != owner_key;
        let dial = |holder: &Holder| self.dialled(holder, &own, &permit);
        let mut dialled: Vec<_> = holders.iter().map(dial).collect();
        let wanted = Wanted { image, owner: owner_key, permit: ticket.into(), block };
        let manifest = library.map(|library| library.manifest_file(image));
        let mut options = Fetching { manifest, ..Fetching::default() };
        if self.reversal.is_some() {
            // A callback may begin only when the direct attempt has timed out.
            options.timeout *= 3;
        }
        let sources = |dialled: &[Arc<Dialled>]| -> Vec<Arc<dyn Source>> {
            dialled.iter().map(|one| one.clone() as Arc<dyn Source>).collect()
        };
        let mut fetched = fetch(&wanted, &path, &sources(&dialled), &options, progress).await;
        // The manifest may be older than the owner's present key.
        if matches!(fetched, Err(FetchError::NoSource { .. })) && has_new_key {
            self.leave_out_banned(&mut holders);
            dialled = holders.iter().map(dial).collect();
            fetched =
                fetch_signed_by(Some(sealing_key), &wanted, &path, &sources(&dialled), &options, progress)
                    .await;
        }
        // Or its key lies between those two, and nobody knows it any more. One holder at a time, so that a wrong file is
        // blamed on the right one.
        if may_have_unknown_signer(&permit) && wanted.block.unverified().body.is_some() {
            for source in with_unknown_signer(&fetched) {
                let one = vec![dial(&holders[source])];
                match fetch_signed_by(None, &wanted, &path, &sources(&one), &options, progress).await {
                    Err(FetchError::File(PartialError::NotSealed(error))) => {
                        one[0].failed(&SourceError::Garbage(format!("it sent another file: {error}")));
                    }
                    // Nobody vouches for its length, so the next holder's file may fit.
                    failed @ Err(FetchError::NoSource { .. } | FetchError::File(_)) => fetched = failed,
                    ended => {
                        (fetched, dialled) = (ended, one);
                        break;
                    }
                }
            }
        }
        // Keepers with many images are listed whether they have this one or not.
        if let Err(FetchError::NoSource { failures, .. }) = &fetched
            && holders.iter().all(|holder| !holder.offers && holder.user != permit.owner)
            && failures.iter().all(|one| matches!(one.error, SourceError::Refused(TransferRefusal::NotHeld)))
        {
            return Err(DownloadError::NobodyOnline { image });
        }
        let Fetched { manifest, delivered, .. } = fetched.map_err(|error| match error {
            FetchError::File(reason) => DownloadError::File { path: path.clone(), reason },
            error => error.into(),
        })?;
        let from = dialled.iter().zip(delivered).filter(|(_, bytes)| *bytes > 0);
        let from = from.map(|(source, bytes)| (source.holder.user.clone(), source.reached(), bytes));
        if let Some(library) = library {
            library.ring();
        }
        Ok(Downloaded { path, bytes: manifest.unverified().length, from: from.collect() })
    }

    fn leave_out_banned(&self, holders: &mut Vec<Holder>) {
        let now = Instant::now();
        holders.retain(|holder| !self.bans.include(holder, now));
    }

    fn dialled(&self, holder: &Holder, own: &KeyPair, ticket: &Ticket) -> Arc<Dialled> {
        Arc::new(Dialled {
            name: format!("{} at {}", holder.user, holder.address),
            reached: Mutex::default(),
            holder: holder.clone(),
            own: own.clone(),
            ticket: ticket.clone(),
            downloads: self.clone(),
        })
    }

    /// Connects to a holder of an image, in whichever direction works. Also returns the holder's address.
    pub(crate) async fn connect(
        &self,
        own: &KeyPair,
        holder: &Holder,
        image: ImageId,
    ) -> Result<(Connection, String), SourceError> {
        let is_underway = AtomicBool::new(false);
        let mut direct = reach(&*self.network, own, holder, &is_underway).boxed();
        let Some(reversal) = &self.reversal else { return direct.await };
        let early = match timeout(HEAD_START, &mut direct).await {
            Err(_) if is_underway.load(Ordering::Relaxed) => Some((&mut direct).await),
            early => early.ok(),
        };
        let reversed = pin!(reversal.connect(own, holder, image));
        let connected = match early {
            Some(Ok(connected)) => Ok(connected),
            // Of several addresses, a private one may be somebody else's in this network.
            Some(Err(error)) if error.is_misbehaviour() && !holder.address.contains(',') => {
                return Err(error);
            }
            Some(Err(error)) => reversed.await.map_err(|why| (error, why)),
            None => match select(direct, reversed).await {
                Either::Left((Ok(connected), _)) | Either::Right((Ok(connected), _)) => Ok(connected),
                Either::Left((Err(error), reversed)) => reversed.await.map_err(|why| (error, why)),
                Either::Right((Err(why), direct)) => direct.await.map_err(|error| (error, why)),
            },
        };
        reversal.note(holder, connected.is_ok());
        connected.map_err(|(error, why)| {
            let kind = match why {
                _ if matches!(error, SourceError::Wire(_)) => return error,
                NoCallback::Unreachable => io::ErrorKind::HostUnreachable,
                _ => io::ErrorKind::NotConnected,
            };
            let cause = with_causes(&error);
            io::Error::new(kind, format!("{}'s peer cannot be reached ({cause}), and {why}", holder.user))
                .into()
        })
    }
}

/// The sources that have failed only for the signature of their manifests.
fn with_unknown_signer(fetched: &Result<Fetched, FetchError>) -> Vec<usize> {
    let Err(FetchError::NoSource { failures, .. }) = fetched else { return Vec::new() };
    let refused =
        failures.iter().filter(|one| matches!(one.error, SourceError::Manifest(BadManifest::Forged)));
    refused.map(|one| one.source).collect()
}

/// Connects to another user's peer, at whichever of its addresses answers first. Also returns that address. Sets
/// `is_underway` once a router is no longer the likely cause of a delay.
async fn reach(
    network: &dyn Network,
    own: &KeyPair,
    holder: &Holder,
    is_underway: &AtomicBool,
) -> Result<(Connection, String), SourceError> {
    let connect = move |address: String| async move {
        let (name, listener) = of_one(&address);
        let began = Instant::now();
        let stream =
            timeout(CONNECT, network.dial(listener)).await.map_err(|_| SourceError::Silent(CONNECT))??;
        is_underway.store(true, Ordering::Relaxed);
        // One round trip for TLS, and one for the hello.
        let limit = CONNECT + 2 * RoundTrip::after(None, began.elapsed()).bound();
        let greeting =
            async { Connection::open(connect_by_name(stream, own, &holder.key, name).await?, CONNECT).await };
        let connection = timeout(limit, greeting).await.map_err(|_| SourceError::Silent(limit))??;
        Ok((connection, address))
    };
    // In another network, the same address may belong to somebody else. So the first peer with the right key counts.
    first_of(dialable(&holder.address).map(str::to_owned).collect(), connect).await
}

/// Another user's peer.
struct Dialled {
    name: String,
    holder: Holder,
    /// The address at which it has answered.
    reached: Mutex<Option<String>>,
    own: KeyPair,
    ticket: Ticket,
    downloads: Downloads,
}

impl Dialled {
    fn ends(&self) -> Ends {
        (self.own.public(), self.holder.key, self.holder.address.clone())
    }

    fn reached(&self) -> String {
        self.reached.lock().clone().unwrap_or_else(|| self.holder.address.clone())
    }
}

impl Source for Dialled {
    fn name(&self) -> &str {
        &self.name
    }

    fn connect(&self) -> BoxFuture<'_, Result<Connection, SourceError>> {
        async move {
            // After one connection has broken, the other idle ones are probably dead too.
            let spare = self.downloads.spare.as_ref().filter(|_| self.reached.lock().is_none());
            let (connection, address) = match spare.and_then(|spare| spare.take(&self.ends())) {
                Some(spare) => spare,
                None => self.downloads.connect(&self.own, &self.holder, self.ticket.image).await?,
            };
            *self.reached.lock() = Some(address);
            Ok(connection)
        }
        .boxed()
    }

    fn admits(&self, length: u64) -> bool {
        let Ticket { image, owner, fetcher, .. } = &self.ticket;
        owner == fetcher
            || self.downloads.quota.as_ref().is_none_or(|quota| quota.admit(*image, owner, length))
    }

    fn keep(&self, connection: Connection) {
        if let Some(spare) = &self.downloads.spare {
            spare.keep(self.ends(), connection, self.reached());
        }
    }

    fn failed(&self, error: &SourceError) {
        // An honest peer may have a manifest that was signed with one of the owner's earlier keys.
        if may_have_unknown_signer(&self.ticket)
            && matches!(error, SourceError::Manifest(BadManifest::Forged))
        {
            return;
        }
        if self.downloads.bans.judge(&self.holder, error, Instant::now()) {
            let (user, address) = (self.holder.user.clone(), self.reached());
            self.downloads.on_event.call(Event::Banned {
                user,
                address,
                reason: with_causes(error),
                lasts: BAN,
            });
        }
    }
}

/// Whether the owner's key has changed. After a restore, the directory may not know that, and an owner must not lose
/// the only copy over it.
fn may_have_unknown_signer(ticket: &Ticket) -> bool {
    ticket.sealing_key != ticket.owner_key || ticket.fetcher == ticket.owner
}

/// The first pause before a new leader is asked again. Each one is twice as long as the one before.
const FIRST_PAUSE: Duration = Duration::from_millis(100);
/// The longest pause.
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

/// Asks the leader who has an image and is online. Right after its election, the leader does not know this yet. Then it
/// is asked again until it does, or until it names a user for whom `who_counts` is true, but not longer than `limit`.
pub async fn who_has(
    client: &Client,
    image: ImageId,
    limit: Duration,
    who_counts: impl Fn(&Holder) -> bool,
) -> Result<Vec<Holder>, ClientError> {
    let (deadline, mut pause) = (Instant::now() + limit, FIRST_PAUSE);
    loop {
        let (holders, settled) = client.holders(image).deadline(deadline).await?;
        if settled || holders.iter().any(&who_counts) || Instant::now() + pause >= deadline {
            return Ok(holders);
        }
        tracing::debug!("a new leader does not know yet who has image {image}");
        sleep(pause).await;
        pause = LONGEST_PAUSE.min(2 * pause);
    }
}

#[cfg(test)]
mod tests {
    use veil_env::network::{BoxedStream, Listener, Pipes};
    use veil_wire::frame::{Link, handshake};

    use super::*;
    use crate::transfer::accept;

    /// A network with a peer at `anna:1` that only greets, and the peer's key.
    async fn anna() -> (Pipes, PublicKey) {
        let anna = KeyPair::from_seed([1; 32]);
        let (network, key) = (Pipes::default(), anna.public());
        let mut listener = network.listen("anna:1").await.unwrap();
        tokio::spawn(async move {
            let mut greeted = Vec::new();
            while let Ok((opening, _)) = listener.accept().await {
                let (stream, _) = accept(opening.await.unwrap().0, &anna).await.unwrap();
                greeted.push(handshake(stream, Link::Peer).await.unwrap());
            }
        });
        (network, key)
    }

    /// A network with this round trip.
    struct Distant(Pipes, Duration);

    impl Network for Distant {
        fn dial(&self, address: &str) -> BoxFuture<'static, io::Result<BoxedStream>> {
            let (dialled, round_trip) = (self.0.dial(address), self.1);
            Box::pin(async move {
                sleep(round_trip).await;
                Ok(test_support::distant(dialled.await?, round_trip))
            })
        }

        fn listen(&self, address: &str) -> BoxFuture<'static, io::Result<Box<dyn Listener>>> {
            self.0.listen(address)
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_timeouts_for_a_peer_follow_its_round_trip() {
        // The second is a home connection whose queue is full.
        for (round_trip_ms, expected_ms) in [(10, 5_060), (3_000, 9_000)] {
            let ((pipes, key), ben) = (anna().await, KeyPair::from_seed([2; 32]));
            let network = Distant(pipes, Duration::from_millis(round_trip_ms));
            let holder =
                Holder { user: "anna".parse().unwrap(), key, address: "anna:1".to_owned(), offers: true };
            let (mut connection, _) = reach(&network, &ben, &holder, &false.into()).await.unwrap();
            let Err(SourceError::Silent(waited)) = connection.thumbnail(ImageId(1), Default::default()).await
            else {
                panic!("anna answers no request");
            };
            assert_eq!(waited, Duration::from_millis(expected_ms));
        }
    }

    #[tokio::test]
    async fn a_peer_is_reached_directly_whatever_else_it_announces() {
        let ((network, key), ben) = (anna().await, KeyPair::from_seed([2; 32]));
        for more in ["iroh:", "iroh:7@127.0.0.1:9", "nobody:1"] {
            let address = format!("{more},anna:1");
            let holder = Holder { user: "anna".parse().unwrap(), key, address, offers: true };
            let (_, reached) = reach(&network, &ben, &holder, &false.into()).await.unwrap();
            assert_eq!(reached, "anna:1");
        }
    }

    #[tokio::test]
    async fn a_relay_is_not_taken_for_the_peer() {
        let ((network, key), ben) = (anna().await, KeyPair::from_seed([2; 32]));
        let address = "iroh:7@anna:1".to_owned();
        let holder = Holder { user: "anna".parse().unwrap(), key, address, offers: true };
        let is_underway = AtomicBool::new(false);
        assert!(reach(&network, &ben, &holder, &is_underway).await.is_err());
        assert!(!is_underway.into_inner(), "the callback would be delayed");
    }
}
