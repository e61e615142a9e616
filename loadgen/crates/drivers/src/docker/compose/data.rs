//! Decides on which parts of a service faults may act, above all on which folders.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use loadgen_cluster::{
    DriverError, MemberKind,
    compose::{MissingPart, Part},
    error::at_path,
    spec::DriverOptions,
};
use veil_types::NodeId;

use super::{
    plan::{Plan, external_name},
    store,
};
use crate::docker::{
    engine::Engine,
    storage::{self, Folder, Storage},
};
use crate::json::entries;

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
enum Refusal {
    #[error(
        "{0} is your own data, which faults never damage; set node.external to \"copy\" or \"empty\", or mount it read-only"
    )]
    NotPrivate(String),
    #[error(
        "{target} is not its own disk, because {other} can write there too; give each a volume, or mount it read-only"
    )]
    Shared { target: String, other: String },
    #[error("disk faults act on local volumes, and the service has none; mount one where it keeps its data")]
    NoVolume,
    #[error(
        "volumes_from names a container outside the project, whose data faults must not damage; mount its volumes as external ones"
    )]
    Borrowed,
}

/// The folders of containers, by their IDs.
pub(super) type Data = BTreeMap<NodeId, Vec<PathBuf>>;

/// Finds the folders of the created containers whose data faults will change, and mounts the faulty disks. `store` has
/// the run's copies of the user's data, and `ids` are those of the nodes.
pub(super) async fn prepare(
    engine: &Engine,
    plan: &Plan,
    store: &Path,
    options: &DriverOptions,
    ids: &[NodeId],
) -> Result<(Data, Option<Storage>), DriverError> {
    let mut targets = Vec::new();
    if options.faulty_disks || options.wipes {
        targets.extend(ids.iter().zip(&plan.nodes).map(|(id, node)| (*id, node, options.faulty_disks)));
    }
    for (id, other) in MemberKind::Service.numbers().zip(&plan.others) {
        if options.faulty_services.iter().any(|name| name == "*" || *name == other.service) {
            targets.push((id, other, true));
        }
    }
    let mut data = Data::new();
    if targets.is_empty() {
        return Ok((data, None));
    }
    let mounts = writers(engine, plan).await?;
    let mut faulty = Vec::new();
    let has_disk = |name| of_service(name, &mounts, plan, store, true).is_ok();
    let nodes_are_optional =
        options.skips_unfit_members || plan.nodes.iter().any(|node| has_disk(&node.name));
    for (id, target, is_wanted) in targets {
        let name = &target.name;
        // Disk faults choose among the nodes that have a disk.
        let is_faulty =
            is_wanted && (MemberKind::of(id) == MemberKind::Service || !nodes_are_optional || has_disk(name));
        if !is_faulty && !options.wipes {
            continue;
        }
        let folders = match of_service(name, &mounts, plan, store, is_faulty) {
            Ok(folders) => folders,
            Err(_) if options.skips_unfit_members => continue,
            Err(refusal) => return Err(DriverError::new(format!("the service {name}: {refusal}"))),
        };
        if !folders.is_empty() {
            fs::read_dir(store).map_err(|error| DriverError::new(format!(
                "the faults change the volumes of {name}, which cannot be opened ({error}); run as root, on the machine of the Docker engine"
            )))?;
        }
        // The engine creates the source of a bind mount only when its container starts.
        folders.iter().try_for_each(|path| fs::create_dir_all(path).map_err(at_path(path)))?;
        if is_faulty {
            faulty.extend(folders.iter().map(|path| (id, path.clone())));
        }
        data.insert(id, folders);
    }
    Ok((data, Some(Storage::mount(options, faulty).await?)))
}

/// What the containers of a project lack, once they are created.
pub(super) async fn missing_parts(
    engine: &Engine,
    plan: &Plan,
    store: &Path,
    ids: &[NodeId],
) -> Result<Vec<MissingPart>, DriverError> {
    let mounts = writers(engine, plan).await?;
    let mut missing = Vec::new();
    for (member, container) in
        ids.iter().copied().zip(&plan.nodes).chain(MemberKind::Service.numbers().zip(&plan.others))
    {
        let name = &container.name;
        let mut lacks = |part, reason| missing.push(MissingPart { member, part, reason });
        if MemberKind::of(member) == MemberKind::Service {
            if is_job(plan, name) {
                lacks(Part::Process, "it is a job that ends before the load".to_owned());
            }
            if let Some(mode) = plan.config["services"][name]["network_mode"].as_str() {
                lacks(Part::Network, format!("it has no network of its own (network_mode: {mode})"));
            }
        }
        match of_service(name, &mounts, plan, store, true) {
            Ok(_) => {}
            Err(refusal @ Refusal::NoVolume) => lacks(Part::Volume, refusal.to_string()),
            Err(refusal) => lacks(Part::PrivateData, refusal.to_string()),
        }
    }
    Ok(missing)
}

