//! The image that `docker/build.sh` makes: a node in it becomes healthy, and tells its metrics.

#[cfg(feature = "testcontainers")]
mod lifecycle;

use std::{
    fs::{self, Permissions},
    io::{Read, Write},
    net::TcpStream,
    os::unix::fs::PermissionsExt,
    process::Command,
    thread::sleep,
    time::{Duration, Instant},
};

use tempfile::TempDir;
use veil_crypto::identity::ClusterKeys;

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

/// Runs `docker`, and returns its output. The error is what it complains about.
pub fn docker(arguments: &[&str]) -> Result<String, String> {
    let output = Command::new("docker").args(arguments).output().map_err(|error| error.to_string())?;
    match output.status.success() {
        true => Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned()),
        false => Err(String::from_utf8_lossy(&output.stderr).trim().to_owned()),
    }
}

/// The name of an image, a network and a container, which are removed at the end.
struct DockerImage(String);

impl Drop for DockerImage {
    fn drop(&mut self) {
        let _ = docker(&["rm", "--force", "--volumes", &self.0]);
        let _ = docker(&["network", "rm", &self.0]);
        let _ = docker(&["image", "rm", "--force", &self.0]);
    }
}

/// Builds the image and the network for a test, and a folder for its `/etc/veil`, if there is a Docker engine.
fn build(test: &str) -> Option<(DockerImage, TempDir)> {
    if let Err(error) = docker(&["version"]) {
        test_support::skip(error);
        return None;
    }
    let image = DockerImage(format!("veil-test-{test}-{}", std::process::id()));
    let name = image.0.as_str();
    let script = super::docker::path("build.sh");
    let built = Command::new(script).args(["--tag", name, env!("CARGO_BIN_EXE_veil")]).output().unwrap();
    assert!(built.status.success(), "{}", String::from_utf8_lossy(&built.stderr));
    docker(&["network", "create", "--internal", name]).unwrap();

    let folder = tempfile::tempdir().unwrap();
    // The container has a user of its own.
    fs::set_permissions(folder.path(), Permissions::from_mode(0o755)).unwrap();
    fs::write(folder.path().join("node.toml"), CONFIG).unwrap();
    fs::write(folder.path().join("cluster.key"), ClusterKeys::from_secret([7; 32]).to_text() + "\n").unwrap();
    Some((image, folder))
}

fn metrics(address: &str) -> String {
    let mut stream = TcpStream::connect((address, 7300)).unwrap();
    write!(stream, "GET /metrics HTTP/1.1\r\nHost: {address}\r\n\r\n").unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    answer
}

#[test]
fn a_node_in_the_image_becomes_healthy_and_tells_its_metrics() {
    let Some((image, folder)) = build("metrics") else { return };
    let name = image.0.as_str();
    let config = format!("--volume={}:/etc/veil:ro", folder.path().display());
    docker(&[
        "run",
        "--detach",
        "--read-only",
        "--cap-drop=ALL",
        "--name",
        name,
        "--network",
        name,
        &config,
        name,
    ])
    .unwrap();
    let inspect = |format| docker(&["container", "inspect", "--format", format, name]).unwrap();
    let began = Instant::now();
    while inspect("{{.State.Health.Status}}") != "healthy" {
        assert!(began.elapsed() < TIMEOUT, "{:?}", Command::new("docker").args(["logs", name]).output());
        sleep(Duration::from_millis(250));
    }

    let answer = metrics(&inspect("{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}"));
    assert!(answer.contains("\nveil_is_leader 1.0\n") && answer.ends_with("# EOF\n"), "{answer}");
}
