//! Recognises repeated requests.

use veil_types::{UserName, codec};

use super::Action;
use crate::{
    Actor, EndSession, EndSessions, Fingerprint, Identity, LogIn, RecordImage, RegisterInvited, SetClock,
    SetGrantAlwaysRecorded, SetGrantEarlier, SetGroupGrantEarlier, extension::ExtensionCommand,
};

impl Action {
    /// Whether it acknowledges answers. It then needs no space for its own, because it is idempotent.
    pub(crate) fn is_acknowledgement(&self) -> bool {
        matches!(self, Self::Extension(ExtensionCommand::AcknowledgeBatch(_)))
    }

    /// The user whose identity a node has checked, if the node gives this command for them.
    pub(crate) fn proven_user(&self) -> Option<&UserName> {
        match self {
            Self::LogIn(log_in) => Some(&log_in.user),
            Self::SetPassword(set) => Some(&set.user),
            Self::SetKey(set) => Some(&set.user),
            _ => None,
        }
    }

    /// The user who has logged out with this request. A retry comes without a session, and is answered nevertheless:
    /// the answer is no secret.
    pub(crate) fn left_by(&self, actor: Actor) -> Option<Identity> {
        let Actor::Session(asking) = actor else { return None };
        match self {
            Self::EndSession(EndSession { user, .. }) | Self::EndSessions(EndSessions { user, .. }) => {
                Some(Identity::User(user.clone(), asking))
            }
            _ => None,
        }
    }

    /// A hash that tells apart two requests with the same id, by their principal and content. It leaves out what a
    /// retry may change: the content key that each worker draws, the salt that each node draws, the version of the
    /// credentials, and the time.
    pub(crate) fn fingerprint(&self, identity: &Identity) -> Fingerprint {
        let encoded = match self {
            Self::RecordEarlier(record) => {
                codec::encode(&("record", &record.owner, &record.digest, record.length, &record.grants))
            }
            Self::RecordImage(RecordImage { owner, digest, length, grants, group_grants, title, .. }) => {
                codec::encode(&("seal", owner, digest, length, grants, group_grants, title))
            }
            // Commands that earlier versions have written to the log have the same hash as today's.
            Self::SetGrant(set) | Self::SetGrantAlwaysRecorded(SetGrantAlwaysRecorded(set)) => {
                codec::encode(&Self::SetGrantEarlier(SetGrantEarlier(set.clone())))
            }
            Self::SetGroupGrant(set) => {
                codec::encode(&Self::SetGroupGrantEarlier(SetGroupGrantEarlier(set.clone())))
            }
            Self::Register(register) => {
                codec::encode(&("register", &register.user, register.key, register.password.is_some()))
            }
            Self::RegisterInvited(RegisterInvited { register, invitation }) => {
                let has_password = register.password.is_some();
                codec::encode(&("register invited", &register.user, register.key, has_password, invitation))
            }
            Self::LogIn(LogIn { user, session, device, lifetime_ms, credentials: _ }) => {
                codec::encode(&("log in", user, session, device, lifetime_ms))
            }
            Self::SetPassword(set) => codec::encode(&("password", &set.user)),
            Self::SetKey(set) => codec::encode(&("key", &set.user, set.key)),
            Self::SetClock(SetClock { clock_ms: _ }) => codec::encode(&"clock"),
            Self::Extension(ExtensionCommand::Reregister(it)) => {
                codec::encode(&("reregister", it.receipt.image))
            }
            Self::Extension(ExtensionCommand::Undelete(it)) => codec::encode(&("undelete", it.receipt.image)),
            other => codec::encode(other),
        };
        fingerprint(encoded, identity)
    }
}

/// The hash of an encoded request and its principal.
fn fingerprint(encoded: Result<Vec<u8>, codec::CodecError>, identity: &Identity) -> Fingerprint {
    let name = match identity {
        Identity::User(name, _) => name.as_str(),
        Identity::Unauthenticated | Identity::Operator | Identity::Node => "",
    };
    // An action that cannot be encoded cannot have come from the log.
    let mut content = encoded.unwrap_or_default();
    content.extend_from_slice(name.as_bytes());
    let mut short = [0; 8];
    short.copy_from_slice(&blake3::hash(&content).as_bytes()[..8]);
    short
}
