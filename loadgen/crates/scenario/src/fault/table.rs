//! The table of faults and of the drivers that can inject them, for `loadgen faults`.

use std::{collections::BTreeMap, fmt::Write as _};

use loadgen_cluster::Driver;
use serde::Serialize;

use super::FaultKind;

/// One kind of fault.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Row {
    /// The name used in scenarios.
    pub name: &'static str,
    /// The effect on a node.
    pub does: &'static str,
    /// Its own settings, in addition to those of every fault.
    pub settings: Vec<&'static str>,
    /// The drivers that can inject it.
    pub drivers: Vec<&'static str>,
    /// For each of the other drivers, the reason why it cannot.
    pub unavailable: BTreeMap<&'static str, &'static str>,
}

/// Every kind of fault.
pub fn table() -> Vec<Row> {
    FaultKind::each().map(row).into()
}

fn row(kind: FaultKind) -> Row {
    let available = |driver: &Driver| kind.unavailable(*driver).is_none();
    let reason = |driver: Driver| Some((driver.name(), kind.unavailable(driver)?));
    Row {
        name: kind.name(),
        does: kind.about(),
        settings: kind.setting_keys(),
        drivers: Driver::ALL.into_iter().filter(available).map(Driver::name).collect(),
        unavailable: Driver::ALL.into_iter().filter_map(reason).collect(),
    }
}

/// The table as text.
pub fn text() -> String {
    let rows = table();
    let longest = |text: fn(&Row) -> &str| rows.iter().map(text).map(str::len).max().unwrap_or_default();
    let (names, deeds) = (longest(|row| row.name), longest(|row| row.does));
    let mut out = String::new();
    for row in &rows {
        // Writing to a string cannot fail.
        let _ = writeln!(out, "{:names$}  {:deeds$}  {}", row.name, row.does, row.drivers.join(", "));
        for (driver, reason) in &row.unavailable {
            let _ = writeln!(out, "{:names$}  not with {driver}: {reason}", "");
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_is_left_out_is_told_why() {
        let rows = table();
        let full = rows.iter().find(|row| row.name == "disk_full").unwrap();
        assert_eq!((&full.drivers[..], full.unavailable.len()), (&["docker", "hosts", "simulated"][..], 1));
        assert!(rows.iter().all(|row| row.drivers.len() + row.unavailable.len() == Driver::ALL.len()));
        let text = text();
        assert!(text.contains("\n            not with process: it needs a volume"), "{text}");
        assert!(
            text.lines()
                .any(|line| line.starts_with("kill ") && line.ends_with(" process, docker, hosts, simulated")),
            "{text}"
        );
    }
}
