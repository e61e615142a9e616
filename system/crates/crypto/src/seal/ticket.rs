//! Tickets: signed statements of the cluster that a user may fetch a sealed image from any holder.

use serde::{Deserialize, Serialize};
use veil_types::{
    ImageId, UserName,
    codec::{self, CodecError},
};

use crate::identity::{ClusterKeys, PublicKey, SIGNATURE_LEN};

/// Distinguishes these signatures from those of other messages.
const SIGNED: &[u8] = b"veil 1 fetch ticket\0";

/// How far the clock of a holder may be off, milliseconds. Holders have no better clock than their own.
const CLOCK_TOLERANCE_MS: u64 = 5 * 60 * 1_000;

/// Says that a user may fetch a sealed image. Holders check it without asking the cluster.
///
/// It opens nothing: only the cluster releases the image's key, and counts the views.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ticket {
    /// The image whose file may be fetched.
    pub image: ImageId,
    /// Who may fetch it.
    pub fetcher: UserName,
    /// The key with which holders recognise the fetcher.
    pub fetcher_key: PublicKey,
    /// Who owns the image.
    pub owner: UserName,
    /// The owner's public key now.
    pub owner_key: PublicKey,
    /// The owner's public key when the image was sealed. It differs after `veil rekey`.
    pub sealing_key: PublicKey,
    /// When it expires, milliseconds since the Unix epoch.
    pub expires_ms: u64,
    /// Whether the fetcher could open the image, and so may see its thumbnail. Keepers only hold the file.
    pub may_view: bool,
}

/// Why a ticket does not permit a transfer.
#[derive(Debug, thiserror::Error)]
pub enum TicketError {
    /// It is longer than any ticket.
    #[error("the ticket is {bytes} bytes long, the limit is {}", Ticket::MAX_BYTES)]
    TooLong {
        /// Its length, bytes.
        bytes: usize,
    },
    /// The cluster did not sign it.
    #[error("the ticket was not signed by the cluster {cluster}")]
    Forged {
        /// The public key of the expected cluster.
        cluster: PublicKey,
    },
    /// It cannot be encoded or decoded.
    #[error("the ticket is malformed")]
    Codec(#[from] CodecError),
    /// It was issued for another image.
    #[error("the ticket is for image {found}, not {expected}")]
    OtherImage {
        /// The image in the ticket.
        found: ImageId,
        /// The requested image.
        expected: ImageId,
    },
    /// It was issued to another user.
    #[error("the ticket was issued to {fetcher}, who has another key")]
    OtherFetcher {
        /// The user in the ticket.
        fetcher: UserName,
    },
    /// It has expired.
    #[error("the ticket expired {} s ago", late_ms / 1_000)]
    Expired {
        /// How long ago, milliseconds.
        late_ms: u64,
    },
}

impl Ticket {
    /// Maximum length of a signed ticket, bytes. Two names and three keys need less.
    pub const MAX_BYTES: usize = 512;
    /// How long a ticket is valid, milliseconds. A fetch that takes longer, or is resumed later, gets another one.
    pub const LIFETIME_MS: u64 = 60 * 60 * 1_000;

    /// Signs the ticket with the cluster's key. The result is the encoded ticket, followed by the signature.
    ///
    /// # Errors
    /// If it cannot be encoded.
    pub fn sign(&self, keys: &ClusterKeys) -> Result<Vec<u8>, CodecError> {
        let mut bytes = codec::encode(self)?;
        let signature = keys.sign(&[SIGNED, &bytes].concat());
        bytes.extend_from_slice(&signature);
        Ok(bytes)
    }

    /// Reads a signed ticket.
    ///
    /// # Errors
    /// If the cluster with this public key did not sign it.
    pub fn verify(signed: &[u8], cluster: &PublicKey) -> Result<Self, TicketError> {
        if signed.len() > Self::MAX_BYTES {
            return Err(TicketError::TooLong { bytes: signed.len() });
        }
        let split = signed.split_last_chunk::<SIGNATURE_LEN>();
        let genuine =
            split.filter(|(ticket, signature)| cluster.verifies(&[SIGNED, ticket].concat(), signature));
        let (ticket, _) = genuine.ok_or(TicketError::Forged { cluster: *cluster })?;
        Ok(codec::decode(ticket)?)
    }

