//! A node in the image is stopped and started again.

use testcontainers::{
    ContainerAsync, GenericImage, ImageExt as _,
    core::{AccessMode, ExecCommand, Mount, WaitFor, logs::LogFrame},
    runners::AsyncRunner as _,
};

use super::{TIMEOUT, build, metrics};

/// Runs a command of a user in the container, and asserts that it succeeds.
async fn veil(container: &ContainerAsync<GenericImage>, command: &str) {
    let line = format!("/veil {command} --plain --nodes 127.0.0.1:7100 --home /data/home --timeout 60s");
    let mut result = container.exec(ExecCommand::new(line.split(' '))).await.unwrap();
    let printed = String::from_utf8(result.stderr_to_vec().await.unwrap()).unwrap();
    assert_eq!(result.exit_code().await.unwrap(), Some(0), "{command}: {printed}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_in_the_image_stops_cleanly_and_keeps_its_data() {
    let Some((image, folder)) = build("lifecycle") else { return };
    let config = Mount::bind_mount(folder.path().to_str().unwrap(), "/etc/veil");
    let container = GenericImage::new(image.0.as_str(), "latest")
        .with_wait_for(WaitFor::healthcheck())
        .with_startup_timeout(TIMEOUT)
        .with_network(&image.0)
        .with_mount(config.with_access_mode(AccessMode::ReadOnly))
        .with_readonly_rootfs(true)
        .with_cap_drop("ALL")
        .with_log_consumer(|frame: &LogFrame| eprint!("{}", String::from_utf8_lossy(frame.bytes())))
        .start()
        .await
        .expect("the node becomes healthy");
    veil(&container, "register anna --no-password").await;

    container.stop_with_timeout(Some(TIMEOUT.as_secs().try_into().unwrap())).await.unwrap();
    assert_eq!(container.exit_code().await.unwrap(), Some(0));
    container.start().await.unwrap();
    veil(&container, "login anna").await;
    let answer = metrics(&container.get_bridge_ip_address().await.unwrap().to_string());
    assert!(answer.contains("\nveil_is_leader 1.0\n"), "{answer}");
}
