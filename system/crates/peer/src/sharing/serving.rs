//! Serves images to other users' peers.

use std::{fmt, sync::Arc, time::Duration};

use futures_util::{
    FutureExt as _,
    future::{BoxFuture, join_all},
};
use tokio::time::{Instant, timeout_at};
use veil_crypto::identity::PublicKey;
use veil_env::network::{Listener, Opening};
use veil_types::ImageId;
use veil_wire::{
    connections::{Connections, Entering},
    server,
};

use crate::{
    addresses::LIMITS,
    bans::{BAN, Bans},
    callback,
    live_library::LiveLibrary,
    own_key::OwnKey,
    transfer::{Holding, Holdings, RateLimit, Serving, SignedThumbnail, TransferRefusal, accept, serve},
};

/// How long another peer may take to identify.
const HELLO: Duration = Duration::from_secs(5);

/// Accepts connections from all listeners, and sends at most `limit` bytes a second. Never returns.
pub async fn serve_all(
    listeners: Vec<Box<dyn Listener>>,
    live_library: LiveLibrary,
    key: OwnKey,
    limit: Option<u64>,
) {
    let rate = limit.map(|limit| Arc::new(RateLimit::new(limit)));
    let options = Serving { rate, ..Serving::default() };
    let service = Arc::new(Service { live_library, key, options, bans: Bans::default() });
    let serve_one = |opening, from: &str, entering| {
        let from = from.to_owned();
        let service = service.clone();
        async move { service.serve_one(opening, &from, entering).await }
    };
    let connections = Connections::within(LIMITS.within_open_files(50));
    let accept = |listener| server::accept(listener, connections.clone(), &serve_one);
    join_all(listeners.into_iter().map(accept)).await;
}

/// Why a connection ended early, for the log.
struct Ended(String);

impl fmt::Display for Ended {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

struct Service {
    live_library: LiveLibrary,
    key: OwnKey,
    options: Serving,
    /// Callers who have misbehaved.
    bans: Bans,
}

impl Service {
    async fn serve_one(&self, opening: Opening, from: &str, mut entering: Entering) -> Result<(), Ended> {
        let ended = |error: &dyn fmt::Display| Ended(error.to_string());
        let deadline = Instant::now() + HELLO;
        let opened = async {
            let (stream, _) = opening.await.map_err(|error| ended(&error))?;
            callback::detect(stream).await.map_err(|error| ended(&error))
        };
        let (stream, is_callback) = tokio::select! {
            opened = timeout_at(deadline, opened) => opened.map_err(|late| ended(&late))??,
            () = entering.given_up() => return Err(ended(&"too many are connecting")),
        };
        if is_callback {
            return callback::forward(stream, from, entering).await.map_err(|error| ended(&error));
        }
        let greeted = async {
            let key = self.key.read().map_err(|error| ended(&error))?;
            accept(stream, &key).await.map_err(|error| ended(&error))
        };
        let (stream, caller) = tokio::select! {
            greeted = timeout_at(deadline, greeted) => greeted.map_err(|late| ended(&late))??,
            () = entering.given_up() => return Err(ended(&"too many are connecting")),
        };
        if self.bans.include_caller(caller, Instant::now()) {
            return Err(ended(&"the caller is banned"));
        }
        let mut slot = entering.enter().ok_or_else(|| ended(&"too many are connected"))?;
        let holdings = Guarded { live_library: &self.live_library, protect: slot.protection() };
        let served = tokio::select! {
            served = serve(stream, caller, &holdings, &self.options) => served,
            () = slot.given_up() => return Err(ended(&"it had to make room for another one")),
        };
        served.map_err(|error| {
            if self.bans.judge_caller(caller, &error, Instant::now()) {
                tracing::info!("the peer with the key {caller} is banned for {BAN:?}: {error}");
            }
            ended(&error)
        })
    }
}

/// The library, as one caller sees it. Callers with a valid ticket displace strangers at the same address.
struct Guarded<'a, F> {
    live_library: &'a LiveLibrary,
    /// Protects the connection.
    protect: F,
}

