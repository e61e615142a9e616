//! Keeps values out of the names of calls, and matches names.

/// The most bytes of a name.
pub const MAX_LENGTH: usize = 160;
/// The names of all calls in an unknown protocol, and in TLS.
pub const UNNAMED: [&str; 2] = ["TCP", "TLS"];
/// A longer word is probably a token.
const MAX_WORD: usize = 24;
/// What follows one of these, or its plural, is a value even if it looks like a word.
const COLLECTIONS: [&str; 9] =
    ["user", "account", "customer", "profile", "tenant", "session", "token", "key", "secret"];

/// These are not.
const ACTIONS: [&str; 9] = ["", "me", "new", "create", "search", "login", "logout", "register", "refresh"];
/// Nor are these, in a path.
const ROUTES: &str = "activate add address addresses approve authenticate authorize avatar balance batch block bulk cancel capture \
                      change charge check close confirm count credit current deactivate debit delete deposit details disable edit \
                      email enable export extend find freeze get history hold import info invite list lock lookup merge notify open \
                      orders password pay payments preferences refund reject release remove renew reserve reset restore revoke \
                      rotate save send set settings signin signout signup start stats status stop subscribe suspend sync topup \
                      transactions transfer unblock unlock unsubscribe update upgrade upload validate verify withdraw";

/// Whether a name fits a pattern, in any case. `*` stands for any text without `/`, or at the end of `GET *` for any.
pub fn matches(pattern: &str, name: &str) -> bool {
    let (pattern, name) = (pattern.to_ascii_lowercase(), name.to_ascii_lowercase());
    if pattern.contains('/') && pattern.matches('/').count() != name.matches('/').count() {
        return false;
    }
    let Some((start, end)) = pattern.rsplit_once('*') else { return pattern == name };
    let mut parts = start.split('*');
    let rest = name.strip_suffix(end).and_then(|rest| rest.strip_prefix(parts.next()?));
    rest.and_then(|rest| parts.try_fold(rest, |rest, part| Some(rest.split_once(part)?.1))).is_some()
}

/// `/orders/*/items` for `/orders/17/items?page=2`.
pub(crate) fn path(target: &str) -> String {
    path_with(target, ROUTES)
}

/// The same in 0.1.5.
pub(crate) fn former_path(target: &str) -> String {
    path_with(target, "")
}

fn path_with(target: &str, routes: &str) -> String {
    let target = target.split(['?', '#', ';']).next().unwrap_or_default();
    // A request to a proxy has the whole URL.
    let parts = if target.starts_with('/') { target.split('/').skip(1) } else { target.split('/').skip(3) };
    let is_constant = |part: &str| part.split(['-', '_', '.']).all(is_word);
    format!(
        "/{}",
        mask(parts, routes, |part| if is_constant(part) { part } else { "*" }.to_owned()).join("/")
    )
}

/// `rq:job:*` for `rq:job:17:result`, and `task-meta-*` for `task-meta-3f2a`.
pub(crate) fn key(key: &str) -> String {
    let constant_start = |part: &str| {
        let words = part.split_inclusive(['-', '_', '.']);
        let start =
            String::from_iter(words.take_while(|word| is_word(word.trim_end_matches(['-', '_', '.']))));
        match start {
            _ if part.contains('@') => "*".to_owned(),
            start if start.len() < part.len() => start + "*",
            start => start,
        }
    };
    match key.rsplit_once(':') {
        Some((prefix, _)) => mask(prefix.split(':').take(2), "", constant_start).join(":") + ":*",
        None => constant_start(key),
    }
}

/// `orders.*.created` for the topic, subject or routing key `orders.17.created`.
pub(crate) fn topic(topic: &[u8]) -> String {
    // An address has dots of its own, so nothing after the first part can be told from it.
    let text = String::from_utf8_lossy(topic);
    if text.contains('@') {
        return text.split_once('.').map_or_else(|| "*".to_owned(), |(first, _)| key(first) + ".*");
    }
    // NATS has its own subjects in capitals.
    let is_constant = |part: &str| {
        (part.starts_with('$') || text.starts_with("$JS.API."))
            && part.bytes().all(|byte| byte == b'$' || byte.is_ascii_uppercase())
    };
    let masked = |part: &str| if is_constant(part) { part.to_owned() } else { key(part) };
    mask(text.split('.').take(4), ROUTES, masked).join(".")
}

/// A name that a programmer has given to a method or a collection, if it is one.
pub(crate) fn identifier(text: &str) -> Option<&str> {
    let is_plain = text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_./".contains(&byte));
    let has_number = text.as_bytes().windows(4).any(|four| four.iter().all(u8::is_ascii_digit));
    (is_plain && !has_number && !text.is_empty()).then_some(text)
}

fn mask<'a>(
    parts: impl Iterator<Item = &'a str>,
    routes: &str,
    masked: impl Fn(&str) -> String,
) -> Vec<String> {
    let mut all: Vec<String> = Vec::new();
    for part in parts.take(MAX_LENGTH) {
        let is_item = all.last().is_some_and(|last| COLLECTIONS.contains(&last.trim_end_matches('s')));
        // Also `reset-password`.
        let is_route = ACTIONS.contains(&part)
            || part.split(['-', '_']).all(|word| routes.split(' ').any(|route| route == word));
        all.push(if is_item && !is_route { "*".to_owned() } else { masked(part) });
    }
    all
}

/// Whether a programmer has probably written it: `orders`, `getUser` or `v2`, but no number, hash or token.
fn is_word(word: &str) -> bool {
    let bytes = word.as_bytes();
    let is_hex = bytes.len() >= 6 && bytes.iter().all(u8::is_ascii_hexdigit);
    let capitals = bytes.iter().skip(1).filter(|byte| byte.is_ascii_uppercase()).count();
    matches!(bytes, [b'v', b'0'..=b'9'])
        || (bytes.len() <= MAX_WORD
            && bytes.iter().all(u8::is_ascii_alphabetic)
            && !is_hex
            && 4 * capitals <= bytes.len())
}

/// Cuts a name to [`MAX_LENGTH`].
pub(crate) fn bounded(mut name: String) -> String {
    name.truncate(name.floor_char_boundary(MAX_LENGTH));
    name.truncate(name.trim_end().len());
    name
}
