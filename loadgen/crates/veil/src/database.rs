//! The database of a cluster whose nodes keep their log in one.
//!
//! Each run creates a database on the server that the scenario names, and removes it at the end.

use std::path::Path;

use loadgen_cluster::{DriverError, error::LocalError};

/// The database of one run.
#[derive(Debug)]
pub(super) struct RunDatabase {
    /// Its address, as nodes get it.
    pub(super) address: String,
}

impl RunDatabase {
    /// Prepares a database on the server of the `given` one, for a run in this folder. Fails if the server cannot be
    /// used.
    pub(super) async fn prepare(given: &str, folder: &Path) -> Result<Self, DriverError> {
        let folder = std::path::absolute(folder).unwrap_or_else(|_| folder.to_owned());
        let database = Self { address: beside(given, &folder) };
        database.remove().await?;
        Ok(database)
    }

    #[cfg(feature = "sql")]
    pub(super) async fn remove(&self) -> Result<(), DriverError> {
        let failed = |reason: String| LocalError::Database { reason };
        let database = veil_consensus::sql::Database::at(&self.address);
        let database = database.map_err(|error| failed(error.to_string()))?;
        Ok(database.remove().await.map_err(|error| failed(error.to_string()))?)
    }

    #[cfg(not(feature = "sql"))]
    pub(super) async fn remove(&self) -> Result<(), DriverError> {
        let reason = "this program was built without SQL: build it with --features sql".to_owned();
        Err(LocalError::Database { reason }.into())
    }
}

/// The address of a database whose name is specific to this folder.
fn beside(given: &str, folder: &Path) -> String {
    let own = blake3::hash(folder.as_os_str().as_encoded_bytes()).to_hex();
    let (address, parameters) = given.split_at(given.find('?').unwrap_or(given.len()));
    format!("{address}_{}{parameters}", &own[..12])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_folder_has_a_database_of_its_own() {
        let [one, other] =
            ["/runs/1", "/runs/2"].map(|folder| beside("mysql://a@b/veil?c=d", folder.as_ref()));
        assert!(one.starts_with("mysql://a@b/veil_") && one.ends_with("?c=d"), "{one}");
        assert_ne!(one, other);
        assert!(beside("mysql://a@b/veil", "/runs/1".as_ref()).starts_with("mysql://a@b/veil_"));
    }
}
