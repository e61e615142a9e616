//! The same question, answered by trying everything: every choice of those that may not have happened, in every order
//! that agrees with the times, told to an object that is written down a second time. Nothing is remembered, and nothing
//! is shared with what it checks.

use super::*;
use crate::check::{
    models::{existence, membership, sessions},
    wgl::model::Model,
};

/// An object, written down plainly.
pub(super) trait Plain<M: Model>: Default {
    /// Does it, and says whether it can have been answered so. Of what was not answered: whether it can have an effect.
    fn tell(&mut self, call: &M::Call, reply: Option<&M::Reply>) -> bool;
}

/// What there is of an image and one grant of it.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct PlainViews {
    sealed: bool,
    granted: bool,
    asked: bool,
    left: u32,
    used: u64,
}

impl Plain<Views> for PlainViews {
    fn tell(&mut self, call: &Call, reply: Option<&Reply>) -> bool {
        match reply {
            Some(Reply::UsedUp) => return self.granted && self.left == 0,
            Some(Reply::SomeLeft) => return self.granted && self.left > 0,
            Some(Reply::NoImage) => return !self.sealed,
            Some(Reply::NoGrant) => return self.sealed && !self.granted,
            Some(Reply::Grant { left, used }) => {
                return self.granted && self.left == *left && self.used == *used;
            }
            Some(Reply::Listed(left)) => return self.granted && self.left == *left,
            Some(Reply::NotListed) => return !self.granted,
            Some(Reply::Asked(asked)) => return self.asked == *asked,
            None | Some(Reply::Done | Reply::Left(_)) => {}
        }
        let left = match reply {
            Some(Reply::Left(left)) => Some(*left),
            _ => None,
        };
        match *call {
            Call::Seal(views) => {
                let before = std::mem::replace(self, Self { sealed: true, ..Self::default() });
                self.granted = views.is_some();
                self.left = views.unwrap_or(0);
                !before.sealed
            }
            Call::Set(views) => {
                self.granted = true;
                self.left = views;
                self.asked &= views == 0;
                self.sealed && left.is_none_or(|left| left == views)
            }
            Call::Take if self.granted && self.left > 0 => {
                self.left -= 1;
                self.used += 1;
                reply.is_none() || left == Some(self.left)
            }
            Call::Ask => {
                self.asked = true;
                self.sealed
            }
            Call::Answer(views) => {
                let asked = std::mem::replace(&mut self.asked, false);
                if let Some(views) = views {
                    (self.granted, self.left) = (true, views);
                }
                asked && left.is_none_or(|left| Some(left) == views)
            }
            Call::Take | Call::List | Call::ListStale | Call::Read => false,
        }
    }
}

/// What somebody is in a group.
#[derive(Debug, Default)]
pub(super) struct PlainPart {
    asking: bool,
    member: bool,
}

impl Plain<membership::Membership> for PlainPart {
    fn tell(&mut self, call: &membership::Call, reply: Option<&membership::Reply>) -> bool {
        use membership::{Call, Reply};
        let (asking, member) = (self.asking, self.member);
        let mut become_ = |asking, member| (self.asking, self.member) = (asking, member);
        match (reply, call) {
            (Some(Reply::Member), _) => member,
            (Some(Reply::NoMember), _) => !member,
            (Some(Reply::NotAsking), _) => !asking,
            (Some(Reply::Asking), _) => asking,
            (Some(Reply::Outside), _) => !asking && !member,
            (_, Call::Found) => {
                become_(false, true);
                !asking && !member
            }
            (_, Call::Ask) => {
                become_(!member, member);
                !member
            }
            (_, Call::Answer(accept)) => {
                become_(false, *accept);
                asking
            }
            (_, Call::Leave) => {
                become_(false, false);
                asking || member
            }
            (_, Call::Remove) => {
                become_(asking, false);
                member
            }
            (_, Call::Act(_)) => member,
            (_, Call::List | Call::Read) => false,
        }
    }
}

