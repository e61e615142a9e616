//! Tells whether a response looks like the success that a request gets without a fault. No I/O.

use std::collections::BTreeSet;

use loadgen_client::Answered;
use loadgen_cluster::requests::Exchanged;
use loadgen_scenario::workload::Answer;
use serde_json::Value;

/// What the client got.
#[derive(Debug, Clone)]
pub(super) struct Reply {
    pub(super) is_ok: bool,
    /// In a few words.
    pub(super) text: String,
    /// What can tell a success from an error page with status 200, or from a redirect back to a form.
    traits: BTreeSet<String>,
}

impl Reply {
    pub(super) fn new(answered: &Answered, exchanged: Option<&Exchanged>) -> Self {
        let is_ok = answered.answer == Answer::Ok;
        let text = answered
            .status
            .map_or_else(|| if is_ok { "ok" } else { "an error" }.to_owned(), |status| status.to_string());
        let mut traits = BTreeSet::from([text.clone()]);
        if let Some(Exchanged { redirected, response_headers, text, .. }) = exchanged {
            let location = response_headers.iter().find(|(name, _)| name == "location").map(|(_, url)| url);
            let parts = redirected.iter().chain(location).flat_map(|url| url.split(['/', '?', '&', '=']));
            let words = parts.filter(|part| !part.contains(|c: char| c.is_ascii_digit()));
            traits.extend(words.map(|word| format!("location {word}")));
            if let Ok(Value::Object(fields)) = serde_json::from_str(text) {
                traits.extend(fields.iter().map(|(name, value)| match value {
                    Value::Bool(_) | Value::Null => format!("body {name} {value}"),
                    Value::String(word) if word.chars().all(char::is_alphabetic) => {
                        format!("body {name} {word}")
                    }
                    _ => format!("body {name}"),
                }));
            }
        }
        Self { is_ok, text, traits }
    }

    /// Whether it is a success with all that these replies without a fault have in common.
    pub(super) fn acknowledges(&self, usual: &[Self]) -> bool {
        let mut common = usual
            .iter()
            .flat_map(|one| &one.traits)
            .filter(|own| usual.iter().all(|one| one.traits.contains(*own)));
        self.is_ok && common.all(|own| self.traits.contains(own))
    }
}
