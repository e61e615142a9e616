//! Judges the effect of a request under a fault by its effects without one: is it all or nothing? No I/O.

use std::collections::BTreeSet;

use loadgen_scenario::secrets::is_secret;
use serde::{Deserialize, Serialize};

use crate::{
    effect::{Aspect, Change, Effect, Fact},
    propose::names::{has_word, is_transient},
};

/// The words in the names of the tables and calls that send mail. SMTP has no named calls.
const MAILS: &str = "mail mails email emails tcp";

/// What is known of a request.
#[derive(Debug, Default)]
pub struct Expectation {
    /// Its effects without a fault.
    samples: Vec<Effect>,
    /// The values in those, and in the states on the way to them.
    seen: BTreeSet<(Fact, String)>,
}

/// How an effect is neither all nor nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Judgement {
    /// It has stopped in a state on its way.
    HalfDone,
    /// It is more than everything.
    DoneTwice,
    /// The client saw a success that is not stored.
    Lost,
    /// It may be intended, such as an order that is `cancelled`.
    Review,
}

/// An effect that is neither all nor nothing.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Deviation {
    /// What it amounts to.
    pub judgement: Judgement,
    /// The tables whose new rows differ, or else the tables and calls that do.
    pub subjects: BTreeSet<String>,
    /// What differs, what was expected, and what was found.
    pub differences: Vec<[String; 3]>,
    /// The same for the rows that are as expected.
    pub agreements: Vec<[String; 3]>,
}

/// A fact, with its expected values and those that were found.
#[derive(Clone, Copy)]
struct Compared<'a>(&'a Fact, &'a [String], &'a [String]);

/// Whether both are numbers, and the first is at least as far from zero in the same direction.
fn is_beyond(value: &str, other: &str) -> bool {
    value.parse::<f64>().is_ok_and(|value| other.parse::<f64>().is_ok_and(|other| value / other >= 1.0))
}

fn is_bookkeeping(table: &str) -> bool {
    is_transient(table) || has_word(table, "idempotency")
}

impl Compared<'_> {
    fn is_call(self) -> bool {
        self.0.change == Change::Call
    }

    fn lacks_value(self) -> bool {
        let Self(_, expected, found) = self;
        let count = |values: &[String], value| values.iter().filter(|one| *one == value).count();
        expected.iter().any(|value| count(found, value) < count(expected, value))
    }

    /// Whether each number is beyond the one that was expected.
    fn has_grown(self) -> bool {
        self.1.len() == self.2.len()
            && self.1.iter().zip(self.2).all(|(expected, found)| is_beyond(found, expected))
    }

    fn is_more(self) -> bool {
        match self.0.aspect {
            Aspect::Count => (1..self.2.len()).contains(&self.1.len()),
            Aspect::By(_) => self.has_grown(),
            Aspect::Set(_) | Aspect::Value(_) => false,
        }
    }

    /// Whether a correct application may differ in this: sessions expire, and a retry counts its attempts or repeats a mail.
    fn is_excused(self) -> bool {
        let (Fact { subject, aspect, .. }, lacks) = (self.0, self.lacks_value());
        let is_repeat = !lacks && !self.1.is_empty() && has_word(subject, MAILS);
        // A missing token may be the one that activates an account.
        let is_bookkeeping = is_bookkeeping(subject) && !(lacks && has_word(subject, "token tokens"));
        let is_higher = matches!(aspect, Aspect::Value(_)) && self.1 != self.2 && self.has_grown();
        !self.is_call() && (is_bookkeeping || is_repeat || is_higher)
    }

    fn shown(self) -> [String; 3] {
        let show = |values: &[String]| match &self.0.aspect {
            Aspect::Count | Aspect::Set(_) => values.len().to_string(),
            _ if values.is_empty() => "none".to_owned(),
            Aspect::Value(column) if values.iter().any(|value| is_secret(column, value)) => {
                "[redacted]".to_owned()
            }
            Aspect::Value(_) | Aspect::By(_) => values.join(", "),
        };
        [self.0.to_string(), show(self.1), show(self.2)]
    }
}

impl Expectation {
    /// Adds an effect without a fault.
    pub fn add_sample(&mut self, effect: Effect) {
        self.add_passing(&effect);
        self.samples.push(effect);
    }

    /// Adds a state that the request has reached before any fault.
    pub fn add_passing(&mut self, effect: &Effect) {
        self.seen.extend(
            effect
                .0
                .iter()
                .flat_map(|(fact, values)| values.iter().map(|value| (fact.clone(), value.clone()))),
        );
    }

    /// The facts of the samples and of an effect, apart from those in which the samples differ.
    fn compare<'a>(&'a self, effect: &'a Effect) -> Vec<Compared<'a>> {
        let values = |effect: &'a Effect, fact: &Fact| effect.0.get(fact).map_or(&[][..], Vec::as_slice);
        let Some(first) = self.samples.first() else { return Vec::new() };
        let is_constant =
            |fact: &Fact| self.samples.iter().all(|other| values(other, fact) == values(first, fact));
        let facts = BTreeSet::from_iter(first.0.keys().chain(effect.0.keys()));
        let constant = facts.into_iter().filter(|fact| is_constant(fact) && is_constant(&fact.count()));
        constant.map(|fact| Compared(fact, values(first, fact), values(effect, fact))).collect()
    }

