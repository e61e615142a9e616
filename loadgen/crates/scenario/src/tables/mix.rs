//! `load.mix`, the frequency of each operation.

use std::collections::BTreeMap;

use crate::{
    Cluster, OperationId, OperationKind, UserSystem,
    client::OperationNames,
    document::{Invalid, Item, Section, one_of, quoted},
    keys::Raw,
};

/// The name of the predefined mix.
const EVERYTHING: &str = "everything";

/// The weight of every operation, zeros included.
type Mix = BTreeMap<OperationId, u32>;

pub(crate) fn read(load: &Section, cluster: &Cluster) -> Result<Mix, Invalid> {
    if let Some(system) = cluster.user_system() {
        return of_user_system(load, system);
    }
    match load.get("mix") {
        None => Ok(OperationKind::ALL.map(|kind| (kind.into(), kind.default_weight())).into()),
        Some(item) if item.is_string() => named(&item),
        Some(item) => table(&item, &OperationKind::ALL.map(Into::into), OperationNames::default()),
    }
}

/// The mix of a standard workload, or of named requests.
fn of_user_system(load: &Section, system: &UserSystem) -> Result<Mix, Invalid> {
    let usual: Mix = match &system.client.named {
        Some(named) => named.mix(),
        None => system.workload.model.mix().iter().map(|&(kind, weight)| (kind.into(), weight)).collect(),
    };
    let kinds: Vec<_> = usual.keys().copied().collect();
    load.get("mix").map_or(Ok(usual), |item| table(&item, &kinds, system.operation_names()))
}

fn named(item: &Item) -> Result<Mix, Invalid> {
    let expected = format!("\"{EVERYTHING}\", or a table with {}", one_of(&OperationKind::NAMES));
    match &*veil_types::text::folded(item.string(&expected)?) {
        EVERYTHING => Ok(OperationKind::ALL.map(|kind| (kind.into(), kind.weight_in_everything())).into()),
        other => Err(item.invalid(format_args!("\"{other}\" is unknown"), expected)),
    }
}

fn table(item: &Item, kinds: &[OperationId], names: OperationNames) -> Result<Mix, Invalid> {
    let known: Vec<_> = kinds.iter().map(|kind| names.of(*kind)).collect();
    let section = item.section(&known)?;
    let weight = |kind: OperationId| {
        let weight = section.get(names.of(kind)).map_or(Ok(0), |item| item.integer_u32(0..=1_000_000))?;
        Ok((kind, weight))
    };
    let mix = kinds.iter().copied().map(weight).collect::<Result<Mix, Invalid>>()?;
    if !mix.is_empty() && mix.values().all(|weight| *weight == 0) {
        return Err(item.invalid("is all zero", "at least one operation above 0"));
    }
    Ok(mix)
}

pub(super) fn write(mix: &Mix, names: OperationNames) -> Raw {
    let weights = mix.iter().map(|(operation, weight)| match names.of(*operation) {
        name if name.is_ascii() => format!("{name} = {weight}"),
        name => format!("{} = {weight}", quoted(name)),
    });
    Raw(format!("{{ {} }}", Vec::from_iter(weights).join(", ")))
}
