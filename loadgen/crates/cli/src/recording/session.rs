//! Keeps the requests to one server, as its user made them: without redirects, retries and repeated polls.

use std::collections::{BTreeSet, VecDeque};

use loadgen_scenario::{OperationId, ScenarioText};
use url::Position;

use crate::recording::{
    archive::Archive,
    body::Body,
    exchange::{Call, Exchange, Response, header},
    words::{listed, quoted},
};

/// A scenario also needs names for its flows, and may have requests of its own.
const MAX_STEPS: usize = OperationId::MAX_OWN - 100;
/// A redirect or a retry comes within this many requests.
const NEARBY: usize = 200;
/// How many responses to earlier polls are kept.
const MAX_POLLS: usize = 16;

/// Makes a warning from the list of requests that it concerns.
type Wording = fn(String) -> String;

/// The requests to one server.
pub(crate) struct Recording {
    pub(crate) origin: String,
    pub(crate) exchanges: Vec<Exchange>,
    /// A condition for the responses that refuse an expired token with another status than 401.
    pub(crate) expiry: Option<String>,
    pub(crate) notes: Vec<String>,
}

impl Recording {
    /// How many of its requests a scenario may have room for. Each value that they send takes memory until they are converted.
    pub(crate) fn fitting(&self) -> usize {
        let mut room = ScenarioText::MAX_BYTES as usize;
        let fits = |one: &&Exchange| {
            let body = match &one.body {
                Body::Text(text) => text.len(),
                Body::Form { fields, .. } => {
                    fields.iter().map(|(name, value)| name.len() + value.len()).sum()
                }
                Body::Bytes(_) | Body::Missing(_) => 0,
            };
            room = room.saturating_sub(one.url.as_str().len() + body);
            room > 0
        };
        self.exchanges.iter().take(MAX_STEPS).take_while(fits).count().max(1)
    }
}

impl Archive {
    pub(crate) fn into_recording(mut self, origin: String) -> Recording {
        let mut all = VecDeque::new();
        let mut has_others = false;
        for one in std::mem::take(&mut self.exchanges) {
            match one.origin() {
                own if own == origin => all.push_back(one),
                other => {
                    *self.left_out.entry(format!("to {other}")).or_default() += 1;
                    has_others = true;
                }
            }
        }
        let (mut exchanges, mut expiry, mut orphans) = (Vec::<Exchange>::new(), None, BTreeSet::new());
        while let Some(mut next) = all.pop_front() {
            if let Some(condition) = next.refused_as_expired(&all) {
                *self.left_out.entry("that were repeated with a new token".to_owned()).or_default() += 1;
                expiry = expiry.or(condition);
                continue;
            }
            if next.has_foreign_body() {
                next.body = Body::Text(String::new());
                orphans.insert(next.route());
            }
            next.follow(&mut all);
            if let Some(mut last) = exchanges.pop_if(|last| !last.is_write() && last.is_same_request(&next)) {
                last.earlier.drain(..last.earlier.len().saturating_sub(MAX_POLLS));
                last.earlier.push(last.response);
                last.new_cookies.append(&mut next.new_cookies);
                (next.earlier, next.new_cookies) = (last.earlier, last.new_cookies);
            }
            exchanges.push(next);
        }

        let hint = if has_others { "; --origin chooses another" } else { "" };
        let mut notes = vec![format!("the flow has the requests to {origin}{hint}")];
        notes.extend(self.describe_left_out());
        let changed = self.changed.into_iter().filter(|(own, _)| *own == origin).map(|(_, line)| line);
        let unknown = exchanges.iter().filter(|one| one.response.is_missing).map(Exchange::route);
        let warnings: [(BTreeSet<String>, Wording); 3] = [
            (orphans, |all| {
                format!(
                    "the recording lacks the form that led to {all}, as Safari's can; record with another browser"
                )
            }),
            (changed.collect(), |all| {
                format!(
                    "the body of {all} may differ from what the browser sent, in its length, its encoding or its parts; check it"
                )
            }),
            (unknown.collect(), |all| {
                format!(
                    "the recording lacks the content of {all}, so IDs and tokens from there stay as they were recorded"
                )
            }),
        ];
        for (all, sentence) in warnings.into_iter().filter(|(all, _)| !all.is_empty()) {
            notes.push(format!("warning: {}", sentence(listed(all))));
        }
        Recording { origin, exchanges, expiry, notes }
    }
}

impl Exchange {
    /// WebKit records the body of a form with the `GET` that its redirect causes. No browser sends one.
    fn has_foreign_body(&self) -> bool {
        let is_json = header(&self.headers, "content-type").is_some_and(|kind| kind.contains("json"));
        self.method == "GET" && self.body.has_content() && !is_json
    }

    /// Takes the response from the requests that its redirects caused, unless those leave the server.
    fn follow(&mut self, later: &mut VecDeque<Self>) {
        while let Some(target) = self.location().filter(|target| target.origin() == self.url.origin())
            && let Some(index) =
                later.iter().take(NEARBY).position(|one| one.url.as_str() == &target[..Position::AfterQuery])
            && let Some(next) = later.remove(index)
        {
            if next.has_foreign_body() && self.is_write() && !self.body.has_content() {
                let kind = header(&self.headers, "content-type").map_or("x-www-form-urlencoded", |kind| kind);
                self.body = match next.body {
                    Body::Text(text) => Body::parse(text.as_bytes(), kind),
                    other => other,
                };
                self.call = Call::of(&self.body);
            }
            self.new_cookies.extend(next.new_cookies);
            self.response = Response { url: Some(next.url), ..next.response };
        }
    }

    /// Whether it was refused, and soon repeated with another token. A replay has a new token, and is not refused. The result
    /// recognises such a refusal by its text, if its status does not show it.
    fn refused_as_expired(&self, later: &VecDeque<Self>) -> Option<Option<String>> {
        let Response { status, text, .. } = &self.response;
        let may_be_refusal =
            matches!(status, 401 | 403) || (self.call.is_some() && text.contains("\"errors\""));
        let credentials = |one: &Self| (header(&one.headers, "authorization").cloned(), one.cookies.clone());
        let own = may_be_refusal.then_some(self).map(credentials).filter(|own| *own != (None, Vec::new()))?;
        let retry = later.iter().take(NEARBY).find(|one| one.is_same_request(self))?;
        let json = self.response.json();
        let error = &json["errors"][0];
        let code = error["extensions"]["code"].as_str().or(error["message"].as_str());
        let is_refusal =
            matches!(status, 401 | 403) || code.is_some_and(|code| !retry.response.text.contains(code));
        let condition =
            code.filter(|_| *status != 401).map(|code| format!("body.errors and {} in text", quoted(code)));
        (is_refusal && retry.response.status < 400 && credentials(retry) != own).then_some(condition)
    }
}
