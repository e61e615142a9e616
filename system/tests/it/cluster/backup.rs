//! Backups of the directory.

use std::collections::BTreeMap;

use veil_directory::{Backup, extension::hold::OldViews};
use veil_node::RaftConfig;
use veil_user::{LoadError, Loaded, dump_directory, load_directory};

use super::{
    harness::{Cluster, TIMEOUT, join, name, soon},
    photo,
};

#[test_support::simulated]
async fn a_backup_holds_everything_and_is_loaded_only_where_nothing_is() {
    let cluster = Cluster::start(1, RaftConfig::default()).await;
    let client = cluster.client();
    let anna = join(&client, "anna").await;
    anna.seal(name("anna"), BTreeMap::new(), photo()).deadline(soon()).await.unwrap();
    let mut file = Vec::new();
    let dumped = dump_directory(&client, &mut file, TIMEOUT).await.unwrap();
    let backup = Backup::parse(&file).unwrap();
    assert_eq!((backup.users.len(), backup.images.len()), (1, 1));
    let refused = load_directory(&client, backup.clone(), false, OldViews::Keep, TIMEOUT).await;
    assert!(matches!(refused, Err(LoadError::NotEmpty { what: "users" })), "{refused:?}");
    // Everything is there already.
    let loaded = load_directory(&client, backup, true, OldViews::Keep, TIMEOUT).await.unwrap();
    assert_eq!(loaded, Loaded { records: dumped.records as usize, restored: 0 });
}
