//! Makes the two versions of the user's system ready to run: checks them out, and builds each with `node.prepare`.

use std::{
    collections::BTreeSet,
    env, fs, io,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use anyhow::Context as _;
use loadgen_console as console;
use loadgen_run::duet::{Footprint, Obstacle};
use loadgen_scenario::{Implied, Scenario, UserSystem, node};
use tempfile::TempDir;
use toml::Value;

use super::{
    SIDES,
    evidence::{self, Evidence, Gap, Reads, WATCHED_RUNS},
    git::{self, Repository},
    plan::RepeatedScenario,
    schedule::{Reason, Schedule},
    source::{Source, Versions},
    trees::Trees,
    watch::Watch,
};
use crate::child::{Interrupts, this_program};

/// How many lines of a failed build are shown.
const SHOWN_LINES: usize = 20;
/// How many files are named.
const SHOWN_FILES: usize = 8;
const IF_INTENDED: &str = "to accept this, add --allow-same";

/// Both versions, built. Dropping it removes the checkouts.
pub(super) struct Stage {
    scratch: TempDir,
    /// The scenario's name.
    name: String,
    scenarios: [Scenario; 2],
    labels: [String; 2],
    /// Where the output of `prepare` is kept.
    logs: PathBuf,
    /// The side that was built last, if each build replaces the other one.
    installed: Option<usize>,
    /// What readers of the result should know.
    pub(super) notes: Vec<String>,
    /// Why the comparison cannot pass.
    pub(super) doubt: Option<String>,
    allow_same: bool,
    /// The root of each side that is a commit. Other folders are the user's, and are not changed.
    checkouts: [Option<PathBuf>; 2],
    /// The root of each side that is a commit or a folder.
    tops: [Option<PathBuf>; 2],
    /// `None` if the sides do not differ in files.
    trees: Option<Trees>,
    /// What each side has read, until that is judged.
    evidence: Option<[Evidence; 2]>,
    /// That of the current build or run.
    watch: Option<io::Result<Watch>>,
    /// Whether the builds were seen to share a place outside of their trees.
    installs_elsewhere: bool,
}

/// Whether the runs so far count.
#[derive(PartialEq)]
pub(super) enum Review {
    Continue,
    /// One side may have run the other's build, which will not happen again.
    StartAgain,
}

impl Stage {
    /// Checks out and builds both sides.
    pub(super) fn new(
        plan: &RepeatedScenario,
        versions: &Versions,
        scenarios: &[Scenario; 2],
        logs: PathBuf,
        interrupts: &Interrupts,
    ) -> anyhow::Result<Self> {
        let mut stage = Self {
            scratch: loadgen_run::temporary_folder("veil-regress-")
                .context("cannot create a temporary folder")?,
            name: plan.name.clone(),
            scenarios: scenarios.clone(),
            labels: versions.labels.clone(),
            logs,
            installed: None,
            notes: Vec::new(),
            doubt: None,
            allow_same: versions.allow_same,
            checkouts: [None, None],
            tops: [None, None],
            trees: None,
            evidence: None,
            watch: None,
            installs_elsewhere: false,
        };
        for (side, source) in versions.sources.iter().enumerate() {
            // The base says how many errors are usual.
            stage.scenarios[side].pass.implied.retain(|implied| *implied != Implied::FewErrors);
            fs::create_dir(stage.scratch.path().join(SIDES[side]))?;
            if let Source::Commit(repository, commit) = source {
                let checked_out = stage.check_out(side, repository, commit);
                checked_out.with_context(|| format!("{} cannot be checked out", stage.title(side)))?;
            }
            stage.tops[side] = if let Source::Folder(top) = source {
                Some(top.clone())
            } else {
                stage.checkouts[side].clone()
            };
        }
        let folder = plan.folder()?.context("there is no [node]")?;
        stage.write_scenarios(&folder)?;
        stage.trees = stage.compare_trees(&folder)?;
        stage.evidence = stage.trees.is_some().then(Default::default);
        stage.build(interrupts)?;
        Ok(stage)
    }

    /// `the head, HEAD (0123456789ab),`
    fn title(&self, side: usize) -> String {
        format!("the {}, {},", SIDES[side], self.labels[side])
    }

    fn file(&self, side: usize) -> PathBuf {
        self.scratch.path().join(SIDES[side]).join(format!("{}.toml", self.name))
    }

    fn system(&self, side: usize) -> anyhow::Result<&UserSystem> {
        self.scenarios[side].cluster.user_system().context("there is no [node]")
    }

    fn note(&mut self, note: String) {
        console::remark(&note);
        self.notes.push(note);
    }

    fn check_out(&mut self, side: usize, repository: &Repository, commit: &str) -> anyhow::Result<()> {
        // Compose and some build tools name a project after its folder.
        let name = repository.root.file_name().unwrap_or("source".as_ref());
        let root = self.scratch.path().canonicalize()?.join(SIDES[side]).join(name);
        for warning in repository.check_out(commit, &root)? {
            self.note(format!("in the {}, {warning}", SIDES[side]));
        }
        if side == 1 && repository.has_changes_to(commit) {
            self.note("uncommitted changes are not part of the head; `--head .` tests them".to_owned());
        }
        let original = self.system(side)?.folder.clone();
        let folder: PathBuf = root.join(original.strip_prefix(&repository.root)?).components().collect();
        let mut tables: toml::Table = self.scenarios[side].to_toml().parse()?;
        let node = tables.get_mut("node").and_then(Value::as_table_mut).context("there is no [node]")?;
        node.remove("folder");
        if side == 0 && node.to_string().contains(&format!("{}/", repository.root.display())) {
            self.note("[node] has an absolute path into the working tree, which both sides share".to_owned());
        }
        let mut files = harness(&tables, &original);
        if !folder.exists() {
            files.extend(git::unignored(&original, Path::new(".")));
        }
        let copied = copy_missing(&files, &repository.root, &root)?;
        fs::create_dir_all(&folder)?;
        if !copied.is_empty() {
            let names = listed(copied.into_iter());
            self.note(format!(
                "the {} lacks these files, and gets those of the working tree: {names}",
                SIDES[side]
            ));
        }
        if let Some(own) = self.scenarios[side].cluster.folder_mut() {
            *own = folder;
        }
        self.checkouts[side] = Some(root);
        Ok(())
    }

    /// `folder` is the scenario's own.
    fn compare_trees(&self, folder: &Path) -> anyhow::Result<Option<Trees>> {
        let Some(tops) = self.tops.iter().cloned().collect::<Option<Vec<_>>>() else { return Ok(None) };
        let tables: toml::Table = self.scenarios[0].to_toml().parse()?;
        let of_node = |key: &str| named_files(tables.get("node").and_then(|node| node.get(key)), folder);
        let load: BTreeSet<_> = ["client", "workload", "check"]
            .into_iter()
            .flat_map(|key| named_files(tables.get(key), folder))
            .collect();
        let compose =
            of_node("compose").into_iter().flat_map(|file| [file.with_file_name(".env"), file]).collect();
        let folders = [self.system(0)?.folder.as_path(), self.system(1)?.folder.as_path(), folder];
        let trees = Trees::new(folders, &tops, &(&load - &of_node("command")), &compose);
        Ok((!trees.changed.is_empty()).then_some(trees))
    }

    fn start_watch(&mut self, side: usize) {
        let Some(trees) = self.trees.as_ref().filter(|_| self.evidence.is_some()) else { return };
        if let Some(checkout) = &self.checkouts[side] {
            // A build may have removed the repository, and git then reads nothing.
            let _ = git::refresh_index(checkout);
        }
        self.watch = Some(trees.watch(side));
    }

    /// What was read since the watch began, and the evidence to which that belongs.
    fn end_watch(&mut self, side: usize) -> Option<(Reads, &mut Evidence)> {
        match self.watch.take()?.and_then(Watch::finish) {
            Ok(files) => {
                Some((self.trees.as_ref()?.classify(side, files), &mut self.evidence.as_mut()?[side]))
            }
            Err(error) => {
                self.evidence = None;
                self.warn(format!("inotify cannot show whether each side runs its own code: {error}"), true);
                None
            }
        }
    }

    fn warn(&mut self, text: String, prevents_pass: bool) {
        console::aside(format_args!("warning: {text}"));
        match prevents_pass && !self.allow_same {
            true => self.doubt = Some(format!("{text}; {IF_INTENDED}")),
            false => self.notes.push(text),
        }
    }

    /// Takes note of what the run of [`Self::command`] has read.
    pub(super) fn end_run(&mut self, side: usize) {
        if let Some((reads, evidence)) = self.end_watch(side) {
            evidence.runs.push(reads);
        }
    }

    /// Whether further runs have to show that each side runs its own code.
    pub(super) fn is_watched(&self) -> bool {
        self.evidence.is_some()
    }

    /// How the first pair is run.
    pub(super) fn schedule(&self) -> Schedule {
        let reasons = [
            self.scenarios.iter().find_map(Obstacle::of).map(Reason::Obstacle),
            self.installed.map(|_| Reason::Reinstalled),
            (!self.scenarios[0].faults.is_empty() || self.scenarios[0].chaos.is_some())
                .then_some(Reason::Faults),
        ];
        let has_processes =
            self.scenarios.iter().any(|side| side.cluster.source() == Some(&node::Source::Commands));
        let footprint = |side: usize| {
            let own = self.tops[side].clone().filter(|_| self.tops[0] != self.tops[1]);
            let results = self.logs.parent().and_then(|results| results.canonicalize().ok());
            Footprint::outside(own.into_iter().chain(results).collect())
        };
        let footprints = has_processes.then(|| Box::new([0, 1].map(footprint)));
        let reason = reasons.into_iter().flatten().next();
        reason.map_or(Schedule::Rehearsal(footprints), Schedule::Alternate)
    }

    /// The folder that has the checkouts.
    pub(super) fn folder(&self) -> PathBuf {
        self.scratch.path().canonicalize().unwrap_or_else(|_| self.scratch.path().to_owned())
    }

    /// Judges after a pair of runs whether each side ran its own code. It is an error if one did not.
    pub(super) fn review(&mut self) -> anyhow::Result<Review> {
        if let Some(sides) = &mut self.evidence
            && self.installed.is_none()
            && sides.iter().any(Evidence::installs_elsewhere)
        {
            sides.iter_mut().for_each(|side| side.runs.clear());
            self.installed = Some(1);
            self.installs_elsewhere = true;
            self.note(
                "node.prepare runs whenever the side changes, because it may install outside of its checkout"
                    .to_owned(),
            );
            return Ok(Review::StartAgain);
        }
        // Docker's cache goes by content, so it is right even if a build reads nothing.
        let is_reinstalled =
            self.installed.is_some() && self.system(0)?.node.source == node::Source::Commands;
        // Only a gap needs a second look.
        let complete = self.evidence.take_if(|sides| {
            sides[0].runs.len() == WATCHED_RUNS || evidence::gap(sides, is_reinstalled).is_none()
        });
        match complete.and_then(|sides| evidence::gap(&sides, is_reinstalled)) {
            Some(gap @ Gap::Foreign { .. }) if !self.allow_same => anyhow::bail!("{gap}; {IF_INTENDED}"),
            Some(gap @ Gap::Unchanged) => {
                let changed = self.trees.iter().flat_map(|trees| &trees.changed);
                let has_code = changed.clone().any(|name| evidence::may_run(name));
                let names = listed(changed.map(|name| name.display().to_string()));
                self.warn(format!("{gap} ({names})"), has_code);
            }
            Some(gap) => self.warn(gap.to_string(), true),
            None => {}
        }
        Ok(Review::Continue)
    }

    /// Writes the scenario of each side. Other rows would be another load, so a CSV file in which the sides differ is taken
    /// from the scenario's own `folder`.
    fn write_scenarios(&mut self, folder: &Path) -> anyhow::Result<()> {
        let [base, head] = [self.system(0)?, self.system(1)?];
        let mut shared = Vec::new();
        for (name, (file, _)) in &base.client.http.data {
            let [of_base, of_head] = [base, head].map(|side| fs::read(side.folder.join(file)).ok());
            if (of_base.is_none() || of_base != of_head) && folder.join(file).is_file() {
                shared.push((name.clone(), folder.join(file).display().to_string()));
            }
        }
        for side in 0..SIDES.len() {
            let mut scenario = Value::Table(self.scenarios[side].to_redacted_toml().parse()?);
            for (name, file) in &shared {
                match &mut scenario["client"]["data"][name] {
                    Value::Table(entry) => entry["file"] = file.as_str().into(),
                    entry => *entry = file.as_str().into(),
                }
            }
            fs::write(self.file(side), toml::to_string(&scenario)?)?;
        }
        for (name, file) in shared {
            self.note(format!("both sides read client.data.{name} from {file}"));
        }
        Ok(())
    }

    /// Builds both sides, and finds out whether one build replaces the other.
    fn build(&mut self, interrupts: &Interrupts) -> anyhow::Result<()> {
        let [base, head] = [self.system(0)?, self.system(1)?];
        let commands =
            [base.preparation()?.0, head.preparation()?.0].map(|launch| launch.map(|it| it.commands));
        let is_one_folder = base.folder == head.folder;
        let is_one_image =
            matches!(base.node.source, node::Source::Image(_)) && base.node.source == head.node.source;
        let is_running = base.node.is_running();
        let has_containers = base.node.source != node::Source::Commands;
        self.prepare(0, interrupts)?;
        if commands == [None, None] || (is_one_folder && commands[0] == commands[1]) {
            return Ok(());
        }
        let of_base = has_containers.then(images);
        self.prepare(1, interrupts)?;
        let has_moved_tags = of_base
            .is_some_and(|before| before.zip(images()).is_none_or(|(before, now)| !before.is_subset(&now)));
        let shared =
            [(is_one_folder, "folder"), (is_running, "running service"), (has_moved_tags, "image name")];
        if let Some((_, what)) = shared.into_iter().find(|(is_shared, _)| *is_shared) {
            self.installed = Some(1);
            self.note(format!(
                "node.prepare runs whenever the side changes, because both use the same {what}"
            ));
        } else if is_one_image {
            self.note("node.prepare has not changed node.image, so both sides run the same image".to_owned());
        }
        Ok(())
    }

    fn prepare(&mut self, side: usize, interrupts: &Interrupts) -> anyhow::Result<()> {
        let system = self.system(side)?;
        system.check_vars()?;
        let Some(launch) = system.preparation()?.0 else { return Ok(()) };
        if self.installed.is_none() {
            console::remark(format_args!("building the {}, {}", SIDES[side], self.labels[side]));
        }
        let secrets = system.mask();
        if let Some(trees) = &self.trees
            && self.checkouts[side].is_some()
            && (self.installed.is_none() || self.installs_elsewhere)
        {
            trees.touch(side)?;
        }
        self.start_watch(side);
        // It is kept only after its secrets are removed.
        let raw = self.scratch.path().join("prepare.txt");
        let output = fs::File::create(&raw)?;
        let streams = [Stdio::null(), output.try_clone()?.into(), output.into()];
        let program = env::current_exe().context("cannot find this executable")?;
        let status = interrupts.wait(|| launch.spawn(&program, streams), |supervisor| &mut supervisor.0)?;
        if let Some((reads, evidence)) = self.end_watch(side) {
            evidence.builds.push(reads);
        }
        let printed = secrets.redact(&String::from_utf8_lossy(&fs::read(&raw)?));
        let log = self.logs.join(format!("prepare-{}.txt", SIDES[side]));
        fs::create_dir_all(&self.logs)
            .and_then(|()| fs::write(&log, &printed))
            .with_context(|| log.display().to_string())?;
        let lines: Vec<&str> = printed.lines().collect();
        anyhow::ensure!(
            status.success(),
            "{} cannot be built: node.prepare has failed; its output is in {}\n{}",
            self.title(side),
            log.display(),
            lines[lines.len().saturating_sub(SHOWN_LINES)..].join("\n")
        );
        Ok(())
    }

    /// The command that makes one run of a side. It still needs `--output`.
    pub(super) fn command(
        &mut self,
        side: usize,
        interrupts: &Interrupts,
    ) -> anyhow::Result<tokio::process::Command> {
        if self.installed.is_some_and(|installed| installed != side) {
            self.prepare(side, interrupts)?;
            self.installed = Some(side);
        }
        self.start_watch(side);
        let mut command = this_program();
        command.args(["--quiet", "regress", "prepared-run"]).arg(self.file(side));
        command.envs(self.scenarios[side].secret_variables());
        Ok(command)
    }
}

impl Drop for Stage {
    fn drop(&mut self) {
        let path = self.scratch.path();
        // Some builds leave read-only folders, such as Go's module cache.
        let removed = fs::remove_dir_all(path).or_else(|_| {
            Command::new("chmod").args(["-R", "u+rwX"]).arg(path).stderr(Stdio::null()).status()?;
            fs::remove_dir_all(path)
        });
        if let Err(error) = removed {
            console::aside(format_args!("warning: {} cannot be removed: {error}", path.display()));
        }
    }
}

/// The names and IDs of the engine's tagged images, if it tells them.
fn images() -> Option<BTreeSet<String>> {
    let list = ["image", "ls", "--filter=dangling=false", "--format={{.Repository}}:{{.Tag}} {{.ID}}"];
    let output = Command::new("docker").args(list).output().ok().filter(|output| output.status.success())?;
    Some(String::from_utf8_lossy(&output.stdout).lines().map(str::to_owned).collect())
}

/// The files in the working tree with which a scenario builds and loads the system. What the nodes run is never among them:
/// the base would become a copy of the head.
fn harness(scenario: &toml::Table, folder: &Path) -> BTreeSet<PathBuf> {
    let of_node = |key: &str| named_files(scenario.get("node").and_then(|node| node.get(key)), folder);
    let mut files = named_files(scenario.get("client"), folder);
    // An ignored file may be the result of an earlier build.
    files.extend(of_node("prepare").into_iter().filter(|file| !git::unignored(folder, file).is_empty()));
    files.extend(of_node("compose").into_iter().flat_map(|file| [file.with_file_name(".env"), file]));
    &files - &of_node("command")
}

/// The first names of files.
fn listed(mut names: impl Iterator<Item = String>) -> String {
    let shown = Vec::from_iter(names.by_ref().take(SHOWN_FILES)).join(", ");
    if names.next().is_some() { shown + ", …" } else { shown }
}

/// The files that a value names, relative to `folder` or by their absolute paths.
fn named_files(value: Option<&Value>, folder: &Path) -> BTreeSet<PathBuf> {
    let words = value.map(words).unwrap_or_default();
    let paths = words.into_iter().flat_map(|word| [folder.join(word), Path::new("/").join(word)]);
    paths.filter(|path| path.is_file()).collect()
}

/// The words of all strings in a value that may be relative paths.
fn words(value: &Value) -> Vec<&str> {
    match value {
        Value::String(text) => {
            let parts = text.split(|c: char| c.is_whitespace() || "\"'=;&}".contains(c));
            let whole = text.rsplit('}').next();
            parts.chain(whole).map(|word| word.trim_start_matches('/')).collect()
        }
        Value::Array(list) => list.iter().flat_map(words).collect(),
        Value::Table(table) => table.values().flat_map(words).collect(),
        _ => Vec::new(),
    }
}

/// Copies those of the files in `from` that `to` lacks. Returns their names.
fn copy_missing(files: &BTreeSet<PathBuf>, from: &Path, to: &Path) -> anyhow::Result<Vec<String>> {
    let mut copied = Vec::new();
    for file in files.iter().filter(|file| file.is_file()) {
        let path = file.with_file_name("").canonicalize()?.join(file.file_name().unwrap_or_default());
        let Ok(relative) = path.strip_prefix(from) else { continue };
        let copy = to.join(relative);
        // A symbolic link of the commit may lead out of the checkout.
        let is_inside =
            copy.ancestors().find_map(|up| up.canonicalize().ok()).is_some_and(|up| up.starts_with(to));
        if is_inside && copy.symlink_metadata().is_err() {
            fs::create_dir_all(copy.with_file_name(""))?;
            fs::copy(&path, &copy).with_context(|| path.display().to_string())?;
            // It may be a result of the head's build, which make would keep if it were newer than the checkout.
            fs::File::open(&copy)?.set_modified(path.metadata()?.modified()?)?;
            copied.push(relative.display().to_string());
        }
    }
    Ok(copied)
}
