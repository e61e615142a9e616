//! The body of a request, and whether the recording has all of it.

use std::collections::HashSet;

use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::Value;
use url::form_urlencoded;

use crate::recording::words::Pairs;

/// A larger body goes into a file, since a scenario has little room, bytes.
const MAX_INLINE: usize = 256 << 10;

#[derive(PartialEq)]
pub(crate) enum Body {
    /// It is empty if there is none.
    Text(String),
    Form {
        fields: Pairs,
        files: Vec<Upload>,
        is_multipart: bool,
    },
    /// One that is sent from a file, as it is.
    Bytes(Vec<u8>),
    /// The browser has left it out, or garbled it. This is its length, if that is known.
    Missing(Option<usize>),
}

/// A file in a form.
#[derive(PartialEq)]
pub(crate) struct Upload {
    pub(crate) field: String,
    /// Empty if the user has chosen none.
    pub(crate) name: String,
    pub(crate) content_type: Option<String>,
    /// `None` if the recording lacks it.
    pub(crate) content: Option<Vec<u8>>,
}

impl Body {
    /// Reads `postData`, given the type and the length that the request has declared. Also returns whether fields or text may
    /// differ from what was sent.
    pub(crate) fn read(data: &Value, kind: &str, length: Option<usize>) -> (Self, bool) {
        let recorded = text(&data["text"]);
        if recorded.is_empty() {
            return (Self::without_text(data, kind, length), false);
        }
        let is_base64 = data["encoding"] == "base64" || data["_encoding"] == "base64";
        // Some browsers write a character for each byte.
        let as_latin1 = || recorded.chars().map(|c| u8::try_from(c).ok()).collect::<Option<Vec<u8>>>();
        let decoded = match length {
            _ if is_base64 => BASE64_STANDARD.decode(recorded).ok(),
            None if is_binary(recorded) => as_latin1(),
            Some(length) if length != recorded.len() => as_latin1().filter(|bytes| bytes.len() == length),
            _ => None,
        };
        let bytes = decoded.as_deref().unwrap_or(recorded.as_bytes());
        let is_garbled = decoded.is_none() && recorded.contains('\u{fffd}');
        let is_whole = length.map_or(!is_garbled, |length| length == bytes.len());
        let is_guessed = length.is_none() && !is_base64 && is_binary(recorded) && !recorded.is_ascii();
        let mut body = Self::parse(bytes, kind);
        // A form of the scenario has neither types for its fields nor this order.
        let is_rearranged = matches!(&body, Self::Form { fields, files, is_multipart: true } if is_interleaved(fields) || recorded.to_ascii_lowercase().matches("\r\ncontent-type:").count() > files.len());
        let has_changed = match &mut body {
            Self::Form { files, .. } if !files.is_empty() => {
                for file in files {
                    // Without a length, only an empty file is suspect: Chrome leaves the content out.
                    file.content.take_if(|content| !is_whole || (length.is_none() && content.is_empty()));
                }
                false
            }
            Self::Form { fields, .. } => !is_whole || fields.iter().any(|(_, one)| one.contains('\u{fffd}')),
            Self::Text(_) if !is_garbled => !is_whole,
            _ if !is_whole => return (Self::Missing(length), false),
            _ => false,
        };
        (body, has_changed || is_guessed || is_rearranged)
    }

    fn without_text(data: &Value, kind: &str, length: Option<usize>) -> Self {
        let (mut fields, mut files) = (Pairs::new(), Vec::new());
        for one in list(&data["params"]).filter(|_| is_form(kind)) {
            let (field, value) = (text(&one["name"]).to_owned(), text(&one["value"]).to_owned());
            match one["fileName"].as_str() {
                Some(name) => {
                    let content_type = one["contentType"].as_str().map(str::to_owned);
                    files.push(Upload { field, name: name.to_owned(), content_type, content: None });
                }
                None => fields.push((field, value)),
            }
        }
        match length {
            _ if fields.len() + files.len() > 0 => {
                Self::Form { fields, files, is_multipart: is_multipart(kind) }
            }
            Some(1..) => Self::Missing(length),
            // Scripts name JSON even if they send nothing.
            None if !kind.is_empty() && !kind.contains("json") => Self::Missing(None),
            _ => Self::Text(String::new()),
        }
    }

