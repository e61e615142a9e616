//! What a response means: its placeholders, rules, expectations and saved values. No I/O.

use hyper::header::{CONTENT_TYPE, HeaderName, SET_COOKIE};
use loadgen_scenario::{
    client::Request,
    secrets::Secrets,
    template::{Template, TemplateError},
    workload::Answer,
};
use serde_json::{Map, Value, json};

use super::{
    Error,
    body::{Reply, SMALL},
    is_mistake, page,
};
use crate::shown;

static GRPC_STATUS: HeaderName = HeaderName::from_static("grpc-status");
const GRPC_CODES: &str = "OK CANCELLED UNKNOWN INVALID_ARGUMENT DEADLINE_EXCEEDED NOT_FOUND ALREADY_EXISTS \
    PERMISSION_DENIED RESOURCE_EXHAUSTED FAILED_PRECONDITION ABORTED OUT_OF_RANGE UNIMPLEMENTED INTERNAL UNAVAILABLE \
    DATA_LOSS UNAUTHENTICATED";

/// What the scenario makes of a response.
#[derive(Default)]
pub(super) struct Judgement {
    /// The index of the first rule that fits.
    pub(super) rule: Option<usize>,
    /// `None` for an error that no rule describes.
    pub(super) answer: Option<Answer>,
    /// What the response lacks.
    pub(super) flaw: Option<String>,
    /// The value of the rule.
    pub(super) value: Option<Value>,
    /// An object, or null.
    pub(super) saved: Value,
    /// Whether the login has expired. No rule is applied then.
    pub(super) is_expired: bool,
    /// Whether it is a success after which its step repeats.
    pub(super) is_unmet: bool,
}

/// In lower case.
pub(super) fn content_type(reply: &Reply) -> String {
    reply
        .head
        .headers
        .get(CONTENT_TYPE)
        .and_then(|kind| kind.to_str().ok())
        .unwrap_or_default()
        .to_ascii_lowercase()
}

pub(super) fn text(reply: &Reply) -> std::borrow::Cow<'_, str> {
    page::decode(&reply.body, &content_type(reply))
}

/// The body as JSON, or else as text.
pub(super) fn body(reply: &Reply) -> Value {
    let text = text(reply);
    serde_json::from_str(&text).unwrap_or_else(|_| text.into())
}

/// The placeholders of a response that are used. `cookies` are those of its user.
pub(super) fn placeholders(
    uses: impl Fn(&str) -> bool,
    reply: &Reply,
    cookies: impl Fn() -> Map<String, Value>,
) -> Value {
    let headers = &reply.head.headers;
    let mut fields = Value::Null;
    for name in ["status", "headers", "cookies", "body", "text"] {
        if !uses(name) {
            continue;
        }
        fields[name] = match name {
            "status" => reply.head.status.as_u16().into(),
            "headers" => {
                headers.iter().map(|(name, value)| (name.as_str(), json!(value.to_str().ok()))).collect()
            }
            "cookies" => {
                let own = headers.get_all(SET_COOKIE).iter();
                let own = own.filter_map(|cookie| cookie.to_str().ok()?.split(';').next()?.split_once('='));
                let set = reply.redirected.iter().flat_map(|(_, jar)| jar.pairs(None)).chain(own);
                let set = set.map(|(name, value)| (name.trim().to_owned(), Value::from(value.trim())));
                cookies().into_iter().chain(set).collect()
            }
            "body" => body(reply),
            _ => text(reply).into(),
        };
    }
    fields
}

/// gRPC sends its errors with the HTTP status 200.
fn grpc_error(reply: &Reply) -> Option<&'static str> {
    let code = reply.head.headers.get(&GRPC_STATUS).filter(|code| *code != "0")?;
    Some(
        code.to_str()
            .ok()
            .and_then(|code| GRPC_CODES.split(' ').nth(code.parse().ok()?))
            .unwrap_or("UNKNOWN"),
    )
}

