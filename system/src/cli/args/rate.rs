//! Parses rates on the command line.

use veil_types::text::quantity::{BadRate, bytes_per_second};

/// The lowest rate that is accepted, bytes per second. With a lower one, a peer that serves several others would seem
/// to be gone.
const MIN: u64 = 100_000;

/// Parses bytes or bits per second. Returns bytes per second.
pub(crate) fn parse(text: &str) -> Result<u64, String> {
    match bytes_per_second(text) {
        Ok(rate) if rate < MIN => Err(format!("the rate is {text}, the least is {}kB/s", MIN / 1000)),
        Ok(rate) => Ok(rate),
        Err(BadRate::BitsOrBytes(clear)) => Err(format!("this may mean bits or bytes: write {clear}")),
        Err(BadRate::Other) => Err("expected a rate such as 5MB/s or 500kB/s".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_has_a_unit_and_is_not_too_low() {
        for (text, rate) in
            [("5MB/s", 5_000_000), ("0.5 MB/s", 500_000), ("1MiB/s", 1 << 20), ("100kB/s", 100_000)]
        {
            assert_eq!(parse(text), Ok(rate), "{text}");
        }
        for text in ["", "5", "5MB", "5M/s", "fast", "-5MB/s", "/s", "B/s"] {
            assert_eq!(parse(text), Err("expected a rate such as 5MB/s or 500kB/s".to_owned()), "{text}");
        }
        assert_eq!(parse("8Mbit/s"), Ok(1_000_000));
        assert!(parse("5Mb/s").unwrap_err().ends_with("write 5Mbit/s or 5MB/s"));
        assert_eq!(parse("99kB/s"), Err("the rate is 99kB/s, the least is 100kB/s".to_owned()));
    }
}
