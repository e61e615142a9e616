//! Texts with placeholders, in Jinja's syntax.

pub(crate) mod encoding;
mod extract;
pub(crate) mod jinja;

use std::{collections::BTreeSet, fmt, path::Path, sync::Arc};

use minijinja::{Environment, Error, Value, value::Serde};
use serde_json::Value as Json;

pub use self::extract::css;
use self::{
    encoding::{Encoder, Place},
    jinja::{RANDOM, VARYING},
};
use crate::{
    document::{Invalid, Item},
    keys::format::{Format, either, list, text},
};

/// A template that could be parsed.
#[derive(Clone)]
pub struct Template {
    key: String,
    source: String,
    place: Place,
    compiled: Arc<Environment<'static>>,
    /// The placeholders that it uses, sorted.
    placeholders: Vec<String>,
    /// The same with their fields, such as `vars.port`.
    fields: Vec<String>,
}

/// A template cannot be filled in.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{key}: {reason}")]
pub struct TemplateError {
    key: String,
    reason: String,
    is_undefined: bool,
    is_mistake: bool,
}

impl TemplateError {
    /// Whether a value is missing, and nothing else is wrong.
    pub fn is_undefined(&self) -> bool {
        self.is_undefined
    }

    /// Whether the template is wrong whatever a service answers, as with an unknown filter.
    pub fn is_mistake(&self) -> bool {
        self.is_mistake
    }
}

/// The filters that make a condition of an expression.
pub(crate) const CONDITION: &str = " | default(false) | bool";
/// A brace that does not open a placeholder.
const BRACE: &str = "{{ '{' | safe }}";

/// The text of an expression, as a placeholder would send it. `None` if it has no value with the fields of `context`.
pub fn evaluate(expression: &str, context: &Json) -> Option<String> {
    Template::compile(Place::Text, "an expression", &format!("{{{{ {expression} }}}}"))
        .ok()?
        .render(context)
        .ok()
}

impl Template {
    pub(crate) fn read(item: &Item, expected: &str) -> Result<Self, Invalid> {
        Self::of(item, item.string(expected)?)
    }

    /// An expression, which is rendered as JSON after these filters.
    pub(crate) fn expression(item: &Item, filters: &str, expected: &str) -> Result<Self, Invalid> {
        match item.string(expected)? {
            text if text.trim_start().starts_with("{{") => Err(item.invalid("has {{ }}", expected)),
            text => Self::of(item, &format!("{{{{ ({text}){filters} | tojson }}}}")),
        }
    }

    /// A program with its arguments.
    pub(crate) fn command(item: &Item) -> Result<Vec<Self>, Invalid> {
        const EXPECTED: &str =
            "a program and its arguments, which no shell reads, such as [\"python3\", \"client.py\"]";
        let words = item.array(EXPECTED)?;
        if words.is_empty() {
            return Err(item.invalid("is empty", EXPECTED));
        }
        words.iter().map(|word| Self::read(word, "a string; numbers need quotes here")).collect()
    }

    /// A table of templates.
    pub(crate) fn table(table: &Item, expected: &str) -> Result<Vec<(String, Self)>, Invalid> {
        let entry = |item: &Item| Ok((item.name_in(table).to_owned(), Self::read(item, "a string")?));
        let mut entries = table.entries(expected)?;
        // A copy of the scenario has them sorted, and must be equal.
        entries.sort_by(|a, b| a.key().cmp(b.key()));
        entries.iter().map(entry).collect()
    }

    pub(crate) fn of(item: &Item, source: &str) -> Result<Self, Invalid> {
        Self::at(Place::Text, item, source)
    }

    /// One whose values are encoded for a place.
    pub(crate) fn at(place: Place, item: &Item, source: &str) -> Result<Self, Invalid> {
        let compiled = Self::compile(place, item.key(), source);
        let hint = if source.contains('\u{a0}') { " (it has a no-break space)" } else { "" };
        compiled.map_err(|error| item.invalid(reason(&error) + hint, "a template in Jinja's syntax"))
    }

