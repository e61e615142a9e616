//! Parses durations on the command line.

use std::time::Duration;

use veil_types::text::quantity;

/// The shortest duration that is accepted.
const MIN: Duration = Duration::from_millis(1);
/// The longest duration that is accepted.
const MAX: Duration = Duration::from_secs(24 * 3_600);

/// Parses a number of seconds, or numbers with units.
pub(crate) fn parse(text: &str) -> Result<Duration, String> {
    let expected = || "expected seconds, or a time such as 10s, 500ms or 2m".to_owned();
    let is_number = text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    let time = match text.parse::<f64>() {
        Ok(seconds) if is_number => Duration::try_from_secs_f64(seconds).unwrap_or(Duration::MAX),
        _ => quantity::duration(text).ok_or_else(expected)?,
    };
    match (MIN..=MAX).contains(&time) {
        true => Ok(time),
        false => {
            let [min, max] = [MIN, MAX].map(humantime::format_duration);
            Err(format!("the time is {text}, expected {min} to {max}"))
        }
    }
}

/// Parses how long something is valid: numbers with units, such as days. The cluster checks the limits.
pub(crate) fn parse_long(text: &str) -> Result<Duration, String> {
    let time = quantity::duration(text).filter(|time| *time < Duration::MAX);
    let time = time.ok_or("expected a time such as 12h or 3d")?;
    match time.subsec_nanos() {
        0 => Ok(time),
        _ => Err(format!("the time is {text}, expected whole seconds")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_is_seconds_and_a_unit_is_taken_as_it_is() {
        for (text, ms) in [
            ("10", 10_000),
            ("1", 1_000),
            ("0.5", 500),
            ("1,5 S", 1_500),
            ("10s", 10_000),
            ("500ms", 500),
            ("2m", 120_000),
            ("1h 1s", 3_601_000),
        ] {
            assert_eq!(parse(text), Ok(Duration::from_millis(ms)), "{text}");
        }
    }

    #[test]
    fn what_is_no_time_to_wait_is_refused_with_its_value_and_the_limits() {
        for text in
            ["0", "0s", "0.0", "1us", "25h", "86401", "99999999999999999999999", "99999999999999999999999s"]
        {
            let message = format!("the time is {text}, expected 1ms to 1day");
            assert_eq!(parse(text), Err(message));
        }
        for text in ["", " ", "-1", "-1s", "+5", "1e3", "inf", "nan", "s", "10 potatoes", "1.2.3", "."] {
            assert_eq!(
                parse(text),
                Err("expected seconds, or a time such as 10s, 500ms or 2m".to_owned()),
                "{text:?}"
            );
        }
    }
}
