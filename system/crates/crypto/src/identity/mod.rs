//! Keys, passwords, session tokens and certificates.
//!
//! This module is pure: callers supply the random number generator, and read and write the files.

mod authority;
mod challenge;
mod cluster;
mod invitation;
mod key_pair;
mod key_ring;
mod password;
mod token;

pub use authority::{Authority, AuthorityError, AuthorityPem, CertificateRole, Issued, Validity};
pub use challenge::{BadChallenge, CHALLENGE_LIFETIME_MS, Challenge, Purpose};
pub use cluster::{ClusterKeys, FinderKey};
pub use invitation::{InvitationId, InvitationToken};
pub use key_pair::{KeyPair, PublicKey, SIGNATURE_LEN};
pub use key_ring::{FIRST_KEY, KeyNumber, KeyRing, WrapError, WrappedKey};
pub use password::{InvalidPassword, Password, PasswordHash};
pub use token::{SessionId, SessionToken};
pub use veil_types::certificate::{Fingerprint, InvalidFingerprint, InvalidKey, NODE_NAME, OPERATOR_NAME};
