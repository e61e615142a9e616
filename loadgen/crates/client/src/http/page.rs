//! Reads a response in the charset that it declares, and with links that are relative to it. No I/O.

use std::borrow::Cow;

use encoding_rs::{Encoding, UTF_8};
use loadgen_scenario::template::css;
use url::Url;

/// A page names its charset within so many bytes.
const HEAD: usize = 1024;

/// The text of a body with this content type, which is in lower case. One that declares no charset is UTF-8.
pub(super) fn decode<'a>(body: &'a [u8], content_type: &str) -> Cow<'a, str> {
    let charset = |text: &str| {
        let value = text.split_once("charset")?.1.trim_start_matches([' ', '=', '"', '\'']);
        Encoding::for_label(value.split([' ', ';', '"', '\'', '/', '>']).next()?.as_bytes())
    };
    let own = || {
        let head = String::from_utf8_lossy(&body[..body.len().min(HEAD)]).to_ascii_lowercase();
        let named = head.split("<meta").skip(1).find_map(|tag| charset(tag.split('>').next()?));
        named.map(Encoding::output_encoding)
    };
    charset(content_type).or_else(|| content_type.contains("html").then(own)?).unwrap_or(UTF_8).decode(body).0
}

/// What the links of the page at this URL are relative to.
pub(super) fn base(url: Url, page: &str) -> Url {
    let has_base = page.as_bytes().windows(5).any(|tag| tag.eq_ignore_ascii_case(b"<base"));
    let base = has_base.then(|| css(page, "base", Some("href"), 1)?.pop()).flatten();
    base.and_then(|base| url.join(&base).ok()).unwrap_or(url)
}

/// Where the base of a saved link is kept. No template can name it.
pub(super) fn base_key(name: &str) -> String {
    format!("{name} url")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_charset_comes_from_the_mark_the_header_or_the_page() {
        for (body, content_type) in [
            (&b"\xa4"[..], "text/plain; charset=\"iso-8859-15\""),
            (b"<META CHARSET=latin-9x><meta content='text/html; charset=iso-8859-15'>\xa4", "text/html"),
            ("€".as_bytes(), "text/html"),
            (b"\xff\xfe\xac\x20", "text/html; charset=utf-8"),
            (b"\xa4", "application/json; charset=iso-8859-15"),
        ] {
            assert!(decode(body, content_type).ends_with('€'), "{content_type}");
        }
        assert_eq!(decode(b"\x80", "text/html"), "\u{fffd}", "no charset is guessed");
    }

    #[test]
    fn a_page_may_name_another_base() {
        let of = |page| base("http://h/a/b".parse().unwrap(), page).to_string();
        assert_eq!([of("<p>"), of("<BASE href=c/>")], ["http://h/a/b", "http://h/a/c/"]);
    }
}
