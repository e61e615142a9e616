//! Encodes the values of a template for their place in an HTTP request.

use std::{cell::Cell, io};

use minijinja::{Error, ErrorKind, Output, State, Value, value::ValueKind};
use serde::de::IgnoredAny;

/// What a template becomes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Place {
    /// Values are inserted as they are.
    Text,
    /// The path of a URL, which its query may follow.
    Path,
    Query,
    /// The body of a form. Its own text stays, because curl gives this type to any body.
    Form,
    Header,
    /// A body without a content type. It is JSON if it begins with a bracket.
    Body,
    /// JSON, outside of a string.
    Json,
    JsonString,
    /// After a backslash in a JSON string.
    JsonEscape,
}

impl Place {
    /// The place of a body with this content type.
    pub(crate) fn of_body(content_type: Option<&str>) -> Self {
        match content_type.map(str::to_ascii_lowercase) {
            None => Self::Body,
            Some(kind) if kind.contains("json") => Self::Json,
            Some(kind) if kind.contains("x-www-form-urlencoded") => Self::Form,
            Some(_) => Self::Text,
        }
    }

    /// The place that follows this byte.
    fn after(self, byte: u8) -> Self {
        match (self, byte) {
            (Self::Path, b'?') => Self::Query,
            (Self::Body, b'{' | b'[') | (Self::JsonString, b'"') => Self::Json,
            (Self::Body, _) if !byte.is_ascii_whitespace() => Self::Text,
            (Self::Json, b'"') | (Self::JsonEscape, _) => Self::JsonString,
            (Self::JsonString, b'\\') => Self::JsonEscape,
            _ => self,
        }
    }
}

/// What the engine is writing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Piece {
    /// The template's own text, or a value that is marked `safe`.
    Literal,
    Value,
    /// A value of `[vars]`. It may be a prefix of the path, so its slashes stay.
    Variable,
}

thread_local! {
    /// The engine has no way to pass this from the formatter to the writer.
    static PIECE: Cell<Piece> = const { Cell::new(Piece::Literal) };
}

/// Prints a value. Only the [`Encoder`] encodes it, so that what a macro or a block captures is not encoded twice.
pub(super) fn format(place: Place, out: &mut Output, state: &mut State, value: &Value) -> Result<(), Error> {
    let is_json = matches!(place, Place::Body | Place::Json);
    let owned;
    let text = match (value.kind(), value.as_str()) {
        (ValueKind::Undefined, _) => return minijinja::escape_formatter(out, state, value),
        (_, Some(text)) => text,
        // Configuration files and JSON spell these in lower case.
        (ValueKind::None, _) => "null",
        (ValueKind::Bool, _) if value.is_true() => "true",
        (ValueKind::Bool, _) => "false",
        (ValueKind::Seq | ValueKind::Map | ValueKind::Iterable, _) if is_json => {
            owned = serde_json::to_string(value)
                .map_err(|error| Error::new(ErrorKind::InvalidOperation, error.to_string()))?;
            &owned
        }
        _ => {
            owned = value.to_string();
            &owned
        }
    };
    let is_variable = || {
        let vars = state.lookup("vars").unwrap_or_default();
        vars.try_iter()
            .is_ok_and(|mut names| names.any(|name| vars.get_item(&name).is_ok_and(|own| own == *value)))
    };
    PIECE.set(match place {
        _ if value.is_safe() => Piece::Literal,
        Place::Path if text.contains('/') && is_variable() => Piece::Variable,
        _ => Piece::Value,
    });
    let written = out.write_str(text);
    PIECE.set(Piece::Literal);
    Ok(written?)
}

/// Collects the output of a template.
pub(super) struct Encoder {
    place: Place,
    output: Vec<u8>,
}

impl Encoder {
    pub(super) fn new(place: Place) -> Self {
        Self { place, output: Vec::new() }
    }

    pub(super) fn finish(self) -> String {
        String::from_utf8(self.output)
            .unwrap_or_else(|error| String::from_utf8_lossy(error.as_bytes()).into())
    }
}

impl io::Write for Encoder {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.write_all(bytes).map(|()| bytes.len())
    }

    fn write_all(&mut self, bytes: &[u8]) -> io::Result<()> {
        let start = self.output.len();
        let output = &mut self.output;
        let quoted = || serde_json::to_vec(&String::from_utf8_lossy(bytes));
        // A value before the path is a host or a link, which is encoded already.
        let is_before_path = self.place == Place::Path
            && !output.starts_with(b"/")
            && output.split(|byte| *byte == b'/').count() <= 3;
        match (self.place, if is_before_path { Piece::Literal } else { PIECE.get() }) {
            (Place::Path | Place::Query, Piece::Literal) => {
                percent_encode(output, bytes, |byte| byte.is_ascii_graphic() && !b"\"<>`".contains(&byte));
            }
            (Place::Text | Place::Body, _) | (_, Piece::Literal) => output.extend(bytes),
            (Place::Path, Piece::Variable) => {
                percent_encode(output, bytes, |byte| is_unreserved(byte) || byte == b'/');
            }
            (Place::Path | Place::Query | Place::Form, _) => percent_encode(output, bytes, is_unreserved),
            (Place::Header, _) => percent_encode(output, bytes, |byte| !byte.is_ascii_control()),
            (Place::Json, _) if serde_json::from_slice::<IgnoredAny>(bytes).is_ok() => output.extend(bytes),
            (Place::Json, _) => output.extend(quoted()?),
            (Place::JsonString | Place::JsonEscape, _) => {
                let quoted = quoted()?;
                output.extend(&quoted[1..quoted.len() - 1]);
            }
        }
        self.place = output[start..].iter().fold(self.place, |place, byte| place.after(*byte));
        Ok(())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn is_unreserved(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || b"-._~".contains(&byte)
}

fn percent_encode(output: &mut Vec<u8>, bytes: &[u8], stays: impl Fn(u8) -> bool) {
    const DIGITS: &[u8; 16] = b"0123456789ABCDEF";
    for &byte in bytes {
        match stays(byte) {
            true => output.push(byte),
            false => output.extend([b'%', DIGITS[usize::from(byte >> 4)], DIGITS[usize::from(byte & 15)]]),
        }
    }
}

/// A text as one component of a URL.
pub(crate) fn url_component(text: &str) -> String {
    let mut encoder = Encoder::new(Place::Text);
    percent_encode(&mut encoder.output, text.as_bytes(), is_unreserved);
    encoder.finish()
}
