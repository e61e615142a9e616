//! Members that earlier releases had. The facade has the other released names.

use veil_crypto::seal::{SealedFile, SignedBlock};

use crate::{CopyError, SealedCopy};

#[doc(hidden)]
impl SealedCopy {
    #[deprecated = "use `present().read()`"]
    pub fn read(&self) -> Result<SealedFile, CopyError> {
        self.present().read()
    }

    #[deprecated = "use `present().bytes()`"]
    pub fn bytes(&self) -> Result<Vec<u8>, CopyError> {
        self.present().bytes()
    }

    #[deprecated = "use `present().block()`"]
    pub fn block(&self) -> Result<SignedBlock, CopyError> {
        self.present().block()
    }
}
