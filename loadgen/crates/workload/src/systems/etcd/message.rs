//! The subset of protocol buffers that etcd's requests and answers need: numbers and bytes. Texts and inner messages
//! are encoded as bytes.

/// A message that is being written.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Message(Vec<u8>);

/// The wire types of fields.
const NUMBER: u64 = 0;
const BYTES: u64 = 2;

impl Message {
    /// Adds a field with a number, a boolean or a member of an enumeration.
    pub(super) fn number(mut self, field: u64, value: u64) -> Self {
        self.push((field << 3) | NUMBER);
        self.push(value);
        self
    }

    /// Adds a field with bytes or a text.
    pub(super) fn bytes(mut self, field: u64, value: impl AsRef<[u8]>) -> Self {
        let value = value.as_ref();
        self.push((field << 3) | BYTES);
        self.push(value.len() as u64);
        self.0.extend_from_slice(value);
        self
    }

    /// Adds a field with another message.
    pub(super) fn message(self, field: u64, inner: Self) -> Self {
        self.bytes(field, inner.0)
    }

    /// The message as bytes.
    pub(super) fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    fn push(&mut self, mut value: u64) {
        while value >= 0x80 {
            self.0.push(value as u8 | 0x80);
            value >>= 7;
        }
        self.0.push(value as u8);
    }
}

/// The value of a field.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Value<'a> {
    /// A variable-length number.
    Number(u64),
    /// Bytes, a text or a message.
    Bytes(&'a [u8]),
}

impl<'a> Value<'a> {
    /// The number; 0 for anything else.
    pub(super) fn number(self) -> u64 {
        match self {
            Self::Number(value) => value,
            Self::Bytes(_) => 0,
        }
    }

    /// The bytes; empty for a number.
    pub(super) fn bytes(self) -> &'a [u8] {
        match self {
            Self::Number(_) => &[],
            Self::Bytes(value) => value,
        }
    }
}

/// The fields of a message, in their order. They end where the message becomes invalid.
#[derive(Debug, Clone)]
pub(super) struct Fields<'a>(pub(super) &'a [u8]);

impl<'a> Fields<'a> {
    fn varint(&mut self) -> Option<u64> {
        let mut value = 0;
        for shift in (0..64).step_by(7) {
            let (byte, rest) = self.0.split_first()?;
            self.0 = rest;
            value |= u64::from(byte & 0x7f) << shift;
            if byte & 0x80 == 0 {
                return Some(value);
            }
        }
        None
    }

    fn field(&mut self) -> Option<(u64, Value<'a>)> {
        let key = self.varint()?;
        let value = match key & 7 {
            NUMBER => Value::Number(self.varint()?),
            BYTES => {
                let length = usize::try_from(self.varint()?).ok()?;
                let (value, rest) = self.0.split_at_checked(length)?;
                self.0 = rest;
                Value::Bytes(value)
            }
            _ => return None,
        };
        Some((key >> 3, value))
    }
}

impl<'a> Iterator for Fields<'a> {
    type Item = (u64, Value<'a>);

    fn next(&mut self) -> Option<Self::Item> {
        let field = self.field();
        if field.is_none() {
            self.0 = &[];
        }
        field
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn golden_bytes() {
        let inner = Message::default().bytes(1, "a/1").number(4, 0);
        let message = Message::default().message(2, inner).number(3, 300);
        assert_eq!(message.as_bytes(), b"\x12\x07\x0a\x03a/1\x20\x00\x18\xac\x02");
        let fields: Vec<_> = Fields(message.as_bytes()).collect();
        assert_eq!(fields, [(2, Value::Bytes(b"\x0a\x03a/1\x20\x00")), (3, Value::Number(300))]);
    }

    proptest! {
        #[test]
        fn numbers_and_bytes_come_back(number: u64, bytes: Vec<u8>) {
            let message = Message::default().number(1, number).bytes(70, &bytes);
            let fields: Vec<_> = Fields(message.as_bytes()).collect();
            prop_assert_eq!(fields, [(1, Value::Number(number)), (70, Value::Bytes(&bytes))]);
        }

        #[test]
        fn nonsense_ends(bytes: Vec<u8>) {
            prop_assert!(Fields(&bytes).count() <= bytes.len());
        }
    }
}
