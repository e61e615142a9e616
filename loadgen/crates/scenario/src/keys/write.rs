//! Values in TOML syntax.

use std::{fmt, path::PathBuf, time::Duration};

use crate::document::{quoted, time};

/// A value that a scenario can contain.
pub(crate) trait ToToml {
    /// `None` if its key is left out.
    fn to_toml(&self) -> Option<String>;
}

/// Text that is TOML already.
pub(crate) struct Raw(pub(crate) String);

/// Keys with their values. They are displayed one to a line. As a value, they are an inline table.
pub(crate) struct Entries(pub(crate) Vec<(&'static str, String)>);

impl fmt::Display for Entries {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|(key, value)| writeln!(out, "{key} = {value}"))
    }
}

/// An array with a line for each element.
pub(crate) fn one_per_line(values: impl Iterator<Item: ToToml>) -> Raw {
    let lines: String = values.filter_map(|value| Some(format!("    {},\n", value.to_toml()?))).collect();
    Raw(format!("[\n{lines}]"))
}

macro_rules! to_toml {
    ($($(for $inner:ident:)? |$value:ident: $type:ty| $text:expr;)*) => {
        $(impl$(<$inner: ToToml>)? ToToml for $type {
            fn to_toml(&self) -> Option<String> {
                let $value = self;
                Some($text)
            }
        })*
    };
}

to_toml! {
    |flag: bool| flag.to_string();
    |number: i32| number.to_string();
    |number: u16| number.to_string();
    |number: u32| number.to_string();
    |number: u64| number.to_string();
    // This has all digits and no exponent, so that TOML reads the same number back.
    |number: f64| number.to_string();
    |text: &str| quoted(text);
    |text: String| quoted(text);
    |path: PathBuf| quoted(&path.to_string_lossy());
    |length: Duration| time(*length);
    |raw: Raw| raw.0.clone();
    |table: Entries| format!("{{ {} }}", joined(table.0.iter().map(|(key, value)| format!("{key} = {value}"))));
    for T: |value: Option<T>| value.as_ref()?.to_toml()?;
    for T: |list: Vec<T>| format!("[{}]", joined(list.iter().filter_map(T::to_toml)));
}

fn joined(values: impl Iterator<Item = String>) -> String {
    Vec::from_iter(values).join(", ")
}
