//! Why photos of a watched folder are not sealed yet.

use veil_client::ClientError;
use veil_env::os_error::with_causes;
use veil_types::shown;
use veil_user::{NotSealed, UserError};

use super::{Problem, look::Found};

/// Why photos are not sealed yet.
pub enum NotNow {
    /// The cluster does not answer. The task that watches the inbox informs the user.
    Away,
    /// Something is wrong with one photo.
    Photo(Problem),
    /// Something else is wrong, and would be with the other photos.
    All(Problem),
}

impl From<Problem> for NotNow {
    fn from(problem: Problem) -> Self {
        Self::All(problem)
    }
}

impl NotNow {
    pub fn of((NotSealed::Nothing(error) | NotSealed::Unknown(error)): NotSealed, found: &Found) -> Self {
        let reason = with_causes(&error);
        match error {
            UserError::Client(ClientError::BadOriginal(_) | ClientError::TooLarge { .. })
            | UserError::Seal(_) => Self::Photo(format!("{}: {reason}", shown(&found.path))),
            UserError::Client(error) if error.is_unanswered() => {
                veil_env::debug!("{} is sealed later: {reason}", shown(&found.path));
                Self::Away
            }
            _ => Self::All(reason),
        }
    }
}
