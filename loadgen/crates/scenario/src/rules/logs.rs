//! `[logs]`: lines that no member may log.

use std::{error::Error, fmt, sync::Arc};

use regex_automata::{
    Input,
    dfa::{Automaton as _, StartKind, dense},
    nfa::thompson,
    util::syntax,
};

use super::checks::{MAX_CHECKS, by_name};
use crate::{
    document::{Invalid, Item, Section},
    keys::{format::*, table},
};

/// The memory for compiling one pattern, bytes.
const MAX_SIZE: Option<usize> = Some(2 << 20);

table! {
    LogKeys "logs" "`[logs]`" {
        /// panics and failed assertions [fail the run](../testing/rules.md#log-patterns), as sanitizer and race reports always do
        standard: bool = flag().or(false);
        /// regular expressions for further lines that do, by name
        patterns: Vec<(String, Pattern)> = map(text()).read(named_patterns).or_value(Vec::new());
        /// regular expressions for lines that never do
        ignore: Vec<Pattern> = list(text()).read(patterns).or_value(Vec::new());
    }
}

/// The lines that no member may log.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct LogRules {
    /// Whether the standard patterns apply.
    pub has_standard: bool,
    /// The user's own, with their names.
    pub patterns: Vec<(String, Pattern)>,
    /// The exceptions.
    pub ignore: Vec<Pattern>,
}

impl LogRules {
    pub(crate) fn read(root: &Section) -> Result<Self, Invalid> {
        let keys = LogKeys::within(root, "logs")?;
        Ok(Self { has_standard: keys.standard()?, patterns: keys.patterns()?, ignore: keys.ignore()? })
    }
}

/// A regular expression on bytes. Matching takes linear time.
#[derive(Clone)]
pub struct Pattern {
    source: String,
    automaton: Arc<dense::DFA<Vec<u32>>>,
}

impl Pattern {
    /// Compiles one.
    ///
    /// # Errors
    /// If it is malformed or too complex.
    pub fn new(source: &str) -> Result<Self, Box<dyn Error>> {
        let limits = dense::Config::new().dfa_size_limit(MAX_SIZE).determinize_size_limit(MAX_SIZE);
        let automaton = dense::Builder::new()
            .configure(limits.start_kind(StartKind::Unanchored))
            .syntax(syntax::Config::new().unicode(false).utf8(false))
            .thompson(thompson::Config::new().utf8(false).nfa_size_limit(MAX_SIZE))
            .build(source)?;
        Ok(Self { source: source.to_owned(), automaton: Arc::new(automaton) })
    }

    /// Whether it occurs in a line.
    pub fn is_match(&self, line: &[u8]) -> bool {
        matches!(self.automaton.try_search_fwd(&Input::new(line).earliest(true)), Ok(Some(_)))
    }

    fn read(item: &Item) -> Result<Self, Invalid> {
        const EXPECTED: &str = "a regular expression such as 'checksum mismatch|corrupt'";
        let pattern = Self::new(item.string(EXPECTED)?).map_err(|error| {
            let causes = std::iter::successors(Some(&*error), |&error| error.source());
            let cause = causes.last().map(ToString::to_string).unwrap_or_default();
            item.invalid(cause.lines().last().unwrap_or_default().trim_start_matches("error: "), EXPECTED)
        })?;
        if pattern.is_match(b"") && pattern.is_match(b"\0") {
            return Err(item.invalid("matches every line", EXPECTED));
        }
        Ok(pattern)
    }
}

impl PartialEq for Pattern {
    fn eq(&self, other: &Self) -> bool {
        self.source == other.source
    }
}

impl fmt::Debug for Pattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.source.fmt(f)
    }
}

fn named_patterns(table: &Item) -> Result<Vec<(String, Pattern)>, Invalid> {
    let entries = by_name(table, "a table such as { corruption = 'checksum mismatch' }", MAX_CHECKS)?;
    entries.into_iter().map(|(name, item)| Ok((name, Pattern::read(&item)?))).collect()
}

fn patterns(list: &Item) -> Result<Vec<Pattern>, Invalid> {
    const MAX: usize = 64;
    match list.array("a list of regular expressions")? {
        all if all.len() > MAX => Err(list.invalid("is too long", format!("at most {MAX} patterns"))),
        all => all.iter().map(Pattern::read).collect(),
    }
}
