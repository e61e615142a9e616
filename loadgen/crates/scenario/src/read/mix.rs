//! Reads `load.mix`, the frequency of each operation.

use std::collections::BTreeMap;

use crate::{
    OperationKind,
    custom::Custom,
    document::{Invalid, Item, Keys, Section, one_of},
};

const MIX: Keys<'static> = Keys { known: &OperationKind::NAMES, later: &[] };

/// The name of the predefined mix.
const EVERYTHING: &str = "everything";

/// The weight of every operation, zeros included.
type Mix = BTreeMap<OperationKind, u32>;

pub(crate) fn mix(load: &Section) -> Result<Mix, Invalid> {
    match load.get("mix") {
        None => Ok(OperationKind::ALL.map(|kind| (kind, kind.default_weight())).into()),
        Some(item) if item.is_string() => named(&item),
        Some(item) => table(&item, &OperationKind::ALL, OperationKind::name),
    }
}

/// The mix of a standard workload, or of named requests.
pub(crate) fn custom(load: &Section, custom: &Custom) -> Result<Mix, Invalid> {
    let usual: Mix = match &custom.client.named {
        Some(named) => named.mix(),
        None => custom.workload.model.mix().iter().copied().collect(),
    };
    let kinds: Vec<_> = usual.keys().copied().collect();
    load.get("mix").map_or(Ok(usual), |item| table(&item, &kinds, |kind| custom.operation_names().of(kind)))
}

fn named(item: &Item) -> Result<Mix, Invalid> {
    let expected = format!("\"{EVERYTHING}\", or a table with {}", one_of(MIX.known));
    match &*veil_types::text::folded(item.string(&expected)?) {
        EVERYTHING => Ok(OperationKind::ALL.map(|kind| (kind, kind.weight_in_everything())).into()),
        other => Err(item.invalid(format_args!("\"{other}\" is unknown"), expected)),
    }
}

fn table(
    item: &Item,
    kinds: &[OperationKind],
    name: impl Fn(OperationKind) -> &'static str,
) -> Result<Mix, Invalid> {
    let names: Vec<_> = kinds.iter().map(|kind| name(*kind)).collect();
    let section = item.section(&Keys { known: &names, later: &[] })?;
    let weight = |kind: OperationKind| {
        let weight = section.get(name(kind)).map_or(Ok(0), |item| item.integer_u32(0..=1_000_000))?;
        Ok((kind, weight))
    };
    let mix = kinds.iter().copied().map(weight).collect::<Result<Mix, Invalid>>()?;
    if mix.values().all(|weight| *weight == 0) {
        return Err(item.invalid("is all zero", "at least one operation above 0"));
    }
    Ok(mix)
}
