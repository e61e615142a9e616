//! Explains why a page cannot be shown, or a change was not made.

use axum::{
    http::StatusCode,
    response::{IntoResponse, Response},
};
use veil_client::ClientError;
use veil_env::{FileError, os_error::with_causes};
use veil_peer::DeleteError;
use veil_user::UserError;

/// A problem that the user reads.
#[derive(Debug)]
pub struct Problem {
    pub status: StatusCode,
    pub sentence: String,
}

impl Problem {
    /// The request is invalid.
    pub fn bad(sentence: impl ToString) -> Self {
        Self { status: StatusCode::UNPROCESSABLE_ENTITY, sentence: sentence.to_string() }
    }

    /// Whether the cluster did not answer.
    pub fn is_unanswered(&self) -> bool {
        self.status == StatusCode::SERVICE_UNAVAILABLE
    }

    /// Something is wrong on this machine.
    pub fn broken(sentence: impl ToString) -> Self {
        Self { status: StatusCode::INTERNAL_SERVER_ERROR, sentence: sentence.to_string() }
    }
}

impl From<ClientError> for Problem {
    fn from(error: ClientError) -> Self {
        let status = match error.is_unanswered() {
            true => StatusCode::SERVICE_UNAVAILABLE,
            false => StatusCode::UNPROCESSABLE_ENTITY,
        };
        Self { status, sentence: with_causes(&error) }
    }
}

impl From<UserError> for Problem {
    fn from(error: UserError) -> Self {
        match error {
            UserError::Client(error) => error.into(),
            UserError::Seal(error) => Self::bad(with_causes(&error)),
            error => Self::broken(with_causes(&error)),
        }
    }
}

impl From<DeleteError> for Problem {
    fn from(error: DeleteError) -> Self {
        match error {
            DeleteError::User(error) => error.into(),
            error => Self::bad(crate::words::filled("gallery.not_deleted", &[("reason", &error)])),
        }
    }
}

impl From<FileError> for Problem {
    fn from(error: FileError) -> Self {
        UserError::from(error).into()
    }
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        (self.status, self.sentence).into_response()
    }
}
