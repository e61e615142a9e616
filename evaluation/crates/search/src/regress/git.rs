//! Reads a git repository, and checks its commits out elsewhere. Its working tree, index and refs never change.

use std::{
    ffi::OsStr,
    fs,
    os::unix::ffi::OsStrExt as _,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::{Duration, SystemTime},
};

use anyhow::Context as _;

/// Settings that would leave files out of a checkout, or write into the repository.
const PLAIN_CHECKOUT: [&str; 5] = [
    "core.sparseCheckout=false",
    "core.splitIndex=false",
    "core.fsmonitor=false",
    "core.hooksPath=/dev/null",
    "submodule.recurse=false",
];

/// A repository with a working tree.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Repository {
    /// The top of the working tree, without symbolic links.
    pub(super) root: PathBuf,
}

impl Repository {
    /// The repository that contains a folder.
    pub(super) fn around(folder: &Path) -> anyhow::Result<Self> {
        let root = text(git(folder).args(["rev-parse", "--show-toplevel"]))?;
        Ok(Self { root: Path::new(&root).canonicalize()? })
    }

    fn ask(&self, arguments: &[&str]) -> anyhow::Result<String> {
        text(git(&self.root).args(arguments))
    }

    fn resolve(&self, named: &str) -> Option<String> {
        self.ask(&["rev-parse", "--verify", "--quiet", "--end-of-options", &format!("{named}^{{commit}}")])
            .ok()
    }

    /// The hash of a commit. A clone in CI has its branches only as `origin/NAME`.
    pub(super) fn commit(&self, named: &str) -> anyhow::Result<String> {
        self.resolve(named).or_else(|| self.resolve(&format!("origin/{named}"))).with_context(|| {
            let is_shallow = self.ask(&["rev-parse", "--is-shallow-repository"]).is_ok_and(|is| is == "true");
            let advice = match is_shallow {
                true => {
                    ". This is a shallow clone: fetch it with `git fetch --depth=1 origin BRANCH:BRANCH`, or set \
                     fetch-depth: 0 for actions/checkout"
                }
                false => "",
            };
            format!("{named} is neither a folder nor a commit of {}{advice}", self.root.display())
        })
    }

    /// Whether a commit has a file.
    pub(super) fn has(&self, commit: &str, file: &str) -> bool {
        self.ask(&["cat-file", "-e", &format!("{commit}:{file}")]).is_ok()
    }

    /// Whether this commit is checked out, and tracked files were changed since.
    pub(super) fn has_changes_to(&self, commit: &str) -> bool {
        self.resolve("HEAD").is_some_and(|head| head == commit)
            && self.ask(&["status", "--porcelain", "--untracked-files=no"]).is_ok_and(|list| !list.is_empty())
    }

    /// Makes `to` a repository of its own with this commit and its submodules, so that builds can ask git for their version.
    /// It borrows the objects of this one. Returns warnings.
    pub(super) fn check_out(&self, commit: &str, to: &Path) -> anyhow::Result<Vec<String>> {
        fs::create_dir_all(to).with_context(|| to.display().to_string())?;
        let format = format!("--object-format={}", self.ask(&["rev-parse", "--show-object-format"])?);
        text(git(to).args(["init", "--quiet", "--template=", &format]))?;
        let own = to.join(".git");
        let path = |name| anyhow::Ok(self.root.join(self.ask(&["rev-parse", "--git-path", name])?));
        fs::create_dir_all(own.join("objects/info"))?;
        fs::write(own.join("objects/info/alternates"), path("objects")?.as_os_str().as_bytes())?;
        if path("shallow")?.exists() {
            fs::copy(path("shallow")?, own.join("shallow"))?;
        }
        let tags = self.ask(&["for-each-ref", "--format=%(objectname) %(refname)", "refs/tags"])?;
        if !tags.is_empty() {
            fs::write(own.join("packed-refs"), tags + "\n")?;
        }
        text(git(to).args(["update-ref", "--no-deref", "HEAD", commit]))?;
        // The original repository writes the files, because it knows the filters, and where a partial clone has its blobs.
        let mut read = git(&self.root);
        read.args(PLAIN_CHECKOUT.into_iter().flat_map(|setting| ["-c", setting]));
        read.env("GIT_INDEX_FILE", own.join("index")).env("GIT_WORK_TREE", to);
        text(read.args(["read-tree", "--reset", "-u", commit]))?;
        self.check_out_submodules(to)
    }

    fn check_out_submodules(&self, to: &Path) -> anyhow::Result<Vec<String>> {
        let mut warnings = Vec::new();
        let entries = text(git(to).args(["ls-files", "--stage", "-z"]))?;
        for entry in entries.split('\0').filter_map(|entry| entry.strip_prefix("160000 ")) {
            let Some((commit, path)) = entry.split_once(" 0\t") else { continue };
            let local = Self { root: self.root.join(path) };
            let is_initialized = local.root.join(".git").exists();
            if is_initialized && local.resolve(commit).is_some() {
                warnings.extend(local.check_out(commit, &to.join(path))?);
                continue;
            }
            // The URLs of submodules may be relative to this one.
            let origin = self.ask(&["remote", "get-url", "origin"]);
            let origin = origin.unwrap_or_else(|_| self.root.display().to_string());
            text(git(to).args(["config", "remote.origin.url", &origin]))?;
            match text(git(to).args(["submodule", "update", "--init", "--recursive", "--", path])) {
                Ok(_) => {}
                Err(error) if is_initialized => {
                    return Err(error.context(format!("the submodule {path} lacks the commit {commit}")));
                }
                Err(_) => warnings.push(format!("the submodule {path} cannot be cloned, and is left empty")),
            }
        }
        Ok(warnings)
    }
}

