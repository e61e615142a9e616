//! A running peer's long poll at the leader: it reports obstacles, and calls back receivers that cannot reach this peer.

use std::{convert::Infallible, io, sync::Arc, time::Duration};

use futures_util::{
    FutureExt as _,
    future::{BoxFuture, pending, ready},
};
use tokio::{
    sync::{Notify, mpsc, watch},
    task::JoinSet,
    time::sleep,
};
use veil_client::Client;
use veil_env::network::{BoxedStream, Listener, Network, Opening, Standing};
use veil_wire::client::rendezvous::{Poll, Signal, SignalKind};

use crate::{callback, receiving::obstacles::Obstacles};

/// Maximum number of callbacks that are being dialled. Further ones are dropped, and their receivers ask again.
const DIALLING: usize = 32;
/// The pause after a failed poll, and before changed obstacles are reported.
const PAUSE: Duration = Duration::from_millis(500);

/// The connections of callbacks, which are served as if they had been accepted.
pub struct CalledBack(pub mpsc::Receiver<(BoxedStream, String)>);

impl Listener for CalledBack {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(Opening, String)>> {
        Box::pin(async {
            let Some((stream, address)) = self.0.recv().await else { return pending().await };
            let opening: Opening = ready(Ok((stream, Standing::Unchecked))).boxed();
            Ok((opening, address))
        })
    }

    fn local_address(&self) -> String {
        "callbacks".to_owned()
    }
}

/// Exchanges signals with other peers.
pub struct Signals<'a> {
    pub client: &'a Client,
    pub network: Arc<dyn Network>,
    /// What the peer announces. Empty until that is known.
    pub address: watch::Receiver<String>,
    pub obstacles: &'a Obstacles,
    /// Leads to [`CalledBack`].
    pub connected: mpsc::Sender<(BoxedStream, String)>,
    /// Notified when recipients report other obstacles or copies.
    pub on_copies: [&'a Notify; 2],
}

impl Signals<'_> {
    pub async fn run(mut self) -> Infallible {
        let instance = self.client.request_id().0;
        let mut acknowledged = Vec::new();
        // Dropped together with this future.
        let mut dialling = JoinSet::new();
        drop(self.address.wait_for(|address| !address.is_empty()).await);
        loop {
            let address = self.address.borrow_and_update().clone();
            let reported = self.obstacles.report();
            let poll =
                Poll { instance, address, acknowledged: acknowledged.clone(), obstacles: reported.clone() };
            let obstacles = self.obstacles;
            let outdated = async {
                while obstacles.report() == reported {
                    obstacles.changed().await;
                    sleep(PAUSE).await;
                }
            };
            let answer = tokio::select! {
                answer = self.client.await_signals(poll).into_future() => answer,
                Ok(()) = self.address.changed() => continue,
                () = outdated => continue,
            };
            match answer {
                Ok(signals) => {
                    acknowledged = signals.iter().map(|signal| signal.id).collect();
                    signals.into_iter().for_each(|signal| self.handle(signal, &mut dialling));
                }
                Err(error) => {
                    tracing::debug!("no signals from other peers: {error}");
                    sleep(PAUSE).await;
                }
            }
        }
    }

    fn handle(&self, Signal { id, kind }: Signal, dialling: &mut JoinSet<()>) {
        while dialling.try_join_next().is_some() {}
        match kind {
            SignalKind::ObstaclesChanged => self.on_copies.into_iter().for_each(Notify::notify_one),
            SignalKind::CallBack(_) if dialling.len() >= DIALLING => {}
            SignalKind::CallBack(addresses) => {
                let network = self.network.clone();
                let connected = self.connected.clone();
                dialling.spawn(async move {
                    match callback::dial(&*network, &addresses, id).await {
                        Ok(connection) => drop(connected.send(connection).await),
                        Err(error) => tracing::debug!("cannot call back {addresses}: {error}"),
                    }
                });
            }
        }
    }
}
