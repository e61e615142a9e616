//! What a secret is. Scenarios, options, commands, Compose projects, recordings, rows and `try` all ask here. No I/O.

/// A name is that of a secret if one of its words, or two in a row, end with one of these, as in `PGPASSWORD`.
const ENDINGS: &str = "secret password passwd passphrase passcode token credential authorization cookie apikey accesskey \
                       privatekey licensekey subscriptionkey signature sessionid sessid requirepass masterauth";
/// So is a name with one of these words.
const WORDS: &str = "auth bearer jwt otp pass pw pwd sig totp";
/// Other things have a name that ends with one of these words too, so its value decides.
const AMBIGUOUS: &str = "appid key keys pepper salt session sid";
/// A key of one of these kinds opens nothing.
const PLAIN_KEYS: &str = "cache foreign group hash idempotency item object partition primary pub public queue range routing \
                          row shard sort stream";
/// A field with a key of one of these kinds is a secret, unlike `product_key`.
const SECRET_KEYS: &str = "admin app client encryption master secret signing user";
/// A name that ends with one of these words is that of a setting, such as `token_url` or `AUTH_LOG_LEVEL`.
const SETTINGS: &str = "addr address age algorithm aud audience backend count dir domain enabled encryption endpoint \
                        expires expiry file host in issuer length level lifetime limit mechanism method mode name path \
                        plugin port prefix provider rate realm samesite scheme scope scopes secure size strategy timeout \
                        ttl type uri url user username";
/// So is a name that begins with one of these, such as `max_tokens`.
const QUANTITIES: &str = "max min num";
/// So is an option that begins with one of these, such as `--no-auth` or etcd's `--initial-cluster-token`.
const SWITCHES: &str = "allow disable enable initial no skip use without";
/// With one of these words in its name, a long random value identifies something public.
const IDENTIFIERS: &str =
    "action build checksum commit digest hash id image match md ref release rev revision sha tag version";
/// Settings and stock passwords. Hiding these would garble logs, and protect nothing.
const COMMON: &str = "true false yes no on off none null enabled disabled required optional default local localhost basic \
                      trust admin root guest user test example pass password secret changeme postgres mysql redis";
/// The keys of well-known services begin like this.
const KEY_PREFIXES: &str =
    "sk_live_ sk_test_ rk_live_ sk-ant- sk-proj- ghp_ gho_ ghs_ github_pat_ glpat- xoxb- xoxp- AKIA AIza";
/// This many letters and digits in a row are a token.
const MIN_TOKEN: usize = 20;
/// Numbers below this are settings, such as a token's lifetime.
const MIN_NUMBER: u32 = 100_000;

/// Whether a word is in a list, whatever its case.
pub(super) fn is_among(list: &str, word: &str) -> bool {
    list.split(' ').any(|listed| listed.eq_ignore_ascii_case(word))
}

/// The words of a name such as `X-Api-Key` or `accessToken`, in lower case.
pub(super) fn words(name: &str) -> Vec<String> {
    let mut spaced = String::new();
    for (previous, c) in " ".chars().chain(name.chars()).zip(name.chars()) {
        spaced.extend((previous.is_ascii_lowercase() && c.is_ascii_uppercase()).then_some(' '));
        spaced.push(if c.is_ascii_alphabetic() { c.to_ascii_lowercase() } else { ' ' });
    }
    spaced.split_whitespace().map(str::to_owned).collect()
}

fn is_setting(name: &str, words: &[String]) -> bool {
    let begins_with = |list| words.first().is_some_and(|first| is_among(list, first));
    words.last().is_some_and(|last| is_among(SETTINGS, last))
        || begins_with(QUANTITIES)
        || (name.starts_with('-') && begins_with(SWITCHES))
}

/// Whether a variable, header, option or field of this name holds a secret, whatever its value.
pub fn is_secret_name(name: &str) -> bool {
    let words = words(name);
    let has_ending = |start: &str| {
        let singular = start.strip_suffix('s').unwrap_or(start);
        ENDINGS.split(' ').any(|ending| singular.ends_with(ending) || start.ends_with(ending))
    };
    name.starts_with("VEIL_SECRET_")
        || (!is_setting(name, &words)
            && (words.iter().any(|word| is_among(WORDS, word))
                || (1..=words.len()).any(|end| has_ending(&words[..end].concat()))))
}

