//! The records of the log, and the heads of its segments. Pure. See [`batch`](super::batch) for the format.

use openraft::vote::leader_id_std::CommittedLeaderId;
use veil_types::codec::{self, CodecError};

use crate::raft::{
    encoding::{Encoded as _, read},
    types::{DiskId, LogId, Vote},
};

/// The version of this format.
pub(super) const FORMAT: u8 = crate::LOG_FORMAT.written as u8;
/// Length of the head of a segment, bytes.
pub(super) const HEAD: usize = 32;
const MAGIC: &[u8; 7] = b"VEILLOG";
pub(super) const RECORD_HEAD: usize = 9;

/// A segment differs from what was written.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Damage {
    /// The head is not that of a segment.
    #[error("segment {segment} of the log has no valid header")]
    Head {
        /// The number of the segment.
        segment: u64,
    },
    /// Another version of the program wrote the segment.
    #[error("segment {segment} of the log has format {found}, this program reads {FORMAT}")]
    Format {
        /// The number of the segment.
        segment: u64,
        /// The version of its format.
        found: u8,
    },
    /// The file has another length than when it was created.
    #[error("segment {segment} of the log has {found} bytes, but was created with {made}")]
    Length {
        /// The number of the segment.
        segment: u64,
        /// Its current length, bytes.
        found: u64,
        /// Its original length, bytes.
        made: u64,
    },
    /// A checksum is wrong.
    #[error("segment {segment} of the log is damaged at byte {at}: a checksum does not match")]
    Content {
        /// The number of the segment.
        segment: u64,
        /// The offset in the segment.
        at: usize,
    },
    /// A record has a correct checksum but invalid content.
    #[error("segment {segment} of the log contains an invalid record at byte {at}: {reason}")]
    Sense {
        /// The number of the segment.
        segment: u64,
        /// The offset in the segment.
        at: usize,
        /// What is invalid.
        reason: String,
    },
    /// The previous segment says that the log continues here, but the file is missing.
    #[error("segment {segment} of the log is missing")]
    Missing {
        /// The number of the segment.
        segment: u64,
    },
    /// Entries are missing.
    #[error("the log has a gap before entry {index}")]
    Gap {
        /// The first entry after the gap.
        index: u64,
    },
}

pub(super) fn number<const N: usize>(bytes: &[u8], at: usize) -> [u8; N] {
    let mut number = [0; N];
    number.copy_from_slice(&bytes[at..at + N]);
    number
}

/// The head of a segment with this number and length.
pub(super) fn head(segment: u64, length: u64) -> [u8; HEAD] {
    let mut head = [0; HEAD];
    head[..7].copy_from_slice(MAGIC);
    head[7] = FORMAT;
    head[8..16].copy_from_slice(&segment.to_le_bytes());
    head[16..24].copy_from_slice(&length.to_le_bytes());
    let checksum = crc32fast::hash(&head[..24]);
    head[24..28].copy_from_slice(&checksum.to_le_bytes());
    head
}

/// Checks the head of a segment with this number and length.
pub(super) fn check_head(bytes: &[u8; HEAD], segment: u64, length: u64) -> Result<(), Damage> {
    if &bytes[..7] != MAGIC {
        return Err(Damage::Head { segment });
    }
    if bytes[7] != FORMAT {
        return Err(Damage::Format { segment, found: bytes[7] });
    }
    let made = u64::from_le_bytes(number(bytes, 16));
    if *bytes != head(segment, made) {
        return Err(Damage::Head { segment });
    }
    match made == length {
        true => Ok(()),
        false => Err(Damage::Length { segment, found: length, made }),
    }
}

/// A record of the log.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum LogRecord<'a> {
    /// The number of the disk. Every segment begins with it.
    Disk(DiskId),
    /// The last vote.
    Vote(Vote),
    /// The last entry that is known to be committed.
    Committed(LogId),
    /// All entries up to this one were purged.
    Purged(LogId),
    /// All entries after this index were removed; all entries, if there is none.
    Last(Option<u64>),
    /// An encoded entry.
    Entry {
        /// Its index, one higher than that of the previous entry.
        index: u64,
        /// The encoded entry.
        bytes: &'a [u8],
    },
    /// The log continues in the next segment.
    Continued,
    /// The cluster was recovered from this disk, which had this number before.
    Recovered(DiskId),
}

impl<'a> LogRecord<'a> {
    /// All entries up to `index`, which was appended in `term`, were purged.
    pub fn purged(term: u64, index: u64) -> Self {
        Self::Purged(LogId::new(CommittedLeaderId::new(term), index))
    }

    fn kind(&self) -> u8 {
        match self {
            Self::Disk(_) => 1,
            Self::Vote(_) => 2,
            Self::Committed(_) => 3,
            Self::Purged(_) => 4,
            Self::Last(_) => 5,
            Self::Entry { .. } => 6,
            Self::Continued => 7,
            Self::Recovered(_) => 8,
        }
    }

    pub(super) fn write(&self, out: &mut Vec<u8>) -> Result<(), CodecError> {
        let from = out.len();
        out.extend([0; RECORD_HEAD - 1]);
        out.push(self.kind());
        match self {
            Self::Disk(disk) | Self::Recovered(disk) => codec::encode_into(disk, out)?,
            Self::Vote(vote) => codec::encode_into(&vote.to_form(), out)?,
            Self::Committed(log_id) | Self::Purged(log_id) => codec::encode_into(&log_id.to_form(), out)?,
            Self::Last(last) => codec::encode_into(last, out)?,
            Self::Entry { index, bytes } => {
                out.extend(index.to_le_bytes());
                out.extend_from_slice(bytes);
            }
            Self::Continued => {}
        }
        let length = (out.len() - from - RECORD_HEAD) as u32;
        out[from + 4..from + 8].copy_from_slice(&length.to_le_bytes());
        let checksum = crc32fast::hash(&out[from + 4..]);
        out[from..from + 4].copy_from_slice(&checksum.to_le_bytes());
        Ok(())
    }

    pub(super) fn read(kind: u8, body: &'a [u8]) -> Result<Self, String> {
        fn decode<T: serde::de::DeserializeOwned>(body: &[u8]) -> Result<T, String> {
            codec::decode(body).map_err(|error| error.to_string())
        }
        Ok(match kind {
            1 => Self::Disk(decode(body)?),
            2 => Self::Vote(read(decode(body)?)?),
            3 => Self::Committed(read(decode(body)?)?),
            4 => Self::Purged(read(decode(body)?)?),
            5 => Self::Last(decode(body)?),
            6 if body.len() >= 8 => {
                Self::Entry { index: u64::from_le_bytes(number(body, 0)), bytes: &body[8..] }
            }
            7 if body.is_empty() => Self::Continued,
            8 => Self::Recovered(decode(body)?),
            _ => return Err(format!("a record of kind {kind} and {} bytes", body.len())),
        })
    }
}

/// The location of a record in its segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Span {
    /// Its offset, bytes.
    pub at: u32,
    /// Its length, bytes.
    pub length: u32,
}

/// Splits a record with a correct checksum off the beginning of `bytes`: its length, kind and body.
pub(super) fn split(bytes: &[u8]) -> Option<(usize, u8, &[u8])> {
    let head = bytes.get(..RECORD_HEAD)?;
    let length = RECORD_HEAD + u32::from_le_bytes(number(head, 4)) as usize;
    let record = bytes.get(..length)?;
    let fits = crc32fast::hash(&record[4..]) == u32::from_le_bytes(number(head, 0));
    fits.then_some((length, head[8], &record[RECORD_HEAD..]))
}
