//! The list of faults that `try` prints.

use loadgen_console as console;
use loadgen_drivers::isolated;
use loadgen_run::RunOptions;
use loadgen_scenario::{
    Inventory, Obstacle,
    fault::FaultKind,
    node::{Node, Source},
};

/// Prints which faults this machine can inject into these members, and why not the others.
///
/// # Errors
/// If the nodes are to be isolated, and cannot be.
pub(super) async fn print(options: &RunOptions, node: &Node, inventory: &Inventory) -> anyhow::Result<()> {
    console::print(&list(inventory))?;
    if node.source != Source::Commands || node.is_running() {
        return Ok(());
    }
    let isolation = isolated::check(&options.program).await;
    if node.is_isolated() {
        return Ok(isolation?);
    }
    let remedy = match isolation {
        Ok(()) => "with node.network = \"isolated\", which works here, they affect all traffic".to_owned(),
        Err(why) => why.to_string(),
    };
    Ok(console::print(&format!("  network faults only affect TCP through the link proxy; {remedy}\n"))?)
}

/// The faults that can be injected, and a line for each reason why others cannot. Services differ, so each is listed.
fn list(inventory: &Inventory) -> String {
    let all = inventory.cluster().fault_types();
    let common = |kind: &FaultKind| inventory.common_obstacle(kind);
    if !inventory.has_project() {
        return lines("faults that can be injected here", &all, common);
    }
    let (possible, impossible): (Vec<_>, Vec<_>) = all.into_iter().partition(|kind| common(kind).is_none());
    let members = inventory.members().iter().map(|info| {
        let heading = format!("faults that can be injected into {}", info.label);
        lines(&heading, &possible, |kind| inventory.obstacle(kind, info))
    });
    members.chain([lines("other faults", &impossible, common)]).collect()
}

fn lines(heading: &str, kinds: &[FaultKind], obstacle: impl Fn(&FaultKind) -> Option<Obstacle>) -> String {
    let mut groups: Vec<(Option<Obstacle>, Vec<&str>)> = vec![(None, Vec::new())];
    for kind in kinds {
        let obstacle = obstacle(kind);
        match groups.iter_mut().find(|(known, _)| *known == obstacle) {
            Some((_, names)) => names.push(kind.name()),
            None => groups.push((obstacle, vec![kind.name()])),
        }
    }
    let line = |(obstacle, names): (Option<Obstacle>, Vec<&str>)| match obstacle {
        None if names.is_empty() => format!("{heading}: none\n"),
        None => format!("{heading}: {}\n", names.join(", ")),
        Some(why) => format!("  cannot inject {}: {why}\n", names.join(", ")),
    };
    groups.into_iter().map(line).collect()
}
