//! `init compose`: writes a scenario for the user's own Compose project.

mod endpoint;

use std::{
    collections::BTreeMap,
    env, iter,
    path::{Component, Path, PathBuf},
    time::Duration,
};

use anyhow::{Context as _, ensure};
use loadgen_cluster::compose::{ComposeOptions, Egress, External};
use loadgen_console as console;
use loadgen_drivers::docker::{DEFAULT_FILES, ServiceOutline};
use toml::Value;

use self::endpoint::Endpoint;

/// What `init` calls it.
pub(super) const NAME: &str = "compose";
/// The most nodes that a scenario can have.
const MAX_NODES: usize = 9;

/// Writes a scenario for a Compose file or its folder, by default beside the file, unless that would replace one.
pub(super) fn write(project: Option<&Path>, scenario: Option<&Path>) -> anyhow::Result<()> {
    let file = compose_file(project.unwrap_or(Path::new(".")))?;
    let path = scenario.map_or_else(|| file.with_file_name("scenario.toml"), Path::to_owned);
    ensure!(
        path.symlink_metadata().is_err(),
        "{} exists: nothing was written; name another file with --scenario",
        path.display()
    );
    let services = survey(&file)?;
    let endpoints = endpoint::find(&services);
    let chosen = endpoints.first();
    let reachable = services.iter().filter(|service| service.replicas > 0);
    let guess = reachable.max_by_key(|service| (service.is_active, service.is_built, service.dependencies));
    let service = chosen.map(|endpoint| endpoint.service).or(guess).with_context(|| {
        format!(
            "{}: no service runs with an address of its own; check network_mode, replicas and COMPOSE_PROFILES",
            file.display()
        )
    })?;
    let profiles = env::var("COMPOSE_PROFILES").ok();
    let host = chosen.map_or_else(|| "localhost".to_owned(), |endpoint| endpoint.host(&services));
    let text = render(&relative(&file, &path)?, profiles, service, chosen, &host);
    super::create(&path, &text).with_context(|| format!("{}: cannot be created", path.display()))?;
    console::print(&format!("{}\n", path.display()))?;
    explain(&endpoints);
    console::remark(format_args!("next: `evaluation try {0}`, then `evaluation hunt {0}`", path.display()));
    Ok(())
}

fn compose_file(named: &Path) -> anyhow::Result<PathBuf> {
    if !named.metadata().with_context(|| named.display().to_string())?.is_dir() {
        return Ok(named.to_owned());
    }
    let found = DEFAULT_FILES.iter().map(|name| named.join(name)).find(|file| file.is_file());
    found.with_context(|| format!("the folder {} has no compose.yaml: name a Compose file", named.display()))
}

fn survey(file: &Path) -> anyhow::Result<Vec<ServiceOutline>> {
    let options = ComposeOptions {
        files: vec![file.to_owned()],
        is_exact: false,
        services: Vec::new(),
        env: BTreeMap::new(),
        external: External::Copy,
        local_ports: Vec::new(),
        has_programs: false,
        timeout: Duration::from_secs(120),
        egress: Egress::Denied,
        unconfined: Vec::new(),
    };
    let program = env::current_exe().context("cannot find this executable")?;
    let services = super::runtime()?.block_on(loadgen_drivers::docker::survey(&options, &program));
    services.with_context(|| file.display().to_string())
}

/// The path of `file` from the folder of `scenario`.
fn relative(file: &Path, scenario: &Path) -> anyhow::Result<String> {
    let [to, from] = [file, scenario].map(|path| {
        path.with_file_name(".").canonicalize().with_context(|| format!("the folder of {}", path.display()))
    });
    let (to, from) = (to?, from?);
    let shared = iter::zip(&to, &from).take_while(|(to, from)| to == from).count();
    let up = from.components().skip(shared).map(|_| Component::ParentDir);
    let path: PathBuf = up.chain(to.components().skip(shared)).chain(file.components().next_back()).collect();
    path.to_str().map(str::to_owned).with_context(|| format!("{}: the name is not UTF-8", file.display()))
}