    /// Checks that somebody who proved to have the key `fetcher` may fetch `image` now.
    ///
    /// # Errors
    /// If the ticket is for another image or user, or has expired.
    pub fn check(&self, image: ImageId, fetcher: &PublicKey, now_ms: u64) -> Result<(), TicketError> {
        if self.image != image {
            return Err(TicketError::OtherImage { found: self.image, expected: image });
        }
        if self.fetcher_key != *fetcher {
            return Err(TicketError::OtherFetcher { fetcher: self.fetcher.clone() });
        }
        let late_ms = now_ms.saturating_sub(self.expires_ms);
        if late_ms > CLOCK_TOLERANCE_MS {
            return Err(TicketError::Expired { late_ms });
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keys() -> ClusterKeys {
        ClusterKeys::from_secret([7; 32])
    }

    fn key(byte: u8) -> PublicKey {
        PublicKey::from_bytes([byte; 32])
    }

    fn ticket() -> Ticket {
        Ticket {
            image: ImageId(9),
            fetcher: "ben".parse().unwrap(),
            fetcher_key: key(0xbb),
            owner: "anna".parse().unwrap(),
            owner_key: key(0xaa),
            sealing_key: key(0xcc),
            expires_ms: 200,
            may_view: true,
        }
    }

    #[test]
    fn golden_bytes_of_a_ticket() {
        let signed = ticket().sign(&keys()).unwrap();
        let golden = [b"\x09\x03ben", &[0xbb; 32][..], b"\x04anna", &[0xaa; 32], &[0xcc; 32], b"\xc8\x01"];
        let (bytes, signature) = signed.split_last_chunk::<SIGNATURE_LEN>().unwrap();
        assert_eq!(bytes, golden.concat());
        assert!(keys().public().verifies(&[b"veil 1 fetch ticket\0", bytes].concat(), signature));
        assert_eq!(Ticket::verify(&signed, &keys().public()).unwrap(), ticket());
    }

    #[test]
    fn the_longest_ticket_fits() {
        let long = "z".repeat(UserName::MAX_LEN).parse::<UserName>().unwrap();
        let (image, owner) = (ImageId(u128::MAX), long.clone());
        let longest = Ticket { image, fetcher: long, owner, expires_ms: u64::MAX, ..ticket() };
        let signed = longest.sign(&keys()).unwrap();
        assert_eq!(Ticket::verify(&signed, &keys().public()).unwrap(), longest);
        let too_long = Ticket::verify(&[0; Ticket::MAX_BYTES + 1], &keys().public());
        assert!(matches!(too_long, Err(TicketError::TooLong { bytes: 513 })));
    }

    #[test]
    fn every_flipped_bit_and_every_other_cluster_is_noticed() {
        let signed = ticket().sign(&keys()).unwrap();
        for bit in 0..signed.len() * 8 {
            let mut changed = signed.clone();
            changed[bit / 8] ^= 1 << (bit % 8);
            let refused = Ticket::verify(&changed, &keys().public());
            assert!(matches!(refused, Err(TicketError::Forged { .. })), "bit {bit}");
        }
        let other = ClusterKeys::from_secret([8; 32]).public();
        assert!(matches!(Ticket::verify(&signed, &other), Err(TicketError::Forged { .. })));
        assert!(matches!(Ticket::verify(&[], &other), Err(TicketError::Forged { .. })));
    }

    #[test]
    fn a_ticket_is_for_one_image_one_user_and_a_while() {
        let (ticket, ben) = (ticket(), key(0xbb));
        let latest = ticket.expires_ms + CLOCK_TOLERANCE_MS;
        ticket.check(ImageId(9), &ben, latest).unwrap();
        let refused = |image, key: PublicKey, now_ms| ticket.check(ImageId(image), &key, now_ms).unwrap_err();
        assert!(matches!(refused(9, ben, latest + 1), TicketError::Expired { .. }));
        assert!(matches!(refused(8, ben, 0), TicketError::OtherImage { .. }));
        assert!(matches!(refused(9, key(0xaa), 0), TicketError::OtherFetcher { .. }));
    }
}
