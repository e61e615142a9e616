//! Why a member exited, according to its own log.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    path::Path,
};

use crate::{
    EventKind, MAX_NODES,
    exits::{self, Exited, Status},
    interruption::Cause,
    problems::Symptom,
};
use loadgen_scenario::{fault::FaultKind, secrets::Secrets};

use crate::read::{
    LogLine, RunDirectory,
    log::is_plain,
    message::{Message, Severity},
    quotes::{lines_of, timed_lines},
};

/// How many lines before an exit are searched. A dump of all threads is long.
const MAX_LINES: usize = 3000;
/// How much of each is kept, characters.
const MAX_LETTERS: usize = 2000;
/// A process usually exits this soon after it has said why, s.
const AT_ONCE_S: f64 = 1.0;
/// An orderly shutdown may take this long, s.
const SHUTDOWN_S: f64 = 10.0;
/// How many lines are quoted on each side of the cause.
const CONTEXT: usize = 12;

/// What a member logged when it exited.
#[derive(Debug, Clone, PartialEq)]
pub struct Exit {
    /// The exception, panic or fatal error; or else the exit status.
    pub cause: Message,
    /// When that was logged, s.
    pub at_s: f64,
    /// The lines around it.
    pub lines: Vec<LogLine>,
}

/// The exits that were recorded beside a log.
pub(crate) fn recorded(folder: &Path, log: &Path) -> Vec<Exited> {
    let lines = lines_of(folder, &log.with_file_name(exits::FILE)).take(MAX_LINES);
    lines.filter_map(|(_, line)| serde_json::from_str(&line).ok()).collect()
}

/// Those of the members that crashed or did not start again. `exits_of` gets the path of a log, and its last lines.
pub(crate) fn read(
    folder: &Path,
    run: &RunDirectory,
    exits_of: impl Fn(&Path, &[LogLine]) -> Vec<Exited>,
) -> BTreeMap<u64, Exit> {
    let crashed = run.problems.iter().filter(|one| one.symptom == Symptom::Crashed);
    let crashed = BTreeSet::from_iter(crashed.filter_map(|one| one.node));
    let mut noticed = BTreeMap::from_iter(crashed.iter().map(|id| (*id, None)));
    for cause in [Cause::Crash, Cause::NotStarted] {
        let found = run.manifest.interruptions.iter().filter(|one| one.cause == cause);
        noticed.extend(found.filter_map(|one| Some((one.member?, one.at_s))));
    }
    let exits = noticed.into_iter().take(MAX_NODES).filter_map(|(id, noticed_s)| {
        let node = run.manifest.nodes.iter().find(|node| node.id == id).and_then(|node| node.log.clone());
        let log = node
            .or_else(|| Some(format!("nodes/{}/log.txt", run.member_name(id))))
            .filter(|path| is_plain(path))?;
        let log = Path::new(&log);
        let lines = last_lines(folder, log, run, id, noticed_s.unwrap_or(f64::INFINITY))?;
        // The log of a container has no exit status. An error from long before the exit does not explain it.
        let is_recent = noticed_s.zip(lines.last()).is_none_or(|(at_s, last)| at_s - last.at_s <= SHUTDOWN_S);
        let has_exited = is_recent && (crashed.contains(&id) || run.manifest.containers.is_some());
        Some((id, explain(&lines, &exits_of(log, &lines), has_exited)?))
    });
    exits.collect()
}

