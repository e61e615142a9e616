//! Reads the type of a fault with its settings.

use crate::{
    Cluster,
    document::{Invalid, Item, Section},
    fault::FaultKind,
    keys::format::{Format, either, text, word},
};

/// A built-in fault, or one of `[node.faults]`.
pub(super) fn name() -> Format {
    either(word(&FaultKind::names(|_| true)), text())
}

/// The fault that `item` names, in `[[fault]]` or `[chaos]`.
pub(crate) fn named(item: &Item, cluster: &Cluster) -> Result<FaultKind, Invalid> {
    let kinds = cluster.fault_types();
    let named: Vec<_> = kinds.iter().map(|kind| (kind.name(), kind)).collect();
    item.choice(&named).cloned()
}

/// Reads the type of a `[[fault]]`.
pub(crate) fn kind(section: &Section, cluster: &Cluster) -> Result<FaultKind, Invalid> {
    let item = section.need("do", "do = \"kill\" or another fault")?;
    let mut kind = named(&item, cluster)?;
    let name = kind.name();
    let own = kind.setting_keys();
    let mut others = FaultKind::all_keys().iter().map(|key| key.name).filter(|key| !own.contains(key));
    if let Some(key) = others.find(|key| section.get(key).is_some()) {
        let takers = FaultKind::names(|kind| kind.setting_keys().contains(&key)).join(", ");
        return Err(section.invalid(
            key,
            format!("cannot be combined with {name}"),
            format!("it with {takers} only"),
        ));
    }
    for (key, mut setting) in kind.settings() {
        if let Some(item) = section.get(key) {
            setting.read(&item)?;
        }
    }
    kind.resolve(cluster).map_err(|(wrong, expected)| item.invalid(format!("{name} {wrong}"), expected))?;
    is_possible(&kind, &item, cluster)?;
    match kind.properties().contradiction {
        Some((wrong, expected)) => Err(item.invalid(format!("{name} {wrong}"), expected)),
        None => Ok(kind),
    }
}

/// Returns an error about `item` if this fault cannot be injected into the cluster.
pub(crate) fn is_possible(kind: &FaultKind, item: &Item, cluster: &Cluster) -> Result<(), Invalid> {
    match kind.obstacle(cluster) {
        Some((wrong, expected)) => Err(item.invalid(format_args!("{} {wrong}", kind.name()), expected)),
        None => Ok(()),
    }
}
