//! `reset_call`, `lose_call`, `hold_call` and `reject_call`: what a network or a proxy can do to a single message.

use loadgen_calls::control::Action;

use crate::{
    document::{Invalid, Item},
    fault::{Capability, Definition, Effect, FaultKey, Properties, Site, effect::DriverCalls},
    keys::format::*,
};

/// One of the four. Its call is that of the fault's [`CrashPoint`](crate::fault::CrashPoint).
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct BreakCall {
    /// What happens to the message.
    pub action: Action,
    /// How many calls it hits at most.
    pub count: u32,
    /// To how many values a hold narrows the keys of named requests, so that others race with the one that is held.
    pub keys: Option<u32>,
}

impl BreakCall {
    /// One that hits a single call.
    pub fn once(action: Action) -> Self {
        Self { action, count: 1, keys: None }
    }

    pub(in crate::fault) fn each() -> [Self; 4] {
        [Action::Reset, Action::Lose, Action::Hold, Action::Reject(503)].map(Self::once)
    }
}

impl Definition for BreakCall {
    fn properties(&self) -> Properties {
        Properties {
            name: match self.action {
                Action::Reset => "reset_call",
                Action::Lose => "lose_call",
                Action::Hold => "hold_call",
                Action::Reject(_) => "reject_call",
            },
            about: match self.action {
                Action::Reset => "the connection is reset before a call or its reply arrives",
                Action::Lose => "a call or its reply is lost; the heal resets its connection",
                Action::Hold => "a call or its reply waits for the heal, while others go on",
                Action::Reject(_) => "an HTTP call is answered with 503 or 429, and does not arrive",
            },
            participle: "disturbed at a call",
            capability: Capability::Calls,
            heals_by_itself: matches!(self.action, Action::Reset | Action::Reject(_)) && self.count == 1,
            waits_for_calls: true,
            ..Properties::DEFAULT
        }
    }

    fn effect(&self, site: &Site) -> Box<dyn Effect> {
        Box::new(DriverCalls::none(site.node))
    }

    fn keys(&mut self) -> Vec<FaultKey<'_>> {
        let (about, is_hold) =
            ("how many such calls in a row it hits, until the heal", self.action == Action::Hold);
        let mut keys =
            vec![FaultKey::field("count", &mut self.count, count(1..=1_000_000).or_omitted(1), about)];
        if let Action::Reject(code) = &mut self.action {
            keys.push(FaultKey::field("status", code, number().read(status), "503 or 429"));
        }
        if is_hold {
            let about = "while it waits and holds, named requests use only this many values of `{{ key }}`";
            keys.push(FaultKey::field("keys", &mut self.keys, count(1..=1_000_000).optional(), about));
        }
        keys
    }
}

fn status(item: &Item) -> Result<u16, Invalid> {
    match item.integer_u32(100..=599)? {
        status @ (429 | 503) => Ok(status as u16),
        other => Err(item.invalid(format!("{other} is not how a proxy refuses a request"), "503 or 429")),
    }
}
