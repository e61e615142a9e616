//! Nodes that are containers of an image.

use std::{fs, process::Command};

use serde_json::Value;

use super::{Run, examples::example, has};

/// Replaces the Compose file of the example.
const IMAGE: &str = r#"
[cluster]
disk = "256MiB"
[node]
prepare = ["sh", "build-image.sh"]
image = "etcd-example"
ports = ["client", "peer"]
command = ["--config-file", "{{ dir }}/etcd.yaml"]
files."etcd.yaml" = """
name: {{ name }}
data-dir: {{ data }}/etcd
pre-vote: true
listen-client-urls: http://{{ bind }}:{{ port.client }}
advertise-client-urls: http://{{ host }}:{{ port.client }}
listen-peer-urls: http://{{ bind }}:{{ port.peer }}
initial-advertise-peer-urls: http://{{ host }}:{{ port.peer }}
initial-cluster: {% for n in nodes %}{{ n.name }}=http://{{ n.host }}:{{ n.port.peer }}{% if not loop.last %},{% endif %}{% endfor %}
enable-grpc-gateway: true
"""
"#;

/// Whether an engine answers, and this user is root, as disk faults need.
pub(super) fn can_cut_containers() -> bool {
    let works = |words: &[&str]| {
        Command::new(words[0]).args(&words[1..]).output().is_ok_and(|done| done.status.success())
    };
    let can = works(&["docker", "version"]) && works(&["unshare", "--net", "true"]);
    if !can {
        test_support::skip("it takes Docker and root");
    }
    can
}

impl Run {
    pub(super) fn has_removed_its_containers(&self) {
        let manifest: Value =
            serde_json::from_slice(&fs::read(self.folder.join("run.json")).unwrap()).unwrap();
        let name = format!("name={}", manifest["containers"]["network"].as_str().unwrap());
        for list in [&["ps", "--all"], &["volume", "ls"], &["network", "ls"]] {
            let left =
                Command::new("docker").args(list).args(["--quiet", "--filter", &name]).output().unwrap();
            assert!(left.status.success() && left.stdout.is_empty(), "{list:?}: {left:?}");
        }
        assert!(fs::read_to_string(self.folder.join("nodes/n1/log.txt")).unwrap().contains("etcd"));
    }
}

#[test]
fn containers_of_an_image_take_faults_of_nodes_disks_and_links() {
    if !has(&["etcd"]) || !can_cut_containers() {
        return;
    }
    let _shared = crate::ENGINE.blocking_read();
    let project = example("etcd-compose");
    let path = project.path().join("scenario.toml");
    let text = fs::read_to_string(&path).unwrap();
    let (from, to) = (text.find("[node]").unwrap(), text.find("[client]").unwrap());
    fs::write(&path, [&text[..from], IMAGE, &text[to..]].concat()).unwrap();
    let mut options = vec![
        "--no-faults",
        "--duration",
        "16s",
        "--set",
        "vars.serializable=false",
        "--set",
        "pass.implied=[]",
    ];
    let faults = [
        "link:n1@500ms+2s,delay=20ms,resets=0.01",
        "partition:n2@3s+2s",
        "kill:n3@5s+1s",
        "pause:n1@9s+500ms",
        "throttle:n2@11s+500ms",
        "disk_full:n3@12s+500ms",
    ];
    options.extend(faults.into_iter().flat_map(|fault| ["--fault", fault]));
    let run = project.run(&options);
    run.is_consistent("cas-register: linearizable").has_removed_its_containers();
    assert_eq!(run.summary["faults"].as_array().unwrap().len(), faults.len());
}
