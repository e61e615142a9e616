//! The commands that `veil cluster recover` appends to the log of the remaining node.

use veil_types::RequestId;

use crate::{
    Action, Actor, CLUSTER_VERSIONS, Command, Directory, EndSessions, PREVIOUS_CLUSTER_VERSION,
    RaiseClusterVersion, Refusal,
    extension::{
        ExtensionCommand,
        dump::{ExtensionRecord, RestoreExtensions, Restored},
        hold::{HoldViews, OldViews},
        rollback::RevokeViews,
    },
};

impl Directory {
    /// The log entries that record the loss of all changes between this state and `now_ms`, for an operator who knows of
    /// it. They leave the clock as it is. They raise the cluster version, so this node must be the only member. If
    /// the views are kept, the previous release can still run it.
    ///
    /// # Errors
    /// If the directory would refuse one of them.
    pub fn rollback_entries(&self, now_ms: u64, views: OldViews) -> Result<Vec<Command>, Refusal> {
        let at_ms = self.clock_ms;
        let loss = ExtensionRecord::Restored(Restored { taken_ms: at_ms, at_ms: now_ms.max(at_ms) });
        let record = Action::Extension(RestoreExtensions { records: vec![loss] }.into());
        let to = if views == OldViews::Keep { PREVIOUS_CLUSTER_VERSION } else { CLUSTER_VERSIONS.newest };
        let raise = (self.cluster_version < to).then(|| (Actor::Node, RaiseClusterVersion { to }.into()));
        let closing: Vec<ExtensionCommand> = match views {
            OldViews::Hold => vec![HoldViews.into()],
            OldViews::Keep => Vec::new(),
            OldViews::Revoke => {
                RevokeViews::of(self.images.keys().copied()).into_iter().map(Into::into).collect()
            }
        };
        let closing = closing.into_iter().map(|one| (Actor::Operator, Action::Extension(one)));
        let logouts = self.users.keys().filter_map(|user| {
            let (session, _) = self.sessions_of(user).find(|(_, session)| session.lives_at(at_ms))?;
            Some((Actor::Session(*session), EndSessions { user: user.clone(), keep: None }.into()))
        });
        let entry = |((actor, action), number)| Command {
            request: RequestId::new(at_ms, number),
            at_ms,
            actor,
            action,
        };
        let actions = raise.into_iter().chain([(Actor::Operator, record)]).chain(closing).chain(logouts);
        let entries = Vec::from_iter(actions.zip(u128::from(now_ms) << 32..).map(entry));
        let mut trial = self.clone();
        for entry in &entries {
            trial.apply(entry.clone())?;
        }
        Ok(entries)
    }
}
