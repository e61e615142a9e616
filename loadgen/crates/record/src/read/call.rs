//! Requests in packed form. There are many, and they repeat the same users and images.

use loadgen_scenario::OperationKind;
use veil_types::ImageId;

use crate::read::words::{Glossary, Name, Part, Words};

/// Makes [`PackedCall`] and [`Call`], with the variants of [`crate::Call`].
macro_rules! packed {
    ($(
        $(#[$about:meta])*
        $call:ident as $kind:ident { $user:ident: String $(, $part:ident: $type:ty)* }
    )*) => {
        /// A packed call.
        #[derive(Debug, Clone, Copy, PartialEq)]
        pub(crate) enum PackedCall {
            $($call { $user: Name, $($part: <$type as Part>::Packed),* },)*
        }

        /// A request: the same as a [`crate::Call`], without copies.
        #[derive(Debug, Clone, Copy)]
        #[allow(dead_code, reason = "checks do not look at every part of every call")]
        #[allow(missing_docs, reason = "the recorded type has them")]
        pub enum Call<'a> {
            $($call { $user: &'a str, $($part: <$type as Part>::Unpacked<'a>),* },)*
        }

        impl PackedCall {
            fn of(call: crate::Call, glossary: &mut Glossary) -> Self {
                match call {
                    $(crate::Call::$call { $user, $($part),* } => {
                        Self::$call { $user: $user.pack(glossary), $($part: $part.pack(glossary)),* }
                    })*
                }
            }

            pub(crate) fn show(self, words: &Words) -> Call<'_> {
                match self {
                    $(Self::$call { $user, $($part),* } => Call::$call {
                        $user: String::show($user, words),
                        $($part: <$type as Part>::show($part, words)),*
                    },)*
                }
            }
        }

        impl<'a> Call<'a> {
            /// Whoever asked for it.
            pub fn principal(&self) -> &'a str {
                match *self {
                    $(Self::$call { $user, .. } => $user,)*
                }
            }
        }
    };
}
crate::calls!(packed);

impl PackedCall {
    /// Packs a call. A revocation becomes a grant of no views, because checks need not distinguish them.
    pub(crate) fn pack(call: crate::Call, glossary: &mut Glossary) -> Self {
        let call = match call {
            crate::Call::Revoke { owner, image, viewer } => {
                crate::Call::Grant { owner, image, viewer, views: 0 }
            }
            call => call,
        };
        Self::of(call, glossary)
    }
}
