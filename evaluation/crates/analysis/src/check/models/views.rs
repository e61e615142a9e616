//! The views that a user or a group has of one image: a counter that is set and decreased. A user may also ask the
//! owner for more.
//!
//! If a view may have been taken from either of two grants, there is no model for them.

use crate::check::wgl::{Count, Model};

/// The model of one grant.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Views {
    pub holder: Holder,
    pub used: Used,
}

/// Who has the views.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Holder {
    /// A single user.
    User,
    /// The members of a group together. Revoking views that were never granted creates no grant.
    Group,
}

/// What to do with the number of used views that nodes report at the end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Used {
    /// It must be explained like every other answer. This takes a state for each possible number of views of unknown
    /// outcome.
    Explained,
    /// It is left to the check `quota`, which compares bounds.
    Ignored,
}

/// The state of the views.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct State {
    pub grant: Grant,
    /// Whether a request for views is waiting, if known.
    pub asked: Option<bool>,
}

impl State {
    /// Before the image is sealed.
    pub(crate) const NO_IMAGE: Self = Self { grant: Grant::NoImage, asked: Some(false) };
}

/// The state of a grant.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Grant {
    /// Unknown.
    Anything,
    /// The image does not exist.
    NoImage,
    /// The holder has no grant.
    None,
    /// A grant of the image.
    Views {
        /// The number of views left.
        left: u32,
        /// The number of views used, if known.
        used: Option<u64>,
    },
}

/// An operation on the grant.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Call {
    /// The image is sealed, with this many views, if any.
    Seal(Option<u32>),
    /// The owner sets the views left.
    Set(u32),
    /// The image is opened.
    Take,
    /// The user asks for views.
    Ask,
    /// The owner answers with this many views, or refuses.
    Answer(Option<u32>),
    /// The user lists their images.
    List,
    /// The user lists their images, and accepts a stale answer.
    ListStale,
    /// Looks up the current state.
    Read,
}

/// The answer to an operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Reply {
    /// The operation had its effect.
    Done,
    /// The key was released or the views were set, and this many are left.
    Left(u32),
    /// No view is left.
    UsedUp,
    /// At least one is left: the file can be fetched.
    SomeLeft,
    /// The image does not exist.
    NoImage,
    /// The holder has no grant.
    NoGrant,
    /// A grant of the image.
    Grant {
        /// The number of views left.
        left: u32,
        /// The number of views used.
        used: u64,
    },
    /// The image is in the list, with this many views left.
    Listed(u32),
    /// The image is not in the list.
    NotListed,
    /// Whether a request for views is waiting.
    Asked(bool),
}

impl Reply {
    /// Whether it only reports the state, and changed nothing.
    fn is_fact(self) -> bool {
        !matches!(self, Self::Done | Self::Left(_))
    }
}

impl Views {
    pub(crate) fn of_user(used: Used) -> Self {
        Self { holder: Holder::User, used }
    }

    fn views(&self, left: u32, used: Option<u64>) -> Grant {
        Grant::Views { left, used: used.filter(|_| self.used == Used::Explained) }
    }

    /// The state after the views were set.
    fn set(&self, grant: Grant, views: u32) -> Option<Grant> {
        match grant {
            Grant::NoImage => None,
            Grant::Anything => Some(self.views(views, None)),
            Grant::None if self.holder == Holder::Group && views == 0 => Some(grant),
            Grant::None => Some(self.views(views, Some(0))),
            Grant::Views { used, .. } => Some(self.views(views, used)),
        }
    }

    fn take(&self, grant: Grant, after: Option<u32>) -> Option<Grant> {
        match (grant, after) {
            (Grant::Anything, Some(after)) => Some(self.views(after, None)),
            (Grant::Views { left, used }, after) => {
                let left = left.checked_sub(1).filter(|left| after.is_none_or(|after| after == *left))?;
                Some(self.views(left, used.map(|used| used + 1)))
            }
            _ => None,
        }
    }

    fn effect(&self, State { grant, asked }: State, call: Call, reply: Option<Reply>) -> Option<State> {
        let left = match reply {
            Some(Reply::Left(left)) => Some(left),
            _ => None,
        };
        let is_set_to = |views: u32| left.is_none_or(|left| left == views);
        match call {
            Call::Seal(views) if matches!(grant, Grant::Anything | Grant::NoImage) => {
                let grant = views.map_or(Grant::None, |views| self.views(views, Some(0)));
                Some(State { grant, asked: Some(false) })
            }
            // A user who has views now has got what they had asked for.
            Call::Set(views) if is_set_to(views) => {
                let asked = if views > 0 { Some(false) } else { asked };
                Some(State { grant: self.set(grant, views)?, asked })
            }
            Call::Take if left.is_some() || reply.is_none() => {
                Some(State { grant: self.take(grant, left)?, asked })
            }
            Call::Ask if grant != Grant::NoImage => Some(State { grant, asked: Some(true) }),
            Call::Answer(views) if asked != Some(false) && views.is_none_or(is_set_to) => {
                let grant = views.map_or(Some(grant), |views| self.set(grant, views))?;
                Some(State { grant, asked: Some(false) })
            }
            _ => None,
        }
    }