impl<F: Fn() + Send + Sync> Holdings for Guarded<'_, F> {
    fn open<'a>(
        &'a self,
        caller: &'a PublicKey,
        image: ImageId,
        permit: &'a [u8],
    ) -> BoxFuture<'a, Result<Holding, TransferRefusal>> {
        let opening = Holdings::open(self.live_library, caller, image, permit);
        async move { opening.await.inspect(|_| (self.protect)()) }.boxed()
    }

    fn thumbnail<'a>(
        &'a self,
        caller: &'a PublicKey,
        image: ImageId,
        permit: &'a [u8],
    ) -> BoxFuture<'a, Result<SignedThumbnail, TransferRefusal>> {
        let reading = self.live_library.thumbnail(caller, image, permit);
        async move { reading.await.inspect(|_| (self.protect)()) }.boxed()
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use veil_crypto::{
        identity::{ClusterKeys, KeyPair},
        seal::Ticket,
    };
    use veil_env::{
        network::{Network as _, Pipes},
        system_clock,
    };
    use veil_types::UserName;

    use super::*;
    use crate::{
        Library,
        transfer::{Connection, connect},
    };

    const IMAGE: ImageId = ImageId(9);

    #[tokio::test]
    async fn strangers_do_not_push_out_whoever_may_have_something() {
        let folder = tempfile::tempdir().unwrap();
        let anna: UserName = "anna".parse().unwrap();
        let [own, ben, stranger] = [1, 2, 3].map(|seed| KeyPair::from_seed([seed; 32]));
        let library = Library::at(folder.path());
        let _kept = library.keep(&anna).unwrap();
        let shown = SignedThumbnail::sign(IMAGE, Bytes::from_static(b"small"), &own);
        library.show_thumbnail(IMAGE, &shown).unwrap();
        let (cluster, clock) = (ClusterKeys::from_secret([1; 32]), system_clock());
        let ticket = Ticket {
            image: IMAGE,
            fetcher: "ben".parse().unwrap(),
            fetcher_key: ben.public(),
            owner: anna.clone(),
            owner_key: own.public(),
            sealing_key: own.public(),
            expires_ms: clock(),
            may_view: true,
        };
        let permit = Bytes::from(ticket.sign(&cluster).unwrap());
        let key = OwnKey::Given(own.clone());
        let live_library =
            LiveLibrary::open(library, anna, key.clone(), cluster.public(), clock).await.unwrap();
        let network = Pipes::default();
        let listener = network.listen("anna:1").await.unwrap();
        let call = async |caller: &KeyPair| {
            let stream = network.dial("anna:1").await.unwrap();
            let stream = connect(stream, caller, &own.public()).await.unwrap();
            Connection::open(stream, HELLO).await.unwrap()
        };
        let calling = async {
            let mut viewer = call(&ben).await;
            assert_eq!(viewer.thumbnail(IMAGE, permit.clone()).await.unwrap(), shown);
            // All from the same address.
            let mut strangers = Vec::new();
            for _ in 0..=LIMITS.connections_per_address {
                strangers.push(call(&stranger).await);
            }
            assert_eq!(viewer.thumbnail(IMAGE, permit.clone()).await.unwrap(), shown);
            // Callers with a valid ticket cannot occupy all places either.
            let mut viewers = Vec::new();
            for _ in 0..=LIMITS.connections_per_address {
                viewers.push(call(&ben).await);
                let last = viewers.last_mut().unwrap();
                assert_eq!(last.thumbnail(IMAGE, permit.clone()).await.unwrap(), shown);
            }
        };
        tokio::select! {
            () = serve_all(vec![listener], live_library, key, None) => panic!("it has ended"),
            () = calling => {}
        }
    }
}
