//! What a line of any program's log says, and how serious that is. Pure.

/// How many words the gist of a message has at most.
const MAX_WORDS: usize = 9;
/// The beginnings of words that report trouble.
const TROUBLE: &str = "abort bad can't cannot corrupt couldn't damag denied discard err fail illegal inconsisten invalid \
                       locked mismatch missing refus skip torn truncat unable unexpected unrecoverable";
/// The words in timestamps.
const CALENDAR: &str =
    "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec Mon Tue Wed Thu Fri Sat Sun UTC GMT AM PM";

/// How likely a message is to explain a failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// Nothing in it suggests trouble.
    Routine,
    /// It has a word such as `error` or `corrupt`.
    Trouble,
    /// Its level is `fatal`, or the like.
    Fatal,
    /// A panic, an exception or a failed assertion.
    Panic,
}

/// A line of a log without its framing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Message {
    /// What it says.
    pub text: String,
    /// The same in a few words, without times, numbers, IDs, paths and quoted values.
    pub gist: String,
    /// How serious it is.
    pub severity: Severity,
}

impl Message {
    /// Reads a line of plain text or JSON.
    pub fn of(line: &str) -> Self {
        let line = from_json(line).unwrap_or_else(|| without_colours(line));
        let all = Vec::from_iter(line.split_whitespace());
        let panic = all.iter().position(|word| is_panic(word, all.len()));
        let start =
            panic.or_else(|| all.iter().position(|word| word.contains('/') || !constant(word).is_empty()));
        let words = &all[start.unwrap_or(0)..];
        let constants = Vec::from_iter(words.iter().flat_map(|word| constant(word)));
        let lower = Vec::from_iter(constants.iter().map(|word| word.to_lowercase()));
        let has = |stems: &str| lower.iter().any(|word| stems.split(' ').any(|stem| word.starts_with(stem)));
        let severity = match panic {
            Some(_) => Severity::Panic,
            None if has("assert") && has("fail") => Severity::Panic,
            None if has("fatal critical emerg ftl") => Severity::Fatal,
            None if has(TROUBLE) => Severity::Trouble,
            None => Severity::Routine,
        };
        Self { text: words.join(" "), gist: constants[..constants.len().min(MAX_WORDS)].join(" "), severity }
    }

    /// The last of the most serious messages, with the index of its line.
    pub fn worst(lines: &[&str]) -> Option<(usize, Self)> {
        let messages = lines.iter().enumerate().map(|(at, line)| match lines.get(at + 1) {
            // Rust and Redis give the reason on the next line.
            Some(next)
                if (line.contains(" panicked at ") && line.ends_with(':'))
                    || line.ends_with("ASSERTION FAILED ===") =>
            {
                (at, Self::of(&format!("panic: {}", Self::of(next).text)))
            }
            _ => (at, Self::of(line)),
        });
        messages.filter(|(_, one)| !one.gist.is_empty()).max_by_key(|(_, one)| one.severity)
    }
}

fn from_json(line: &str) -> Option<String> {
    let record: serde_json::Value = serde_json::from_str(line).ok()?;
    let message = record["msg"].as_str().or(record["message"].as_str())?;
    let parts = [record["level"].as_str(), Some(message), record["error"].as_str()];
    Some(Vec::from_iter(parts.into_iter().flatten()).join(": "))
}

fn without_colours(line: &str) -> String {
    let mut parts = line.split("\x1b[");
    let first = parts.next();
    first.into_iter().chain(parts.map(|part| part.split_once('m').map_or(part, |(_, rest)| rest))).collect()
}

/// `panic:`, `KeyError:`, `struct.error:`, or the name of an exception on a line of its own.
fn is_panic(word: &str, words_in_line: usize) -> bool {
    let Some(name) = word.strip_suffix(':').or((words_in_line == 1).then_some(word)) else { return false };
    name.eq_ignore_ascii_case("panic")
        || (name != "Error"
            && ["Error", ".error", "Exception", "Sanitizer"].iter().any(|end| name.ends_with(end)))
}

/// The parts of a word that are the same in each occurrence of its message.
fn constant(word: &str) -> Vec<&str> {
    if is_panic(word, 1) {
        let name = word.trim_end_matches(':');
        return vec![
            name.rsplit_once('.').map(|(_, last)| last).filter(|last| *last != "error").unwrap_or(name),
        ];
    }
    if word.contains(['/', '\\', '@']) || word.matches(['\'', '"']).count() > 1 {
        return Vec::new();
    }
    let parts = word.split(['=', '(', ',']).map(|part| part.trim_matches(|c: char| !c.is_alphanumeric()));
    let is_constant = |part: &&str| {
        (1..=32).contains(&part.len())
            && part.chars().all(|c| c.is_alphabetic() || "_-':".contains(c))
            && !CALENDAR.split(' ').any(|name| name == *part)
    };
    parts.filter(is_constant).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_gist_of_a_failure_has_nothing_that_varies() {
        for (log, gist) in [
            (
                "Traceback (most recent call last):\nraise KeyError(key)\nKeyError: 'alice'\nerror: bye",
                "KeyError",
            ),
            (
                "struct.error: unpack requires a buffer of 16 bytes",
                "struct.error unpack requires a buffer of bytes",
            ),
            ("thread 'w-3' panicked at src/a.rs:7:1:\nno entry 17\nnote: run with", "panic no entry"),
            (
                "panic: tocommit(12) is out of range\npanic({0x1, 0x2})\n/go/panic.go:8",
                "panic tocommit is out of range",
            ),
            (
                "Caused by: java.io.IOException: CRC of log.1f\nat a.BException.make(B.java:1)",
                "IOException CRC of",
            ),
            ("71:M 01 Jan 2027 15:00:00.1 # Bad file format in a.1.aof\nbye", "Bad file format in"),
            (
                "2027-01-01 10:00 UTC [7] PANIC:  no checkpoint at 0/1A\nFATAL:  starting up",
                "PANIC no checkpoint at",
            ),
            (
                r#"{"level":"fatal","ts":1,"msg":"cannot open","error":"bad crc"}"#,
                "fatal cannot open bad crc",
            ),
            ("\x1b[31mERROR\x1b[0m /data/one/log is corrupt", "ERROR is corrupt"),
        ] {
            assert_eq!(Message::worst(&Vec::from_iter(log.lines())).unwrap().1.gist, gist);
        }
    }
}
