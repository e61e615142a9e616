//! Keeps what a client of an earlier protocol cannot decode out of its answers.

use veil_crypto::seal::SignedBlock;
use veil_directory::{Record, Refusal};
use veil_types::Media;
use veil_wire::client::{Reply, ServiceError};

/// The protocol that has added the formats after PNG and JPEG.
const ALL_MEDIA: u16 = 13;

/// The reply for a client that speaks `protocol`.
pub(super) fn adapt(mut reply: Reply, protocol: u16) -> Result<Reply, ServiceError> {
    if protocol >= ALL_MEDIA {
        return Ok(reply);
    }
    let is_unreadable = match &mut reply {
        // Title and grants still matter to such a client. It takes the format of a file from the file.
        Reply::Image(details) if !details.media.is_png_or_jpeg() => {
            details.media = Media::Jpeg;
            false
        }
        Reply::Block { block } => {
            SignedBlock::decode(block).is_ok_and(|block| !block.unverified().media.is_png_or_jpeg())
        }
        Reply::Dump { records, .. } => records.iter().any(Record::has_later_media),
        _ => false,
    };
    if is_unreadable {
        let field = "a photo is neither PNG nor JPEG, so upgrade veil: its protocol".to_owned();
        let (value, least) = (protocol.into(), ALL_MEDIA.into());
        return Err(ServiceError::Declined(Refusal::TooLittle { field, value, least }));
    }
    Ok(reply)
}

#[cfg(test)]
mod tests {
    use veil_crypto::{ContentKey, identity::ClusterKeys, seal::Subject};
    use veil_directory::ImageDetails;
    use veil_types::ImageId;

    use super::*;

    fn replies(media: Media) -> [Reply; 2] {
        let (image, owner, keys) = (ImageId(1), "anna".parse().unwrap(), ClusterKeys::from_secret([7; 32]));
        let (owner_key, digest, key) = (keys.public(), &[0; 32], &ContentKey::from_bytes([1; 32]));
        let subject =
            Subject { image, owner: &owner, owner_key, media, original_len: 1, digest, key, body: None };
        let block = subject.block([], 1, 0, &keys).unwrap().as_bytes().to_vec().into();
        let (title, description, grants, group_grants) = Default::default();
        let details = ImageDetails {
            image,
            owner,
            title,
            description,
            media,
            length: 1,
            revision: 1,
            grants,
            group_grants,
        };
        [Reply::Image(Box::new(details)), Reply::Block { block }]
    }

    #[test]
    fn an_earlier_client_gets_no_format_that_it_does_not_know() {
        let (heic, jpeg) = (replies(Media::Heic), replies(Media::Jpeg));
        assert_eq!(heic.clone().map(|reply| adapt(reply, 13)), heic.clone().map(Ok));
        assert_eq!(jpeg.clone().map(|reply| adapt(reply, 12)), jpeg.clone().map(Ok));
        let [details, block] = heic.map(|reply| adapt(reply, 12));
        assert_eq!(details.unwrap(), jpeg[0]);
        assert!(block.unwrap_err().to_string().contains("upgrade veil"));
    }
}
