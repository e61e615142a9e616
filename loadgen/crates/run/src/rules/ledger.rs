//! Counts what is seen of each property, and keeps the first counter-example. All text is bounded and redacted here.

use std::collections::{BTreeMap, BTreeSet};

use loadgen_data::Violation;
use loadgen_judge::excuses::{self, Excuse};
use loadgen_record::{
    excused::Excused,
    properties::{Ending, Execution, MAX_DETAIL, MAX_NAME, MAX_ROWS, Modality, Properties, Property, Source},
};
use loadgen_scenario::secrets::Secrets;

/// Longer lines are searched for secrets in overlapping parts, since that search is slow.
const MAX_SEARCHED_LINE: usize = 4096;

/// What identifies a property.
pub(super) type Key<'a> = (Source, &'a str, Modality);

/// A member, a client or a command.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Origin {
    pub(super) node: Option<u64>,
    pub(super) name: Option<String>,
}

/// The properties and executions of a run.
#[derive(Default)]
pub(super) struct Ledger {
    secrets: Secrets,
    properties: BTreeMap<(Source, String, Modality), Property>,
    pub(super) executions: Vec<Execution>,
    pub(super) excused: Vec<Excused>,
    /// How many executions were not ok.
    unsuccessful: usize,
    /// The names of the origins in which an assertion has held.
    pub(super) asserting: BTreeSet<String>,
    /// Whether `setup_complete` was reported.
    pub(super) is_set_up: bool,
}

impl Ledger {
    pub(super) fn new(secrets: Secrets) -> Self {
        Self { secrets, ..Self::default() }
    }

    /// A property, which this declares.
    pub(super) fn entry(&mut self, (source, name, kind): Key) -> &mut Property {
        let mut key = (source, head(&self.secrets.redact(name), MAX_NAME), kind);
        if source == Source::Assertion
            && self.properties.len() >= MAX_ROWS / 2
            && !self.properties.contains_key(&key)
        {
            key.1 = format!("all after the first {}", MAX_ROWS / 2);
        }
        self.properties.entry(key).or_insert_with_key(|key| Property::new(source, key.1.clone(), kind))
    }

    /// Records a violation.
    pub(super) fn fail(&mut self, key: Key, at_s: Option<f64>, origin: &Origin, detail: &str) {
        let property = self.entry(key);
        property.failures += 1;
        if property.failures == 1 || at_s.zip(property.at_s).is_some_and(|(new, first)| new < first) {
            let detail = head(&redact(&self.secrets, detail), MAX_DETAIL);
            let property = self.entry(key);
            property.at_s = at_s;
            property.node = origin.node;
            property.origin = origin.name.as_ref().map(|name| head(name, MAX_NAME));
            property.detail = Some(detail);
        }
    }

    /// Records the violation of a rule for data. One of its own replaces one that `follows` another.
    /// The load began at `zero_s`.
    pub(super) fn fail_rule(&mut self, key: Key, zero_s: f64, violation: &Violation) {
        let Violation { harm, follows, at_s, written_s, detail, .. } = violation;
        let property = self.entry(key);
        if property.failures == 0 || (property.follows.is_some() && follows.is_none()) {
            (property.failures, property.harm, property.follows) = (0, Some(*harm), follows.clone());
            property.written_s = written_s.map(|written_s| written_s.max(0.0));
            self.fail(key, Some(zero_s + at_s), &Origin::default(), detail);
        }
    }

    /// Records what would be a violation, but for the judge's excuse and the fault behind it.
    pub(super) fn excuse(
        &mut self,
        key: Key,
        (excuse, fault): (&Excuse, Option<usize>),
        at_s: f64,
        origin: &Origin,
        detail: &str,
    ) {
        let property = self.entry(key);
        property.ignored += 1;
        let subject = property.name.clone();
        // Only the first one is quoted, and redacting is slow.
        let is_first = !self
            .excused
            .iter()
            .any(|one| (&*one.excuse, &one.subject, one.node) == (excuse.name, &subject, origin.node));
        let detail = if is_first { redact(&self.secrets, detail) } else { String::new() };
        Excused {
            excuse: excuse.name.to_owned(),
            source: Some(key.0),
            subject,
            node: origin.node,
            count: 1,
            at_s,
            fault,
            detail,
        }
        .add_to(&mut self.excused);
    }

