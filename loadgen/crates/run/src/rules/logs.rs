//! Searches the logs of members for lines that must not be there.

use std::{
    fs::{self, File},
    io::{self, BufRead as _, BufReader, Read as _},
    os::unix::fs::FileExt as _,
    path::Path,
    time::SystemTime,
};

use loadgen_judge::excuses::{Excuse, Hit, Incident, Symptom, explain};
use loadgen_record::properties::{Modality, Source};
use loadgen_scenario::rules::{LogRules, Pattern};

use super::{
    exits::since_start,
    ledger::{Key, Ledger, Origin},
};

/// The standard patterns: the name, whether a correct program may stop in this way when its environment fails, and the
/// expression.
const STANDARD: [(&str, bool, &str); 4] = [
    ("panic", true, r"^panic: |^fatal error: | panicked at |http: panic serving |PANIC:  "),
    (
        "failed assertion",
        true,
        r"Assertion [`'].*' failed|Assertion fail(ed|ure)|ASSERTION FAILED|(^|\.)AssertionError|TRAP: [Ff]ailed|\] Check failed: ",
    ),
    (
        "sanitizer report",
        false,
        r"(ERROR|WARNING): (Address|HWAddress|Leak|Memory|UndefinedBehavior)Sanitizer|:\d+:\d+: runtime error: ",
    ),
    ("data race", false, r"WARNING: (DATA RACE|ThreadSanitizer)"),
];
/// Longer lines are searched in pieces, bytes.
const MAX_LINE: u64 = 1 << 20;
/// How much is read of what follows a match, bytes, and how many lines of that are quoted.
const EXCERPT: (usize, usize) = (8 << 10, 6);
/// Further violations of a pattern are only counted.
const MAX_EXAMINED: u64 = 100;

struct Rule {
    name: String,
    is_fail_stop: bool,
    pattern: Pattern,
}

impl Rule {
    fn key(&self) -> Key<'_> {
        (Source::Log, &self.name, Modality::Unreachable)
    }
}

/// The search of all logs of a run.
pub(super) struct Search<'a> {
    pub(super) settings: &'a LogRules,
    pub(super) faults: &'a [Hit],
    /// When the load began.
    pub(super) started: SystemTime,
    /// When the run began to end its members, s. What they log then does not count.
    pub(super) end_s: f64,
}

impl Search<'_> {
    pub(super) fn run(&self, ledger: &mut Ledger, run: &Path, members: &[Origin]) {
        // No correct program logs the others, so they need not be asked for.
        let standard =
            STANDARD.into_iter().filter(|(_, is_fail_stop, _)| self.settings.has_standard || !is_fail_stop);
        let standard = standard.filter(|_| !members.is_empty());
        let standard = standard.map(|(name, is_fail_stop, source)| Rule {
            name: name.to_owned(),
            is_fail_stop,
            pattern: Pattern::new(source).expect("it is valid"),
        });
        let own = self.settings.patterns.iter().cloned().map(|(name, pattern)| Rule {
            name,
            is_fail_stop: false,
            pattern,
        });
        let rules = Vec::from_iter(standard.chain(own));
        let mut doubt =
            members.is_empty().then(|| "the run has no logs of nodes that were already running".to_owned());
        for member in members.iter().filter(|_| !rules.is_empty()) {
            let name = member.name.as_deref().unwrap_or_default();
            if let Err(error) =
                self.scan(ledger, &rules, member, &run.join("nodes").join(name).join("log.txt"))
            {
                doubt = Some(format!("the log of {name} cannot be read: {error}"));
            }
        }
        // A pattern that nobody asked for is only reported if it matches.
        let is_own = |rule: &Rule| self.settings.patterns.iter().any(|(name, _)| *name == rule.name);
        for rule in rules.iter().filter(|rule| self.settings.has_standard || is_own(rule)) {
            ledger.entry(rule.key());
            doubt.iter().for_each(|why| ledger.doubt(rule.key(), why));
        }
    }

    fn scan(&self, ledger: &mut Ledger, rules: &[Rule], member: &Origin, log: &Path) -> io::Result<()> {
        let file = File::open(log)?;
        let times = std::cell::LazyCell::new(|| self.times(log));
        let (mut reader, mut line, mut offset) = (BufReader::new(&file), Vec::new(), 0);
        while reader.by_ref().take(MAX_LINE).read_until(b'\n', &mut line)? > 0 {
            let text = line.trim_ascii_end();
            for rule in rules.iter().filter(|rule| rule.pattern.is_match(text)) {
                let at_s =
                    times.get(times.partition_point(|(size, _)| *size <= offset)).map(|(_, at_s)| *at_s);
                if at_s > Some(self.end_s)
                    || self.settings.ignore.iter().any(|pattern| pattern.is_match(text))
                {
                    ledger.entry(rule.key()).ignored += 1;
                } else if ledger.entry(rule.key()).failures >= MAX_EXAMINED {
                    ledger.entry(rule.key()).failures += 1;
                } else {
                    let excerpt = excerpt(&file, offset)?;
                    let noticed_s = at_s.unwrap_or(self.end_s);
                    match self.excuse(member, noticed_s, &excerpt).filter(|_| rule.is_fail_stop) {
                        Some(excuse) => ledger.excuse(rule.key(), excuse, noticed_s, member, &excerpt),
                        None => ledger.fail(rule.key(), at_s, member, &excerpt),
                    }
                }
            }
            offset += line.len() as u64;
            line.clear();
        }
        Ok(())
    }

    /// The sizes of a log, and when it had them.
    fn times(&self, log: &Path) -> Vec<(u64, f64)> {
        let text = fs::read_to_string(log.with_extension("times")).unwrap_or_default();
        let times = text.lines().filter_map(|line| {
            let (size, time) = line.split_once(' ')?;
            let since = humantime::parse_rfc3339(time).ok()?.duration_since(self.started);
            Some((
                size.parse().ok()?,
                since.map_or_else(|before| -before.duration().as_secs_f64(), |after| after.as_secs_f64()),
            ))
        });
        times.collect()
    }

    /// The judge's excuse for a member that stops with these lines, and the fault behind it.
    fn excuse(&self, member: &Origin, at_s: f64, excerpt: &str) -> Option<(&'static Excuse, Option<usize>)> {
        // Rust has the message of a panic in a second line.
        let lines = if excerpt.lines().next().is_some_and(|first| first.ends_with(':')) { 2 } else { 1 };
        let message = String::from_iter(excerpt.lines().take(lines)).to_lowercase();
        let incident =
            Incident { member: member.node, at: since_start(at_s), symptom: Symptom::Panic(&message) };
        explain(&incident, self.faults).map(|(excuse, hit)| (excuse, hit.map(|hit| self.faults[hit].fault)))
    }
}

fn excerpt(log: &File, offset: u64) -> io::Result<String> {
    let mut bytes = vec![0; EXCERPT.0];
    let length = log.read_at(&mut bytes, offset)?;
    Ok(Vec::from_iter(String::from_utf8_lossy(&bytes[..length]).lines().take(EXCERPT.1)).join("\n"))
}
