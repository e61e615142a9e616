//! The commands of the directory. `action` has their table.

mod acknowledge;
mod ask;
mod block;
mod cluster_version;
mod credentials;
mod earlier_grants;
mod group;
mod image;
mod invite;
mod keepers;
mod open_view;
mod operator;
mod record_image;
mod register;
mod session;
mod set_grant;

pub(crate) use self::record_image::New;
pub use self::{
    acknowledge::Acknowledge,
    ask::{AnswerRequest, AskForViews},
    block::{Block, Unblock},
    cluster_version::RaiseClusterVersion,
    credentials::{NewKey, NewPassword, SetKey, SetPassword},
    earlier_grants::{SetGrantAlwaysRecorded, SetGrantEarlier, SetGroupGrantEarlier},
    group::{AnswerJoin, AskToJoin, CreateGroup, LeaveGroup, RemoveMember, SetGroupGrant, SetRole},
    image::{Describe, Withdraw},
    invite::{Invite, RevokeInvitation},
    keepers::{SetKeeperGroups, SetKeepers},
    open_view::{OpenView, Opened},
    operator::{ClockCorrection, MAX_REWRAPPED, Restore, Rewrap, SetClock, SetQuotas},
    record_image::{RecordEarlier, RecordImage, SealedByOwner, check_first_views},
    register::{InvitedRegistration, Register, RegisterInvited, Registration, SetRegistration},
    session::{EndSession, EndSessions, LogIn, Login, Renew},
    set_grant::SetGrant,
};
use veil_types::RequestId;

use crate::{Applied, Directory, Permission};

/// A command of the directory.
pub(crate) trait Execute {
    /// The permission that it needs. Conditions on the state of an object (a name that is in use, a quota that is used
    /// up) are checked when the command is executed.
    fn permission(&self) -> Permission<'_>;

    /// Executes the command. The permission was checked before. `request` is the id of the request.
    fn execute(self, directory: &mut Directory, request: RequestId) -> Applied;
}
