//! Reads what is typed after an option as a value of a scenario file, which is checked later, with the scenario.

use loadgen_scenario::{Edit, OperationKind, ScenarioChange, client::OperationNames};
use toml::{Table, Value};
use veil_types::text::{folded, keyword, quantity};

/// What `veil` calls some operations, and their names in scenarios.
const ALIASES: [(&str, &str); 2] = [("list", "discover"), ("share", "grant")];

pub(super) fn time(length: std::time::Duration) -> Value {
    humantime::format_duration(length).to_string().into()
}

/// A duration on the command line; a plain number means seconds.
pub(super) fn length(typed: &str) -> Value {
    match value(typed) {
        Value::Integer(seconds) => format!("{seconds}s").into(),
        Value::Float(seconds) => format!("{}ms", (seconds * 1e3).round()).into(),
        other => other,
    }
}

pub(super) fn is_zero(typed: &str) -> bool {
    typed == "0" || quantity::duration(typed).is_some_and(|length| length.is_zero())
}

/// A value as in a scenario file. If it is not valid TOML, such as 1s, it is a text.
pub(super) fn value(typed: &str) -> Value {
    let read = format!("value = {typed}").parse::<Table>().ok().filter(|table| table.len() == 1);
    read.and_then(|mut table| table.remove("value")).unwrap_or_else(|| typed.into())
}

/// `100`, `100/s`, or `100..500`.
pub(super) fn range(typed: &str) -> Value {
    let rate = |typed: &str| {
        let number = typed.strip_suffix("/s").unwrap_or(typed);
        quantity::number(number).map_or_else(|| value(number), Value::Float)
    };
    match typed.split_once("..") {
        Some((from, to)) => Value::Array(vec![rate(from), rate(to)]),
        None => rate(typed),
    }
}

/// The highest rate of a range. Infinite if the range is not a number; it is refused later.
pub(super) fn highest(range: &Value) -> f64 {
    match range {
        Value::Array(ends) => ends.iter().map(highest).fold(0.0, f64::max),
        Value::Integer(rate) => *rate as f64,
        Value::Float(rate) => *rate,
        _ => f64::INFINITY,
    }
}

/// `view=60,seal=10`, or the name of a mix.
pub(super) fn mix(typed: &str, names: OperationNames) -> Value {
    let table = weights(typed, names)
        .map(|part| part.map(|(operation, weight)| (operation.to_owned(), value(weight))));
    table.collect::<Option<Table>>().map_or_else(|| typed.into(), Value::Table)
}

/// The operations of a mix with their weights; `None` for a part that has no weight.
pub(super) fn weights(typed: &str, names: OperationNames) -> impl Iterator<Item = Option<(&str, &str)>> {
    typed.trim_end_matches([',', ' ']).split(',').map(move |part| {
        let (typed, weight) = part.split_once('=')?;
        let typed = typed.trim();
        let own = names.own().map(|(_, name)| (name, name));
        let mut known = own.chain(ALIASES).chain(OperationKind::NAMES.map(|name| (name, name)));
        let operation =
            known.find(|(alias, _)| keyword(alias) == keyword(typed)).map_or(typed, |(_, name)| name);
        // Weights are relative, so percentages are weights.
        Some((operation, weight.trim().trim_end_matches('%')))
    })
}

/// The change that `--set` makes.
pub(super) fn set(key: &str, typed: &str) -> ScenarioChange {
    ScenarioChange {
        option: format!("--set {key}={typed}"),
        key: key.to_owned(),
        edit: Edit::Set(value(typed)),
    }
}

pub(super) fn parse_set(typed: &str) -> Result<(String, String), String> {
    let (key, value) = typed.split_once('=').ok_or("expected KEY=VALUE, for instance load.timeout=1s")?;
    Ok((key.trim().to_owned(), value.trim().to_owned()))
}

/// A fault on the command line, as typed and as a `[[fault]]`. It may lack its time.
pub(super) fn parse_fault(typed: &str) -> Result<(String, Table), String> {
    // A comma before a digit is part of a number, and one in brackets part of a list.
    let is_outside = |at: &usize| typed[..*at].matches('[').count() <= typed[..*at].matches(']').count();
    let commas = typed.match_indices(',').map(|(at, _)| at).filter(is_outside);
    let ends = commas.filter(|at| !typed[at + 1..].starts_with(|next: char| next.is_ascii_digit()));
    let mut start = 0;
    let mut parts = ends.chain([typed.len()]).map(|end| &typed[std::mem::replace(&mut start, end + 1)..end]);
    let first = parts.next().unwrap_or_default();
    let (what, when) = first.split_once('@').map_or((first, None), |(what, when)| (what, Some(when)));
    let (kind, target) = what.split_once(':').map_or((what, None), |(kind, target)| (kind, Some(target)));
    let (at, heal) =
        when.and_then(|when| when.split_once('+')).map_or((when, None), |(at, heal)| (Some(at), Some(heal)));
    let mut fault = Table::new();
    let given = [
        ("do", Some(Value::from(kind))),
        ("target", target.map(Value::from)),
        ("at", at.map(length)),
        ("heal", heal.map(length)),
    ];
    for (key, given) in given.into_iter().filter_map(|(key, given)| Some((key, given?))) {
        fault.insert(key.to_owned(), given);
    }
    for setting in parts {
        let (key, text) = setting
            .split_once('=')
            .ok_or_else(|| format!("{setting:?} is not a setting; expected KEY=VALUE"))?;
        if fault.insert(folded(key), value(text.trim())).is_some() {
            return Err(format!("{} is given twice", key.trim()));
        }
    }
    Ok((typed.to_owned(), fault))
}
