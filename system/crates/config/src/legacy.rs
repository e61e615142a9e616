//! Reads version 1 of `node.toml`, which the first release wrote. **Frozen**.

use toml::de::{DeTable, DeValue};

/// Renames `peer` to `cluster` in `[listen]` and in each `[[member]]`. Returns whether there was such a key.
pub(crate) fn rename_peer(file: &mut DeTable<'_>) -> bool {
    let mut renamed = file.get_mut("listen").is_some_and(|listen| rename_in(listen.get_mut()));
    if let Some(DeValue::Array(members)) = file.get_mut("member").map(toml::Spanned::get_mut) {
        members.iter_mut().for_each(|member| renamed |= rename_in(member.get_mut()));
    }
    renamed
}

fn rename_in(value: &mut DeValue<'_>) -> bool {
    let DeValue::Table(table) = value else { return false };
    // With both keys, `peer` stays and is refused as unknown.
    if table.contains_key("cluster") {
        return false;
    }
    let Some((mut key, address)) = table.remove_entry("peer") else { return false };
    *key.get_mut() = "cluster".into();
    table.insert(key, address);
    true
}
