//! Any fault, by its name.

use super::FaultKind;

/// Defines [`FaultKind`] from a list of faults: for each one, its module and the type of its settings.
macro_rules! faults {
    ($($module:ident::$fault:ident,)*) => {
        $(pub use $module::$fault;)*

        /// A fault with its settings. See [`Definition`].
        #[derive(Debug, Clone, Copy, PartialEq)]
        pub enum FaultKind {
            $(#[doc = concat!("`", stringify!($module), "`")] $fault($fault),)*
        }

        impl FaultKind {
            /// The number of faults.
            pub const COUNT: usize = [$(stringify!($fault)),*].len();

            /// Every fault with its default settings, in the order of tables and legends. With these, `link` has no
            /// effect.
            pub fn each() -> [Self; Self::COUNT] {
                [$(Self::$fault(Default::default())),*]
            }
        }

        impl std::ops::Deref for FaultKind {
            type Target = dyn Definition;

            fn deref(&self) -> &Self::Target {
                match self {
                    $(Self::$fault(fault) => fault,)*
                }
            }
        }

        impl std::ops::DerefMut for FaultKind {
            fn deref_mut(&mut self) -> &mut Self::Target {
                match self {
                    $(Self::$fault(fault) => fault,)*
                }
            }
        }

        $(impl From<$fault> for FaultKind {
            fn from(fault: $fault) -> Self {
                Self::$fault(fault)
            }
        })*
    };
}
pub(super) use faults;

impl FaultKind {
    /// The fault of that name, with its default settings.
    pub fn named(name: &str) -> Option<Self> {
        Self::each().into_iter().find(|kind| kind.name() == name)
    }

    /// The keys of its settings.
    pub fn setting_keys(mut self) -> Vec<&'static str> {
        self.settings().into_iter().map(|(key, _)| key).collect()
    }

    /// The keys of all settings, without duplicates: in alphabetical order, followed by those of faults with more than
    /// two settings, which stay together.
    pub fn all_setting_keys() -> Vec<&'static str> {
        let keys = Self::each().map(Self::setting_keys);
        let (few, many): (Vec<_>, Vec<_>) = keys.into_iter().partition(|keys| keys.len() <= 2);
        let mut few = few.concat();
        few.sort_unstable();
        few.dedup();
        few.extend(many.concat());
        few
    }
}