    /// Whether the samples agree on any row.
    pub fn has_rows(&self) -> bool {
        self.compare(&Effect::default()).iter().any(|one| !one.is_call())
    }

    /// The tables in which the samples change different numbers of rows, and which are therefore not checked.
    pub fn varying_tables(&self) -> BTreeSet<String> {
        let facts = self.samples.iter().flat_map(|sample| sample.0.keys());
        let rows = facts.filter(|fact| fact.aspect == Aspect::Count && fact.change != Change::Call);
        let varying =
            rows.filter(|fact| self.samples.iter().any(|one| one.0.get(fact) != self.samples[0].0.get(fact)));
        varying.map(|fact| fact.subject.clone()).collect()
    }

    /// The tables of the samples in which no difference is a finding.
    pub fn excused_tables(&self) -> BTreeSet<String> {
        self.samples
            .iter()
            .flat_map(Effect::tables)
            .filter(|table| is_bookkeeping(table) && !has_word(table, "token tokens"))
            .collect()
    }

    /// Whether an effect has at least some of each kind of rows that the samples agree on.
    pub fn is_like(&self, effect: &Effect) -> bool {
        let mut counts = self.compare(effect).into_iter().filter(|one| one.0.aspect == Aspect::Count);
        counts.all(|one| one.1.is_empty() || !one.2.is_empty() || one.is_excused())
    }

    /// `None` if the effect is everything, or nothing after a failure.
    pub fn judge(&self, effect: &Effect, is_acknowledged: bool) -> Option<Deviation> {
        let all = self.compare(effect);
        let (different, same): (Vec<_>, Vec<_>) = all.iter().copied().partition(|one| one.1 != one.2);
        let is_nothing = all.iter().all(|one| one.2.is_empty() || one.is_call() || one.is_excused());
        // The call may have charged a card, or may only have asked for a price.
        let has_called = all.iter().any(|one| one.is_call() && !one.2.is_empty());
        if different.is_empty() || (is_nothing && !is_acknowledged && !has_called) {
            return None;
        }
        // Some applications run the jobs of earlier requests at the end of later ones.
        let is_job = |one: &Compared| one.0.change == Change::Delete && has_word(&one.0.subject, "job jobs");
        let skips_jobs = different.iter().any(|one| is_job(one) && one.lacks_value());
        let is_of_job = |one: &Compared| {
            skips_jobs && one.0.change != Change::Insert && one.2.is_empty() && !one.is_call()
        };
        let serious =
            Vec::from_iter(different.iter().copied().filter(|one| !one.is_excused() && !is_of_job(one)));
        let is_new = serious.iter().filter(|one| !one.is_more()).any(|Compared(fact, expected, found)| {
            // A second row may have the next position.
            let is_next = |value| is_acknowledged && expected.iter().any(|other| is_beyond(value, other));
            found
                .iter()
                .any(|value| !self.seen.contains(&((*fact).clone(), value.clone())) && !is_next(value))
        });
        let is_incomplete = serious.iter().any(|one| one.lacks_value() && !one.is_more());
        let has_more = serious.iter().any(|one| one.is_more());
        let judgement = match () {
            () if serious.is_empty() || (is_nothing && !is_acknowledged) => Judgement::Review,
            () if is_nothing => Judgement::Lost,
            // The application has seen the call fail, and has chosen to do without it.
            () if is_acknowledged
                && serious.iter().all(|one| one.is_call() && !has_word(&one.0.subject, MAILS)) =>
            {
                Judgement::Review
            }
            () if is_new && is_acknowledged && is_incomplete => Judgement::Lost,
            // In a ledger, a further row undoes the first.
            () if is_new || (has_more && is_incomplete && !is_acknowledged) => Judgement::Review,
            () if has_more => Judgement::DoneTwice,
            () => Judgement::HalfDone,
        };
        let listed = if serious.is_empty() { different } else { serious };
        // The columns of missing rows say nothing more, and neither does a count beside its values.
        let is_implied = |Compared(fact, ..): &Compared| {
            listed.iter().any(|Compared(other, ..)| match (&fact.aspect, &other.aspect) {
                _ if other.count() != fact.count() || fact == other => false,
                (Aspect::Set(column), Aspect::Value(same) | Aspect::By(same)) => column == same,
                (_, aspect) => *aspect == Aspect::Count,
            })
        };
        // Whether shared rows, such as statistics, change alike in all samples is a matter of chance.
        let is_own = |one: &&Compared| one.0.change == Change::Insert;
        let has_own = listed.iter().any(|one| is_own(&one));
        Some(Deviation {
            judgement,
            subjects: listed
                .iter()
                .filter(|one| !has_own || is_own(one))
                .map(|one| one.0.subject.clone())
                .collect(),
            differences: listed.iter().filter(|one| !is_implied(one)).map(|one| one.shown()).collect(),
            agreements: same
                .iter()
                .filter(|one| matches!(one.0.aspect, Aspect::Count | Aspect::By(_)))
                .map(|one| one.shown())
                .collect(),
        })
    }
}
