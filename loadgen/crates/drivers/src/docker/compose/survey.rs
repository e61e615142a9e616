//! What a project's files and images say about its services. Nothing is pulled, built or started.

use std::{collections::BTreeMap, fs, path::Path};

use loadgen_cluster::{DriverError, compose::ComposeOptions};
use serde_json::Value;

use super::cli::Cli;
use crate::docker::{Boxed, engine::Engine};
use crate::json::{entries, items, text};

/// A service of a user's project.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ServiceOutline {
    /// Its key in the file.
    pub name: String,
    /// Its image, or the base of the one that is built.
    pub image: String,
    /// Whether the project builds it.
    pub is_built: bool,
    /// Whether it has no profile, or an active one.
    pub is_active: bool,
    /// How many of its containers have an address of their own.
    pub replicas: usize,
    /// How many services it depends on.
    pub dependencies: usize,
    /// The TCP ports inside the container that `ports` names.
    pub published: Vec<u16>,
    /// The fixed ports of this machine that lead to them, by the port inside.
    pub host_ports: BTreeMap<u16, u16>,
    /// The name under which a reverse proxy serves it.
    pub virtual_host: Option<String>,
    /// The ports of `expose`, or else of `EXPOSE`.
    pub exposed: Vec<u16>,
    /// The command of its health check; empty without one.
    pub health_check: String,
}

/// Describes the services of a project. `program` is this executable.
///
/// # Errors
/// Without an engine or Compose, or if Compose refuses the files.
pub fn survey<'a>(options: &'a ComposeOptions, program: &'a Path) -> Boxed<'a, Vec<ServiceOutline>> {
    Box::pin(async move {
        let engine = Engine::connect().await?;
        let scratch = tempfile::tempdir().map_err(DriverError::new)?;
        let cli = Cli::find(&engine, options, program, scratch.path(), "veil", scratch.path()).await?;
        let (config, profiles) = cli.resolve().await?;
        let services: Vec<_> = entries(&config["services"]).collect();
        let mut outlines = Vec::new();
        for (name, service) in services {
            let mut image = match service.get("build") {
                Some(build) => Image::built(&dockerfile(build), build),
                None => Image { base: text(&service["image"]).to_owned(), ..Image::default() },
            };
            image.inherit(&engine).await;
            outlines.push(outline(name, service, image, &profiles));
        }
        Ok(outlines)
    })
}

/// Empty if it cannot be read, as in a remote context.
fn dockerfile(build: &Value) -> String {
    let path = Path::new(text(&build["context"])).join(build["dockerfile"].as_str().unwrap_or("Dockerfile"));
    let inline = build["dockerfile_inline"].as_str().map(str::to_owned);
    inline.or_else(|| fs::read_to_string(path).ok()).unwrap_or_default()
}

type Variables = BTreeMap<String, String>;

#[derive(Debug, Clone, Default)]
struct Image {
    base: String,
    exposed: Vec<u16>,
    health_check: Option<String>,
    variables: Variables,
}

impl Image {
    /// What the target stage of a Dockerfile adds to its base.
    fn built(dockerfile: &str, build: &Value) -> Self {
        let lines = dockerfile.trim_start_matches('\u{feff}').lines().map(str::trim);
        let joined =
            Vec::from_iter(lines.filter(|line| !line.starts_with('#'))).join("\n").replace("\\\n", " ");
        let mut stages = BTreeMap::new();
        let mut stage = None;
        let mut image = Self::default();
        for (instruction, rest) in joined.lines().filter_map(|line| line.split_once(char::is_whitespace)) {
            let expanded = expand(rest, &image.variables).replace(['"', '\''], "");
            let words: Vec<_> = expanded.split_whitespace().filter(|word| !word.starts_with("--")).collect();
            match (instruction.to_ascii_uppercase().as_str(), &words[..]) {
                ("FROM", _) if stage.as_deref() == Some(text(&build["target"])) => break,
                ("FROM", [base, alias @ ..]) => {
                    stages.extend(stage.map(|name| (name, image.clone())));
                    stage = alias.last().map(|name| (*name).to_owned());
                    let fresh =
                        Self { base: (*base).to_owned(), variables: image.variables, ..Self::default() };
                    image = stages.get(*base).cloned().unwrap_or(fresh);
                }
                ("EXPOSE", ports) => image.exposed.extend(ports.iter().copied().filter_map(tcp_port)),
                ("HEALTHCHECK", _) => image.health_check = Some(rest.to_owned()),
                ("ENV", [name, value]) if !name.contains('=') => {
                    image.variables.insert((*name).to_owned(), (*value).to_owned());
                }
                ("ENV", pairs) => image.variables.extend(pairs.iter().copied().filter_map(assignment)),
                ("ARG", pairs) => {
                    image.variables.extend(pairs.iter().copied().filter_map(assignment));
                    image.variables.extend(variables(&build["args"]));
                }
                _ => {}
            }
        }
        image
    }

