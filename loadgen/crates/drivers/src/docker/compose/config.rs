//! Reads what `compose config` prints, and writes a configuration that Compose reads back unchanged.

use std::{collections::HashMap, str::Chars};

use serde_json::{Map, Value};
use yaml_rust2::{Event, ScanError, parser::Parser, scanner::TScalarStyle};

use crate::json::map_strings;

/// Parses a resolved configuration. It is YAML, because Compose 1 prints nothing else.
pub(super) fn parse(text: &str) -> Result<Value, ScanError> {
    Ok(next(&mut Parser::new_from_str(text), &mut HashMap::new())?.unwrap_or_default())
}

/// The next value; `None` at the end of a collection.
fn next(parser: &mut Parser<Chars>, anchors: &mut HashMap<usize, Value>) -> Result<Option<Value>, ScanError> {
    let (anchor, value) = match parser.next_token()?.0 {
        Event::StreamStart | Event::DocumentStart => return next(parser, anchors),
        Event::Alias(anchor) => return Ok(anchors.get(&anchor).cloned()),
        Event::Scalar(text, style, anchor, _) => (anchor, scalar(&text, style)),
        Event::SequenceStart(anchor, _) => {
            (anchor, std::iter::from_fn(|| next(parser, anchors).transpose()).collect::<Result<_, _>>()?)
        }
        Event::MappingStart(anchor, _) => {
            let mut map = Map::new();
            while let Some(key) = next(parser, anchors)? {
                let key = key.as_str().map_or_else(|| key.to_string(), str::to_owned);
                map.insert(key, next(parser, anchors)?.unwrap_or_default());
            }
            (anchor, map.into())
        }
        _ => return Ok(None),
    };
    if anchor != 0 {
        anchors.insert(anchor, value.clone());
    }
    Ok(Some(value))
}

/// Compose 1 does not quote strings such as `089` and `1e3`, so a number is only what is written back the same.
fn scalar(text: &str, style: TScalarStyle) -> Value {
    let typed = text.parse::<Value>().ok().filter(|_| style == TScalarStyle::Plain);
    typed.filter(|value| value.to_string().as_str() == text).unwrap_or_else(|| text.replace("$$", "$").into())
}

/// Compose prints the key `ID=PATH` of a build as `ID: PATH`, which it does not read.
pub(super) fn restore_ssh_keys(config: &mut Value) {
    let services = config.get_mut("services").and_then(Value::as_object_mut).into_iter().flatten();
    for keys in services.filter_map(|(_, service)| service.pointer_mut("/build/ssh")) {
        map_strings(keys, &|key| key.replacen(": ", "=", 1));
    }
}

/// The text of a Compose file, in which nothing is interpolated again.
pub(super) fn write(mut config: Value) -> String {
    map_strings(&mut config, &|text| text.replace('$', "$$"));
    format!("{config:#}")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn values_survive_reading_and_writing() {
        let config = parse("a: &x [089, 1e3, '1', 1, 0.5, true, null, a$$b]\nb: *x").unwrap();
        assert_eq!(config["b"], json!(["089", "1e3", "1", 1, 0.5, true, null, "a$b"]));
        let written = write(config.clone());
        assert!(written.contains("a$$b"));
        assert_eq!(parse(&written).unwrap(), config);
    }
}
