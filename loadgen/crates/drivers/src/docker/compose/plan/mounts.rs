//! Gives a project private volumes, and replaces what it can write to outside them.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    path::{Path, PathBuf},
};

use loadgen_cluster::compose::External;
use serde_json::{Value, json};

use super::{Inputs, Plan, Table, external_name, table};
use crate::json::{items, items_mut, take, text};

/// Data of the user.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::docker::compose) enum Data {
    Path(PathBuf),
    Volume(String),
}

impl fmt::Display for Data {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Path(path) => path.display().fmt(f),
            Self::Volume(name) => write!(f, "the volume {name}"),
        }
    }
}

/// The initial content of a private folder or file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::docker::compose) struct Seed {
    pub(in crate::docker::compose) from: Data,
    /// Whether a folder passes on only its owner and mode.
    pub(in crate::docker::compose) is_empty: bool,
    /// Folders that the copy needs and the original lacks, relative to it.
    pub(in crate::docker::compose) mount_points: Vec<PathBuf>,
}

impl Seed {
    pub(in crate::docker::compose) fn new(from: Data, is_empty: bool) -> Self {
        Self { from, is_empty, mount_points: Vec::new() }
    }
}

/// Where a container sees a mount that has a source.
fn target(mount: &Value) -> Option<&Path> {
    mount.as_str().map_or(mount["target"].as_str(), |short| short.split(':').nth(1)).map(Path::new)
}

/// The path or the key of the volume that is mounted, and whether it is writable. Compose 1 prints the short syntax.
pub(super) fn source(mount: &Value) -> Option<(&str, bool)> {
    let Some(short) = mount.as_str() else {
        return Some((mount["source"].as_str()?, mount["read_only"] != true));
    };
    let (source, rest) = short.split_once(':')?;
    Some((source, !rest.split([':', ',']).any(|option| option == "ro")))
}

/// The folder behind a volume that is a bind mount.
pub(super) fn device(volume: &Value) -> Option<PathBuf> {
    let options = &volume["driver_opts"];
    let is_bind = text(&options["o"]).split(',').any(|option| matches!(option.trim(), "bind" | "rbind"));
    is_bind.then(|| text(&options["device"]).into())
}

/// Whether a path belongs to the running system, or contains the copies.
pub(super) fn cannot_be_copied(path: &Path, inputs: &Inputs) -> bool {
    (inputs.is_special)(path) || inputs.store.starts_with(path)
}

pub(super) fn isolate(plan: &mut Plan, services: &mut Table, inputs: &Inputs) {
    let mounts = services.values().flat_map(|service| items(&service["volumes"])).filter_map(source);
    let used: BTreeSet<_> = mounts.clone().map(|(source, _)| source).collect();
    let written: BTreeSet<_> =
        mounts.filter_map(|(source, is_writable)| is_writable.then_some(source)).collect();
    let mut volumes = table(&plan.config["volumes"]);
    volumes.retain(|key, _| used.contains(key.as_str()));

    let resolve = |path: PathBuf| (inputs.resolve)(&path);
    let binds = written.iter().map(PathBuf::from).filter(|path| path.is_absolute());
    let devices: Vec<_> = written.iter().filter_map(|key| device(volumes.get(*key)?)).map(resolve).collect();
    // A folder sorts before what is in it, which then shares its copy.
    for path in binds.map(resolve).chain(devices.clone()).collect::<BTreeSet<_>>() {
        let is_shared = inputs.external == External::Shared && !devices.contains(&path);
        if !is_shared && !cannot_be_copied(&path, inputs) && private(&plan.seeds, &path, inputs).is_none() {
            plan.seeds.push(Seed::new(Data::Path(path), inputs.external == External::Empty));
        }
    }
    add_mount_points(&mut plan.seeds, services, inputs);
    for (key, volume) in &mut volumes {
        isolate_volume(plan, key, volume, written.contains(key.as_str()), inputs);
    }
    plan.config["volumes"] = json!(volumes);

    // Read-only mounts follow too, so that one service still sees what another writes.
    for mount in services.values_mut().flat_map(|service| items_mut(service, "volumes")) {
        let Some((path, _)) = source(mount) else { continue };
        let Some(copy) = private(&plan.seeds, Path::new(path), inputs) else { continue };
        match mount.as_str() {
            Some(short) => *mount = short.replacen(path, &copy, 1).into(),
            None => mount["source"] = copy.into(),
        }
    }
}

/// The engine creates a missing source, which may also be the mount point in a read-only folder. If that source is
/// replaced, the folder is copied to add the mount point.
fn add_mount_points(seeds: &mut Vec<Seed>, services: &Table, inputs: &Inputs) {
    let mut missing = BTreeMap::<_, Vec<_>>::new();
    for mounts in services.values().map(|service| items(&service["volumes"])) {
        for outer in mounts {
            let Some(((folder, false), at)) = source(outer).zip(target(outer)) else { continue };
            let folder = Path::new(folder);
            if !folder.is_absolute()
                || (inputs.is_special)(folder)
                || private(seeds, folder, inputs).is_some()
            {
                continue;
            }
            for point in mounts.iter().filter_map(|inner| target(inner)?.strip_prefix(at).ok()) {
                let path = folder.join(point);
                if !(inputs.exists)(&path) && private(seeds, &path, inputs).is_some() {
                    missing.entry((inputs.resolve)(folder)).or_default().push(point.to_owned());
                }
            }
        }
    }
    // The first seed that contains a path replaces it, so inner folders come first.
    seeds.extend(
        missing
            .into_iter()
            .rev()
            .map(|(folder, mount_points)| Seed { mount_points, ..Seed::new(Data::Path(folder), false) }),
    );
}

fn isolate_volume(plan: &mut Plan, key: &str, volume: &mut Value, is_written: bool, inputs: &Inputs) {
    if let Some(name) = external_name(key, volume) {
        match inputs.external {
            _ if !is_written => return,
            External::Shared => return,
            External::Copy => {
                let device = inputs.stored(plan.seeds.len()).display().to_string();
                volume["driver_opts"] = json!({ "type": "none", "o": "bind", "device": device });
                plan.seeds.push(Seed::new(Data::Volume(name), false));
            }
            External::Empty => {}
        }
    } else if let Some(path) = device(volume) {
        if let Some(copy) = private(&plan.seeds, &path, inputs) {
            volume["driver_opts"]["device"] = copy.into();
        }
    } else if is_written && volume.get("driver_opts").is_some_and(|options| options["type"] != "tmpfs") {
        // Under any name, it would be the same NFS export or disk.
        take(volume, "driver");
        take(volume, "driver_opts");
        plan.warnings.insert(format!(
            "the volume {key} has driver_opts, and is replaced by an empty local one; make it external to use its data"
        ));
    }
    inputs.own(key, volume);
}

/// What replaces a path, if anything does.
fn private(seeds: &[Seed], path: &Path, inputs: &Inputs) -> Option<String> {
    let path = &path.is_absolute().then(|| (inputs.resolve)(path))?;
    seeds.iter().enumerate().find_map(|(index, seed)| {
        let Data::Path(root) = &seed.from else { return None };
        let rest = path.strip_prefix(root).ok()?;
        let mut copy = inputs.stored(index);
        copy.extend(rest);
        let is_there = (path == root || !seed.is_empty) && !(inputs.is_special)(path);
        is_there.then(|| copy.display().to_string())
    })
}