    /// Fills the gaps from its base, if the engine has that.
    async fn inherit(&mut self, engine: &Engine) {
        let found = engine.image(&self.base).await;
        let Some(config) = found.ok().and_then(|image| image.config) else { return };
        if self.exposed.is_empty() {
            self.exposed.extend(config.exposed_ports.iter().flatten().filter_map(|port| tcp_port(port)));
            self.exposed.sort_unstable();
        }
        if self.health_check.is_none() {
            self.health_check = config.healthcheck.and_then(|check| check.test).map(|words| words.join(" "));
        }
        for (name, value) in config.env.iter().flatten().filter_map(|pair| assignment(pair)) {
            self.variables.entry(name).or_insert(value);
        }
    }
}

fn outline(name: &str, service: &Value, mut image: Image, active: &[String]) -> ServiceOutline {
    image.variables.insert("HOSTNAME".to_owned(), name.to_owned());
    image.variables.extend(variables(&service["environment"]));
    let health_check = match &service["healthcheck"]["test"] {
        _ if service["healthcheck"]["disable"] == true => String::new(),
        Value::Null => image.health_check.unwrap_or_default(),
        Value::Array(words) => Vec::from_iter(words.iter().map(scalar)).join(" "),
        line => scalar(line),
    };
    let profiles = items(&service["profiles"]);
    let replicas = service.get("scale").unwrap_or(&service["deploy"]["replicas"]);
    let has_address = matches!(text(&service["network_mode"]), "" | "bridge" | "default");
    let exposed = tcp_ports(&service["expose"]);
    ServiceOutline {
        name: name.to_owned(),
        image: image.base,
        is_built: service.get("build").is_some(),
        is_active: profiles.is_empty()
            || active.iter().any(|active| active == "*" || profiles.iter().any(|own| own == active)),
        replicas: if has_address { scalar(replicas).parse().unwrap_or(1) } else { 0 },
        dependencies: entries(&service["depends_on"]).count(),
        published: tcp_ports(&service["ports"]),
        host_ports: items(&service["ports"]).iter().filter_map(host_port).collect(),
        virtual_host: virtual_host(service),
        exposed: if exposed.is_empty() { image.exposed } else { exposed },
        health_check: expand(&health_check, &image.variables),
    }
}

