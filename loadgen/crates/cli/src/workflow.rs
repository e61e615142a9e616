//! `init github-workflow`: writes a workflow that runs Veil's action for each pull request.

use std::{env, fs, path::Path};

use anyhow::{Context as _, ensure};
use loadgen_cluster::Driver;
use loadgen_console as console;
use loadgen_scenario::{ScenarioError, ScenarioText, fault::Capability};

/// What `init` calls it.
pub(super) const NAME: &str = "github-workflow";
/// Its path in a repository.
const FILE: &str = ".github/workflows/performance.yml";
const TEMPLATE: &str = include_str!("workflow.yml");
const HEADING: &str = "For github-workflow";
/// Veil's repository on GitHub, which only a release knows.
const REPOSITORY: Option<&str> = option_env!("VEIL_REPOSITORY");

/// Where a workflow gets Veil.
#[derive(Debug, Clone, clap::Args)]
pub(super) struct WorkflowArgs {
    /// Veil's action on GitHub. The default is that of this release; a build from source leaves the owner to you.
    #[arg(long, value_name = "OWNER/REPOSITORY@REF", help_heading = HEADING)]
    action: Option<String>,
    /// Where the job finds Veil's release tarball: a URL, or a path from the top of the repository. The default is that
    /// of the action's release, or else a build from source.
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

/// What a scenario needs that Ubuntu's runners do not give by default. They do allow `ptrace` on child processes.
#[derive(Debug, Clone, Copy, Default)]
struct Needs {
    namespaces: bool,
    fuse: bool,
    root: bool,
}

impl Needs {
    fn of(text: ScenarioText) -> Result<Self, ScenarioError> {
        let mut needs = Self::default();
        for combination in text.with_default_stages().experiment(&[])?.combinations {
            let scenario = combination.scenario;
            let cluster = &scenario.cluster;
            needs.namespaces |= cluster.is_isolated();
            let drawn = scenario.chaos.iter().flat_map(|chaos| chaos.faults.iter().flatten());
            for kind in scenario.faults.iter().map(|fault| &fault.kind).chain(drawn) {
                let capability = kind.requirement();
                let mounts = capability.needs_mount(cluster);
                if cluster.driver == Driver::Docker {
                    needs.root |= mounts || matches!(capability, Capability::Clock | Capability::Membership);
                } else {
                    needs.fuse |= mounts;
                }
            }
        }
        Ok(needs)
    }

    /// The template, in which a line that starts with `@NEED ` is kept only with that need.
    fn template(self) -> String {
        let lines = TEMPLATE.split_inclusive('\n').filter_map(|line| match line.split_once(' ') {
            Some(("@namespaces", rest)) => self.namespaces.then_some(rest),
            Some(("@fuse", rest)) => self.fuse.then_some(rest),
            Some(("@root", rest)) => self.root.then_some(rest),
            _ => Some(line),
        });
        lines.collect()
    }
}

impl WorkflowArgs {
    pub(super) fn is_empty(&self) -> bool {
        self.tarball.is_none() && self.action.is_none()
    }

    /// Writes the workflow into a repository, by default the current one, unless that would replace a file.
    pub(super) fn write(&self, repository: Option<&Path>, scenario: Option<&Path>) -> anyhow::Result<()> {
        let current = env::current_dir()?;
        let around = current.ancestors().find(|folder| folder.join(".git").exists());
        let root = repository.or(around).context("this is not a git repository: name the folder of one")?;
        let root = root.canonicalize().with_context(|| root.display().to_string())?;
        let default = repository.unwrap_or(Path::new("")).join("scenario.toml");
        let named = scenario.unwrap_or(&default);
        let scenario = named.canonicalize().ok().filter(|path| path.is_file());
        let scenario = scenario.with_context(|| {
            format!("{}: there is no such scenario; name one with --scenario", named.display())
        })?;
        let scenario = scenario.strip_prefix(&root).ok().and_then(Path::to_str);
        let scenario =
            scenario.with_context(|| format!("{} is not in {}", named.display(), root.display()))?;
        // It may use secrets that only the job has.
        let needs = ScenarioText::open(named).and_then(Needs::of).unwrap_or_else(|error| {
            console::aside(format_args!("warning: cannot tell whether the job needs root: {error}"));
            Needs { namespaces: true, fuse: true, root: false }
        });
        let text = self.render(scenario, needs)?;
        let path = root.join(FILE);
        ensure!(path.symlink_metadata().is_err(), "{} exists: nothing was written", path.display());
        fs::create_dir_all(path.with_file_name(""))
            .map_err(anyhow::Error::from)
            .and_then(|()| super::create(&path, &text))
            .with_context(|| format!("{}: cannot be created", path.display()))?;
        console::print(&format!("{}\n", path.display()))?;
        console::remark(match self.action.as_deref().or(REPOSITORY) {
            Some(_) => "next: name the service's folders in `paths`, and commit it with the scenario",
            None => {
                "next: replace OWNER by the owner of Veil's repository, name the service's folders in `paths`, and commit it with the scenario"
            }
        });
        Ok(())
    }

    fn render(&self, scenario: &str, needs: Needs) -> anyhow::Result<String> {
        let quoted = |value: &str| {
            ensure!(!value.contains("${{"), "{value}: GitHub would evaluate ${{{{");
            // A string of JSON is one of YAML.
            Ok(serde_json::to_string(value)?)
        };
        let released = format!("{}@v{}", REPOSITORY.unwrap_or("OWNER/veil"), env!("CARGO_PKG_VERSION"));
        let text = needs.template().replacen("@SCENARIO@", &quoted(scenario)?, 1);
        let mut text = text.replacen("@ACTION@", &quoted(self.action.as_ref().unwrap_or(&released))?, 1);
        if let Some((tarball, sha256)) = self.tarball.as_ref().zip(self.sha256.as_ref()) {
            text +=
                &format!("          tarball: {}\n          sha256: {}\n", quoted(tarball)?, quoted(sha256)?);
        }
        Ok(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_workflow_allows_only_what_its_scenario_needs() {
        let compose = "node = { compose = 'c.yaml', services = ['a'], ports = { client = 80 } }";
        let process = "node.command = ['a', '{{ data }}']";
        let cut = "fault = [{ at = '1s', do = 'power_cut', target = 'n1', heal = '1s' }]";
        for (node, more, expected) in [
            (process, "", None),
            (process, "node.network = 'isolated'", Some("userns=0")),
            (process, "matrix.node.network = ['shared', 'isolated']", Some("userns=0")),
            (process, cut, Some("fuse3")),
            (compose, "", None),
            (compose, cut, Some("sudo: true")),
        ] {
            let text = format!("version = 1\nclient.http.home.request = 'GET /'\n{node}\n{more}");
            let workflow = Needs::of(ScenarioText::generated("s", text)).unwrap().template();
            for step in ["userns=0", "fuse3", "sudo: true", "\n@"] {
                assert_eq!(workflow.contains(step), expected == Some(step), "{more}: {workflow}");
            }
        }
    }
}
