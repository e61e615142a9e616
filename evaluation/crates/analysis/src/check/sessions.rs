//! Invariant 7, for sessions: an ended session stays ended, and after a change of the key, only the new one is
//! accepted.
//!
//! Each user has a key and sessions, and there must be an order in which every answer about them is correct. This also
//! detects a
//! valid session that is refused.

use crate::check::{
    Checker, Evidence, Examined,
    linearizable::ONE,
    models::sessions::{Sessions, State},
    wgl::Examination,
};

pub(crate) const CHECKER: Checker = Checker {
    invariants: &[7],
    symptom: "sessions were wrongly accepted or refused",
    promise: "a session works until it is ended and never again, and only the current key starts one",
    examine,
};

fn examine(evidence: &Evidence<'_>) -> Examined {
    if let Some(reason) = evidence.cut_off() {
        return Examined::nothing_seen(reason);
    }
    let histories = evidence.histories();
    let operations = histories.session_operations();
    if operations == 0 {
        return Examined::nothing_to_examine("there were no logins or logouts");
    }
    let (mut examination, mut crowded) = (Examination::new(histories), 0_u64);
    let from = State::registered();
    for (user, operations) in histories.sessions() {
        let Some(operations) = operations else {
            crowded += 1;
            continue;
        };
        let found = examination.search(&Sessions, &from, &operations, ONE);
        examination.judge(&Sessions, &from, &operations, found, || format!("sessions of {user}"));
    }
    if crowded > 0 {
        examination
            .remark(format!("{crowded} users left out: they may have had more sessions than a user may"));
    }
    examination.conclude(operations, "users", None)
}
