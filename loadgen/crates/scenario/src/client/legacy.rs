//! Reads what releases up to 0.1.3 stored about named requests.
//!
//! They recorded each request as one of 20 built-in operations. If there were more, the rarest shared the operation `other`,
//! which the mix of the stored scenario then names.

use std::cmp::Reverse;

use toml::{Table, Value};
use veil_types::text::folded;

use crate::{
    OperationId,
    OperationKind::{self, *},
    client::{NamedRequests, OperationNames},
};

/// What the first, second, … request was recorded as.
pub const PLACEHOLDERS: [OperationKind; 20] = [
    Register, Seal, Discover, View, Grant, Request, Group, Inbox, Session, Approve, Revoke, Read, Write, Cas,
    Get, Put, Append, Add, Transfer, Txn,
];
const OTHER: &str = "other";

/// The operation that such a release has recorded as `kind`.
pub fn operation(kind: OperationKind, names: OperationNames) -> OperationId {
    let own = names.own().zip(PLACEHOLDERS).find(|(_, placeholder)| *placeholder == kind);
    own.map_or(kind.into(), |((id, _), _)| id)
}

/// The operations that the mix and the limits of a scenario name, if `other` is among them.
pub(crate) fn named_beside_other(scenario: &Table) -> Option<Vec<String>> {
    let mix = scenario.get("load").and_then(|load| load.get("mix")?.as_table());
    let limits = scenario.get("pass").and_then(|pass| pass.get("limits")?.as_array());
    let limited =
        limits.into_iter().flatten().filter_map(Value::as_str).filter_map(|limit| limit.split('.').next());
    let names: Vec<_> =
        mix.into_iter().flat_map(Table::keys).map(String::as_str).chain(limited).map(folded).collect();
    names.iter().any(|name| name == OTHER).then_some(names)
}

/// Makes the rarest requests one operation, `other`, if there are more than placeholders. Those with the folded names
/// in `spared` are the last to join it.
pub fn group_rarest(named: &mut NamedRequests, spared: &[String]) {
    if named.by_operation.len() <= PLACEHOLDERS.len() {
        return;
    }
    let mut frequent: Vec<_> = named.by_operation.values().flatten().copied().collect();
    frequent.sort_by_cached_key(|(name, weight)| Reverse((spared.contains(&folded(name)), *weight)));
    let rare = frequent.split_off(PLACEHOLDERS.len() - 1);
    frequent.sort_unstable();
    let alone = frequent.into_iter().map(|request| (request.0, vec![request]));
    *named = NamedRequests::grouped(alone.chain([(OTHER, rare)]));
}
