//! A request with its response.

use serde_json::Value;
use url::Url;

use crate::recording::{
    body::Body,
    words::{Pairs, identifier, is_number, is_token},
};

/// A larger response is not parsed, because its tree would take many times as much memory, bytes.
const MAX_PARSED: usize = 8 << 20;

/// A request, and the response at the end of its redirects.
pub(crate) struct Exchange {
    pub(crate) method: String,
    pub(crate) url: Url,
    pub(crate) headers: Pairs,
    pub(crate) body: Body,
    pub(crate) call: Option<Call>,
    /// Those that it sent.
    pub(crate) cookies: Pairs,
    /// Those that it was given.
    pub(crate) new_cookies: Pairs,
    pub(crate) response: Response,
    /// The last responses to the same request just before it, as in polling.
    pub(crate) earlier: Vec<Response>,
}

#[derive(Default)]
pub(crate) struct Response {
    pub(crate) status: u16,
    /// Where redirects have led.
    pub(crate) url: Option<Url>,
    pub(crate) headers: Pairs,
    pub(crate) text: String,
    /// Whether the browser has not kept the body.
    pub(crate) is_missing: bool,
}

/// What a request of GraphQL or JSON-RPC asks for. All of them have the same path.
pub(crate) struct Call {
    /// Empty if it has none.
    pub(crate) name: String,
    pub(crate) is_graphql: bool,
    pub(crate) is_read: bool,
}

impl Call {
    pub(crate) fn of(body: &Body) -> Option<Self> {
        let text = match body {
            Body::Text(text) => text,
            // An upload to GraphQL.
            Body::Form { fields, .. } => header(fields, "operations")?,
            _ => return None,
        };
        let json: Value = serde_json::from_str(text).ok()?;
        let call = json.get(0).unwrap_or(&json);
        if let (Some(_), Some(method)) = (call.get("jsonrpc"), call["method"].as_str()) {
            return Some(Self { name: method.to_owned(), is_graphql: false, is_read: false });
        }
        let query = call["query"].as_str().filter(|query| query.trim_end().ends_with('}'));
        let mut words = query.unwrap_or_default().split(|c: char| !c.is_alphanumeric() && c != '_');
        let first_word = words.find(|word| !matches!(*word, "" | "query" | "mutation"));
        let name = call["operationName"].as_str().filter(|name| !name.is_empty()).or(first_word)?;
        let is_read = query.is_some() && !text.contains("mutation");
        Some(Self { name: name.to_owned(), is_graphql: true, is_read })
    }
}

impl Exchange {
    pub(crate) fn origin(&self) -> String {
        self.url.origin().ascii_serialization()
    }

    /// `order` for `/api/orders/7`.
    pub(crate) fn resource(&self) -> String {
        let name = self.url.path().rsplit('/').find(|part| {
            !matches!(*part, "" | "add" | "new" | "create") && !is_number(part) && !is_token(part)
        });
        identifier(name.unwrap_or_default()).trim_end_matches('s').to_owned()
    }

    /// Its path without IDs, and the name of its call.
    pub(crate) fn route(&self) -> String {
        let call = self.call.as_ref().map(|call| format!(" {}", call.name));
        route(&self.url) + &call.unwrap_or_default()
    }

    pub(crate) fn is_write(&self) -> bool {
        !matches!(&*self.method, "GET" | "HEAD") && !self.call.as_ref().is_some_and(|call| call.is_read)
    }

    pub(crate) fn is_same_request(&self, other: &Self) -> bool {
        (&self.method, &self.url, &self.body) == (&other.method, &other.url, &other.body)
    }

    /// Where its response redirects to, if no request has followed that.
    pub(crate) fn location(&self) -> Option<Url> {
        let Response { status, url, headers, .. } = &self.response;
        let location = header(headers, "location").filter(|_| status / 100 == 3)?;
        url.as_ref().unwrap_or(&self.url).join(location).ok()
    }
}

/// `/orders/*` for `/orders/7`.
pub(crate) fn route(url: &Url) -> String {
    let parts = url.path().split('/').map(|part| if is_number(part) || is_token(part) { "*" } else { part });
    Vec::from_iter(parts).join("/")
}

impl Response {
    /// Null unless its text is JSON.
    pub(crate) fn json(&self) -> Value {
        let text = Some(&self.text).filter(|text| text.len() <= MAX_PARSED);
        text.and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default()
    }

    /// Its text, if that is markup.
    pub(crate) fn page(&self) -> Option<&str> {
        (self.text.len() <= MAX_PARSED && self.text.trim_start().starts_with('<')).then_some(&self.text)
    }
}

pub(crate) fn header<'a>(headers: &'a Pairs, name: &str) -> Option<&'a String> {
    headers.iter().find(|(own, _)| own.eq_ignore_ascii_case(name)).map(|(_, value)| value)
}
