//! Formats numbers for people.

/// A duration in milliseconds: `50 µs`, `1 ms`, `20 ms`, `1 s`.
pub fn duration(ms: f64) -> String {
    let round = |v: f64| {
        let text = format!("{v:.3}");
        text.trim_end_matches('0').trim_end_matches('.').to_owned()
    };
    if ms >= 999.5 {
        format!("{} s", round(ms / 1e3))
    } else if ms >= 0.9995 {
        format!("{} ms", round(ms))
    } else {
        format!("{} µs", round(ms * 1e3))
    }
}

/// A whole number with separators: `12,345`.
pub fn thousands(value: u64) -> String {
    let digits = value.to_string();
    let mut text = String::with_capacity(digits.len() + digits.len() / 3);
    for (i, digit) in digits.chars().enumerate() {
        if i > 0 && (digits.len() - i).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// A count with a noun whose plural is regular: `1 term`, `1,200 terms`.
pub fn counted(count: u64, noun: &str) -> String {
    format!("{} {noun}{}", thousands(count), if count == 1 { "" } else { "s" })
}

/// A latency in milliseconds, with as many digits as matter.
pub fn latency(ms: Option<f64>) -> String {
    match ms {
        None => "–".to_owned(),
        Some(ms) if ms < 10.0 => format!("{ms:.2}"),
        Some(ms) if ms < 100.0 => format!("{ms:.1}"),
        Some(ms) => thousands(ms.round() as u64),
    }
}

/// A measured time in a suitable unit, with as many digits as matter: `0.85 ms`, `352 ms`, `1.7 s`.
pub fn time(ms: f64) -> String {
    match ms {
        ms if ms < 0.005 => "0 ms".to_owned(),
        ms if ms < 0.995 => format!("{ms:.2} ms"),
        ms if ms < 9.95 => format!("{ms:.1} ms"),
        ms if ms < 999.5 => format!("{ms:.0} ms"),
        ms => format!("{:.1} s", ms / 1e3),
    }
}

/// A range of times: `352 to 354 ms`, `990 ms to 1.1 s`; a single time if both look the same.
pub fn times(least_ms: f64, most_ms: f64) -> String {
    let (least, most) = (time(least_ms), time(most_ms));
    match (least.split_once(' '), most.split_once(' ')) {
        _ if least == most => most,
        (Some((number, unit)), Some((_, other))) if unit == other => format!("{number} to {most}"),
        _ => format!("{least} to {most}"),
    }
}

/// A part as a percentage: `5 %`, `0.5 %`.
pub fn percent(part: f64) -> String {
    let value = format!("{:.1}", part * 100.0);
    format!("{} %", value.trim_end_matches(".0"))
}

/// A rate, with as many digits as matter: `0.25/s`, `9.5/s`, `4,000/s`.
pub fn rate(per_s: f64) -> String {
    let digits = match per_s {
        100.0.. => return format!("{}/s", thousands(per_s.round() as u64)),
        1.0.. => format!("{per_s:.1}"),
        _ => format!("{per_s:.2}"),
    };
    format!("{}/s", digits.trim_end_matches('0').trim_end_matches('.'))
}

/// A size in bytes, in the largest unit that it fills.
pub fn bytes(bytes: u64) -> String {
    const UNITS: [(u64, &str); 3] = [(1 << 30, "GiB"), (1 << 20, "MiB"), (1 << 10, "KiB")];
    match UNITS.into_iter().find(|(size, _)| bytes >= *size) {
        None => format!("{bytes} bytes"),
        Some((size, unit)) => {
            let value = format!("{:.1}", bytes as f64 / size as f64);
            format!("{} {unit}", value.trim_end_matches(".0"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_read_like_numbers() {
        assert_eq!(duration(0.05), "50 µs");
        assert_eq!(duration(1.0), "1 ms");
        assert_eq!(duration(1500.0), "1.5 s");
        assert_eq!(
            [0.0, 0.04, 2.51, 9.96, 352.4, 999.6, 1700.0].map(time),
            ["0 ms", "0.04 ms", "2.5 ms", "10 ms", "352 ms", "1.0 s", "1.7 s"]
        );
        assert_eq!(times(352.0, 354.0), "352 to 354 ms");
        assert_eq!(times(990.0, 1100.0), "990 ms to 1.1 s");
        assert_eq!(times(1.21, 1.24), "1.2 ms");
        assert_eq!(thousands(1234567), "1,234,567");
        assert_eq!(thousands(12), "12");
        assert_eq!([0.05, 0.005, 0.25, 1.0].map(percent), ["5 %", "0.5 %", "25 %", "100 %"]);
    }
}
