//! Members that earlier releases had. The facade has the other released names.

use std::{io, sync::Arc};

use crate::{
    disk::Disk,
    network::{
        Network, Standing,
        tls::{NodeTls, Tls, TlsError},
    },
};

#[doc(hidden)]
impl dyn Disk + '_ {
    #[deprecated = "use `create_snapshot`"]
    pub fn save_snapshot(&self, bytes: &[u8]) -> io::Result<()> {
        let mut snapshot = self.create_snapshot()?;
        snapshot.append(bytes)?;
        snapshot.sync()?;
        snapshot.commit().map(drop)
    }

    #[deprecated = "use `open_snapshot`"]
    pub fn load_snapshot(&self) -> io::Result<Option<Vec<u8>>> {
        let Some(snapshot) = self.open_snapshot()? else { return Ok(None) };
        let mut bytes = vec![0; usize::try_from(snapshot.length()?).map_err(io::Error::other)?];
        snapshot.read_at(&mut bytes, 0)?;
        Ok(Some(bytes))
    }
}

#[doc(hidden)]
impl Standing {
    #[deprecated = "use `Unauthenticated`"]
    #[expect(non_upper_case_globals, reason = "it stands for a variant")]
    pub const Anonymous: Self = Self::Unauthenticated;
}

#[doc(hidden)]
impl Tls {
    #[deprecated = "use `cluster`"]
    pub fn peers(inner: Arc<dyn Network>, node: &NodeTls) -> Result<Self, TlsError> {
        Self::cluster(inner, node)
    }
}
