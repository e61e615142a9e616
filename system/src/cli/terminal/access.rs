//! Adds to a confirmation who can open the photos afterwards.

use std::fmt::Display;

use serde_json::{Value, json};
use veil_user::Remaining;

/// The text, followed by the access that it does not mention.
pub(crate) fn with_access(text: impl Display, remaining: &Remaining) -> String {
    match remaining.to_string().as_str() {
        "" => text.to_string(),
        access => format!("{text}; {access}"),
    }
}

/// The report with `still_open_to`, which is null if the cluster did not tell.
pub(crate) fn with_viewers(mut report: Value, remaining: &Remaining) -> Value {
    report["still_open_to"] = json!(remaining.users());
    report
}
