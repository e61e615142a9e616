//! What earlier releases have stored in scenarios, and how it is read today. No other module knows of them.

use std::cmp::Reverse;

use toml::de::{DeTable, DeValue};
use veil_types::text::folded;

use crate::{UserSystem, When, client::NamedRequests};

/// The most operations that a run had up to 0.1.3. The rarest requests shared the last one.
const MAX_OPERATIONS: usize = 20;
/// The name of that one, which the mix of the stored scenario has.
const OTHER: &str = "other";

/// Replaces former names in a file. Each value keeps its line, for errors.
pub(crate) fn rename(file: &mut DeTable) {
    let Some(DeValue::Array(faults)) = file.get_mut("fault").map(|faults| faults.get_mut()) else { return };
    for fault in faults.iter_mut() {
        if let DeValue::Table(fault) = fault.get_mut()
            && let Some(DeValue::String(when)) = fault.get_mut("when").map(|when| when.get_mut())
            && folded(when) == "whole"
        {
            *when = When::Healthy.name().into();
        }
    }
}

/// Makes the rarest requests one operation, if the mix or a limit of the file names `other`. The requests that they also
/// name are the last to join it.
pub(crate) fn group_rarest(file: &DeTable, system: &mut UserSystem) {
    let mentioned = mentioned_operations(file);
    let is_grouped = system.client.flows.is_empty() && mentioned.iter().any(|name| name == OTHER);
    let named = system.client.named.as_mut();
    let Some(named) = named.filter(|named| is_grouped && named.by_operation.len() > MAX_OPERATIONS) else {
        return;
    };
    let mut frequent: Vec<_> = named.by_operation.values().flatten().copied().collect();
    frequent.sort_by_cached_key(|(name, weight)| Reverse((mentioned.contains(&folded(name)), *weight)));
    let rare = frequent.split_off(MAX_OPERATIONS - 1);
    frequent.sort_unstable();
    let alone = frequent.into_iter().map(|request| (request.0, vec![request]));
    *named = NamedRequests::grouped(alone.chain([(OTHER, rare)]));
}

/// The folded names in the mix and in the limits.
fn mentioned_operations(file: &DeTable) -> Vec<String> {
    let value = |table: &str, key: &str| Some(file.get(table)?.get_ref().get(key)?.get_ref());
    let mix = value("load", "mix").and_then(DeValue::as_table).into_iter().flat_map(DeTable::keys);
    let limits = value("pass", "limits").and_then(DeValue::as_array).into_iter().flatten();
    let limited = limits.filter_map(|limit| limit.get_ref().as_str()?.split('.').next());
    mix.map(|name| &**name.get_ref()).chain(limited).map(folded).collect()
}

#[cfg(test)]
mod tests {
    use crate::Scenario;

    #[test]
    fn a_former_name_is_read_but_neither_written_nor_offered() {
        let parse = |when: &str| {
            let text = format!(
                "version = 1\nload.stages = [{{ for = '9s', rate = 1 }}]\n\
                 [[fault]]\nat = '1s'\ndo = 'kill'\ntarget = 'n1'\nwhen = '{when}'"
            );
            Scenario::parse(&text, "a.toml")
                .map(|scenario| scenario.to_toml())
                .map_err(|error| error.to_string())
        };
        assert_eq!(parse("whole").unwrap(), parse("healthy").unwrap());
        let error = parse("never").unwrap_err();
        assert!(error.contains("healthy") && !error.contains("whole"), "{error}");
    }
}
