//! Remembers the user's other devices. A restored directory does not wait for those that are newer than its backup.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use veil_directory::extension::dump::Restored;
use veil_env::{FileError, moment};

use crate::{DeviceList, LoggedIn, PAIRING_LIFETIME};

const PAIRING_MS: u64 = PAIRING_LIFETIME.as_millis() as u64;

/// Times are the cluster's, in milliseconds since the Unix epoch.
#[derive(Debug, Default, Clone, PartialEq, Serialize, Deserialize)]
struct SeenDevices {
    /// The name of each and when it was added, by id.
    devices: BTreeMap<String, (String, u64)>,
    /// When the pairing codes were made whose devices have not been seen yet.
    codes: BTreeSet<u64>,
}

impl SeenDevices {
    fn add(&mut self, list: &DeviceList) {
        for other in list.others() {
            let (name, added_ms) = (other.record.name.clone(), other.record.added_ms);
            let is_new = self.devices.insert(other.id.to_string(), (name, added_ms)).is_none();
            // A new device accounts for one code.
            let mut codes = self.codes.range(added_ms.saturating_sub(PAIRING_MS)..=added_ms).copied();
            if is_new && let Some(used) = codes.rfind(|made_ms| !list.account.pairing_codes.contains(made_ms))
            {
                self.codes.remove(&used);
            }
        }
        self.codes.extend(&list.account.pairing_codes);
    }

    /// Forgets what the directory lacks for another reason than this restore, and names the rest.
    fn lost(&mut self, list: &DeviceList, restore: Option<&Restored>) -> Vec<String> {
        let is_lost =
            |from_ms: u64, to_ms: u64| restore.is_some_and(|it| it.taken_ms <= to_ms && from_ms <= it.at_ms);
        let listed = BTreeSet::from_iter(list.account.devices.iter().map(|device| device.id.to_string()));
        let is_open = |made_ms: &u64| list.account.pairing_codes.contains(made_ms);
        self.devices.retain(|id, (_, added_ms)| listed.contains(id) || is_lost(*added_ms, *added_ms));
        self.codes
            .retain(|made_ms| is_open(made_ms) || is_lost(*made_ms, made_ms.saturating_add(PAIRING_MS)));
        let devices = self.devices.iter().filter(|(id, _)| !listed.contains(*id));
        let codes = self.codes.iter().filter(|made_ms| !is_open(made_ms));
        let codes =
            codes.map(|made_ms| format!("the device that got your pairing code of {}", moment(*made_ms)));
        devices.map(|(_, (name, _))| name.clone()).chain(codes).collect()
    }
}

impl LoggedIn {
    pub(crate) fn remember_devices(&self, list: &DeviceList) -> Result<(), FileError> {
        self.journal().change_devices(|seen: &mut SeenDevices| seen.add(list))
    }

    /// The names of the devices that this one has seen, and that this restore has lost.
    pub(super) fn lost_devices(
        &self,
        list: &DeviceList,
        restore: Option<&Restored>,
    ) -> Result<Vec<String>, FileError> {
        self.journal().change_devices(|seen: &mut SeenDevices| seen.lost(list, restore))
    }
}
