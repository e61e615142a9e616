//! Checks the decoder on all kinds of fields. `veil-consensus` tests it on real messages, beside bincode.

use std::collections::BTreeMap;

use proptest::prelude::*;
use serde::{Deserialize, Serialize};

use super::*;
use crate::codec;

/// A value with all kinds of fields.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Everything {
    small: (u8, i8, bool, char, ()),
    unsigned: (u16, u32, u64, u128),
    signed: (i16, i32, i64, i128),
    real: (f32, f64),
    text: Option<String>,
    bytes: bytes::Bytes,
    list: Vec<Choice>,
    map: BTreeMap<String, Box<[u8; 3]>>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
enum Choice {
    Nothing,
    New(u64),
    Pair(u8, i64),
    Named { value: Option<bool> },
}

fn choice() -> impl Strategy<Value = Choice> {
    prop_oneof![
        Just(Choice::Nothing),
        any::<u64>().prop_map(Choice::New),
        any::<(u8, i64)>().prop_map(|(a, b)| Choice::Pair(a, b)),
        any::<Option<bool>>().prop_map(|value| Choice::Named { value }),
    ]
}

prop_compose! {
    fn everything()(
        (a, b, c, d) in any::<(u8, i8, bool, char)>(),
        unsigned in any::<(u16, u32, u64, u128)>(),
        signed in any::<(i16, i32, i64, i128)>(),
        real in (-1e9f32..1e9, -1e9f64..1e9),
        text in proptest::option::of(".{0,300}"),
        bytes in proptest::collection::vec(any::<u8>(), 0..300),
        list in proptest::collection::vec(choice(), 0..300),
        map in proptest::collection::btree_map(".{0,9}", any::<[u8; 3]>().prop_map(Box::new), 0..9),
    ) -> Everything {
        Everything { small: (a, b, c, d, ()), unsigned, signed, real, text, bytes: bytes.into(), list, map }
    }
}

proptest! {
    #[test]
    fn whatever_is_written_is_read(value in everything()) {
        let bytes = codec::encode(&value).unwrap();
        prop_assert_eq!(&codec::decode::<Everything>(&bytes).unwrap(), &value);
        prop_assert_eq!(decode::<Everything>(&bytes).unwrap(), value);
        // One byte less or more must be refused.
        prop_assert!(decode::<Everything>(&bytes[..bytes.len() - 1]).is_err());
        let more = [&bytes[..], &[0]].concat();
        prop_assert_eq!(decode::<Everything>(&more), Err(Malformed::Trailing { extra: 1 }));
    }
}

#[test]
fn lengths_are_not_believed() {
    // 253 is the marker of an eight-byte number.
    let mut bytes = vec![253];
    bytes.extend((1u64 << 46).to_le_bytes());
    let expected = Malformed::Ended { needed: 1 << 46, left: 0 };
    assert_eq!(decode::<bytes::Bytes>(&bytes), Err(expected.clone()));
    assert_eq!(decode::<String>(&bytes), Err(expected));
    // Lists of zero-sized elements are limited as well.
    assert!(matches!(decode::<Vec<()>>(&bytes), Err(Malformed::Grows { .. })));
}
