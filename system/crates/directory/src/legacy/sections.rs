//! Reads the directory in snapshot 4, and converts it to today's directory and back. Nothing is lost either way.

use serde::{Serialize, de::DeserializeOwned};
use veil_types::codec::{self, CodecError};

use super::{
    LegacyError,
    commands::{Answer, FirstCommand},
    state::{Fingerprint, FirstDirectory, Group, Mailbox},
};
use crate::{Directory, Export, Import};

/// Who has asked was not stored, so answers count towards the share of operators, which has no limit.
const PAYER: [u8; 8] = [0xff; 8];
/// Records are decoded and imported in portions of this size, bytes. No record is larger.
const PORTION: usize = 1 << 20;

/// Decodes the next value. The whole directory may be larger than anything that the codec takes.
fn next<T: DeserializeOwned>(bytes: &mut &[u8]) -> Result<T, CodecError> {
    let length = bytes.len().min(PORTION);
    let mut portion = &bytes[..length];
    let value = codec::decode_first(&mut portion)?;
    *bytes = &bytes[length - portion.len()..];
    Ok(value)
}

/// Decodes the entries of the next map.
fn each<T: DeserializeOwned, U>(bytes: &mut &[u8], mut take: impl FnMut(T) -> U) -> Result<(), CodecError> {
    (0..next::<u64>(bytes)?).try_for_each(|_| next(bytes).map(|entry| drop(take(entry))))
}

fn import<T: Serialize>(
    into: &mut Import,
    section: u8,
    records: impl IntoIterator<Item = T>,
) -> Result<(), LegacyError> {
    let mut bytes = Vec::new();
    for record in records {
        codec::encode_into(&record, &mut bytes)?;
        if bytes.len() >= PORTION {
            into.take(section, &std::mem::take(&mut bytes))?;
        }
    }
    Ok(into.take(section, &bytes)?)
}

impl FirstDirectory {
    /// Decodes the directory in a snapshot.
    ///
    /// # Errors
    /// If the bytes are something else.
    pub fn decode(mut bytes: &[u8]) -> Result<Self, LegacyError> {
        let bytes = &mut bytes;
        let (clock_ms, wrapping_key) = next(bytes)?;
        let mut read = Self { clock_ms, wrapping_key, ..Self::default() };
        each(bytes, |(name, user)| read.users.insert(name, user))?;
        each(bytes, |(id, image)| read.insert_image(id, image))?;
        each(bytes, |(id, session)| read.insert_session(id, session))?;
        each(bytes, |(id, fingerprint, answer): (_, _, Answer)| {
            // It has just been decoded.
            read.answers.insert(id, (fingerprint, codec::encode(&answer).unwrap_or_default()))
        })?;
        each(bytes, |(name, group)| read.insert_group(name, group))?;
        each(bytes, |(key, view)| read.views.insert(key, view))?;
        each(bytes, |(key, ask)| read.asks.insert(key, ask))?;
        each(bytes, |(name, mailbox)| read.mailboxes.insert(name, Mailbox { held: 0, ..mailbox }))?;
        each(bytes, |(key, posted)| read.insert_notice(key, posted))?;
        match bytes.len() {
            0 => Ok(read),
            extra => Err(LegacyError::Trailing(extra)),
        }
    }

    /// Today's directory with the same content. It may exceed today's quotas and limits.
    ///
    /// # Errors
    /// If a record cannot be converted, which does not happen.
    pub fn upgrade(&self) -> Result<Directory, LegacyError> {
        let mut into = Import::default();
        import(&mut into, 1, [(self.clock_ms, self.wrapping_key)])?;
        import(&mut into, 2, &self.users)?;
        import(&mut into, 3, &self.images)?;
        import(&mut into, 4, &self.sessions)?;
        import(&mut into, 5, self.answers.iter().map(|(id, (print, answer))| (id, print, PAYER, answer)))?;
        let of_strangers = |group: &Group| group.clone().map_requests(|asked_ms| (asked_ms, false));
        import(&mut into, 6, self.groups.iter().map(|(name, group)| (name, of_strangers(group))))?;
        import(&mut into, 7, &self.views)?;
        import(&mut into, 8, &self.asks)?;
        import(&mut into, 9, self.mailboxes.iter().map(|(name, kept)| (name, Mailbox { held: 0, ..*kept })))?;
        import(&mut into, 10, &self.notices)?;
        Ok(into.finish())
    }

    /// Applies commands to a directory that was [upgraded](Self::upgrade) before they were known to be committed. The
    /// result is the same as if they had been applied first. The work grows with the directory.
    ///
    /// # Errors
    /// If one of today's commands was applied in between.
    pub fn apply_late(directory: &Directory, commands: Vec<FirstCommand>) -> Result<Directory, LegacyError> {
        let mut first = Self::default();
        directory.export(&mut first)?;
        commands.into_iter().for_each(|command| first.apply(command));
        first.upgrade()
    }
}

/// Reads today's records. Fields that were added at their end are left out.
impl Export for FirstDirectory {
    type Error = LegacyError;

    fn record<T: Serialize>(&mut self, section: u8, record: &T) -> Result<(), LegacyError> {
        let bytes = codec::encode(record)?;
        let bytes = &mut bytes.as_slice();
        match section {
            1 => (self.clock_ms, self.wrapping_key) = next(bytes)?,
            2 => drop(self.users.insert(next(bytes)?, next(bytes)?)),
            4 => self.insert_session(next(bytes)?, next(bytes)?),
            5 => {
                let (id, fingerprint, _payer, answer): (_, Fingerprint, [u8; 8], _) = next(bytes)?;
                self.answers.insert(id, (fingerprint, answer));
            }
            6 => {
                let (name, group): (_, Group<(u64, bool)>) = next(bytes)?;
                self.insert_group(name, group.map_requests(|(asked_ms, _known)| asked_ms));
            }
            7 => drop(self.views.insert(next(bytes)?, next(bytes)?)),
            8 => drop(self.asks.insert(next(bytes)?, next(bytes)?)),
            9 => drop(self.mailboxes.insert(next(bytes)?, next(bytes)?)),
            10 => self.insert_notice(next(bytes)?, next(bytes)?),
            14 => self.insert_image(next(bytes)?, next(bytes)?),
            other => return Err(LegacyError::Later(other)),
        }
        Ok(())
    }
}
