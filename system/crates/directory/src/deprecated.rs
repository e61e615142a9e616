//! Members that earlier releases had. The facade has the other released names.

#![expect(non_upper_case_globals, reason = "the constants stand for variants")]

use crate::{Actor, Identity};

#[doc(hidden)]
impl Actor {
    #[deprecated = "use `Unauthenticated`"]
    pub const Stranger: Self = Self::Unauthenticated;
}

#[doc(hidden)]
impl Identity {
    #[deprecated = "use `Unauthenticated`"]
    pub const Stranger: Self = Self::Unauthenticated;
}
