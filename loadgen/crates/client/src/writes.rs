//! Tells the run which values each write has sent and received, so that it can look for them in a database.

use std::{
    collections::BTreeMap,
    fs::File,
    io::{self, Write as _},
    path::Path,
    time::SystemTime,
};

use hyper::{HeaderMap, Uri, header::CONTENT_TYPE};
use loadgen_cluster::{requests::Write, sdk};
use loadgen_scenario::{secrets::Secrets, workload::Answer};
use serde_json::Value;
use url::form_urlencoded;

use crate::{Answered, Op};

/// How many values of a request are kept, and as many of its response.
const MAX_FIELDS: usize = 64;
/// How many elements of a list are looked at.
const MAX_ELEMENTS: usize = 2;

/// The file of the writes.
pub(super) struct WriteLog {
    file: File,
    secrets: Secrets,
}

/// Values by their names.
#[derive(Debug, Default)]
pub(super) struct Fields(BTreeMap<String, String>);

impl WriteLog {
    /// `None` unless the run asks for one. `nodes` is the folder with the logs.
    pub(super) fn open(nodes: &Path, secrets: Secrets) -> Option<Self> {
        let file = File::options().append(true).open(sdk::root(nodes.parent()?).join(Write::FILE));
        Some(Self { file: file.ok()?, secrets })
    }

    pub(super) fn add(&self, op: &Op, answered: &Answered, sent: Fields, received: Fields) -> io::Result<()> {
        let is_ok = answered.answer == Answer::Ok && !received.has_error() && !received.is_login();
        let is_redirected =
            received.0.keys().any(|name| name.starts_with("location")) && answered.status != Some(201);
        let fields = sent.0.into_iter().chain(received.0);
        let write = Write {
            request: op.f.to_owned(),
            at_s: SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs_f64(),
            is_ok,
            status: answered.status,
            is_redirected,
            key: op.key,
            fields: fields
                .filter(|(name, _)| !name.split('.').any(|part| self.secrets.is_name(part)))
                .collect(),
        };
        (&self.file).write_all((serde_json::to_string(&write)? + "\n").as_bytes())
    }
}

impl Fields {
    /// Those of a JSON value with this name.
    pub(super) fn of_json(name: &str, value: &Value) -> Self {
        let mut fields = Self::default();
        fields.add_json(name, value);
        fields
    }

    pub(super) fn of_request(target: &Uri, headers: &HeaderMap, body: &[u8]) -> Self {
        let mut fields = Self::default();
        fields.add_url(["path", "query"], &target.to_string());
        let kind = headers.get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok()).unwrap_or_default();
        if let Some((_, boundary)) = kind.split_once("boundary=") {
            fields.add_multipart(&String::from_utf8_lossy(body), boundary.trim_matches('"'));
        } else if let Ok(json) = serde_json::from_slice(body) {
            fields.add_json("body", &json);
        } else if kind.contains("x-www-form-urlencoded") {
            form_urlencoded::parse(body).for_each(|(name, value)| fields.add(format!("form.{name}"), &value));
        } else if let Ok(text) = str::from_utf8(body) {
            fields.add("body".to_owned(), text);
        }
        let is_own = |name: &str| ["id", "key", "x-"].iter().any(|part| name.contains(part));
        for (name, value) in headers.iter().filter(|(name, _)| is_own(name.as_str())) {
            fields.0.extend(
                value
                    .to_str()
                    .ok()
                    .filter(|value| is_short(value))
                    .map(|value| (format!("header.{name}"), value.to_owned())),
            );
        }
        fields
    }

    /// `location` is where it redirects to.
    pub(super) fn of_response(location: Option<&str>, body: &[u8]) -> Self {
        let mut fields = Self::default();
        if let Some(url) = location {
            // It may have no part.
            fields.add("location".to_owned(), "/");
            fields.add_url(["location"; 2], url);
        }
        if let Ok(json) = serde_json::from_slice(body) {
            fields.add_json("response", &json);
        }
        fields
    }

    /// GraphQL and JSON-RPC report errors with the status 200.
    fn has_error(&self) -> bool {
        self.0.iter().any(|(name, value)| {
            match name.split('.').nth(1).filter(|_| name.starts_with("response.")) {
                Some("error" | "errors") => !matches!(&**value, "false" | "0"),
                Some("ok" | "success" | "result") => value == "false" && name.matches('.').count() == 1,
                _ => false,
            }
        })
    }

    /// Whether it sends its user to a login or an error message, often with the status of a success.
    fn is_login(&self) -> bool {
        self.0.iter().filter_map(|(name, value)| Some((name.strip_prefix("location.")?, value))).any(
            |(name, value)| {
                let page = value.split('.').next().unwrap_or_default().to_lowercase().replace(['-', '_'], "");
                name.contains("error") || ["login", "signin"].iter().any(|word| page.ends_with(word))
            },
        )
    }

    fn add(&mut self, name: String, value: &str) {
        if self.0.len() < MAX_FIELDS && is_short(value) {
            self.0.insert(name, value.to_owned());
        }
    }

    fn add_url(&mut self, [of_path, of_query]: [&str; 2], url: &str) {
        let url = url.split('#').next().unwrap_or_default();
        let (path, query) = url.split_once('?').unwrap_or((url, ""));
        let path =
            path.split_once("://").map_or(path, |(_, rest)| rest.split_once('/').unwrap_or_default().1);
        for (index, segment) in path.split('/').filter(|segment| !segment.is_empty()).enumerate() {
            let decoded = percent_encoding::percent_decode_str(segment).decode_utf8_lossy();
            self.add(format!("{of_path}.{}", index + 1), &decoded);
        }
        form_urlencoded::parse(query.as_bytes())
            .for_each(|(name, value)| self.add(format!("{of_query}.{name}"), &value));
    }

    fn add_multipart(&mut self, body: &str, boundary: &str) {
        for part in body.split(&format!("--{boundary}")) {
            let Some((head, value)) = part.split_once("\r\n\r\n") else { continue };
            let attribute = |name| Some(head.split_once(name)?.1.split_once('"')?.0);
            if let Some(name) = attribute("; name=\"") {
                let value = attribute("; filename=\"").unwrap_or(value.strip_suffix("\r\n").unwrap_or(value));
                self.add(format!("form.{name}"), value);
            }
        }
    }

    /// Breadth first, so that the limit cuts off the objects that a response merely refers to.
    fn add_json(&mut self, name: &str, value: &Value) {
        let mut queue = std::collections::VecDeque::from([(name.to_owned(), value)]);
        while let Some((name, value)) = queue.pop_front().filter(|_| self.0.len() < MAX_FIELDS) {
            match value {
                Value::Null => {}
                Value::String(text) => self.add(name, text),
                Value::Bool(_) | Value::Number(_) => self.add(name, &value.to_string()),
                Value::Array(list) => queue.extend(
                    list.iter()
                        .take(MAX_ELEMENTS)
                        .enumerate()
                        .map(|(index, one)| (format!("{name}.{index}"), one)),
                ),
                Value::Object(fields) => {
                    queue.extend(fields.iter().map(|(key, one)| (format!("{name}.{key}"), one)));
                }
            }
        }
    }
}

