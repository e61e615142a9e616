//! What Cargo does not check about the structure: sibling modules do not import each other in a cycle, and some crates
//! never come to depend on others.

mod judge;
mod modules;

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use self::modules::{Circle, Import, Modules};

/// The crates of the workspace, each with its folder and the names of its dependencies outside of tests.
fn crates() -> BTreeMap<String, (PathBuf, Vec<String>)> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let mut folders = vec![root.join("system/stego")];
    for package in ["system", "loadgen", "evaluation"].map(|name| root.join(name)) {
        folders.extend(fs::read_dir(package.join("crates")).unwrap().map(|entry| entry.unwrap().path()));
        folders.push(package);
    }
    let read = |folder: PathBuf| {
        let manifest: toml::Table = fs::read_to_string(folder.join("Cargo.toml")).ok()?.parse().unwrap();
        let dependencies = manifest["dependencies"].as_table().unwrap().keys().cloned().collect();
        Some((manifest["package"]["name"].as_str().unwrap().to_owned(), (folder, dependencies)))
    };
    folders.into_iter().filter_map(read).collect()
}

/// All that a crate depends on, directly or through others of the workspace.
fn dependencies_of(name: &str) -> BTreeSet<String> {
    let (crates, mut found) = (crates(), BTreeSet::new());
    let mut next = crates[name].1.clone();
    while let Some(name) = next.pop() {
        if found.insert(name.clone()) {
            next.extend(crates.get(&name).into_iter().flat_map(|(_, dependencies)| dependencies.clone()));
        }
    }
    found
}

#[test]
fn no_modules_import_one_another_in_a_circle() {
    let mut found = String::new();
    for (name, (folder, _)) in crates() {
        let roots = ["src/lib.rs", "src/main.rs"].map(|root| folder.join(root));
        let roots = roots.iter().filter(|root| root.exists());
        for Circle { parent, members, imports } in roots.flat_map(|root| Modules::read(root).circles()) {
            found += &format!("{name}::{parent}: {}\n{}", members.join(" "), listed(&imports));
        }
    }
    assert!(found.is_empty(), "circles:\n{found}");
}

/// Cargo alone would allow a crate of `evaluation` to use those of `loadgen`.
#[test]
fn no_crate_depends_on_a_facade() {
    const FACADES: [&str; 3] = ["veil", "loadgen", "evaluation"];
    let users = crates()
        .into_iter()
        .filter(|(_, (_, dependencies))| dependencies.iter().any(|name| FACADES.contains(&name.as_str())));
    assert_eq!(users.map(|(name, _)| name).collect::<Vec<_>>(), [""; 0]);
}

#[test]
fn only_one_crate_knows_openraft() {
    let users = crates()
        .into_iter()
        .filter(|(_, (_, dependencies))| dependencies.iter().any(|name| name == "openraft"));
    assert_eq!(users.map(|(name, _)| name).collect::<Vec<_>>(), ["veil-consensus"]);
}

#[test]
fn formats_generators_and_reports_know_no_driver_and_the_platform_no_page() {
    for (name, used, unknown) in [
        ("loadgen-record", "loadgen-scenario", "loadgen-drivers"),
        ("loadgen-workload", "loadgen-client", "loadgen-drivers"),
        ("evaluation-report", "loadgen-record", "loadgen-drivers"),
        ("evaluation-report", "loadgen-record", "loadgen-workload"),
        ("evaluation", "loadgen-drivers", "veil-page"),
        ("loadgen", "loadgen-drivers", "veil-page"),
    ] {
        let dependencies = dependencies_of(name);
        assert!(dependencies.contains(used) && !dependencies.contains(unknown), "{name}: {dependencies:?}");
    }
}

#[test]
fn the_general_crates_of_the_platform_do_not_know_the_photo_system() {
    for name in ["scenario", "cluster", "drivers", "client"] {
        let mut of_veil = dependencies_of(&format!("loadgen-{name}"));
        of_veil.retain(|used| used.contains("veil") || used == "stego");
        assert_eq!(Vec::from_iter(of_veil), ["veil-env", "veil-types"], "loadgen-{name}");
    }
}

/// The crates that Cargo builds for a selection of packages, each with its features.
fn built_for(selection: &str, edges: &str) -> BTreeSet<String> {
    let output = Command::new(env!("CARGO"))
        .args(["tree", "--frozen", "--prefix=none", "--format={p} {f}", selection, "--edges", edges])
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let tree = String::from_utf8(output.stdout).unwrap();
    tree.lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect()
}

#[test]
fn the_programs_and_the_tests_of_each_crate_share_one_build() {
    let together = built_for("--workspace", "normal,build,dev");
    let programs = ["veil", "loadgen", "evaluation"].map(|name| (name.to_owned(), "normal,build"));
    let tests = crates().into_keys().map(|name| (name, "normal,build,dev"));
    for (name, edges) in tests.chain(programs) {
        let rebuilt = &built_for(&format!("--package={name}"), edges) - &together;
        assert!(
            rebuilt.is_empty(),
            "{name} lacks features of these; add them to veil-features: {rebuilt:#?}"
        );
    }
}

fn listed(imports: &[Import]) -> String {
    imports
        .iter()
        .map(|Import { from, to, file, path }| format!("  {from} -> {to}: {file} uses {path}\n"))
        .collect()
}
