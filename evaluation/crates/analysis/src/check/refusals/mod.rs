//! Invariant 3: when a client is told *not done*, there is a reason. No user is refused what they must get.
//!
//! Every refusal names its subject: an unknown image, a quota that is used up, a user who is not a member. It is
//! compared with what
//! had certainly happened before the request, and with what cannot have happened until the answer. This searches for no
//! order, and
//! is independent of `linearizable`. It finds less, but is simple.

mod against;
mod known;

use loadgen_record::{
    quantity::counted,
    read::{Call, Exchange, Observed, escape::line},
};
use veil_directory::Refusal;
use veil_types::ImageId;

use self::known::Known;
use crate::check::{Checker, Evidence, Examined, Violations};

pub(crate) const CHECKER: Checker = Checker {
    invariants: &[3],
    symptom: "valid requests were refused",
    promise: "no operation was refused that had to succeed",
    examine,
};

/// An exchange that was refused.
#[derive(Debug, Clone, Copy)]
struct Refused<'a> {
    exchange: Exchange<'a>,
    done_ns: i64,
    why: Why<'a>,
}

/// Why a refusal is wrong.
#[derive(Debug, Clone, Copy)]
enum Why<'a> {
    /// A refusal because no view is left, although there should be one.
    UsedUp(ImageId, &'a str),
    /// Another refusal.
    Other(&'a Refusal),
}

impl<'a> Refused<'a> {
    fn of(exchange: Exchange<'a>) -> Option<Self> {
        let why = match (exchange.shown, exchange.call) {
            // A stale answer may have an old reason.
            (_, Call::DiscoverStale { .. }) => return None,
            (Observed::UsedUp, Call::View { viewer, image } | Call::ViewInGroup { viewer, image, .. }) => {
                Why::UsedUp(image, viewer)
            }
            (Observed::Refused(Refusal::QuotaUsedUp { image, viewer }), _) => {
                Why::UsedUp(*image, viewer.as_str())
            }
            (Observed::Refused(refusal), _) => Why::Other(refusal),
            _ => return None,
        };
        Some(Self { exchange, done_ns: exchange.done_ns?, why })
    }

    /// The user who was refused.
    fn principal(&self) -> &'a str {
        self.exchange.call.principal()
    }

    fn words(&self) -> String {
        match self.why {
            Why::UsedUp(image, _) => format!("all views of image {image} are used up"),
            Why::Other(refusal) => line(&refusal.to_string()),
        }
    }
}

fn examine(evidence: &Evidence<'_>) -> Examined {
    let refused = || evidence.history.exchanges.iter().filter_map(Refused::of);
    let count = refused().count() as u64;
    if count == 0 && evidence.whole {
        return Examined::nothing_to_examine("no request was refused");
    }
    let known = Known::of(evidence, refused());
    let mut violations = Violations::default();
    for refused in refused() {
        if let Some(but) = known.contradicts(&refused) {
            violations.add(|| {
                format!(
                    "{} was refused (operation {}, {:.3} to {:.3} ms): {}; but {but}",
                    line(refused.principal()),
                    refused.exchange.op,
                    refused.exchange.sent_ns as f64 / 1e6,
                    refused.done_ns as f64 / 1e6,
                    refused.words(),
                )
            });
        }
    }
    let effort = Some(counted(count, "refusal"));
    Examined { result: violations.conclude(evidence.cut_off()), operations: count, effort }
}
