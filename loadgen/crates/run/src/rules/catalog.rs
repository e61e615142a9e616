//! Finds the commands of the workload, and tells their roles by Antithesis's prefixes.

use std::{
    collections::BTreeMap,
    fs, io,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
};

use loadgen_cluster::{DriverError, MemberKind, exec::Host};
use loadgen_record::properties::Source;
use loadgen_scenario::workload::Commands;
use rand::{
    Rng, RngExt as _,
    seq::{IteratorRandom as _, SliceRandom as _},
};

use super::runner::{Job, Program, Site};

/// Where images have their templates.
const IN_IMAGES: &str = "/opt/antithesis/test/v1";

/// When a command runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    /// `workload.setup`.
    Setup,
    First,
    Parallel,
    Serial,
    Singleton,
    Anytime,
    Finally,
    Eventually,
}

impl Role {
    fn of(name: &str) -> Option<Self> {
        let prefixes = [
            ("first_", Self::First),
            ("parallel_driver_", Self::Parallel),
            ("serial_driver_", Self::Serial),
            ("singleton_driver_", Self::Singleton),
            ("anytime_", Self::Anytime),
            ("finally_", Self::Finally),
            ("eventually_", Self::Eventually),
        ];
        prefixes.into_iter().find(|(prefix, _)| name.starts_with(prefix)).map(|(_, role)| role)
    }

    pub(super) fn is_driver(self) -> bool {
        matches!(self, Self::Parallel | Self::Serial | Self::Singleton)
    }

    /// Whether it runs again and again.
    pub(super) fn repeats(self) -> bool {
        matches!(self, Self::Parallel | Self::Serial | Self::Anytime)
    }
}

/// A command of the workload.
#[derive(Debug, Clone)]
pub(super) struct Command {
    pub(super) job: Job,
    pub(super) role: Role,
    /// Whether a fault explains a non-zero exit.
    pub(super) may_fail: bool,
}

impl Command {
    fn new(settings: &Commands, name: String, program: Program, host: Option<Host>, role: Role) -> Self {
        // A fault on a node also hits the commands in its container.
        let is_exposed = host.as_ref().is_some_and(|host| MemberKind::of(host.id) != MemberKind::Service);
        let may_fail =
            role != Role::Finally && (is_exposed || settings.may_fail.unwrap_or(Role::of(&name).is_none()));
        Self {
            job: Job { source: Source::Command, name, program, env: settings.env.clone(), host },
            role,
            may_fail,
        }
    }
}

/// The commands of each template. Those at the top of the folder are in the one without a name.
type Templates = BTreeMap<String, Vec<Command>>;

/// The commands of this run. The services that have any become exempt from faults.
pub(super) async fn find(
    settings: &Commands,
    site: &Site,
    rng: &mut impl Rng,
) -> Result<Vec<Command>, DriverError> {
    let host = site.host("workload.service", settings.service.as_ref())?;
    let given = |name: String, words: &[_], role| {
        Command::new(settings, name, Program::Words(words.to_vec()), host.clone(), role)
    };
    let mut templates = match &settings.command {
        Some(words) => {
            let name = words[0].source().rsplit('/').next().unwrap_or_default().to_owned();
            Templates::from([(String::new(), vec![given(name, words, Role::Parallel)])])
        }
        None => search(settings, site, host.clone()).await?,
    };
    for host in templates.values().flatten().filter_map(|command| command.job.host.as_ref()) {
        site.cluster.exec().iter().for_each(|exec| exec.exempt(host.id));
    }
    let mut commands = match &settings.template {
        Some(name) => templates.remove(name).ok_or_else(|| {
            DriverError::new(format!(
                "workload.template: there is no template {name:?}; found {:?}",
                templates.keys()
            ))
        })?,
        None => templates.remove("").or_else(|| templates.into_values().choose(rng)).unwrap_or_default(),
    };
    select(&mut commands, rng);
    commands
        .extend(settings.setup.iter().map(|words| given("workload.setup".to_owned(), words, Role::Setup)));
    Ok(commands)
}

/// Leaves one `first_` command, and either one singleton or the other drivers.
fn select(commands: &mut Vec<Command>, rng: &mut impl Rng) {
    commands.shuffle(rng);
    let name_of = |role| commands.iter().find(|one| one.role == role).map(|one| one.job.name.clone());
    let has_others = name_of(Role::Parallel).or(name_of(Role::Serial)).is_some();
    let singleton = name_of(Role::Singleton).filter(|_| !has_others || rng.random());
    let first = name_of(Role::First);
    commands.retain(|Command { job, role, .. }| match role {
        Role::First => first.as_ref() == Some(&job.name),
        Role::Singleton => singleton.as_ref() == Some(&job.name),
        Role::Parallel | Role::Serial => singleton.is_none(),
        _ => true,
    });
}

