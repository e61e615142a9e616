//! Runs Compose, as a plugin of Docker or as a program of its own.

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    process::Stdio,
};

use loadgen_cluster::{
    DriverError,
    compose::ComposeOptions,
    error::at_path,
    launch::Launch,
    log::{Log, last_lines},
    mask::Mask,
};
use serde_json::Value;

use super::config;
use crate::docker::engine::Engine;

const PROGRAMS: [&[&str]; 2] = [&["docker", "compose"], &["docker-compose"]];
/// The files that Compose finds by itself.
pub const DEFAULT_FILES: [&str; 4] =
    ["compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml"];

/// Compose, for one project.
pub(super) struct Cli<'a> {
    program: &'static [&'static str],
    /// Whether it is Compose 1.
    pub(super) is_legacy: bool,
    options: &'a ComposeOptions,
    engine: &'a Engine,
    project: &'a str,
    supervisor: &'a Path,
    /// The user's files, as absolute paths.
    files: Vec<PathBuf>,
    /// The folder of the first file.
    folder: PathBuf,
    /// A private folder. A resolved configuration may contain secrets, so it is not kept with the run.
    scratch: &'a Path,
    log: PathBuf,
}

impl<'a> Cli<'a> {
    pub(super) async fn find(
        engine: &'a Engine,
        options: &'a ComposeOptions,
        supervisor: &'a Path,
        logs: &Path,
        project: &'a str,
        scratch: &'a Path,
    ) -> Result<Self, DriverError> {
        let absolute =
            |file: &PathBuf| file.metadata().and_then(|_| std::path::absolute(file)).map_err(at_path(file));
        let files = options.files.iter().map(absolute).collect::<Result<Vec<_>, _>>()?;
        fs::create_dir_all(logs).map_err(at_path(logs))?;
        let mut cli = Self {
            program: &[],
            is_legacy: false,
            options,
            engine,
            project,
            supervisor,
            folder: files[0].with_file_name(""),
            files,
            scratch,
            log: scratch.join("version.txt"),
        };
        for program in PROGRAMS {
            cli.program = program;
            if let Ok(version) = cli.output(&[], &["version", "--short"]).await {
                return Ok(Self {
                    is_legacy: version.starts_with("1."),
                    log: logs.join("compose.txt"),
                    ..cli
                });
            }
        }
        Err(DriverError::new("node.compose: neither `docker compose` nor `docker-compose` is installed"))
    }

    /// The user's resolved configuration, and the profiles in it that are active.
    pub(super) async fn resolve(&self) -> Result<(Value, Vec<String>), DriverError> {
        let mut flags = vec![format!("--project-name={}", self.project)];
        flags.extend(self.named_files().iter().map(|file| format!("--file={}", file.display())));
        let mut config = self.config(&flags, &[]).await?;
        // Compose 1 prints the services of all profiles, later versions only those that are active.
        if !self.is_legacy {
            if self.options.services.iter().all(|node| config["services"].get(node).is_some()) {
                return Ok((config, vec!["*".to_owned()]));
            }
            // Naming a service activates it. Those of other profiles may lack their files.
            let everything = [&flags[..], &["--profile=*".to_owned()]].concat();
            let all = self.output(&everything, &["config", "--services"]).await?;
            let is_wanted = |name: &&str| {
                config["services"].get(name).is_some()
                    || self.options.services.iter().any(|node| node == name)
            };
            config = self.config(&flags, &Vec::from_iter(all.lines().filter(is_wanted))).await?;
        }
        let profiles = self.variable("COMPOSE_PROFILES").unwrap_or_default();
        Ok((config, profiles.split(',').map(|profile| profile.trim().to_owned()).collect()))
    }

    async fn config(&self, flags: &[String], services: &[&str]) -> Result<Value, DriverError> {
        let mut config = config::parse(&self.output(flags, &[&["config"], services].concat()).await?)
            .map_err(|error| {
                DriverError::new(format!("the output of `compose config` is not YAML: {error}"))
            })?;
        config::restore_ssh_keys(&mut config);
        Ok(config)
    }

