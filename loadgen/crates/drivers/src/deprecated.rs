//! Members that earlier releases had. The facade has the other released names.

use veil_config::Route;
use veil_types::NodeId;

use crate::routes::Routes;

#[doc(hidden)]
impl Routes {
    #[deprecated = "use `of`"]
    pub fn routes(&self, from: NodeId) -> &[Route] {
        self.of(from)
    }
}
