//! The operations of simulated users. Each one has its own file.
//!
//! A simulated user is only a name and a number. Thousands of them share the few connections of one client. All of
//! their choices are derived from random numbers that are drawn before the run.

mod album;
mod approve;
pub mod arrival;
mod discover;
mod discover_stale;
mod fetch;
pub mod generator;
mod grant;
mod group;
mod hot;
mod inbox;
mod names;
pub mod peer;
mod plan;
mod published;
mod register;
mod request;
mod revoke;
mod seal;
mod session;
pub mod standard;
mod state;
mod story;
pub mod systems;
mod thumbnail;
mod view;

use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;
use tokio::time::Instant;
use veil_client::{Client, ClientError};
use veil_directory::Refusal;

pub use inbox::without_words;
pub use names::Names;
pub use plan::population;
pub use plan::{Operations, Plan, Planned, Scheduled};
pub use register::Register;
pub use state::WorkloadState;

use loadgen_record::{Call, Outcome, Reply};
use loadgen_scenario::OperationKind;

/// An operation of simulated users. Its user and object are chosen when it is due.
pub trait Operation: Sized {
    /// Selects a user and an object from the current state of the workload.
    fn choose(planned: Planned, state: &WorkloadState, rng: &mut impl Rng) -> Self;

    /// The operation for the history.
    fn call(&self) -> Call;

    /// Carries out the operation, and checks the answer. Gives up at the deadline.
    fn perform(
        self,
        client: &Client,
        state: &WorkloadState,
        deadline: Instant,
    ) -> impl Future<Output = Done> + Send;
}

/// Defines a type for all operations. Each row of the table names the type and the module of an operation.
macro_rules! any {
    ($($(#[$doc:meta])* $kind:ident $name:ident $weights:tt;)*) => {
        /// Any operation.
        #[derive(Debug)]
        pub enum AnyOperation {
            $($(#[$doc])* $kind($name::$kind),)*
        }

        impl Operation for AnyOperation {
            fn choose(planned: Planned, state: &WorkloadState, rng: &mut impl Rng) -> Self {
                match planned.kind {
                    $(OperationKind::$kind => Self::$kind($name::$kind::choose(planned, state, rng)),)*
                    other => unreachable!("a scenario of Veil's users has no {}", other.name()),
                }
            }

            fn call(&self) -> Call {
                match self {
                    $(Self::$kind(operation) => operation.call(),)*
                }
            }

            async fn perform(self, client: &Client, state: &WorkloadState, deadline: Instant) -> Done {
                match self {
                    // Boxed, because some of these futures are much larger than others.
                    $(Self::$kind(operation) => Box::pin(operation.perform(client, state, deadline)).await,)*
                }
            }
        }
    };
}
loadgen_scenario::operations!(any);

impl AnyOperation {
    /// Prepares a planned operation, with user and object.
    pub fn prepare(planned: Planned, state: &WorkloadState) -> Self {
        Self::choose(planned, state, &mut ChaCha8Rng::seed_from_u64(planned.draw))
    }
}

/// Whether the call is about the placeholder that is used while there are no images.
pub(crate) fn is_about_nothing(call: &Call) -> bool {
    let (Call::View { image, .. } | Call::Grant { image, .. } | Call::Revoke { image, .. }) = call else {
        return false;
    };
    *image == published::NO_IMAGE
}

/// The result of an operation.
#[derive(Debug)]
pub struct Done {
    /// The outcome, with the answer.
    pub outcome: Outcome,
    /// When it ended. Checks that the simulated user makes afterwards do not count.
    pub at: Instant,
}

impl Done {
    fn now(outcome: Outcome) -> Self {
        Self { outcome, at: Instant::now() }
    }
}

/// The outcome of a result. Without a certain answer, a change may have taken effect. A question, which changes
/// nothing, has failed.
fn outcome(result: Result<Reply, ClientError>) -> Outcome {
    match result {
        Ok(reply) => Outcome::Ok(reply),
        Err(error @ (ClientError::OutcomeUnknown { .. } | ClientError::Protocol { .. })) => {
            Outcome::Unknown(error.to_string())
        }
        Err(ClientError::Refused(Refusal::UnknownImage { image: published::NO_IMAGE })) => {
            Outcome::Failed("there is nothing to see yet".to_owned())
        }
        Err(ClientError::Refused(refusal)) => Outcome::Refused(refusal),
        Err(error) => Outcome::Failed(error.to_string()),
    }
}

/// The outcome of an operation that others may have made impossible in the meantime. An expected refusal counts as an
/// answer.
fn outcome_among_others(
    result: Result<Reply, ClientError>,
    is_expected: impl FnOnce(&Refusal) -> bool,
) -> Outcome {
    match outcome(result) {
        Outcome::Refused(refusal) if is_expected(&refusal) => Outcome::Ok(Reply::Declined(refusal)),
        outcome => outcome,
    }
}
