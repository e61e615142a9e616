//! The keys and sessions of users.

use loadgen_record::read::{
    Call, Exchange, Observed,
    hash::{HashMap, HashSet},
};
use veil_directory::{MAX_SESSIONS, Refusal};

use super::{Histories, operation, sorted};
use crate::check::{
    models::sessions::{self, Sessions},
    wgl::Operation,
};

impl<'a> Histories<'a> {
    /// The sessions and keys of every user who has used them, without users with so many sessions that some may have
    /// been dropped.
    pub(crate) fn sessions(&self) -> impl Iterator<Item = (&'a str, Option<Vec<Operation<Sessions>>>)> {
        self.sessions.iter().map(|(user, places)| (*user, self.sessions_of(places)))
    }

    /// The number of operations on sessions and keys.
    pub(crate) fn session_operations(&self) -> u64 {
        self.sessions.values().map(|places| places.len() as u64).sum()
    }

    fn sessions_of(&self, places: &[u32]) -> Option<Vec<Operation<Sessions>>> {
        let exchanges = || places.iter().map(|place| self.exchange(*place));
        if max_sessions(exchanges()) >= MAX_SESSIONS {
            return None;
        }
        let used: HashSet<u32> = exchanges().filter(|one| one.is_done()).filter_map(session_of).collect();
        let operations = places.iter().filter_map(|place| {
            let exchange = self.exchange(*place);
            let (call, reply) = on_sessions(exchange)?;
            // A session that may have begun, but was never seen to be valid, makes no difference.
            let matters = reply.is_some()
                || !matches!(call, sessions::Call::LogIn { session, .. } if !used.contains(&session));
            matters.then(|| operation(exchange, call, reply))
        });
        Some(sorted(operations.collect()))
    }
}

/// The session that an exchange is about.
fn session_of(exchange: Exchange<'_>) -> Option<u32> {
    match exchange.call {
        Call::LogIn { session, .. } | Call::UseSession { session, .. } | Call::EndSession { session, .. } => {
            Some(session)
        }
        _ => None,
    }
}

/// The maximum number of sessions that a user can have had at the same time, with the one that every user has.
fn max_sessions<'e>(exchanges: impl Iterator<Item = Exchange<'e>>) -> usize {
    let (mut begun, mut ended) = (Vec::new(), HashMap::default());
    let (mut key_changes, mut changed_from) = (Vec::new(), HashMap::default());
    for exchange in exchanges {
        let done_ns = exchange.done_ns.filter(|_| exchange.is_done());
        match exchange.call {
            Call::LogIn { session, key, .. } if done_ns.is_some() || exchange.is_unknown() => {
                begun.push((session, key, exchange.sent_ns, done_ns.unwrap_or(i64::MAX)));
            }
            Call::EndSession { session, .. } => {
                ended.extend(done_ns.map(|done_ns| (session, done_ns)));
            }
            Call::ChangeKey { key, .. } => {
                key_changes.extend(done_ns.map(|done_ns| (exchange.sent_ns, done_ns)));
                changed_from.extend(done_ns.map(|done_ns| (key, done_ns)));
            }
            _ => {}
        }
    }
    key_changes.sort_unstable();
    let mut changes: Vec<(i64, i64)> = Vec::new();
    for (session, key, sent_ns, done_ns) in begun {
        // A change of the key ends all earlier sessions. Keys are never reused, so no later session begins with the old
        // one.
        let later = key_changes.partition_point(|(changed_ns, _)| *changed_ns <= done_ns);
        let changed = key_changes.get(later).map(|(_, done_ns)| *done_ns);
        let over = [ended.get(&session).copied(), changed, changed_from.get(&key).copied()];
        let over_ns = over.into_iter().flatten().min();
        if over_ns.is_some_and(|over_ns| over_ns < sent_ns) {
            continue;
        }
        changes.push((sent_ns, -1));
        changes.extend(over_ns.map(|over_ns| (over_ns, 1)));
    }
    // If the times are equal, beginnings come first.
    changes.sort_unstable();
    let (mut now, mut most) = (1_i64, 1);
    for (_, less) in changes {
        now -= less;
        most = most.max(now);
    }
    usize::try_from(most).unwrap_or(0)
}

fn on_sessions(exchange: Exchange<'_>) -> Option<(sessions::Call, Option<sessions::Reply>)> {
    let call = match exchange.call {
        Call::LogIn { session, key, .. } => sessions::Call::LogIn { session, key },
        Call::UseSession { session, .. } => sessions::Call::Use(session),
        Call::EndSession { session, .. } => sessions::Call::End(session),
        Call::ChangeKey { key, new, .. } => sessions::Call::ChangeKey { key, new },
        _ => return None,
    };
    let reply = match (exchange.shown, call) {
        (Observed::Unknown, sessions::Call::Use(_)) => return None,
        (Observed::Unknown, _) => return Some((call, None)),
        (Observed::Done(_), _) => sessions::Reply::Done,
        (Observed::NotProven, _) => sessions::Reply::NotProven,
        (Observed::Refused(Refusal::SessionTaken), sessions::Call::LogIn { .. }) => sessions::Reply::Taken,
        (Observed::Refused(Refusal::NoSession), sessions::Call::Use(_))
        | (Observed::Refused(Refusal::UnknownSession), sessions::Call::End(_)) => sessions::Reply::Over,
        _ => return None,
    };
    Some((call, Some(reply)))
}
