//! Puts the segments of one direction of a TCP connection in order.

/// How many segments are kept while an earlier one is missing.
const MAX_EARLY: usize = 128;

/// Bytes have passed unseen, or too many have overtaken them.
#[derive(Debug, PartialEq)]
pub(super) struct Gap;

#[derive(Default)]
pub(super) struct Stream {
    /// The sequence number of the next byte, once one is known.
    next: Option<u32>,
    early: Vec<(u32, Vec<u8>)>,
}

impl Stream {
    /// The bytes that this segment adds.
    pub(super) fn push(&mut self, sequence: u32, data: &[u8]) -> Result<Vec<u8>, Gap> {
        let next = self.next.get_or_insert(sequence);
        let mut added = Vec::new();
        self.early.push((sequence, data.to_vec()));
        while let Some(index) = self.early.iter().position(|(start, _)| !is_after(*start, *next)) {
            let (start, data) = self.early.swap_remove(index);
            let new = data.get(next.wrapping_sub(start) as usize..).unwrap_or_default();
            added.extend_from_slice(new);
            *next = next.wrapping_add(new.len() as u32);
        }
        self.restart_if(self.early.len() > MAX_EARLY).map(|()| added)
    }

    /// Takes note of what the receiver has got. A FIN counts as a byte.
    pub(super) fn acknowledge(&mut self, received: u32) -> Result<(), Gap> {
        self.restart_if(self.next.is_some_and(|next| is_after(received, next.wrapping_add(1))))
    }

    fn restart_if(&mut self, has_gap: bool) -> Result<(), Gap> {
        if has_gap {
            *self = Self::default();
            return Err(Gap);
        }
        Ok(())
    }
}

/// Sequence numbers wrap around.
fn is_after(one: u32, other: u32) -> bool {
    one.wrapping_sub(other).cast_signed() > 0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_byte_comes_once_and_in_order() {
        let mut stream = Stream::default();
        let segments = [(u32::MAX, "ab"), (3, "ef"), (u32::MAX, "ab"), (0, "bcd")];
        let added = segments.map(|(sequence, data)| stream.push(sequence, data.as_bytes()).unwrap());
        assert_eq!(added, ["ab", "", "", "cdef"].map(Vec::from));
        assert_eq!([6, 7].map(|received| stream.acknowledge(received)), [Ok(()), Err(Gap)]);
        assert_eq!(stream.push(90, b"z").unwrap(), b"z");
    }
}
