//! Names an SQL statement by its verb and its table. The text may be cut off, and in any dialect, which rules out a parser.

use super::{Kind, Request};

const VERBS: [(Kind, &str); 6] = [
    (
        Kind::Write,
        "INSERT UPDATE DELETE REPLACE MERGE COPY LOAD CALL DO NOTIFY TRUNCATE CREATE ALTER DROP EXECUTE",
    ),
    (Kind::Read, "SELECT SHOW FETCH DECLARE VALUES EXPLAIN"),
    (Kind::Begin, "BEGIN START"),
    (Kind::Commit, "COMMIT END"),
    (Kind::Rollback, "ROLLBACK ABORT"),
    (
        Kind::Session,
        "SET RESET USE SAVEPOINT RELEASE LISTEN UNLISTEN DEALLOCATE DISCARD CLOSE PREPARE LOCK UNLOCK",
    ),
];
/// What may stand between a verb and its table.
const MODIFIERS: &str = "INTO FROM ONLY IGNORE LOW_PRIORITY TABLE";

/// Common functions that write nothing.
const BUILT_IN: &str = "NOW VERSION DATABASE CURRENT_SCHEMA CURRENT_DATABASE CURRENT_SETTING SET_CONFIG LAST_INSERT_ID \
                        LASTVAL CURRVAL CAST UNNEST TO_REGCLASS";

/// How strings and comments are written.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Dialect {
    Postgres,
    MySql,
}

/// A keyword, an identifier, or `;`.
struct Word<'a> {
    text: &'a str,
    is_quoted: bool,
    /// How many parentheses are open.
    depth: usize,
    /// The character that follows it.
    next: Option<char>,
}

impl Word<'_> {
    fn is_any(&self, keywords: &str) -> bool {
        !self.is_quoted && keywords.split(' ').any(|keyword| keyword.eq_ignore_ascii_case(self.text))
    }
}

/// Of several statements, the first write counts, or else the first one.
pub(crate) fn request(text: &[u8], dialect: Dialect) -> Request {
    let text = String::from_utf8_lossy(text);
    let words = words(&text, dialect);
    if matches!(&words[..], [verb, rest @ ..] if verb.is_any("SET") && rest.iter().any(|word| word.is_any("AUTOCOMMIT")))
    {
        let settings = text.to_ascii_lowercase().replace(' ', "");
        let is_off =
            ["autocommit=0", "autocommit=off", "autocommit=false"].iter().any(|off| settings.contains(off));
        return Request::new("SET", Kind::Autocommit(!is_off));
    }
    let statements = words.split(|word| word.is_any(";")).filter_map(statement);
    statements
        .min_by_key(|one| one.kind != Kind::Write)
        .unwrap_or_else(|| Request::new("query", Kind::Session))
}

fn statement(mut words: &[Word]) -> Option<Request> {
    if words.first()?.is_any("WITH") {
        let is_write = |pair: &[Word]| pair[1].is_any("INSERT UPDATE DELETE") && !pair[0].is_any("FOR KEY");
        let write = words.windows(2).position(is_write).map(|at| at + 1);
        words = &words[write.or_else(|| words.iter().position(|word| word.is_any("SELECT")))?..];
    }
    let (first, rest) = words.split_first()?;
    let kind = VERBS.iter().find(|(_, verbs)| first.is_any(verbs))?.0;
    let verb = first.text.to_ascii_uppercase();
    let object = match &*verb {
        "START" => return Some(Request::new("BEGIN", kind)),
        "ROLLBACK" if rest.iter().any(|word| word.is_any("TO")) => {
            return Some(Request::new("ROLLBACK TO", Kind::Session));
        }
        "SELECT" => return Some(select(rest)),
        "INSERT" | "UPDATE" | "DELETE" | "REPLACE" | "MERGE" | "COPY" | "TRUNCATE" | "CALL" => table(rest),
        _ => None,
    };
    Some(Request::new(format!("{verb} {}", object.map(identifier).unwrap_or_default()), kind))
}

