//! Conversions between released types and inner ones. The package `evaluation` uses them too.

use std::collections::BTreeMap;

pub use loadgen_scenario::client::OperationNames;
use loadgen_scenario::{
    OperationId, OperationKind,
    legacy::{self, PLACEHOLDERS},
};

pub use crate::convert_released as convert;

/// A released type that stands for an inner one.
pub trait Released: Sized {
    /// The type of the inner crates.
    type Inner;

    /// What this type cannot express becomes a placeholder.
    fn from_inner(inner: Self::Inner) -> Self;

    /// Resolves the placeholders of named requests with their run's table of operations.
    fn to_inner_with(&self, names: OperationNames) -> Self::Inner;

    /// The table of operations, if the value has a scenario.
    fn names(&self) -> OperationNames {
        OperationNames::default()
    }

    /// The inner value, by its own table of operations.
    fn to_inner(&self) -> Self::Inner {
        self.to_inner_with(self.names())
    }
}

/// Short for [`Released::from_inner`].
pub fn released<T: Released>(inner: T::Inner) -> T {
    T::from_inner(inner)
}

/// The inner values of a slice.
pub fn each_to_inner<T: Released>(all: &[T], names: OperationNames) -> Vec<T::Inner> {
    all.iter().map(|one| one.to_inner_with(names)).collect()
}

/// The entry for an operation of the table `all` in the table in which the rarest requests are `grouped`.
pub fn regrouped(id: OperationId, all: OperationNames, grouped: OperationNames) -> OperationId {
    if all.own().len() == grouped.own().len() {
        return id;
    }
    grouped.exactly(all.of(id)).unwrap_or(OperationId::own(PLACEHOLDERS.len() - 1))
}

/// Implements [`Released`]:
///
/// - `A = B { same, …; converted, … } + { only_inner: value, … }` for a struct,
/// - `A(B)` for a wrapper,
/// - `same: A, …` for types that are their own inner ones.
#[doc(hidden)]
#[macro_export]
macro_rules! convert_released {
    (same: $($type:ty),*) => {$(
        impl Released for $type {
            type Inner = Self;

            fn from_inner(inner: Self) -> Self {
                inner
            }

            fn to_inner_with(&self, _: OperationNames) -> Self {
                self.clone()
            }
        }
    )*};
    ($type:ident($inner:ty)) => {
        impl Released for $type {
            type Inner = $inner;

            fn from_inner(inner: $inner) -> Self {
                Self(inner)
            }

            fn to_inner_with(&self, _: $crate::compat::convert::OperationNames) -> $inner {
                self.0.clone()
            }
        }
    };
    (
        $type:ident = $inner:ty { $($same:ident),* $(; $($converted:ident),*)? }
        $(+ { $($new:ident: $value:expr),* })?
    ) => {
        impl Released for $type {
            type Inner = $inner;

            fn from_inner(inner: $inner) -> Self {
                Self { $($same: inner.$same,)* $($($converted: Released::from_inner(inner.$converted),)*)? }
            }

            fn to_inner_with(&self, _names: $crate::compat::convert::OperationNames) -> $inner {
                Self::Inner {
                    $($same: self.$same.clone(),)*
                    $($($converted: self.$converted.to_inner_with(_names),)*)?
                    $($($new: $value,)*)?
                }
            }
        }
    };
}

convert!(same: u32, f64, String, std::path::PathBuf);

/// Named requests appear as built-in operations. Those from the twentieth on share one.
impl Released for OperationKind {
    type Inner = OperationId;

    fn from_inner(id: OperationId) -> Self {
        let last = PLACEHOLDERS.len() - 1;
        id.built_in().unwrap_or(PLACEHOLDERS[id.own_index().map_or(last, |index| index.min(last))])
    }

    fn to_inner_with(&self, names: OperationNames) -> OperationId {
        legacy::operation(*self, names)
    }
}

impl<T: Released> Released for Option<T> {
    type Inner = Option<T::Inner>;

    fn from_inner(inner: Self::Inner) -> Self {
        inner.map(released)
    }

    fn to_inner_with(&self, names: OperationNames) -> Self::Inner {
        self.as_ref().map(|one| one.to_inner_with(names))
    }
}

impl<T: Released> Released for Vec<T> {
    type Inner = Vec<T::Inner>;

    fn from_inner(inner: Self::Inner) -> Self {
        inner.into_iter().map(released).collect()
    }

    fn to_inner_with(&self, names: OperationNames) -> Self::Inner {
        each_to_inner(self, names)
    }
}

impl<T: Released> Released for [T; 2] {
    type Inner = [T::Inner; 2];

    fn from_inner(inner: Self::Inner) -> Self {
        inner.map(released)
    }

    fn to_inner_with(&self, names: OperationNames) -> Self::Inner {
        self.each_ref().map(|one| one.to_inner_with(names))
    }
}

impl<A: Released, B: Released> Released for (A, B) {
    type Inner = (A::Inner, B::Inner);

    fn from_inner(inner: Self::Inner) -> Self {
        (released(inner.0), released(inner.1))
    }

    fn to_inner_with(&self, names: OperationNames) -> Self::Inner {
        (self.0.to_inner_with(names), self.1.to_inner_with(names))
    }
}

impl<K: Released<Inner: Ord> + Ord, V: Released> Released for BTreeMap<K, V> {
    type Inner = BTreeMap<K::Inner, V::Inner>;

    fn from_inner(inner: Self::Inner) -> Self {
        inner.into_iter().map(released::<(K, V)>).collect()
    }

    fn to_inner_with(&self, names: OperationNames) -> Self::Inner {
        self.iter().map(|(key, value)| (key.to_inner_with(names), value.to_inner_with(names))).collect()
    }
}
