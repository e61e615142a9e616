//! Turns a user's manifests into those of a private copy, and refuses what would act outside its namespace. No I/O.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use loadgen_cluster::manifests::ManifestOptions;
use serde_json::{Value, json};

use super::{
    definition::{ROLE, WORKLOAD},
    error::KubernetesError,
};
use crate::json::{entries, items, items_mut, map_strings, take, text};

/// The kinds whose effects stay in their namespace, each with its API group.
const KINDS: [(&str, &str); 6] = [
    ("", "Pod Service ConfigMap Secret ServiceAccount PersistentVolumeClaim LimitRange"),
    ("apps", "Deployment StatefulSet DaemonSet ReplicaSet"),
    ("batch", "Job CronJob"),
    ("rbac.authorization.k8s.io", "Role RoleBinding"),
    ("policy", "PodDisruptionBudget"),
    ("networking.k8s.io", "NetworkPolicy"),
];
/// The volumes that are the pod's own, or the namespace's.
const VOLUMES: &str =
    "name emptyDir configMap secret projected downwardAPI persistentVolumeClaim ephemeral image";
/// The capabilities that the baseline of the Pod Security Standards allows, and one that only locks memory.
const CAPABILITIES: &str = "AUDIT_WRITE CHOWN DAC_OVERRIDE FOWNER FSETID KILL MKNOD NET_BIND_SERVICE SETFCAP SETGID SETPCAP SETUID SYS_CHROOT IPC_LOCK";

/// A Deployment or a StatefulSet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Workload {
    pub(super) kind: String,
    pub(super) name: String,
    pub(super) replicas: u64,
}

/// A private copy.
#[derive(Debug)]
pub(super) struct Plan {
    pub(super) objects: Vec<Value>,
    /// The workload of the nodes comes first.
    pub(super) workloads: Vec<Workload>,
    /// The Service through which each node is loaded.
    pub(super) services: Vec<String>,
    /// The port of the nodes' containers behind the first of their ports.
    pub(super) target_port: u16,
    /// The Services with a single pod behind them, each with its workload.
    pub(super) aliases: Vec<(String, String)>,
    /// What the run does differently.
    pub(super) notes: Vec<String>,
}

/// What a plan depends on, apart from the objects.
pub(super) struct Inputs<'a> {
    pub(super) options: &'a ManifestOptions,
    pub(super) namespace: &'a str,
    pub(super) nodes: usize,
    /// The ports of the Service.
    pub(super) ports: &'a [u16],
    pub(super) has_egress: bool,
    pub(super) sends_signals: bool,
}

fn has_word(words: &str, word: &str) -> bool {
    words.split(' ').any(|one| one == word)
}

fn name(object: &Value) -> &str {
    text(&object["metadata"]["name"])
}

fn title(object: &Value) -> String {
    format!("{} {}", text(&object["kind"]), name(object))
}

/// Where an object describes its pods.
fn template(object: &Value) -> Option<&'static str> {
    match text(&object["kind"]) {
        "Pod" => Some(""),
        "CronJob" => Some("/spec/jobTemplate/spec/template"),
        _ => object.pointer("/spec/template").map(|_| "/spec/template"),
    }
}

fn selects(service: &Value, workload: &Value) -> bool {
    let (selector, labels) =
        (&service["spec"]["selector"], &workload["spec"]["template"]["metadata"]["labels"]);
    entries(selector).next().is_some() && entries(selector).all(|(key, value)| labels[key] == *value)
}

