//! All keys of scenarios, for the reference and the JSON Schema.

use serde_json::{Map, Value, json};

use crate::{
    client,
    client::{flow, form, request, timeouts},
    keys::{Key, REQUIRED, Table},
    node,
    node::actions,
    rules::{checks, data, logs},
    tables::{
        self, chaos,
        cluster::{self, system},
        fault, hosts, hunt, load, pass,
    },
    workload,
};

/// A JSON Schema of scenarios, for editors. The parser checks more: ranges, units, and how keys combine.
pub fn schema() -> Value {
    let mut definitions: Map<_, _> = tables().into_iter().map(define).collect();
    let mut root = definitions.remove("root").unwrap_or_default();
    root["$schema"] = "http://json-schema.org/draft-07/schema#".into();
    root["title"] = "Veil scenario".into();
    root["definitions"] = definitions.into();
    root
}

fn define(Table { name, keys, .. }: &Table) -> (String, Value) {
    let required: Vec<_> = keys.iter().filter(|key| key.default == REQUIRED).map(|key| key.name).collect();
    let properties: Map<_, _> = keys.iter().map(describe).collect();
    let schema = json!({ "type": "object", "properties": properties, "required": required, "additionalProperties": false });
    ((*name).to_owned(), schema)
}

fn describe(Key { name, schema, default, about, .. }: &Key) -> (String, Value) {
    // Links lead nowhere in an editor.
    let mut parts = about.split("](");
    let first = parts.next().unwrap_or_default().to_owned();
    let parts = parts.map(|part| part.split_once(')').map_or(part, |(_, rest)| rest));
    let mut about = parts.fold(first, |text, rest| match text.rsplit_once('[') {
        Some((before, label)) => format!("{before}{label}{rest}"),
        None => text + rest,
    });
    if !["", REQUIRED].contains(&default.as_str()) {
        about += &format!(". Default: {default}");
    }
    // Beside a reference, draft 7 ignores everything.
    let mut schema = if schema.get("$ref").is_some() { json!({ "allOf": [schema] }) } else { schema.clone() };
    schema["description"] = about.into();
    ((*name).to_owned(), schema)
}

/// All tables, from the top down.
pub fn tables() -> Vec<&'static Table> {
    vec![
        tables::RootKeys::table(),
        cluster::ClusterKeys::table(),
        hosts::HostKeys::table(),
        cluster::SlowDiskKeys::table(),
        cluster::CoordinatorKeys::table(),
        system::EtcdKeys::table(),
        system::MariaDbKeys::table(),
        system::GaleraKeys::table(),
        load::LoadKeys::table(),
        load::StageKeys::table(),
        fault::FaultKeys::table(),
        chaos::ChaosKeys::table(),
        pass::PassKeys::table(),
        node::NodeKeys::table(),
        node::SingleKeys::table(),
        actions::ReplaceKeys::table(),
        node::UpgradeKeys::table(),
        actions::OwnFaultKeys::table(),
        node::ReadyKeys::table(),
        client::ClientKeys::table(),
        timeouts::TimeoutKeys::table(),
        request::DataKeys::table(),
        request::RequestKeys::table(),
        request::ResponseKeys::table(),
        form::UploadKeys::table(),
        flow::FlowKeys::table(),
        flow::StepKeys::table(),
        workload::WorkloadKeys::table(),
        checks::CheckKeys::table(),
        logs::LogKeys::table(),
        data::DatabaseKeys::table(),
        data::RuleKeys::table(),
        hunt::HuntKeys::table(),
        hunt::AcceptKeys::table(),
        hunt::FindingKeys::table(),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_schema_defines_every_table_that_it_names_and_has_no_links() {
        let schema = schema();
        for name in
            schema.to_string().split("#/definitions/").skip(1).filter_map(|rest| rest.split('"').next())
        {
            assert!(schema["definitions"][name].is_object(), "{name}");
        }
        let from = &schema["definitions"]["load"]["properties"]["from"];
        assert_eq!(from["description"], "inside, generators run in containers. Default: \"outside\"");
    }
}
