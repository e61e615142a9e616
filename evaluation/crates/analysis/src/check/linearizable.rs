//! Invariants 2, 3, 6 and 7: there is one order of all operations, each at some moment between its sending and its answer, in
//! which every answer is correct.
//!
//! The history is divided into independent parts (see [`crate::check::histories`]). If each part can be ordered, so can all of them,
//! because linearizability is local. The final states of nodes are the last questions. Operations of unknown outcome took
//! effect at any time after their sending, or never.
//!
//! This finds errors that bounds cannot show: a setting that was lost and later overwritten, a view that was used twice while
//! another one is unknown, an answer that is older than an earlier one, a refusal although there were views left, or an image
//! that is missing in a list.

use loadgen_record::{quantity::thousands, read::Call};

use crate::check::{
    Checker, Evidence, Examined,
    histories::{Contents, Histories},
    lists::Lists,
    models::{
        existence::{self, Existence, Value},
        membership::{self, Membership},
        views::{Holder, State, Used, Views},
    },
    wgl::{Budget, Examination, Found, Operation, Overlap},
};

pub(crate) const CHECKER: Checker = Checker {
    invariants: &[2, 3, 6, 7],
    symptom: "the history is not linearizable",
    promise: "a single order of all operations, each between its request and its answer, explains every answer",
    examine,
};

/// Budget for one object. A configuration takes about 200 bytes, and sixteen times as many are examined as are kept:
/// about 50 MB.
pub(crate) const ONE: Budget = Budget { steps: 20_000_000, configurations: 16_384 };
/// Budget for one object if the number of used views has to be explained as well.
const EXPLAIN_USED: Budget = Budget { steps: 5_000_000, configurations: 4_096 };
/// After that was too little for [`FAILURES`] objects, it will be for many others: they get this.
const EXPLAIN_USED_BRIEFLY: Budget = Budget { steps: 50_000, ..EXPLAIN_USED };
const FAILURES: u64 = 2;

fn examine(evidence: &Evidence<'_>) -> Examined {
    if let Some(reason) = evidence.cut_off() {
        // If parts of the history are missing, they may explain anything.
        return Examined::nothing_seen(reason);
    }
    let histories = evidence.histories();
    let mut examination = Examination::new(histories);
    exist(&mut examination, histories);
    let (mut used_ignored, mut lists, mut overlap) = (0, Lists::exact(), Overlap::default());
    for (grant, operations) in histories.grants() {
        lists.add(grant.0, &operations);
        let subject = || views_of(grant);
        overlap.add(&operations);
        counts(&mut examination, Holder::User, &operations, &mut used_ignored, subject);
    }
    for ((image, group), operations) in histories.group_grants() {
        lists.add(image, &operations);
        let subject = || format!("views of image {image} by group {group}");
        overlap.add(&operations);
        counts(&mut examination, Holder::Group, &operations, &mut used_ignored, subject);
    }
    for ((group, user), operations) in histories.memberships() {
        let from = membership::State::Outside;
        let found = examination.search(&Membership, &from, &operations, ONE);
        examination.judge(&Membership, &from, &operations, found, || format!("{user} in group {group}"));
    }
    lists.examine(evidence, &mut examination);
    let (overlapped, most) = overlap.finish();
    let (overlapped, most) = (thousands(overlapped), thousands(most));
    examination.remark(format!(
        "{overlapped} overlapped another on their grant, with at most {most} in flight on one"
    ));
    remark(&mut examination, evidence, histories, used_ignored);
    let unseen: Vec<String> = evidence.blind_spot().into_iter().chain(left_out(histories)).collect();
    let unseen = (!unseen.is_empty()).then(|| unseen.join("; "));
    examination.conclude(histories.operations, "users, images, grants and groups", unseen)
}

/// The objects for which no order was searched, in words. No other check examines them as closely.
fn left_out(histories: &Histories<'_>) -> impl Iterator<Item = String> {
    let counts = [
        (histories.unsteady_groups(), "groups were not checked: their founder may have left"),
        (
            histories.overrun_groups(),
            "groups were not checked: some of the requests to join them may have been dropped",
        ),
        (
            histories.vague_grants(),
            "grants were not checked: too many sealings of unknown outcome may have created their image",
        ),
    ];
    counts
        .into_iter()
        .filter(|(count, _)| *count > 0)
        .map(|(count, what)| format!("{} {what}", thousands(count)))
}

