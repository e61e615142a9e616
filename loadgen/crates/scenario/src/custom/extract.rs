//! The filters that take values from a page: `css` and `regex`.

use std::{
    collections::HashMap,
    sync::{Arc, LazyLock, Mutex, PoisonError},
};

use html_escape::decode_html_entities;
use minijinja::{Environment, Error, ErrorKind, Value};
use regex_lite::Regex;
use tl::{HTMLTag, Node, Parser};

/// The maximum number of compiled patterns that a template keeps.
const MAX_PATTERNS: usize = 16;
/// A combinator, a name, or a test of an attribute.
static TOKEN: LazyLock<Regex> = LazyLock::new(|| {
    let attribute = r#"\[\s*([\w:.-]+)\s*(?:([~^$*]?=)\s*(?:"([^"]*)"|'([^']*)'|([^\]\s]+))\s*)?\]"#;
    Regex::new(&format!(r"^(?:(\s*>\s*|\s+)|([#.]?)([\w-]+)|{attribute}|\*)")).expect("a valid pattern")
});

pub(super) fn add_filters(environment: &mut Environment<'static>) {
    for (css_name, regex_name, most) in [("css", "regex", 1), ("css_all", "regex_all", usize::MAX)] {
        let value = move |found: Result<Vec<String>, String>| match found {
            Ok(mut found) if most == 1 => Ok(found.pop().map_or(Value::UNDEFINED, Value::from)),
            Ok(found) => Ok(Value::from_iter(found)),
            Err(reason) => Err(Error::new(ErrorKind::InvalidOperation, reason)),
        };
        environment.add_filter(css_name, move |page: &str, selector: &str, attribute: Option<&str>| {
            value(css(page, selector, attribute, most))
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

/// The part of a selector that is about one element. The parser's own selectors have no combinators.
#[derive(Default)]
struct Compound<'a> {
    /// Whether it must be a child of the element before it, and not just a descendant.
    is_child: bool,
    tag: Option<&'a str>,
    /// Name, operator and value.
    attributes: Vec<[&'a str; 3]>,
}

impl<'a> Compound<'a> {
    fn parse_all(selector: &'a str) -> Option<Vec<Self>> {
        let (mut all, mut rest) = (vec![Self::default()], selector.trim());
        while !rest.is_empty() {
            let token = TOKEN.captures(rest)?;
            let group = |index| token.get(index).map(|found| found.as_str());
            let last = all.last_mut()?;
            match (group(1), group(2).zip(group(3)), group(4)) {
                (Some(sign), ..) => all.push(Self { is_child: sign.contains('>'), ..Self::default() }),
                (_, Some(("#", id)), _) => last.attributes.push(["id", "=", id]),
                (_, Some((".", class)), _) => last.attributes.push(["class", "~=", class]),
                (_, Some((_, tag)), _) => last.tag = Some(tag),
                (.., Some(name)) => {
                    let value = (6..=8).find_map(group).unwrap_or_default();
                    last.attributes.push([name, group(5).unwrap_or("*="), value]);
                }
                _ => {}
            }
            rest = &rest[token[0].len()..];
        }
        (all.len() < u64::BITS as usize).then_some(all)
    }

    fn matches(&self, element: &HTMLTag) -> bool {
        self.tag.is_none_or(|tag| element.name().as_bytes().eq_ignore_ascii_case(tag.as_bytes()))
            && self.attributes.iter().all(|&[name, operator, wanted]| {
                attribute_of(element, name).is_some_and(|value| match operator {
                    "=" => value == wanted,
                    "~=" => value.split_whitespace().any(|word| word == wanted),
                    "^=" => value.starts_with(wanted),
                    "$=" => value.ends_with(wanted),
                    _ => value.contains(wanted),
                })
            })
    }
}

fn attribute_of(element: &HTMLTag, name: &str) -> Option<String> {
    let (_, value) = element.attributes().iter().find(|(own, _)| own.eq_ignore_ascii_case(name))?;
    Some(decode_html_entities(&value.unwrap_or_default()).into_owned())
}

/// Without recursion, because a page may be nested to any depth.
fn text_of<'a>(element: &HTMLTag<'a>, parser: &Parser<'a>) -> String {
    let mut text = String::new();
    let mut open = Vec::from_iter(element.children().top().as_slice().iter().rev().copied());
    while let Some(handle) = open.pop() {
        match handle.get(parser) {
            Some(Node::Tag(inner)) => open.extend(inner.children().top().as_slice().iter().rev()),
            Some(Node::Raw(raw)) => text.push_str(&raw.as_utf8_str()),
            _ => {}
        }
    }
    decode_html_entities(text.trim()).into_owned()
}

/// An attribute, or the text, of the elements that a selector matches, in the order of the page.
fn css(page: &str, selector: &str, attribute: Option<&str>, most: usize) -> Result<Vec<String>, String> {
    let compounds = Compound::parse_all(selector).ok_or_else(|| {
        format!("the selector {selector} is not supported; use tag, #id, .class, [name=value], spaces and >")
    })?;
    let document = tl::parse(page, tl::ParserOptions::new()).map_err(|error| error.to_string())?;
    let mut found = Vec::new();
    // Each node has a bit for each compound that its ancestors allow it to match.
    let mut open = Vec::from_iter(document.children().iter().rev().map(|handle| (*handle, 1_u64)));
    while let Some((handle, allowed)) = open.pop().filter(|_| found.len() < most) {
        let Some(element) = handle.get(document.parser()).and_then(Node::as_tag) else { continue };
        let mut next = 0;
        for (index, compound) in compounds.iter().enumerate().filter(|(index, _)| allowed & (1 << index) != 0)
        {
            next |= (u64::from(!compound.is_child) | (u64::from(compound.matches(element)) << 1)) << index;
        }
        if next >> compounds.len() != 0 {
            found.extend(match attribute {
                Some(name) => attribute_of(element, name),
                None => Some(text_of(element, document.parser())),
            });
        }
        open.extend(element.children().top().as_slice().iter().rev().map(|child| (*child, next)));
    }
    Ok(found)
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
        assert!(css(page, "a:first-child", None, 1).unwrap_err().contains("not supported"));
    }

    #[test]
    fn a_pattern_yields_its_first_group_or_its_match() {
        let find = |pattern| Patterns::default().find("/a/12/b/3", pattern, 9);
        assert_eq!(find("a/([0-9]+)").unwrap(), ["12"]);
        assert_eq!(find("[0-9]+").unwrap(), ["12", "3"]);
        assert!(find("(").is_err());
    }
}
