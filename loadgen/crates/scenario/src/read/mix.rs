//! Reads `load.mix`, the frequency of each operation.

use std::collections::BTreeMap;

use crate::{
    OperationKind,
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
        Some(item) => table(&item),
    }
}

fn named(item: &Item) -> Result<Mix, Invalid> {
    let expected = format!("\"{EVERYTHING}\", or a table with {}", one_of(MIX.known));
    match item.string(&expected)? {
        EVERYTHING => Ok(OperationKind::ALL.map(|kind| (kind, kind.weight_in_everything())).into()),
        other => Err(item.invalid(format_args!("\"{other}\" is unknown"), expected)),
    }
}

fn table(item: &Item) -> Result<Mix, Invalid> {
    let section = item.section(&MIX)?;
    let weight = |kind: OperationKind| {
        let weight = section.get(kind.name()).map_or(Ok(0), |item| item.integer_u32(0..=1_000_000))?;
        Ok((kind, weight))
    };
    let mix = OperationKind::ALL.into_iter().map(weight).collect::<Result<Mix, Invalid>>()?;
    if mix.values().all(|weight| *weight == 0) {
        return Err(item.invalid("is all zero", "at least one operation above 0"));
    }
    Ok(mix)
}