/// Whether another service waits until it has ended.
fn is_job(plan: &Plan, name: &str) -> bool {
    entries(&plan.config["services"])
        .any(|(_, service)| service["depends_on"][name]["condition"] == "service_completed_successfully")
}

/// The folders that each service can write to during faults.
async fn writers<'a>(engine: &Engine, plan: &'a Plan) -> Result<Vec<(&'a str, Folder)>, DriverError> {
    let services: Vec<_> =
        plan.nodes.iter().chain(plan.others.iter().filter(|other| !is_job(plan, &other.name))).collect();
    let mut mounts = Vec::new();
    for service in services {
        let mut folders = storage::folders(engine, &service.container).await?;
        folders.retain(|folder| !folder.is_virtual && !store::is_special(&folder.path));
        mounts.extend(folders.into_iter().map(|folder| (service.name.as_str(), folder)));
    }
    Ok(mounts)
}

fn of_service(
    name: &str,
    mounts: &[(&str, Folder)],
    plan: &Plan,
    store: &Path,
    needs_volume: bool,
) -> Result<Vec<PathBuf>, Refusal> {
    let external: Vec<_> =
        entries(&plan.config["volumes"]).filter_map(|(key, volume)| external_name(key, volume)).collect();
    let borrows_volumes = entries(&plan.config["services"])
        .any(|(_, service)| service["volumes_from"].to_string().contains("\"container:"));
    if borrows_volumes {
        return Err(Refusal::Borrowed);
    }
    let is_private = |folder: &Folder| match &folder.volume {
        Some(name) => !external.contains(name),
        None => store::resolve(&folder.path).starts_with(store::resolve(store)),
    };
    select(name, mounts, is_private, needs_volume)
}

/// The outermost folders of a service, given those of all services.
fn select(
    service: &str,
    mounts: &[(&str, Folder)],
    is_private: impl Fn(&Folder) -> bool,
    needs_volume: bool,
) -> Result<Vec<PathBuf>, Refusal> {
    let mut paths: Vec<PathBuf> = Vec::new();
    for (_, folder @ Folder { target, path, .. }) in mounts.iter().filter(|(name, _)| *name == service) {
        if !is_private(folder) {
            return Err(Refusal::NotPrivate(target.clone()));
        }
        let overlaps = |other: &Path| other.starts_with(path) || path.starts_with(other);
        if let Some((other, _)) =
            mounts.iter().find(|(name, other)| *name != service && overlaps(&other.path))
        {
            return Err(Refusal::Shared { target: target.clone(), other: (*other).to_owned() });
        }
        if !paths.iter().any(|outer| path.starts_with(outer)) {
            paths.retain(|inner| !inner.starts_with(path));
            paths.push(path.clone());
        }
    }
    if needs_volume && paths.is_empty() { Err(Refusal::NoVolume) } else { Ok(paths) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_is_private_and_has_one_writer() {
        let mounts =
            [("a", "/own/0/wal"), ("a", "/own/0"), ("b", "/own/1"), ("c", "/own/1/c"), ("d", "/home")].map(
                |(name, path)| {
                    (
                        name,
                        Folder { target: "/data".into(), path: path.into(), volume: None, is_virtual: false },
                    )
                },
            );
        let of = |service| select(service, &mounts, |folder| folder.path.starts_with("/own"), true);
        assert_eq!(of("a"), Ok(vec!["/own/0".into()]));
        assert_eq!(of("b"), Err(Refusal::Shared { target: "/data".into(), other: "c".into() }));
        assert_eq!(of("d"), Err(Refusal::NotPrivate("/data".into())));
        assert_eq!(of("e"), Err(Refusal::NoVolume));
    }
}
