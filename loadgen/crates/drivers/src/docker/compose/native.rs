//! Gives services the [replacement](native) of the SDKs' native library.

use std::{
    collections::{BTreeMap, HashMap},
    path::Path,
};

use futures_util::future::join_all;
use loadgen_cluster::{DriverError, relocation::at_engine};
use serde_json::{Value, json};

use super::{cli::Cli, plan::Plan};
use crate::docker::{engine::Engine, sdk::native};
use crate::json::{items, text};

/// Adds its mount to each service whose image has the library. The project's own images must have been built.
pub(super) async fn replace(
    engine: &Engine,
    cli: &Cli<'_>,
    plan: &mut Plan,
    labels: &HashMap<String, String>,
    root: &Path,
) -> Result<(), DriverError> {
    let mut users = BTreeMap::<String, Vec<&str>>::new();
    for container in plan.nodes.iter().chain(&plan.others) {
        let service = &plan.config["services"][&container.name];
        if items(&service["volumes"]).iter().any(mounts_library) {
            let why = "the Compose file mounts it; copy it into the image instead";
            return Err(native::uncollected(&container.name, why));
        }
        users.entry(text(&service["image"]).to_owned()).or_default().push(&container.name);
    }
    let mut pull = vec!["pull"];
    for (image, names) in &users {
        if plan.config["services"][names[0]]["pull_policy"] != "never" && engine.image(image).await.is_err() {
            pull.push(names[0]);
        }
    }
    if pull.len() > 1 {
        cli.apply(&plan.config, &pull).await?;
    }
    let libraries =
        join_all(users.keys().map(|image| native::replacement(engine, image, labels, root))).await;
    for (library, names) in libraries.into_iter().zip(users.into_values()) {
        let Some(library) = library? else { continue };
        let mount = json!({ "type": "bind", "source": at_engine(&library), "target": native::PATH, "read_only": true });
        for name in names {
            let mounts = &mut plan.config["services"][name]["volumes"];
            *mounts = items(mounts).iter().chain([&mount]).cloned().collect();
        }
    }
    Ok(())
}

fn mounts_library(mount: &Value) -> bool {
    mount["target"] == native::PATH || text(mount).split(':').nth(1) == Some(native::PATH)
}
