//! Finds the secrets of a scenario, and keeps them out of what a run writes.

mod command;
mod compose;
mod definition;
mod embedded;
mod outline;
mod tables;

use std::{ops::Range, path::Path};

use loadgen_cluster::mask::Mask;

pub(crate) use self::tables::Tables;
pub use self::{
    definition::{is_secret, is_secret_name, tokens},
    outline::outline,
};
use crate::{
    document::{Invalid, Item},
    template::{Template, encoding::url_component},
};

/// Shorter secrets are not searched for, because they occur by chance.
const MIN_SEARCHED: usize = 4;
/// The same for an environment variable that the scenario does not mention.
const MIN_INHERITED: usize = 8;

/// The entry of `[vars]` that takes the secrets of a Compose project to load generators. Templates do not see it.
pub(crate) const DISCOVERED: &str = "veil.secrets";

/// The names of secrets: the usual ones, and those that `client.secrets` marks.
#[derive(Clone, Default)]
struct Names {
    marked: Vec<String>,
}

impl Names {
    fn contains(&self, name: &str) -> bool {
        let name = form_decoded(name);
        let bare = name.trim_start_matches('-');
        let mut parts = bare.split(['[', ']', '.']).chain([bare]);
        is_secret_name(&name)
            || parts.any(|part| self.marked.iter().any(|marked| marked.eq_ignore_ascii_case(part)))
    }

    /// Whether the value of this name may be a secret.
    fn may_hold(&self, name: &str) -> bool {
        self.contains(name) || definition::is_ambiguous_name(name)
    }

    /// Whether a value or a template under this name is a secret. Of a template, the variables decide later.
    fn holds(&self, name: &str, value: &str) -> bool {
        match value.contains("{{") {
            true => {
                self.contains(name)
                    || (self.may_hold(name) && (value.contains("env") || value.contains("vars")))
            }
            false => self.contains(name) || is_secret(&form_decoded(name), value),
        }
    }
}

/// A name or value of a form, as the server reads it.
fn form_decoded(text: &str) -> String {
    let field = format!("={}", text.replace('&', "%26"));
    url::form_urlencoded::parse(field.as_bytes()).map(|(_, value)| value).collect()
}

/// Values that must not be written anywhere.
#[derive(Clone, Default)]
pub struct Secrets {
    mask: Mask,
    names: Names,
}

impl Secrets {
    /// What stands for one.
    pub const MASK: &str = Mask::TEXT;

    /// Whether a variable, header or field of this name holds one.
    pub fn is_name(&self, name: &str) -> bool {
        self.names.contains(name)
    }

    /// Adds one, in the forms in which a server may quote it.
    pub fn add(&mut self, secret: &str) {
        if secret.starts_with(['[', '{']) {
            serde_json::from_str(secret).iter().for_each(|json| self.add_json(json, true));
        }
        let json = serde_json::Value::from(secret).to_string();
        let in_form = String::from_iter(url::form_urlencoded::byte_serialize(secret.as_bytes()));
        // `Bearer abc` is quoted as `abc`, too.
        let credentials = secret.split_once(' ').map_or(secret, |(_, credentials)| credentials);
        for form in [
            secret,
            credentials,
            &json[1..json.len() - 1],
            &url_component(secret),
            &in_form,
            &form_decoded(secret),
        ] {
            if form.len() >= MIN_SEARCHED {
                self.mask.add(form);
            }
        }
    }

    /// With the secrets of this process's environment, which programs inherit even if the scenario does not mention them.
    #[must_use]
    pub fn with_inherited(mut self) -> Self {
        for (name, value) in std::env::vars_os() {
            let (Some(name), Some(value)) = (name.to_str(), value.to_str()) else { continue };
            let embedded =
                embedded::find(value, false, &self.names).into_iter().map(|(_, range)| &value[range]);
            for secret in embedded.chain(self.names.holds(name, value).then_some(value)) {
                if secret.len() >= MIN_INHERITED
                    && !definition::is_plain(secret)
                    && !Path::new(secret).exists()
                {
                    self.add(secret);
                }
            }
        }
        self
    }

