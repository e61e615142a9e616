//! Replacing the permission block of a whole file.

use super::{
    front::Front,
    payload::Payload,
    picture::banded,
    plan::EmbeddingPlan,
    read::{read, tail},
    write::write,
};
use crate::{
    Cover, StegoError,
    layout::{Header, TAIL_LEN},
    png,
};

/// Replaces the permission block of a file. Files that Veil has written are patched; others are written again with the
/// same pixels. A block that was only partly written is repaired.
///
/// # Errors
/// Those of [`read`], except that damage behind the front goes unnoticed; [`StegoError::TooLarge`] for a
/// block beyond its slot; [`StegoError::NotVerified`].
pub fn rewrite(file: &[u8], block: &[u8]) -> Result<Vec<u8>, StegoError> {
    if banded(file)?.is_some() {
        let front = Front::recover(file, tail(file))?;
        if file.len() < front.geometry().front_len() + TAIL_LEN {
            return Err(StegoError::CutOff { bytes: file.len() });
        }
        let mut rewritten = file.to_vec();
        for patch in front.replace(file, file.len() as u64, block)? {
            let at = patch.at as usize;
            rewritten[at..at + patch.bytes.len()].copy_from_slice(&patch.bytes);
        }
        let written = Front::read(&rewritten, tail(&rewritten));
        let same = written.as_ref().is_ok_and(|front| front.block() == block);
        return match same {
            true => Ok(rewritten),
            false => Err(StegoError::NotVerified("the new permission block".to_owned())),
        };
    }
    let hidden = read(file)?;
    let cover = Cover::from(png::decode_carrier(file)?);
    let plan = EmbeddingPlan::at(&cover, hidden.geometry, hidden.header.density, hidden.body.len());
    let mut rewritten = Vec::new();
    let Header { version, kind, .. } = hidden.header;
    let payload = Payload { version, kind, block, body: &hidden.body };
    write(&cover, &plan, payload, &mut Vec::new(), &mut rewritten)?;
    Ok(rewritten)
}