/// A key, and which of four sessions live.
#[derive(Debug, Default)]
pub(super) struct PlainSessions {
    key: u32,
    live: [bool; 4],
}

impl Plain<sessions::Sessions> for PlainSessions {
    fn tell(&mut self, call: &sessions::Call, reply: Option<&sessions::Reply>) -> bool {
        use sessions::{Call, Reply};
        let done = matches!(reply, None | Some(Reply::Done));
        match *call {
            Call::LogIn { session, key } => {
                let live = &mut self.live[session as usize];
                let before = *live;
                *live |= done;
                match reply {
                    Some(Reply::NotProven) => self.key != key,
                    Some(Reply::Taken) => before,
                    Some(Reply::Over) => false,
                    _ => self.key == key && !before,
                }
            }
            Call::Use(session) => match reply {
                Some(Reply::Done) => self.live[session as usize],
                Some(Reply::Over) => !self.live[session as usize],
                _ => false,
            },
            Call::End(session) => {
                let live = std::mem::replace(&mut self.live[session as usize], false);
                if done { live } else { !live && reply == Some(&Reply::Over) }
            }
            Call::ChangeKey { key, new } => {
                let before = self.key;
                if done {
                    (self.key, self.live) = (new, [false; 4]);
                    before == key
                } else {
                    before != key && reply == Some(&Reply::NotProven)
                }
            }
        }
    }
}

/// What something is, if it is.
#[derive(Debug, Default)]
pub(super) struct PlainThing(Option<usize>);

impl Plain<existence::Existence> for PlainThing {
    fn tell(&mut self, call: &existence::Call, reply: Option<&existence::Reply>) -> bool {
        use existence::{Call, Reply};
        match (call, reply) {
            (Call::Create(value), None | Some(Reply::Done)) => self.0.replace(*value).is_none(),
            (Call::Need(_), Some(Reply::Done)) => self.0.is_some(),
            (Call::Need(_) | Call::Read, Some(Reply::Missing)) => self.0.is_none(),
            (Call::Read, Some(Reply::Is(value))) => self.0 == Some(*value),
            _ => false,
        }
    }
}

/// Whether there is an order.
pub(super) fn has_order<M: Model, P: Plain<M>>(operations: &[Operation<M>]) -> bool {
    let unknown: Vec<usize> = (0..operations.len()).filter(|at| operations[*at].answer.is_none()).collect();
    (0..1_u32 << unknown.len()).any(|choice| {
        let left_out: Vec<usize> =
            unknown.iter().enumerate().filter(|(bit, _)| choice >> bit & 1 == 0).map(|(_, at)| *at).collect();
        let happened: Vec<&Operation<M>> =
            (0..operations.len()).filter(|at| !left_out.contains(at)).map(|at| &operations[at]).collect();
        any_order::<M, P>(&mut Vec::new(), &happened)
    })
}

fn any_order<'o, M: Model, P: Plain<M>>(
    order: &mut Vec<&'o Operation<M>>,
    happened: &[&'o Operation<M>],
) -> bool {
    if order.len() == happened.len() {
        return agrees_with_times(order) && agrees_with_answers::<M, P>(order);
    }
    for next in happened {
        if !order.iter().any(|one| std::ptr::eq(*one, *next)) {
            order.push(next);
            // Whatever follows, what is in the wrong order stays so.
            if agrees_with_times(order) && any_order::<M, P>(order, happened) {
                return true;
            }
            order.pop();
        }
    }
    false
}

/// Nobody comes before somebody who had ended when they began.
fn agrees_with_times<M: Model>(order: &[&Operation<M>]) -> bool {
    order.iter().enumerate().all(|(at, one)| {
        order[at + 1..].iter().all(|later| later.end_ns().is_none_or(|end_ns| end_ns >= one.begin_ns))
    })
}

fn agrees_with_answers<M: Model, P: Plain<M>>(order: &[&Operation<M>]) -> bool {
    let mut plain = P::default();
    order.iter().all(|one| plain.tell(&one.call, one.answer.as_ref().map(|answer| &answer.reply)))
}
