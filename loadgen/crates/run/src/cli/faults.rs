//! The list of faults that `try` prints.

use loadgen_console as console;
use loadgen_drivers::isolated;
use loadgen_scenario::{
    custom::{Node, Source},
    fault::table::Availability,
};

use crate::{RunOptions, available::available_faults};

/// Prints which faults this machine can inject into these nodes, and why not the others.
///
/// # Errors
/// If the nodes are to be isolated, and cannot be.
pub(super) async fn print(options: &RunOptions, node: &Node) -> anyhow::Result<()> {
    let faults = available_faults(&options.scenario, &options.program).await;
    console::print(&list(&faults))?;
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

/// A line with the faults that can be injected, and one for each reason why others cannot.
fn list(faults: &[Availability]) -> String {
    let mut groups: Vec<(Option<&str>, Vec<&str>)> = vec![(None, Vec::new())];
    for fault in faults {
        let obstacle = fault.obstacle.as_deref();
        match groups.iter_mut().find(|(known, _)| *known == obstacle) {
            Some((_, names)) => names.push(fault.name),
            None => groups.push((obstacle, vec![fault.name])),
        }
    }
    let line = |(obstacle, names): (Option<&str>, Vec<&str>)| match obstacle {
        None if names.is_empty() => String::new(),
        None => format!("faults that can be injected here: {}\n", names.join(", ")),
        Some(why) => format!("  cannot inject {}: {why}\n", names.join(", ")),
    };
    groups.into_iter().map(line).collect()
}
