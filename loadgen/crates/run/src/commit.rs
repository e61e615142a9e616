//! The commit of the system under test.
//!
//! No build script adds Veil's to the program, because then the crate would be compiled again after every commit.

use std::{env, path::Path, process::Command};

use loadgen_scenario::Scenario;

/// For the user's system, the commit of the repository that has its folder. Otherwise, that of this build.
pub(crate) fn of(scenario: &Scenario) -> Option<String> {
    scenario.cluster.folder().map_or_else(of_this_build, of_tree)
}

/// The commit of this build, with `+` if the tree had changes. Releases get it at build time in `VEIL_COMMIT`. Programs
/// that `cargo run` starts were just built from the current tree. For other builds, it is unknown.
fn of_this_build() -> Option<String> {
    match option_env!("VEIL_COMMIT") {
        Some(commit) => Some(commit.to_owned()),
        None => of_package(Path::new(&env::var_os("CARGO_MANIFEST_DIR")?)),
    }
}

/// The commit of the package that cargo runs, unless it is one of another project, which has started this program.
fn of_package(folder: &Path) -> Option<String> {
    let workspace = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(3)?;
    (folder.parent() == Some(workspace)).then(|| of_tree(folder))?
}

fn of_tree(folder: &Path) -> Option<String> {
    let git = |arguments: &[&str]| {
        // Without a lock, because another `git` may be running in the same tree.
        let output = Command::new("git")
            .arg("--no-optional-locks")
            .args(arguments)
            .current_dir(folder)
            // In a hook, these name another repository.
            .env_remove("GIT_DIR")
            .env_remove("GIT_WORK_TREE")
            .env_remove("GIT_INDEX_FILE")
            .output()
            .ok()?;
        output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
    };
    let commit = git(&["rev-parse", "HEAD"])?;
    let changed = git(&["status", "--porcelain", "--untracked-files=no"]).is_none_or(|text| !text.is_empty());
    Some(if changed { commit + "+" } else { commit })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tree_tells_its_commit_and_whether_it_was_changed() {
        let folder = tempfile::tempdir().unwrap();
        assert_eq!(of_tree(folder.path()), None);
        let git = |arguments: &[&str]| {
            let who = ["-c", "user.name=anna", "-c", "user.email=anna@example.org"];
            let status =
                Command::new("git").args(who).args(arguments).current_dir(folder.path()).status().unwrap();
            assert!(status.success(), "{arguments:?}");
        };
        let file = folder.path().join("file");
        std::fs::write(&file, "one").unwrap();
        git(&["init", "--quiet"]);
        git(&["add", "file"]);
        git(&["commit", "--quiet", "--message", "one"]);
        let commit = of_tree(folder.path()).unwrap();
        assert!(commit.len() >= 40 && commit.chars().all(|c| c.is_ascii_hexdigit()), "{commit}");
        assert_eq!(of_package(folder.path()), None, "it is another project");
        std::fs::write(&file, "two").unwrap();
        assert_eq!(of_tree(folder.path()), Some(commit + "+"));
    }
}
