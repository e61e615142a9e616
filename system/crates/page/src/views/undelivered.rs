//! Says who lacks photos of the user, and why.

use maud::{Html, html};
use veil_peer::undelivered::{Reason, Undelivered};

use crate::words::{filled, listed, photos, text};

/// A note for each reason. `all` is sorted by it.
pub fn notes(all: &[Undelivered]) -> Html {
    html! {
        @for same in all.chunk_by(|a, b| a.reason == b.reason) {
            @let whom = listed(same.iter().map(|one| format!("{} ({})", one.user, photos(one.images.len()))));
            p.note { b { (filled("undelivered.to", &[("whom", &whom)])) } " " (advice(same[0].reason)) }
        }
    }
}

fn advice(reason: Reason) -> &'static str {
    text(match reason {
        Reason::Unreachable => "undelivered.unreachable",
        Reason::Connection => "undelivered.connection",
        Reason::Unknown => "undelivered.unknown",
        Reason::NoSource => "undelivered.no_source",
        Reason::NotAccepted => "undelivered.not_accepted",
        Reason::Quota => "undelivered.quota",
        Reason::Storage => "undelivered.storage",
        Reason::NotKeeping => "undelivered.not_keeping",
        Reason::Pending => "undelivered.pending",
        Reason::Offline => "undelivered.offline",
        Reason::Kept => "undelivered.kept",
    })
}