    fn compile(place: Place, key: &str, source: &str) -> Result<Self, Error> {
        let mut compiled = jinja::environment(place)?;
        compiled.add_template_owned("", source.to_owned())?;
        let unsliced = source.contains('[').then(|| jinja::unsliced(source));
        let also = unsliced.as_deref().and_then(|source| compiled.template_from_str(source).ok());
        let templates = [Some(compiled.get_template("")?), also];
        let [placeholders, fields] = [false, true].map(|nested| {
            let names = templates.iter().flatten().flat_map(|template| template.undeclared_variables(nested));
            Vec::from_iter(BTreeSet::from_iter(names))
        });
        drop(templates);
        let compiled = Arc::new(compiled);
        Ok(Self { key: key.to_owned(), source: source.to_owned(), place, compiled, placeholders, fields })
    }

    /// Fills in a value of `[vars]`, which may only use the environment.
    pub(crate) fn render_variable(key: &str, source: &str) -> Result<String, TemplateError> {
        let compiled = Self::compile(Place::Text, key, source);
        compiled
            .map_err(|error| TemplateError {
                key: key.to_owned(),
                reason: reason(&error),
                is_undefined: false,
                is_mistake: true,
            })?
            .render(&Json::Null)
    }

    /// The template that stands for exactly this text.
    pub fn literal(text: &str) -> Self {
        Self::compile(Place::Text, "a text", &Self::escape(text)).expect("it has no placeholder")
    }

    /// A template that renders as exactly this text.
    pub fn escape(text: &str) -> String {
        let mut escaped = String::new();
        for (at, c) in text.char_indices() {
            match c == '{' && ["{", "%", "##"].iter().any(|next| text[at + 1..].starts_with(next)) {
                true => escaped += BRACE,
                false => escaped.push(c),
            }
        }
        escaped
    }

    /// The reverse of [`Self::escape`]. `None` if the source has placeholders.
    pub(crate) fn unescape(source: &str) -> Option<String> {
        let has_placeholders = source.split(BRACE).any(|part| part.contains("{{") || part.contains("{%"));
        (!has_placeholders).then(|| source.replace(BRACE, "{"))
    }

    /// Its text.
    pub fn source(&self) -> &str {
        &self.source
    }

    /// The text of an expression.
    pub fn as_written(&self) -> &str {
        as_written(&self.source)
    }

    /// Whether it uses this placeholder.
    pub fn uses(&self, placeholder: &str) -> bool {
        self.placeholders.iter().any(|name| name == placeholder)
    }

    /// The fields of a placeholder that it names with a dot.
    pub fn fields_of<'a>(&'a self, placeholder: &'a str) -> impl Iterator<Item = &'a str> {
        self.fields
            .iter()
            .filter_map(move |path| path.strip_prefix(placeholder)?.strip_prefix('.')?.split('.').next())
    }

    /// Whether it may render differently with the same placeholders.
    pub fn varies(&self) -> bool {
        VARYING.iter().any(|name| self.uses(name)) || self.source.replace(' ', "").contains("|random")
    }

    /// Fills it in with the fields of `context`.
    ///
    /// # Errors
    /// If it uses a value that does not exist, or a filter fails.
    pub fn render(&self, context: &Json) -> Result<String, TemplateError> {
        self.render_in(&[context], &mut rand::random())
    }

    /// Fills it in with the fields of several contexts. The first that has a field counts. `random` is the state of the
    /// function of that name.
    ///
    /// # Errors
    /// As for [`Self::render`].
    pub fn render_in(&self, contexts: &[&Json], random: &mut u64) -> Result<String, TemplateError> {
        let values = self.placeholders.iter().filter_map(|name| {
            let value = contexts.iter().find_map(|context| context.get(name))?;
            let value = Value::from(Serde(value));
            Some((name.as_str(), if name == "headers" { jinja::ignoring_case(value) } else { value }))
        });
        let mut encoder = Encoder::new(self.place);
        RANDOM.set(*random);
        let rendered = self.compiled.get_template("").and_then(|template| {
            template.render_captured_to(Value::from_pairs(values), &mut encoder).map(drop)
        });
        *random = RANDOM.get();
        match rendered {
            Ok(()) => Ok(encoder.finish()),
            Err(error) => Err(TemplateError {
                key: self.key.clone(),
                reason: self.explain(&error, contexts),
                is_undefined: error.kind() == minijinja::ErrorKind::UndefinedError,
                is_mistake: self.is_mistake(&error, contexts),
            }),
        }
    }

    /// The first placeholder that is not known, nor a function or `env`.
    pub(crate) fn unknown(&self, is_known: impl Fn(&str) -> bool) -> Option<&str> {
        let is_global = |name: &str| self.compiled.globals().any(|(global, _)| global == name);
        self.placeholders.iter().map(String::as_str).find(|name| !is_known(name) && !is_global(name))
    }