/// `404 Not Found: no such user`, with a `flaw` after the status.
pub(super) fn describe(reply: &Reply, flaw: Option<&str>, mut secrets: Secrets) -> String {
    let status = reply.head.status;
    let grpc = grpc_error(reply).map(|code| format!("gRPC {code}"));
    let text = match (reply.location(), reply.head.headers.get("grpc-message")) {
        (Some(location), _) => format!("to {location}"),
        (_, Some(message)) => String::from_utf8_lossy(message.as_bytes()).replace("%20", " "),
        // More than is shown, so that no secret is cut in two before it is found.
        _ => String::from_utf8_lossy(&reply.body[..reply.body.len().min(SMALL)]).into_owned(),
    };
    // An error page only repeats the status.
    let is_page = text.trim_start().starts_with('<') && text.to_ascii_lowercase().contains("<html");
    let text = if is_page { "" } else { &text };
    secrets.add_embedded(text);
    let text = secrets.redact(text).split_whitespace().collect::<Vec<_>>().join(" ");
    let head =
        format!("{} {}", status.as_u16(), grpc.as_deref().or(status.canonical_reason()).unwrap_or_default());
    let flaw = secrets.redact(flaw.unwrap_or_default());
    shown(
        &[head.trim(), &flaw, &text]
            .into_iter()
            .filter(|part| !part.is_empty())
            .collect::<Vec<_>>()
            .join(": "),
    )
}

/// Applies the first rule that fits. What is then a success must meet the expectations, and have the values to save.
pub(super) fn judge(
    request: &Request,
    reply: &Reply,
    mut evaluate: impl FnMut(&Template) -> Result<Value, Error>,
) -> Result<Judgement, Error> {
    let status = reply.head.status;
    let is_among = |codes: &[u32]| match codes {
        [] => status.is_success(),
        _ => codes.contains(&status.as_u16().into()),
    };
    let is_grpc_error = grpc_error(reply).is_some();
    let mut judgement = Judgement::default();
    for (index, rule) in request.responses.iter().enumerate() {
        if is_among(&rule.status)
            && rule
                .when
                .as_ref()
                .map(&mut evaluate)
                .transpose()?
                .map_or(!is_grpc_error, |holds| holds == true)
        {
            judgement.rule = Some(index);
            judgement.answer = Some(rule.answer);
            judgement.value = rule.value.as_ref().map(&mut evaluate).transpose()?;
            break;
        }
    }
    let expect = &request.expect;
    let accepts_any = expect.status.is_empty() && expect.conditions.iter().any(|one| one.uses("status"));
    match judgement.answer {
        // A rule that names no status does not widen the expectation.
        Some(Answer::Ok)
            if expect.status.is_empty()
                || is_among(&expect.status)
                || judgement.rule.is_some_and(|rule| !request.responses[rule].status.is_empty()) => {}
        None if !is_grpc_error && (accepts_any || is_among(&expect.status)) => {}
        None | Some(Answer::Ok)
            if (judgement.answer.is_some() || !is_grpc_error) && !expect.status.is_empty() =>
        {
            let codes = Vec::from_iter(expect.status.iter().map(u32::to_string));
            return Ok(Judgement {
                flaw: Some(format!("expected status {}", codes.join(" or "))),
                answer: None,
                ..judgement
            });
        }
        _ => return Ok(judgement),
    }
    for condition in &expect.conditions {
        let why = match evaluate(condition) {
            Ok(holds) if holds == true => continue,
            Ok(_) => String::new(),
            Err(error) if is_mistake(&error) => return Err(error),
            Err(error) => format!(" ({error})"),
        };
        judgement.flaw = Some(format!("expected {}{why}", condition.as_written()));
        break;
    }
    for (name, expression) in &request.save {
        match evaluate(expression) {
            Ok(value) => judgement.saved[name] = value,
            Err(error) if is_mistake(&error) => return Err(error),
            Err(error) => {
                judgement.flaw.get_or_insert_with(|| {
                    let is_missing = error.downcast_ref().is_some_and(TemplateError::is_undefined);
                    format!(
                        "nothing to save as {name}{}",
                        if is_missing { String::new() } else { format!(" ({error})") }
                    )
                });
            }
        }
    }
    judgement.answer = judgement.flaw.is_none().then_some(Answer::Ok);
    Ok(judgement)
}
