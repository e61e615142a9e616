//! Declares a table of keys.

use super::{Entries, Key, Scope, ToToml};
use crate::document::{Item, Section};

/// Declares a table: the type through which it is read, its name in the schema, and its title in the reference.
///
/// ```text
/// table! {
///     LoadKeys "load" "`[load]`" write(load: &Load) {
///         /// simulated users
///         clients: u32 = count(1..=1_000_000).or(256) => load.clients;
///     }
/// }
/// ```
///
/// A row has the key's description, its name, its type, its [format](super::format::Format), and what `LoadKeys::write`
/// writes for it. `LoadKeys::of(item)?.clients()?` reads it. If a row has no type, because the value depends on other
/// keys, its method returns the unread [`Item`]. A last row `..keys` adds keys that are declared elsewhere.
macro_rules! table {
    ($keys:ident $name:literal $title:literal $(write $arguments:tt)? {
        $($(#[doc = $about:literal])+ $key:ident $(: $type:ty)? = $format:expr $(=> $written:expr)?;)*
        $(..$more:expr)?
    }) => {
        pub(crate) struct $keys<'a>(pub(crate) $crate::document::Section<'a>);

        impl<'a> $keys<'a> {
            pub(crate) fn table() -> &'static $crate::keys::Table {
                use $crate::keys::{Table, name_of};
                static TABLE: std::sync::LazyLock<Table> = std::sync::LazyLock::new(|| {
                    let keys = [$($format.key(name_of(stringify!($key)), concat!($($about),+))),*];
                    Table { name: $name, title: $title, keys: keys.into_iter()$(.chain($more))?.collect() }
                });
                &TABLE
            }

            #[allow(dead_code, reason = "a table is opened in one of two ways")]
            pub(crate) fn of(item: &$crate::document::Item<'a>) -> Result<Self, $crate::document::Invalid> {
                item.section(&Self::table().names()).map(Self)
            }

            /// The table under a key; an empty one if the file has none.
            #[allow(dead_code, reason = "a table is opened in one of two ways")]
            pub(crate) fn within(parent: &$crate::document::Section<'a>, key: &str) -> Result<Self, $crate::document::Invalid> {
                parent.section(key, &Self::table().names()).map(Self)
            }

            $(table!(@read 'a $key $(: $type)? = $format);)*
            table!(@write [$($($key $written,)?)*] $($arguments)?);
        }

        impl<'a> std::ops::Deref for $keys<'a> {
            type Target = $crate::document::Section<'a>;

            fn deref(&self) -> &$crate::document::Section<'a> {
                &self.0
            }
        }
    };
    (@read $a:lifetime $key:ident: $type:ty = $format:expr) => {
        pub(crate) fn $key(&self) -> Result<$type, $crate::document::Invalid> {
            $format.get(self, $crate::keys::name_of(stringify!($key)))
        }
    };
    (@read $a:lifetime $key:ident = $format:expr) => {
        #[allow(dead_code, reason = "subtables, and keys that several tables share, are read by name")]
        pub(crate) fn $key(&self) -> Option<$crate::document::Item<$a>> {
            self.get($crate::keys::name_of(stringify!($key)))
        }
    };
    (@write []) => {};
    (@write [$($key:ident $written:expr,)+] $arguments:tt) => {
        pub(crate) fn write $arguments -> $crate::keys::Entries {
            Self::table().write(&[$(($crate::keys::name_of(stringify!($key)), &$written)),+])
        }
    };
}
pub(crate) use table;

/// The key that an identifier stands for. Some are keywords of Rust.
pub(crate) fn name_of(identifier: &str) -> &str {
    identifier.trim_start_matches("r#")
}

/// A table of a scenario.
#[derive(Debug, Clone)]
pub struct Table {
    /// Its name among the definitions of the schema.
    pub(crate) name: &'static str,
    /// Where it stands in a scenario.
    pub title: &'static str,
    /// Its keys.
    pub keys: Vec<Key>,
}

impl Table {
    pub(crate) fn names(&self) -> Vec<&'static str> {
        self.keys.iter().map(|key| key.name).collect()
    }

    /// The first key of this scope that a file gives.
    pub(crate) fn given<'a>(&self, scope: Scope, section: &Section<'a>) -> Option<Item<'a>> {
        self.keys.iter().filter(|key| key.scope == Some(scope)).find_map(|key| section.get(key.name))
    }

    pub(crate) fn write(&self, values: &[(&str, &dyn ToToml)]) -> Entries {
        let mut keys = Vec::from_iter(&self.keys);
        keys.sort_by_key(|key| {
            let place = key.written_after.unwrap_or(key.name);
            (self.keys.iter().position(|other| other.name == place), key.written_after)
        });
        let written = keys.into_iter().filter_map(|key| {
            let (_, value) = values.iter().find(|(name, _)| *name == key.name)?;
            Some((key.name, key.write(*value)?))
        });
        Entries(written.collect())
    }
}
