//! Writes the conditions by which a response is like the recorded one.

use std::collections::HashSet;

use serde_json::Value;
use url::Url;

use crate::recording::{
    exchange::Exchange,
    words::{identifier, is_among, is_number, is_token, member, quoted, verbatim},
};

/// An API reports its result in fields that are nested at most so deeply, as in `data.addNote.errors`.
const MAX_DEPTH: usize = 2;
/// What `status` says after a failure.
const FAILED: &str = "error fail failed failure";

/// The conditions that a successful response has met, and that a failure with the same status would not.
pub(crate) fn conditions(exchange: &Exchange, json: &Value) -> Vec<String> {
    let mut all = of_body(exchange, json);
    // A poll is expected to succeed before its result is there.
    for earlier in &exchange.earlier {
        let held = of_body(exchange, &earlier.json());
        all.retain(|condition| held.contains(condition));
    }
    all
}

fn of_body(exchange: &Exchange, json: &Value) -> Vec<String> {
    let is_graphql = exchange.call.as_ref().is_some_and(|call| call.is_graphql)
        || exchange.url.path().ends_with("graphql")
        || exchange.url.query_pairs().any(|(name, query)| name == "query" && query.ends_with('}'));
    let mut all = Vec::new();
    match json {
        _ if is_failure(json) => {}
        Value::Array(_) if exchange.call.is_some() => {
            let key = if is_graphql { "errors" } else { "error" };
            all.push(format!("body is sequence and not body | selectattr('{key}') | list"));
        }
        Value::Object(_) if is_graphql && json["data"].is_object() => {
            all.push("body.data and not body.errors".to_owned());
            let results = json["data"].as_object().into_iter().flatten().filter(|_| exchange.is_write());
            let results =
                results.filter(|(_, result)| **result == true || (result.is_object() && !is_empty(result)));
            all.extend(results.map(|(name, _)| member("body.data", name)));
            flags("body", json, MAX_DEPTH, &mut all);
        }
        Value::Object(_) => {
            flags("body", json, 1, &mut all);
            if all.is_empty() && exchange.is_write() {
                all.push("not (body.error or body.errors)".to_owned());
                let states = ["status", "result"].into_iter().filter(|key| json[key].is_string());
                all.extend(
                    states
                        .map(|key| format!("body.{key} | lower not in ['{}']", FAILED.replace(' ', "', '"))),
                );
            }
        }
        _ => {}
    }
    all
}

/// Adds a condition for each field that reports success.
fn flags(path: &str, json: &Value, depth: usize, all: &mut Vec<String>) {
    let is_envelope =
        path == "body" && ["data", "msg", "message", "result"].iter().any(|key| json.get(key).is_some());
    for (key, value) in json.as_object().into_iter().flatten() {
        let (name, field) = (identifier(key), member(path, key));
        match value {
            Value::Bool(true) if is_success_name(&name) => all.push(field),
            Value::Number(_) if is_success_name(&name) && is_yes(value) => all.push(field),
            Value::String(word) if is_success_name(&name) && is_yes(value) => {
                all.push(format!("{field} == {}", quoted(word)));
            }
            _ if is_error_name(&name) && is_empty(value) => all.push(format!("not {field}")),
            Value::String(word)
                if is_among("status result code", &name) && is_among("ok success", &word.to_lowercase()) =>
            {
                all.push(format!("{field} == {}", quoted(word)));
            }
            Value::Number(code)
                if is_envelope
                    && is_among("code errcode errno status", &name)
                    && (*value == 0 || *value == 200) =>
            {
                all.push(format!("{field} == {code}"));
            }
            Value::Object(_) if depth > 0 => flags(&field, value, depth - 1, all),
            _ => {}
        }
    }
}

fn is_yes(value: &Value) -> bool {
    *value == true
        || *value == 1
        || value.as_str().is_some_and(|word| is_among("true yes 1", &word.to_lowercase()))
}

/// Whether a field says that its request has failed.
pub(crate) fn reports_failure(key: &str, value: &Value) -> bool {
    let name = identifier(key);
    (is_error_name(&name) && !is_empty(value))
        || (is_success_name(&name) && (is_empty(value) || *value == "false") && !value.is_null())
        || (is_among("status result", &name)
            && value.as_str().is_some_and(|word| is_among(FAILED, &word.to_lowercase())))
}

fn is_success_name(name: &str) -> bool {
    is_among("ok success succeeded successful is_success", name)
}

fn is_error_name(name: &str) -> bool {
    is_among("error errors user_errors error_message", name)
}

pub(crate) fn is_empty(value: &Value) -> bool {
    match value {
        Value::Array(list) => list.is_empty(),
        Value::Object(fields) => fields.is_empty(),
        _ => value.is_null() || *value == false || *value == "" || *value == 0,
    }
}

/// Whether a body says that its request has failed.
pub(crate) fn is_failure(json: &Value) -> bool {
    match json {
        Value::Array(list) => {
            list.iter().any(|one| ["error", "errors"].iter().any(|key| !is_empty(&one[key])))
        }
        _ => json.as_object().into_iter().flatten().any(|(key, value)| reports_failure(key, value)),
    }
}

/// A pattern for the paths of the same kind as that of this URL. `made` has the identifiers of the values that a flow makes
/// itself. A last segment may be a name that the server has made, unless an earlier request `was_seen` with it.
pub(crate) fn same_path(url: &Url, made: &HashSet<String>, was_seen: impl Fn(&str) -> bool) -> String {
    let last = url.path().matches('/').count();
    let parts = url.path().split('/').enumerate().map(|(at, part)| match part {
        _ if is_number(part) => "[0-9]+".to_owned(),
        _ if part.contains(|c: char| c.is_ascii_digit())
            || is_token(part)
            || made.contains(&identifier(part)) =>
        {
            "[^/]+".to_owned()
        }
        _ if at == last && at > 1 && !part.is_empty() && !was_seen(part) => "[^/]+".to_owned(),
        _ => verbatim(part),
    });
    // A form that is refused may return to the same page, with the error in the query.
    let end = if url.query().is_some() { "[?]" } else { "(?:#|$)" };
    Vec::from_iter(parts).join("/") + end
}

/// The condition that has ended a series of equal requests.
pub(crate) fn until(exchange: &Exchange, json: &Value) -> Option<String> {
    fn changed(path: &str, last: &Value, earlier: &[&Value]) -> Option<String> {
        match last {
            _ if earlier.contains(&last) => None,
            Value::Object(fields) => fields.iter().find_map(|(key, one)| {
                changed(&member(path, key), one, &Vec::from_iter(earlier.iter().map(|before| &before[key])))
            }),
            _ if earlier.iter().all(|before| before.is_null()) => Some(path.to_owned()),
            Value::String(word) if word.chars().all(char::is_alphabetic) && !is_token(word) => {
                Some(format!("{path} == {}", quoted(word)))
            }
            _ => (last.is_boolean() || *last == 100).then(|| format!("{path} == {last}")),
        }
    }
    let earlier = Some(&exchange.earlier).filter(|all| !all.is_empty())?;
    if exchange.response.status == 200 && earlier.iter().all(|one| one.status == 202) {
        return Some("status == 200".to_owned());
    }
    let bodies = Vec::from_iter(earlier.iter().map(|one| one.json()));
    changed("body", json, &Vec::from_iter(&bodies))
}