fn select(words: &[Word]) -> Request {
    let sources =
        (0..words.len()).filter(|at| words[*at].is_any("FROM")).filter_map(|at| table(&words[at..]));
    let is_function = |word: &&Word| word.next == Some('(');
    let source = sources.min_by_key(|word| word.depth).or_else(|| table(words).filter(is_function));
    // Job queues do their work in functions.
    let is_own = |word: &&Word| is_function(word) && !word.text.starts_with("pg_") && !word.is_any(BUILT_IN);
    let own = source.filter(is_function).and_then(|outer| [outer].into_iter().chain(words).find(is_own));
    let (source, kind) = match (own, source) {
        (Some(_), _) => (own, Kind::Write),
        (_, Some(_)) => (source, Kind::Read),
        _ => (None, Kind::Session),
    };
    Request::new(format!("SELECT {}", source.map(identifier).unwrap_or_default()), kind)
}

/// The first name, without its schema.
fn table<'a>(words: &'a [Word<'a>]) -> Option<&'a Word<'a>> {
    let first = words.iter().find(|word| !word.is_any(MODIFIERS) && word.next != Some('.'));
    first.filter(|word| !word.is_any("SELECT VALUES"))
}

/// Partitions and temporary tables have numbers in their names.
fn identifier(word: &Word) -> String {
    let is_constant = |part: &str| {
        part.chars().all(char::is_alphanumeric)
            && part.chars().filter(char::is_ascii_digit).count() <= usize::from(part.len() > 1)
    };
    Vec::from_iter(word.text.split('_').map(|part| if is_constant(part) { part } else { "*" })).join("_")
}

/// Leaves out comments, strings, numbers and operators.
fn words(mut rest: &str, dialect: Dialect) -> Vec<Word<'_>> {
    let is_letter = |c: char| c.is_alphanumeric() || c == '_';
    let is_mysql = dialect == Dialect::MySql;
    let (mut words, mut depth) = (Vec::<Word>::new(), 0_usize);
    while let Some(first) = rest.chars().next() {
        let tail = &rest[first.len_utf8()..];
        let is_quoted = first == if is_mysql { '`' } else { '"' };
        let (text, after) = match first {
            _ if is_quoted => tail.split_once(first).unwrap_or_default(),
            '\'' | '"' => {
                let has_escapes = is_mysql || words.last().is_some_and(|word| word.is_any("E"));
                ("", after_string(tail, first, has_escapes))
            }
            '-' if tail.starts_with('-') => ("", after(tail, "\n")),
            '#' if is_mysql => ("", after(tail, "\n")),
            '/' if tail.starts_with('*') => ("", after(tail, "*/")),
            '$' if let Some(body) = tail.trim_start_matches(is_letter).strip_prefix('$') => {
                ("", after(body, &rest[..rest.len() - body.len()]))
            }
            '0'..='9' => ("", tail.trim_start_matches(is_letter)),
            ';' => rest.split_at(1),
            _ if is_letter(first) => rest.split_at(rest.find(|c| !is_letter(c)).unwrap_or(rest.len())),
            _ => ("", tail),
        };
        depth = (depth + usize::from(first == '(')).saturating_sub(usize::from(first == ')'));
        if !text.is_empty() {
            words.push(Word { text, is_quoted, depth, next: after.chars().next() });
        }
        rest = after;
    }
    words
}

fn after<'a>(text: &'a str, end: &str) -> &'a str {
    text.split_once(end).unwrap_or_default().1
}

fn after_string(text: &str, quote: char, has_escapes: bool) -> &str {
    let mut chars = text.chars();
    while let Some(c) = chars.next().filter(|c| *c != quote) {
        if c == '\\' && has_escapes {
            chars.next();
        }
    }
    chars.as_str()
}
