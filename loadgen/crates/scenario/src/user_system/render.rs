//! What the templates of `[node]` become once the nodes have addresses.

use std::{collections::BTreeMap, net::SocketAddr};

use loadgen_cluster::{
    ProgramStage,
    launch::Launch,
    spec::{Incarnation, NodeSpec, Placement, Ready},
};
use serde_json::{Map, Value as Json, json};
use veil_types::NodeId;

use super::{UserSystem, resolved};
use crate::{
    node::{ActionCommand, Address, AddressError, Endpoint, Probe, Settings, Source, running::NAMES},
    template::{Template, TemplateError, render_command},
};

impl UserSystem {
    /// The placeholders for the node with this index. `addresses` has the host and the ports of each node.
    pub fn context(&self, addresses: &[Address], index: usize) -> Json {
        self.context_among(self.describe_all(addresses), index)
    }

    /// An element of the placeholder `nodes`.
    fn describe(&self, index: usize, (host, ports): &Address) -> Json {
        let ports: Map<_, _> = ports.iter().map(|(name, port)| (name.clone(), json!(port))).collect();
        let mut vars = self.vars();
        vars.extend(
            self.node.single.get(&(index as u64 + 1)).into_iter().flat_map(|own| resolved(&own.vars)),
        );
        json!({ "id": index + 1, "name": NAMES[index], "host": host, "port": ports, "vars": vars })
    }

    fn context_among(&self, nodes: Vec<Json>, index: usize) -> Json {
        let mut others = nodes.clone();
        let mut context = others.remove(index);
        context["nodes"] = nodes.into();
        context["others"] = others.into();
        context["scenario"] = self.folder.to_string_lossy().into();
        context
    }

    /// How to run a command on this machine, in the folder of the scenario.
    ///
    /// # Errors
    /// If a template cannot be filled in.
    pub fn launch(
        &self,
        command: &[Template],
        env: &[(String, Template)],
        context: &Json,
    ) -> Result<Launch, TemplateError> {
        Ok(Launch {
            commands: vec![render_command(command, context, Some(&self.folder))?],
            env: render_all(env, context)?,
            folder: Some(self.folder.clone()),
            ..Launch::default()
        })
    }

    /// The command that precedes the start, if there is one; and the environment of Compose.
    ///
    /// # Errors
    /// If a template cannot be filled in.
    pub fn preparation(&self) -> Result<(Option<Launch>, BTreeMap<String, String>), TemplateError> {
        let context = json!({ "vars": self.vars(), "scenario": self.folder.to_string_lossy() });
        let prepare =
            self.node.prepare.as_ref().map(|command| self.launch(command, &[], &context)).transpose()?;
        let is_compose = matches!(self.node.source, Source::Compose(_));
        Ok((prepare, render_all(self.node.all.env.iter().filter(|_| is_compose), &context)?))
    }