/// The settings of an object that reach beyond its namespace. `home` is the namespace for which the manifests were written.
fn openings(object: &Value, home: &str) -> Vec<String> {
    let group = text(&object["apiVersion"]).rsplit_once('/').map_or("", |(group, _)| group);
    if !KINDS.iter().any(|(own, kinds)| *own == group && has_word(kinds, text(&object["kind"]))) {
        return vec!["its kind may act on the whole cluster".to_owned()];
    }
    let is_foreign = |namespace: &Value| !["", "default", home].contains(&text(namespace));
    let mut found = Vec::new();
    let mut note = |is_open: bool, what: &str| found.extend(is_open.then(|| what.to_owned()));
    note(is_foreign(&object["metadata"]["namespace"]), "it names another namespace");
    let mut claims = items(&object["spec"]["volumeClaimTemplates"]).iter().chain([object]);
    note(claims.any(|claim| claim["spec"]["volumeName"].is_string()), "it claims an existing volume");
    let Some(pod) = template(object).and_then(|at| object.pointer(at)).map(|pod| &pod["spec"]) else {
        return found;
    };
    for key in ["hostNetwork", "hostPID", "hostIPC"] {
        note(pod[key] == true, key);
    }
    note(!text(&pod["priorityClassName"]).is_empty(), "its priorityClassName may evict other pods");
    for (key, _) in items(&pod["volumes"]).iter().flat_map(entries) {
        note(!has_word(VOLUMES, key), &format!("it has a volume of type {key}"));
    }
    for container in items(&pod["containers"]).iter().chain(items(&pod["initContainers"])) {
        let security = &container["securityContext"];
        note(security["privileged"] == true, "it is privileged");
        note(items(&container["ports"]).iter().any(|port| port["hostPort"].as_u64() > Some(0)), "hostPort");
        for capability in items(&security["capabilities"]["add"]).iter().map(text) {
            note(!has_word(CAPABILITIES, capability), &format!("it has the capability {capability}"));
        }
    }
    found
}

/// Why the copy does without an object.
fn needless(object: &Value, home: &str) -> Option<&'static str> {
    match text(&object["kind"]) {
        "Namespace" if name(object) == home => Some("the run has its own"),
        "ResourceQuota" => Some("it would refuse the run's own pods"),
        "HorizontalPodAutoscaler" => Some("the number of members is fixed"),
        _ => text(&object["metadata"]["annotations"]["helm.sh/hook"])
            .split(',')
            .all(|hook| ["test", "delete", "rollback"].iter().any(|event| hook.contains(event)))
            .then_some("Helm would not install it"),
    }
}

fn push(list: &mut Value, item: Value) {
    *list = items(list).iter().cloned().chain([item]).collect();
}

fn make_private(object: &mut Value, home: &str, inputs: &Inputs, notes: &mut Vec<String>) {
    let (title, own) = (title(object), inputs.namespace);
    let moved = |value: &str| value.replace(&format!(".{home}.svc"), &format!(".{own}.svc"));
    // The API server stays where it is.
    map_strings(object, &|value| {
        moved(value).replace(&format!("kubernetes.{own}.svc"), &format!("kubernetes.{home}.svc"))
    });
    object["metadata"]["namespace"] = own.into();
    items_mut(object, "subjects")
        .filter(|one| one["namespace"] == home)
        .for_each(|one| one["namespace"] = own.into());
    let (kind, workload) = (text(&object["kind"]).to_owned(), name(object).to_owned());
    match kind.as_str() {
        "Service" => {
            let spec = &mut object["spec"];
            if matches!(text(&spec["type"]), "NodePort" | "LoadBalancer") {
                notes.push(format!("{title} is not published outside the cluster"));
                spec["type"] = "ClusterIP".into();
            }
            let is_public = |key: &str| {
                ["external", "loadBalancer", "allocate", "healthCheck"]
                    .iter()
                    .any(|start| key.starts_with(start))
            };
            let is_headless = spec["clusterIP"] == "None";
            spec.as_object_mut().into_iter().for_each(|spec| {
                spec.retain(|key, _| {
                    key == "externalName" || !is_public(key) && (is_headless || !key.starts_with("clusterIP"))
                });
            });
            items_mut(spec, "ports").for_each(|port| _ = take(port, "nodePort"));
            // Controllers act on them, as by publishing a name in the DNS.
            take(&mut object["metadata"], "annotations");
        }
        "NetworkPolicy" => {
            let spec = &mut object["spec"];
            let is_own = |operator| json!({ "key": ROLE, "operator": operator });
            push(&mut spec["podSelector"]["matchExpressions"], is_own("DoesNotExist"));
            push(
                &mut spec["ingress"],
                json!({ "from": [{ "podSelector": { "matchExpressions": [is_own("Exists")] } }] }),
            );
            // Policies add up, so one could open what the run has closed.
            if !inputs.has_egress {
                take(spec, "egress");
            }
        }
        "Deployment" | "StatefulSet" => {
            let pod = &mut object["spec"]["template"];
            pod["metadata"]["labels"][WORKLOAD] = workload.into();
            // Nothing in a pod can kill or stop the first process of a container's own namespace.
            if inputs.sends_signals {
                pod["spec"]["shareProcessNamespace"] = true.into();
            }
        }
        _ => {}
    }
}

