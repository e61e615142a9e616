//! Builds a commit of Veil in a temporary checkout. The executable is kept.

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use anyhow::Context as _;
use loadgen_console as console;
use serde::Deserialize;

use super::git::Repository;

/// Below `target`: a folder for each commit with its executable, the checkout, and what cargo shares between builds.
const FOLDER: &str = "target/regress";

/// Builds a `program` of a commit in release mode. Returns the executable.
pub(super) fn build(repository: &Repository, commit: &str, program: &str) -> anyhow::Result<PathBuf> {
    anyhow::ensure!(
        repository.has(commit, "loadgen/Cargo.toml"),
        "{commit} is not a commit of Veil, which a scenario without [node] tests; describe your own system in [node]"
    );
    let root = repository.root.join(FOLDER);
    let kept = root.join(commit).join(program);
    fs::create_dir_all(&root)?;
    // One program builds at a time: they share the checkout.
    let lock = fs::File::create(root.join("lock"))?;
    lock.lock()?;
    if kept.is_file() {
        return Ok(kept);
    }
    console::remark(format_args!("building {commit}"));
    // Cargo reuses what it has built at the same path. A killed build may have left the folder.
    let tree = root.join("source");
    let _ = fs::remove_dir_all(&tree);
    let built =
        repository.check_out(commit, &tree).and_then(|_| cargo(&tree, &root.join("cargo"), commit, program));
    let _ = fs::remove_dir_all(&tree);
    let built = built?;
    fs::create_dir_all(root.join(commit))?;
    // Renamed when it is complete, so that it can be reused the next time.
    let unfinished = kept.with_extension("unfinished");
    fs::copy(&built, &unfinished).with_context(|| built.display().to_string())?;
    fs::rename(&unfinished, &kept)?;
    Ok(kept)
}

/// The parts of cargo's messages that are needed here.
#[derive(Deserialize)]
struct Message {
    executable: Option<PathBuf>,
}

fn cargo(tree: &Path, shared: &Path, commit: &str, program: &str) -> anyhow::Result<PathBuf> {
    let output = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()))
        .args([
            "build",
            "--release",
            "--locked",
            "--message-format",
            "json-render-diagnostics",
            "--package",
            program,
        ])
        .args(["--bin", program, "--target-dir"])
        .arg(shared)
        .env("VEIL_COMMIT", commit)
        .current_dir(tree)
        .stdin(Stdio::null())
        .stderr(Stdio::inherit())
        .output()
        .context("cannot start cargo")?;
    anyhow::ensure!(output.status.success(), "{commit} cannot be built");
    let printed = String::from_utf8_lossy(&output.stdout);
    let messages = printed.lines().filter_map(|line| serde_json::from_str::<Message>(line).ok());
    messages.filter_map(|message| message.executable).next_back().context("cargo has built no executable")
}
