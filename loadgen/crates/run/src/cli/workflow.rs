//! `init github-workflow`: writes a workflow that runs `evaluation regress` for each pull request.

use std::{
    env, fs,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, ensure};
use loadgen_console as console;

/// What `init` calls it.
pub(super) const NAME: &str = "github-workflow";
/// Its path in a repository.
const FILE: &str = ".github/workflows/performance.yml";
const TEMPLATE: &str = include_str!("workflow.yml");
const HEADING: &str = "For github-workflow";

/// What a workflow runs, and where it gets Veil.
#[derive(Debug, Clone, clap::Args)]
pub(super) struct WorkflowArgs {
    /// The scenario to run. The default is scenario.toml.
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    scenario: Option<PathBuf>,
    /// Where the job finds Veil's release tarball: a URL, or a path from the top of the repository. Without it, the workflow
    /// reads the repository variables VEIL_TARBALL and VEIL_SHA256.
    #[arg(long, value_name = "URL|FILE", requires = "sha256", help_heading = HEADING)]
    tarball: Option<String>,
    /// The SHA-256 checksum that the tarball must have.
    #[arg(long, value_name = "HEX", requires = "tarball", value_parser = checksum, help_heading = HEADING)]
    sha256: Option<String>,
}

/// Reads a checksum, alone or as `sha256sum` prints it.
fn checksum(typed: &str) -> Result<String, &'static str> {
    let digits = typed.split_whitespace().next().unwrap_or_default().trim_start_matches("sha256:");
    match digits.len() == 64 && digits.chars().all(|c| c.is_ascii_hexdigit()) {
        true => Ok(digits.to_ascii_lowercase()),
        false => Err("expected 64 hexadecimal digits, as `sha256sum` prints them"),
    }
}

impl WorkflowArgs {
    pub(super) fn is_empty(&self) -> bool {
        self.scenario.is_none() && self.tarball.is_none()
    }

    /// Writes the workflow into a repository, by default the current one, unless that would replace a file.
    pub(super) fn write(&self, repository: Option<&Path>) -> anyhow::Result<()> {
        let current = env::current_dir()?;
        let around = current.ancestors().find(|folder| folder.join(".git").exists());
        let root = repository.or(around).context("this is not a git repository: name the folder of one")?;
        let root = root.canonicalize().with_context(|| root.display().to_string())?;
        let default = repository.unwrap_or(Path::new("")).join("scenario.toml");
        let named = self.scenario.as_ref().unwrap_or(&default);
        let scenario = named.canonicalize().ok().filter(|path| path.is_file());
        let scenario = scenario.with_context(|| {
            format!("{}: there is no such scenario; name one with --scenario", named.display())
        })?;
        let scenario = scenario.strip_prefix(&root).ok().and_then(Path::to_str);
        let scenario =
            scenario.with_context(|| format!("{} is not in {}", named.display(), root.display()))?;
        let text = self.render(scenario)?;
        let path = root.join(FILE);
        ensure!(path.symlink_metadata().is_err(), "{} exists: nothing was written", path.display());
        fs::create_dir_all(path.with_file_name(""))
            .map_err(anyhow::Error::from)
            .and_then(|()| super::create(&path, &text))
            .with_context(|| format!("{}: cannot be created", path.display()))?;
        console::print(&format!("{}\n", path.display()))?;
        console::remark(match self.tarball {
            Some(_) => "next: commit it with the scenario",
            None => {
                "next: commit it with the scenario, and set the repository variables VEIL_TARBALL and VEIL_SHA256"
            }
        });
        Ok(())
    }

    fn render(&self, scenario: &str) -> anyhow::Result<String> {
        let mut text = TEMPLATE.to_owned();
        for (name, value) in [
            ("SCENARIO", Some(scenario)),
            ("SHA256", self.sha256.as_deref()),
            ("TARBALL", self.tarball.as_deref()),
        ] {
            let value = match value {
                Some(value) if value.contains("${{") => anyhow::bail!("{value}: GitHub would evaluate ${{{{"),
                // A string of JSON is one of YAML.
                Some(value) => serde_json::to_string(value)?,
                None => format!("${{{{ vars.VEIL_{name} }}}}"),
            };
            text = text.replacen(&format!("@{name}@"), &value, 1);
        }
        Ok(text)
    }
}
