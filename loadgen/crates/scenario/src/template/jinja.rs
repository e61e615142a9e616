//! The template engine, with the filters and functions that scenarios may use.

use std::{
    cell::Cell,
    sync::Arc,
    time::{SystemTime, UNIX_EPOCH},
};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use minijinja::{
    Environment, Error, ErrorKind, UndefinedBehavior, Value,
    syntax::SyntaxConfig,
    value::{Object, Serde},
};
use serde_json::Value as Json;

use super::encoding::{self, Place};

/// The functions that return another value each time.
pub(crate) const VARYING: [&str; 3] = ["random", "uuid", "now"];

thread_local! {
    /// The state of `random` in the template that is being rendered.
    pub(super) static RANDOM: Cell<u64> = const { Cell::new(0) };
}

/// The placeholder `env`. It cannot be listed, so that a template only reveals the variables that it names.
#[derive(Debug)]
struct Variables;

impl Object for Variables {
    fn get_value(self: &Arc<Self>, name: &Value) -> Option<Value> {
        std::env::var(name.as_str()?).ok().map(Value::from)
    }
}

/// A map with keys in lower case, in which a key of any case finds its value.
pub(super) fn ignoring_case(map: Value) -> Value {
    Value::make_object_map(
        map,
        |map| Box::new(map.try_iter().into_iter().flatten()),
        |map, key| {
            map.get_attr(&key.as_str()?.to_ascii_lowercase()).ok().filter(|value| !value.is_undefined())
        },
    )
}

fn invalid(error: impl ToString) -> Error {
    Error::new(ErrorKind::InvalidOperation, error.to_string())
}

pub(super) fn environment(place: Place) -> Result<Environment<'static>, Error> {
    let mut environment = Environment::new();
    environment.set_undefined_behavior(UndefinedBehavior::SemiStrict);
    // `${#name}` of a shell script is no comment.
    let mut syntax = SyntaxConfig::builder();
    environment.set_syntax(syntax.keep_trailing_newline(true).comment_delimiters("{##", "##}").build()?);
    environment.set_formatter(move |out, state, value| encoding::format(place, out, state, value));
    environment.add_global("env", Value::from_object(Variables));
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
    environment
        .add_filter("urlencode", |text: String| Value::from_safe_string(encoding::url_component(&text)));
    environment.add_filter("urldecode", |text: &str| {
        percent_encoding::percent_decode_str(text).decode_utf8_lossy().into_owned()
    });
    super::extract::add_filters(&mut environment);
    environment.add_filter("random", random);
    environment.add_function("random", random);
    environment.add_function("uuid", uuid);
    environment.add_function("now", || {
        SystemTime::now().duration_since(UNIX_EPOCH).map(|time| time.as_secs_f64()).map_err(invalid)
    });
    Ok(environment)
}

/// A template with the same variables, in which only empty lists are indexed. `undeclared_variables` misses what is sliced.
pub(super) fn unsliced(source: &str) -> String {
    let mut text = String::new();
    for c in source.chars() {
        if c == '[' && text.ends_with(|last: char| last.is_alphanumeric() || "_)]".contains(last)) {
            text += " ~ []";
        }
        text.push(c);
    }
    text
}

/// An element of a list, or a whole number between two others, inclusive.
fn random(first: Value, last: Option<i64>) -> Result<Value, Error> {
    // SplitMix64, whose state fits a seed.
    RANDOM.set(RANDOM.get().wrapping_add(0x9e37_79b9_7f4a_7c15));
    let mix = |bits: u64, (shift, factor): (u32, u64)| (bits ^ (bits >> shift)).wrapping_mul(factor);
    let steps = [(30, 0xbf58_476d_1ce4_e5b9), (27, 0x94d0_49bb_1331_11eb), (31, 1)];
    let bits = steps.into_iter().fold(RANDOM.get(), mix);
    match (first.as_i64(), last, first.len()) {
        (Some(first), Some(last), _) if first <= last => {
            let count = i128::from(last) - i128::from(first) + 1;
            Ok(Value::from((i128::from(first) + i128::from(bits) % count) as i64))
        }
        (None, None, Some(length @ 1..)) => first.get_item_by_index((bits % length as u64) as usize),
        _ => {
            Err(invalid("random takes a list that is not empty, or the lowest and the highest whole number"))
        }
    }
}

/// Version 4. It does not depend on the seed, because a service that keeps its data must not see it again.
fn uuid() -> String {
    let bits = rand::random::<u128>() & !(0xf << 76 | 0x3 << 62) | 0x4 << 76 | 0x2 << 62;
    let hex = format!("{bits:032x}");
    [&hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..]].join("-")
}
