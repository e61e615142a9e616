//! Registers users, and changes their keys.

use std::path::PathBuf;

use veil_client::{ClientError, Credential};
use veil_crypto::identity::{InvitationToken, Password, PublicKey};
use veil_directory::{Refusal, Registration};
use veil_types::UserName;

use crate::{Device, LoggedIn, UserError, device::home::UserKey};

/// The result of changing a key.
#[derive(Debug)]
pub struct Rekeyed {
    /// The new public key.
    pub key: PublicKey,
    /// The file with the new private key.
    pub path: PathBuf,
    /// Number of sessions on other devices that were ended.
    pub sessions_ended: u64,
}

impl Device {
    /// Registers a user with the key on this device. If there is none, it is generated and stored first.
    ///
    /// # Errors
    /// If the name is taken, or the cluster does not accept this user or does not answer. The error says what happened
    /// to the key.
    pub async fn register(
        &self,
        user: &UserName,
        password: Option<Password>,
        invitation: Option<InvitationToken>,
    ) -> Result<UserKey, UserError> {
        let stored = self.home.key_or_new(user)?;
        let path = || stored.path.clone();
        let registration = Registration { user: user.clone(), key: stored.pair.public(), password };
        let register = match invitation {
            Some(invitation) => self.client.register_invited(registration, invitation),
            None => self.client.register(registration.user, registration.key, registration.password),
        };
        match register.timeout(self.timeout).await {
            Ok(()) => Ok(stored),
            Err(error @ ClientError::Refused(Refusal::NameTaken { .. })) if stored.new => {
                stored.remove()?;
                Err(error.into())
            }
            Err(
                error @ ClientError::Refused(
                    Refusal::RegistrationClosed | Refusal::InvitationNeeded | Refusal::InvitationOver,
                ),
            ) => {
                if stored.new {
                    stored.remove()?;
                }
                Err(error.into())
            }
            // The user may have been registered with this key.
            Err(error @ ClientError::Refused(Refusal::NameTaken { .. })) => {
                Err(UserError::TakenWithKey { error, path: path() })
            }
            // Without an answer, the user may have been registered.
            Err(error) => Err(UserError::NotRegistered { error, path: path() }),
        }
    }
}

impl LoggedIn {
    /// Generates a new key pair and registers it for the user.
    ///
    /// # Errors
    /// If the outcome is unknown. A retry uses the same new key.
    pub async fn rekey(&self, credential: &Credential) -> Result<Rekeyed, UserError> {
        // Keep both keys until the cluster has accepted the new one, in case this is interrupted.
        let pair = self.home.draw_next_key(&self.user)?;
        let key = pair.public();
        let set = self.client.set_key(self.user.clone(), key, credential).timeout(self.timeout).await;
        let path = || self.home.next_key_path(&self.user);
        let sessions_ended = set.map_err(|error| UserError::NotRekeyed { error, path: path() })?;
        self.home.adopt_key(&self.user, &pair, false)?;
        Ok(Rekeyed { key, path: self.home.file(&self.user, "key"), sessions_ended })
    }
}

#[cfg(test)]
mod tests {
    use std::{sync::Arc, time::Duration};

    use parking_lot::Mutex;
    use veil_client::Client;
    use veil_crypto::identity::KeyPair;
    use veil_env::network::{Network, Pipes};
    use veil_types::Member;
    use veil_wire::{
        client::{Answer, Asked, Change, Leadership, Reply, Request, ServiceError},
        connections::Connections,
        frame::Link,
        server::{Caller, Service, serve},
    };

    use super::*;
    use crate::{Home, OnProgress};

    /// A leader that records registrations and gives a fixed answer.
    struct Stub {
        answer: Option<Answer>,
        file: PathBuf,
        /// The keys that it received, each with the content of the key file at that moment.
        told: Mutex<Vec<(PublicKey, String)>>,
    }

    impl Service for Stub {
        type Request = Asked;
        type Answer = Answer;

