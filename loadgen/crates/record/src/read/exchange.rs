//! Requests with their answers, in packed form. There are many, and most of them are short.

use crate::Outcome;

use crate::read::{
    answer::{LongAnswer, Observed, PackedAnswer},
    call::{Call, PackedCall},
    sample::Sample,
    sort::sort,
    words::{Glossary, Words},
};

/// Maximum number of members and notices that all answers may contain together: about 150 bytes each, 300 MB in total.
/// If there are
/// more, some answers lose theirs.
const MAX_NAMED: usize = 1 << 21;
/// Stands for the end of an exchange of which none was recorded.
const NEVER_NS: i64 = i64::MIN;

/// The request and the answer of an operation. Times are nanoseconds since the first stage began.
#[derive(Debug, Clone, Copy)]
pub struct Exchange<'a> {
    /// The operation's number.
    pub op: u64,
    /// When it was sent.
    pub sent_ns: i64,
    /// When it ended; `None` if no end was recorded.
    pub done_ns: Option<i64>,
    /// What the user asked for.
    pub call: Call<'a>,
    /// What the answer shows about the directory.
    pub shown: Observed<'a>,
}

impl Exchange<'_> {
    /// Whether it may have taken effect although no answer says so.
    pub fn is_unknown(&self) -> bool {
        matches!(self.shown, Observed::Unknown)
    }

    /// Whether it was done.
    pub fn is_done(&self) -> bool {
        matches!(self.shown, Observed::Done(_))
    }
}

/// A packed exchange.
#[derive(Debug, Clone, Copy, PartialEq)]
struct Row {
    op: u64,
    sent_ns: i64,
    done_ns: i64,
    call: PackedCall,
    answer: PackedAnswer,
}

/// Everything that was said.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Exchanges {
    /// In order of sending.
    rows: Vec<Row>,
    words: Words,
    long: Vec<LongAnswer>,
    /// The operations whose answers still have their members and notices.
    pub named: Sample,
    /// The operations of a standard workload, which are not among the rows.
    pub standard: Box<crate::read::standard::StandardHistory>,
}

impl Exchanges {
    /// All of them, in order of sending.
    pub fn iter(&self) -> impl Iterator<Item = Exchange<'_>> + Clone {
        self.rows.iter().map(move |row| self.show(row))
    }

    /// The exchange with this index.
    pub fn at(&self, place: u32) -> Exchange<'_> {
        self.show(&self.rows[place as usize])
    }

    fn show(&self, row: &Row) -> Exchange<'_> {
        Exchange {
            op: row.op,
            sent_ns: row.sent_ns,
            done_ns: Some(row.done_ns).filter(|done_ns| *done_ns != NEVER_NS),
            call: row.call.show(&self.words),
            shown: row.answer.show(&self.words, &self.long),
        }
    }
}

/// Packs exchanges as they come.
#[derive(Debug, Default)]
pub(crate) struct Packer {
    packed: Exchanges,
    glossary: Glossary,
    /// The number of members and notices so far.
    named: usize,
}

impl Packer {
    /// Adds a request. Returns its index, for the answer.
    pub(crate) fn ask(&mut self, op: u64, sent_ns: i64, call: crate::Call) -> usize {
        let call = PackedCall::pack(call, &mut self.glossary);
        self.packed.rows.push(Row { op, sent_ns, done_ns: NEVER_NS, call, answer: PackedAnswer::Unknown });
        self.packed.rows.len() - 1
    }

    /// Adds the answer to a request.
    pub(crate) fn answer(&mut self, place: usize, done_ns: i64, outcome: Outcome) {
        let answer = PackedAnswer::pack(outcome, &mut self.glossary, &mut self.packed.long);
        let row = &mut self.packed.rows[place];
        (row.done_ns, row.answer) = (done_ns, answer);
        let (op, packed) = (row.op, &mut self.packed);
        if let PackedAnswer::Long(place) = answer {
            let long = &mut packed.long[place as usize];
            if !packed.named.keeps(op) {
                long.forget_named();
            }
            self.named += long.named();
        }
        while self.named > MAX_NAMED {
            self.thin();
        }
    }