/// A headless Service has no address, so each node gets one that leads to its pod.
fn service_of_node(headless: &Value, nodes: &Workload, index: usize) -> Value {
    let mut spec = json!({ "selector": headless["spec"]["selector"], "ports": headless["spec"]["ports"] });
    if nodes.kind == "StatefulSet" {
        spec["selector"]["statefulset.kubernetes.io/pod-name"] = format!("{}-{index}", nodes.name).into();
    }
    json!({ "apiVersion": "v1", "kind": "Service", "metadata": { "name": format!("veil-n{}", index + 1) }, "spec": spec })
}

fn target_port(service: &Value, nodes: &Value, port: u16) -> Option<u16> {
    let entry = items(&service["spec"]["ports"]).iter().find(|entry| entry["port"] == port)?;
    let containers = items(&nodes["spec"]["template"]["spec"]["containers"]).iter();
    let number = match &entry["targetPort"] {
        Value::Null => &entry["port"],
        Value::String(name) => {
            &containers.flat_map(|one| items(&one["ports"])).find(|one| one["name"] == **name)?["containerPort"]
        }
        number => number,
    };
    number.as_u64()?.try_into().ok()
}

impl Plan {
    /// The lines of its Secrets, but for those that are so short that they may be any word.
    pub(super) fn secrets(&self) -> Vec<String> {
        let values = self.objects.iter().filter(|one| one["kind"] == "Secret").flat_map(|one| {
            let decoded = entries(&one["data"])
                .filter_map(|(_, value)| String::from_utf8(BASE64_STANDARD.decode(text(value)).ok()?).ok());
            decoded.chain(entries(&one["stringData"]).map(|(_, value)| text(value).to_owned()))
        });
        values
            .flat_map(|value| {
                Vec::from_iter(value.lines().map(str::trim).filter(|line| line.len() >= 6).map(str::to_owned))
            })
            .collect()
    }