    /// How many deadlines were missed while the polling may have overloaded the system.
    pub(super) fn missed_in_overload(&self) -> u64 {
        self.excused.iter().filter(|one| one.excuse == excuses::OWN_POLLING).map(|one| one.count).sum()
    }

    /// Records that a result is missing.
    pub(super) fn doubt(&mut self, key: Key, why: &str) {
        if self.entry(key).detail.is_none() {
            self.entry(key).detail = Some(head(&redact(&self.secrets, why), MAX_DETAIL));
        }
        self.entry(key).undecided = true;
    }

    /// Records an execution, whose output is redacted already.
    pub(super) fn add(&mut self, mut execution: Execution) {
        self.unsuccessful += usize::from(execution.ending != Ending::Ok);
        let earlier = if execution.ending == Ending::Ok { self.executions.len() } else { self.unsuccessful };
        if earlier > MAX_ROWS {
            execution.output = String::new();
        }
        self.executions.push(execution);
    }

    /// The properties that are violated so far.
    pub(super) fn violated(&self) -> impl Iterator<Item = &Property> {
        self.properties
            .values()
            .filter(|property| property.status() == loadgen_record::properties::Status::Fail)
    }

    /// Makes all times relative to this one.
    pub(super) fn shift(&mut self, zero_s: f64) {
        let spans = self.executions.iter_mut().flat_map(|one| [&mut one.from_s, &mut one.to_s]);
        let spans = spans.chain(self.excused.iter_mut().map(|one| &mut one.at_s));
        for time in self.properties.values_mut().filter_map(|one| one.at_s.as_mut()).chain(spans) {
            *time = ((*time - zero_s) * 1e3).round() / 1e3;
        }
    }

    pub(super) fn finish(self) -> Properties {
        let mut all = Vec::from_iter(self.properties.into_values());
        all.sort_by_key(Property::status);
        let mut executions = self.executions;
        executions.sort_by_key(|execution| execution.ending == Ending::Ok);
        executions.truncate(MAX_ROWS);
        executions.sort_by(|a, b| a.from_s.total_cmp(&b.from_s));
        for execution in &mut executions {
            execution.name = head(&self.secrets.redact(&execution.name), MAX_NAME);
        }
        Properties { all, executions }
    }
}

/// A text without the scenario's secrets, without what looks like one, and without control characters.
pub(super) fn redact(secrets: &Secrets, text: &str) -> String {
    let text = secrets.redact(text);
    let lines = text.trim().lines().map(|line| {
        let line = line.replace(veil_types::is_unprintable, " ");
        if line.len() <= MAX_SEARCHED_LINE {
            return Secrets::hide_embedded(&line);
        }
        let mut found = Secrets::default();
        for from in (0..line.len()).step_by(MAX_SEARCHED_LINE / 2) {
            found.add_embedded(
                &line[line.floor_char_boundary(from)..line.floor_char_boundary(from + MAX_SEARCHED_LINE)],
            );
        }
        found.redact(&line)
    });
    Vec::from_iter(lines).join("\n")
}

fn head(text: &str, most: usize) -> String {
    match text.chars().nth(most) {
        Some(_) => text.chars().take(most - 1).chain(['…']).collect(),
        None => text.to_owned(),
    }
}

/// The last `most` bytes of a text, or a few less.
pub(super) fn tail(text: &str, most: usize) -> String {
    match text.ceil_char_boundary(text.len().saturating_sub(most)) {
        0 => text.to_owned(),
        from => format!("…{}", &text[from..]),
    }
}
