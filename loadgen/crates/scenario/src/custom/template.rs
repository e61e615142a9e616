//! Texts with placeholders, in Jinja's syntax.

use std::{fmt, path::Path, sync::Arc};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use minijinja::{
    Environment, Error, ErrorKind, UndefinedBehavior, Value, syntax::SyntaxConfig, value::Serde,
};
use serde_json::Value as Json;

use crate::document::{Invalid, Item};

/// A template that could be parsed.
#[derive(Clone)]
pub struct Template {
    key: String,
    source: String,
    compiled: Arc<Environment<'static>>,
}

/// A template cannot be filled in.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{key}: {reason}, in {line:?}; there are the placeholders {known}")]
pub struct TemplateError {
    key: String,
    reason: String,
    line: String,
    known: String,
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
    pub(crate) fn table(item: Option<Item>, expected: &str) -> Result<Vec<(String, Self)>, Invalid> {
        let Some(table) = item else { return Ok(Vec::new()) };
        let entry = |item: &Item| Ok((item.name_in(&table).to_owned(), Self::read(item, "a string")?));
        let mut entries = table.entries(expected)?;
        // A copy of the scenario has them sorted, and must be equal.
        entries.sort_by(|a, b| a.key().cmp(b.key()));
        entries.iter().map(entry).collect()
    }

    pub(crate) fn of(item: &Item, source: &str) -> Result<Self, Invalid> {
        let compile = || {
            let mut compiled = environment()?;
            compiled.add_template_owned("", source.to_owned()).map(|()| compiled)
        };
        let compiled =
            compile().map_err(|error| item.invalid(reason(&error), "a template in Jinja's syntax"))?;
        Ok(Self { key: item.key().to_owned(), source: source.to_owned(), compiled: Arc::new(compiled) })
    }

    /// Fills it in with the fields of `context`.
    ///
    /// # Errors
    /// If it uses a value that does not exist, or a filter fails.
    pub fn render(&self, context: &Json) -> Result<String, TemplateError> {
        let rendered = self.compiled.get_template("").and_then(|template| template.render(Serde(context)));
        rendered.map_err(|error| {
            let line =
                self.source.lines().nth(error.line().unwrap_or(1).saturating_sub(1)).unwrap_or_default();
            let names = context.as_object().into_iter().flatten().flat_map(|(name, value)| match value {
                Json::Object(fields) if !fields.is_empty() => {
                    fields.keys().map(|field| format!("{name}.{field}")).collect()
                }
                _ => vec![name.clone()],
            });
            let known = names.take(40).collect::<Vec<_>>().join(", ");
            TemplateError {
                key: self.key.clone(),
                reason: reason(&error),
                line: line.trim().to_owned(),
                known,
            }
        })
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

fn environment() -> Result<Environment<'static>, Error> {
    fn invalid(error: impl ToString) -> Error {
        Error::new(ErrorKind::InvalidOperation, error.to_string())
    }
    let mut environment = Environment::new();
    environment.set_undefined_behavior(UndefinedBehavior::SemiStrict);
    // `${#name}` of a shell script is no comment.
    let mut syntax = SyntaxConfig::builder();
    environment.set_syntax(syntax.keep_trailing_newline(true).comment_delimiters("{##", "##}").build()?);
    // Configuration files and JSON spell these in lower case.
    environment.set_formatter(|out, state, value| match value.kind() {
        minijinja::value::ValueKind::Bool => Ok(write!(out, "{}", value.is_true())?),
        _ if value.is_none() => Ok(write!(out, "null")?),
        _ => minijinja::escape_formatter(out, state, value),
    });
    environment.add_filter("tojson", |value: Value| match value.is_undefined() {
        true => Err(Error::from(ErrorKind::UndefinedError)),
        false => serde_json::to_string(&value).map_err(invalid),
    });
    environment.add_filter("fromjson", |text: &str| {
        serde_json::from_str::<Json>(text).map(|json| Value::from(Serde(json))).map_err(invalid)
    });
    environment.add_filter("b64encode", |text: String| BASE64_STANDARD.encode(text));
    environment.add_filter("b64decode", |text: &str| {
        String::from_utf8(BASE64_STANDARD.decode(text).map_err(invalid)?).map_err(invalid)
    });
    environment.add_filter("urlencode", |text: String| -> String {
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
        text.bytes()
            .map(|byte| if is_plain(byte) { char::from(byte).into() } else { format!("%{byte:02X}") })
            .collect()
    });
    Ok(environment)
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
