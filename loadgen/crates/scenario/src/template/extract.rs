//! The filters that take values from a page: `css` and `regex`.

use std::{
    cell::RefCell,
    collections::HashMap,
    sync::{Arc, LazyLock, Mutex, PoisonError},
};

use minijinja::{Environment, Error, ErrorKind, Value};
use regex_lite::{Captures, Regex};
use scraper::{Html, Selector};

/// The maximum number of compiled patterns that a template keeps.
const MAX_PATTERNS: usize = 16;

thread_local! {
    /// The last page, since a request often has several expressions.
    static PARSED: RefCell<(String, Html)> = RefCell::new((String::new(), parse("")));
}

pub(super) fn add_filters(environment: &mut Environment<'static>) {
    for (css_name, regex_name, most) in [("css", "regex", 1), ("css_all", "regex_all", usize::MAX)] {
        let value = move |found: Result<Vec<String>, String>| match found {
            Ok(mut found) if most == 1 => Ok(found.pop().map_or(Value::UNDEFINED, Value::from)),
            Ok(found) => Ok(Value::from_iter(found)),
            Err(reason) => Err(Error::new(ErrorKind::SyntaxError, reason)),
        };
        environment.add_filter(css_name, move |page: &str, selector: &str, attribute: Option<&str>| {
            value(
                css(page, selector, attribute, most)
                    .ok_or_else(|| format!("{selector} is not a CSS selector")),
            )
        });
        let patterns = Patterns::default();
        environment.add_filter(regex_name, move |text: &str, pattern: &str| {
            value(patterns.find(text, pattern, most))
        });
    }
}

#[derive(Default)]
struct Patterns(Mutex<HashMap<String, Arc<Regex>>>);

impl Patterns {
    fn compile(&self, pattern: &str) -> Result<Arc<Regex>, String> {
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(regex) = known.get(pattern) {
            return Ok(regex.clone());
        }
        let regex = Arc::new(Regex::new(pattern).map_err(|error| format!("the pattern {pattern}: {error}"))?);
        if known.len() < MAX_PATTERNS {
            known.insert(pattern.to_owned(), regex.clone());
        }
        Ok(regex)
    }

    /// The first group of each match, or all of it.
    fn find(&self, text: &str, pattern: &str, most: usize) -> Result<Vec<String>, String> {
        let regex = self.compile(pattern)?;
        let found = regex.captures_iter(text).filter_map(|groups| groups.get(1).or(groups.get(0)));
        Ok(found.take(most).map(|found| found.as_str().to_owned()).collect())
    }
}

/// Also takes `[href^=/a]` and `#1`, in which CSS wants quotes.
fn selector_of(text: &str) -> Option<Selector> {
    static BARE: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(
            r#"\[\s*([\w:.-]+)\s*(?:([~^$*]?=)\s*(?:("[^"]*"|'[^']*')|([^\]\s]+))\s*)?\]|([#.])(\d[\w-]*)"#,
        )
        .expect("a valid pattern")
    });
    let quote = |groups: &Captures| match [1, 2, 3, 4, 5, 6]
        .map(|at| groups.get(at).map_or("", |one| one.as_str()))
    {
        [.., "#", id] => format!("[id='{id}']"),
        [.., ".", class] => format!("[class~='{class}']"),
        [name, operator, quoted, bare, ..] => {
            let value = if bare.is_empty() { quoted.to_owned() } else { format!("{bare:?}") };
            format!("[{}{operator}{value}]", name.replace(':', "\\:").replace('.', "\\."))
        }
    };
    Selector::parse(text).ok().or_else(|| Selector::parse(&BARE.replace_all(text, quote)).ok())
}

/// A response may be part of a table, for a script to insert. HTML drops such tags outside of one.
fn parse(page: &str) -> Html {
    let first = page
        .trim_start()
        .strip_prefix('<')
        .and_then(|rest| rest.split(|c: char| c == '>' || c.is_whitespace()).next());
    match first {
        Some("tr" | "td" | "th" | "tbody" | "thead" | "tfoot") => {
            Html::parse_document(&format!("<table>{page}"))
        }
        _ => Html::parse_document(page),
    }
}

/// An attribute, or the text, of the first elements that a selector matches. `None` if the selector is invalid.
pub fn css(page: &str, selector: &str, attribute: Option<&str>, most: usize) -> Option<Vec<String>> {
    let selector = selector_of(selector)?;
    PARSED.with_borrow_mut(|parsed| {
        if parsed.0 != page {
            *parsed = (page.to_owned(), parse(page));
        }
        // `Html::select` has the order of the source, and not that of the repaired tree.
        let elements = parsed.1.root_element().descendent_elements().filter(|one| selector.matches(one));
        let found = elements.filter_map(|element| match attribute {
            Some(name) => {
                Some(element.value().attrs().find(|(own, _)| own.eq_ignore_ascii_case(name))?.1.to_owned())
            }
            None => Some(element.text().collect::<String>().trim().to_owned()),
        });
        Some(found.take(most).collect())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn selectors_find_attributes_and_text() {
        let page = r#"<!DOCTYPE html><script>if (a < b && c<d) { x = "<a href='/no'>"; }</script>
            <form id=f><input required name="user[token]" value='a&amp;b'><p class="x ok">
            <a href="/1?a&amp;b"> One <b>&lt;1&gt;</b></a></p><A HREF=/2>Two</A></form><a href="/3">Three</a>"#;
        let all = |selector, attribute| css(page, selector, attribute, usize::MAX).unwrap();
        assert_eq!(all("input[required][name='user[token]']", Some("value")), ["a&b"]);
        assert_eq!(all("a", Some("href")), ["/1?a&b", "/2", "/3"]);
        assert_eq!(all("#f a", None), ["One <1>", "Two"]);
        assert_eq!(all("form > a", None), ["Two"]);
        assert_eq!(all("p.ok [href^=/1] *", None), ["<1>"]);
        assert_eq!(all("p + a:last-child, body > a", None), ["Two", "Three"]);
        assert_eq!(css(page, "a[", None, 1), None);
    }

    #[test]
    fn a_page_is_read_as_in_a_browser() {
        for page in [
            "<!----><p id=1>right<br/></p>footer",
            "<script>'<p id=1>wrong</p>'</script><p id=1>right",
            "<ul><li id=1>right<li>other</ul>",
            "<a id=1\n>right</a\n>footer",
            "<tr><td id=1>right<td>other",
        ] {
            assert_eq!(css(page, "#1", None, 9).unwrap(), ["right"], "{page}");
        }
    }

    #[test]
    fn a_pattern_yields_its_first_group_or_its_match() {
        let find = |pattern| Patterns::default().find("/a/12/b/3", pattern, 9);
        assert_eq!(find("a/([0-9]+)").unwrap(), ["12"]);
        assert_eq!(find("[0-9]+").unwrap(), ["12", "3"]);
        assert!(find("(").is_err());
    }
}
