//! Finds the response that has handed out a value, and the expression that takes it from there.
//!
//! Each response is read once, for the values that any request sends, so the time grows with the size of the recording.

use std::{
    collections::{HashMap, HashSet},
    rc::Rc,
};

use loadgen_scenario::template::css;
use serde_json::Value;

use crate::recording::{
    exchange::{Exchange, Response},
    fields::{Sent, subject},
    words::{Tokens, ends_with, identifier, is_id, is_number, member, pattern, quoted, verbatim},
};

/// A small number is everywhere. So many of its first places are kept, and as many of its latest.
const MAX_PLACES: usize = 300;

/// Where a response has a value.
pub(crate) struct Source {
    /// The index of its exchange.
    pub(crate) step: usize,
    /// What the response calls it.
    pub(crate) name: String,
    pub(crate) expression: String,
}

struct Occurrence {
    step: usize,
    place: Place,
}

enum Place {
    /// A field of JSON, a header, or the URL. `key` and `words` are identifiers, of its key and its expression.
    Field { key: String, is_id: bool, words: String, expression: String },
    /// An attribute of an HTML element with this name.
    Element { name: String, expression: String },
    /// The whole text.
    Text,
    /// A part of a field, or of the text if there is none. It follows a label about this subject.
    Within { field: Option<Rc<(String, String)>>, subject: String, regex: String },
}

/// The responses so far.
pub(crate) struct Sources<'a> {
    exchanges: &'a [Exchange],
    resources: Vec<String>,
    /// Has an entry for each value that a request sends.
    places: HashMap<&'a str, Vec<Occurrence>>,
    tokens: Tokens,
    /// Those of the values that a response had in quotes.
    quoted: HashSet<&'a str>,
    /// What each value that may be a small ID is sent as.
    subjects: HashMap<&'a str, HashSet<String>>,
    /// The first exchange whose path has each name and value.
    in_paths: HashMap<(&'a str, &'a str), usize>,
    /// The position of each value among the matches of a pattern, by step and expression.
    matches: HashMap<(usize, String), HashMap<String, usize>>,
}

/// Calls `visit` with the key, the expression and the text of each string and number in a response, the least nested first.
pub(crate) fn fields(
    response: &Response,
    json: &Value,
    mut visit: impl FnMut(&str, &dyn Fn() -> String, &str),
) {
    // Each entry has its parent, so that only the expressions that are asked for are spelled out.
    let mut all: Vec<(usize, &str, Option<usize>, &Value)> = vec![(0, "id", None, json)];
    let mut next = 0;
    while let Some(&(_, key, _, value)) = all.get(next) {
        let expression = || {
            let mut chain = Vec::from_iter(
                std::iter::successors(Some(next), |at| Some(all[*at].0)).take_while(|at| *at > 0),
            );
            chain.reverse();
            chain.into_iter().fold("body".to_owned(), |parent, at| match all[at] {
                (.., Some(index), _) => format!("{parent}[{index}]"),
                (_, key, ..) => member(&parent, key),
            })
        };
        match value {
            Value::Object(fields) => {
                all.extend(fields.iter().map(|(key, one)| (next, key.as_str(), None, one)));
            }
            Value::Array(list) => {
                all.extend(list.iter().enumerate().map(|(at, one)| (next, key, Some(at), one)));
            }
            Value::String(text) => visit(key, &expression, text),
            Value::Number(number) => visit(key, &expression, &number.to_string()),
            Value::Null | Value::Bool(_) => {}
        }
        next += 1;
    }
    for (name, value) in response.headers.iter().filter(|(name, _)| !name.eq_ignore_ascii_case("set-cookie"))
    {
        visit(name, &|| member("headers", &name.to_ascii_lowercase()), value);
    }
    if let Some(url) = &response.url {
        visit("url", &|| "url".to_owned(), url.as_str());
    }
}

impl<'a> Sources<'a> {
    /// `sent` has the values of each exchange.
    pub(crate) fn new(exchanges: &'a [Exchange], sent: &'a [Vec<Sent>]) -> Self {
        let (mut places, mut tokens, mut in_paths) = (HashMap::new(), Tokens::default(), HashMap::new());
        let mut subjects = HashMap::<_, HashSet<_>>::new();
        for (step, one) in
            sent.iter().enumerate().flat_map(|(step, all)| all.iter().map(move |one| (step, one)))
        {
            places.insert(&*one.value, Vec::new());
            if one.is_unique() && !is_number(&one.value) {
                tokens.insert(&one.value);
            }
            if is_number(&one.value) && one.may_vary() {
                subjects.entry(&*one.value).or_default().insert(one.subject());
            }
            if one.is_segment() {
                in_paths.entry((&*one.name, &*one.value)).or_insert(step);
            }
        }
        let resources = exchanges.iter().map(Exchange::resource).collect();
        Self {
            exchanges,
            resources,
            places,
            tokens,
            quoted: HashSet::new(),
            subjects,
            in_paths,
            matches: HashMap::new(),
        }
    }

