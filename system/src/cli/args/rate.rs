//! Parses rates on the command line.

use bytesize::{ByteSize, KB};

/// The lowest rate that is accepted, bytes per second. With a lower one, a peer that serves several others would seem
/// to be gone.
const MIN: u64 = 100 * KB;

/// Parses a size with a unit, and `/s`. Returns bytes per second.
pub(crate) fn parse(text: &str) -> Result<u64, String> {
    let size = text.strip_suffix("/s").filter(|size| size.ends_with('B'));
    match size.and_then(|size| size.parse::<ByteSize>().ok()).map(|size| size.as_u64()) {
        Some(rate) if rate < MIN => Err(format!("the rate is {text}, the least is {}kB/s", MIN / KB)),
        Some(rate) => Ok(rate),
        None => Err("expected a rate such as 5MB/s or 500kB/s".to_owned()),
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
        for text in ["", "5", "5MB", "5M/s", "5Mb/s", "fast", "-5MB/s", "/s", "B/s"] {
            assert_eq!(parse(text), Err("expected a rate such as 5MB/s or 500kB/s".to_owned()), "{text}");
        }
        assert_eq!(parse("99kB/s"), Err("the rate is 99kB/s, the least is 100kB/s".to_owned()));
    }
}
