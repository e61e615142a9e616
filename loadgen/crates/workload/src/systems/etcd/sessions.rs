//! Client sessions, as in section 6.3 of the Raft thesis. A session has one request at a time and one key, whose version
//! counts its writes. So etcd keeps a key for each concurrent request, however long a run is.

use std::collections::HashMap;

/// The place of a request in its session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Session {
    /// The number of its first request, which no other generator has.
    id: u64,
    /// The version that its key has once the request has taken effect.
    pub(super) version: u64,
}

impl Session {
    pub(super) fn key(self) -> String {
        format!("answer/{}", self.id)
    }
}

#[derive(Default)]
pub(super) struct Sessions {
    idle: Vec<Session>,
    /// By request. One that was given up keeps its session, because it may still take effect.
    busy: HashMap<u64, Session>,
}

impl Sessions {
    /// The session of a request, which is the same for all its attempts.
    pub(super) fn of(&mut self, op: u64) -> Session {
        *self.busy.entry(op).or_insert_with(|| self.idle.pop().unwrap_or(Session { id: op, version: 1 }))
    }

    /// Frees the session of a request that was answered.
    pub(super) fn release(&mut self, op: u64, has_written: bool) {
        if let Some(session) = self.busy.remove(&op) {
            self.idle.push(Session { version: session.version + u64::from(has_written), ..session });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_session_is_used_again_only_after_an_answer() {
        let mut sessions = Sessions::default();
        let unanswered = sessions.of(1);
        for (op, has_written, version) in [(2, true, 1), (3, false, 2), (4, true, 2), (5, true, 3)] {
            assert_eq!(sessions.of(op), Session { id: 2, version });
            sessions.release(op, has_written);
        }
        assert_eq!(sessions.of(1), unanswered);
    }
}
