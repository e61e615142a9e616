//! Members that earlier releases had. The facade has the other released names.

use crate::When;

#[doc(hidden)]
impl When {
    #[deprecated = "use `NAMES`"]
    pub const ALL: [Self; 2] = [Self::Due, Self::Healthy];

    #[deprecated = "use `Healthy`"]
    #[expect(non_upper_case_globals, reason = "it stands for a variant")]
    pub const Whole: Self = Self::Healthy;
}
