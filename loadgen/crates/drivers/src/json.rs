//! Reads and changes JSON whose parts may be missing.

use serde_json::Value;

/// Replaces every string that is not a key.
pub(crate) fn map_strings(value: &mut Value, map: &impl Fn(&str) -> String) {
    match value {
        Value::String(text) => *text = map(text),
        Value::Array(all) => all.iter_mut().for_each(|value| map_strings(value, map)),
        Value::Object(all) => all.values_mut().for_each(|value| map_strings(value, map)),
        _ => {}
    }
}

/// A string; empty if it is missing.
pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// The items of a list that may be missing.
pub(crate) fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// The entries of a table that may be missing.
pub(crate) fn entries(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

/// The items of the list at `key`. Unlike indexing, this adds no key.
pub(crate) fn items_mut<'a>(
    parent: &'a mut Value,
    key: &str,
) -> impl Iterator<Item = &'a mut Value> + use<'a> {
    parent.get_mut(key).and_then(Value::as_array_mut).into_iter().flatten()
}

/// Removes a key, and returns its value or null.
pub(crate) fn take(parent: &mut Value, key: &str) -> Value {
    parent.as_object_mut().and_then(|table| table.remove(key)).unwrap_or_default()
}
