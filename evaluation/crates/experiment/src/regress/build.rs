//! Builds a commit in a temporary worktree. The executable is kept.

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use anyhow::Context as _;
use loadgen_console as console;
use serde::Deserialize;

/// Below `target`: a folder for each commit with its executable, the worktree, and what cargo shares between builds.
const FOLDER: &str = "target/regress";

/// The full name of a commit.
///
/// # Errors
/// If the commit does not exist.
pub(super) fn commit(named: &str) -> anyhow::Result<String> {
    let arguments = ["rev-parse", "--verify", "--quiet", "--end-of-options", &format!("{named}^{{commit}}")];
    git(Path::new("."), &arguments).with_context(|| format!("{named} is neither a folder nor a commit"))
}

/// Builds a `program` of a commit in release mode. Returns the executable.
pub(super) fn build(commit: &str, program: &str) -> anyhow::Result<PathBuf> {
    let root = PathBuf::from(git(Path::new("."), &["rev-parse", "--show-toplevel"])?).join(FOLDER);
    let kept = root.join(commit).join(program);
    fs::create_dir_all(&root)?;
    // One program builds at a time: they share the worktree.
    let lock = fs::File::create(root.join("lock"))?;
    lock.lock()?;
    if kept.is_file() {
        return Ok(kept);
    }
    console::remark(format_args!("building {commit}"));
    let tree = Worktree::add(&root.join("source"), commit)?;
    let built = cargo(&tree.0, &root.join("cargo"), commit, program)?;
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

/// A worktree, removed when it is dropped.
struct Worktree(PathBuf);

impl Worktree {
    fn add(path: &Path, commit: &str) -> anyhow::Result<Self> {
        // One that a killed build has left.
        let _ = remove(path);
        git(Path::new("."), &["worktree", "add", "--force", "--detach", &path.to_string_lossy(), commit])?;
        Ok(Self(path.to_owned()))
    }
}

impl Drop for Worktree {
    fn drop(&mut self) {
        if let Err(error) = remove(&self.0) {
            console::aside(format_args!("{}: the worktree is left: {error}", self.0.display()));
        }
    }
}

fn remove(path: &Path) -> anyhow::Result<String> {
    git(Path::new("."), &["worktree", "remove", "--force", &path.to_string_lossy()])
}

fn git(folder: &Path, arguments: &[&str]) -> anyhow::Result<String> {
    let output =
        Command::new("git").args(arguments).current_dir(folder).output().context("cannot start git")?;
    let printed = String::from_utf8_lossy(&output.stderr);
    anyhow::ensure!(output.status.success(), "git {}: {}", arguments.join(" "), printed.trim());
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
