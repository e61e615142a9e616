//! Tells whether a response looks like the success that a request gets without a fault. No I/O.

use std::collections::BTreeSet;

use loadgen_client::Answered;
use loadgen_cluster::requests::Exchanged;
use loadgen_scenario::workload::Answer;
use serde_json::Value;

/// What the client got.
#[derive(Debug, Clone, Default)]
pub(super) struct Reply {
    pub(super) is_ok: bool,
    /// In a few words.
    pub(super) text: String,
    /// Whether it redirects to the page that has sent the request, as a failure might too.
    pub(super) leads_back: bool,
    /// What can tell a success from an error page with status 200, or from a redirect to a form.
    traits: BTreeSet<String>,
    /// The names of its JSON fields and HTML classes that speak of errors.
    errors: BTreeSet<String>,
}

fn is_error(name: &str) -> bool {
    ["error", "danger", "invalid"].iter().any(|word| name.to_lowercase().contains(word))
}

/// The path of a URL, which may be relative.
fn path(url: &str) -> &str {
    let url = url.split(['?', '#']).next().unwrap_or(url);
    url.split_once("://").map_or(url, |(_, rest)| rest.find('/').map_or("/", |at| &rest[at..]))
}

impl Reply {
    pub(super) fn new(answered: &Answered, exchanged: Option<&Exchanged>) -> Self {
        let is_ok = answered.answer == Answer::Ok;
        let text = answered
            .status
            .map_or_else(|| if is_ok { "ok" } else { "an error" }.to_owned(), |status| status.to_string());
        let mut reply = Self { is_ok, traits: [text.clone()].into(), text, ..Self::default() };
        if let Some(exchanged) = exchanged {
            reply.read(exchanged);
        }
        reply
    }

    fn read(&mut self, Exchanged { headers, response_headers, text, .. }: &Exchanged) {
        let header = |all: &[(String, String)], name| {
            all.iter().find(|(own, _)| own == name).map(|(_, value)| value.clone())
        };
        if let Some(location) = header(response_headers, "location") {
            self.leads_back =
                header(headers, "referer").is_some_and(|referer| path(&referer) == path(&location));
            let words = location
                .split(['/', '?', '&', '='])
                .map(|part| if part.contains(|c: char| c.is_ascii_digit()) { "*" } else { part });
            self.traits.extend(words.enumerate().map(|(index, word)| format!("location {index} {word}")));
            self.errors.extend(is_error(&location).then(|| "location".to_owned()));
        }
        if let Ok(Value::Object(fields)) = serde_json::from_str(text) {
            self.traits.extend(fields.iter().map(|(name, value)| match value {
                Value::Bool(_) | Value::Null => format!("body {name} {value}"),
                Value::Number(_) if name == "code" || name == "status" => format!("body {name} {value}"),
                Value::String(word) if word.chars().all(char::is_alphabetic) => format!("body {name} {word}"),
                _ => format!("body {name}"),
            }));
            self.errors.extend(
                fields
                    .iter()
                    .filter(|(name, _)| is_error(name))
                    .map(|(name, value)| format!("{name} {value}")),
            );
        }
        let classes = text
            .split("class=\"")
            .skip(1)
            .flat_map(|rest| rest.split('"').next())
            .flat_map(str::split_whitespace);
        self.traits.extend(
            classes.clone().filter(|class| class.contains("success")).map(|class| format!("class {class}")),
        );
        self.errors.extend(classes.filter(|class| is_error(class)).map(str::to_owned));
    }

    /// Whether it is a success with all that these replies without a fault have in common, and with no new error.
    pub(super) fn acknowledges(&self, usual: &[Self]) -> bool {
        let mut common = usual
            .iter()
            .flat_map(|one| &one.traits)
            .filter(|own| usual.iter().all(|one| one.traits.contains(*own)));
        let is_usual = |error| usual.iter().any(|one| one.errors.contains(error));
        self.is_ok && common.all(|own| self.traits.contains(own)) && self.errors.iter().all(is_usual)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reply(location: &str, text: &str) -> Reply {
        let mut reply = Reply { is_ok: true, ..Reply::default() };
        reply.read(&Exchanged {
            name: "a",
            method: String::new(),
            url: String::new(),
            headers: vec![("referer".to_owned(), "http://shop.test/basket?a=1".to_owned())],
            body: Vec::new(),
            status: 200,
            redirected: None,
            response_headers: vec![("location".to_owned(), location.to_owned())],
            text: text.to_owned(),
            cookies: Vec::new(),
        });
        reply
    }

    #[test]
    fn a_failure_with_the_status_of_a_success_acknowledges_nothing() {
        for (usual, other, expected) in [
            (("/orders/7", ""), ("/orders/8", ""), true),
            (("/orders/7", ""), ("/orders/new", ""), false),
            (("/orders/7", ""), ("/basket", ""), false),
            (("/orders/7", ""), ("/orders/7?error=1", ""), false),
            (("", r#"{"id": 1, "code": 0}"#), ("", r#"{"id": 2, "code": 0}"#), true),
            (("", r#"{"code": 0}"#), ("", r#"{"code": 500}"#), false),
            (("", r#"{"data": {}}"#), ("", r#"{"data": {}, "errors": ["no"]}"#), false),
            (("", r#"<p class="a alert-success">"#), ("", "<p>"), false),
            (("", "<p>"), ("", r#"<p class="errorlist">"#), false),
        ] {
            assert_eq!(
                reply(other.0, other.1).acknowledges(&[reply(usual.0, usual.1)]),
                expected,
                "{other:?}"
            );
        }
        assert_eq!(["/basket#top", "/orders"].map(|location| reply(location, "").leads_back), [true, false]);
    }
}
