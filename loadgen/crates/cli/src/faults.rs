//! The list of faults that `try` prints.

use loadgen_console as console;
use loadgen_drivers::isolated;
use loadgen_run::RunOptions;
use loadgen_scenario::{
    Inventory, Obstacle,
    fault::FaultKind,
    node::{Node, Source},
};

use crate::tried::Tried;

/// Notes which faults this machine can inject into these members, and why not the others.
///
/// # Errors
/// If the nodes are to be isolated, and cannot be.
pub(super) async fn note(
    options: &RunOptions,
    node: &Node,
    inventory: &Inventory,
    tried: &mut Tried,
) -> anyhow::Result<()> {
    let all = inventory.cluster().fault_types();
    let of_all_services = |kind: &FaultKind| {
        let each = inventory.members().iter().map(|info| inventory.obstacle(kind, info));
        each.collect::<Option<Vec<_>>>().filter(|_| inventory.has_project())?.into_iter().next()
    };
    let (possible, refusals) =
        sort(&all, |kind| inventory.common_obstacle(kind).or_else(|| of_all_services(kind)));
    let names = Vec::from_iter(possible.iter().map(FaultKind::name));
    tried.works.extend((!names.is_empty()).then(|| format!("faults: {}", names.join(", "))));
    let others = Vec::from_iter(all.iter().map(FaultKind::name).filter(|name| !names.contains(name)));
    if console::is_verbose() {
        tried.does_not.extend(refusals);
    } else if !others.is_empty() {
        tried.does_not.push(format!("faults that do not apply here (-v says why): {}", others.join(", ")));
    }
    // Services differ.
    for info in inventory.members().iter().filter(|_| inventory.has_project()) {
        let (own, refusals) = sort(&possible, |kind| inventory.obstacle(kind, info));
        let own = Vec::from_iter(own.iter().map(FaultKind::name));
        let own = if own.is_empty() { "none".to_owned() } else { own.join(", ") };
        let refusals = String::from_iter(refusals.iter().map(|line| format!("  {line}\n")));
        console::print_detail(&format!(
            "faults that can be injected into {}: {own}\n{refusals}",
            info.label
        ))?;
    }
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
    tried.does_not.push(format!("network faults only affect TCP through the link proxy; {remedy}"));
    Ok(())
}

/// The faults that can be injected, and a line for each reason why others cannot.
fn sort(
    kinds: &[FaultKind],
    obstacle: impl Fn(&FaultKind) -> Option<Obstacle>,
) -> (Vec<FaultKind>, Vec<String>) {
    let (mut possible, mut groups) = (Vec::new(), Vec::<(Obstacle, Vec<&str>)>::new());
    for kind in kinds {
        let Some(obstacle) = obstacle(kind) else {
            possible.push(kind.clone());
            continue;
        };
        match groups.iter_mut().find(|(known, _)| *known == obstacle) {
            Some((_, names)) => names.push(kind.name()),
            None => groups.push((obstacle, vec![kind.name()])),
        }
    }
    let line = |(why, names): (Obstacle, Vec<&str>)| format!("cannot inject {}: {why}", names.join(", "));
    (possible, groups.into_iter().map(line).collect())
}
