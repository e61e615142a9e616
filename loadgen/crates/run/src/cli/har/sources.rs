//! Finds the expression that takes a value from a response. No I/O.

use loadgen_scenario::custom::css;
use regex_lite::escape;
use serde_json::Value;

use super::{
    recording::Exchange,
    words::{identifier, is_id, is_number, is_token, member, pattern, quoted},
};

/// A value that a request sends.
#[derive(Clone, Copy)]
pub(super) struct Wanted<'a> {
    /// Its field or header; in a path, the segment before it.
    pub(super) name: &'a str,
    pub(super) value: &'a str,
    pub(super) is_segment: bool,
}

/// Where a response has it.
pub(super) struct Source {
    /// What the response calls it.
    pub(super) name: String,
    pub(super) expression: String,
}

/// The strings and numbers in JSON with their keys and expressions, the least nested first.
fn leaves(json: &Value) -> Vec<(&str, String, String)> {
    let (mut found, mut open) =
        (Vec::new(), std::collections::VecDeque::from([("id", "body".to_owned(), json)]));
    while let Some((key, path, value)) = open.pop_front() {
        match value {
            Value::Object(fields) => {
                open.extend(fields.iter().map(|(key, one)| (key.as_str(), member(&path, key), one)));
            }
            Value::Array(list) => open
                .extend(list.iter().enumerate().map(|(index, one)| (key, format!("{path}[{index}]"), one))),
            Value::String(text) => found.push((key, path, text.clone())),
            Value::Number(number) => found.push((key, path, number.to_string())),
            Value::Null | Value::Bool(_) => {}
        }
    }
    found
}

impl Wanted<'_> {
    /// Whether it may differ from run to run.
    pub(super) fn may_vary(self) -> bool {
        self.is_segment || self.is_unique() || (is_id(self.name) && self.value != "0")
    }

    /// Whether an equal text in a response is this value, wherever it stands.
    pub(super) fn is_unique(self) -> bool {
        is_token(self.value) || (self.value.contains('/') && self.value.split('/').any(is_number))
    }

    /// What it identifies: `order` for `/orders/7` and for `order_id`.
    pub(super) fn subject(self) -> String {
        let name = identifier(self.name);
        name.trim_end_matches('s').trim_end_matches("_id").to_owned()
    }

    /// Small numbers are everywhere. Unless it `is_loose`, something else must say that this one is meant.
    pub(super) fn find(self, exchange: &Exchange, is_loose: bool) -> Option<Source> {
        let (response, subject) = (&exchange.response, self.subject());
        let own_name = if self.is_segment { &subject } else { self.name };
        let source = |name: &str, expression| Source { name: name.to_owned(), expression };
        let mut fields = leaves(&response.json);
        let headers = response.headers.iter().filter(|(name, _)| !name.eq_ignore_ascii_case("set-cookie"));
        fields.extend(headers.map(|(name, value)| {
            (name.as_str(), member("headers", &name.to_ascii_lowercase()), value.clone())
        }));
        fields.extend(response.url.iter().map(|url| ("url", "url".to_owned(), url.to_string())));
        let fits = |key: &str, path: &str| {
            let is_named = identifier(path).contains(&subject)
                || (exchange.resource().contains(&subject) && !identifier(key).contains('_'));
            self.is_unique()
                || (identifier(key) == subject && is_number(self.value))
                || (is_id(key) && (is_named || is_loose))
        };
        if let Some((key, path, _)) =
            fields.iter().find(|(key, path, value)| value == self.value && fits(key, path))
        {
            return Some(source(if is_id(key) { own_name } else { key }, path.clone()));
        }
        let is_in_page = response.json.is_null() && response.text.trim_start().starts_with('<');
        if let Some(found) = is_in_page.then(|| self.in_element(&response.text)).flatten() {
            return Some(found);
        }
        if self.is_unique() && response.text.trim() == self.value {
            return Some(source(own_name, "text | trim".to_owned()));
        }
        let texts =
            fields.iter().map(|(_, path, value)| (path.as_str(), value)).chain([("text", &response.text)]);
        let mut texts = texts
            .filter(|(_, text)| text.contains(self.value) && (self.is_unique() || is_number(self.value)));
        texts.find_map(|(path, text)| Some(source(own_name, format!("{path} | {}", self.in_text(text)?))))
    }

    fn in_element(self, page: &str) -> Option<Source> {
        let all =
            |selector: &str, attribute| css(page, selector, Some(attribute), usize::MAX).unwrap_or_default();
        [("input", "value"), ("meta", "content")].into_iter().find_map(|(tag, attribute)| {
            let any = format!("{tag}[name][{attribute}]");
            let mut elements = all(&any, "name").into_iter().zip(all(&any, attribute));
            let (name, _) = elements.find(|(name, value)| {
                value == self.value && (self.is_unique() || self.name.ends_with(name.as_str()))
            })?;
            let is_plain = name.chars().all(|c| c.is_ascii_alphabetic() || "_-".contains(c));
            let selector =
                if is_plain { format!("{tag}[name={name}]") } else { format!("{tag}[name={name:?}]") };
            let index = all(&selector, attribute).iter().position(|value| value == self.value)?;
            Some(Source {
                name,
                expression: format!(
                    "text | {}",
                    nth("css", &format!("{}, '{attribute}'", quoted(&selector)), index)
                ),
            })
        })
    }

    /// A filter that finds it by what precedes it.
    fn in_text(self, text: &str) -> Option<String> {
        let label = pattern(r"\b[A-Za-z_-]{2,24}[^A-Za-z0-9\n]{1,6}$");
        let mut found = text.match_indices(self.value).take(10_000).filter_map(|(at, _)| {
            let before = label.find(&text[text.ceil_char_boundary(at.saturating_sub(40))..at])?.as_str();
            let next = text[at + self.value.len()..].chars().next();
            if next.is_some_and(char::is_alphanumeric)
                || !(self.is_unique() || Wanted { name: before, ..self }.subject().ends_with(&self.subject()))
            {
                return None;
            }
            let class = match next {
                _ if is_number(self.value) => "[0-9]".to_owned(),
                Some(next) => format!("[^{}]", escape(&next.to_string())),
                None => ".".to_owned(),
            };
            Some(format!("{}({class}+)", escape(before).replace("\\-", "-")))
        });
        found.find_map(|regex| {
            let index = pattern(&regex).captures_iter(text).position(|groups| &groups[1] == self.value)?;
            Some(nth("regex", &quoted(&regex), index))
        })
    }
}

fn nth(filter: &str, arguments: &str, index: usize) -> String {
    match index {
        0 => format!("{filter}({arguments})"),
        _ => format!("{filter}_all({arguments}) | attr({index})"),
    }
}
