//! Identifies principals, and completes their changes with what the directory cannot compute: hashes, random numbers
//! and the time. The directory still checks everything that it can check itself.

use std::{
    net::{IpAddr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use rand::RngExt;
use tokio::time::Instant;
use veil_consensus::ReplicatedLog;
use veil_crypto::identity::{Password, PasswordHash, Purpose, SessionId, SessionToken};
use veil_directory::{
    Action, Actor, Change, ClockCorrection, Directory, Draft, InvitedRegistration, LogIn, Login, NewKey,
    NewPassword, Proof, RecordImage, Refusal, Register, RegisterInvited, Registration, SealedByOwner,
    SetClock, SetKey, SetPassword, User,
};
use veil_env::{Entropy, network::Standing};
use veil_types::{ImageId, RequestId, UserName};
use veil_wire::{client::ServiceError, origin::Origin, server::Caller};

use super::loading;
use crate::{
    failure::not_run,
    keys::SharedKeys,
    limits::{attempts::Attempts, registrations::Registrations},
    pool::Pool,
};

/// The principal of a request.
#[derive(Debug, Clone)]
pub(crate) struct Principal {
    pub(crate) actor: Actor,
    pub(crate) connection: u64,
    address: Arc<str>,
    origin: Origin,
}

impl Principal {
    pub(crate) fn new(caller: &Caller, session: Option<&SessionToken>) -> Self {
        let actor = match (session, caller.standing) {
            (Some(token), _) => Actor::Session(token.id()),
            // Without encryption, clients are on this machine or within this program.
            (None, Standing::Unchecked | Standing::Operator | Standing::Node) => Actor::Operator,
            (None, Standing::Unauthenticated) => Actor::Unauthenticated,
        };
        let (address, origin) = (caller.address.clone(), Origin::of(&caller.address));
        Self { actor, connection: caller.connection, address, origin }
    }

    /// The IP address from which they connect. `None` if they connect in another way.
    pub(crate) fn ip(&self) -> Option<IpAddr> {
        let address: SocketAddr = self.address.parse().ok()?;
        Some(address.ip().to_canonical())
    }

    /// The session of the request.
    pub(crate) fn session(&self) -> Option<SessionId> {
        match self.actor {
            Actor::Session(id) => Some(id),
            Actor::Unauthenticated | Actor::Operator | Actor::Node => None,
        }
    }
}

/// What the directory knows about a change before it is made.
pub(crate) struct Known {
    /// The id of the request.
    request: RequestId,
    /// Whether this is a retry of a request that was already answered.
    pub(crate) answered: bool,
    /// The user who has to prove their identity.
    user: Option<User>,
}

impl Known {
    pub(crate) fn of(directory: &Directory, request: RequestId, change: &Change) -> Self {
        let user = match change {
            Change::LogIn(Login { user, .. })
            | Change::SetPassword(NewPassword { user, .. })
            | Change::SetKey(NewKey { user, .. }) => directory.user(user).cloned(),
            _ => None,
        };
        Self { request, answered: directory.has_answered(request), user }
    }
}

/// Turns changes that clients request into actions for the log.
pub(crate) struct Admission {
    attempts: Mutex<Attempts>,
    registrations: Mutex<Registrations>,
    /// Whether users may seal images on their own devices.
    sealed_on_devices: bool,
    began: Instant,
    pub(crate) pool: Arc<Pool>,
    pub(crate) entropy: Arc<Entropy>,
    pub(crate) keys: SharedKeys,
    pub(crate) consensus: Arc<dyn ReplicatedLog>,
}

impl Admission {
    pub(crate) fn new(
        pool: Arc<Pool>,
        entropy: Arc<Entropy>,
        keys: SharedKeys,
        consensus: Arc<dyn ReplicatedLog>,
        registrations: Registrations,
        sealed_on_devices: bool,
    ) -> Self {
        let (attempts, registrations, began) = (Mutex::default(), Mutex::new(registrations), Instant::now());
        Self { attempts, registrations, sealed_on_devices, began, pool, entropy, keys, consensus }
    }

    /// Returns the action for the log, and its actor. `known` must be up to date.
    ///
    /// # Errors
    /// If a proof is wrong, there were too many attempts or registrations, or the threads for hashing are busy.
    pub(crate) async fn admit(
        &self,
        principal: &Principal,
        change: Change,
        known: &Known,
    ) -> Result<(Actor, Action), ServiceError> {
        match change.draft() {
            Draft::Complete(action) => {
                if let Action::Restore(restore) = &action
                    && !known.answered
                {
                    loading::check_records(self.keys.get().ring(), restore).map_err(ServiceError::Refused)?;
                }
                Ok((principal.actor, action))
            }
            Draft::RecordImage(sealed) => Ok((principal.actor, self.wrap(sealed, known)?.into())),
            Draft::Register(registration) => {
                Ok((principal.actor, self.register(principal, registration, known).await?.into()))
            }
            Draft::RegisterInvited(InvitedRegistration { registration, invitation }) => {
                let register = self.register(principal, registration, known).await?;
                Ok((principal.actor, RegisterInvited { register, invitation: invitation.id() }.into()))
            }
            Draft::SetClock(ClockCorrection) => {
                Ok((principal.actor, SetClock { clock_ms: self.consensus.time().now_ms }.into()))
            }
            Draft::LogIn(Login { user, session, device, lifetime_ms, proof }) => {
                let purpose = Purpose::LogIn(session);
                let credentials = self.check(principal, &user, purpose, proof, known).await?;
                Ok((Actor::Node, LogIn { user, session, device, lifetime_ms, credentials }.into()))
            }
            Draft::SetPassword(NewPassword { user, password, proof }) => {
                let purpose = Purpose::SetPassword;
                let credentials = self.check(principal, &user, purpose, proof, known).await?;
                let password = match known.answered {
                    true => PasswordHash::of_nobody(),
                    false => self.hash(password).await?,
                };
                Ok((
                    Actor::Node,
                    SetPassword { user, password, credentials, keep: principal.session() }.into(),
                ))
            }
            Draft::SetKey(NewKey { user, key, proof }) => {
                let purpose = Purpose::SetKey(key);
                let credentials = self.check(principal, &user, purpose, proof, known).await?;
                Ok((Actor::Node, SetKey { user, key, credentials, keep: principal.session() }.into()))
            }
        }
    }

    fn wrap(&self, sealed: SealedByOwner, known: &Known) -> Result<RecordImage, ServiceError> {
        if !self.sealed_on_devices && !known.answered {
            return Err(ServiceError::Declined(Refusal::SealedByNodesOnly));
        }
        let (image, under) = (ImageId(known.request.0), self.consensus.directory().wrapping_key());
        let nonce = self.entropy.draw(|random| random.random());
        let wrapped = self.keys.get().ring().wrap(under, image, &sealed.key, nonce);
        let wrapped = wrapped.map_err(|error| ServiceError::Unconfirmed(error.to_string()))?;
        sealed.wrapped(wrapped).map_err(ServiceError::Declined)
    }

    async fn register(
        &self,
        principal: &Principal,
        Registration { user, key, password }: Registration,
        known: &Known,
    ) -> Result<Register, ServiceError> {
        // Operators may register any number of users.
        let is_counted = !known.answered && principal.actor != Actor::Operator;
        if is_counted {
            let counted = self.registrations.lock().begin(&principal.origin, self.began.elapsed());
            counted.map_err(too_many_registrations)?;
        }
        match self.first_password(principal, password, known).await {
            Ok(password) => Ok(Register { user, key, password }),
            Err(error) => {
                // No user was registered, and the client may try again.
                if is_counted {
                    self.registrations.lock().take_back(&principal.origin);
                }
                Err(error)
            }
        }
    }

    /// The hash of a new user's password, if they want one.
    async fn first_password(
        &self,
        principal: &Principal,
        password: Option<Password>,
        known: &Known,
    ) -> Result<Option<PasswordHash>, ServiceError> {
        let Some(password) = password else { return Ok(None) };
        if known.answered {
            // A retry gets the first answer, so there is no need to hash anything.
            return Ok(Some(PasswordHash::of_nobody()));
        }
        let counted = self.attempts.lock().newcomer(&principal.origin, self.began.elapsed());
        counted.map_err(too_many)?;
        let hashed = self.hash(password).await;
        if hashed.is_err() {
            self.attempts.lock().take_back_newcomer(&principal.origin);
        }
        hashed.map(Some)
    }

    /// Checks a proof, and returns the version of the user's credentials against which it was checked.
    async fn check(
        &self,
        principal: &Principal,
        user: &UserName,
        purpose: Purpose,
        proof: Proof,
        &Known { request, answered, user: ref known }: &Known,
    ) -> Result<u64, ServiceError> {
        let known = known.as_ref();
        let credentials = known.map_or(0, |known| known.credentials);
        // A retry gets the first answer. Its proof may be for the credentials before the change.
        if answered {
            return Ok(credentials);
        }
        let now = || self.began.elapsed();
        let proven = match proof {
            Proof::Password(password) => {
                let hash = known.and_then(|known| known.password.clone());
                let has_one = hash.is_some();
                let begin = if has_one { Attempts::begin_for_account } else { Attempts::begin };
                let counted =
                    begin(&mut self.attempts.lock(), user, &principal.origin, now()).map_err(too_many)?;
                let hash = hash.unwrap_or(PasswordHash::of_nobody());
                match self.at_work(move || hash.verifies(&password)).await {
                    Ok(verifies) if verifies && has_one => {
                        self.attempts.lock().succeeded(user, &principal.origin, counted, now());
                        true
                    }
                    Ok(_) => false,
                    Err(busy) => {
                        // The password was not checked.
                        self.attempts.lock().take_back(user, &principal.origin, counted);
                        return Err(busy);
                    }
                }
            }
            // Signatures are not limited: they are cheap to verify, and cannot be guessed.
            Proof::Signature { challenge, signature } => {
                let answered =
                    |known: &User| challenge.is_answered_by(&known.key, user, purpose, request, &signature);
                let fresh = self.keys.get().check_challenge(&challenge, self.consensus.time().now_ms).is_ok();
                fresh && known.is_some_and(answered)
            }
        };
        if proven { Ok(credentials) } else { Err(ServiceError::NotProven) }
    }

    async fn hash(&self, password: Password) -> Result<PasswordHash, ServiceError> {
        let salt = self.entropy.bits().to_be_bytes();
        self.at_work(move || PasswordHash::new(&password, salt)).await
    }

    /// Runs work in the sealing pool, because hashing keeps a processor busy as well.
    async fn at_work<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, ServiceError> {
        self.pool.run(work).await.map_err(|error| not_run("tasks", error))
    }
}

fn too_many(wait: Duration) -> ServiceError {
    ServiceError::TooManyAttempts { wait_ms: wait.as_millis() as u64 }
}

fn too_many_registrations(wait: Duration) -> ServiceError {
    ServiceError::TooManyRegistrations { wait_ms: wait.as_millis() as u64 }
}
