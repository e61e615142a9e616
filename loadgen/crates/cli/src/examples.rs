//! `init`: writes one of the examples in `loadgen/examples`, which this program contains, a scenario for a Compose
//! project or a recording, or a workflow for CI.

use std::{fs, os::unix::fs::PermissionsExt as _, path::PathBuf};

use anyhow::{Context as _, ensure};
use clap::builder::PossibleValuesParser;
use loadgen_console as console;
use loadgen_drivers::isolated;

use super::{
    compose, har,
    workflow::{self, WorkflowArgs},
};

/// The start of `[node]` where isolation works. Examples that do not set `network` run anywhere.
const ISOLATED: &str = "\n[node]\nnetwork = \"isolated\"    # Or \"shared\", to reach other servers.\n";

/// What precedes `[load]` in a scenario that says nothing about logs.
const LOGS: &str = "\n[logs]\nstandard = true    # Panics and failed assertions fail a run.\n\n[load]\n";

macro_rules! examples {
    ($($name:literal: $($file:literal)*;)*) => {
        [$(($name, &[$(($file, include_str!(concat!("../../../examples/", $name, "/", $file)))),*])),*]
    };
}

/// The name of each example, with the names and texts of its files.
const EXAMPLES: [(&str, &[(&str, &str)]); 18] = examples! {
    "http-service": "scenario.toml" "client.py" "service.py";
    "http-load": "scenario.toml" "users.csv" "service.py";
    "openapi": "scenario.toml" "flows.toml" "openapi.yaml" "service.py";
    "redis-sentinel": "scenario.toml" "single.toml" "power-cut.toml" "client.py";
    "postgres": "scenario.toml" "pgbench.toml" "power-cut.toml" "client.py";
    "etcd": "scenario.toml" "admin.sh";
    "etcd-compose": "scenario.toml" "compose.yaml" "build-image.sh";
    "etcd-tests": "scenario.toml" "compose.toml" "compose.yaml" "build.sh" "build-image.sh" "counter/Cargo.toml"
        "counter/src/main.rs" "tests/helper_etcd.py" "tests/first_ready.py" "tests/parallel_driver_register.py"
        "tests/eventually_agree.py";
    "shop": "scenario.toml" "compose.yaml" "Dockerfile" ".dockerignore" "requirements.txt" "schema.sql" "app.py" "worker.py"
        "payments.py" "server.py" "backends.py" "bugs.py" "local-images.sh";
    "checkout": "scenario.toml" "compose.yaml" "Dockerfile" "requirements.txt" "api.py" "bank.py" "rewards.py" "common.py"
        "query.py" "local-images.sh";
    "job-queues": "scenario.toml" "compose.yaml" "Dockerfile" "requirements.txt" "main.py" "ledger.py" "with_arq.py"
        "with_dramatiq.py" "with_procrastinate.py" "with_rq.py" "with_saq.py";
    "rolling-update": "scenario.toml" "naive.yaml" "draining.yaml";
    "last-write-wins": "scenario.toml" "store.py";
    "buggy-store": "scenario.toml" "bugs.py" "store.py" "raft.py" "machine.py" "storage.py" "network.py";
    "mongodb": "scenario.toml" "client.py";
    "zookeeper": "scenario.toml" "client.py";
    "nats": "scenario.toml" "client.py";
    "rabbitmq": "scenario.toml" "client.py";
};