/// What a member logged since a fault last ended it, and before a later heal started it again.
fn last_lines(
    folder: &Path,
    log: &Path,
    run: &RunDirectory,
    id: u64,
    noticed_s: f64,
) -> Option<Vec<LogLine>> {
    let began = humantime::parse_rfc3339(run.manifest.load_began.as_deref()?).ok()?;
    let events = |kind| run.events.iter().filter(move |event| event.node == id && event.event == kind);
    let until_s = events(EventKind::Heal).map(|heal| heal.invoked_s).find(|at_s| *at_s > noticed_s);
    let mut lines = VecDeque::new();
    for line in timed_lines(folder, log, id, began) {
        if until_s.is_some_and(|until_s| line.at_s > until_s) {
            break;
        }
        if lines.len() == MAX_LINES {
            lines.pop_front();
        }
        lines.push_back(LogLine { text: line.text.chars().take(MAX_LETTERS).collect(), ..line });
    }
    let last_s = lines.back()?.at_s;
    let ends = events(EventKind::Fault)
        .filter(|fault| FaultKind::named(&fault.detail).is_some_and(|kind| kind.ends_process()));
    let ends = ends.map(|fault| fault.completed_s).filter(|at_s| *at_s < last_s.min(noticed_s));
    let from_s = ends.fold(last_s - SHUTDOWN_S, f64::max);
    let secrets = run.scenario.cluster.secrets();
    let own = lines.into_iter().filter(|line| line.at_s >= from_s);
    Some(
        own.map(|line| LogLine { text: Secrets::hide_embedded(&secrets.redact(&line.text)), ..line })
            .collect(),
    )
}

/// Unless it `has_exited`, a member may only be slow, and its errors harmless.
fn explain(lines: &[LogLine], exits: &[Exited], has_exited: bool) -> Option<Exit> {
    let status =
        |line: &LogLine| exits.iter().find(|exit| line.text.ends_with(&exit.line)).map(|exit| &exit.status);
    let (last, earlier) = lines.split_last()?;
    let lines = &lines[earlier.iter().rposition(|line| status(line).is_some()).map_or(0, |at| at + 1)..];
    let status = status(last);
    let own = &lines[..lines.len() - usize::from(status.is_some())];
    let texts = Vec::from_iter(own.iter().map(|line| line.text.as_str()));
    let within = |span_s: f64, least: Severity| {
        let from = own.partition_point(|line| line.at_s < last.at_s - span_s);
        Message::worst(&texts[from..])
            .filter(|(_, one)| one.severity >= least)
            .map(|(at, one)| (from + at, one))
    };
    let is_deliberate = status.map_or(has_exited, |status| matches!(status, Status::Code(_)));
    let least = if is_deliberate { Severity::Trouble } else { Severity::Fatal };
    let last_words = || {
        within(AT_ONCE_S, Severity::Routine).filter(|(at, one)| {
            is_deliberate
                && status.is_some()
                && texts[..*at].iter().all(|text| Message::of(text).gist != one.gist)
        })
    };
    let (at, cause) =
        within(AT_ONCE_S, least).or_else(|| within(SHUTDOWN_S, least)).or_else(last_words).or_else(|| {
            let text = status?.to_string();
            Some((own.len(), Message { gist: text.clone(), text, severity: Severity::Fatal }))
        })?;
    let quoted = &lines[at.saturating_sub(CONTEXT)..lines.len().min(at + CONTEXT)];
    Some(Exit { cause, at_s: lines[at].at_s, lines: quoted.to_vec() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cause_is_what_the_last_process_said_last() {
        const EXIT: (f64, &str) = (9.0, "db exited with exit code 1");
        for (log, cause) in [
            (&[(2.0, "BrokenPipeError: x"), (9.0, "log is corrupt"), EXIT][..], Some("log is corrupt")),
            (&[(8.9, "OSError: full"), EXIT, (9.0, "pid 7 runs"), EXIT], Some("pid runs")),
            (&[(4.0, "cannot sync"), (9.0, "bye"), EXIT], Some("cannot sync")),
            (&[(8.8, "request 1"), (8.9, "request 2"), EXIT], Some("exit code 1")),
            (&[(8.9, "ping failed"), (9.0, "db exited with signal 11")], Some("signal 11")),
            (&[(8.9, "ping failed")], None),
        ] {
            let lines =
                Vec::from_iter(log.iter().map(|&(at_s, text)| LogLine { at_s, node: 1, text: text.into() }));
            let exits = crate::read::migrate::exits_in(&lines);
            assert_eq!(explain(&lines, &exits, false).map(|exit| exit.cause.gist).as_deref(), cause);
        }
    }
}
