//! The text of a scenario without what its requests send. Names do not give away every secret, and reports get shared.
//!
//! The lists here name what is shown, so the values of a new key are hidden until it is added.

use std::ops::Range;

use toml::{
    Spanned,
    de::{DeTable, DeValue},
};

use super::mentions;

const HIDDEN: &str = "\"…\"";
/// The keys at the top level that describe no requests.
const ROOT: &str = "version seed repeat cluster load fault chaos pass node workload vars check logs hunt";
const CLIENT: &str = "command env operations data http_version ca cert key server_name route timeouts secrets cookie_file connections";
const REQUEST: &str = "request port body_file weight save responses expect";
const FLOW: &str = "steps think weight keep again_on again_after";

/// A scenario's text, in which the values of headers and bodies, and the variables that they use, are `"…"`. Empty if
/// it is not TOML.
pub fn outline(text: &str) -> String {
    let Ok(root) = DeTable::parse(text) else { return String::new() };
    let mut hidden = Vec::new();
    for (key, value) in unlisted(root.get_ref(), ROOT) {
        match value.get_ref() {
            DeValue::Table(client) if key == "client" => {
                unlisted(client, CLIENT).for_each(|(key, value)| hide(value, key == "headers", &mut hidden));
            }
            _ => hide(value, false, &mut hidden),
        }
    }
    let sent: String = hidden.iter().map(|span| &text[span.clone()]).collect();
    if let Some(DeValue::Table(vars)) = root.get_ref().get("vars").map(Spanned::get_ref) {
        let used = vars.iter().filter(|(name, _)| mentions(&sent, name.get_ref()));
        used.for_each(|(_, value)| hide(value, true, &mut hidden));
    }
    hidden.sort_by_key(|span| span.start);
    let mut shown = text.to_owned();
    hidden.into_iter().rev().for_each(|span| shown.replace_range(span, HIDDEN));
    shown
}

fn unlisted<'a, 'i>(
    table: &'a DeTable<'i>,
    list: &'static str,
) -> impl Iterator<Item = (&'a str, &'a Spanned<DeValue<'i>>)> {
    let entries = table.iter().map(|(key, value)| (&**key.get_ref(), value));
    entries.filter(move |(key, _)| !list.split_whitespace().any(|listed| listed == *key))
}

/// Adds the places of the strings in a value. If it `is_sent`, its keys are the user's, and numbers are hidden too.
fn hide(value: &Spanned<DeValue<'_>>, is_sent: bool, hidden: &mut Vec<Range<usize>>) {
    match value.get_ref() {
        DeValue::Table(table) => {
            let shown = match ["request", "steps"].map(|key| table.get(key).map(Spanned::get_ref)) {
                [Some(DeValue::String(_)), _] if !is_sent => REQUEST,
                [_, Some(DeValue::Array(_))] if !is_sent => FLOW,
                _ => "",
            };
            unlisted(table, shown).for_each(|(_, one)| hide(one, is_sent || !shown.is_empty(), hidden));
        }
        DeValue::Array(list) => list.iter().for_each(|one| hide(one, is_sent, hidden)),
        DeValue::Boolean(_) => {}
        DeValue::Integer(_) | DeValue::Float(_) if !is_sent => {}
        _ => hidden.push(value.span()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_listed_keys_of_requests_keep_their_values() {
        let text = r#"
            vars = { pin = 4711, tag = "stays" } # stays
            [client]
            route = "stays"
            processes = 4
            headers = { request = "hush", X-Tenant = "hush" }
            [client.http.request]
            request = "POST /stays"
            body = '''é {{ vars.pin }}'''
            responses = [{ status = 302, when = "stays" }]
            [client.flows.buy]
            steps = ["stays", { think = "stays" }]
            values.code = "hush"
            [[future]]
            request = "POST /stays"
            fields = { port = "hush", request = "hush", code = [4711] }
        "#;
        let expected = ["\"hush\"", "4711", "'''é {{ vars.pin }}'''"]
            .iter()
            .fold(text.to_owned(), |text, value| text.replace(value, HIDDEN));
        assert_eq!(outline(text), expected);
    }
}
