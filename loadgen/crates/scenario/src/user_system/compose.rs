//! The Compose project of a scenario.

use loadgen_cluster::compose::{ComposeOptions, Egress, External};

use toml::{Table, Value};

use super::UserSystem;
use crate::{client::Driving, node::Probe, template::TemplateError};

impl UserSystem {
    /// The ports at which the client, or a command that runs on this machine, may connect to this machine.
    fn local_ports(&self) -> Vec<u16> {
        let section = |name| self.verbatim.get(name);
        let tables = |value: Option<&'_ Value>| {
            Vec::from_iter(value.and_then(Value::as_table).into_iter().flat_map(Table::values).cloned())
        };
        let of_node = |key| section("node").and_then(|node| node.get(key));
        let mut parts =
            [tables(section("check")), tables(section("database")), tables(of_node("faults"))].concat();
        parts.retain(|part| part.get("service").is_none());
        parts.extend(
            [of_node("replace"), section("client").filter(|_| !self.only_names_host())]
                .into_iter()
                .flatten()
                .cloned(),
        );
        parts.iter().flat_map(|part| self.local_ports_in(part.to_string())).collect()
    }

    /// Whether the client has a `Host` header, and no URL of its own. A `localhost:PORT` in it is then never dialled.
    fn only_names_host(&self) -> bool {
        let Driving::Http(requests) = &self.client.driving else { return false };
        self.client.http.headers.iter().any(|(name, _)| name.eq_ignore_ascii_case("host"))
            && requests.values().map(|request| &request.path).all(|path| {
                path.source().starts_with('/') || !(path.source().contains("://") || path.uses("vars"))
            })
    }

    /// The numbers in a description that names this machine. Host and port may be separate arguments.
    fn local_ports_in(&self, mut text: String) -> Vec<u16> {
        for (name, value) in self.vars() {
            if text.contains(&format!("vars.{name}")) {
                text = format!("{text} {value}");
            }
        }
        if !["localhost", "127.0.0.1", "::1"].iter().any(|host| text.contains(host)) {
            return Vec::new();
        }
        if text.contains("port.") && !text.split("{{").any(|rest| rest.trim_start().starts_with("host")) {
            text.extend(
                self.verbatim.get("node").and_then(|node| node.get("ports")).map(ToString::to_string),
            );
        }
        text.split(|c: char| !c.is_ascii_alphanumeric()).filter_map(|word| word.parse().ok()).collect()
    }

    /// Whether it has commands that may connect to the project from this machine.
    fn has_programs(&self) -> bool {
        !matches!(self.client.driving, Driving::Http(_))
            || self.commands.is_some()
            || self.checks.iter().any(|check| check.service.is_none())
            || self.databases.iter().any(|one| one.service.is_none() && !one.command.is_empty())
            || !self.node.actions.is_empty()
            || matches!(self.node.ready, Probe::Command(_))
    }

    /// Whether the services of its Compose project can reach other hosts.
    pub fn egress(&self) -> Egress {
        self.node
            .source
            .project()
            .map_or(Egress::Allowed, |project| Egress::imposed().unwrap_or(project.egress))
    }

    /// Whether its Compose project writes to the originals of bind mounts and external volumes.
    pub fn shares_data(&self) -> bool {
        self.node.source.project().is_some_and(|project| project.external == External::Shared)
    }

    /// The Compose project, if the nodes are its services.
    ///
    /// # Errors
    /// If a template of `node.env` cannot be filled in.
    pub fn compose(&self) -> Result<Option<ComposeOptions>, TemplateError> {
        let Some(project) = self.node.source.project() else { return Ok(None) };
        Ok(Some(ComposeOptions {
            files: project.files.iter().map(|file| self.folder.join(file)).collect(),
            env: self.preparation()?.1,
            local_ports: self.local_ports(),
            has_programs: self.has_programs(),
            egress: self.egress(),
            ..project.clone()
        }))
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_command_on_this_machine_may_reach_the_users_own_stack() {
        for (key, expected) in [
            ("check.a = { service = 'db', command = ['psql', '-h', 'localhost', '-p', '5432'] }", false),
            ("check.a.command = ['psql', '-h', 'localhost', '-p', '5432']", true),
            ("node.faults.a.inject = ['curl', 'http://127.0.0.1:5432/drain']", true),
        ] {
            let text = format!(
                "version = 1\nnode.compose = 'c.yaml'\nnode.services = ['app']\nnode.ports.client = 80\n\
                 client.http.home.request = 'GET /'\nload.stages = [{{ for = '1s', rate = 1 }}]\n{key}"
            );
            let system =
                crate::Scenario::parse(&text, "a.toml").unwrap().cluster.user_system().unwrap().clone();
            assert_eq!(system.compose().unwrap().unwrap().local_ports.contains(&5432), expected, "{key}");
        }
    }

    #[test]
    fn only_commands_on_this_machine_can_miss_a_published_port() {
        for (key, expected) in [
            ("", false),
            ("check.a = { service = 'db', command = ['c'] }", false),
            ("check.a.command = ['c']", true),
            ("node.ready.command = ['c']", true),
        ] {
            let text = format!(
                "version = 1\nnode.compose = 'c.yaml'\nnode.services = ['app']\nnode.ports.client = 80\n\
                 client.http.home.request = 'GET /'\nload.stages = [{{ for = '1s', rate = 1 }}]\n{key}"
            );
            let system =
                crate::Scenario::parse(&text, "a.toml").unwrap().cluster.user_system().unwrap().clone();
            assert_eq!(system.compose().unwrap().unwrap().has_programs, expected, "{key}");
        }
    }
}
