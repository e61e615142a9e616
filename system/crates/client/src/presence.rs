//! Announces a user's peer to the cluster, and finds the peers of others.

use std::{sync::Arc, time::Duration};

use tokio::{sync::watch, task::JoinHandle, time::sleep};
use veil_crypto::identity::SessionId;
use veil_env::executor;
use veil_types::{ImageId, UserName};
use veil_wire::client::{Holder, OnlinePeer, Request};

use crate::{Call, Client, ClientError};

/// The timeout of a heartbeat.
const TIMEOUT: Duration = Duration::from_secs(2);
/// The pause after a failed heartbeat.
const PAUSE: Duration = Duration::from_millis(200);

/// A peer that is listed as online until this value is dropped or [`leave`](Self::leave) is called.
pub struct Online {
    client: Client,
    announced: watch::Sender<Arc<Request>>,
    beating: JoinHandle<()>,
}

impl Online {
    /// Announces another address, or other images. The cluster is informed at once, or as soon as it can be reached.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, types::ImageId};
    /// # async fn example(client: Client, image: ImageId) -> Result<(), ClientError> {
    /// let online = client.go_online("192.0.2.7:7300".to_owned(), vec![]).await?;
    /// online.announce("192.0.2.7:7300".to_owned(), vec![image]);
    /// # Ok(())
    /// # }
    /// ```
    pub fn announce(&self, address: String, offers: Vec<ImageId>) {
        self.announced.send_replace(Arc::new(Request::Announce { address, offers }));
    }

    /// Waits until the cluster refuses to list this peer any longer, for instance because the session has ended.
    ///
    /// ```
    /// # use veil::client::Online;
    /// # async fn example(mut online: Online) {
    /// online.ended().await;
    /// println!("others do not find this peer any more");
    /// # }
    /// ```
    pub async fn ended(&mut self) {
        // An error also means that the task has ended.
        let _ = (&mut self.beating).await;
    }

    /// Announces that the peer is going offline. If the value is only dropped, the cluster notices a few seconds later.
    ///
    /// ```
    /// # use veil::client::{ClientError, Online};
    /// # async fn example(online: Online) -> Result<(), ClientError> {
    /// online.leave().await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn leave(&self) -> Call<'_, ()> {
        self.beating.abort();
        Call::new(&self.client, move |terms| async move {
            self.client.heard(Request::Leave).on(terms).await.map(drop)
        })
    }
}

impl Drop for Online {
    fn drop(&mut self) {
        self.beating.abort();
    }
}

impl Client {
    /// Announces that this user's peer is online at `address`, on which it must already listen. Heartbeats then keep it
    /// listed, and every new leader is informed at once.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, types::ImageId};
    /// # async fn example(client: Client, image: ImageId) -> Result<(), ClientError> {
    /// let online = client.go_online("192.0.2.7:7300".to_owned(), vec![image]).await?;
    /// online.leave().await
    /// # }
    /// ```
    pub fn go_online(&self, address: String, offers: Vec<ImageId>) -> Call<'_, Online> {
        Call::new(self, move |terms| async move {
            let announce = Arc::new(Request::Announce { address, offers });
            let (_, interval) = self.heard(Request::clone(&announce)).on(terms).await?;
            let announced = watch::Sender::new(announce);
            let beating = executor::spawn(self.clone().keep_online(announced.subscribe(), interval));
            Ok(Online { client: self.clone(), announced, beating })
        })
    }

    async fn keep_online(self, mut announced: watch::Receiver<Arc<Request>>, mut interval: Duration) {
        let mut leadership = self.leadership();
        leadership.mark_unchanged();
        loop {
            let new_leader = async {
                // The sender lives as long as this client.
                while leadership.changed().await.is_ok() && leadership.borrow().leader.is_none() {}
            };
            let told_already = tokio::select! {
                () = new_leader => false,
                changed = announced.changed() => match changed {
                    Ok(()) => false,
                    // The [`Online`] value was dropped.
                    Err(_) => return,
                },
                () = sleep(interval) => true,
            };
            let announce = announced.borrow_and_update().clone();
            let mut request = if told_already { Request::Heartbeat } else { Request::clone(&announce) };
            interval = loop {
                match self.heard(request).timeout(TIMEOUT).await {
                    Ok((true, interval)) => break interval,
                    Ok((false, _)) => {}
                    Err(ClientError::Refused(refusal)) => {
                        tracing::warn!(%refusal, "no longer online");
                        return;
                    }
                    Err(error) => {
                        tracing::debug!(%error, "cannot announce that this peer is online");
                        sleep(PAUSE).await;
                    }
                }
                request = Request::clone(&announce);
            };
        }
    }

    /// Lists the peers that are online, one page at a time: `after` is the last peer of the previous page. The flag is
    /// false while peers may still be missing because a leader was elected recently. Of the images that a peer offers,
    /// only those are listed that the user owns or was ever granted.
    ///
    /// ```
    /// # use veil::client::{Client, ClientError};
    /// # async fn example(client: Client) -> Result<(), ClientError> {
    /// for peer in client.online(None).await?.0 {
    ///     println!("{} at {}", peer.user, peer.address);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn online(&self, after: Option<(UserName, SessionId)>) -> Call<'_, (Vec<OnlinePeer>, bool)> {
        self.ask(Request::Online { after })
    }

    /// Lists the peers of one user, one for each device that is online. The flag is the same as for
    /// [`online`](Self::online).
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, types::UserName};
    /// # async fn example(client: Client, ben: UserName) -> Result<(), ClientError> {
    /// println!("{} devices are online", client.locate(ben).await?.0.len());
    /// # Ok(())
    /// # }
    /// ```
    pub fn locate(&self, user: UserName) -> Call<'_, (Vec<OnlinePeer>, bool)> {
        self.ask(Request::Locate { user })
    }

    /// Lists the peers from which the user can fetch an image, the owner's first. The flag is the same as for
    /// [`online`](Self::online).
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, types::ImageId};
    /// # async fn example(client: Client, image: ImageId) -> Result<(), ClientError> {
    /// for holder in client.holders(image).await?.0 {
    ///     println!("{} at {}", holder.user, holder.address);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn holders(&self, image: ImageId) -> Call<'_, (Vec<Holder>, bool)> {
        self.ask(Request::Holders { image })
    }

    fn heard(&self, request: Request) -> Call<'_, (bool, Duration)> {
        self.ask(request)
    }
}
