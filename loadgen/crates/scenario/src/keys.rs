//! Every key of a scenario. The parser, the JSON Schema and the reference page all come from this table.

use serde_json::{Map, Value, json};
use veil_election::{Detection, Strategy, balance::PolicyName};

use crate::{
    Arrival, Driver, EtcdRead, HistoryCheck, Implied, MariaDbFlush, MariaDbUpdate, Origin, System,
    document::Keys, fault::FaultKind,
};

/// The values of `workload.name`.
pub(crate) const MODELS: [&str; 11] = [
    "cas-register",
    "key-value",
    "set",
    "counter",
    "bank",
    "list-append",
    "load",
    "queue",
    "rw-register",
    "unique-ids",
    "mutex",
];
/// The values of `workload.isolation`.
pub(crate) const ISOLATIONS: [&str; 11] = [
    "read-uncommitted",
    "read-committed",
    "repeatable-read",
    "snapshot-isolation",
    "serializable",
    "strict-serializable",
    "strong-session-read-committed",
    "strong-session-snapshot-isolation",
    "strong-session-serializable",
    "strong-snapshot-isolation",
    "strong-serializable",
];

/// The default of a key that must be given.
const REQUIRED: &str = "required";

/// A table of a scenario.
#[derive(Debug, Clone)]
pub struct Table {
    /// Its name among the definitions of the schema.
    name: &'static str,
    /// Where it stands in a scenario.
    pub title: &'static str,
    /// Its keys.
    pub keys: Vec<Key>,
}

/// A key of a scenario.
#[derive(Debug, Clone)]
pub struct Key {
    /// Its name.
    pub name: &'static str,
    /// The JSON Schema of its value.
    pub schema: Value,
    /// Its default, in TOML or in words; empty if it has none.
    pub default: &'static str,
    /// What it means, in Markdown.
    pub about: &'static str,
}