    fn is_mistake(&self, error: &Error, contexts: &[&Json]) -> bool {
        use minijinja::ErrorKind::*;
        let has = |pointer: String| contexts.iter().any(|context| context.pointer(&pointer).is_some());
        let source = self.source.replace(CONDITION, "").replace("{%", "{{").replace("%}", "}}");
        let code = || source.split("{{").skip(1).filter_map(|part| part.split("}}").next());
        match error.kind() {
            SyntaxError | UnknownFilter | UnknownTest | UnknownFunction | UnknownMethod
            | TooManyArguments | MissingArgument => true,
            // It may lack a placeholder on purpose.
            _ if ["default", "defined", " or ", " if "]
                .iter()
                .any(|word| code().any(|part| part.contains(word))) =>
            {
                false
            }
            _ => {
                self.unknown(|name| has(format!("/{name}"))).is_some()
                    || self.fields_of("vars").any(|name| !has(format!("/vars/{name}")))
                    || self.fields_of("env").any(|name| std::env::var(name).is_err())
            }
        }
    }

    fn explain(&self, error: &Error, contexts: &[&Json]) -> String {
        let is_undefined = error.kind() == minijinja::ErrorKind::UndefinedError;
        if let Some(name) = self.fields_of("env").find(|name| is_undefined && std::env::var(name).is_err()) {
            return format!("the environment variable {name} is not set");
        }
        let line = self.source.lines().nth(error.line().unwrap_or(1).saturating_sub(1)).unwrap_or_default();
        let line = as_written(line);
        let entries = contexts.iter().filter_map(|context| context.as_object()).flatten();
        let names = entries.flat_map(|(name, value)| match value {
            Json::Object(fields) if !fields.is_empty() => {
                fields.keys().map(|field| format!("{name}.{field}")).collect()
            }
            _ => vec![name.clone()],
        });
        let known = names.take(40).collect::<Vec<_>>().join(", ");
        format!("{}, in {:?}; there are the placeholders {known}", reason(error), line.trim())
    }
}

/// Fills in a command. An argument that a condition leaves empty is left out, and a program's relative path starts at
/// `folder`.
///
/// # Errors
/// As for [`Template::render`].
pub fn render_command(
    words: &[Template],
    context: &Json,
    folder: Option<&Path>,
) -> Result<Vec<String>, TemplateError> {
    let mut command = Vec::new();
    for word in words {
        command.extend(
            Some(word.render(context)?).filter(|text| !text.is_empty() || !word.source.contains("{%")),
        );
    }
    if let (Some(program), Some(folder)) =
        (command.first_mut().filter(|program| program.contains('/')), folder)
    {
        *program = folder.join(&*program).to_string_lossy().into_owned();
    }
    Ok(command)
}

/// An expression as the user wrote it. Any other text stays.
fn as_written(source: &str) -> &str {
    let expression = source.strip_prefix("{{ (").and_then(|rest| rest.strip_suffix(" | tojson }}"));
    expression.and_then(|rest| rest.trim_end_matches(CONDITION).strip_suffix(')')).unwrap_or(source)
}

fn reason(error: &Error) -> String {
    error.detail().map_or_else(|| error.kind().to_string(), |detail| format!("{}: {detail}", error.kind()))
}

impl PartialEq for Template {
    fn eq(&self, other: &Self) -> bool {
        self.source == other.source
    }
}

impl fmt::Debug for Template {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.source.fmt(f)
    }
}

pub(crate) fn command() -> Format<Vec<Template>> {
    list(text()).read(Template::command)
}

/// One command, or a list of them.
pub(crate) fn commands() -> Format<Vec<Vec<Template>>> {
    either(command(), list(command())).read(|item| match item.array("") {
        Ok(all) if all.first().is_some_and(Item::is_array) => all.iter().map(Template::command).collect(),
        _ => Template::command(item).map(|command| vec![command]),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_sliced_counts_as_used() {
        let template = |source| Template::compile(Place::Text, "a", source).unwrap();
        assert!(template("ada-{{ uuid()[:8] }}").varies());
        let sliced = template("[{{ (key | string)[:size][1:] ~ env.TOKEN[-4:] ~ 'a[0:1]' }}]");
        assert_eq!(sliced.placeholders, ["env", "key", "size"]);
        assert_eq!(Vec::from_iter(sliced.fields_of("env")), ["TOKEN"]);
    }
}