fn scalar(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

fn variables(table: &Value) -> impl Iterator<Item = (String, String)> {
    entries(table).filter(|(_, value)| !value.is_null()).map(|(name, value)| (name.clone(), scalar(value)))
}

fn assignment(pair: &str) -> Option<(String, String)> {
    pair.split_once('=').map(|(name, value)| (name.to_owned(), value.to_owned()))
}

fn tcp_ports(list: &Value) -> Vec<u16> {
    let entries = items(list).iter().filter(|entry| matches!(text(&entry["protocol"]), "" | "tcp"));
    entries.filter_map(|entry| tcp_port(&scalar(entry.get("target").unwrap_or(entry)))).collect()
}

/// The port inside the container, and that of this machine.
fn host_port(entry: &Value) -> Option<(u16, u16)> {
    let inside = scalar(entry.get("target").unwrap_or(entry));
    let outside = entry.get("published").map(scalar);
    let outside = outside.as_deref().or_else(|| inside.rsplit(':').nth(1))?;
    tcp_port(&inside).zip(tcp_port(outside)).filter(|(_, port)| *port != 0 && entry["protocol"] != "udp")
}

/// The first name without wildcards in its settings for Traefik, caddy-docker-proxy or nginx-proxy.
fn virtual_host(service: &Value) -> Option<String> {
    let tables = [&service["labels"], &service["deploy"]["labels"], &service["environment"]];
    let mut settings = tables.into_iter().flat_map(|table| {
        variables(table).chain(items(table).iter().filter_map(|pair| assignment(text(pair))))
    });
    settings.find_map(|(key, value)| {
        let names = if key.starts_with("traefik.") && key.ends_with(".rule") {
            value.split_once("Host(").or_else(|| value.split_once("Host:"))?.1.split([')', ';']).next()?
        } else if key == "VIRTUAL_HOST"
            || key.trim_end_matches(|c: char| c == '_' || c.is_ascii_digit()) == "caddy"
        {
            &value
        } else {
            return None;
        };
        let is_plain = |name: &&str| {
            name.starts_with(char::is_alphanumeric)
                && name.chars().all(|c| c.is_ascii_alphanumeric() || ".-_:".contains(c))
        };
        names
            .split(['`', '"', ',', ' '])
            .filter_map(|name| name.rsplit("://").next())
            .find(is_plain)
            .map(str::to_owned)
    })
}

/// The container's side of the short syntax; of a range, its start.
fn tcp_port(entry: &str) -> Option<u16> {
    let (ports, protocol) = entry.split_once('/').unwrap_or((entry, "tcp"));
    ports.rsplit(':').next()?.split('-').next()?.parse().ok().filter(|_| protocol.eq_ignore_ascii_case("tcp"))
}

/// Replaces `$A`, `${A}` and `${A:-default}`. An unknown one becomes `$`.
fn expand(line: &str, variables: &Variables) -> String {
    let mut pieces = line.split('$');
    let mut expanded = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let end = piece.find(|c: char| !c.is_ascii_alphanumeric() && c != '_').unwrap_or(piece.len());
        let braced = piece.strip_prefix('{').and_then(|rest| rest.split_once('}'));
        let (reference, rest) = braced.unwrap_or(piece.split_at(end));
        let (name, default) = reference.split_once('-').unwrap_or((reference, "$"));
        expanded += variables.get(name.trim_end_matches(':')).map_or(default, String::as_str);
        expanded += rest;
    }
    expanded
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn ports_are_those_inside_the_container() {
        let list = json!([80, "1:81", "[::1]:1:82/tcp", "1-2:83-84", "1-2/udp", { "target": 85, "published": "1" },
            { "target": 53, "protocol": "udp" }]);
        assert_eq!(tcp_ports(&list), [80, 81, 82, 83, 85]);
        assert_eq!(
            Vec::from_iter(items(&list).iter().filter_map(host_port)),
            [(81, 1), (82, 1), (83, 1), (85, 1)]
        );
    }

    #[test]
    fn the_settings_for_a_proxy_name_the_host() {
        for service in [
            json!({ "labels": { "traefik.http.routers.a.rule": "PathPrefix(`/a`) && Host(`a.test`, `b.test`)" } }),
            json!({ "labels": ["traefik.frontend.rule=Host:a.test;Path:/a"] }),
            json!({ "labels": { "caddy.tls": "internal", "caddy_0": "http://a.test" } }),
            json!({ "environment": { "VIRTUAL_HOST": "*.a.test,a.test" } }),
        ] {
            assert_eq!(virtual_host(&service).as_deref(), Some("a.test"), "{service}");
        }
    }

    #[test]
    fn only_the_target_stage_and_its_bases_count() {
        let dockerfile = "ARG BASE=node\nFROM $BASE AS base\nARG P=1\nENV PORT=$P\nexpose ${PORT}\r\n\
            FROM base AS dev\nHEALTHCHECK CMD \\\n# why\n curl localhost:$PORT${AT:-/up}\nFROM nginx\nEXPOSE 80";
        let last = Image::built(dockerfile, &json!({}));
        assert_eq!((last.base.as_str(), last.exposed, last.health_check), ("nginx", vec![80], None));
        let dev = Image::built(dockerfile, &json!({ "target": "dev", "args": { "P": "3000" } }));
        let dev = outline("app", &json!({ "environment": { "PORT": 4000 } }), dev, &[]);
        assert_eq!((dev.image.as_str(), dev.exposed), ("node", vec![3000]));
        assert!(dev.health_check.ends_with("curl localhost:4000/up"), "{}", dev.health_check);
    }
}
