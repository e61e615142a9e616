//! Finds what the members logged because of a probe, such as the traceback of its request.

use std::{collections::BTreeSet, fs, path::Path, time::SystemTime};

use loadgen_record::read::{LogLine, message::Message, timed_lines};
use loadgen_scenario::secrets::Secrets;

use super::Broken;

/// How many lines of a member are kept from the start of its output, and how many from the end.
const KEPT: usize = 100;

/// Adds its lines to each finding. Messages that also came in the spans `usual_s`, which had no fault, are left out.
pub(super) fn add(all: &mut [Broken], usual_s: &[(f64, f64)], folder: &Path, started: SystemTime) {
    let members = fs::read_dir(folder.join("nodes")).into_iter().flatten().flatten();
    for member in BTreeSet::from_iter(members.map(|entry| entry.file_name())) {
        let is_within = |line: &LogLine, (from_s, to_s): (f64, f64)| (from_s..to_s).contains(&line.at_s);
        let log = Path::new("nodes").join(&member).join("log.txt");
        let lines = || timed_lines(folder, &log, 0, started);
        let usual = lines().filter(|line| usual_s.iter().any(|span| is_within(line, *span)));
        let usual = BTreeSet::from_iter(usual.map(|line| Message::of(&line.text).gist));
        for broken in all.iter_mut().filter(|broken| broken.is_finding()) {
            let own = lines().filter(|line| {
                is_within(line, broken.span_s) && !usual.contains(&Message::of(&line.text).gist)
            });
            let mut own =
                Vec::from_iter(own.map(|line| line.text).filter(|text| text.contains(char::is_alphanumeric)));
            if own.len() > 2 * KEPT {
                own.splice(KEPT..own.len() - KEPT, ["…".to_owned()]);
            }
            broken.logs.extend(
                own.iter().map(|text| format!("{}  {}", member.display(), Secrets::hide_embedded(text))),
            );
        }
    }
}