    /// The arguments of `--file`. Without any, Compose looks for the files as it does when the user runs it.
    fn named_files(&self) -> Vec<PathBuf> {
        let defaults: Vec<_> =
            DEFAULT_FILES.iter().map(|name| self.folder.join(name)).filter(|file| file.exists()).collect();
        let mut files = self.files.clone();
        if self.options.is_exact {
            return files;
        }
        if let Some(list) = self.variable("COMPOSE_FILE") {
            let separator = self.variable("COMPOSE_PATH_SEPARATOR").unwrap_or_else(|| ":".to_owned());
            if defaults.contains(&files[0])
                || list.split(&separator).any(|file| self.folder.join(file) == files[0])
            {
                loadgen_console::remark(format_args!("using COMPOSE_FILE={list}"));
                return Vec::new();
            }
            loadgen_console::aside(
                "warning: COMPOSE_FILE is ignored, because node.compose names another file",
            );
        } else if defaults == files {
            return Vec::new();
        } else if defaults.contains(&files[0]) {
            let overrides = ["override.yaml", "override.yml"].map(|ending| files[0].with_extension(ending));
            files.extend(overrides.into_iter().find(|file| file.exists()));
        }
        files
    }

    /// The name that the project has when the user starts it.
    pub(super) fn original_name(&self) -> String {
        let in_file = |file| {
            let text = fs::read_to_string(file).ok()?;
            text.lines().find_map(|line| line.strip_prefix("name:")?.split('#').next()).map(str::to_owned)
        };
        let of_folder = || Some(self.folder.canonicalize().ok()?.file_name()?.to_str()?.to_owned());
        let name =
            self.variable("COMPOSE_PROJECT_NAME").or_else(|| self.files.iter().rev().find_map(in_file));
        let mut name = name.or_else(of_folder).unwrap_or_default().to_lowercase();
        name.retain(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_'));
        name
    }

    /// A setting of Compose, from the scenario, the environment or `.env`.
    fn variable(&self, name: &str) -> Option<String> {
        let in_file = || {
            fs::read_to_string(self.folder.join(".env")).ok()?.lines().rev().find_map(|line| {
                let (key, value) = line.trim().trim_start_matches("export ").split_once('=')?;
                let value = value.split(" #").next()?.trim().trim_matches(['"', '\'']);
                (key.trim() == name).then(|| value.to_owned())
            })
        };
        let value = self.options.env.get(name).cloned().or_else(|| std::env::var(name).ok()).or_else(in_file);
        value.filter(|value| !value.is_empty())
    }

    /// Runs a command on the run's own configuration.
    pub(super) async fn apply(&self, config: &Value, command: &[&str]) -> Result<(), DriverError> {
        let file = self.scratch.join("compose.json");
        fs::write(&file, config::write(config.clone())).map_err(at_path(&file))?;
        let flags = [
            format!("--project-name={}", self.project),
            format!("--project-directory={}", self.folder.display()),
            // The Compose of a snap has a /tmp of its own.
            "--file=-".to_owned(),
        ];
        self.run(&flags, command, File::open(&file).map_err(at_path(&file))?.into(), None).await
    }

    async fn output(&self, flags: &[String], command: &[&str]) -> Result<String, DriverError> {
        let file = self.scratch.join("output.txt");
        self.run(flags, command, Stdio::null(), Some(File::create(&file).map_err(at_path(&file))?)).await?;
        fs::read_to_string(&file).map_err(at_path(&file))
    }

    /// Without a file for it, standard output goes to the log too.
    async fn run(
        &self,
        flags: &[String],
        command: &[&str],
        input: Stdio,
        output: Option<File>,
    ) -> Result<(), DriverError> {
        let words = self
            .program
            .iter()
            .copied()
            .chain(flags.iter().map(String::as_str))
            .chain(command.iter().copied());
        let mut env = self.options.env.clone();
        env.extend(self.engine.endpoint.variables());
        // Files often mount `$PWD`, which only a shell updates.
        env.insert("PWD".to_owned(), self.folder.components().as_path().display().to_string());
        let commands = vec![words.map(str::to_owned).collect()];
        let launch = Launch { commands, env, folder: Some(self.folder.clone()), ..Launch::default() };
        let earlier = fs::read(&self.log).map_or(0, |log| log.len());
        let log = Log::open(&self.log, Mask::of(&self.log)).map_err(at_path(&self.log))?;
        let to_log = || log.stdio().map_err(at_path(&self.log));
        let streams = [input, output.map_or_else(to_log, |file| Ok(file.into()))?, to_log()?];
        let mut running = launch.spawn(self.supervisor, streams).map_err(at_path(self.supervisor))?;
        let problem = match tokio::time::timeout(self.options.timeout, running.0.wait()).await {
            Ok(Ok(status)) if status.success() => return Ok(()),
            Ok(_) => "has failed".to_owned(),
            Err(_) => format!("took longer than node.compose_timeout, {:?}", self.options.timeout),
        };
        drop(log);
        let last = last_lines(&self.log, earlier, 10);
        Err(DriverError::new(format!("`compose {}` {problem}:\n{last}", command[0])))
    }
}
