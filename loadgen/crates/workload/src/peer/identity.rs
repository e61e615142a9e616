//! The keys of simulated users.

use veil_crypto::identity::KeyPair;
use veil_types::UserName;

/// A key pair of a simulated user, who registers with number 0 and may change to others later. It is derived from name
/// and number alone, so that any process can act for the user, such as a restarted load generator.
pub fn key_pair(user: &UserName, number: u32) -> KeyPair {
    let name = user.as_str().as_bytes();
    KeyPair::from_seed(match number {
        0 => blake3::derive_key("veil 2026-11-21 loadgen simulated user v1", name),
        _ => {
            let numbered = [&number.to_be_bytes(), name].concat();
            blake3::derive_key("veil 2026-12-18 loadgen simulated user, later keys v1", &numbered)
        }
    })
}
