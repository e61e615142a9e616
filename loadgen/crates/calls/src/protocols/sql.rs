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
/// Verbs that 0.1.5 did not know.
const FURTHER_WRITES: &str =
    "XA REFRESH GRANT REVOKE RENAME COMMENT IMPORT VACUUM ANALYZE OPTIMIZE REINDEX CLUSTER UPSERT";
/// The name of a text without a known verb.
pub(crate) const UNKNOWN: &str = "query";
/// What may stand between a verb and its table.
const MODIFIERS: &str = "INTO FROM ONLY IGNORE LOW_PRIORITY TABLE";

/// Common functions that write nothing.
const BUILT_IN: &str = "NOW VERSION DATABASE CURRENT_SCHEMA CURRENT_DATABASE CURRENT_SETTING SET_CONFIG LAST_INSERT_ID \
                        LASTVAL CURRVAL CAST UNNEST TO_REGCLASS";

/// Further words that stand before a parenthesis in statements that only read.
const PURE: &str = "SELECT FROM WHERE AND OR NOT IN ON AS JOIN USING EXISTS ANY ALL SOME OVER FILTER WITHIN GROUP BY HAVING UNION \
                    INTERSECT EXCEPT DISTINCT VALUES ROW ARRAY LATERAL CASE WHEN THEN ELSE BETWEEN LIKE ILIKE LIMIT OFFSET INDEX KEY \
                    MATCH AGAINST MATERIALIZED COUNT SUM MIN MAX AVG COALESCE NULLIF IFNULL ISNULL IF GREATEST LEAST LOWER UPPER LENGTH \
                    TRIM CONCAT CONCAT_WS SUBSTR SUBSTRING REPLACE LEFT RIGHT POSITION FIELD ROUND FLOOR CEIL ABS RANDOM RAND MD5 \
                    EXTRACT DATE YEAR MONTH DAY DATE_TRUNC DATE_PART DATE_ADD DATE_SUB DATE_FORMAT TO_CHAR TO_TIMESTAMP CONVERT \
                    CLOCK_TIMESTAMP UNIX_TIMESTAMP ARRAY_AGG ARRAY_TO_STRING STRING_AGG GROUP_CONCAT BOOL_AND BOOL_OR ROW_NUMBER RANK \
                    ROW_TO_JSON TO_JSON TO_JSONB FOUND_ROWS GENERATE_SERIES VARCHAR CHAR NUMERIC DECIMAL TIMESTAMP";
/// Functions of PostgreSQL's own that have an effect, by the start of their names.
const EFFECTS: [&str; 4] = ["pg_notify", "pg_advisory", "pg_try_advisory", "pg_logical_emit"];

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

/// Of several statements, the first write gives the name; or else a commit, or the first read.
pub(crate) fn request(text: &[u8], dialect: Dialect) -> Request {
    let text = String::from_utf8_lossy(text);
    let words = words(&text, dialect);
    let mut statements = Vec::from_iter(words.split(|word| word.is_any(";")).filter_map(with_effects));
    let mut autocommit = None;
    if matches!(&words[..], [verb, rest @ ..] if verb.is_any("SET") && rest.iter().any(|word| word.is_any("AUTOCOMMIT")))
    {
        let settings = text.to_ascii_lowercase().replace(' ', "");
        let is_off =
            ["autocommit=0", "autocommit=off", "autocommit=false"].iter().any(|off| settings.contains(off));
        let set = Request::new("SET", Kind::Autocommit(!is_off));
        autocommit.clone_from(&set.former);
        statements.splice(..statements.len().min(1), [set]);
    }
    let formers = statements.iter().filter_map(|one| one.former.clone());
    let former = autocommit
        .or_else(|| formers.min_by_key(|(_, kind)| *kind != Kind::Write))
        .unwrap_or((UNKNOWN.to_owned(), Kind::Session));
    let rank = |one: &&Request| [Kind::Write, Kind::Commit, Kind::Read].map(|kind| one.kind != kind);
    // Without any word, it is a keepalive.
    let unknown = || {
        Request::new(
            UNKNOWN,
            if words.iter().all(|word| word.is_any(";")) { Kind::Session } else { Kind::Write },
        )
    };
    let main = statements.iter().min_by_key(rank).cloned().unwrap_or_else(unknown);
    let kinds =
        if statements.len() > 1 { statements.iter().map(|one| one.kind).collect() } else { Vec::new() };
    Request { statements: kinds, former: Some(former), ..main }
}

/// A statement by all that it may do, not only by its first verb.
fn with_effects(words: &[Word]) -> Option<Request> {
    let (first, plain) = (words.first()?, statement(words));
    let from = |keywords: &str| {
        words.iter().skip(1).position(|word| word.is_any(keywords)).map(|at| &words[at + 1..])
    };
    let inner = match () {
        // MariaDB's `SET STATEMENT max_statement_time = 1 FOR UPDATE ...`.
        () if first.is_any("SET") && words.get(1).is_some_and(|word| word.is_any("STATEMENT")) => {
            from("FOR").map(|rest| &rest[1..])
        }
        () if first.is_any("WITH") => {
            from("MERGE").filter(|rest| rest.get(1).is_some_and(|word| word.is_any("INTO")))
        }
        () if first.is_any("EXPLAIN") && from("ANALYZE").is_some() => from("INSERT UPDATE DELETE MERGE"),
        () => None,
    };
    let former = plain.as_ref().and_then(|plain| plain.former.clone());
    let further =
        || first.is_any(FURTHER_WRITES).then(|| Request::new(first.text.to_ascii_uppercase(), Kind::Write));
    let request = inner.and_then(statement).or(plain).or_else(further)?;
    let has_effect = |word: &Word| {
        let is_own = || {
            !word.is_any(BUILT_IN)
                && !word.is_any(PURE)
                && !["pg_", "json"].iter().any(|start| word.text.to_ascii_lowercase().starts_with(start))
        };
        word.next == Some('(') && (is_own() || EFFECTS.iter().any(|start| word.text.starts_with(start)))
    };
    let is_write = match request.kind {
        Kind::Read | Kind::Session if first.is_any("SELECT WITH SET VALUES") => {
            words.iter().any(|word| has_effect(word) || word.is_any("INTO"))
        }
        // It may have been prepared on another connection.
        Kind::Commit | Kind::Rollback => from("PREPARED").is_some(),
        _ => first.is_any("PREPARE") && words.get(1).is_some_and(|word| word.is_any("TRANSACTION")),
    };
    Some(Request { kind: if is_write { Kind::Write } else { request.kind }, former, ..request })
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

fn identifier(word: &Word) -> String {
    without_numbers(word.text)
}

/// Partitions and temporary tables have numbers in their names.
pub(super) fn without_numbers(name: &str) -> String {
    let is_constant = |part: &str| {
        part.chars().all(char::is_alphanumeric)
            && part.chars().filter(char::is_ascii_digit).count() <= usize::from(part.len() > 1)
    };
    Vec::from_iter(name.split('_').map(|part| if is_constant(part) { part } else { "*" })).join("_")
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

pub(super) fn after_string(text: &str, quote: char, has_escapes: bool) -> &str {
    let mut chars = text.chars();
    while let Some(c) = chars.next().filter(|c| *c != quote) {
        if c == '\\' && has_escapes {
            chars.next();
        }
    }
    chars.as_str()
}
