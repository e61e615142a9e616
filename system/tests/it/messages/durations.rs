//! Times on the command line.

use super::program::{decoded, veil, waited};

#[test]
fn a_time_that_is_none_is_refused_with_field_value_and_limits() {
    for (text, why) in [
        ("0s", "the time is 0s, expected 1ms to 1day"),
        ("0", "the time is 0, expected 1ms to 1day"),
        ("-5", "expected seconds, or a time such as 10s, 500ms or 2m"),
        ("3 days", "the time is 3 days, expected 1ms to 1day"),
        ("soon", "expected seconds, or a time such as 10s, 500ms or 2m"),
    ] {
        let output = veil(&["leader", "--timeout", text]).output().unwrap();
        let (out, complaint, code) = decoded(&output);
        assert_eq!((out.as_str(), code), ("", Some(2)), "{text}: {complaint}");
        let begins = format!("error: invalid value '{text}' for '--timeout <TIME>': {why}\n");
        assert!(complaint.starts_with(&begins), "{complaint}");
    }
}

#[test]
fn a_number_is_a_number_of_seconds() {
    for text in ["1", "1s", "1000ms"] {
        let arguments = ["leader", "--timeout", text, "--plain", "--nodes", "127.0.0.1:1"];
        let (_, complaint, code) = decoded(&veil(&arguments).output().unwrap());
        assert_eq!(code, Some(1));
        // A busy machine wakes it late. Without the option, it would wait for 10 s.
        assert!((500..5_000).contains(&waited(&complaint).as_millis()), "{complaint}");
        assert!(complaint.contains("s (127.0.0.1:1): "), "{complaint}");
    }
}