fn is_short(value: &str) -> bool {
    !value.is_empty()
        && value.chars().nth(Write::MAX_VALUE - 1).is_none()
        && !value.contains(char::is_control)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn listed(fields: &Fields) -> String {
        Vec::from_iter(fields.0.iter().map(|(name, value)| format!("{name}={value}"))).join(" ")
    }

    #[test]
    fn the_values_of_a_request_are_found_in_each_encoding() {
        let multipart = "--b\r\nContent-Disposition: form-data; name=\"t\"\r\n\r\na b\r\n\
                         --b\r\nContent-Disposition: form-data; name=\"f\"; filename=\"x.png\"\r\n\r\n...\r\n--b--\r\n";
        for (kind, body, expected) in [
            ("application/json", r#"{"a": {"b": [7]}, "c": null}"#, "body.a.b.0=7"),
            ("application/x-www-form-urlencoded", "t=a+b", "form.t=a b"),
            ("multipart/form-data; boundary=b", multipart, "form.f=x.png form.t=a b"),
            ("text/plain", "words", "body=words"),
        ] {
            let headers = [("content-type", kind), ("idempotency-key", "k"), ("accept", "*/*")];
            let headers = headers.map(|(name, value)| (name.try_into().unwrap(), value.try_into().unwrap()));
            let fields = Fields::of_request(
                &Uri::from_static("/a%20b/7?q=1"),
                &HeaderMap::from_iter(headers),
                body.as_bytes(),
            );
            assert_eq!(
                listed(&fields),
                format!("{expected} header.idempotency-key=k path.1=a b path.2=7 query.q=1")
            );
        }
    }

    #[test]
    fn a_success_with_an_error_in_its_body_acknowledges_nothing() {
        for (body, has_error) in [
            (r#"{"errors": [{"message": "no"}]}"#, true),
            (r#"{"result": false}"#, true),
            (r#"{"errors": [], "error": null, "result": {"paid": false}}"#, false),
        ] {
            assert_eq!(Fields::of_response(None, body.as_bytes()).has_error(), has_error, "{body}");
        }
        for (location, is_login) in [
            ("/users/sign_in", true),
            ("wp-login.php?a=b", true),
            ("issue?error_message=no", true),
            ("/issues/7", false),
        ] {
            assert_eq!(Fields::of_response(Some(location), b"").is_login(), is_login, "{location}");
        }
        assert_eq!(
            listed(&Fields::of_response(Some("http://a/b/9?c=1#d"), b"")),
            "location=/ location.1=b location.2=9 location.c=1"
        );
    }
}