/// Users, groups and images are created once, and stay.
fn exist(examination: &mut Examination<'_, Histories<'_>>, histories: &Histories<'_>) {
    let once = |making: &str, made: &str| Existence {
        values: vec![Value { making: making.to_owned(), made: made.to_owned() }],
    };
    let model = once("registers", "registered");
    for (user, from, operations) in histories.users() {
        let found = examination.search(&model, &from, &operations, ONE);
        examination.judge(&model, &from, &operations, found, || format!("user {user}"));
    }
    let model = once("founds it", "founded");
    for (group, from, operations) in histories.groups() {
        let found = examination.search(&model, &from, &operations, ONE);
        examination.judge(&model, &from, &operations, found, || format!("group {group}"));
    }
    let mut contents = Contents::of(histories);
    let model = Existence { values: std::mem::take(&mut contents.words) };
    let from = existence::State::Absent;
    for (image, operations) in histories.images(&contents) {
        let found = examination.search(&model, &from, &operations, ONE);
        examination.judge(&model, &from, &operations, found, || format!("image {image}"));
    }
}

/// Examines the views that a user or a group has of an image. Counts it in `used_ignored` if the number of used
/// views was left to the check `quota`.
fn counts(
    examination: &mut Examination<'_, Histories<'_>>,
    holder: Holder,
    operations: &[Operation<Views>],
    used_ignored: &mut u64,
    subject: impl Fn() -> String,
) {
    let from = State::NO_IMAGE;
    let model = Views { holder, used: Used::Explained };
    let budget = if *used_ignored < FAILURES { EXPLAIN_USED } else { EXPLAIN_USED_BRIEFLY };
    let found = examination.search(&model, &from, operations, budget);
    if !matches!(found, Found::Undecided(_)) {
        examination.judge(&model, &from, operations, found, subject);
        return;
    }
    let model = Views { holder, used: Used::Ignored };
    let found = examination.search(&model, &from, operations, ONE);
    examination.judge(&model, &from, operations, found, subject);
    *used_ignored += u64::from(found == Found::Linearizable);
}

pub(crate) fn views_of((image, viewer): crate::check::histories::GrantKey<'_>) -> String {
    format!("views of image {image} by {viewer}")
}

/// Whether it concerns what nodes report about groups and requests for views.
fn is_social(call: Call<'_>) -> bool {
    matches!(
        call,
        Call::AskForViews { .. }
            | Call::AnswerRequest { .. }
            | Call::CreateGroup { .. }
            | Call::AskToJoin { .. }
            | Call::AnswerJoin { .. }
            | Call::LeaveGroup { .. }
            | Call::RemoveMember { .. }
            | Call::ListMembers { .. }
            | Call::GrantToGroup { .. }
            | Call::ViewInGroup { .. }
    )
}

/// Says what was not examined.
fn remark(
    examination: &mut Examination<'_, Histories<'_>>,
    evidence: &Evidence<'_>,
    histories: &Histories<'_>,
    used_ignored: u64,
) {
    let history = evidence.history;
    let counts = [
        (used_ignored, "grants: only quota checked how many views were used"),
        (
            histories.unclear_grants(),
            "grants: only quota checked them, because users had views of their own and of a group",
        ),
        (
            histories.crowded_owners(),
            "owners: requests to them for views were not checked, because some may have been dropped",
        ),
    ];
    for (count, what) in counts.into_iter().filter(|(count, _)| *count > 0) {
        examination.remark(format!("{} {what}", thousands(count)));
    }
    let has_social = || history.exchanges.iter().any(|exchange| is_social(exchange.call));
    if evidence.readback.is_some() && !histories.has_read_social() && has_social() {
        examination.remark("groups and requests were not read back".to_owned());
    }
    let samples = [
        (history.listings.sample.one_in(), "listings of images"),
        (history.exchanges.named.one_in().max(histories.member_lists_one_in() as u64), "lists of members"),
    ];
    for (one_in, what) in samples.into_iter().filter(|(one_in, _)| *one_in > 1) {
        examination.remark(format!("only one in {} {what} was checked", thousands(one_in)));
    }
}
