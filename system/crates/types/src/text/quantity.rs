//! Numbers, shares, sizes, rates and durations in their everyday spellings.

use std::time::Duration;

use super::normal;

/// A number such as `1000`, `1,000`, `1 000`, `1_000`, `1k`, `2M`, `1e3`, `0.5` or `0,5`.
pub fn number(typed: &str) -> Option<f64> {
    let (number, unit) = split(typed)?;
    match unit.as_str() {
        "" => Some(number),
        "k" | "K" => Some(scaled(number, 3)),
        "M" => Some(scaled(number, 6)),
        _ => None,
    }
}

/// A [`number`] that is whole and not negative.
pub fn whole(typed: &str) -> Option<u64> {
    // In much of Europe, `1.000` is a thousand.
    let is_ambiguous = typed.contains('.') && !typed.contains(['k', 'K', 'M', 'e', 'E']);
    let is_exact = |number: &f64| number.fract() == 0.0 && (0.0..9e15).contains(number);
    number(typed).filter(|number| is_exact(number) && !is_ambiguous).map(|number| number as u64)
}

/// A share such as `0.95` or `95%`.
pub fn share(typed: &str) -> Option<f64> {
    let (number, unit) = split(typed)?;
    match unit.as_str() {
        "" => Some(number),
        "%" => Some(scaled(number, -2)),
        _ => None,
    }
}

/// A size such as `64MiB`, `64Mi` or `1.5 GB`, in bytes. Nobody gives a size in bits, so case does not matter.
pub fn bytes(typed: &str) -> Option<u64> {
    let (number, unit) = split(typed)?;
    let unit = unit.to_lowercase();
    let prefix = ["bytes", "byte", "b"].iter().find_map(|name| unit.strip_suffix(name));
    with_prefix(number, prefix.or(Some(unit.as_str()).filter(|unit| unit.ends_with('i')))?)
}

/// Why a text is not a rate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BadRate {
    /// It is something else.
    Other,
    /// People write `Mb/s` for both bits and bytes. Contains the two spellings that are clear.
    BitsOrBytes(String),
}

/// A rate such as `1MB/s`, `8Mbit/s` or `8Mbps`, in bytes per second.
///
/// # Errors
/// If it is none, or may mean bits as well as bytes.
pub fn bytes_per_second(typed: &str) -> Result<u64, BadRate> {
    let (number, unit) = split(typed).ok_or(BadRate::Other)?;
    let unit = unit.replace(' ', "").replace("/sec", "/s").replace("/S", "/s");
    let prefix = |text: &str, names: &[&str]| {
        names.iter().find_map(|name| text.strip_suffix(name)).map(str::to_lowercase)
    };
    let lower = unit.to_lowercase();
    // For `tc`, `mbps` is bytes.
    let bits = prefix(&unit, &["bps"]).filter(|prefix| prefix != "m" || unit.starts_with('M'));
    let rate = if let Some(prefix) = prefix(&unit, &["B/s", "Bps"]).or(prefix(&lower, &["byte/s", "bytes/s"]))
    {
        with_prefix(number, &prefix)
    } else if let Some(prefix) = prefix(&lower, &["bit/s", "bits/s", "bit"]).or(bits) {
        with_prefix(number / 8.0, &prefix)
    } else if let Some(prefix) = prefix(&lower, &["b/s", "bps"]).filter(|it| with_prefix(1.0, it).is_some()) {
        let prefix = prefix.to_uppercase().replace('I', "i");
        return Err(BadRate::BitsOrBytes(format!("{number}{prefix}bit/s or {number}{prefix}B/s")));
    } else {
        None
    };
    rate.ok_or(BadRate::Other)
}

/// A duration with units, such as `2s`, `1m 30s`, `500 MS`, `1,5s` or `1,000ms`. One that is too long is the longest.
pub fn duration(typed: &str) -> Option<Duration> {
    let parse = |text: &str| match humantime::parse_duration(text) {
        // This is also the error for a fraction of a nanosecond.
        Err(humantime::DurationError::NumberOverflow) if !text.contains('.') => Some(Duration::MAX),
        parsed => parsed.ok(),
    };
    let text = normal(typed).replace(['\u{b5}', '\u{3bc}'], "u");
    parse(&text).or_else(|| parse(&text.to_lowercase())).or_else(|| {
        let (number, unit) = split(&text)?;
        // `1,500s` is as likely to have decimals as thousands.
        let has_thousands = number >= 1000.0 && text.contains(',') && !text.contains('.');
        let unit = unit.to_lowercase();
        parse(&format!("{number}{unit}")).filter(|_| !has_thousands || ["ms", "us", "ns"].contains(&&*unit))
    })
}

