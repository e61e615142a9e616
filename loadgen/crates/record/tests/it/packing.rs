//! However a history is packed, checks are shown what was recorded.

use std::collections::HashMap;

use loadgen_record::{Call, HistoryRecord, Outcome, Reply};
use veil_directory::Refusal;

use evaluation_synthetic::{
    Noise,
    generated::{self, HistoryPlan},
};
use loadgen_record::read::History;

/// An exchange: when it was sent, its number, when it ended, and what was asked and answered, in words.
type Described = (i64, u64, Option<i64>, String, String);

fn asked(call: &Call) -> String {
    match call {
        // It is the same as to set the views to 0.
        Call::Revoke { owner, image, viewer } => {
            asked(&Call::Grant { owner: owner.clone(), image: *image, viewer: viewer.clone(), views: 0 })
        }
        call => format!("{call:?}"),
    }
}

fn asked_as_shown(call: loadgen_record::read::Call<'_>) -> String {
    match call {
        loadgen_record::read::Call::Seal { owner, grants, digest } => {
            let grants: Vec<_> = grants.iter().collect();
            format!("Seal {{ owner: {owner:?}, grants: {grants:?}, digest: {digest:?} }}")
        }
        call => format!("{call:?}"),
    }
}

/// What an outcome means for checks. Without one, the operation may have happened.
fn answered(outcome: Option<&Outcome>) -> String {
    match outcome {
        None
        | Some(
            Outcome::Unknown(_)
            | Outcome::Refused(Refusal::AnsweredBefore { .. })
            | Outcome::Ok(Reply::Declined(Refusal::AnsweredBefore { .. })),
        ) => "Unknown".to_owned(),
        Some(Outcome::Refused(refusal) | Outcome::Ok(Reply::Declined(refusal))) => {
            format!("Refused({refusal:?})")
        }
        Some(Outcome::Failed(_)) => "Nothing".to_owned(),
        Some(Outcome::Ok(Reply::Refused)) => "UsedUp".to_owned(),
        Some(Outcome::Ok(Reply::NotProven)) => "NotProven".to_owned(),
        Some(Outcome::Ok(Reply::Registered | Reply::Listed { .. } | Reply::Images(_) | Reply::Done)) => {
            "Done(Done)".to_owned()
        }
        Some(Outcome::Ok(Reply::Fetched { intact, .. })) => {
            format!("Done(Fetched {{ intact: {intact:?} }})")
        }
        Some(Outcome::Ok(reply)) => format!("Done({reply:?})"),
    }
}

/// Compares a history with its records, one by one.
fn compare(records: &[HistoryRecord]) {
    let ends = records.iter().filter_map(|record| match record {
        HistoryRecord::Complete { op, at_ns, outcome } => Some((*op, (*at_ns, outcome))),
        _ => None,
    });
    let ends: HashMap<u64, (i64, &Outcome)> = ends.collect();
    let (mut recorded, mut listings) = (Vec::<Described>::new(), 0);
    for record in records {
        let HistoryRecord::Invoke { op, at_ns, call, .. } = record else { continue };
        let outcome = ends.get(op).map(|(_, outcome)| *outcome);
        if let Call::Discover { .. } | Call::DiscoverStale { .. } = call {
            listings += usize::from(matches!(outcome, Some(Outcome::Ok(Reply::Images(_)))));
            // Only a refusal says anything else.
            if !matches!(outcome, Some(Outcome::Refused(_) | Outcome::Ok(Reply::Declined(_)))) {
                continue;
            }
        }
        let done_ns = ends.get(op).map(|(done_ns, _)| *done_ns);
        recorded.push((*at_ns, *op, done_ns, asked(call), answered(outcome)));
    }
    recorded.sort_unstable();

    let history = History::join(records.iter().cloned()).unwrap();
    let shown = history.exchanges.iter().map(|one| -> Described {
        (one.sent_ns, one.op, one.done_ns, asked_as_shown(one.call), format!("{:?}", one.shown))
    });
    let shown: Vec<Described> = shown.collect();
    assert_eq!(shown.len(), recorded.len());
    for (shown, recorded) in shown.iter().zip(&recorded) {
        assert_eq!(shown, recorded);
    }
    assert_eq!(history.listings.all.len(), listings);
}

/// The same calls with the answers to others, and some without any: a file may come from anybody.
fn mixed(records: Vec<HistoryRecord>, noise: &mut Noise) -> Vec<HistoryRecord> {
    let outcomes = records.iter().filter_map(|record| match record {
        HistoryRecord::Complete { outcome, .. } => Some(outcome.clone()),
        _ => None,
    });
    let mut outcomes: Vec<Outcome> = outcomes.collect();
    let mut mixed = Vec::with_capacity(records.len());
    for record in records {
        if let HistoryRecord::Complete { op, at_ns, .. } = record {
            let outcome = outcomes.swap_remove((noise.next() % outcomes.len() as u64) as usize);
            if !noise.next().is_multiple_of(8) {
                mixed.push(HistoryRecord::Complete { op, at_ns, outcome });
            }
        } else {
            mixed.push(record);
        }
    }
    mixed
}

#[test]
fn checks_are_shown_what_was_recorded() {
    for seed in 1..=4 {
        let plan = HistoryPlan {
            seed,
            operations: 3_000,
            users: 14,
            overlap: 5,
            unknown_one_in: 20,
            nodes: 1,
            founders_leave: true,
        };
        let records: Vec<HistoryRecord> = generated::records(plan).collect();
        compare(&records);
        compare(&mixed(records, &mut Noise(seed)));
    }
}
