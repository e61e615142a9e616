//! Recognises the values that must not be in a scenario, and has expressions for them.

use std::collections::{HashMap, HashSet};

use loadgen_scenario::{
    secrets::{self, is_secret, is_secret_name, tokens},
    template::{Template, css},
};
use percent_encoding::percent_decode_str;
use serde_json::Value;

use crate::recording::{
    body::Body,
    exchange::Exchange,
    fields::{Place, Sent, append},
    login::is_one_time_code,
    words::{
        Numbering, Tokens, ends_with, identifier, is_among, is_flag, is_number, is_token, member, mentions,
    },
};

/// The secrets so far.
#[derive(Default)]
pub(crate) struct Secrets {
    /// The expression for each.
    expressions: HashMap<String, String>,
    /// Those that occur nowhere by chance.
    strong: Tokens,
    /// The names of the fields that pages show as dots.
    masked: HashSet<String>,
    /// Passwords that are also the name of their user.
    user_names: HashSet<String>,
    numbering: Numbering,
    /// The environment variables that the user has to set, each with the name of its field.
    pub(crate) variables: Vec<(String, String)>,
}

impl Secrets {
    pub(crate) fn new(exchanges: &[Exchange]) -> Self {
        let pages =
            exchanges.iter().filter_map(|one| one.response.page()).filter(|page| page.contains("password"));
        let names = pages.filter_map(|page| css(page, "input[type=password]", Some("name"), usize::MAX));
        Self { masked: names.flatten().collect(), ..Self::default() }
    }

    /// Whether a secret occurs nowhere by chance. A password such as `admin` is also the name of a role.
    fn is_strong(&self, secret: &str) -> bool {
        let shortest = if secret.chars().all(char::is_lowercase) { 12 } else { 8 };
        secret.len() >= shortest && !self.user_names.contains(secret)
    }

    fn is_password(&self, name: &str, value: &str) -> bool {
        let name_without_number = name.trim_end_matches(|c: char| c.is_ascii_digit());
        !is_flag(value)
            && (self.masked.contains(name)
                || mentions(name, "password passwd passphrase passcode")
                || ends_with(name_without_number, "pass pw pwd secret")
                || (is_number(value) && ends_with(name, "pin")))
    }

    /// Takes note of the passwords in the body of a request, and returns them.
    pub(crate) fn passwords(&mut self, exchange: &Exchange, sent: &[Sent]) -> Vec<String> {
        let in_body = sent.iter().filter(|one| one.place == Place::Body && !is_one_time_code(one, exchange));
        let mut found = Vec::from_iter(in_body.map(|one| (one.name.clone(), one.value.clone())));
        if let (Body::Text(text), true) = (&exchange.body, found.iter().any(|(name, _)| name == "value")) {
            labelled_values("", &serde_json::from_str(text).unwrap_or_default(), &mut found);
        }
        let (found, others): (Vec<_>, Vec<_>) =
            found.into_iter().partition(|(name, value)| self.is_password(name, value));
        let is_password = |value: &String| found.iter().any(|(_, password)| password == value);
        let users = others
            .into_iter()
            .filter(|(name, value)| mentions(name, "user login mail") && is_password(value));
        self.user_names.extend(users.map(|(_, value)| value));
        found.iter().for_each(|(name, value)| drop(self.variable("PASSWORD", name, value)));
        // OAuth's `client_secret` is not the user's.
        found.into_iter().filter(|(name, _)| !mentions(name, "client")).map(|(_, value)| value).collect()
    }

    /// The expression for a value that is a secret even if a response has it. `passwords` are those of its request.
    pub(crate) fn known(
        &mut self,
        Sent { name, value, place }: &Sent,
        passwords: &[String],
    ) -> Option<String> {
        if *place != Place::Segment && *place != Place::Within && self.is_password(name, value) {
            return Some(self.variable("PASSWORD", name, value));
        }
        let is_repeated = (passwords.contains(value)
            && mentions(name, "again confirm repeat retype verif value"))
            || (*place == Place::Body && is_among("current old", name));
        let expression = self.expressions.get(value).filter(|_| is_repeated || self.is_strong(value));
        expression.cloned()
    }

    pub(crate) fn is_cookie(&self, value: &str) -> bool {
        self.expressions.get(value).is_some_and(|expression| expression.starts_with("cookies"))
    }

