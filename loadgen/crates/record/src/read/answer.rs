//! Answers in packed form. Most of them are short; the others are stored separately.

use crate::Outcome;
use veil_directory::{Notice, Refusal};
use veil_types::ImageId;

use crate::read::words::{Glossary, ImageNumber, Part, Words};

/// What an exchange shows about the directory.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Observed<'a> {
    /// It was done, or the question was answered.
    Done(Reply<'a>),
    /// It was refused, and nothing has changed. The refusal shows the state of the directory.
    Refused(&'a Refusal),
    /// A view was refused: none were left.
    UsedUp,
    /// The user's key is not the one that was used as proof.
    NotProven,
    /// It may have happened, at any time after it was sent.
    Unknown,
    /// It had no effect, for a reason outside the directory.
    Nothing,
}

/// The answer. [`crate::Reply`] describes the variants.
#[derive(Debug, Clone, Copy, PartialEq)]
#[expect(missing_docs, reason = "the recorded type has them")]
pub enum Reply<'a> {
    Sealed {
        image: ImageId,
        intact: Option<bool>,
    },
    Viewed {
        views_left: u32,
        intact: Option<bool>,
    },
    Granted {
        views_left: u32,
    },
    Members {
        members: &'a [String],
        whole: bool,
    },
    Inbox {
        notices: &'a [(u64, Notice)],
        whole: bool,
        dropped: u64,
    },
    Fetched {
        intact: Option<bool>,
    },
    Told {
        left: u32,
        used: u64,
    },
    Thumbnail {
        intact: bool,
    },
    /// The request was carried out, and there is no further information.
    Done,
}

/// A packed answer.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum PackedAnswer {
    Unknown,
    Nothing,
    UsedUp,
    NotProven,
    Done,
    Sealed {
        image: ImageNumber,
        intact: Option<bool>,
    },
    Viewed {
        views_left: u32,
        intact: Option<bool>,
    },
    Granted {
        views_left: u32,
    },
    Fetched {
        intact: Option<bool>,
    },
    Thumbnail {
        intact: bool,
    },
    /// The index among the long answers.
    Long(u32),
}

/// An answer that needs more space.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum LongAnswer {
    Refused(Refusal),
    Members { members: Vec<String>, whole: bool },
    Inbox { notices: Vec<(u64, Notice)>, whole: bool, dropped: u64 },
    Told { left: u32, used: u64 },
}

impl PackedAnswer {
    /// Packs an answer. Long answers are added to `others`.
    pub(crate) fn pack(outcome: Outcome, glossary: &mut Glossary, others: &mut Vec<LongAnswer>) -> Self {
        use crate::Reply;
        let long = match outcome {
            Outcome::Unknown(_) => return Self::Unknown,
            Outcome::Failed(_) => return Self::Nothing,
            // The first answer is unknown, so the request may have been carried out.
            Outcome::Refused(Refusal::AnsweredBefore { .. })
            | Outcome::Ok(Reply::Declined(Refusal::AnsweredBefore { .. })) => return Self::Unknown,
            Outcome::Refused(refusal) | Outcome::Ok(Reply::Declined(refusal)) => LongAnswer::Refused(refusal),
            Outcome::Ok(Reply::Refused) => return Self::UsedUp,
            Outcome::Ok(Reply::NotProven) => return Self::NotProven,
            Outcome::Ok(Reply::Sealed { image, intact }) => {
                return Self::Sealed { image: image.pack(glossary), intact };
            }
            Outcome::Ok(Reply::Viewed { views_left, intact }) => {
                return Self::Viewed { views_left, intact };
            }
            Outcome::Ok(Reply::Granted { views_left }) => return Self::Granted { views_left },
            Outcome::Ok(Reply::Fetched { intact, .. }) => return Self::Fetched { intact },
            Outcome::Ok(Reply::Thumbnail { intact }) => return Self::Thumbnail { intact },
            Outcome::Ok(Reply::Members { members, whole }) => LongAnswer::Members { members, whole },
            Outcome::Ok(Reply::Inbox { notices, whole, dropped }) => {
                LongAnswer::Inbox { notices, whole, dropped }
            }
            Outcome::Ok(Reply::Told { left, used }) => LongAnswer::Told { left, used },
            Outcome::Ok(
                Reply::Registered | Reply::Listed { .. } | Reply::Images(_) | Reply::Done | Reply::Value(_),
            ) => {
                return Self::Done;
            }
        };
        others.push(long);
        Self::Long(others.len() as u32 - 1)
    }

    /// The answer, given all `long` answers.
    pub(crate) fn show<'a>(self, words: &Words, long: &'a [LongAnswer]) -> Observed<'a> {
        match self {
            Self::Unknown => Observed::Unknown,
            Self::Nothing => Observed::Nothing,
            Self::UsedUp => Observed::UsedUp,
            Self::NotProven => Observed::NotProven,
            Self::Done => Observed::Done(Reply::Done),
            Self::Sealed { image, intact } => {
                Observed::Done(Reply::Sealed { image: ImageId::show(image, words), intact })
            }
            Self::Viewed { views_left, intact } => Observed::Done(Reply::Viewed { views_left, intact }),
            Self::Granted { views_left } => Observed::Done(Reply::Granted { views_left }),
            Self::Fetched { intact } => Observed::Done(Reply::Fetched { intact }),
            Self::Thumbnail { intact } => Observed::Done(Reply::Thumbnail { intact }),
            Self::Long(place) => long[place as usize].show(),
        }
    }
}

impl LongAnswer {
    /// The number of members or notices in it.
    pub(crate) fn named(&self) -> usize {
        match self {
            Self::Members { members, .. } => members.len(),
            Self::Inbox { notices, .. } => notices.len(),
            Self::Refused(_) | Self::Told { .. } => 0,
        }
    }

    /// Removes its members or notices, as if the list had been cut off before the first one.
    pub(crate) fn forget_named(&mut self) {
        match self {
            Self::Members { members, whole } => (*members, *whole) = (Vec::new(), false),
            Self::Inbox { notices, whole, .. } => (*notices, *whole) = (Vec::new(), false),
            Self::Refused(_) | Self::Told { .. } => {}
        }
    }

    fn show(&self) -> Observed<'_> {
        Observed::Done(match self {
            Self::Refused(refusal) => return Observed::Refused(refusal),
            Self::Members { members, whole } => Reply::Members { members, whole: *whole },
            Self::Inbox { notices, whole, dropped } => {
                Reply::Inbox { notices, whole: *whole, dropped: *dropped }
            }
            Self::Told { left, used } => Reply::Told { left: *left, used: *used },
        })
    }
}
