//! Names the operation of a request whose path says nothing: GraphQL, JSON-RPC, and the APIs of AWS.

use serde_json::Value;

use super::{Kind, lists};
use crate::name;

/// Whether a path may be the one endpoint of an API.
pub(super) fn is_endpoint(target: &str, is_json: bool) -> bool {
    let path = target.split('?').next().unwrap_or_default().trim_end_matches('/').to_ascii_lowercase();
    let last = path.rsplit('/').next().unwrap_or_default();
    path.contains("graphql")
        || last.contains("rpc")
        || (is_json && (last.is_empty() || lists("gql query api mcp", last)))
}

/// What a method probably does. When in doubt, it writes.
pub(super) fn kind_of(method: &str) -> Kind {
    let words = Vec::from_iter(
        method.char_indices().filter(|(at, c)| *at == 0 || c.is_ascii_uppercase()).map(|(at, _)| at),
    );
    let ends = words.iter().skip(1).copied().chain([method.len()]);
    let words = Vec::from_iter(words.iter().zip(ends).map(|(from, to)| &method[*from..to]));
    let verb = words.iter().find(|word| **word != "Batch");
    let reads = verb.is_some_and(|verb| lists("Get List Describe Search Find Query Scan Watch", verb));
    // As in `GetOrCreate`.
    if reads && !words.iter().any(|word| lists("Or And", word)) { Kind::Read } else { Kind::Write }
}

/// `PutItem` for the header `X-Amz-Target: DynamoDB_20120810.PutItem`.
pub(super) fn of_aws(target: &str) -> Option<(String, Kind)> {
    let method = name::identifier(target.trim().rsplit('.').next()?)?;
    Some((method.to_owned(), kind_of(method)))
}

/// Of a batch, the first write counts.
pub(super) fn of_body(body: &[u8]) -> Option<(String, Kind)> {
    match serde_json::from_slice(body).ok()? {
        Value::Array(batch) => Option::<Vec<_>>::from_iter(batch.iter().map(of_object))?
            .into_iter()
            .min_by_key(|(_, kind)| *kind != Kind::Write),
        object => of_object(&object),
    }
}

fn of_object(object: &Value) -> Option<(String, Kind)> {
    let named = |key: &str| name::identifier(object[key].as_str()?);
    match object["query"].as_str() {
        Some(document) => of_graphql(document, named("operationName")),
        // A persisted query has only its name.
        None => {
            let is_rpc = ["jsonrpc", "params"].iter().any(|key| object.get(key).is_some());
            Some((named("operationName").or(named("method").filter(|_| is_rpc))?.to_owned(), Kind::Write))
        }
    }
}

/// `mutation Charge`. An operation without a name has that of its first field.
fn of_graphql(document: &str, wanted: Option<&str>) -> Option<(String, Kind)> {
    let (mut depth, mut head) = (0_usize, Vec::new());
    let mut tokens = tokens(document);
    while let Some(token) = tokens.next() {
        match (token, depth) {
            ("{", 0) => {
                let (kind, own) = (
                    head.first().copied().unwrap_or("query"),
                    head.get(1).copied().filter(|one| *one != "@"),
                );
                if lists("query mutation subscription", kind)
                    && wanted.is_none_or(|wanted| own.is_none_or(|own| own == wanted))
                {
                    let name = name::identifier(own.or(wanted).or_else(|| tokens.next())?)?;
                    return Some((
                        format!("{kind} {name}"),
                        if kind == "mutation" { Kind::Write } else { Kind::Read },
                    ));
                }
                (depth, head) = (1, Vec::new());
            }
            ("{" | "(", _) => depth += 1,
            ("}" | ")", _) => depth = depth.checked_sub(1)?,
            (word, 0) => head.push(word),
            _ => {}
        }
    }
    None
}

/// The names, brackets and `@` of a document, without strings and comments.
fn tokens(mut rest: &str) -> impl Iterator<Item = &str> {
    let is_letter = |c: char| c.is_ascii_alphanumeric() || c == '_';
    std::iter::from_fn(move || {
        loop {
            let first = rest.chars().next()?;
            let (token, after) = match first {
                '{' | '}' | '(' | ')' | '@' => rest.split_at(1),
                '#' => ("", rest.split_once('\n')?.1),
                '"' => ("", super::sql::after_string(&rest[1..], '"', true)),
                _ if is_letter(first) => rest.split_at(rest.find(|c| !is_letter(c)).unwrap_or(rest.len())),
                _ => ("", &rest[first.len_utf8()..]),
            };
            rest = after;
            if !token.is_empty() {
                return Some(token);
            }
        }
    })
}