    /// The expression for a value that no response has handed out, if it is a secret.
    pub(crate) fn unexplained(&mut self, sent: &Sent, exchange: &Exchange) -> Option<String> {
        let Sent { name, value, place } = sent;
        let is_cookie = is_token(value)
            && exchange.cookies.iter().any(|(_, own)| percent_decode_str(own).eq(value.bytes()));
        let is_named = !matches!(place, Place::Segment | Place::Within) && !is_flag(value);
        let is_token_in_header = *place == Place::Header && tokens(name, value).next().is_some();
        let own = identifier(name).to_uppercase();
        // Runs keep a variable out of their reports if its name says that it is a secret.
        let variable = match () {
            () if is_named && is_one_time_code(sent, exchange) => "SECRET_ONE_TIME_CODE".to_owned(),
            () if is_cookie || (is_named && is_secret_name(name)) => own,
            () if is_named && is_card_number(sent) => "SECRET_CARD_NUMBER".to_owned(),
            () if is_secret(if is_named { name } else { "" }, value) || is_token_in_header => {
                format!("SECRET_{own}")
            }
            () => return None,
        };
        Some(self.variable(variable.trim_end_matches('_'), name, value))
    }

    /// Takes note of the cookies that a response has set. A script may copy one into a header.
    pub(crate) fn add_cookies(&mut self, exchange: &Exchange) {
        for (name, value) in exchange.new_cookies.iter().filter(|(_, value)| is_token(value)) {
            self.insert(
                &percent_decode_str(value).decode_utf8_lossy(),
                member("cookies", name) + " | urldecode",
            );
            self.insert(value, member("cookies", name));
        }
    }

    fn insert(&mut self, secret: &str, expression: String) {
        if self.is_strong(secret) {
            self.strong.insert(secret);
        }
        self.expressions.insert(secret.to_owned(), expression);
    }

    /// The expression for a secret that the user has to provide.
    fn variable(&mut self, wish: &str, field: &str, secret: &str) -> String {
        if !self.contains(secret) {
            let wish = if wish.is_empty() { "SECRET" } else { wish };
            let variable = self.numbering.next(wish, |_| false);
            self.insert(secret, format!("env.{variable}"));
            self.variables.push((variable, field.to_owned()));
        }
        self.expressions[secret].clone()
    }

    pub(crate) fn contains(&self, value: &str) -> bool {
        self.expressions.contains_key(value)
    }

    /// A template that renders as this text, and does not contain the secrets within it.
    pub(crate) fn literal(&mut self, text: &str) -> String {
        let mut found = Vec::new();
        for (name, range) in secrets::Secrets::embedded(text) {
            let secret = &text[range.clone()];
            let wish = match identifier(name).to_uppercase() {
                _ if self.is_password(name, secret) => "PASSWORD".to_owned(),
                own if is_secret_name(name) => own,
                own => format!("SECRET_{own}"),
            };
            found.push((range, self.variable(&wish, name, secret)));
        }
        found.extend(
            self.strong
                .find(text)
                .map(|(at, secret)| (at..at + secret.len(), self.expressions[secret].clone())),
        );
        found.sort_by_key(|(range, _)| (range.start, usize::MAX - range.end));
        let (mut template, mut done) = (String::new(), 0);
        for (range, expression) in found {
            if range.start >= done {
                template += &Template::escape(&text[done..range.start]);
                append(&mut template, &expression);
            }
            done = done.max(range.end);
        }
        template + &Template::escape(&text[done..])
    }
}

pub(crate) fn is_jwt(value: &str) -> bool {
    value.starts_with("eyJ") && value.contains('.') && is_token(value)
}

/// A browser also sends the number of a card under names that do not say so.
fn is_card_number(Sent { name, value, .. }: &Sent) -> bool {
    let digits = value.replace([' ', '-'], "");
    let luhn = digits.bytes().rev().enumerate().map(|(at, digit)| {
        let digit = u32::from(digit.wrapping_sub(b'0')) << (at % 2);
        digit / 10 + digit % 10
    });
    (13..=19).contains(&digits.len())
        && is_number(&digits)
        && (mentions(name, "card ccnum")
            || (digits.starts_with(['2', '3', '4', '5', '6'])
                && !ends_with(name, "id ids")
                && luhn.sum::<u32>() % 10 == 0))
}

/// Adds each string with the key `value`, under the `name` or `type` beside it, or the key of its parent.
fn labelled_values(parent: &str, json: &Value, found: &mut Vec<(String, String)>) {
    match json {
        Value::Array(list) => list.iter().for_each(|one| labelled_values(parent, one, found)),
        Value::Object(fields) => {
            let label = json["name"].as_str().or(json["type"].as_str()).unwrap_or(parent);
            found.extend(json["value"].as_str().map(|value| (label.to_owned(), value.to_owned())));
            fields.iter().for_each(|(key, one)| labelled_values(key, one, found));
        }
        _ => {}
    }
}
