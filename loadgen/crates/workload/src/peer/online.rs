//! Tells the cluster which simulated users are online, and which images they have.

use std::{
    collections::HashMap,
    io,
    path::Path,
    sync::{Arc, OnceLock},
    time::Duration,
};

use tokio::{sync::watch, task::JoinSet, time::sleep};
use veil_client::{Client, ClientError, Credential, NewSession};
use veil_crypto::identity::{PublicKey, SessionToken};
use veil_directory::{MAX_SESSION_MS, Refusal};
use veil_types::{ImageId, UserName};

use crate::peer::{identity::key_pair, libraries::Held};

/// The interval between checks for new images.
const LOOK: Duration = Duration::from_millis(25);
/// The pause after an attempt that has failed.
const PAUSE: Duration = Duration::from_millis(200);
/// The maximum number of images that are announced for a user. The newest ones are preferred.
const OFFERS: usize = 1_000;

/// The data that a process needs to act for its users.
pub(crate) struct Speaker {
    pub(crate) client: Client,
    /// The address at which others reach the process.
    pub(crate) address: String,
    /// All session tokens are derived from it, so that a restarted process can use them again.
    pub(crate) secret: [u8; 32],
    /// Verifies tickets. The cluster sends it to its users.
    pub(crate) cluster: Arc<OnceLock<PublicKey>>,
}

impl Speaker {
    /// Keeps all users online who have images.
    ///
    /// # Errors
    /// If the list of their images cannot be read.
    pub(crate) async fn keep_online(self, folder: &Path) -> io::Error {
        let (speaker, mut held) = (Arc::new(self), Held::in_folder(folder));
        let mut users: HashMap<UserName, watch::Sender<Vec<ImageId>>> = HashMap::new();
        let mut speaking = JoinSet::new();
        loop {
            loop {
                let (user, image) = match held.next() {
                    Ok(Some(held)) => held,
                    Ok(None) => break,
                    Err(error) => return error,
                };
                let offers = users.entry(user).or_insert_with_key(|user| {
                    let offers = watch::Sender::default();
                    speaking.spawn(speaker.clone().speak_for(user.clone(), offers.subscribe()));
                    offers
                });
                offers.send_modify(|offers| {
                    if offers.len() == OFFERS {
                        offers.remove(0);
                    }
                    offers.push(image);
                });
            }
            sleep(LOOK).await;
        }
    }

    async fn speak_for(self: Arc<Self>, user: UserName, mut offers: watch::Receiver<Vec<ImageId>>) {
        let token =
            SessionToken::from_bytes(*blake3::keyed_hash(&self.secret, user.as_str().as_bytes()).as_bytes());
        let client = self.client.in_session(token.clone());
        let address = format!("{user}@{}", self.address);
        loop {
            let now = offers.borrow_and_update().clone();
            let online = async {
                let keys = client.keys().await?;
                // Another user may have asked before.
                let _ = self.cluster.set(keys.cluster);
                client.go_online(address.clone(), now).await
            };
            let mut online = match online.await {
                Ok(online) => online,
                Err(ClientError::Refused(Refusal::NoSession)) => {
                    // If this fails because the session exists, the node that was asked does not know it yet.
                    if let Err(error) = self.log_in(&user, &token).await {
                        tracing::debug!(%user, %error, "not logged in yet");
                        sleep(PAUSE).await;
                    }
                    continue;
                }
                Err(error) => {
                    tracing::debug!(%user, %error, "not online yet");
                    sleep(PAUSE).await;
                    continue;
                }
            };
            loop {
                tokio::select! {
                    changed = offers.changed() => match changed {
                        Ok(()) => online.announce(address.clone(), offers.borrow_and_update().clone()),
                        // The process ends.
                        Err(_) => return,
                    },
                    () = online.ended() => break,
                }
            }
            sleep(PAUSE).await;
        }
    }

    async fn log_in(&self, user: &UserName, token: &SessionToken) -> Result<(), ClientError> {
        let credential = Credential::Key(key_pair(user, 0));
        let session =
            NewSession { token: token.clone(), device: "peer".to_owned(), lifetime_ms: MAX_SESSION_MS };
        self.client.log_in(user.clone(), &credential, &session).await.map(drop)
    }
}