/// The command line of `init`.
#[derive(Debug, Clone, clap::Args)]
pub struct InitArgs {
    /// The example to start from; compose for a scenario for your own Compose project; har for a flow from a browser's
    /// recording; or github-workflow for a workflow that gates pull requests.
    #[arg(value_parser = PossibleValuesParser::new(EXAMPLES.map(|(name, _)| name).into_iter().chain([compose::NAME, har::NAME, workflow::NAME])), ignore_case = true)]
    name: String,
    /// The folder to write to. The default is a new one with the name of the example; for a workflow, the
    /// repository. For compose, the Compose file or its folder. For har, the recording.
    #[arg(value_name = "DIR")]
    folder: Option<PathBuf>,
    /// The scenario that compose writes, that har writes or adds to, or that github-workflow runs. The default is
    /// scenario.toml; for compose, beside the Compose file.
    #[arg(long, value_name = "FILE")]
    scenario: Option<PathBuf>,
    /// For har, the server whose requests are kept, such as https://api.shop.example. The default is the one that looks
    /// like the application. A new scenario aims at another host than this machine only with this option.
    #[arg(long, value_name = "URL")]
    origin: Option<String>,
    #[command(flatten)]
    workflow: WorkflowArgs,
}

/// Writes an example, unless that would replace a file.
///
/// # Errors
/// If one of its files exists, or cannot be written.
pub fn init(InitArgs { name, folder, scenario, origin, workflow }: &InitArgs) -> anyhow::Result<()> {
    ensure!(origin.is_none() || name.eq_ignore_ascii_case(har::NAME), "--origin is only for {}", har::NAME);
    if name.eq_ignore_ascii_case(workflow::NAME) {
        return workflow.write(folder.as_deref(), scenario.as_deref());
    }
    ensure!(workflow.is_empty(), "--action, --tarball and --sha256 are only for {}", workflow::NAME);
    if name.eq_ignore_ascii_case(compose::NAME) {
        return compose::write(folder.as_deref(), scenario.as_deref());
    }
    if name.eq_ignore_ascii_case(har::NAME) {
        return har::write(
            folder.as_deref().context("name the recording: `init har FILE`")?,
            origin.as_deref(),
            scenario.as_deref(),
        );
    }
    ensure!(
        scenario.is_none(),
        "--scenario is only for {}, {} and {}",
        compose::NAME,
        har::NAME,
        workflow::NAME
    );
    let found = EXAMPLES.into_iter().find(|(own, _)| own.eq_ignore_ascii_case(name));
    let (name, files) = found.context("there is no such example")?;
    let folder = folder.clone().unwrap_or_else(|| name.into());
    for path in files.iter().map(|(file, _)| folder.join(file)) {
        ensure!(
            path.symlink_metadata().is_err(),
            "{} exists: nothing was written; name another folder",
            path.display()
        );
    }
    fs::create_dir_all(&folder).with_context(|| format!("{}: cannot be created", folder.display()))?;
    let has_containers = files.iter().any(|(file, _)| ["compose.yaml", "naive.yaml"].contains(file));
    let sets_network = files.iter().any(|(_, text)| text.contains("\n[node]\nnetwork = "));
    let isolates = !has_containers && !sets_network && can_isolate()?;
    for (file, text) in files {
        let path = folder.join(file);
        fs::create_dir_all(path.parent().unwrap_or(&folder))?;
        let text = if isolates { text.replace("\n[node]\n", ISOLATED) } else { (*text).to_owned() };
        let text = if text.contains("standard = ") { text } else { text.replace("\n[load]\n", LOGS) };
        super::create(&path, &text).with_context(|| format!("{}: cannot be created", path.display()))?;
        if file.starts_with("tests/") && text.starts_with("#!") {
            fs::set_permissions(&path, fs::Permissions::from_mode(0o755))?;
        }
        console::print(&format!("{}\n", path.display()))?;
    }
    let scenario = folder.join("scenario.toml");
    console::remark(format_args!(
        "next: `evaluation try {0}`, then `evaluation run {0}`",
        scenario.display()
    ));
    Ok(())
}

/// Whether nodes can be isolated on this machine. If not, says why.
pub(crate) fn can_isolate() -> anyhow::Result<bool> {
    let program = std::env::current_exe().context("cannot find this executable")?;
    let checked = super::runtime()?.block_on(isolated::check(&program));
    if let Err(why) = &checked {
        console::remark(format_args!("the nodes will share this machine's network: {why}"));
    }
    Ok(checked.is_ok())
}