    pub(super) fn new(mut objects: Vec<Value>, inputs: &Inputs) -> Result<Self, KubernetesError> {
        let wanted = &inputs.options.service;
        let services = Vec::from_iter(objects.iter().filter(|one| one["kind"] == "Service").cloned());
        let service =
            services.iter().find(|one| name(one) == wanted).ok_or_else(|| KubernetesError::NoService {
                name: wanted.clone(),
                known: format!("{:?}", Vec::from_iter(services.iter().map(name))),
            })?;
        let home = service["metadata"]["namespace"].as_str().unwrap_or("default");
        let mut notes = Vec::new();
        objects.retain(|one| {
            needless(one, home).map(|why| notes.push(format!("{} is left out: {why}", title(one)))).is_none()
        });
        let of = |one: &Value| {
            Vec::from_iter(openings(one, home).iter().map(|what| format!("{}: {what}", title(one))))
        };
        if let found @ [_, ..] = &Vec::from_iter(objects.iter().flat_map(of))[..] {
            return Err(KubernetesError::Unconfined(found.to_vec()));
        }
        let all = objects.iter().filter(|one| has_word("Deployment StatefulSet", text(&one["kind"])));
        let (selected, others): (Vec<_>, Vec<_>) = all.partition(|one| selects(service, one));
        let [nodes] = selected[..] else { return Err(KubernetesError::NoWorkload(wanted.clone())) };
        let describe = |one: &Value| Workload {
            kind: text(&one["kind"]).to_owned(),
            name: name(one).to_owned(),
            replicas: one["spec"]["replicas"].as_u64().unwrap_or(1),
        };
        let all = Vec::from_iter([nodes].into_iter().chain(others));
        let workloads = Vec::from_iter(all.iter().copied().map(describe));
        if workloads[0].replicas != inputs.nodes as u64 {
            return Err(KubernetesError::Replicas {
                workload: title(nodes),
                replicas: workloads[0].replicas,
            });
        }
        let target = |port: &u16| {
            target_port(service, nodes, *port)
                .ok_or(KubernetesError::NoPort { service: wanted.clone(), port: *port })
        };
        let target_port = inputs.ports.iter().map(target).collect::<Result<Vec<_>, _>>()?[0];
        let alias = |service: &Value| match Vec::from_iter(all.iter().filter(|one| selects(service, one)))[..]
        {
            [only] if describe(only).replicas == 1 => Some((name(service).to_owned(), name(only).to_owned())),
            _ => None,
        };
        let aliases = services.iter().filter_map(alias).collect();
        let mut entrances = vec![wanted.clone(); inputs.nodes];
        if service["spec"]["clusterIP"] == "None" {
            let own =
                Vec::from_iter((0..inputs.nodes).map(|index| service_of_node(service, &workloads[0], index)));
            entrances = own.iter().map(|one| name(one).to_owned()).collect();
            objects.extend(own);
        }
        objects.iter_mut().for_each(|one| make_private(one, home, inputs, &mut notes));
        // A pod is refused if its service account is missing.
        objects.sort_by_key(|one| template(one).is_some());
        Ok(Self { objects, workloads, services: entrances, target_port, aliases, notes })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plan(change: impl FnOnce(&mut Vec<Value>)) -> Result<Plan, String> {
        let container = json!({ "ports": [{ "name": "http", "containerPort": 8080 }], "args": ["db.shop.svc.cluster.local"] });
        let mut objects = vec![
            json!({ "apiVersion": "apps/v1", "kind": "Deployment", "metadata": { "name": "web", "namespace": "shop" },
                "spec": { "replicas": 2, "template": { "metadata": { "labels": { "app": "web" } }, "spec": { "containers": [container] } } } }),
            json!({ "apiVersion": "v1", "kind": "Service", "metadata": { "name": "web", "namespace": "shop" },
                "spec": { "type": "NodePort", "externalIPs": ["1.2.3.4"], "selector": { "app": "web" },
                    "ports": [{ "port": 80, "targetPort": "http", "nodePort": 30080 }] } }),
            json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": "shop" } }),
        ];
        change(&mut objects);
        let options = ManifestOptions { files: Vec::new(), service: "web".to_owned() };
        let inputs = Inputs {
            options: &options,
            namespace: "run",
            nodes: 2,
            ports: &[80],
            has_egress: false,
            sends_signals: false,
        };
        Plan::new(objects, &inputs).map_err(|error| error.to_string())
    }

    #[test]
    fn the_copy_neither_names_the_original_namespace_nor_is_published() {
        let Plan { objects, target_port, .. } = plan(|_| {}).unwrap();
        assert_eq!((objects.len(), target_port), (2, 8080));
        let text = Value::from(objects).to_string();
        for (part, expected) in
            [("shop", false), ("NodePort", false), ("30080", false), ("1.2.3.4", false), ("db.run.svc", true)]
        {
            assert_eq!(text.contains(part), expected, "{part} in {text}");
        }
    }

    #[test]
    fn what_reaches_beyond_the_namespace_is_refused_by_name() {
        let object = |version: &str, kind: &str, namespace: &str, spec: Value| json!({ "apiVersion": version, "kind": kind, "metadata": { "name": "a", "namespace": namespace }, "spec": spec });
        let job = json!({ "jobTemplate": { "spec": { "template": { "spec": { "hostNetwork": true } } } } });
        for (added, expected) in [
            (object("rbac.authorization.k8s.io/v1", "ClusterRole", "", json!({})), "ClusterRole a: its kind"),
            (object("serving.knative.dev/v1", "Service", "", json!({})), "Service a: its kind"),
            (object("v1", "ConfigMap", "kube-system", json!({})), "another namespace"),
            (object("v1", "Pod", "", json!({ "volumes": [{ "name": "a", "hostPath": {} }] })), "hostPath"),
            (
                object(
                    "v1",
                    "Pod",
                    "",
                    json!({ "initContainers": [{ "securityContext": { "privileged": true } }] }),
                ),
                "privileged",
            ),
            (object("batch/v1", "CronJob", "", job), "hostNetwork"),
        ] {
            let error = plan(|objects| objects.push(added)).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn secrets_are_known_in_both_forms() {
        let secret = json!({ "apiVersion": "v1", "kind": "Secret", "data": { "a": "aHVudGVyLXR3bw==" }, "stringData": { "b": "app", "c": "hush-hush" } });
        assert_eq!(plan(|objects| objects.push(secret)).unwrap().secrets(), ["hunter-two", "hush-hush"]);
    }

    #[test]
    fn each_pod_behind_a_headless_service_gets_an_address() {
        let plan = plan(|objects| {
            objects[0]["kind"] = "StatefulSet".into();
            objects[1]["spec"]["clusterIP"] = "None".into();
        });
        let Plan { objects, services, .. } = plan.unwrap();
        assert_eq!(services, ["veil-n1", "veil-n2"]);
        assert_eq!(objects[2]["spec"]["selector"]["statefulset.kubernetes.io/pod-name"], "web-1");
    }
}
