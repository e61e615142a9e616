//! What the nodes logged around faults, and about snapshots. Logs may be huge and contain anything, so only their first megabytes are read,
//! and only
//! some lines are kept.

use std::{
    io::{BufRead, BufReader, Read},
    path::Path,
    time::SystemTime,
};

use loadgen_record::{Event, EventKind, Manifest, untrusted};

use crate::{escape, log::is_plain};

/// Lines are kept from this long before a fault or its healing until this long after it, s.
const BEFORE_S: f64 = 0.5;
const AFTER_S: f64 = 3.0;
/// How much of each log is read, bytes. A node that only logs events takes days to write this much.
const MAX_READ: u64 = 8 << 20;
/// Maximum number of lines of each node.
const MAX_LINES: usize = 1000;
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

/// The lines about snapshots and those around faults and their healing, from all logs that the manifest lists, in order of time. Empty if it is
/// unknown when
/// the load began.
pub(crate) fn read(folder: &Path, manifest: &Manifest, events: &[Event]) -> Vec<LogLine> {
    let began = manifest.load_began.as_deref().and_then(|text| humantime::parse_rfc3339(text).ok());
    let Some(began) = began else { return Vec::new() };
    let moments = events.iter().filter(|event| matches!(event.event, EventKind::Fault | EventKind::Heal));
    let mut moments: Vec<f64> = moments.map(|event| event.completed_s).collect();
    moments.sort_by(f64::total_cmp);
    let mut lines = Vec::new();
    for node in &manifest.nodes {
        let Some(path) = node.log.as_deref().filter(|path| is_plain(path)) else { continue };
        // The section with the end of the log says that it cannot be read.
        let Ok(file) = untrusted::open_inside(folder, Path::new(path)) else { continue };
        let all = BufReader::new(file.take(MAX_READ)).split(b'\n').map_while(Result::ok);
        let near = all.filter_map(|line| parse(&line, node.id, began)).filter(|line| {
            // The last event that had happened by then, or was about to.
            let next = moments.partition_point(|moment| *moment <= line.at_s + BEFORE_S);
            line.is_about_snapshot() || (next > 0 && is_around(line.at_s, moments[next - 1]))
        });
        lines.extend(near.take(MAX_LINES));
    }
    lines.sort_by(|a: &LogLine, b| a.at_s.total_cmp(&b.at_s));
    lines
}

/// A line that begins with its time, as nodes write it: `2026-12-23T20:40:05.123456Z  INFO …`.
fn parse(line: &[u8], node: u64, began: SystemTime) -> Option<LogLine> {
    let text = String::from_utf8_lossy(line);
    let (time, text) = text.trim_start().split_once(' ')?;
    let time = humantime::parse_rfc3339(time).ok()?;
    let at_s = match time.duration_since(began) {
        Ok(after) => after.as_secs_f64(),
        Err(before) => -before.duration().as_secs_f64(),
    };
    let text: String = escape::line(text.trim()).chars().take(MAX_LETTERS).collect();
    Some(LogLine { at_s, node, text })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::synthetic::{self, fault_event};

    #[test]
    fn lines_around_a_fault_and_its_healing_are_kept_in_order_of_time() {
        let folder = tempfile::tempdir().unwrap();
        let mut manifest = synthetic::manifest();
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
        let mut manifest = synthetic::manifest();
        let line = format!("2026-11-21T01:55:50.300000Z  INFO {}\n", "x".repeat(1000));
        std::fs::write(folder.path().join("log.txt"), line.repeat(MAX_LINES + 10)).unwrap();
        manifest.nodes[0].log = Some("log.txt".into());
        let lines = read(folder.path(), &manifest, &[fault_event(EventKind::Fault, 0, 2, 10.0)]);
        assert_eq!((lines.len(), lines[0].text.chars().count()), (MAX_LINES, MAX_LETTERS));
    }
}