    /// Removes members and notices from half of the answers that still have them.
    fn thin(&mut self) {
        let Exchanges { rows, long, named, .. } = &mut self.packed;
        named.thin();
        for row in rows.iter().filter(|row| !named.keeps(row.op)) {
            if let PackedAnswer::Long(place) = row.answer {
                long[place as usize].forget_named();
            }
        }
        self.named = long.iter().map(LongAnswer::named).sum();
    }

    pub(crate) fn finish(self) -> Exchanges {
        let mut packed = self.packed;
        packed.words = self.glossary.words;
        sort(&mut packed.rows, |row| (row.sent_ns, row.op));
        packed
    }
}

#[cfg(test)]
mod tests {
    use veil_directory::Refusal;
    use veil_types::ImageId;

    use super::*;
    use crate::read::Reply;

    /// Packs calls with their answers, each sent a nanosecond after the one before.
    fn packed(calls: Vec<(crate::Call, Option<Outcome>)>) -> Exchanges {
        let mut packer = Packer::default();
        for (op, (call, outcome)) in (0..).zip(calls) {
            let place = packer.ask(op, op as i64, call);
            if let Some(outcome) = outcome {
                packer.answer(place, op as i64 + 5, outcome);
            }
        }
        packer.finish()
    }

    #[test]
    fn what_was_asked_and_answered_comes_back() {
        let (anna, ben, image) = ("anna".to_owned(), "ben".to_owned(), ImageId(7));
        let grants = vec![(ben.clone(), 3), ("carl".to_owned(), 0)];
        let seal = crate::Call::Seal { owner: anna.clone(), grants, digest: [9; 32] };
        let view = || crate::Call::View { viewer: ben.clone(), image };
        let revoke = crate::Call::Revoke { owner: anna, image, viewer: ben.clone() };
        let used_up = Refusal::QuotaUsedUp { image, viewer: "ben".parse().unwrap() };
        let exchanges = packed(vec![
            (seal, Some(Outcome::Ok(crate::Reply::Sealed { image, intact: Some(true) }))),
            (view(), Some(Outcome::Refused(used_up.clone()))),
            (view(), None),
            (revoke, Some(Outcome::Ok(crate::Reply::Granted { views_left: 0 }))),
        ]);
        let calls: Vec<Exchange<'_>> = exchanges.iter().collect();
        let Call::Seal { owner: "anna", grants, digest: [9, ..] } = calls[0].call else {
            panic!("{:?}", calls[0].call)
        };
        assert_eq!(grants.iter().collect::<Vec<_>>(), [("ben", 3), ("carl", 0)]);
        assert_eq!(calls[0].shown, Observed::Done(Reply::Sealed { image, intact: Some(true) }));
        assert_eq!((calls[1].shown, calls[1].done_ns), (Observed::Refused(&used_up), Some(6)));
        assert_eq!((calls[2].shown, calls[2].done_ns), (Observed::Unknown, None));
        assert!(matches!(calls[3].call, Call::Grant { owner: "anna", viewer: "ben", views: 0, .. }));
        assert!(size_of::<Row>() <= 56, "{}", size_of::<Row>());
    }

    #[test]
    fn where_replies_name_too_much_some_name_nothing() {
        let list = || crate::Call::ListMembers { user: "anna".into(), group: "chess".into() };
        let members = vec![String::new(); MAX_NAMED / 8];
        let named = || Some(Outcome::Ok(crate::Reply::Members { members: members.clone(), whole: true }));
        let exchanges = packed((0..20).map(|_| (list(), named())).collect());
        let left = exchanges.iter().filter(|one| {
            matches!(one.shown, Observed::Done(Reply::Members { members: [_, ..], whole: true }))
        });
        assert!((1..=8).contains(&left.count()) && exchanges.named.one_in() > 1);
    }
}
