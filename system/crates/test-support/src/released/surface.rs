//! What a program offers, as a set of words for each subject.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt, fs,
    path::Path,
};

use serde_json::Value;

use super::name;

/// The width of a list, characters.
const WIDTH: usize = 120;

/// The items of each subject. They contain no spaces.
#[derive(Debug, Default)]
pub(super) struct Surface(BTreeMap<String, BTreeSet<String>>);

impl Surface {
    pub(super) fn add(&mut self, subject: &str, item: impl Into<String>) {
        self.0.entry(subject.to_owned()).or_default().insert(item.into());
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn has(&self, subject: &str, item: &str) -> bool {
        self.0.get(subject).is_some_and(|items| items.contains(item))
    }

    pub(super) fn of(&self, subject: &str) -> impl Iterator<Item = &str> + use<'_> {
        self.0.get(subject).into_iter().flatten().map(String::as_str)
    }

    pub(super) fn items(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.keys().flat_map(|subject| self.of(subject).map(move |item| (subject.as_str(), item)))
    }

    pub(super) fn filtered(&self, keeps: impl Fn(&str, &str) -> bool) -> Self {
        let mut kept = Self::default();
        self.items()
            .filter(|(subject, item)| keeps(subject, item))
            .for_each(|(subject, item)| kept.add(subject, item));
        kept
    }

    /// Adds the path of every field, and also with the type of its value: `.members[].id:number`.
    pub(super) fn add_json(&mut self, subject: &str, path: &str, json: &Value) {
        let kind = match json {
            Value::Null => None,
            Value::Bool(_) => Some("bool"),
            Value::Number(_) => Some("number"),
            Value::String(_) => Some("string"),
            Value::Array(items) => {
                items.iter().for_each(|item| self.add_json(subject, &format!("{path}[]"), item));
                Some("array")
            }
            Value::Object(fields) => {
                for (field, value) in fields {
                    // Such a name is a text for people.
                    let field = if field.contains(' ') { "*" } else { field };
                    self.add_json(subject, &format!("{path}.{field}"), value);
                }
                Some("object")
            }
        };
        let path = if path.is_empty() { "." } else { path };
        self.add(subject, path);
        if let Some(kind) = kind {
            self.add(subject, format!("{path}:{kind}"));
        }
    }

    /// Adds the name of a file, and its columns or fields.
    pub(super) fn add_file(&mut self, folder: &str, path: &Path) {
        self.add(&format!("files of {folder}"), name(path));
        let (subject, text) = (format!("{} of {folder}", name(path)), || fs::read_to_string(path).unwrap());
        match path.extension().and_then(|ending| ending.to_str()) {
            Some("csv") => self.add_columns(&subject, &text()),
            Some("json") => self.add_json(&subject, "", &serde_json::from_str(&text()).unwrap()),
            _ => {}
        }
    }

    pub(super) fn add_columns(&mut self, subject: &str, csv: &str) {
        csv.lines().take(1).flat_map(|line| line.split(',')).for_each(|column| self.add(subject, column));
    }

    /// Adds every metric with its type, every series, and each of its labels.
    pub(super) fn add_metrics(&mut self, text: &str) {
        for line in text.lines() {
            if let Some(typed) = line.strip_prefix("# TYPE ") {
                self.add("metrics", typed.replace(' ', ":"));
            } else if let Some((series, labels)) = line.split_once(['{', ' ']).filter(|split| split.0 != "#")
            {
                self.add("metrics", series);
                for (label, _) in labels.split(',').filter_map(|pair| pair.split_once("=\"")) {
                    self.add("metrics", format!("{series}{{{label}}}"));
                }
            }
        }
    }
}

impl fmt::Display for Surface {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (subject, items) in &self.0 {
            write!(out, "{subject}")?;
            let mut column = WIDTH;
            for item in items {
                if column + 1 + item.len() > WIDTH {
                    write!(out, "\n ")?;
                    column = 1;
                }
                write!(out, " {item}")?;
                column += 1 + item.len();
            }
            writeln!(out)?;
        }
        Ok(())
    }
}