/// The number at the start of a text, and the unit after it. A comma before three digits separates thousands, and any
/// other one decimals.
fn split(typed: &str) -> Option<(f64, String)> {
    let text = normal(typed);
    if let Some(number) = text.parse().ok().filter(|number: &f64| number.is_finite()) {
        return Some((number, String::new()));
    }
    let (sign, text) = text.strip_prefix('-').map_or((1.0, text.as_str()), |text| (-1.0, text));
    let end = text.find(|c: char| !c.is_ascii_digit() && !"., _'".contains(c)).unwrap_or(text.len());
    let (digits, unit) = (text[..end].trim_end(), &text[end..]);
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, "0"));
    let mut groups = whole.split([',', ' ', '_', '\'']);
    let leads = groups.next().is_some_and(|first| (1..=3).contains(&first.len()) && !first.starts_with('0'));
    let plain = match leads && groups.all(|group| group.len() == 3) {
        true => format!("{}.{fraction}", whole.replace(|c: char| !c.is_ascii_digit(), "")),
        false => digits.replace(',', "."),
    };
    Some((sign * plain.parse::<f64>().ok()?, unit.to_owned()))
}

/// A number times a power of ten, without the error of binary fractions.
fn scaled(number: f64, exponent: i32) -> f64 {
    format!("{number}e{exponent}").parse().unwrap_or(number)
}

/// A number times a prefix in lower case, such as `k` or `mi`.
fn with_prefix(number: f64, prefix: &str) -> Option<u64> {
    let power = |prefix: &str| ["", "k", "m", "g", "t", "p", "e"].iter().position(|known| *known == prefix);
    let value = match prefix.strip_suffix('i').filter(|prefix| !prefix.is_empty()) {
        Some(binary) => number * 1024_f64.powi(power(binary)? as i32),
        None => scaled(number, 3 * power(prefix)? as i32),
    };
    (value >= 0.0).then_some(value as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_read_as_people_write_them() {
        for typed in
            ["1000", "1,000", "1 000", "1\u{202f}000", "1_000", "1'000", "1k", "1 K", "1e3", "0.001M"]
        {
            assert_eq!((number(typed), whole(typed)), (Some(1000.0), Some(1000)), "{typed}");
        }
        for (typed, meant) in
            [("0,5", 0.5), ("0,500", 0.5), ("1,25", 1.25), ("1,234.5", 1234.5), ("-1k", -1e3)]
        {
            assert_eq!((number(typed), whole(typed)), (Some(meant), None), "{typed}");
        }
        for typed in ["", "k", "1m", "1,00,0", "1.000,5", "1.000.000", "1 0", "inf", "NaN", "5%", "1s"] {
            assert_eq!(number(typed), None, "{typed}");
        }
        assert_eq!([whole("1.000"), whole("1.1k")], [None, Some(1100)]);
        assert_eq!(["99.9%", "99,9 %", "0.999"].map(share), [Some(0.999); 3]);
    }

    #[test]
    fn sizes_have_a_unit() {
        assert_eq!(["64MiB", "64 mib", "64Mi", "65,536KiB"].map(bytes), [Some(64 << 20); 4]);
        assert_eq!(["4.35MB", "4,35 mb", "4350000 bytes"].map(bytes), [Some(4_350_000); 3]);
        assert_eq!(["64", "64M", "-1MB", "1iB", "1Mbit", "1MB/s"].map(bytes), [None; 6]);
    }

    #[test]
    fn bits_are_not_bytes() {
        for typed in ["1MB/s", "1 mB/sec", "1MBps", "1 MByte/s", "8Mbit/s", "8 Mbps", "8mbit", "8,000kbps"] {
            assert_eq!(bytes_per_second(typed), Ok(1_000_000), "{typed}");
        }
        for typed in ["8Mb/s", "8mb/s", "8MBPS", "8mbps"] {
            assert_eq!(bytes_per_second(typed), Err(BadRate::BitsOrBytes("8Mbit/s or 8MB/s".to_owned())));
        }
        for typed in ["8", "8MB", "8M/s", "8xb/s", "fast"] {
            assert_eq!(bytes_per_second(typed), Err(BadRate::Other), "{typed}");
        }
    }

    #[test]
    fn durations_are_read_as_people_write_them() {
        for typed in ["1.5s", "1,5s", "1.5\u{a0}S", "1s 500ms", "1,500 ms", "1 500ms", "1500000\u{3bc}s"] {
            assert_eq!(duration(typed), Some(Duration::from_millis(1500)), "{typed}");
        }
        assert_eq!(["1,500s", "15", "-1s", "soon", ""].map(duration), [None; 5]);
    }
}