macro_rules! tables {
    ($($table:ident $title:literal { $($name:literal: $schema:expr, $default:expr, $about:expr;)* })*) => {
        $(pub(crate) const $table: Keys<'static> = Keys { known: &[$($name),*], later: &[] };)*

        /// All tables, from the top down.
        pub fn tables() -> Vec<Table> {
            vec![$(Table {
                name: stringify!($table),
                title: $title,
                keys: vec![$(Key { name: $name, schema: $schema, default: $default, about: $about }),*],
            }),*]
        }
    };
}

tables! {
    ROOT "Top level" {
        "version": json!({ "const": 1 }), REQUIRED, "`1`";
        "seed": number(), "1", "0 to 2^63 - 1; see [Reproducibility](scenarios.md#reproducibility)";
        "repeat": number(), "1", "[runs](scenarios.md#experiments) of each combination";
        "matrix": map(json!({})), "", "lists of values for other keys, which are [combined](scenarios.md#experiments)";
        "cluster": table("CLUSTER"), "", "the nodes";
        "load": table("LOAD"), REQUIRED, "the operations";
        "fault": list(table("FAULT")), "", "a schedule of [faults](scenarios.md#faults)";
        "chaos": table("CHAOS"), "", "instead, [a random one](scenarios.md#chaos)";
        "pass": table("PASS"), "", "the pass criteria";
        "node": table("NODE"), "", "how to start [your own system](../testing/your-own-system.md)";
        "client": table("CLIENT"), "", "the client of your own system";
        "workload": table("WORKLOAD"), "", "the workload for your own system";
        "vars": map(json!({})), "", "values for its templates, which `--set` and `[matrix]` can change";
    }
    CLUSTER "`[cluster]`" {
        "system": choice(System::ALL.map(System::name)), "\"veil\"", "Veil, or a [built-in system](../testing/external-systems.md)";
        "etcd": table("ETCD"), "", "its settings";
        "mariadb": table("MARIADB"), "", "its settings";
        "galera": table("GALERA"), "", "its settings";
        "nodes": number(), "3", "1, 3 or 5; with MariaDB, 1; of your own system, 1 to 9";
        "workers": number(), "0", "up to 16 further nodes [without a vote](../internals/workers.md#nodes-for-sealing-only). Faults reach them only as `coordinator`. Excludes `halves`, `bridge`, `replace` and `bit_rot`";
        "driver": choice(Driver::ALL.map(Driver::name)), "\"process\"", "processes, [containers](../testing/docker-driver.md), [on several hosts](../testing/hosts.md), or [simulated](../testing/simulated-driver.md)";
        "hosts": list(table("HOST")), "", "the [machines](../testing/hosts.md#hosts) of the `hosts` driver";
        "tls": flag(), "true", "`false`: plain TCP; not in containers";
        "cpus": number(), "no limit", "for each container, such as `0.5`";
        "memory": text(), "\"4GiB\"", "for each container";
        "disk": text(), "no limit", "size of each node's disk, then held in memory. For containers and simulated nodes; `disk_full` needs it on hosts and in simulations";
        "slow_disk": table("SLOW_DISK"), "", "one node whose disk is slow";
        "policy": choice(PolicyName::ALL.map(PolicyName::name)), "\"health\"", "how a [worker](../internals/workers.md#policies) is chosen";
        "simulated_work": text(), "\"0s\"", "[added to each seal](../internals/workers.md#experiments), at most 10 s";
        "coordinator": either(choice(Strategy::ALL.map(Strategy::name)), table("COORDINATOR")), "\"raft\"", "a [strategy](../internals/coordinators.md), or a table";
        "store": text(), "", "keep the log [in a database](../operating/sql-store.md#experiments). With processes, without `slow_disk`";
        "program": text(), "the running program", "the executable with which nodes start: `veil`, `loadgen` or `evaluation` since 0.1.1. With processes or Docker. **The run executes it, so read a stranger's scenario first**";
        "upgrade_to": text(), "the running program", "the same for the fault `upgrade`";
        "distance": either(text(), map(text())), "", "[round trips](scenarios.md#distance)";
    }
    HOST "`cluster.hosts[]`" {
        "engine": text(), REQUIRED, "its Docker engine: `unix://`, `tcp://` or `ssh://`";
        "certificates": text(), "", "for `tcp://`, a folder with `ca.pem`, `cert.pem` and `key.pem`";
        "address": text(), REQUIRED, "its IP address";
        "socket": text(), "\"/var/run/docker.sock\"", "the engine's socket on the host itself";
    }
    SLOW_DISK "`cluster.slow_disk`" {
        "node": number(), REQUIRED, "the node ID";
        "sync": text(), REQUIRED, "how much longer each sync takes, at most 10 s";
    }
    COORDINATOR "`cluster.coordinator`" {
        "strategy": choice(Strategy::ALL.map(Strategy::name)), REQUIRED, "all keys are [those of `node.toml`](node-configuration.md#coordinator)";
        "detect": choice(Detection::ALL.map(Detection::name)), "", "how a failure is noticed";
        "heartbeat": text(), "", "the interval of heartbeats";
        "failure_timeout": text(), "", "the silence that counts as a failure";
        "answer_timeout": text(), "", "how long an election waits for answers";
    }
    ETCD "`cluster.etcd`" {
        "heartbeat": text(), "\"100ms\"", "interval of the leader's heartbeats";
        "election": text(), "\"1s\"", "election timeout: five heartbeats to 50 s";
        "read": choice(EtcdRead::ALL.map(EtcdRead::name)), "\"linearizable\"", "how `discover` reads";
    }
    MARIADB "`cluster.mariadb`" {
        "update": choice(MariaDbUpdate::ALL.map(MariaDbUpdate::name)), "\"conditional\"", "how a view is taken";
        "flush": choice(MariaDbFlush::ALL.map(MariaDbFlush::name)), "\"commit\"", "when the log is written";
    }
    GALERA "`cluster.galera`" {
        "suspect_timeout": text(), "\"5s\"", "silence after which a node is excluded, at least 500 ms. Galera's other timeouts change in proportion";
        "sync_wait": flag(), "true", "whether a node catches up before it reads";
        "flush": choice(MariaDbFlush::ALL.map(MariaDbFlush::name)), "\"commit\"", "when the log is written";
    }
    LOAD "`[load]`" {
        "clients": number(), "256", "simulated users, up to 1,000,000";
        "generators": number(), "1", "up to 16 [load generators](scenarios.md#several-load-generators), each with at least two users";
        "from": choice(Origin::ALL.map(Origin::name)), "\"outside\"", "inside, generators run [in containers](../testing/docker-driver.md#load-from-outside-or-inside)";
        "arrival": choice(Arrival::ALL.map(Arrival::name)), "\"poisson\"", "exponential gaps, equal gaps, or a [closed loop](scenarios.md#closed-loop)";
        "max_in_flight": number(), "4096", "further operations are `shed`; up to 1,000,000";
        "timeout": text(), "\"2s\"", "the request timeout, counted from the scheduled time";
        "stages": list(table("STAGE")), REQUIRED, "1 to 1000 [stages](scenarios.md#stages); at most 24 h and 50,000,000 operations, or 400,000,000 without history checks";
        "mix": either(choice(["everything"]), map(number())), "", "a weight of 0 to 1,000,000 for each [operation](scenarios.md#operations), or `\"everything\"`";
        "images": text(), "\"photos\"", "twelve generated photos, or the PNG and JPEG files in a folder and its subfolders: 16 MiB each, 1 GiB in all";
        "multicast": flag(), "false", "ask [all nodes at once](../internals/protocol.md#retries)";
    }
    STAGE "`load.stages[]`" {
        "for": text(), REQUIRED, "its duration";
        "rate": either(number(), list(number())), "", "0 to 1,000,000 operations per second, or a ramp `[from, to]`; none in a closed loop";
        "warmup": flag(), "false", "it is plotted, but excluded from limits";
    }
    FAULT "`[[fault]]`" {
        "at": text(), "", "when to inject it; before the last stage ends";
        "every": text(), "", "instead of `at`: the interval at which it is repeated";
        "between": list(text()), "", "with `every`: the start and the exclusive end of the repetitions";
        "spread": text(), "\"0s\"", "a uniform random delay up to this, at most `every`";
        "when": choice(["due", "healthy", "whole"]), "\"due\"", "otherwise, it also [waits for a healthy cluster](scenarios.md#timing)";
        "after": choice(["injection", "election", "heal", "all_healed"]), "", "it also waits for this [event](scenarios.md#triggers) of the previous fault";
        "wait": text(), "\"0s\"", "with `after`: the time from the event to the injection";
        "do": fault_name(), REQUIRED, "the [fault type](faults.md), which says what settings it takes";
        "target": text(), "\"leader\"", "see [Targets](scenarios.md#targets)";
        "heal": text(), "the end of the load", "how long after its scheduled time, or its wait, it is healed; at most 1 min after the last stage. Not with `restart`";
        "back": flag(), "false", "`upgrade`: go back to `cluster.program`, or to `[node]`";
        "cut": choice(["silent", "reset"]), "\"silent\"", "`ignore`, `partition`, `halves`, `one_way`, `bridge`, `flapping`, `groups`, `ring`: how links are [cut](scenarios.md#cuts)";
        "direction": choice(["out", "in"]), "\"out\"", "`one_way`: the others do not hear the node, or it does not hear them";
        "period": text(), "\"1s\"", "`flapping`: from one cut to the next, at least 100 ms; a cut lasts half of it";
        "share": number(), "0.1", "`throttle`: of one CPU, 0.05 to 1";
        "stall": text(), "\"1500ms\"", "`disk_hang`: how long a write hangs, at most 10 s. `slow_sync`: the same for a sync, by default 100 ms";
        "delay": text(), "\"0s\"", "`link`: fixed delay in each direction";
        "jitter": text(), "\"0s\"", "`link`: random delay up to this for each chunk of data";
        "loss": number(), "0", "`link`: fraction of chunks that arrive 200 ms late";
        "resets": number(), "0", "`link`: fraction of chunks at which the connection breaks";
        "rate": text(), "no limit", "`link`: for all its connections together, in each direction";
        "links": choice(["all", "nodes"]), "\"all\"", "`link`: with or without the links to clients";
        "ahead": text(), "\"0s\"", "`clock`: offset of the wall clock";
        "behind": text(), "\"0s\"", "`clock`: the same in the other direction";
        "speed": number(), "1", "`clock`: how fast time passes, 0.1 to 10; simulated nodes only";
        "stopped": flag(), "false", "`clock`: the wall clock is frozen; timers keep running";
        "groups": json!({ "anyOf": [list(list(text())), text()] }), "", "`groups`: who still [reaches whom](scenarios.md#partitions): `[[\"n1\", \"n2\"], [\"n3\"]]` or `\"n1+n2/n3\"`";
        "files": text(), "\"*\"", "`bit_rot`: a glob pattern for the files in the data folder. Without `/`, it matches their names";
        "bits": number(), "1", "`bit_rot`: how many bits flip in each of them";
        "truncate": json!({ "anyOf": [flag(), text()] }), "false", "`bit_rot`: instead, each loses this size at its end; with `true`, a random part";
    }
    CHAOS "`[chaos]`" {
        "between": list(text()), REQUIRED, "`[\"8s\", \"4m 50s\"]`: the first fault is at the start, and none at or after the end";
        "every": text(), "\"12s\"", "mean of the exponential gaps";
        "faults": list(fault_name()), "all that are possible", "the types, equally likely; `groups` and `ring` only if listed";
        "heal": list(text()), "[\"2s\", \"8s\"]", "range of the uniform durations, at most 1 min";
        "recovery": text(), "\"3s\"", "how long a healed node still counts as affected";
    }
    PASS "`[pass]`" {
        "history": list(choice(HistoryCheck::KNOWN.map(HistoryCheck::name))), "all", "the [checks](scenarios.md#checks) that must be conclusive";
        "limits": list(text()), "", "up to 1000 [limits](scenarios.md#limits)";
        "implied": list(choice(Implied::ALL.map(Implied::name))), "all", "the [implied limits](scenarios.md#implied-limits) that apply";
    }
    NODE "`[node]`" {
        "command": commands(), "", "a program and its arguments; [Nodes](../testing/your-own-system.md#nodes) explains this table";
        "address": either(text(), list(text())), "", "the URL or `HOST:PORT` of each node that is [already running](../testing/load-testing.md#running-nodes); nothing is started then";
        "init": commands(), "", "what runs before a node's first start";
        "env": map(text()), "", "environment variables";
        "files": map(text()), "", "templates of files, by name";
        "image": text(), "", "an image that the engine has";
        "compose": either(text(), list(text())), "", "a Compose file, or several";
        "services": list(text()), "", "its services that are nodes; a repeated name is the next replica";
        "external": choice(["shared", "copy", "empty"]), "\"shared\"", "what the run gets for Compose's writable bind mounts and external resources";
        "compose_timeout": text(), "\"30m\"", "how long Compose may take to build, and to start the services";
        "network": choice(["shared", "isolated"]), "\"shared\"", "whether commands use this machine's network, or each node has [its own](../testing/isolated-nodes.md)";
        "ports": either(list(text()), map(number())), "[\"client\"]", "names, or names with numbers";
        "ready": table("READY"), "", "the readiness probe";
        "prepare": list(text()), "", "a command that runs once, before everything";
        "user": text(), "", "the user that runs the commands if the run is started as root";
        "stop_signal": choice(["TERM", "INT", "QUIT"]), "\"TERM\"", "the signal for a graceful shutdown";
        "stop_timeout": text(), "\"2m\"", "how long a graceful shutdown may take";
        "folder": text(), "that of the file", "where relative paths start";
        "replace": table("REPLACE"), "", "how the fault `replace` [replaces a node](../testing/operator-actions.md#replace)";
        "upgrade": table("UPGRADE"), "", "what the fault `upgrade` [changes](../testing/operator-actions.md#upgrade)";
        "faults": map(table("OWN_FAULT")), "", "[your own faults](../testing/operator-actions.md#your-own-faults), by name";
        "n1": table("SINGLE"), "", "settings of this node alone";
        "n2": table("SINGLE"), "", "likewise";
        "n3": table("SINGLE"), "", "likewise";
        "n4": table("SINGLE"), "", "likewise";
        "n5": table("SINGLE"), "", "likewise";
        "n6": table("SINGLE"), "", "likewise";
        "n7": table("SINGLE"), "", "likewise";
        "n8": table("SINGLE"), "", "likewise";
        "n9": table("SINGLE"), "", "likewise";
    }
    SINGLE "`[node.n1]`" {
        "command": commands(), "", "replaces `node.command`";
        "init": commands(), "", "replaces `node.init`";
        "env": map(text()), "", "adds to `node.env`";
        "files": map(text()), "", "adds to `node.files`";
        "vars": map(json!({})), "", "adds to `[vars]`";
    }
    REPLACE "`[node.replace]`" {
        "command": commands(), "", "replaces `node.command`";
        "env": map(text()), "", "adds to `node.env`";
        "files": map(text()), "", "adds to `node.files`";
        "vars": map(json!({})), "", "adds to `[vars]`";
        "init": commands(), "", "replaces `node.init`";
        "remove": list(text()), "", "a command that removes the old member";
        "add": list(text()), "", "a command that runs before the replacement starts";
        "join": list(text()), "", "a command that runs once the replacement is ready";
        "timeout": text(), "\"2m\"", "how long each of these commands may take";
    }
    UPGRADE "`[node.upgrade]`" {
        "command": commands(), "", "replaces `node.command`";
        "env": map(text()), "", "adds to `node.env`";
        "files": map(text()), "", "adds to `node.files`";
        "vars": map(json!({})), "", "adds to `[vars]`";
        "image": text(), "", "replaces `node.image`";
    }
    OWN_FAULT "`[node.faults.NAME]`" {
        "inject": list(text()), REQUIRED, "a command that injects the fault";
        "heal": list(text()), "", "a command that heals it; without one, the fault ends with `inject`";
        "timeout": text(), "\"2m\"", "how long each of these commands may take";
    }
    READY "`node.ready`" {
        "port": text(), "the first", "the name of a port that must accept";
        "http": text(), "", "a path that must answer 2xx there";
        "command": list(text()), "", "instead, a command that must succeed";
        "timeout": text(), "\"2m\"", "how long a start may take";
    }
    CLIENT "`[client]`" {
        "command": list(text()), "", "a program that speaks JSON lines; [Clients](../testing/your-own-system.md#clients) explains this table";
        "env": map(text()), "", "its environment variables";
        "processes": number(), "4", "client processes per node and load generator, up to 256";
        "in_flight": number(), "1", "concurrent requests per client process";
        "setup": flag(), "false", "whether it takes the operation `setup`";
        "status": flag(), "false", "whether it takes the operation `status`";
        "http": map(table("REQUEST")), "", "instead of a program, a request for each operation, or [requests with your own names](../testing/load-testing.md#several-requests)";
        "headers": map(text()), "", "the headers of all requests";
        "data": map(either(text(), table("DATA"))), "", "[CSV files](../testing/load-testing.md#values), by the name of their placeholder";
        "http_version": number(), "negotiated", "1.1 or 2";
        "redirects": flag(), "false", "follow up to 10 redirects";
        "compressed": flag(), "false", "ask for compressed responses";
        "tls": flag(), "with one of the next keys", "use HTTPS for nodes whose address has no scheme";
        "ca": text(), "the system's", "a PEM file with the certificates to trust";
        "cert": text(), "", "a PEM file with the client certificate";
        "key": text(), "in `cert`", "a PEM file with its private key";
        "insecure": flag(), "false", "accept any certificate";
        "server_name": text(), "the node's host", "the name that certificates must have";
        "route": choice(["any", "fixed", "leader"]), "\"fixed\"", "which node is asked";
        "failover": flag(), "false", "whether a client fails over to other nodes, so that it may succeed [while its node is down](run-directory.md#fault-evidence)";
        "timeouts": table("TIMEOUTS"), "", "[time limits](time-limits.md) outside the load";
    }
    TIMEOUTS "`[client.timeouts]`" {
        "setup": text(), "\"2m\"", "for each step before the load: starting clients, `setup`, finding a leader, the first read";
        "status": text(), "\"10s\"", "for one `status`";
        "final_read": text(), "\"2m\"", "for one final read";
        "convergence": text(), "\"1m\"", "how long final reads that fail or differ are repeated";
    }
    DATA "`client.data.NAME`" {
        "file": text(), REQUIRED, "a CSV file with a header";
        "order": choice(["random", "sequential", "client"]), "\"random\"", "a request gets any row, the next one, or that of its client";
    }
    REQUEST "`[client.http.read]`" {
        "request": text(), REQUIRED, "method and path";
        "port": text(), "the first", "the name of its port";
        "headers": map(text()), "", "its headers";
        "body": text(), "", "its body";
        "body_file": text(), "", "instead, a file that is sent as it is";
        "gzip": flag(), "false", "compress the body";
        "weight": number(), "1", "its relative frequency in the workload `load`";
        "save": map(text()), "", "expressions for [values that its client keeps](../testing/load-testing.md#logins)";
        "responses": list(table("RESPONSE")), "", "response rules; the first match applies";
    }
    RESPONSE "`client.http.read.responses[]`" {
        "status": either(number(), list(number())), "any 2xx", "the HTTP status codes that the rule matches";
        "when": text(), "", "an expression that must hold too";
        "type": choice(["ok", "fail", "info"]), "\"ok\"", "the operation's outcome";
        "value": text(), "\"body\"", "an expression for its result";
    }
    WORKLOAD "`[workload]`" {
        "name": choice(MODELS), "`load` for named requests", "the [workload](../testing/your-own-system.md#workloads)";
        "keys": number(), "", "the number of keys in use at a time";
        "operations_per_key": number(), "", "operations after which a key is replaced by a new one";
        "isolation": choice(ISOLATIONS), "\"strict-serializable\"", "`list-append`, `rw-register`: the [level](../testing/checkers.md#isolation-levels) that must hold";
        "linearizable": flag(), "false", "`set`: a stale read fails the run";
        "accounts": number(), "5", "`bank`: the number of accounts";
        "total": number(), "100", "`bank`: the sum of their balances";
        "duplicates": flag(), "true", "`queue`: whether a message may be delivered more than once";
    }
}

/// A JSON Schema of scenarios, for editors. The parser checks more: ranges, units, and how keys combine.
pub fn schema() -> Value {
    let describe = |Key { name, schema, default, about }: &Key| {
        // Links lead nowhere in an editor.
        let mut parts = about.split("](");
        let first = parts.next().unwrap_or_default().to_owned();
        let parts = parts.map(|part| part.split_once(')').map_or(part, |(_, rest)| rest));
        let mut about = parts.fold(first, |text, rest| match text.rsplit_once('[') {
            Some((before, label)) => format!("{before}{label}{rest}"),
            None => text + rest,
        });
        if !["", REQUIRED].contains(default) {
            about += &format!(". Default: {default}");
        }
        // Beside a reference, draft 7 ignores everything.
        let mut schema =
            if schema.get("$ref").is_some() { json!({ "allOf": [schema] }) } else { schema.clone() };
        schema["description"] = about.into();
        ((*name).to_owned(), schema)
    };
    let define = |Table { name, keys, .. }: &Table| {
        let required: Vec<_> =
            keys.iter().filter(|key| key.default == REQUIRED).map(|key| key.name).collect();
        let properties: Map<_, _> = keys.iter().map(describe).collect();
        let schema = json!({ "type": "object", "properties": properties, "required": required, "additionalProperties": false });
        (name.to_lowercase(), schema)
    };
    let mut definitions: Map<_, _> = tables().iter().map(define).collect();
    let mut root = definitions.remove("root").unwrap_or_default();
    root["$schema"] = "http://json-schema.org/draft-07/schema#".into();
    root["title"] = "Veil scenario".into();
    root["definitions"] = definitions.into();
    root
}

fn text() -> Value {
    json!({ "type": "string" })
}

/// A number, or one in quotes such as `"1k"`.
fn number() -> Value {
    json!({ "type": ["number", "string"], "minimum": 0, "pattern": "^[0-9.]" })
}

fn flag() -> Value {
    json!({ "type": "boolean" })
}

fn choice<'a>(names: impl AsRef<[&'a str]>) -> Value {
    json!({ "enum": names.as_ref() })
}

fn table(name: &str) -> Value {
    json!({ "$ref": format!("#/definitions/{}", name.to_lowercase()) })
}

fn list(items: Value) -> Value {
    json!({ "type": "array", "items": items })
}

fn map(values: Value) -> Value {
    json!({ "type": "object", "additionalProperties": values })
}

fn either(one: Value, other: Value) -> Value {
    json!({ "anyOf": [one, other] })
}

/// A built-in fault, or one of `[node.faults]`.
fn fault_name() -> Value {
    either(choice(FaultKind::names(|_| true)), text())
}

fn commands() -> Value {
    either(list(text()), list(list(text())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_has_the_settings_of_all_faults() {
        assert_eq!(FAULT.known[10..], FaultKind::all_setting_keys());
    }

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