    /// Reads the response of a step, for the steps after it.
    pub(crate) fn add(&mut self, step: usize, json: &Value) {
        let response = &self.exchanges[step].response;
        let wanted = |value: &str| self.places.get_key_value(value).map(|(value, _)| *value);
        let (mut found, mut within, mut seen) = (Vec::new(), Vec::new(), HashSet::new());
        fields(response, json, |key, expression, text| {
            if let Some(value) =
                wanted(text).filter(|value| seen.insert((*value, key.to_owned())) || is_id(key))
            {
                let expression = expression();
                let (words, is_id) = (identifier(&expression.replace("body", "")), is_id(key));
                let key = identifier(key);
                found.push((value, Place::Field { key, is_id, words, expression }));
            }
            let mut field = None;
            for (value, subject, regex) in self.labelled(text) {
                let field = field.get_or_insert_with(|| Rc::new((expression(), text.to_owned())));
                within.push((value, Place::Within { field: Some(field.clone()), subject, regex }));
            }
        });
        let page = response.page().filter(|_| json.is_null());
        for (tag, attribute) in [("input", "value"), ("meta", "content")] {
            let Some(page) = page.filter(|page| page.contains(&format!("<{tag}"))) else { continue };
            let all = |read| {
                css(page, &format!("{tag}[name][{attribute}]"), Some(read), usize::MAX).unwrap_or_default()
            };
            let mut counts = HashMap::<String, usize>::new();
            for (name, value) in all("name").into_iter().zip(all(attribute)) {
                let index = *counts.entry(name.clone()).and_modify(|count| *count += 1).or_default();
                let Some(value) = wanted(&value) else { continue };
                let is_plain = name.chars().all(|c| c.is_ascii_alphabetic() || "_-".contains(c));
                let selector =
                    if is_plain { format!("{tag}[name={name}]") } else { format!("{tag}[name={name:?}]") };
                let filter = nth("css", &format!("{}, '{attribute}'", quoted(&selector)), index);
                found.push((value, Place::Element { name, expression: format!("text | {filter}") }));
            }
        }
        if json.is_null() {
            found.extend(wanted(response.text.trim()).map(|value| (value, Place::Text)));
            for (value, subject, regex) in self.labelled(&response.text) {
                within.push((value, Place::Within { field: None, subject, regex }));
            }
        }
        let in_quotes = Vec::from_iter(response.text.split('"').filter_map(wanted));
        self.quoted.extend(in_quotes);
        let mut counts = HashMap::<&str, usize>::new();
        for (value, place) in found.into_iter().chain(within) {
            let count = counts.entry(value).or_default();
            *count += 1;
            let Some(places) = self.places.get_mut(value).filter(|_| *count <= MAX_PLACES) else { continue };
            if places.len() == 3 * MAX_PLACES {
                places.drain(MAX_PLACES..2 * MAX_PLACES);
            }
            places.push(Occurrence { step, place });
        }
    }

    /// The wanted tokens and numbers within a text, each with the subject of the label before it and a pattern that finds it.
    fn labelled(&self, text: &str) -> Vec<(&'a str, String, String)> {
        let numbers = text.split(|c: char| !c.is_ascii_digit()).filter(|number| !number.is_empty());
        let numbers = numbers.map(|number| (number.as_ptr().addr() - text.as_ptr().addr(), number));
        let mut seen = HashSet::new();
        let found = self.tokens.find(text).chain(numbers).filter_map(|(at, value)| {
            let (value, _) = self.places.get_key_value(value).filter(|_| at > 0)?;
            let next = text[at + value.len()..].chars().next();
            let label =
                label(&text[..at], is_number(value)).filter(|_| !next.is_some_and(char::is_alphanumeric))?;
            seen.insert((*value, label)).then_some(())?;
            let class = match next {
                _ if is_number(value) => "[0-9]".to_owned(),
                Some(next) => format!("[^{}]", regex_lite::escape(&next.to_string())),
                // More may follow it next time, as in the query of a URL.
                None if label.ends_with('=') => "[^&#]".to_owned(),
                None => ".".to_owned(),
            };
            Some((*value, subject(label), format!("{}({class}+)", verbatim(label))))
        });
        found.collect()
    }

    /// Whether a response had a value in quotes, so that the user has not made it up.
    pub(crate) fn has_quoted(&self, value: &str) -> bool {
        self.quoted.contains(value)
    }

