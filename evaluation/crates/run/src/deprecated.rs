//! Members that earlier releases had. The facade has the other released names.

use crate::Exchange;

#[doc(hidden)]
impl Exchange<'_> {
    #[deprecated = "use `is_done`"]
    pub fn is_ok(&self) -> bool {
        self.is_done()
    }
}
