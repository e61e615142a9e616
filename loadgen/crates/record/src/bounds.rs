//! The limits for numbers and texts in a run directory. The files may come from others, and their values affect memory,
//! time and arithmetic. So values are checked while reading, and errors name the file, the field, the value and the
//! limit.

use std::{fmt::Debug, ops::RangeInclusive, path::Path};

use crate::RecordError;

/// The maximum distance of a time from the start of the first stage, in seconds. A load lasts at most a day, and so
/// does waiting for an answer.
pub const MAX_TIME_S: f64 = 180_000.0;
/// [`MAX_TIME_S`] in nanoseconds.
pub const MAX_TIME_NS: i64 = 180_000_000_000_000;
/// The maximum number of nodes.
pub const MAX_NODES: usize = 64;
/// The maximum number of records in a history. A load has at most 4e8 operations with two records each, and its users
/// register.
pub const MAX_RECORDS: u64 = 1_000_000_000;
/// The length of the header of a history: magic and version, bytes.
pub(crate) const HISTORY_HEAD: usize = 9;
/// The maximum size of a history, bytes. A load of Veil has at most 5e7 operations, and a list of images takes up to
/// 1.3 KB. A load without history checks has at most 4e8, of less than 100 bytes unless they fail.
pub(crate) const MAX_HISTORY_BYTES: u64 = 128 << 30;
/// One hour, in nanoseconds. No scenario waits longer for an answer.
pub(crate) const MAX_LATENCY_NS: u64 = 3_600_000_000_000;
/// The number of significant digits of a latency.
pub(crate) const LATENCY_DIGITS: u8 = 3;
/// The maximum length of a name, bytes.
pub const MAX_NAME: usize = 1 << 10;
/// The maximum length of a reason, bytes.
pub const MAX_REASON: usize = 1 << 14;

/// Checks values of a file.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Bounds<'a> {
    path: &'a Path,
    /// The part of the file that is being checked, counted from 1: `row`, 3.
    part: Option<(&'static str, u64)>,
}

impl<'a> Bounds<'a> {
    /// Checks the file at `path`.
    pub(crate) fn of(path: &'a Path) -> Self {
        Self { path, part: None }
    }

    /// Checks one part of the file, counted from 1.
    pub(crate) fn part(path: &'a Path, what: &'static str, number: u64) -> Self {
        Self { path, part: Some((what, number)) }
    }

    /// Checks that a number is within its limit.
    pub(crate) fn most(&self, field: &str, value: u64, limit: u64) -> Result<(), RecordError> {
        if value <= limit { Ok(()) } else { Err(self.beyond(field, value, &limit.to_string())) }
    }

    /// Checks the number of items.
    pub(crate) fn count(&self, of: &str, there: usize, limit: usize) -> Result<(), RecordError> {
        self.most(&format!("number of {of}"), there as u64, limit as u64)
    }

    /// Checks the length of a text, in bytes.
    pub(crate) fn text(&self, field: &str, text: &str, limit: usize) -> Result<(), RecordError> {
        if text.len() <= limit {
            return Ok(());
        }
        self.most(&format!("length of {field} in bytes"), text.len() as u64, limit as u64)
    }

    /// Checks that items are sorted and unique.
    pub(crate) fn in_order(&self, of: &str, is_so: bool) -> Result<(), RecordError> {
        if is_so {
            Ok(())
        } else {
            Err(RecordError::malformed(self.path, format!("{of} are not sorted, or have duplicates")))
        }
    }

    /// Checks that a number is finite and in a range.
    pub(crate) fn number(
        &self,
        field: &str,
        value: f64,
        range: RangeInclusive<f64>,
    ) -> Result<(), RecordError> {
        // NaN is in no range.
        if range.contains(&value) {
            return Ok(());
        }
        Err(self.beyond(field, value, &format!("{} to {}", range.start(), range.end())))
    }

    /// Checks that a time in seconds is finite and possible.
    pub(crate) fn time_s(&self, field: &str, value: f64) -> Result<(), RecordError> {
        self.number(field, value, -MAX_TIME_S..=MAX_TIME_S)
    }

    /// Checks that a time in nanoseconds is possible.
    pub(crate) fn time_ns(&self, field: &str, value: i64) -> Result<(), RecordError> {
        if (-MAX_TIME_NS..=MAX_TIME_NS).contains(&value) {
            return Ok(());
        }
        Err(self.beyond(field, value, &format!("{} to {MAX_TIME_NS}", -MAX_TIME_NS)))
    }

    fn beyond(&self, field: &str, value: impl Debug, limit: &str) -> RecordError {
        let field = match self.part {
            Some((what, number)) => format!("{what} {number}: {field}"),
            None => field.to_owned(),
        };
        RecordError::Beyond {
            path: self.path.to_owned(),
            field,
            value: format!("{value:?}"),
            limit: limit.to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_names_file_field_value_and_limit() {
        let path = Path::new("run/events.csv");
        let row = Bounds::part(path, "row", 3);
        let message = |result: Result<(), RecordError>| result.unwrap_err().to_string();
        assert_eq!(
            message(row.time_s("completed_s", f64::NAN)),
            "run/events.csv: row 3: completed_s is NaN, the limit is -180000 to 180000"
        );
        assert_eq!(
            message(Bounds::of(path).count("rows", 7, 5)),
            "run/events.csv: number of rows is 7, the limit is 5"
        );
        assert_eq!(
            message(row.text("detail", "abc", 2)),
            "run/events.csv: row 3: length of detail in bytes is 3, the limit is 2"
        );
        assert!(message(row.time_ns("at_ns", i64::MIN)).contains("-9223372036854775808"));
        assert!(row.time_s("at_s", MAX_TIME_S).is_ok() && row.time_ns("at_ns", -MAX_TIME_NS).is_ok());
        assert!(row.time_s("at_s", f64::INFINITY).is_err() && row.time_s("at_s", -180_001.0).is_err());
    }
}
