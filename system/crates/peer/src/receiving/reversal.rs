//! Asks a holder that cannot be reached to [call back](crate::callback).

use std::{collections::VecDeque, io, sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::{
    sync::{OnceCell, watch},
    task::JoinSet,
    time::{Instant, timeout, timeout_at},
};
use veil_client::ClientError;
use veil_crypto::identity::{KeyPair, PublicKey};
use veil_env::network::{Network, Opening};
use veil_types::ImageId;
use veil_user::LoggedIn;
use veil_wire::{
    client::{Holder, MAX_ADDRESSES, rendezvous::CallBack},
    connections::Connections,
    server,
};

use crate::{
    addresses::{LIMITS, announced, dialable, listen, listen_at, own_addresses},
    callback::{self, Expected},
    transfer::{Connection, connect},
};

/// How long a holder may take to connect, and then for TLS.
const CALLBACK: Duration = Duration::from_secs(8);
/// How long the holder may then take for an answer, without the measured round trips.
const ANSWER: Duration = Duration::from_secs(5);
/// How many unreachable holders are remembered.
const REMEMBERED: usize = 64;

/// Why a holder has not called back.
#[derive(Debug, thiserror::Error)]
pub enum NoCallback {
    #[error("it cannot connect to you either: one of you must forward a port, or the owner needs a keeper")]
    Unreachable,
    #[error("it does not call back: it has exited, or one of you has blocked the other")]
    Declined,
    #[error("the cluster cannot ask it to call back: {0}")]
    Cluster(#[from] ClientError),
    #[error("its callback cannot be accepted: {0}")]
    Io(#[from] io::Error),
}

/// Asks for callbacks.
pub struct Reversal {
    me: LoggedIn,
    network: Arc<dyn Network>,
    /// What the running peer announces. `None` for a command.
    announced: Option<watch::Receiver<String>>,
    /// Where a command listens once it has needed a callback, and the task that does so.
    listener: OnceCell<(String, JoinSet<()>)>,
    /// The addresses of holders that were asked to call back, and have not connected since.
    unreached: Mutex<VecDeque<String>>,
}

impl Reversal {
    pub fn new(me: &LoggedIn, network: Arc<dyn Network>, announced: Option<watch::Receiver<String>>) -> Self {
        Self { me: me.clone(), network, announced, listener: OnceCell::new(), unreached: Mutex::default() }
    }

    /// Whether other holders should be tried before this one.
    pub fn is_unreached(&self, holder: &Holder) -> bool {
        self.unreached.lock().contains(&holder.address)
    }

    pub fn note(&self, holder: &Holder, is_reached: bool) {
        let mut unreached = self.unreached.lock();
        unreached.retain(|address| *address != holder.address);
        if !is_reached {
            unreached.push_front(holder.address.clone());
            unreached.truncate(REMEMBERED);
        }
    }

    /// Has a holder of an image connect to this device. Also returns the address from which it does.
    pub async fn connect(
        &self,
        own: &KeyPair,
        holder: &Holder,
        image: ImageId,
    ) -> Result<(Connection, String), NoCallback> {
        self.note(holder, false);
        let token = self.me.client.request_id().0;
        let expected = Expected::new(token)?;
        let address = self.addresses().await?;
        let call =
            CallBack { image, holder: holder.user.clone(), tried: holder.address.clone(), address, token };
        if !self.me.client.call_back(call).timeout(self.me.timeout).await? {
            return Err(NoCallback::Declined);
        }
        authenticate(&expected, own, &holder.key).await
    }

    /// Where this device accepts callbacks.
    async fn addresses(&self) -> Result<String, NoCallback> {
        let mut lists = Vec::new();
        if let Some(mut announced) = self.announced.clone() {
            let known = announced.wait_for(|address| !address.is_empty()).await;
            lists.extend(known.ok().map(|address| address.clone()));
        } else {
            let me = &self.me;
            let (mut peers, _) = me.client.locate(me.user.clone()).timeout(me.timeout).await?;
            peers.retain(|peer| peer.session == me.session.token.id());
            lists.extend(peers.into_iter().map(|peer| peer.address));
            lists.push(self.listener.get_or_try_init(|| self.listen()).await?.0.clone());
        }
        let direct = lists.iter().flat_map(|list| dialable(list));
        Ok(direct.take(MAX_ADDRESSES).collect::<Vec<_>>().join(","))
    }

    async fn listen(&self) -> io::Result<(String, JoinSet<()>)> {
        let own = own_addresses(self.me.client.nodes()).await;
        let addresses: Vec<String> = listen_at(&own).iter().map(ToString::to_string).collect();
        let listener = listen(&*self.network, addresses).await.map_err(io::Error::other)?;
        let address = announced(&listener.local_address(), &own).ok_or(io::ErrorKind::NetworkUnreachable)?;
        let forward = |opening: Opening, from: &str, entering| {
            let from = from.to_owned();
            async move {
                let (stream, _) = opening.await?;
                callback::forward(stream, &from, entering).await
            }
        };
        let mut task = JoinSet::new();
        task.spawn(server::accept(listener, Connections::within(LIMITS), forward));
        Ok((address, task))
    }
}

/// The first callback that proves the holder's key. A holder may connect at several addresses, and keeps only one.
async fn authenticate(
    expected: &Expected,
    own: &KeyPair,
    holder: &PublicKey,
) -> Result<(Connection, String), NoCallback> {
    let deadline = Instant::now() + CALLBACK;
    for _ in 0..=MAX_ADDRESSES {
        let (stream, from) =
            timeout_at(deadline, expected.next()).await.map_err(|_| NoCallback::Unreachable)??;
        if let Ok(Ok(stream)) = timeout(CALLBACK, connect(stream, own, holder)).await
            && let Ok(connection) = Connection::open(stream, ANSWER).await
        {
            return Ok((connection, from));
        }
    }
    Err(NoCallback::Unreachable)
}

#[cfg(test)]
mod tests {
    use veil_env::{Entropy, network::Pipes};
    use veil_wire::frame::{Link, handshake};

    use super::*;
    use crate::transfer::accept;

    #[tokio::test]
    async fn a_callback_needs_the_token_and_the_key_of_the_holder() {
        let [anna, ben, other] = [1, 2, 3].map(|seed| KeyPair::from_seed([seed; 32]));
        let network = Pipes::default();
        let listener = network.listen("ben:1").await.unwrap();
        let forward = |opening: Opening, _: &str, entering| async move {
            callback::forward(opening.await.unwrap().0, "router:1", entering).await
        };
        tokio::spawn(server::accept(listener, Connections::within(LIMITS), forward));
        let token: u128 = Entropy::from_system().bits();
        let expected = Expected::new(token).unwrap();
        let calling = async {
            assert!(callback::dial(&network, "ben:1", !token).await.is_err());
            let (stream, _) = callback::dial(&network, "ben:1", token).await.unwrap();
            assert!(accept(stream, &other).await.is_err());
            let (stream, _) = callback::dial(&network, "nobody:1,ben:1", token).await.unwrap();
            let (stream, receiver) = accept(stream, &anna).await.unwrap();
            assert_eq!(receiver, ben.public());
            handshake(stream, Link::Peer).await.unwrap()
        };
        let holder = anna.public();
        let (connected, _open) = tokio::join!(authenticate(&expected, &ben, &holder), calling);
        assert_eq!(connected.unwrap().1, "router:1");
    }
}
