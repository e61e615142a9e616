//! What the nodes logged around certain moments, on the run's clock. Logs may be huge and contain anything, so only some
//! lines are kept.

use std::{
    collections::HashMap,
    io::{BufRead, BufReader, Read},
    path::Path,
    time::SystemTime,
};

use crate::{Event, EventKind, Manifest, untrusted};

use crate::read::{escape, log::is_plain};

/// Lines are kept from this long before a fault or its healing until this long after it, s.
const BEFORE_S: f64 = 0.5;
const AFTER_S: f64 = 3.0;
/// How much of each log is read, bytes.
const MAX_READ: u64 = 256 << 20;
/// Longer lines are split, bytes.
const MAX_LINE_BYTES: u64 = 64 << 10;
/// The number of lines of each node that all moments share.
const MAX_LINES: usize = 1000;
/// The least and the most that one moment gets of them.
const MIN_SHARE: usize = 6;
const MAX_SHARE: usize = 60;
/// How often a message is kept at one moment, so that routine does not crowd out the rest.
const MAX_REPEATS: usize = 4;
/// A line's own time is more exact than that of its arrival. It is believed if it is at most this much earlier, s.
const MAX_DELAY_S: f64 = 0.25;
/// Maximum length of a line, characters.
const MAX_LETTERS: usize = 300;

/// A line of a node's log.
#[derive(Debug, Clone, PartialEq)]
pub struct LogLine {
    /// When it was logged, seconds since the load began.
    pub at_s: f64,
    /// The node, by number.
    pub node: u64,
    /// The text, without the time.
    pub text: String,
}

impl LogLine {
    /// Whether it says that the node has made or installed a snapshot.
    pub fn is_about_snapshot(&self) -> bool {
        ["a snapshot was made", "a snapshot from the leader was installed"]
            .iter()
            .any(|words| self.text.contains(words))
    }
}

/// Whether a time is so close to an event that a line from then may be related.
pub fn is_around(at_s: f64, happened_s: f64) -> bool {
    (happened_s - BEFORE_S..=happened_s + AFTER_S).contains(&at_s)
}

/// The lines about snapshots, and those around faults and their healing.
pub(crate) fn read(folder: &Path, manifest: &Manifest, events: &[Event]) -> Vec<LogLine> {
    let faults = events.iter().filter(|event| matches!(event.event, EventKind::Fault | EventKind::Heal));
    logs_around(folder, manifest, faults.flat_map(|event| [event.invoked_s, event.completed_s]).collect())
}

/// The lines of all nodes about snapshots and around these moments, in order of time. Empty if it is unknown when the
/// load began.
pub fn logs_around(folder: &Path, manifest: &Manifest, mut moments: Vec<f64>) -> Vec<LogLine> {
    let began = manifest.load_began.as_deref().and_then(|text| humantime::parse_rfc3339(text).ok());
    let Some(began) = began else { return Vec::new() };
    moments.sort_by(f64::total_cmp);
    moments.dedup_by(|later, earlier| *later - *earlier < 0.1);
    let mut lines = Vec::new();
    for node in &manifest.nodes {
        let Some(path) = node.log.as_deref().filter(|path| is_plain(path)) else { continue };
        lines.extend(select(timed_lines(folder, Path::new(path), node.id, began), &moments));
    }
    lines.sort_by(|a, b| a.at_s.total_cmp(&b.at_s));
    lines
}

/// Gives the time before and the time after each moment their share of the lines.
fn select(lines: impl Iterator<Item = LogLine>, moments: &[f64]) -> Vec<LogLine> {
    let share = (MAX_LINES / moments.len().max(1)).clamp(MIN_SHARE, MAX_SHARE);
    let mut windows = HashMap::<(usize, bool), Vec<String>>::new();
    let mut snapshots = 0;
    let is_kept = |line: &LogLine| {
        if line.is_about_snapshot() {
            snapshots += 1;
            return snapshots <= MAX_LINES;
        }
        let next = moments.partition_point(|moment| *moment <= line.at_s);
        let is_near = |moment: &f64| is_around(line.at_s, *moment);
        let is_before = moments.get(next).is_some_and(is_near);
        if !is_before && !moments[..next].last().is_some_and(is_near) {
            return false;
        }
        let kept = windows.entry((next, is_before)).or_default();
        if kept.len() >= share {
            return false;
        }
        let words = line.text.split(|c: char| !c.is_alphanumeric());
        let message: String =
            words.filter(|word| !word.contains(char::is_numeric)).take(MAX_LETTERS).collect();
        let is_new = kept.iter().filter(|other| **other == message).count() < MAX_REPEATS;
        kept.extend(is_new.then_some(message));
        is_new
    };
    let shorten = |line: LogLine| LogLine {
        text: escape::line(&line.text).chars().take(MAX_LETTERS).collect(),
        ..line
    };
    lines.filter(is_kept).map(shorten).collect()
}

