//! The data in the directory, without behaviour.

pub(crate) mod album;
mod cluster_version;
pub(crate) mod device;
pub(crate) mod ended_grant;
mod grants;
mod group;
mod image;
mod notice;
mod registration;
pub(crate) mod restored;
mod user;

pub(crate) use self::notice::Topic;
pub use self::{
    cluster_version::{CLUSTER_VERSIONS, NewerCluster, PREVIOUS_CLUSTER_VERSION},
    grants::{Grant, Grants, MAX_GRANTS, MAX_VIEWS},
    group::{
        Group, JoinRequest, MAX_ADMINS, MAX_GROUP_GRANTS, MAX_GROUP_IMAGES, MAX_JOIN_REQUESTS, MAX_MEMBERS,
        Membership, Role,
    },
    image::{
        About, Ask, Image, MAX_ASKS, MAX_ASKS_OF_ONE, MAX_DESCRIPTION_LEN, MAX_NOTE_LEN, MAX_TITLE_LEN,
        VIEWS_KEPT, View, check_note, check_title, title_of,
    },
    notice::{MAX_NOTICES, MAX_NOTICES_OF_ONE, Mailbox, Notice, Posted},
    registration::{
        MAX_INVITATION_S, MAX_INVITATIONS, MIN_INVITATION_S, OpenInvitation, RegistrationMode,
        RegistrationPolicy,
    },
    user::{MAX_DEVICE_LEN, MAX_SESSION_MS, MAX_SESSIONS, Session, User},
};
