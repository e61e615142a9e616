//! Checks that this cluster has the keys for the records of a dump.
//!
//! Without them, the images could never be opened. This could not be repaired later either, because a load
//! does not change existing records.

use veil_crypto::identity::{KeyNumber, KeyRing, WrapError, WrappedKey};
use veil_directory::{Record, Refusal, Restore};
use veil_types::ImageId;

/// Checks that the content keys of these records, and the key-encryption key in their settings, match this
/// ring.
///
/// # Errors
/// If a key is missing or different.
pub(crate) fn check_records(ring: &KeyRing, Restore { records }: &Restore) -> Result<(), Refusal> {
    records.iter().try_for_each(|record| match record {
        Record::Settings(settings) => check_in_use(ring, settings.wrapping_key),
        // The directory itself refuses malformed records.
        Record::Image(image) | Record::Sealed(image, _) => {
            image.key().map_or(Ok(()), |key| check_key(ring, image.image, &key))
        }
        _ => Ok(()),
    })
}

/// Checks content keys without their records.
///
/// # Errors
/// If a key is missing or different.
pub(crate) fn check_keys(
    ring: &KeyRing,
    in_use: KeyNumber,
    keys: &[(ImageId, WrappedKey)],
) -> Result<(), Refusal> {
    check_in_use(ring, in_use)?;
    keys.iter().try_for_each(|(image, key)| check_key(ring, *image, key))
}

fn check_in_use(ring: &KeyRing, number: KeyNumber) -> Result<(), Refusal> {
    match ring.numbers().any(|held| held == number) {
        true => Ok(()),
        false => Err(bad(
            "settings".to_owned(),
            format!("it uses key-encryption key {number}, which this node's cluster.key does not have"),
        )),
    }
}

fn check_key(ring: &KeyRing, image: ImageId, key: &WrappedKey) -> Result<(), Refusal> {
    let reason = match ring.unwrap(image, key) {
        Ok(_) => return Ok(()),
        Err(WrapError::NoSuchKey { number }) => {
            format!(
                "its content key is wrapped with key-encryption key {number}, which this node's cluster.key does not \
                 have"
            )
        }
        Err(WrapError::Damaged { number, .. }) => format!(
            "its content key cannot be unwrapped with key-encryption key {number} of this node's cluster.key: the \
             dump is from another cluster, or was changed"
        ),
    };
    Err(bad(format!("image {image}"), reason))
}

fn bad(record: String, reason: String) -> Refusal {
    const WHAT_TO_DO: &str = "Nothing was changed. Give every node the cluster.key of the cluster that was dumped, \
                              all of its lines, before the new cluster is founded, and load again";
    Refusal::BadRecord { record, reason: format!("{reason}. {WHAT_TO_DO}") }
}

#[cfg(test)]
mod tests {
    use veil_crypto::{ContentKey, identity::ClusterKeys};
    use veil_directory::SettingsRecord;
    use veil_env::Entropy;

    use super::*;

    fn message(refused: Result<(), Refusal>) -> String {
        refused.unwrap_err().to_string()
    }

    #[test]
    fn keys_of_another_cluster_or_of_none_are_told_with_image_number_and_what_to_do() {
        let (ours, theirs) = (ClusterKeys::from_secret([1; 32]), ClusterKeys::from_secret([2; 32]));
        let (image, content) = (ImageId(7), ContentKey::from_bytes([5; 32]));
        let wrapped = theirs.ring().wrap(1, image, &content, [3; 12]).unwrap();
        check_keys(theirs.ring(), 1, &[(image, wrapped.clone())]).unwrap();
        let other = message(check_keys(ours.ring(), 1, &[(image, wrapped.clone())]));
        assert!(
            other.starts_with(&format!("image {image} refused: its content key cannot be unwrapped with")),
            "{other}"
        );
        assert!(other.contains("Give every node the cluster.key of the cluster that was dumped"), "{other}");
        let mut further = theirs.clone();
        Entropy::from_seed(1).draw(|random| further.add_key(random));
        let later = further.ring().wrap(2, image, &content, [4; 12]).unwrap();
        let missing = message(check_keys(theirs.ring(), 1, &[(image, wrapped), (image, later)]));
        assert!(
            missing.contains(
                "is wrapped with key-encryption key 2, which this node's cluster.key does not have"
            ),
            "{missing}"
        );
        let settings = Record::Settings(SettingsRecord { wrapping_key: 2, quotas: None });
        let in_use = message(check_records(theirs.ring(), &Restore { records: vec![settings] }));
        assert!(in_use.starts_with("settings refused: it uses key-encryption key 2"), "{in_use}");
    }
}
