//! A user begins another session, uses or ends one, or changes their key.
//!
//! Logins with a key have no rate limit: only wrong passwords are counted.

mod account;

use crate::peer::identity::key_pair;
use loadgen_record::{Call, Outcome, Reply};
use rand::{Rng, RngExt};
use tokio::time::Instant;
use veil_client::{Client, ClientError, Credential, NewSession};
use veil_directory::{EndSession, MAX_SESSION_MS, Refusal};
use veil_types::UserName;

use self::account::{Account, Action};
use crate::{Done, Operation, Planned, WorkloadState, outcome_among_others, state::KEY_CHANGERS};

/// The lifetime of these sessions, in milliseconds: longer than any run, but shorter than that of the main session, so
/// that they are ended first if there are too many.
const LIFETIME_MS: u64 = MAX_SESSION_MS / 2;

/// Begins, uses or ends a session, or changes a user's key.
#[derive(Debug)]
pub struct Session {
    user: UserName,
    action: Action,
}

/// Sessions and keys of some users, as these know them.
#[derive(Debug, Default)]
pub(crate) struct Accounts(Vec<(UserName, Account)>);

impl Accounts {
    /// The accounts of the first of these users.
    fn of(users: impl Iterator<Item = UserName>) -> Self {
        Self(users.take(KEY_CHANGERS).map(|user| (user, Account::default())).collect())
    }

    fn next(&mut self, state: &WorkloadState, rng: &mut impl Rng) -> (UserName, Action) {
        if self.0.is_empty() {
            *self = Self::of(state.key_changers());
        }
        let at = rng.random_range(0..self.0.len());
        let (user, account) = &mut self.0[at];
        (user.clone(), account.next(rng))
    }

    fn told(&mut self, of: &UserName, action: Action, outcome: &Outcome) {
        if let Some((_, account)) = self.0.iter_mut().find(|(user, _)| user == of) {
            account.told(action, outcome);
        }
    }
}

impl Operation for Session {
    fn choose(_: Planned, state: &WorkloadState, rng: &mut impl Rng) -> Self {
        let (user, action) = state.memory::<Accounts>().lock().next(state, rng);
        Self { user, action }
    }

    fn call(&self) -> Call {
        let user = self.user.to_string();
        match self.action {
            Action::LogIn { session, key } => Call::LogIn { user, session, key },
            Action::Use { session } => Call::UseSession { user, session },
            Action::End { session, .. } => Call::EndSession { user, session },
            Action::ChangeKey { key, new } => Call::ChangeKey { user, key, new },
        }
    }

    async fn perform(self, client: &Client, state: &WorkloadState, deadline: Instant) -> Done {
        let Self { user, action } = self;
        let main = state.client_of(&user, client);
        let token = |session| state.further_session(&user, session);
        let done = match action {
            Action::LogIn { session, key } => {
                let credential = Credential::Key(key_pair(&user, key));
                let token = token(session);
                let session = NewSession { token, device: "loadgen".to_owned(), lifetime_ms: LIFETIME_MS };
                // Without a session, as on a new device.
                client.log_in(user.clone(), &credential, &session).deadline(deadline).await.map(drop)
            }
            // Two questions that check in different ways whether the session is valid.
            Action::Use { session } if session.is_multiple_of(2) => {
                client.in_session(token(session)).keys().deadline(deadline).await.map(drop)
            }
            Action::Use { session } => {
                client.in_session(token(session)).sessions(user.clone()).deadline(deadline).await.map(drop)
            }
            Action::End { session, .. } => {
                let end = EndSession { user: user.clone(), session: token(session).id() };
                main.end_session(end).deadline(deadline).await
            }
            Action::ChangeKey { key, new } => {
                let (credential, new) =
                    (Credential::Key(key_pair(&user, key)), key_pair(&user, new).public());
                main.set_key(user.clone(), new, &credential).deadline(deadline).await.map(drop)
            }
        };
        let reply = match done {
            Ok(()) => Ok(Reply::Done),
            Err(ClientError::NotProven) => Ok(Reply::NotProven),
            Err(error) => Err(error),
        };
        let done = Done::now(outcome_among_others(reply, |refusal| expects(action, refusal)));
        state.memory::<Accounts>().lock().told(&user, action, &done.outcome);
        done
    }
}

/// Whether this refusal is possible because of other actions of the same user at the same time.
fn expects(action: Action, refusal: &Refusal) -> bool {
    match action {
        Action::LogIn { .. } | Action::ChangeKey { .. } => {
            matches!(refusal, Refusal::CredentialsChanged { .. })
        }
        Action::Use { .. } => *refusal == Refusal::NoSession,
        Action::End { .. } => *refusal == Refusal::UnknownSession,
    }
}

#[cfg(test)]
mod tests {
    use veil_types::UserName;

    use super::*;

    #[test]
    fn a_main_session_is_there_and_one_of_several_may_be_gone() {
        let [log_in, end] =
            [Action::LogIn { session: 1, key: 0 }, Action::End { session: 1, has_begun: true }];
        let change = Action::ChangeKey { key: 0, new: 1 };
        for asked_in_main in [log_in, end, change] {
            assert!(!expects(asked_in_main, &Refusal::NoSession), "{asked_in_main:?}");
        }
        assert!(expects(Action::Use { session: 1 }, &Refusal::NoSession));
    }

    #[test]
    fn a_few_users_have_several_sessions() {
        let users = (0..100).map(|number| format!("u{number}").parse::<UserName>().unwrap());
        assert_eq!(Accounts::of(users.clone()).0.len(), KEY_CHANGERS);
        assert_eq!(Accounts::of(users.take(1)).0.len(), 1);
    }
}
