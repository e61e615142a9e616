//! Writes events for other tools, one a line.

use std::io::{self, Write};

use serde::Serialize;
use serde_json::Value;

use crate::{Event, Model, Type};

/// Writes the events of one history, and numbers them.
#[derive(Debug, Default)]
pub struct Writer {
    index: u64,
}

impl Writer {
    /// Writes a map as in Jepsen's `history.edn`, which Knossos and Elle read.
    ///
    /// `get`, `put` and `append` have a `:key`. Other operations with a key have the value `[key value]`, as in
    /// `jepsen.independent`.
    pub fn write_edn(&mut self, out: &mut impl Write, event: &Event) -> io::Result<()> {
        write!(out, "{{:index {}", self.next_index())?;
        if let Some(time) = event.time {
            write!(out, ", :time {time}")?;
        }
        write!(out, ", :process {}, :type :{}, :f ", event.process, event.kind.name())?;
        keyword(out, &event.f)?;
        match &event.key {
            Some(key) => {
                let has_field = Model::KeyValue.functions().contains(&event.f.as_str());
                let [before, between, after] =
                    if has_field { [":key ", ", :value ", ""] } else { [":value [", " ", "]"] };
                write!(out, ", {before}")?;
                edn(out, key)?;
                write!(out, "{between}")?;
                edn(out, &event.value)?;
                write!(out, "{after}")?;
            }
            None => {
                write!(out, ", :value ")?;
                match &event.value {
                    Value::Array(steps) if event.f == "txn" => {
                        vector(out, steps, |out, _, step| micro_operation(out, step))?;
                    }
                    value => edn(out, value)?,
                }
            }
        }
        if let Some(node) = &event.node {
            write!(out, ", :node ")?;
            serde_json::to_writer(&mut *out, node)?;
        }
        writeln!(out, "}}")
    }

    /// Writes an object with the fields of [`Event`], under Jepsen's names.
    pub fn write_json(&mut self, out: &mut impl Write, event: &Event) -> io::Result<()> {
        #[derive(Serialize)]
        struct Line<'e> {
            index: u64,
            #[serde(skip_serializing_if = "Option::is_none")]
            time: Option<u64>,
            process: u64,
            r#type: Type,
            f: &'e str,
            #[serde(skip_serializing_if = "Option::is_none")]
            key: &'e Option<Value>,
            value: &'e Value,
            #[serde(skip_serializing_if = "Option::is_none")]
            node: &'e Option<String>,
        }
        let Event { process, kind, f, key, value, time, node } = event;
        let line = Line {
            index: self.next_index(),
            time: *time,
            process: *process,
            r#type: *kind,
            f,
            key,
            value,
            node,
        };
        serde_json::to_writer(&mut *out, &line)?;
        writeln!(out)
    }

    /// Writes an event of `key-value` for the loader in Porcupine's tests, whose patterns allow no index, time or node.
    pub fn write_porcupine(&mut self, out: &mut impl Write, event: &Event) -> io::Result<()> {
        let text = |value: &Value| match value {
            Value::String(_) => value.clone(),
            Value::Null => "".into(),
            other => other.to_string().into(),
        };
        write!(out, "{{:process {}, :type :{}, :f ", event.process, event.kind.name())?;
        keyword(out, &event.f)?;
        write!(out, ", :key {}, :value ", text(event.key.as_ref().unwrap_or(&Value::Null)))?;
        if event.f == "get" && event.kind != Type::Ok {
            writeln!(out, "nil}}")
        } else {
            writeln!(out, "{}}}", text(&event.value))
        }
    }

    /// Writes a step of the nemesis, in EDN or else in JSON. `time` is in nanoseconds.
    pub fn write_nemesis(
        &mut self,
        out: &mut impl Write,
        is_edn: bool,
        time: u64,
        f: &str,
        value: &Value,
    ) -> io::Result<()> {
        let index = self.next_index();
        if !is_edn {
            let f = Value::from(f);
            write!(out, r#"{{"index":{index},"time":{time},"process":"nemesis","type":"info","#)?;
            return writeln!(out, r#""f":{f},"value":{value}}}"#);
        }
        write!(out, "{{:index {index}, :time {time}, :process :nemesis, :type :info, :f ")?;
        keyword(out, f)?;
        write!(out, ", :value ")?;
        edn(out, value)?;
        writeln!(out, "}}")
    }

    fn next_index(&mut self) -> u64 {
        self.index += 1;
        self.index - 1
    }
}

/// Writes a name as a keyword, or as a string if it cannot be one.
fn keyword(out: &mut impl Write, name: &str) -> io::Result<()> {
    let is_plain = name.starts_with(|c: char| c.is_ascii_alphabetic())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || "-_?".contains(c));
    if is_plain { write!(out, ":{name}") } else { Ok(serde_json::to_writer(out, name)?) }
}

fn vector<W: Write>(
    out: &mut W,
    all: &[Value],
    each: fn(&mut W, usize, &Value) -> io::Result<()>,
) -> io::Result<()> {
    out.write_all(b"[")?;
    for (at, one) in all.iter().enumerate() {
        out.write_all(if at == 0 { b"" } else { b" " })?;
        each(out, at, one)?;
    }
    out.write_all(b"]")
}

fn micro_operation(out: &mut impl Write, step: &Value) -> io::Result<()> {
    let Value::Array(parts) = step else { return edn(out, step) };
    vector(out, parts, |out, at, part| match part {
        Value::String(f) if at == 0 => keyword(out, f),
        _ => edn(out, part),
    })
}

fn edn(out: &mut impl Write, value: &Value) -> io::Result<()> {
    match value {
        Value::Null => out.write_all(b"nil"),
        Value::Array(all) => vector(out, all, |out, _, one| edn(out, one)),
        Value::Object(all) => {
            out.write_all(b"{")?;
            for (at, (key, value)) in all.iter().enumerate() {
                out.write_all(if at == 0 { b"" } else { b", " })?;
                // JSON makes strings of the numbers of accounts.
                let is_number = key.parse::<i64>().is_ok_and(|number| number.to_string() == *key);
                if is_number { write!(out, "{key}") } else { keyword(out, key) }?;
                out.write_all(b" ")?;
                edn(out, value)?;
            }
            out.write_all(b"}")
        }
        scalar => Ok(serde_json::to_writer(out, scalar)?),
    }
}
