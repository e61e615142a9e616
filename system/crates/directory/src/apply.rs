//! Applies the commands of the replicated log.

use serde::{Deserialize, Serialize};
use veil_types::{
    RequestId,
    mutant::{Mutant, is_planted},
};

use crate::{Action, Actor, Applied, Directory, Payer, Refusal, Work};

/// An entry of the replicated log.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Command {
    /// The id of the request. Retries carry the same one, and get the first answer.
    pub request: RequestId,
    /// The clock of the leader that proposed the command, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// Who requested it.
    pub actor: Actor,
    /// What to do.
    pub action: Action,
}

impl Directory {
    /// The rates at which `actor` may make changes without exhausting the space for their answers.
    pub fn paces(&self, actor: Actor, action: &Action) -> [Option<crate::Pace>; 2] {
        if action.is_acknowledgement() {
            return [None; 2];
        }
        let identity = || self.identify(actor, self.clock_ms()).ok();
        let payer = || Some(Payer::of(&identity()?, action.proven_user()));
        self.answers.paces(payer, self.quotas().answer_bytes)
    }

    /// Applies a command and returns its result. A request that was answered before gets that answer again, and changes
    /// nothing. If the session has ended since then, the client is only told that there is an answer. A logout is
    /// confirmed again.
    ///
    /// The directory's clock follows the leader's, but only if the time of the request is near it. A leader or client
    /// with a wrong clock therefore changes nothing.
    pub fn apply(&mut self, command: Command) -> Applied {
        let Command { request, at_ms, actor, action } = command;
        self.work = Work::default();
        self.told.clear();
        let at_ms = match is_planted(Mutant::NondeterministicApply) {
            #[expect(clippy::disallowed_methods, reason = "this is the bug")]
            true => at_ms + rand::random::<u64>() % 8,
            false => at_ms,
        };
        let answer = self.settle(request, at_ms, actor, action);
        self.clear_away();
        answer
    }

    fn settle(&mut self, request: RequestId, at_ms: u64, actor: Actor, action: Action) -> Applied {
        // These are idempotent, so they need neither the clock nor room for their answers.
        let raises_version = matches!(action, Action::RaiseClusterVersion(_));
        if (raises_version && actor == Actor::Node) || action.is_acknowledgement() {
            return action.execute(self, request);
        }
        let now_ms = match &action {
            Action::SetClock(set) => set.clock_ms,
            _ => self.clock_ms.max(at_ms),
        };
        self.answers.check_time(request, now_ms)?;
        if self.answers.contains(request) {
            let identity = self.identify(actor, now_ms).ok().or_else(|| action.left_by(actor));
            let identity = identity.ok_or(Refusal::AnsweredBefore { request })?;
            return self.answers.recall(request, action.fingerprint(&identity));
        }
        // While the clock is being corrected, its wrong time must not end any more sessions.
        if !matches!(action, Action::SetClock(_)) {
            self.advance_clock(now_ms);
            let forgotten = self.answers.forget_out_of_time(self.clock_ms);
            self.work.touch(forgotten);
            self.forget_ended_sessions();
            self.forget_expired_invitations();
        }
        let identity = self.identify(actor, now_ms)?;
        let fingerprint = action.fingerprint(&identity);
        let payer = Payer::of(&identity, action.proven_user());
        self.answers.room_for(payer, self.quotas().answer_bytes)?;
        let answer = match self.authorise(&identity, &action.permission()) {
            Ok(()) => action.execute(self, request),
            Err(refusal) => Err(refusal),
        };
        if !matches!(answer, Err(Refusal::OlderKey { .. } | Refusal::OtherOwnerKey { .. }))
            && !is_planted(Mutant::ForgottenRequest)
        {
            self.answers.remember(request, fingerprint, payer, &answer);
        }
        answer
    }
}