/// The lines of a log whose time is known: from `log.times`, or because they begin with it as Veil's do.
pub fn timed_lines(folder: &Path, log: &Path, node: u64, began: SystemTime) -> impl Iterator<Item = LogLine> {
    let arrivals = lines_of(folder, &log.with_extension("times")).filter_map(move |(_, line)| {
        let (size, time) = line.split_once(' ')?;
        Some((size.parse::<u64>().ok()?, seconds(time, began)?))
    });
    let mut arrivals = arrivals.peekable();
    lines_of(folder, log).filter_map(move |(end, line)| {
        while arrivals.next_if(|(size, _)| *size < end).is_some() {}
        let arrived_s = arrivals.peek().map(|(_, at_s)| *at_s);
        let own = line.split_once(' ').and_then(|(time, text)| Some((seconds(time, began)?, text.trim())));
        let own = own.filter(|(at_s, _)| {
            arrived_s.is_none_or(|arrived_s| (0.0..MAX_DELAY_S).contains(&(arrived_s - at_s)))
        });
        let (at_s, text) = own.or(arrived_s.zip(Some(line.as_str())))?;
        (!text.is_empty()).then(|| LogLine { at_s, node, text: text.to_owned() })
    })
}

/// The lines of a file, each with the offset of its end. None if it cannot be read, which the report says elsewhere.
pub(crate) fn lines_of(folder: &Path, path: &Path) -> impl Iterator<Item = (u64, String)> + use<> {
    let mut file = untrusted::open_inside(folder, path).ok().map(|file| BufReader::new(file.take(MAX_READ)));
    let mut end = 0;
    std::iter::from_fn(move || {
        let mut line = Vec::new();
        end += file.as_mut()?.take(MAX_LINE_BYTES).read_until(b'\n', &mut line).ok()? as u64;
        (!line.is_empty()).then(|| (end, String::from_utf8_lossy(&line).trim().replace('\t', " ")))
    })
}

/// A time in RFC 3339 on the run's clock.
fn seconds(time: &str, began: SystemTime) -> Option<f64> {
    Some(match humantime::parse_rfc3339(time).ok()?.duration_since(began) {
        Ok(after) => after.as_secs_f64(),
        Err(before) => -before.duration().as_secs_f64(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::read::copied;

    fn fault_event(kind: EventKind, fault: usize, node: u64, at_s: f64) -> Event {
        copied(evaluation_synthetic::fault_event(copied(kind), fault, node, at_s))
    }

    #[test]
    fn lines_around_a_fault_and_its_healing_are_kept_in_order_of_time() {
        let folder = tempfile::tempdir().unwrap();
        let mut manifest: Manifest = copied(evaluation_synthetic::manifest());
        manifest.load_began = Some("2026-11-21T01:55:40.250Z".into());
        let log = |id: usize, text: &str| {
            let path = format!("nodes/n{id}/log.txt");
            std::fs::create_dir_all(folder.path().join(&path).parent().unwrap()).unwrap();
            std::fs::write(folder.path().join(&path), text).unwrap();
            Some(path)
        };
        manifest.nodes[0].log = log(
            1,
            "2026-11-21T01:55:42.000000Z  INFO long before\n\
             not a line of a log \x1b[2J\n\
             2026-11-21T01:55:50.350000Z  INFO veil: <b>node 3 leads</b> \x1b[2J\n\
             2026-11-21T01:55:54.350000Z  INFO long after\n",
        );
        manifest.nodes[1].log = log(2, "2026-11-21T01:55:50.300000Z  WARN gone\n");
        manifest.nodes[2].log = Some("../../etc/passwd".into());
        let events = [fault_event(EventKind::Fault, 0, 2, 10.0), fault_event(EventKind::Heal, 0, 2, 20.0)];
        let lines = read(folder.path(), &manifest, &events);
        let told: Vec<_> = lines.iter().map(|line| (line.node, line.text.as_str())).collect();
        assert_eq!(told, [(2, "WARN gone"), (1, "INFO veil: <b>node 3 leads</b> \u{fffd}[2J")]);
        assert!((lines[0].at_s - 10.05).abs() < 1e-6, "{lines:?}");
        manifest.load_began = None;
        assert!(read(folder.path(), &manifest, &events).is_empty());
    }

    #[test]
    fn of_an_endless_log_only_some_is_kept() {
        let folder = tempfile::tempdir().unwrap();
        let mut manifest: Manifest = copied(evaluation_synthetic::manifest());
        let line = format!("2026-11-21T01:55:50.300000Z  INFO {}\n", "x".repeat(1000));
        std::fs::write(folder.path().join("log.txt"), line.repeat(MAX_LINES + 10)).unwrap();
        manifest.nodes[0].log = Some("log.txt".into());
        let lines = read(folder.path(), &manifest, &[fault_event(EventKind::Fault, 0, 2, 10.0)]);
        assert_eq!((lines.len(), lines[0].text.chars().count()), (MAX_REPEATS, MAX_LETTERS));
    }

    #[test]
    fn a_rare_line_is_found_by_its_arrival_whatever_its_own_clock_says() {
        let folder = tempfile::tempdir().unwrap();
        let mut manifest: Manifest = copied(evaluation_synthetic::manifest());
        manifest.load_began = Some("2026-11-21T01:55:40Z".into());
        manifest.nodes[0].log = Some("log.txt".into());
        let rare = "1999-01-01T00:00:00Z lease dropped";
        let log = format!("early\n{}{rare}\n", "request 7\n".repeat(5000));
        let times = format!("6 2026-11-21T01:55:41Z\n{} 2026-11-21T01:55:51Z\n", log.len());
        std::fs::write(folder.path().join("log.txt"), log).unwrap();
        std::fs::write(folder.path().join("log.times"), times).unwrap();
        let lines = logs_around(folder.path(), &manifest, vec![10.0]);
        assert_eq!(lines[MAX_REPEATS..], [LogLine { at_s: 11.0, node: 1, text: rare.into() }]);
    }
}
