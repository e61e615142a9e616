//! The cluster of `docker/compose.yaml`, with the commands of its README.

use std::{fs, process::Command};

use tempfile::TempDir;

use super::{container::docker, docker::path};

/// A copy of the deployment with its own names and addresses, and a network for another machine. Removed on drop.
struct Deployment {
    name: String,
    folder: TempDir,
    /// This machine, as the other one reaches it.
    host: String,
}

impl Deployment {
    fn new() -> Self {
        let name = format!("veil-compose-{}", std::process::id());
        let mut this = Self { name, folder: tempfile::tempdir().unwrap(), host: String::new() };
        // Neither network can be internal: the test is about published ports.
        let outside = docker(&["network", "create", &format!("{}-outside", this.name)]).unwrap();
        this.host =
            docker(&["network", "inspect", "--format", "{{(index .IPAM.Config 0).Gateway}}", &outside])
                .unwrap();
        let subnet = format!("10.213.{}.", std::process::id() % 256);
        fs::create_dir(this.folder.path().join("nodes")).unwrap();
        for file in ["compose.yaml", "nodes/n1.toml", "nodes/n2.toml", "nodes/n3.toml"] {
            let text = fs::read_to_string(path(file))
                .unwrap()
                .replace("172.30.71.", &subnet)
                // Health checks slow a busy machine down.
                .replace("interval: 2s", "interval: 1h")
                .replace("veil:latest", &this.name)
                .replace("name: veil", &format!("name: {}", this.name))
                .replace("127.0.0.1", &this.host);
            fs::write(this.folder.path().join(file), text).unwrap();
        }
        image::RgbImage::new(30, 20).save(this.folder.path().join("photo.png")).unwrap();
        this.done(&format!("chmod -R a+rX .; '{}' --tag $NAME \"$EXECUTABLE\"", path("build.sh").display()));
        this
    }

    /// Runs a script, in which `veil` is the program on this machine, and `remote` that on the other one.
    fn run(&self, script: &str) -> Result<String, String> {
        const PRELUDE: &str = r#"
            veil() { VEIL_HOME=home VEIL_CA=ca.pem VEIL_NODES=$HOST:7101 "$EXECUTABLE" "$@" --timeout 60; }
            remote() { docker run --rm -i --network $NAME-outside -v $NAME-home:/data -e VEIL_HOME=/data/home $NAME "$@" --timeout 60; }
            compose() { docker-compose -p $NAME -f compose.yaml "$@"; }
        "#;
        let mut bash = Command::new("bash");
        bash.args(["-ec", &format!("{PRELUDE}{script}")]).current_dir(&self.folder);
        bash.env("NAME", &self.name).env("HOST", &self.host).env("EXECUTABLE", env!("CARGO_BIN_EXE_veil"));
        let output = bash.output().unwrap();
        match output.status.success() {
            true => Ok(String::from_utf8_lossy(&output.stdout).into_owned()),
            false => Err(String::from_utf8_lossy(&output.stderr).into_owned()),
        }
    }

    fn done(&self, script: &str) -> String {
        self.run(script).unwrap_or_else(|error| panic!("{script}: {error}"))
    }

    fn publish(&self) {
        self.done("echo VEIL_PUBLISHED_HOST=$HOST > .env");
    }

    fn found(&self) {
        self.done("compose up init; compose up -d; docker cp $NAME-init:/cluster/ca.pem .");
        self.done("rm -rf operator; docker cp $NAME-init:/cluster/operator .");
        self.done("veil register anna --no-password --operator operator; veil seal photo.png");
    }

    /// Ben joins on the other machine, and opens anna's photo.
    fn invite_and_share(&self) {
        let invited = self.done("veil invite 2>&1 > invitation");
        assert!(invited.contains(&format!("{0}:7101, {0}:7102, {0}:7103", self.host)), "{invited}");
        self.done("remote join $(head -1 invitation) ben --no-password; veil grant photo.png ben 1");
        self.done("remote view - -o - < photo.sealed.png | cmp - photo.png");
    }

    fn remove_cluster(&self) -> Result<String, String> {
        self.run("compose --profile init down --volumes")
    }
}

impl Drop for Deployment {
    fn drop(&mut self) {
        let _ = self.remove_cluster();
        let _ = self.run(
            "set +e; docker volume rm $NAME-home; docker network rm $NAME-outside; docker image rm $NAME",
        );
    }
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn the_cluster_is_backed_up_restored_and_joined_from_another_machine() {
    if docker(&["version"]).is_err() || Command::new("docker-compose").arg("version").output().is_err() {
        return test_support::skip("Docker or docker-compose is missing");
    }
    let deployment = Deployment::new();
    let backup = "compose run --rm -T backup > backup.tar";
    let restore = "compose run --rm -T restore < backup.tar";
    deployment.found();
    deployment.done(backup);
    deployment.done("docker run --rm -i --network none $NAME cluster restore - /data --json < backup.tar");
    let refused = deployment.run(restore).unwrap_err();
    assert!(refused.contains("is not empty"), "{refused}");

    // A cluster for this machine alone is restored as one for others.
    deployment.remove_cluster().unwrap();
    deployment.publish();
    deployment.done(restore);
    deployment.done("compose up -d; veil login anna");
    deployment.invite_and_share();
    assert!(deployment.done(&format!("{backup}; tar -xOf backup.tar directory.json")).contains("\"ben\""));

    // A new one is for others from the start.
    deployment.remove_cluster().unwrap();
    deployment.done("rm -r home photo.sealed.png; docker volume rm $NAME-home");
    deployment.found();
    deployment.invite_and_share();
}