        async fn answer(self: Arc<Self>, _caller: Caller, Asked { request, .. }: Asked) -> Answer {
            match request {
                Request::Execute { change: Change::Register(Registration { key, .. }), .. } => {
                    let file = std::fs::read_to_string(&self.file).unwrap_or_default();
                    self.told.lock().push((key, file));
                    match &self.answer {
                        Some(answer) => answer.clone(),
                        None => std::future::pending().await,
                    }
                }
                Request::WatchLeadership { seen } if seen == Leadership::default() => {
                    let leader = Member { id: 1, client: "n1".to_owned(), cluster: String::new() };
                    Ok(Reply::Leadership(Leadership { term: 1, leader: Some(leader) }))
                }
                _ => std::future::pending().await,
            }
        }
    }

    struct Scene {
        folder: tempfile::TempDir,
        home: Home,
        user: UserName,
    }

    impl Scene {
        fn new() -> Self {
            let folder = tempfile::tempdir().unwrap();
            let home = Home::new(folder.path());
            Self { folder, home, user: "anna".parse().unwrap() }
        }

        fn file(&self) -> PathBuf {
            self.folder.path().join("users/anna.key")
        }

        /// Registers with a node that gives this answer. Also returns what the node received.
        async fn register(
            &self,
            answer: Option<Answer>,
        ) -> (Result<UserKey, UserError>, Vec<(PublicKey, String)>) {
            let network = Pipes::default();
            let stub = Arc::new(Stub { answer, file: self.file(), told: Mutex::default() });
            let listener = network.listen("n1").await.unwrap();
            tokio::spawn(serve(listener, Link::Client, stub.clone(), Connections::default()));
            let client = Client::new(Arc::new(network), vec!["n1".to_owned()], 1).unwrap();
            let (home, on_progress) = (self.home.clone(), OnProgress::new(drop));
            let device = Device { home, client, timeout: Duration::from_secs(10), on_progress };
            let registered = device.register(&self.user, None, None).await;
            let told = std::mem::take(&mut *stub.told.lock());
            (registered, told)
        }

        fn taken(&self) -> Option<Answer> {
            Some(Err(ServiceError::Refused(Refusal::NameTaken { user: self.user.clone() })))
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_key_is_stored_before_the_cluster_is_told() {
        let scene = Scene::new();
        let (registered, told) = scene.register(Some(Ok(Reply::Registered))).await;
        let registered = registered.unwrap();
        let key = registered.pair.public();
        assert_eq!((told.len(), &registered.path), (1, &scene.file()));
        let (told, stored) = &told[0];
        assert_eq!((*told, KeyPair::from_text(stored).unwrap().public()), (key, key));
    }

    #[tokio::test(start_paused = true)]
    async fn a_name_that_is_taken_leaves_no_new_key_behind() {
        let scene = Scene::new();
        let (refused, told) = scene.register(scene.taken()).await;
        assert_eq!(refused.unwrap_err().to_string(), "user anna already exists");
        assert!(!told[0].1.is_empty() && !scene.file().exists());
    }

    #[tokio::test(start_paused = true)]
    async fn a_key_that_was_there_before_is_used_and_never_taken_away() {
        let scene = Scene::new();
        let key = scene.home.key_or_new(&scene.user).unwrap().pair.public();
        let (refused, told) = scene.register(scene.taken()).await;
        let refused = refused.unwrap_err().to_string();
        assert!(refused.ends_with("was there before, and is kept"), "{refused}");
        assert_eq!(told[0].0, key);
        assert!(scene.file().exists());
    }

    #[tokio::test(start_paused = true)]
    async fn without_a_certain_answer_the_next_try_uses_the_same_key() {
        let scene = Scene::new();
        let (lost, told) = scene.register(None).await;
        let lost = lost.unwrap_err().to_string();
        assert!(lost.contains("may have taken effect") && lost.ends_with("another try"), "{lost}");
        let key = told[0].0;
        let (registered, told) = scene.register(Some(Ok(Reply::Registered))).await;
        assert_eq!((registered.unwrap().pair.public(), told[0].0), (key, key));
    }
}
