//! Finds the cause in the output of a failed command. Test tools end with a summary, and not with that. No I/O.

const WORDS: [&str; 7] = ["error", "exception", "fail", "fatal", "panic", "assert", "not ok"];
/// Of an output with no more lines, nothing is left out.
const SHORT: usize = 3;

/// Up to `most` bytes from the line on that names the cause, if one does.
pub(super) fn find(output: &str, most: usize) -> Option<String> {
    let lines = output.lines().map(|line| line.trim_matches(['=', '_', '━', '─']).trim_end());
    let lines = Vec::from_iter(
        lines.filter(|line| line.contains(char::is_alphanumeric) && !line.contains("Test Case ID")),
    );
    let first = |fits: &dyn Fn(&str) -> bool| lines.iter().position(|line| fits(line));
    // The message of a traceback follows its frames.
    let exception = || {
        let head = lines.iter().rposition(|line| line.starts_with("Traceback ("))?;
        (head + 1..lines.len()).find(|at| !lines[*at].starts_with(' '))
    };
    let has_word = |line: &&str| {
        let line = line.to_lowercase();
        !line.starts_with(char::is_whitespace)
            && WORDS.iter().any(|word| line.contains(&format!("{word}:")) || line.starts_with(word))
    };
    let from = first(&|line| {
        line.starts_with("E   ") || line.starts_with("--- FAIL") || line.contains(" panicked at ")
    })
    .or_else(|| first(&|line| matches!(line.trim(), "FAILURES" | "ERRORS")).map(|heading| heading + 1))
    .or_else(exception)
    // Earlier errors may have been retried.
    .or_else(|| lines.iter().rposition(has_word))
    .filter(|from| lines.len() > SHORT.max(*from))?;
    let text =
        Vec::from_iter(lines[from..].iter().map(|line| line.trim_start_matches("E   ").trim())).join("\n");
    Some(if text.len() > most { format!("{}…", &text[..text.floor_char_boundary(most)]) } else { text })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cause_comes_before_a_summary() {
        for (output, cause) in [
            (
                "=== FAILURES ===\n___ GET /a ___\n1. Test Case ID: x\n\n- Server error",
                "GET /a\n- Server error",
            ),
            ("=== FAILURES ===\n> assert a == 2\nE   assert 1 == 2", "assert 1 == 2"),
            ("Traceback (most recent call last):\n  File \"a.py\"\nKeyError: 'b'", "KeyError: 'b'"),
            ("thread 'a' panicked at a.rs:1:\nlost\nerror: test failed", "thread 'a' panicked"),
            ("pgbench: error: client 1 aborted", "pgbench: error: client 1"),
        ] {
            let found = find(&format!("start\n{output}\n{}1 failed", "summary\n".repeat(200)), 80).unwrap();
            assert!(found.starts_with(cause), "{found}");
        }
        assert_eq!(find("a\nb\nc\nd", 80), None);
    }
}
