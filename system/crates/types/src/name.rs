//! Names of users, groups and clusters.

use std::{cell::RefCell, cmp::Ordering, collections::HashSet, fmt, str::FromStr, sync::Arc};

use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Visitor};

/// Maximum length of a name in characters.
const MAX_NAME_LEN: usize = 64;

/// A text that is not a valid name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "{what} name {text:?} refused: expected 1 to {MAX_NAME_LEN} characters out of a-z 0-9 . _ -, starting with a letter or digit"
)]
pub struct InvalidName {
    what: &'static str,
    text: String,
}

/// Checks a name. Names are not normalized: a different spelling is a different name, and characters that
/// merely look like letters are refused.
fn check_name(what: &'static str, text: &str) -> Result<(), InvalidName> {
    let allowed = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit() || matches!(b, b'.' | b'_' | b'-');
    let well_formed = text.len() <= MAX_NAME_LEN
        && text.bytes().all(allowed)
        && text.bytes().next().is_some_and(|b| b.is_ascii_alphanumeric());
    if well_formed {
        Ok(())
    } else {
        // The text may be anything, so the error only contains its beginning.
        Err(InvalidName { what, text: text.chars().take(MAX_NAME_LEN + 1).collect() })
    }
}

thread_local! {
    /// The names that are shared while a snapshot is decoded on this thread.
    static SHARED: RefCell<Option<HashSet<Arc<str>>>> = const { RefCell::new(None) };
}

/// Lets equal names share their text when they are decoded.
#[derive(Debug, Default)]
pub struct Interner(HashSet<Arc<str>>);

impl Interner {
    /// Calls `read`. Names that it decodes share their text with each other, and with those of earlier calls.
    pub fn share<T>(&mut self, read: impl FnOnce() -> T) -> T {
        SHARED.set(Some(std::mem::take(&mut self.0)));
        let read = read();
        self.0 = SHARED.take().unwrap_or_default();
        read
    }
}

/// Decodes a name. The field says what kind of name it is, for errors.
struct ReadName(&'static str);

impl Visitor<'_> for ReadName {
    type Value = Arc<str>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a {} name", self.0)
    }

    fn visit_str<E: serde::de::Error>(self, text: &str) -> Result<Arc<str>, E> {
        SHARED.with_borrow_mut(|shared| {
            if let Some(known) = shared.as_ref().and_then(|shared| shared.get(text)) {
                return Ok(known.clone());
            }
            check_name(self.0, text).map_err(E::custom)?;
            let text: Arc<str> = text.into();
            if let Some(shared) = shared {
                shared.insert(text.clone());
            }
            Ok(text)
        })
    }
}

macro_rules! name {
    ($(#[$doc:meta])* $name:ident, $what:literal) => {
        $(#[$doc])*
        ///
        /// Clones share the text, because a directory contains each name many times.
        #[derive(Clone, PartialEq, Eq, Hash)]
        pub struct $name(Arc<str>);

        impl Ord for $name {
            #[inline]
            fn cmp(&self, other: &Self) -> Ordering {
                // Most keys of the directory begin with a name, and their neighbours with a clone of it.
                if Arc::ptr_eq(&self.0, &other.0) { Ordering::Equal } else { self.0.cmp(&other.0) }
            }
        }

        impl PartialOrd for $name {
            #[inline]
            fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
                Some(self.cmp(other))
            }
        }

        impl $name {
            /// Maximum length in characters.
            pub const MAX_LEN: usize = MAX_NAME_LEN;

            /// The text of the name.
            pub fn as_str(&self) -> &str {
                &self.0
            }

            /// Reads a name that somebody has typed or pasted. Names have no capitals, so `Anna` can only mean `anna`.
            ///
            /// # Errors
            /// If it is not a name in lower case either.
            pub fn typed(text: &str) -> Result<Self, InvalidName> {
                crate::text::normal(text).to_ascii_lowercase().parse().or_else(|_| text.parse())
            }
        }

        impl Serialize for $name {
            fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
                to.serialize_str(&self.0)
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                from.deserialize_str(ReadName($what)).map(Self)
            }
        }

        impl TryFrom<String> for $name {
            type Error = InvalidName;

            fn try_from(text: String) -> Result<Self, InvalidName> {
                text.parse()
            }
        }

        impl FromStr for $name {
            type Err = InvalidName;

            fn from_str(text: &str) -> Result<Self, InvalidName> {
                check_name($what, text).map(|()| Self(text.into()))
            }
        }

        impl From<$name> for String {
            fn from(name: $name) -> Self {
                name.as_str().to_owned()
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Debug::fmt(&self.0, f)
            }
        }
    };
}

/// For names that the directory sorts by.
macro_rules! bounds {
    ($($name:ident),*) => {
        $(impl $name {
            /// The smallest and the largest possible name, for ranges.
            pub fn bounds() -> (Self, Self) {
                (Self("0".into()), Self("z".repeat(Self::MAX_LEN).into()))
            }
        })*
    };
}

name! {
    /// The name of a user: 1 to 64 characters of `a-z 0-9 . _ -`, starting with a letter or digit.
    UserName, "user"
}
name! {
    /// The name of a group: 1 to 64 characters of `a-z 0-9 . _ -`, starting with a letter or digit.
    GroupName, "group"
}
name! {
    /// What a user calls a cluster: 1 to 64 characters of `a-z 0-9 . _ -`, starting with a letter or digit.
    ClusterName, "cluster"
}
bounds!(UserName, GroupName);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_that_are_read_together_share_their_text() {
        let read = || -> Vec<UserName> { serde_json::from_str(r#"["anna", "ben", "anna"]"#).unwrap() };
        let mut interner = Interner::default();
        let (names, more) = (interner.share(read), interner.share(read));
        assert_eq!(names, read());
        assert!(Arc::ptr_eq(&names[0].0, &names[2].0) && Arc::ptr_eq(&names[0].0, &more[0].0));
        let alone = read();
        assert!(!Arc::ptr_eq(&alone[0].0, &alone[2].0));
        let refused = interner.share(|| serde_json::from_str::<UserName>(r#""Anna""#));
        assert!(refused.unwrap_err().to_string().starts_with("user name \"Anna\" refused"));
    }

    #[test]
    fn a_typed_name_may_have_capitals_but_no_other_letters() {
        assert_eq!(UserName::typed(" Anna\u{200b}").unwrap().as_str(), "anna");
        assert!(UserName::typed("\u{410}nna").is_err());
    }

    #[test]
    fn names_outside_the_alphabet_are_refused() {
        for good in ["a", "u000017", "anna.b-c_d", &"a".repeat(64)] {
            assert!(good.parse::<UserName>().is_ok(), "{good}");
        }
        for bad in ["", "Anna", "-a", "a b", "ä", "\u{430}nna", "anna\u{200b}", &"a".repeat(65)] {
            assert!(bad.parse::<UserName>().is_err(), "{bad}");
            assert!(bad.parse::<GroupName>().is_err(), "{bad}");
        }
        let refused = "Chor".parse::<GroupName>().unwrap_err().to_string();
        assert!(refused.starts_with("group name \"Chor\" refused: expected 1 to 64 characters"), "{refused}");
    }
}
