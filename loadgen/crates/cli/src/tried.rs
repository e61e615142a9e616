//! What `try` has seen, and the summary with which it ends.

use std::{cell::RefCell, ops::Range};

use loadgen_client::Answered;
use loadgen_console as console;
use loadgen_scenario::workload::Answer;
use tokio::time::Instant;

/// How many names a line of the summary has.
const MAX_NAMES: usize = 8;

/// The lines of the summary.
#[derive(Default)]
pub(super) struct Tried {
    pub(super) works: Vec<String>,
    pub(super) does_not: Vec<String>,
    /// The transcript of a request that has failed.
    pub(super) failure: String,
}

impl Tried {
    /// Lists what works, if there is any.
    pub(super) fn add(&mut self, label: &str, names: impl IntoIterator<Item = impl ToString>) {
        let mut distinct = Vec::new();
        for name in names.into_iter().map(|name| name.to_string()) {
            if !distinct.contains(&name) {
                distinct.push(name);
            }
        }
        let more = distinct.len().saturating_sub(MAX_NAMES);
        distinct.truncate(MAX_NAMES);
        distinct.extend((more > 0).then(|| format!("and {more} more")));
        self.works.extend((!distinct.is_empty()).then(|| format!("{label}: {}", distinct.join(", "))));
    }

    pub(super) fn summary(&self) -> String {
        let parts = [("What works", &self.works), ("What does not", &self.does_not)];
        let part = |(title, lines): (&str, &Vec<String>)| {
            let lines = lines.iter().flat_map(|text| text.lines());
            format!("{title}:\n{}", String::from_iter(lines.map(|line| format!("  {}\n", printable(line)))))
        };
        parts.into_iter().filter(|(_, lines)| !lines.is_empty()).map(part).collect()
    }
}

/// The requests that were sent.
pub(super) struct Sent {
    start: Instant,
    /// When each was under way, in seconds since the start.
    pub(super) requests: RefCell<Vec<(&'static str, Range<f64>)>>,
    /// The transcript of the last request, if that has failed and was not printed.
    failure: RefCell<String>,
}

impl Sent {
    pub(super) fn new(start: Instant) -> Self {
        Self { start, requests: RefCell::default(), failure: RefCell::default() }
    }

    pub(super) async fn note(&self, name: &'static str, request: impl Future<Output = Answered>) -> Answered {
        let from_s = self.start.elapsed().as_secs_f64();
        let answered = request.await;
        self.requests.borrow_mut().push((name, from_s..self.start.elapsed().as_secs_f64()));
        answered
    }

    /// Adds the requests to the summary. If the run `has_failed`, it has ended at the last.
    pub(super) fn add_to(&self, tried: &mut Tried, has_failed: bool) {
        let mut names = Vec::from_iter(self.requests.borrow().iter().map(|(name, _)| *name));
        if has_failed {
            let last = names.pop();
            names.retain(|name| Some(*name) != last);
            tried.does_not.extend(last.map(|name| format!("the requests ended at {name}")));
            tried.failure = self.failure.take();
        }
        tried.add("requests", names);
    }

    /// Prints a transcript with `--verbose`.
    pub(super) fn show(&self, (node, answered): (usize, &Answered)) {
        let line = |line: &String| format!("n{} {}\n", node + 1, printable(line).trim_end());
        let transcript = String::from_iter(answered.transcript.iter().map(line));
        // A closed output is reported with the result.
        let _ = console::print_detail(&transcript);
        let is_needed = answered.answer != Answer::Ok && !console::is_verbose();
        self.failure.replace(if is_needed { transcript } else { String::new() });
    }
}

fn printable(text: &str) -> String {
    text.replace(veil_types::is_unprintable, " ")
}