    /// Their values.
    pub fn into_mask(self) -> Mask {
        self.mask
    }

    /// Adds those within a text, such as `token=abc` or `"token": "abc"`.
    pub fn add_embedded(&mut self, text: &str) {
        embedded::find(text, false, &self.names).into_iter().for_each(|(_, range)| self.add(&text[range]));
    }

    /// Whether the value of a scenario's key is a secret, or has one, as `--set` or `[matrix]` gives it.
    pub fn is_in_setting(&self, key: &str, value: &str) -> bool {
        let name = key.rsplit('.').next().unwrap_or(key);
        let has_no_ids = key.contains(".env.") || key.contains(".headers.") || value.contains("://");
        let words = command::split(&value.replace(['[', ']', ','], " "));
        self.names.holds(name, value)
            || (has_no_ids && tokens(name, value).next().is_some())
            || !embedded::find(value, false, &self.names).is_empty()
            || !command::find(&words, &self.names).is_empty()
    }

    /// The name and the place of each secret within a text, in order.
    pub fn embedded(text: &str) -> Vec<(&str, Range<usize>)> {
        embedded::find(text, false, &Names::default())
    }

    /// A text without the secrets within it.
    pub fn hide_embedded(text: &str) -> String {
        let mut hidden = text.to_owned();
        Self::embedded(text).into_iter().rev().for_each(|(_, range)| hidden.replace_range(range, Self::MASK));
        hidden
    }

    /// Adds the fields of an object, at any depth, that have the name of a secret.
    pub fn add_fields(&mut self, object: &serde_json::Value) {
        self.add_json(object, false);
    }

    fn add_json(&mut self, json: &serde_json::Value, is_secret: bool) {
        use serde_json::Value as Json;
        match json {
            Json::Object(fields) => {
                fields.iter().for_each(|(name, one)| {
                    self.add_json(one, is_secret || self.names.holds(name, one.as_str().unwrap_or_default()));
                });
            }
            Json::Array(list) => list.iter().for_each(|one| self.add_json(one, is_secret)),
            Json::String(text) if is_secret => self.add(text),
            Json::Number(number) if is_secret => self.add(&number.to_string()),
            _ => {}
        }
    }

    /// Without settings, stock passwords such as `postgres`, and these names. Hiding those would garble a text, and protect nothing.
    #[must_use]
    pub fn without_common(mut self, names: &[&str]) -> Self {
        self.mask.retain(|value| !definition::is_plain(value) && !names.contains(&value));
        self
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.mask.is_empty()
    }

    /// The text without them.
    pub fn redact(&self, text: &str) -> String {
        self.mask.redact(text)
    }
}

/// Checks `client.secrets`. A path or a value would mark nothing.
pub(crate) fn check_names(list: &Item) -> Result<(), Invalid> {
    const NAME: &str = "the name of a variable, header or field, such as \"pin\"";
    for item in list.array("a list of names, such as [\"pin\"]")? {
        let name = item.string(NAME)?;
        if name.is_empty() || name.contains(['=', ':', ',', '.', ' ']) {
            return Err(item.invalid("is not a single name", NAME));
        }
    }
    Ok(())
}

/// Whether a value of `[vars]` is a template, which it only is if it uses an environment variable.
pub(crate) fn uses_environment(text: &str) -> bool {
    text.split("{{").skip(1).any(|expression| expression.trim_start().starts_with("env"))
}

/// Whether a template has a field of this name, as in `vars.NAME` or `env['NAME']`.
fn mentions(template: &str, name: &str) -> bool {
    template.match_indices(name).any(|(at, _)| {
        template[..at].ends_with(['.', '\'', '"'])
            && !template[at + name.len()..]
                .starts_with(|next: char| next.is_ascii_alphanumeric() || next == '_')
    })
}
