//! Recognises the values that a client makes up, and that must be new each time.

use crate::recording::{
    exchange::Exchange,
    fields::{Place, Sent},
    words::{ends_with, identifier, is_among, is_id, is_number, is_token, is_uuid, mentions, quoted},
};

/// Applications often refuse a second object with the same value of such a field.
const UNIQUE_FIELDS: &str = "name title slug username email comment";
/// The ends of other names of idempotency keys.
const REQUEST_KEYS: [&str; 10] = [
    "request_id",
    "request_key",
    "request_token",
    "correlation_id",
    "mutation_id",
    "client_token",
    "client_msg_id",
    "idem_key",
    "nonce",
    "client_reference",
];

/// Whether a value that no response has handed out tells one request from another.
pub(crate) fn is_request_key(Sent { name, value, place }: &Sent) -> bool {
    let words = identifier(name);
    let is_named = (mentions(name, "idempoten") && !matches!(&**value, "true" | "false"))
        || (mentions(name, "dedup") && ends_with(name, "id key token"))
        || is_among("client_mutation_id nonce", &words);
    *place != Place::Segment
        && (is_named || (is_token(value) && REQUEST_KEYS.iter().any(|end| words.ends_with(end))))
}

/// Whether a write names its new object with a random ID.
pub(crate) fn is_new_id(Sent { name, value, place }: &Sent, exchange: &Exchange) -> bool {
    let is_ulid =
        value.len() == 26 && value.bytes().all(|byte| byte.is_ascii_digit() || byte.is_ascii_uppercase());
    let is_hex = value.len() == 32 && value.bytes().all(|byte| byte.is_ascii_hexdigit());
    match place {
        Place::Segment => {
            is_uuid(value)
                && exchange.method == "PUT"
                && exchange.response.status == 201
                && exchange.url.path().ends_with(value)
        }
        _ => is_uuid(value) || ((is_ulid || is_hex) && is_id(name)),
    }
}

/// Whether a write gives its object a name that no other may have.
pub(crate) fn is_unique_name(Sent { name, value, place }: &Sent, exchange: &Exchange) -> bool {
    let field = name.trim_end_matches(']').rsplit(['[', '.']).next().unwrap_or(name);
    // As `repo_name` at `/repo/create`.
    let field = field.strip_prefix(&format!("{}_", exchange.resource())).unwrap_or(field);
    matches!(place, Place::Body | Place::Query) && is_among(UNIQUE_FIELDS, field) && !is_number(value)
}

/// Whether a value names the account that a form creates. Such a form asks for its password twice.
pub(crate) fn is_new_account(Sent { name, place, .. }: &Sent, passwords: usize) -> bool {
    passwords > 1 && *place == Place::Body && ends_with(name, "email username login")
}

/// An expression for another key of the same form.
pub(crate) fn another(key: &str) -> String {
    let case = if key.contains(char::is_lowercase) { "" } else { " | upper" };
    let around = |before: &str, middle: String, after: &str| {
        let [before, after] =
            [before, after].map(|text| Some(text).filter(|text| !text.is_empty()).map(quoted));
        Vec::from_iter(before.into_iter().chain([middle]).chain(after)).join(" ~ ")
    };
    if let Some(at) = (0..key.len()).find(|at| key.get(*at..at + 36).is_some_and(is_uuid)) {
        let case = if key[at..at + 36].contains(char::is_uppercase) { " | upper" } else { "" };
        return around(&key[..at], format!("uuid(){case}"), &key[at + 36..]);
    }
    if is_number(key) {
        // Microseconds, which a 64-bit number and a double both hold.
        return format!("(now() * 1000000) | int % {}", 10_u64.pow(key.len().clamp(9, 16) as u32));
    }
    // Its beginning stays, since that may be a prefix or a time. Hexadecimal digits are valid in most alphabets.
    let end = key.trim_end_matches(['"', '=']).len();
    let start = key.floor_char_boundary(end.saturating_sub(12));
    around(&key[..start], format!("uuid()[-12:]{case}"), &key[end..])
}