    /// What runs as the node with this index.
    ///
    /// # Errors
    /// If a template cannot be filled in.
    pub fn render(
        &self,
        placements: &[Placement],
        index: usize,
        incarnation: Incarnation,
    ) -> Result<NodeSpec, TemplateError> {
        let node = &self.node;
        let placement = &placements[index];
        // Later ones override earlier ones.
        let layers = [
            Some(&node.all),
            node.single.get(&placement.id),
            node.replacement.as_ref().filter(|_| incarnation.is_replacement),
            node.upgrade.as_ref().filter(|_| incarnation.stage == ProgramStage::Upgraded),
        ];
        let layers = || layers.into_iter().flatten();
        let seen = |host: fn(&Placement) -> String| {
            let addresses: Vec<_> =
                placements.iter().map(|placement| (host(placement), placement.ports.clone())).collect();
            let mut context = self.context(&addresses, index);
            for (name, value) in layers().flat_map(|layer| resolved(&layer.vars)) {
                context["vars"][name] = json!(value);
            }
            context
        };
        let mut context = seen(|placement| placement.host.to_string());
        context["bind"] = placement.bind.to_string().into();
        context["dir"] = placement.dir.as_str().into();
        context["data"] = placement.data.as_str().into();
        let folder = (node.source == Source::Commands).then_some(self.folder.as_path());
        let commands = |of: fn(&Settings) -> &Option<Vec<Vec<Template>>>| {
            let all = layers().rev().find_map(|layer| of(layer).as_ref()).into_iter().flatten();
            all.map(|command| render_command(command, &context, folder)).collect::<Result<Vec<_>, _>>()
        };
        let ready = match &node.ready {
            Probe::Command(command) => Ready::Command(Box::new(self.launch(
                command,
                &[],
                &seen(|placement| placement.direct.to_string()),
            )?)),
            Probe::Port(name, path) => {
                let port = placement.ports.iter().find(|(own, _)| own == name).map_or(0, |(_, port)| *port);
                let address = SocketAddr::new(placement.direct, port);
                let host =
                    self.client.http.headers.iter().find(|(name, _)| name.eq_ignore_ascii_case("host"));
                // It may have placeholders that only a request has.
                let host = host.and_then(|(_, value)| value.render(&context).ok());
                path.clone().map_or(Ready::Port(address), |path| Ready::Http(address, path, host))
            }
        };
        Ok(NodeSpec {
            init: commands(|settings| &settings.init)?,
            image: layers().rev().find_map(|layer| layer.image.clone()),
            env: render_all(layers().flat_map(|layer| &layer.env), &context)?,
            files: render_all(layers().flat_map(|layer| &layer.files), &context)?.into_iter().collect(),
            ready_timeout: node.ready_timeout,
            stop_signal: node.stop_signal,
            stop_timeout: node.stop_timeout,
            ..NodeSpec::new(commands(|settings| &settings.commands)?, ready)
        })
    }

    /// The commands of its own faults, and of membership changes.
    pub fn actions(&self) -> &[ActionCommand] {
        &self.node.actions
    }

    /// What such a command knows of each node that the run has started.
    pub fn describe_placed(
        &self,
        placements: &[Placement],
        containers: &BTreeMap<NodeId, String>,
    ) -> Vec<Json> {
        let describe = |(index, placement): (usize, &Placement)| {
            let mut node = self.describe(index, &(placement.outside.to_string(), placement.ports.clone()));
            node["peer_host"] = placement.host.to_string().into();
            node["dir"] = placement.dir.as_str().into();
            node["data"] = placement.data.as_str().into();
            if let Some(name) = containers.get(&placement.id) {
                node["container"] = name.as_str().into();
            }
            node
        };
        placements.iter().enumerate().map(describe).collect()
    }

    /// The same of nodes of which only the addresses are known.
    pub fn describe_all(&self, addresses: &[Address]) -> Vec<Json> {
        addresses.iter().enumerate().map(|(index, address)| self.describe(index, address)).collect()
    }

    /// The placeholders of such a command. `target` and `leader` are indexes of `nodes`.
    pub fn action_context(&self, nodes: &[Json], target: usize, leader: Option<usize>) -> Json {
        let mut context = self.context_among(nodes.to_vec(), target);
        if let Some(leader) = leader {
            context["leader"] = nodes[leader].clone();
        }
        context
    }

    /// Where its nodes are, if they are already running. Otherwise there are none.
    ///
    /// # Errors
    /// If the template of an address does not give one.
    pub fn endpoints(&self) -> Result<Vec<Endpoint>, AddressError> {
        let context = json!({ "vars": self.vars() });
        let endpoint = |address: &Template| {
            Endpoint::parse(&address.render(&context)?, &self.node.ports).map_err(AddressError::Invalid)
        };
        self.node.addresses.iter().map(endpoint).collect()
    }
}

/// Fills in a table. Of two templates with the same name, the later one counts.
fn render_all<'a>(
    templates: impl IntoIterator<Item = &'a (String, Template)>,
    context: &Json,
) -> Result<BTreeMap<String, String>, TemplateError> {
    let last: BTreeMap<_, _> = templates.into_iter().map(|(name, template)| (name, template)).collect();
    last.into_iter().map(|(name, template)| Ok((name.clone(), template.render(context)?))).collect()
}
