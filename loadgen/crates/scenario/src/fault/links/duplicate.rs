//! `duplicate_request`: clients send idempotent requests twice, as after a retry or a double click.

use crate::{
    Cluster, Member,
    fault::{
        Capability, Definition, Effect, FaultKey, Properties, Site, capability::IDEMPOTENT,
        effect::DriverCalls,
    },
    keys::format::*,
};

/// Which requests are sent twice, and how.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Duplicate {
    /// By default, all idempotent writes.
    pub request: Option<String>,
    /// Whether the second is sent at once, and not after the answer to the first.
    pub together: bool,
}

impl Duplicate {
    /// The names of the requests that it sends twice.
    pub fn requests(&self, cluster: &Cluster) -> Vec<&'static str> {
        let mut names = cluster.idempotent_requests();
        names.retain(|name| self.request.as_ref().is_none_or(|wanted| wanted == name));
        names
    }
}

impl Definition for Duplicate {
    fn properties(&self) -> Properties {
        Properties {
            name: "duplicate_request",
            about: "clients send each idempotent write twice",
            participle: "sent duplicates",
            capability: Capability::Requests,
            is_tolerable: true,
            ..Properties::DEFAULT
        }
    }

    fn effect(&self, site: &Site) -> Box<dyn Effect> {
        Box::new(DriverCalls::none(site.node))
    }

    /// It acts on the clients of all nodes, and is recorded once.
    fn own_targets(&self, _: u32) -> Option<Vec<Member>> {
        Some(vec![Member::Node(1)])
    }

    fn resolve(&mut self, cluster: &Cluster) -> Result<(), (String, String)> {
        match &self.request {
            Some(name) if self.requests(cluster).is_empty() => {
                Err((format!("may not repeat the request {name:?}"), IDEMPOTENT.to_owned()))
            }
            _ => Ok(()),
        }
    }

    fn keys(&mut self) -> Vec<FaultKey<'_>> {
        let name = string("the name of a request").optional().by_default("all");
        vec![
            FaultKey::field(
                "request",
                &mut self.request,
                name,
                "the request that is [sent twice](../testing/calls.md#send-a-request-twice)",
            ),
            FaultKey::field(
                "together",
                &mut self.together,
                flag().or_omitted(false),
                "whether both are sent at once",
            ),
        ]
    }
}