fn explain(endpoints: &[Endpoint]) {
    let [Endpoint { service, port, path, .. }, others @ ..] = endpoints else {
        console::aside(
            "warning: no HTTP port was found in `ports`, `expose`, health checks, Dockerfiles or local images; \
             fill in the line marked EDIT",
        );
        return;
    };
    let (path, why) = match path {
        Some(path) => (path.as_str(), "as in its health check"),
        None => ("/", "assuming that it serves this; otherwise, edit client.http.probe"),
    };
    console::remark(format_args!("the load is GET {path} at {}:{port}, {why}", service.name));
    if !others.is_empty() {
        let others =
            Vec::from_iter(others.iter().map(|other| format!("{}:{}", other.service.name, other.port)));
        console::remark(format_args!(
            "other choices for node.services and node.ports: {}",
            others.join(", ")
        ));
    }
    console::remark(
        "this finds crashes and failures to recover; to find lost data, see the comments in the scenario",
    );
}

fn render(
    file: &str,
    profiles: Option<String>,
    service: &ServiceOutline,
    endpoint: Option<&Endpoint>,
    host: &str,
) -> String {
    let path = endpoint.and_then(|endpoint| endpoint.path.as_deref()).unwrap_or("/");
    let is_tls = endpoint.is_some_and(|endpoint| endpoint.is_tls);
    let expects_success = endpoint.is_some_and(Endpoint::expects_success);
    let mut node = vec![match endpoint {
        Some(Endpoint { port, .. }) => format!("ports = {{ client = {port} }}    # Inside the container."),
        None => "ports = { client = \"EDIT\" }    # Its port inside the container. Without HTTP, use client.command."
            .to_owned(),
    }];
    if expects_success && !is_tls {
        node.push(format!("ready = {{ http = {} }}", Value::from(path)));
    }
    node.extend(profiles.map(|profiles| format!("env.COMPOSE_PROFILES = {}", Value::from(profiles))));
    if is_tls {
        node.push("\n[client]\ninsecure = true    # HTTPS, with any certificate.".to_owned());
        let name = host.split(':').next().unwrap_or(host);
        node.push(format!("server_name = {}", Value::from(name)));
    }
    let mut request = format!("request = {}", Value::from(format!("GET {path}")));
    if !expects_success {
        request += "\n# A redirect counts as success. If it gets 401, 404 or 405, request another path.\n\
                    responses = [{ status = [200, 204, 301, 302, 303, 307, 308] }]";
    }
    format!(
        include_str!("scenario.txt"),
        file = Value::from(file),
        services = Value::from(vec![service.name.as_str(); service.replicas.min(MAX_NODES)]),
        node = node.join("\n"),
        host = Value::from(host),
        request = request,
    )
}

#[cfg(test)]
mod tests {
    use loadgen_scenario::ScenarioText;

    use super::*;

    #[test]
    fn a_scenario_is_valid_unless_it_has_a_line_to_edit() {
        let service = ServiceOutline { name: "a.b".to_owned(), replicas: 12, ..ServiceOutline::default() };
        let read = |endpoint: Option<&Endpoint>| {
            let text = render("it's \"a\".yaml", Some("a,b".to_owned()), &service, endpoint, "localhost:81");
            ScenarioText::generated("s", text).scenario(&[]).map_err(|error| error.to_string())
        };
        for (is_tls, path) in [(false, None), (false, Some("/up")), (true, Some("/up"))] {
            let endpoint = Endpoint { service: &service, port: 80, is_tls, path: path.map(str::to_owned) };
            assert_eq!(read(Some(&endpoint)).unwrap().cluster.nodes, 9);
        }
        assert!(read(None).unwrap_err().contains("node.ports.client"));
    }

    #[test]
    fn the_probe_takes_no_refusal_for_success() {
        let text = render("compose.yaml", None, &ServiceOutline::default(), None, "localhost");
        let rules = text.lines().find(|line| line.starts_with("responses")).unwrap();
        assert!(rules.contains("302") && !rules.contains(" 40"), "{rules}");
    }
}
