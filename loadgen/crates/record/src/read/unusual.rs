//! Searches the logs of all services for what is new since a fault, and for the values of a counter-example.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    ops::Range,
    path::Path,
};

use crate::{EventKind, MAX_NODES};

use crate::read::{
    LogLine, RunDirectory,
    log::is_plain,
    message::{Message, Severity},
    quotes::timed_lines,
};

/// How many different messages of a log are remembered.
const MAX_MESSAGES: usize = 10_000;
/// How many new messages of each log are kept, and how many lines with a value.
const MAX_NEW: usize = 14;
const MAX_MENTIONS: usize = 4;
/// Lines with a value count from this long before the fault, s.
const MENTIONS_S: f64 = 10.0;
/// How much of a line is kept, characters.
const MAX_LETTERS: usize = 2000;

/// What one log has to say about a finding.
#[derive(Debug, Default)]
pub struct Unusual {
    /// The service whose log it is.
    pub service: String,
    /// The first line of each message, and how often that came.
    pub lines: Vec<(LogLine, u64)>,
    /// How many lines it logged under load before the fault.
    pub earlier: u64,
    /// The time and the severity of its last line before the finding.
    pub last: Option<(f64, Severity)>,
}

/// Searches the run directory `folder`. `span_s` goes from the fault to the finding, and `hit` has the services of that fault.
pub fn search(
    folder: &Path,
    run: &RunDirectory,
    span_s: &Range<f64>,
    values: &[&str],
    hit: &[String],
) -> Vec<Unusual> {
    let began = run.manifest.load_began.as_deref().and_then(|text| humantime::parse_rfc3339(text).ok());
    let faults = run.events.iter().filter(|event| event.event == EventKind::Fault);
    let calm_until_s = faults.map(|event| event.invoked_s).fold(span_s.start, f64::min);
    let entries = fs::read_dir(folder.join("nodes")).into_iter().flatten().flatten().take(MAX_NODES);
    let names = BTreeSet::from_iter(entries.filter_map(|entry| entry.file_name().into_string().ok()));
    let logs = names.into_iter().filter(|name| is_plain(name)).filter_map(|name| {
        let path = format!("nodes/{name}/log.txt");
        let node = run.manifest.nodes.iter().find(|node| node.log.as_ref() == Some(&path));
        let service = node.map_or(name, |node| run.service_name(node.id));
        let lines = timed_lines(folder, Path::new(&path), 0, began?);
        let found = select(lines, calm_until_s, span_s, values, hit.contains(&service));
        Some(Unusual { service, ..found })
    });
    logs.collect()
}

/// A message is new if it did not come before the first fault of the run. Of a service that `was_hit`, every error counts.
fn select(
    lines: impl Iterator<Item = LogLine>,
    calm_until_s: f64,
    span_s: &Range<f64>,
    values: &[&str],
    was_hit: bool,
) -> Unusual {
    let (mut found, mut usual, mut new) = (Unusual::default(), BTreeSet::new(), BTreeMap::new());
    for (place, mut line) in lines.enumerate().filter(|(_, line)| line.at_s <= span_s.end) {
        line.text.truncate(line.text.floor_char_boundary(MAX_LETTERS));
        let Message { gist, severity, .. } = Message::of(&line.text);
        found.last = Some((line.at_s, severity));
        found.earlier += u64::from((0.0..span_s.start).contains(&line.at_s));
        let is_near = line.at_s >= (span_s.start - MENTIONS_S).max(0.0);
        // An error may also have come while the services were starting.
        if line.at_s < calm_until_s
            && usual.len() < MAX_MESSAGES
            && ((line.at_s >= 0.0 && !was_hit) || severity == Severity::Routine)
        {
            usual.insert(gist.clone());
        }
        if is_near
            && found.lines.len() < MAX_MENTIONS
            && values.iter().any(|value| mentions(&line.text, value))
        {
            found.lines.push((line, 1));
        } else if line.at_s >= span_s.start
            && !gist.is_empty()
            && !usual.contains(&gist)
            && new.len() < MAX_MESSAGES
        {
            new.entry(gist).or_insert((severity, place, (line, 0))).2.1 += 1;
        }
    }
    // The lines around the first serious one are its context, such as a stack trace.
    let mut new = Vec::from_iter(new.into_values());
    let worst = new
        .iter()
        .min_by_key(|(severity, place, _)| (std::cmp::Reverse(*severity), *place))
        .map_or(0, |one| one.1);
    new.sort_by_key(|(severity, place, _)| (*severity == Severity::Routine, place.abs_diff(worst)));
    new.truncate(MAX_NEW);
    new.sort_by_key(|(_, place, _)| *place);
    found.lines.extend(new.into_iter().map(|(.., line)| line));
    found
}

/// Whether a line has a value as a word, or at the end of one like `order:17`. The parts of times and addresses do not
/// count, nor does a process ID in brackets.
fn mentions(line: &str, value: &str) -> bool {
    line.match_indices(value).any(|(at, _)| {
        let (mut before, mut after) = (line[..at].chars().rev(), line[at + value.len()..].chars());
        let sides = [[before.next(), before.next()], [after.next(), after.next()]];
        let is_joined = |[next, beyond]: [Option<char>; 2]| {
            next.is_some_and(|c| {
                c.is_alphanumeric() || (":.-".contains(c) && beyond.is_some_and(char::is_numeric))
            })
        };
        at > 0 && !sides.into_iter().any(is_joined) && sides.map(|side| side[0]) != [Some('['), Some(']')]
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn routine_is_left_out_unless_it_names_the_counter_example() {
        let log = [
            "job 16 done",
            "job 17 done",
            "lost link 1",
            "10:17:17 [17] job 18 done",
            "lost link 2",
            "lost link 3",
            "bye",
        ];
        let lines =
            (0..).zip(log).map(|(at_s, text)| LogLine { at_s: at_s.into(), node: 0, text: text.into() });
        let found = select(lines, 2.0, &(3.0..5.0), &["17"], false);
        let shown = Vec::from_iter(found.lines.iter().map(|(line, count)| (&*line.text, *count)));
        assert_eq!(shown, [("job 17 done", 1), ("lost link 2", 2)]);
    }
}
