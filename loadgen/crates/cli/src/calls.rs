//! The list of calls that `try` prints. No I/O.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    fmt::Write as _,
    ops::Range,
};

use loadgen_calls::{Access, name::UNNAMED};
use loadgen_record::calls::CallRecord;
use loadgen_scenario::fault::CLIENTS;

use crate::tried::Tried;

/// How many lines each part has at most.
const MAX_LINES: usize = 60;

const WITHOUT_TLS: &str = "To turn it off, start the server with:\n  MySQL: --tls-version=''\n  MariaDB: --skip-ssl\n  PostgreSQL: -c ssl=off\n\
                           Clients that insist on it need ssl-mode=DISABLED or sslmode=disable. Others need a URL such as http:// or amqp://.\n\
                           Without TLS, MySQL's login needs the server's public key: give the client --get-server-public-key, in JDBC \
                           allowPublicKeyRetrieval=true, and in PyMySQL the package cryptography";

/// The calls that each request has caused, and the others. Requests were sent one at a time, so a call belongs to the one
/// that its caller was serving. `sent` has the scenario's names of requests, and when each was under way, s.
pub(super) fn list(calls: &[CallRecord], sent: &[(&str, Range<f64>)]) -> String {
    let (requests, mut others): (Vec<_>, Vec<_>) = calls.iter().partition(|call| call.caller == CLIENTS);
    if others.is_empty() {
        return "no calls between members were seen\n".to_owned();
    }
    let (mut text, mut shown) = (String::new(), BTreeSet::new());
    for request in requests {
        let mut lines = Vec::new();
        take_nested(request, 1, &mut others, &mut lines);
        let own = sent.iter().find(|(_, span)| span.contains(&request.at_s));
        let title =
            own.map_or_else(|| request.name.clone(), |(name, _)| format!("{name} ({})", request.name));
        if !lines.is_empty() && shown.insert((title.clone(), lines.clone())) {
            part(&mut text, &format!("calls for {title}"), &lines);
        }
    }
    let mut seen = BTreeSet::new();
    let mut background = Vec::from_iter(others.iter().map(|call| (&call.caller, line(call, 1))));
    background.retain(|(_, line)| seen.insert(line.clone()));
    background.sort_by_key(|(caller, _)| *caller);
    if !background.is_empty() {
        part(
            &mut text,
            "calls in the background",
            &Vec::from_iter(background.into_iter().map(|(_, line)| line)),
        );
    }
    text
}

/// Names the calls on each link, those that change something first, and says what hides calls.
pub(super) fn note(calls: &[CallRecord], tried: &mut Tried) {
    let (mut links, mut encrypted) = (BTreeMap::<_, Vec<_>>::new(), BTreeSet::new());
    for call in calls.iter().filter(|call| call.caller != CLIENTS) {
        let link = format!("from {} to {}", call.caller, call.callee);
        if call.name == UNNAMED[1] {
            encrypted.insert(link);
        } else {
            links.entry(link).or_default().push(call);
        }
    }
    for (link, mut calls) in links {
        calls.sort_by_key(|call| Reverse(call.access.min(Access::Write)));
        tried.add(&format!("calls {link}"), calls.iter().map(|call| &call.name));
    }
    if !encrypted.is_empty() {
        tried
            .does_not
            .push(format!("TLS hides the calls {}. {WITHOUT_TLS}", Vec::from_iter(encrypted).join(", ")));
    }
}

fn take_nested(outer: &CallRecord, depth: usize, others: &mut Vec<&CallRecord>, lines: &mut Vec<String>) {
    for call in Vec::from_iter(others.extract_if(.., |call| outer.ended_s.is_some() && call.is_within(outer)))
    {
        lines.push(line(call, depth));
        take_nested(call, depth + 1, others, lines);
    }
}

fn line(CallRecord { caller, callee, name, .. }: &CallRecord, depth: usize) -> String {
    format!("{}{caller} -> {callee}: {name}", "  ".repeat(depth))
}

fn part(text: &mut String, title: &str, lines: &[String]) {
    // Writing to a string cannot fail.
    let _ = writeln!(text, "{title}:");
    let mut groups = lines.chunk_by(String::eq);
    for same in groups.by_ref().take(MAX_LINES) {
        let times = if same.len() > 1 { format!(" ({} times)", same.len()) } else { String::new() };
        let _ = writeln!(text, "{}{times}", same[0]);
    }
    if let more @ 1.. = groups.flatten().count() {
        let _ = writeln!(text, "  and {more} more");
    }
}