    /// The same state, or a more complete one, if it agrees with the report.
    fn fact(&self, State { grant, asked }: State, reply: Reply) -> Option<State> {
        let told = match reply {
            Reply::Asked(told) => {
                return asked.is_none_or(|asked| asked == told).then_some(State { grant, asked: Some(told) });
            }
            Reply::NotListed => {
                let agrees = !matches!(grant, Grant::Views { .. });
                return agrees.then_some(State { grant, asked });
            }
            Reply::SomeLeft => {
                let some = matches!(grant, Grant::Anything | Grant::Views { left: 1.., .. });
                return some.then_some(State { grant, asked });
            }
            Reply::NoImage => Grant::NoImage,
            Reply::NoGrant => Grant::None,
            Reply::UsedUp => self.views(0, None),
            Reply::Listed(left) => self.views(left, None),
            Reply::Grant { left, used } => self.views(left, Some(used)),
            Reply::Done | Reply::Left(_) => return None,
        };
        let known = match (grant, told) {
            (Grant::Anything, told) => told,
            (Grant::Views { left, used }, Grant::Views { left: told_left, used: told }) => {
                let agrees =
                    left == told_left && told.is_none_or(|told| used.is_none_or(|used| used == told));
                agrees.then_some(Grant::Views { left, used: used.or(told) })?
            }
            (grant, told) => (grant == told).then_some(grant)?,
        };
        Some(State { grant: known, asked })
    }
}

impl Model for Views {
    type State = State;
    type Call = Call;
    type Reply = Reply;

    fn step(&self, state: &State, call: &Call, reply: Option<&Reply>) -> Option<State> {
        match reply {
            Some(reply) if reply.is_fact() => self.fact(*state, *reply),
            reply => self.effect(*state, *call, reply.copied()),
        }
    }

    fn is_question(&self, _: &Call, reply: &Reply) -> bool {
        reply.is_fact()
    }

    fn anything(&self) -> State {
        State { grant: Grant::Anything, asked: None }
    }

    /// A view that leaves `n` needs more than `n` left before it. On the way down, each setting can satisfy one view
    /// for each `n`.
    fn shortfall(&self, state: &State, waiting: &[(&Call, &Reply)], others: &[(&Call, u32)]) -> u32 {
        let Grant::Views { left, .. } = state.grant else { return 0 };
        let set_to = |call: &Call| match call {
            Call::Set(views) | Call::Answer(Some(views)) | Call::Seal(Some(views)) => Some(*views),
            _ => None,
        };
        let mut tops = vec![(left, 1)];
        tops.extend(waiting.iter().filter_map(|(call, _)| Some((set_to(call)?, 1))));
        tops.extend(others.iter().filter_map(|(call, count)| Some((set_to(call)?, *count))));
        tops.sort_unstable_by_key(|(views, _)| std::cmp::Reverse(*views));
        let mut lefts: Vec<u32> = waiting
            .iter()
            .filter_map(|(call, reply)| match (call, reply) {
                (Call::Take, Reply::Left(left)) => Some(*left),
                _ => None,
            })
            .collect();
        lefts.sort_unstable_by_key(|left| std::cmp::Reverse(*left));
        let (mut tops, mut ways, mut missing) = (tops.into_iter().peekable(), 0_u32, 0);
        for same in lefts.chunk_by(|one, other| one == other) {
            while let Some((_, count)) = tops.next_if(|(views, _)| *views > same[0]) {
                ways = ways.saturating_add(count);
            }
            missing += (same.len() as u32).saturating_sub(ways);
        }
        missing
    }

    fn count(&self, call: &Call, reply: Option<&Reply>) -> Count {
        match (*call, reply.copied()) {
            (_, Some(Reply::UsedUp)) => Count::Reads(0),
            (_, Some(Reply::Listed(left) | Reply::Grant { left, .. })) => Count::Reads(left),
            (_, Some(reply)) if reply.is_fact() => Count::Unrelated,
            (Call::Set(views) | Call::Answer(Some(views)) | Call::Seal(Some(views)), _) => Count::Sets(views),
            (Call::Take, Some(Reply::Left(left))) => Count::Takes(left.wrapping_add(1)),
            (Call::Take, None) => Count::TakesAny,
            _ => Count::Unrelated,
        }
    }

    fn call_words(&self, call: &Call) -> String {
        match call {
            Call::Seal(None) => "seals the image, with no views".to_owned(),
            Call::Seal(Some(views)) => format!("seals the image, with {views} views"),
            Call::Set(0) => "revokes the views".to_owned(),
            Call::Set(views) => format!("sets {views} views"),
            Call::Take => "views".to_owned(),
            Call::Ask => "asks for views".to_owned(),
            Call::Answer(None) => "refuses the request".to_owned(),
            Call::Answer(Some(views)) => format!("answers the request with {views} views"),
            Call::List => "lists images".to_owned(),
            Call::ListStale => "lists images, as old as it says".to_owned(),
            Call::Read => "read back".to_owned(),
        }
    }

    fn reply_words(&self, reply: &Reply) -> String {
        match reply {
            Reply::Done => "done".to_owned(),
            Reply::Left(left) => format!("{left} left"),
            Reply::UsedUp => "refused: none left".to_owned(),
            Reply::SomeLeft => "some are left".to_owned(),
            Reply::NoImage => "no such image".to_owned(),
            Reply::NoGrant => "no grant".to_owned(),
            Reply::Grant { left, .. } if self.used == Used::Ignored => format!("{left} left"),
            Reply::Grant { left, used } => format!("{left} left, {used} used"),
            Reply::Listed(left) => format!("in the list, {left} left"),
            Reply::NotListed => "not in the list".to_owned(),
            Reply::Asked(true) => "a request waits".to_owned(),
            Reply::Asked(false) => "no request waits".to_owned(),
        }
    }

    fn state_words(&self, state: &State) -> String {
        let grant = match state.grant {
            Grant::Anything => "anything".to_owned(),
            Grant::NoImage => "no such image".to_owned(),
            Grant::None => "no grant".to_owned(),
            Grant::Views { left, used: None } => format!("{left} left"),
            Grant::Views { left, used: Some(used) } => format!("{left} left, {used} used"),
        };
        match state.asked {
            Some(true) => format!("{grant}, a request waits"),
            _ => grant,
        }
    }
}