    /// The body that has exactly these bytes.
    pub(crate) fn parse(bytes: &[u8], kind: &str) -> Self {
        if is_multipart(kind) {
            return multipart(bytes).unwrap_or_else(|| Self::Bytes(bytes.to_owned()));
        }

        match str::from_utf8(bytes) {
            Ok(text) if text.len() > MAX_INLINE || is_binary(text) => Self::Bytes(bytes.to_owned()),
            // Scripts give this type to any body.
            Ok(text) if is_form(kind) && !text.starts_with(['{', '[']) && text.contains('=') => {
                let fields = form_urlencoded::parse(bytes).into_owned().collect();
                Self::Form { fields, files: Vec::new(), is_multipart: false }
            }
            Ok(text) => Self::Text(text.to_owned()),
            Err(_) => Self::Bytes(bytes.to_owned()),
        }
    }

    /// Whether the recording has anything of it.
    pub(crate) fn has_content(&self) -> bool {
        !matches!(self, Self::Missing(_)) && *self != Self::Text(String::new())
    }
}

/// Empty unless it is a string.
pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

pub(crate) fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

pub(crate) fn is_binary(text: &str) -> bool {
    text.contains(|c: char| c.is_control() && !c.is_ascii_whitespace())
}

/// Whether a name comes again after another one.
pub(crate) fn is_interleaved(fields: &Pairs) -> bool {
    let mut seen = HashSet::new();
    !fields.chunk_by(|a, b| a.0 == b.0).all(|run| seen.insert(&run[0].0))
}

fn is_multipart(kind: &str) -> bool {
    kind.starts_with("multipart/form-data")
}

fn is_form(kind: &str) -> bool {
    is_multipart(kind) || kind.contains("x-www-form-urlencoded")
}

fn find(bytes: &[u8], part: &[u8]) -> Option<usize> {
    bytes.windows(part.len()).position(|window| window == part)
}

/// `None` if it is no such form, or a field is too large for a scenario.
fn multipart(bytes: &[u8]) -> Option<Body> {
    let bytes = bytes.trim_ascii_start();
    let (boundary, mut rest) = bytes.split_at(find(bytes, b"\r\n")?);
    let delimiter = [b"\r\n", boundary].concat();
    let (mut fields, mut files) = (Pairs::new(), Vec::new());
    while !rest.is_empty() && !rest.starts_with(b"--") {
        // A recording may end in the middle of a file.
        let (part, after) = rest.split_at(find(rest, &delimiter).unwrap_or(rest.len()));
        rest = after.get(delimiter.len()..).unwrap_or_default();
        let (head, content) = part.split_at(find(part, b"\r\n\r\n").map_or(part.len(), |at| at + 4));
        let head = String::from_utf8_lossy(head);
        let parameter = |name: &str| Some(head.split_once(name)?.1.split('"').next()?.to_owned());
        let field = parameter(" name=\"")?;
        match parameter(" filename=\"") {
            Some(name) => {
                let mut headers = head.lines().filter_map(|line| line.split_once(':'));
                let kind = headers.find(|(header, _)| header.eq_ignore_ascii_case("content-type"));
                let content_type = kind.map(|(_, kind)| kind.trim().to_owned());
                files.push(Upload { field, name, content_type, content: Some(content.to_owned()) });
            }
            None if content.len() > MAX_INLINE => return None,
            None => fields.push((field, String::from_utf8_lossy(content).into_owned())),
        }
    }
    Some(Body::Form { fields, files, is_multipart: true })
}