async fn search(settings: &Commands, site: &Site, host: Option<Host>) -> Result<Templates, DriverError> {
    let mut folder = settings.folder.clone().unwrap_or_else(|| IN_IMAGES.into());
    let mut files = BTreeMap::new();
    if let Some(exec) = site.cluster.exec().filter(|_| host.is_some() || settings.folder.is_none()) {
        let mut hosts = host.map_or_else(|| exec.hosts(), |host| vec![host]);
        // Nodes may share their image with the tests.
        hosts.sort_by_key(|host| MemberKind::of(host.id) != MemberKind::Service);
        for host in hosts {
            for path in executables(&folder, exec.list_files(host.id, &folder.to_string_lossy()).await?)? {
                // The choice would exempt one of them from faults.
                if let Some(first) = files.entry(path).or_insert_with(|| Some(host.clone()))
                    && MemberKind::of(host.id) == MemberKind::Service
                    && first.service != host.service
                {
                    return Err(DriverError::new(format!(
                        "{} and {} have the same test commands; name the one that runs them in workload.service",
                        first.label, host.label
                    )));
                }
            }
        }
    } else {
        folder = std::path::absolute(site.system.folder.join(folder)).map_err(DriverError::new)?;
        let listed = list_files(&folder, true)
            .map_err(|error| DriverError::new(format!("workload.folder: {}: {error}", folder.display())))?;
        files.extend(executables(&folder, listed)?.into_iter().map(|path| (path, None)));
    }
    Some(group(settings, &folder, files)).filter(|templates| !templates.is_empty()).ok_or_else(|| {
        DriverError::new(format!(
            "no test commands were found in {}; expected an executable such as parallel_driver_orders.py, or workload.command",
            folder.display()
        ))
    })
}

/// Sorts executables into templates. Those without a prefix only count if no driver has one.
fn group(settings: &Commands, folder: &Path, files: BTreeMap<PathBuf, Option<Host>>) -> Templates {
    let runs_in_load = |role: Role| role.is_driver() || role.repeats();
    let has_prefixes =
        files.keys().filter_map(|path| Role::of(path.file_name()?.to_str()?)).any(Role::is_driver);
    let mut templates = Templates::new();
    for (path, host) in files {
        let Some((template, name)) = place_of(&path) else { continue };
        if let Some(role) = Role::of(name).or((!has_prefixes).then_some(Role::Serial)) {
            let command =
                Command::new(settings, name.to_owned(), Program::File(folder.join(&path)), host, role);
            templates.entry(template.to_owned()).or_default().push(command);
        }
    }
    templates.retain(|_, commands| commands.iter().any(|command| runs_in_load(command.role)));
    templates
}

/// The executables among files with their modes. A command that is not executable would be skipped, and the run would
/// pass unchecked.
fn executables(folder: &Path, files: Vec<(PathBuf, u32)>) -> Result<Vec<PathBuf>, DriverError> {
    let (executable, others): (Vec<_>, Vec<_>) = files.into_iter().partition(|(_, mode)| mode & 0o111 != 0);
    // A folder without executables holds data or caches, and a file with the stem of an executable is its source.
    let is_command = |path: &Path| {
        let siblings =
            || executable.iter().map(|(other, _)| other).filter(|other| other.parent() == path.parent());
        place_of(path).is_some_and(|(_, name)| Role::of(name).is_some())
            && siblings().next().is_some()
            && siblings().all(|other| other.file_prefix() != path.file_prefix())
    };
    match others.iter().find(|(path, _)| is_command(path)) {
        Some((path, _)) => Err(DriverError::new(format!(
            "{} is not executable; use chmod +x, or rename it if it is no test command",
            folder.join(path).display()
        ))),
        None => Ok(executable.into_iter().map(|(path, _)| path).collect()),
    }
}

/// The template and the name of a file, unless it is a helper or lies deeper.
fn place_of(path: &Path) -> Option<(&str, &str)> {
    let text = path.to_str()?;
    let (template, name) = text.split_once('/').unwrap_or(("", text));
    let is_helper = [template, name].iter().any(|part| part.starts_with("helper_") || part.starts_with('.'));
    (!is_helper && !name.contains('/')).then_some((template, name))
}

/// The files in a folder with their modes, and those in its subfolders if it is the top.
fn list_files(folder: &Path, is_top: bool) -> io::Result<Vec<(PathBuf, u32)>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder)? {
        let name = PathBuf::from(entry?.file_name());
        let Ok(file) = folder.join(&name).metadata() else { continue };
        if file.is_dir() && is_top {
            let inner = list_files(&folder.join(&name), false)?;
            files.extend(inner.into_iter().map(|(path, mode)| (name.join(path), mode)));
        } else if file.is_file() {
            files.push((name, file.permissions().mode()));
        }
    }
    Ok(files)
}
