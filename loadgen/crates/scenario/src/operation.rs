//! The operations of simulated users, and their outcomes.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The table of operations, in the order of reports. It is passed to the macro `$to`. Each row has
///
/// - the kind, which is also the name of the type that carries it out,
/// - the name in scenarios, reports and files, which is also the name of its module in `loadgen-workload`,
/// - its frequency relative to the others: the default, and that in the mix `everything`.
#[macro_export]
macro_rules! operations {
    ($to:ident) => {
        $to! {
            /// Registers a new user.
            Register register (5, 2);
            /// Seals a photo and grants views to others.
            Seal seal (10, 7);
            /// Lists the images a user may view.
            Discover discover (20, 10);
            /// Opens an image, which uses one view of a grant.
            View view (60, 22);
            /// Sets the views a viewer has left.
            Grant grant (5, 3);
            /// Lists the images a user may view, and accepts a slightly outdated answer.
            DiscoverStale discover_stale (0, 10);
            /// Asks an owner for views.
            Request request (0, 5);
            /// Founds, joins, leaves and administers groups, and shares images in them. These are eight different
            /// actions.
            Group group (0, 20);
            /// Reads the inbox, and acknowledges it.
            Inbox inbox (0, 6);
            /// Begins, uses and ends sessions, and changes keys.
            Session session (0, 9);
            /// Fetches a sealed image from another user's peer.
            Fetch fetch (0, 0);
            /// Takes the next step in the story of two users and an image.
            Story story (0, 0);
            /// Looks at the thumbnail of an image, which comes from its owner's peer.
            Thumbnail thumbnail (0, 0);
            /// Answers a request for views.
            Approve approve (0, 5);
            /// Takes back the views a viewer has left.
            Revoke revoke (0, 1);
            /// Makes the next request for an album, whose photos are shared, asked for and taken back together.
            Album album (0, 0);
        }
    };
}

/// Defines [`OperationKind`] from the table of operations, and the operations of the standard workloads.
macro_rules! kinds {
    ($($(#[$doc:meta])* $kind:ident $name:ident ($default:literal, $everything:literal);)*) => {
        kinds! {
            [$($(#[$doc])* $kind $name ($default, $everything);)*]
            /// Reads a register, a set, a counter, or all accounts.
            Read read;
            /// Sets a register.
            Write write;
            /// Sets a register if it has the expected value.
            Cas cas;
            /// Reads a string.
            Get get;
            /// Sets a string.
            Put put;
            /// Appends to a string.
            Append append;
            /// Adds to a set or a counter.
            Add add;
            /// Moves an amount between accounts.
            Transfer transfer;
            /// Reads and appends to lists, in one transaction.
            Txn txn;
        }
    };
    (
        [$($(#[$doc:meta])* $kind:ident $name:ident ($default:literal, $everything:literal);)*]
        $($(#[$about:meta])* $standard:ident $f:ident;)*
    ) => {
        /// The built-in operations: those of Veil's simulated users, and those of the standard workloads. Their order is
        /// part of the format of histories.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        pub enum OperationKind {
            $($(#[$doc])* $kind,)*
            $($(#[$about])* $standard,)*
        }

        impl OperationKind {
            /// Every kind of Veil's users, in the order of tables and legends.
            pub const ALL: [Self; [$(stringify!($kind)),*].len()] = [$(Self::$kind),*];
            /// Their names, in the same order.
            pub const NAMES: [&'static str; Self::ALL.len()] = [$(stringify!($name)),*];
            /// The same kinds, and then those of the standard workloads.
            pub const KNOWN: [Self; Self::ALL.len() + [$(stringify!($f)),*].len()] =
                [$(Self::$kind,)* $(Self::$standard),*];

            /// The name used in scenarios, tables and files.
            pub fn name(self) -> &'static str {
                [$(stringify!($name),)* $(stringify!($f)),*][self as usize]
            }

            /// The default frequency of one of [`Self::ALL`], relative to the others.
            pub(crate) fn default_weight(self) -> u32 {
                [$($default),*][self as usize]
            }

            /// Its frequency relative to the others in the mix `everything`.
            pub(crate) fn weight_in_everything(self) -> u32 {
                [$($everything),*][self as usize]
            }
        }
    };
}

operations!(kinds);

impl OperationKind {
    /// The kinds that consist of steps, which are recorded as other operations.
    pub const WITH_STEPS: [Self; 2] = [Self::Story, Self::Album];
}

/// An entry in a run's [table of operations](crate::client::OperationNames). Every table begins with the built-in
/// operations, and the scenario's own follow.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct OperationId(pub u16);

impl OperationId {
    /// The maximum number of a scenario's own operations.
    pub const MAX_OWN: usize = 4000;
    /// The maximum length of a table.
    pub const COUNT: usize = Self::FIRST_OWN + Self::MAX_OWN;
    /// It is part of the format of histories, and leaves room for further built-in operations.
    const FIRST_OWN: usize = 64;

    /// All that a table can have, in order.
    pub fn all() -> impl Iterator<Item = Self> + Clone {
        (0..Self::COUNT as u16).map(Self)
    }

    /// The scenario's own operation with this index.
    pub fn own(index: usize) -> Self {
        Self((Self::FIRST_OWN + index) as u16)
    }

    /// Its index in the table.
    #[inline]
    pub fn index(self) -> usize {
        self.0.into()
    }

    /// Its index among the scenario's own operations, if it is one.
    pub fn own_index(self) -> Option<usize> {
        self.index().checked_sub(Self::FIRST_OWN)
    }

    /// The built-in operation, if it is one.
    #[inline]
    pub fn built_in(self) -> Option<OperationKind> {
        OperationKind::KNOWN.get(self.index()).copied()
    }
}

impl From<OperationKind> for OperationId {
    #[inline]
    fn from(kind: OperationKind) -> Self {
        Self(kind as u16)
    }
}

impl PartialEq<OperationKind> for OperationId {
    #[inline]
    fn eq(&self, kind: &OperationKind) -> bool {
        self.0 == *kind as u16
    }
}

/// A built-in operation is written like its kind: by name in JSON, and by index in a history.
impl Serialize for OperationId {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.built_in() {
            Some(kind) => kind.serialize(serializer),
            None => self.0.serialize(serializer),
        }
    }
}

impl<'de> Deserialize<'de> for OperationId {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        #[serde(untagged)]
        enum Written {
            Name(OperationKind),
            Index(u16),
        }
        if !deserializer.is_human_readable() {
            return u16::deserialize(deserializer).map(Self);
        }
        Ok(match Written::deserialize(deserializer)? {
            Written::Name(kind) => kind.into(),
            Written::Index(index) => Self(index),
        })
    }
}

/// How an operation ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OutcomeKind {
    /// It was answered. This includes refusals because no view is left.
    Ok,
    /// It was refused or has failed, and certainly had no effect.
    Failed,
    /// There was no answer in time, and it may have taken effect.
    Unknown,
    /// It was never sent, because too many operations were in flight.
    Shed,
}

impl OutcomeKind {
    /// Every kind, in the order of tables and legends.
    pub const ALL: [Self; 4] = [Self::Ok, Self::Failed, Self::Unknown, Self::Shed];

    /// The name used in tables and files.
    pub fn name(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Failed => "failed",
            Self::Unknown => "unknown",
            Self::Shed => "shed",
        }
    }
}
