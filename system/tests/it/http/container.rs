//! The image that `docker/build.sh` makes: a node in it becomes healthy, and tells its metrics.

use std::{
    fs::{self, Permissions},
    io::{Read, Write},
    net::TcpStream,
    os::unix::fs::PermissionsExt,
    process::Command,
    time::Duration,
};

use testcontainers::{
    GenericImage, ImageExt as _,
    core::{AccessMode, Mount, WaitFor, logs::LogFrame},
    runners::AsyncRunner as _,
};
use veil::identity::ClusterKeys;

/// A cluster of one.
const CONFIG: &str = r#"
id = 1
data = "/data"
cluster_key = "/etc/veil/cluster.key"
bootstrap = true
plain = true
listen = { client = "127.0.0.1:7100", cluster = "127.0.0.1:7200", http = "0.0.0.0:7300" }
[[member]]
id = 1
client = "127.0.0.1:7100"
cluster = "127.0.0.1:7200"
"#;

/// How long the node may take.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Runs `docker`. The error is what it complains about.
fn docker(arguments: &[&str]) -> Result<(), String> {
    let output = Command::new("docker").args(arguments).output().map_err(|error| error.to_string())?;
    match output.status.success() {
        true => Ok(()),
        false => Err(String::from_utf8_lossy(&output.stderr).trim().to_owned()),
    }
}

/// The name of an image that is removed at the end.
struct DockerImage(String);

impl Drop for DockerImage {
    fn drop(&mut self) {
        let _ = docker(&["image", "rm", "--force", &self.0]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_in_the_image_becomes_healthy_and_tells_its_metrics() {
    if let Err(error) = docker(&["version"]) {
        test_support::skip(error);
        return;
    }
    let image = DockerImage(format!("veil-test-{}", std::process::id()));
    let name = image.0.as_str();
    let script = super::docker::path("build.sh");
    let built = Command::new(script).args(["--tag", name, env!("CARGO_BIN_EXE_veil")]).output().unwrap();
    assert!(built.status.success(), "{}", String::from_utf8_lossy(&built.stderr));

    let folder = tempfile::tempdir().unwrap();
    // The container has a user of its own.
    fs::set_permissions(folder.path(), Permissions::from_mode(0o755)).unwrap();
    fs::write(folder.path().join("node.toml"), CONFIG).unwrap();
    fs::write(folder.path().join("cluster.key"), ClusterKeys::from_secret([7; 32]).to_text() + "\n").unwrap();
    let config = Mount::bind_mount(folder.path().to_str().unwrap(), "/etc/veil");
    let container = GenericImage::new(name, "latest")
        .with_wait_for(WaitFor::healthcheck())
        .with_startup_timeout(TIMEOUT)
        .with_network(name)
        .with_mount(config.with_access_mode(AccessMode::ReadOnly))
        .with_readonly_rootfs(true)
        .with_cap_drop("ALL")
        .with_log_consumer(|frame: &LogFrame| eprint!("{}", String::from_utf8_lossy(frame.bytes())))
        .start()
        .await
        .expect("the node becomes healthy");

    let address = container.get_bridge_ip_address().await.unwrap();
    let mut stream = TcpStream::connect((address, 7300)).unwrap();
    write!(stream, "GET /metrics HTTP/1.1\r\nHost: {address}\r\n\r\n").unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    assert!(answer.contains("\nveil_is_leader 1.0\n") && answer.ends_with("# EOF\n"), "{answer}");
}