/// Whether this name is that of a secret if its value looks like one, as with `key` and `X-Session`.
pub(super) fn is_ambiguous_name(name: &str) -> bool {
    match &words(name)[..] {
        [.., kind, _] if is_among(PLAIN_KEYS, kind) => false,
        words => !is_setting(name, words) && words.last().is_some_and(|last| is_among(AMBIGUOUS, last)),
    }
}

/// Whether a value under this name is a secret.
pub fn is_secret(name: &str, value: &str) -> bool {
    let is_key = || match &words(name)[..] {
        _ if is_plain(value) || is_path(value) || value.contains(char::is_whitespace) => false,
        // As in `?key=`, which also names the keys of a store.
        [_] => value.len() >= MIN_TOKEN || (value.len() >= 8 && is_mixed(value)),
        // An environment variable.
        _ if !name.contains(char::is_lowercase) => true,
        [.., kind, last]
            if last.starts_with("key") && !name.contains('-') && !is_among(SECRET_KEYS, kind) =>
        {
            tokens("", value).next().is_some()
        }
        _ => value.len() >= 6,
    };
    is_secret_name(name)
        || has_secret_form(value)
        || is_card(name, value)
        || (is_ambiguous_name(name) && is_key())
}

/// The tokens in the value of a variable or header. Unlike the fields of a request, these have no IDs of the service's objects.
pub fn tokens<'a>(name: &str, value: &'a str) -> impl Iterator<Item = &'a str> {
    let is_public = is_path(value) || words(name).iter().any(|word| is_among(IDENTIFIERS, word));
    value
        .split(|c: char| !c.is_ascii_alphanumeric())
        .filter(move |run| !is_public && run.len() >= MIN_TOKEN && is_mixed(run))
}

/// Whether a value is a secret under any name: a JWT, a private key, or the key of a well-known service.
pub(super) fn has_secret_form(value: &str) -> bool {
    let is_word = value.len() >= MIN_TOKEN && !value.contains(char::is_whitespace);
    let is_jwt = value.starts_with("eyJ") && value.contains('.');
    (is_word && (is_jwt || KEY_PREFIXES.split(' ').any(|prefix| value.starts_with(prefix))))
        || (value.starts_with("-----BEGIN") && value.contains("PRIVATE KEY-----"))
}

/// The number or the security code of a payment card.
fn is_card(name: &str, value: &str) -> bool {
    if value.len() > 24 || !value.bytes().all(|byte| byte.is_ascii_digit() || b" -".contains(&byte)) {
        return false;
    }
    let name = words(name).concat();
    match value.bytes().filter(u8::is_ascii_digit).count() {
        13..=19 => name.contains("card") || name.contains("ccnum"),
        3..=4 => ["cvc", "cvv", "csc", "securitycode", "cardcode"].iter().any(|code| name.contains(code)),
        _ => false,
    }
}

/// Whether a value is a setting or a stock password.
pub(super) fn is_plain(value: &str) -> bool {
    value.is_empty() || is_among(COMMON, value) || value.parse().is_ok_and(|number: u32| number < MIN_NUMBER)
}

/// Base64 may begin with a slash too, but has capitals.
pub(super) fn is_path(value: &str) -> bool {
    (value.starts_with('/') && !value.contains(char::is_uppercase))
        || value.starts_with("./")
        || value.rsplit_once('.').is_some_and(|(_, extension)| is_among("pem key crt json", extension))
}

fn is_mixed(value: &str) -> bool {
    value.contains(char::is_numeric) && value.contains(char::is_alphabetic)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_value_decides_where_the_name_does_not() {
        for (name, value, expected) in [
            ("key", "MadeUp77key", true),
            ("key", "user7", false),
            ("key", "tls/client1.key", false),
            ("X-Session", "abcdefgh", true),
            ("STRIPE_KEY", "abcd", true),
            ("--signing-key", "abcdefgh", true),
            ("Idempotency-Key", "MadeUp77key", false),
            ("--no-auth", "serve", false),
            ("NO_REPLY_PASSWORD", "x", true),
            ("JWT_EXPIRES_IN", "15m", false),
            ("--initial-cluster-token", "test-cluster", false),
            ("product_key", "shirt-2024-blue", false),
            ("requirepass", "x", true),
            ("next", "eyJhbGciOiJub25lIn0.e30.abc", true),
            ("card[number]", "4242 4242 4242 4242", true),
            ("card_id", "4242", false),
        ] {
            assert_eq!(is_secret(name, value), expected, "{name} = {value}");
        }
    }
}
