//! Locked-out devices and recovery codes, which releases after the third one have stored.

use std::{fs, os::unix::fs::MetadataExt as _, time::UNIX_EPOCH};

use veil_client::{ClientError, Credential};
use veil_user::{Device, Home, UserError};

use super::{Cluster, FIRST, Release, SECOND, THIRD, albums::started, edit, releases};

fn with_lock_out() -> impl Iterator<Item = Release> {
    let mut names = releases();
    names.retain(|name| ![FIRST, SECOND, THIRD].contains(&name.as_str()));
    assert!(!names.is_empty());
    names.into_iter().map(|name| Release::revive(&name))
}

/// An unpacked home would count as a copy, and so as another device, unless it gets the stamp of its new folder.
fn device(release: &Release, cluster: &Cluster, home: &str) -> Device {
    let users = release.at(home).join("users");
    if let Ok(folder) = fs::metadata(&users) {
        let created = folder.created().map(|at| at.duration_since(UNIX_EPOCH).unwrap().as_nanos() as u64);
        edit(&users.join("anna.device"), |bytes| {
            let mut identity: serde_json::Value = serde_json::from_slice(bytes).unwrap();
            identity["stamp"] = created.unwrap_or(folder.ino()).into();
            *bytes = identity.to_string().into_bytes();
        });
    }
    Device { home: Home::new(release.at(home)), ..cluster.device() }
}

/// Whether a device gets in, with its own key or a newer one that was left for it.
async fn logs_in(device: &Device) -> bool {
    let anna = "anna".parse().unwrap();
    device.reconcile_key(&anna).await.unwrap();
    match device.log_in(&anna, &Credential::Key(device.home.own_key(&anna).unwrap())).await {
        Ok(_) => true,
        Err(UserError::Client(ClientError::NotProven)) => false,
        Err(error) => panic!("{error:?}"),
    }
}

async fn assert_lock_out_and_code_hold(release: &Release, name: &str) {
    let mut cluster = started(release, name).await;
    let [first, kept, lost, new, late] =
        ["home-of-devices", "kept/clusters/friends", "lost/clusters/friends", "new", "late"]
            .map(|home| device(release, &cluster, home));
    assert_eq!([logs_in(&first).await, logs_in(&kept).await, logs_in(&lost).await], [true, true, false]);

    let [cancelled, code] =
        ["devices/cancelled-code", "devices/recovery-code"].map(|file| release.text(file).parse().unwrap());
    assert!(new.pair(&cancelled).await.is_err());
    new.pair(&code).await.unwrap();
    assert!(late.pair(&code).await.is_err());
    assert_eq!([logs_in(&new).await, logs_in(&first).await], [true, false]);
    cluster.stop().await;
}

#[test_support::simulated]
async fn a_lost_device_stays_locked_out_and_the_recovery_code_works_once() {
    for release in with_lock_out() {
        assert_lock_out_and_code_hold(&release, "devices").await;
    }
}

#[test_support::simulated]
async fn a_backup_has_the_lock_out_and_the_recovery_code() {
    for release in with_lock_out() {
        release.restore("devices/backup.tar", "devices/dump.json");
        assert_lock_out_and_code_hold(&release, "restored").await;
    }
}
