//! Invariant 6, for stale reads: they are no older than they say.
//!
//! A listing with a stated age reflects the directory at some moment between that long before the request and the
//! answer. So it is
//! like any other read, with more time. It is judged separately: each grant is first examined without stale reads, and
//! errors that
//! this finds are reported by `linearizable`. A listing of unknown age guarantees nothing, but shows what existed at
//! some time.

use crate::check::{
    Checker, Evidence, Examined,
    histories::Reads,
    linearizable::{ONE, views_of},
    lists::Lists,
    models::views::{State, Used, Views},
    wgl::{Examination, Found},
};

pub(crate) const CHECKER: Checker = Checker {
    invariants: &[6],
    symptom: "stale reads were wrong or older than stated",
    promise: "a stale read is no older than it claims, and was correct at some time",
    examine,
};

fn examine(evidence: &Evidence<'_>) -> Examined {
    if let Some(reason) = evidence.cut_off() {
        return Examined::nothing_seen(reason);
    }
    let listings = &evidence.history.listings.all;
    let stale = listings.iter().filter(|listing| listing.stale).count() as u64;
    if stale == 0 {
        return Examined::nothing_to_examine("there were no stale reads");
    }
    let histories = evidence.histories();
    let mut examination = Examination::new(histories);
    let (model, from) = (Views::of_user(Used::Ignored), State::NO_IMAGE);
    let (mut wrong_anyway, mut lists) = (0_u64, Lists::stale());
    for grant in histories.stale_grants() {
        let operations = histories.grant(grant, Reads::Stale);
        let mut found = examination.search(&model, &from, &operations, ONE);
        if !matches!(found, Found::Linearizable) {
            let exact = histories.grant(grant, Reads::Exact);
            match examination.search(&model, &from, &exact, ONE) {
                Found::Linearizable => {}
                Found::Violation { .. } => {
                    wrong_anyway += 1;
                    continue;
                }
                undecided => found = undecided,
            }
        }
        lists.add(grant.0, &operations);
        examination.judge(&model, &from, &operations, found, || views_of(grant));
    }
    lists.judge(&mut examination);
    if wrong_anyway > 0 {
        examination.remark(format!(
            "{wrong_anyway} left to linearizable, because they are wrong without stale reads as well"
        ));
    }
    let ageless = listings.iter().filter(|listing| listing.stale && listing.age_ns.is_none()).count();
    if ageless > 0 {
        examination.remark(format!("{ageless} did not know how old they were"));
    }
    examination.conclude(stale, "grants", None)
}