/// The files at or below a path that git does not ignore, tracked or not. `path` is relative to `folder`.
pub(super) fn unignored(folder: &Path, path: &Path) -> Vec<PathBuf> {
    let list = ["--literal-pathspecs", "ls-files", "-z", "--cached", "--others", "--exclude-standard", "--"];
    let listed = output(git(folder).args(list).arg(path)).unwrap_or_default();
    let names = listed.split(|byte| *byte == 0).filter(|name| !name.is_empty());
    names.map(|name| folder.join(OsStr::from_bytes(name))).collect()
}

/// Keeps `git status`, with which a run records its commit, from reading the files of a checkout. It reads those that are
/// not older than the index.
pub(super) fn refresh_index(checkout: &Path) -> anyhow::Result<()> {
    output(git(checkout).args(["--git-dir=.git", "update-index", "-q", "--refresh"]))?;
    let later = SystemTime::now() + Duration::from_secs(1);
    Ok(fs::File::open(checkout.join(".git/index"))?.set_modified(later)?)
}

fn git(folder: &Path) -> Command {
    let mut command = Command::new("git");
    command.current_dir(folder).stdin(Stdio::null());
    command.env("GIT_OPTIONAL_LOCKS", "0").env("GIT_TERMINAL_PROMPT", "0");
    // In a hook, these name the user's repository, whatever the folder.
    command.env_remove("GIT_DIR").env_remove("GIT_WORK_TREE").env_remove("GIT_INDEX_FILE");
    command
}

fn output(command: &mut Command) -> anyhow::Result<Vec<u8>> {
    let output = command.output().context("cannot start git")?;
    anyhow::ensure!(output.status.success(), "git: {}", String::from_utf8_lossy(&output.stderr).trim());
    Ok(output.stdout)
}

fn text(command: &mut Command) -> anyhow::Result<String> {
    Ok(String::from_utf8_lossy(&output(command)?).trim_end_matches('\n').to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(folder: &Path, line: &str) -> String {
        let settings = ["user.name=anna", "user.email=anna@example.org", "protocol.file.allow=always"];
        let settings = settings.into_iter().flat_map(|setting| ["-c", setting]);
        text(git(folder).args(settings).args(line.split(' '))).unwrap()
    }

    fn commit(folder: &Path, content: &str) {
        fs::create_dir_all(folder).unwrap();
        run(folder, "init --quiet --initial-branch=main");
        fs::write(folder.join("file"), content).unwrap();
        run(folder, "add --all");
        run(folder, "commit --quiet --message=change");
    }

    #[test]
    fn a_checkout_has_the_submodules_and_tags_of_its_commit_and_changes_nothing() {
        let root = tempfile::tempdir().unwrap();
        let [library, project, to] = ["library", "project", "to"].map(|name| root.path().join(name));
        commit(&library, "old library");
        commit(&project, "first");
        run(&project, "submodule add ../library vendor/lib");
        commit(&project, "old");
        run(&project, "tag --annotate --message=v1 v1");
        commit(&project.join("vendor/lib"), "new library");
        commit(&project, "new");
        fs::write(project.join("file"), "uncommitted").unwrap();
        let state = || {
            let listed =
                ["status --porcelain", "for-each-ref", "worktree list"].map(|line| run(&project, line));
            (listed, fs::read(project.join(".git/index")).unwrap())
        };
        let before = state();

        let repository = Repository::around(&project.join("vendor")).unwrap();
        let old = repository.commit("main~1").unwrap();
        assert_eq!(repository.check_out(&old, &to).unwrap(), [""; 0]);
        let read = |name| fs::read_to_string(to.join(name)).unwrap();
        assert_eq!([read("file"), read("vendor/lib/file")], ["old", "old library"]);
        assert_eq!(run(&to, "describe --dirty"), "v1");
        assert_eq!(state(), before);
        assert!(repository.has_changes_to(&repository.commit("HEAD").unwrap()));
        assert!(!repository.has_changes_to(&old));
    }

    #[test]
    fn a_shallow_clone_has_its_branches_at_the_origin_and_says_what_to_fetch() {
        let root = tempfile::tempdir().unwrap();
        let [origin, clone, to] = ["origin", "clone", "to"].map(|name| root.path().join(name));
        commit(&origin, "old");
        commit(&origin, "new");
        run(root.path(), "clone --quiet --no-local --depth=1 origin clone");
        run(&clone, "checkout --quiet --detach");
        run(&clone, "branch --quiet -D main");
        let repository = Repository::around(&clone).unwrap();
        repository.check_out(&repository.commit("main").unwrap(), &to).unwrap();
        assert_eq!(run(&to, "rev-list --count HEAD"), "1");
        let refused = repository.commit("HEAD~1").unwrap_err().to_string();
        assert!(refused.contains("This is a shallow clone"), "{refused}");
    }
}