    /// The first exchange whose path has this segment.
    pub(crate) fn first_in_path(&self, sent: &Sent) -> Option<usize> {
        self.in_paths.get(&(&*sent.name, &*sent.value)).filter(|_| sent.is_segment()).copied()
    }

    /// An ID comes from the write that has created it, and a token from the latest response. `login` is the first step after it.
    pub(crate) fn find(&mut self, sent: &Sent, login: usize) -> Option<Source> {
        // From then on, responses only repeat what the client has said.
        let said = self.first_in_path(sent);
        let Self { exchanges, resources, places, subjects, matches, .. } = self;
        let (subject, is_unique, may_vary) = (sent.subject(), sent.is_unique(), sent.may_vary());
        let mut candidates = Vec::from_iter(places.get(&*sent.value)?.iter().filter(|one| {
            said.is_none_or(|said| one.step < said) && (may_vary || subject == resources[one.step])
        }));
        candidates.sort_by_key(|Occurrence { step, .. }| {
            let may_create =
                (sent.is_segment() || !is_unique) && exchanges[*step].is_write() && *step >= login;
            (if may_create { *step } else { usize::MAX }, usize::MAX - step)
        });
        let own_name = if sent.is_segment() { &subject } else { &sent.name };
        // Small numbers are everywhere. Unless it `is_loose`, something else must say that this one is meant.
        let mut source = |&Occurrence { step, ref place }: &Occurrence, is_loose: bool| {
            let (name, expression) = match place {
                Place::Field { key, is_id, words, expression } => {
                    let is_named = |subject: &str| {
                        words.contains(subject) || (resources[step].contains(subject) && !key.contains('_'))
                    };
                    // A write has returned a new ID, which no request sends under a name that fits.
                    let is_unclaimed = || {
                        let mut others = subjects.get(&*sent.value).into_iter().flatten();
                        key == "id" && step >= login && !others.any(|other| is_named(other))
                    };
                    let (length, is_write) = (sent.value.len(), exchanges[step].is_write());
                    let is_guessed = is_loose
                        && ((length > 3 && is_number(&sent.value) && key == "id")
                            || (is_write && ((length > 2 && sent.is_segment()) || is_unclaimed())));
                    let fits = is_unique
                        || (*key == subject && is_number(&sent.value))
                        || (*is_id && (is_named(&subject) || is_guessed));
                    (if *is_id { own_name } else { key }, fits.then(|| expression.clone())?)
                }
                Place::Element { name, expression } => {
                    (name, (is_unique || sent.name.ends_with(name)).then(|| expression.clone())?)
                }
                Place::Text => (own_name, is_unique.then(|| "text | trim".to_owned())?),
                Place::Within { field, subject: label, regex } => {
                    (is_unique || label.ends_with(&subject)).then_some(())?;
                    let (whole, text) = field
                        .as_deref()
                        .map_or(("text", &exchanges[step].response.text), |(path, text)| (path, text));
                    let positions = matches.entry((step, format!("{whole} {regex}"))).or_insert_with(|| {
                        let mut positions = HashMap::new();
                        for (index, groups) in pattern(regex).captures_iter(text).enumerate() {
                            positions.entry(groups[1].to_owned()).or_insert(index);
                        }
                        positions
                    });
                    (
                        own_name,
                        format!("{whole} | {}", nth("regex", &quoted(regex), *positions.get(&sent.value)?)),
                    )
                }
            };
            Some(Source { step, name: name.clone(), expression })
        };
        let may_be_loose = may_vary && !is_unique && !ends_with(&sent.name, "index number version cursor");
        let strict = candidates.iter().find_map(|one| source(one, false));
        strict.or_else(|| candidates.iter().filter(|_| may_be_loose).find_map(|one| source(one, true)))
    }
}

/// The word with which a text ends, and the few signs after it, such as `token": "`. Only a number may follow a word directly.
fn label(before: &str, is_number: bool) -> Option<&str> {
    let signs = before.chars().rev().take(7).take_while(|c| !c.is_ascii_alphanumeric() && *c != '\n');
    let (count, length) = signs.fold((0, 0), |(count, length), c| (count + 1, length + c.len_utf8()));
    let rest = &before[..before.len() - length];
    let word = rest
        .bytes()
        .rev()
        .take(25)
        .take_while(|byte| byte.is_ascii_alphabetic() || b"_-".contains(byte))
        .count();
    let start = rest.len() - word;
    ((usize::from(!is_number)..=6).contains(&count)
        && (2..=24).contains(&word)
        && !rest[..start].ends_with(|c: char| c.is_ascii_digit()))
    .then(|| &before[start..])
}

fn nth(filter: &str, arguments: &str, index: usize) -> String {
    match index {
        0 => format!("{filter}({arguments})"),
        _ => format!("{filter}_all({arguments}) | attr({index})"),
    }
}
