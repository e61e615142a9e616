//! Connects to an engine on another host through `ssh`: the system's `ssh` program forwards a socket on this machine to
//! the engine's.

use std::{
    fs::{self, File, Permissions},
    io::ErrorKind,
    os::unix::fs::PermissionsExt as _,
    path::Path,
    process::Stdio,
    time::Duration,
};

use loadgen_cluster::{DriverError, Host};
use tempfile::TempDir;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    process::{Child, Command},
    time::timeout,
};

use crate::docker::error::EngineError;

/// Time limit for the login.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(30);
/// The name of the socket on this machine, in a folder of its own.
const SOCKET: &str = "engine.sock";

/// The file with the standard error of `ssh`, in the same folder.
const COMPLAINTS: &str = "complaints.txt";

/// A forwarded socket. Dropping it removes it.
#[derive(Debug)]
pub(crate) struct Tunnel {
    /// It ends when its standard input closes, so also when this process is killed.
    _ssh: Child,
    folder: TempDir,
}

impl Tunnel {
    /// Logs in to a host and waits until the socket is forwarded. `ssh` is the command without arguments.
    ///
    /// # Errors
    /// If there is no such program, or it cannot log in without asking for a password.
    pub(crate) async fn open(mut ssh: Command, host: &Host) -> Result<Self, DriverError> {
        let failed =
            |reason: String| DriverError::from(EngineError::NoTunnel { engine: host.engine.clone(), reason });
        // Access to the engine is as good as root access to its host.
        let private = Permissions::from_mode(0o700);
        let folder = tempfile::Builder::new().prefix(".veil-ssh-").permissions(private).tempdir();
        let folder = folder.map_err(|error| failed(error.to_string()))?;
        let complaints = folder.path().join(COMPLAINTS);
        let errors = File::create(&complaints).map_err(|error| failed(error.to_string()))?;
        let forward = format!("{}:{}", folder.path().join(SOCKET).display(), host.socket.display());
        // A shared connection would outlive this process.
        ssh.args(["-T", "-S", "none", "-o", "BatchMode=yes", "-o", "ExitOnForwardFailure=yes"])
            // At a quieter level, it does not say why a forwarding is refused.
            .args(["-o", "LogLevel=INFO", "-L", &forward, &host.engine, "cat"])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(errors)
            .kill_on_drop(true)
            // Ctrl-C at the terminal must not end `ssh`: the run still has to clean up on the host.
            .process_group(0);
        let mut ssh = ssh.spawn().map_err(|error| match error.kind() {
            ErrorKind::NotFound => failed("it is not installed".to_owned()),
            _ => failed(error.to_string()),
        })?;
        // The socket is forwarded before `cat` starts, so an echo from `cat` shows that it is ready. Both steps fail if
        // `ssh` has ended.
        let repeated = async {
            let (Some(input), Some(output)) = (&mut ssh.stdin, &mut ssh.stdout) else { return false };
            input.write_all(b"\n").await.is_ok() && output.read_u8().await.is_ok()
        };
        let repeated = timeout(LOGIN_TIMEOUT, repeated).await;
        match repeated {
            Ok(true) => Ok(Self { _ssh: ssh, folder }),
            Ok(false) => Err(failed(
                last_words(&complaints).unwrap_or_else(|| "it exited without a message".to_owned()),
            )),
            Err(_) => Err(failed(format!("it has not logged in after {LOGIN_TIMEOUT:?}"))),
        }
    }

    /// What `ssh` has last said, such as that the host does not allow forwarding.
    pub(crate) fn complaint(&self) -> Option<String> {
        last_words(&self.folder.path().join(COMPLAINTS))
    }

    /// The address at which this machine reaches the engine.
    pub(crate) fn address(&self) -> String {
        format!("unix://{}", self.folder.path().join(SOCKET).display())
    }
}

/// The last line that `ssh` wrote to standard error, which says why it ended.
fn last_words(complaints: &Path) -> Option<String> {
    let stderr = fs::read(complaints).unwrap_or_default();
    let stderr = String::from_utf8_lossy(&stderr);
    let last = stderr.lines().map(str::trim).rfind(|line| !line.is_empty());
    last.map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use tokio::net::{UnixListener, UnixStream};

    use super::*;

    fn host(socket: &Path) -> Host {
        Host {
            engine: "ssh://root@b:2222".to_owned(),
            certificates: None,
            address: "10.0.0.2".parse().unwrap(),
            socket: socket.to_owned(),
        }
    }

    /// A shell script that replaces `ssh`. It gets the same arguments.
    fn fake(script: &str) -> Command {
        let mut shell = Command::new("sh");
        shell.args(["-c", script, "ssh"]);
        shell
    }

    #[tokio::test]
    async fn an_engine_is_reached_through_a_socket_that_is_gone_with_the_tunnel() {
        let folder = tempfile::tempdir().unwrap();
        let socket = folder.path().join("docker.sock");
        let engine = UnixListener::bind(&socket).unwrap();
        // "Forwards" the socket with a symbolic link.
        let forward = r#"
            while [ "$1" != -L ]; do shift; done
            ln -s "${2#*:}" "${2%%:*}"
            shift 3
            exec "$@""#;
        let tunnel = Tunnel::open(fake(forward), &host(&socket)).await.unwrap();
        let address = tunnel.address();
        let forwarded = Path::new(address.strip_prefix("unix://").unwrap());
        let (connected, accepted) = tokio::join!(UnixStream::connect(forwarded), engine.accept());
        connected.unwrap();
        accepted.unwrap();
        drop(tunnel);
        assert!(!forwarded.parent().unwrap().exists());
    }

    #[tokio::test]
    async fn a_refused_login_is_told_in_the_last_words_of_ssh() {
        let host = host(Path::new("/run/docker.sock"));
        let refusing = fake("echo Welcome >&2; echo \"$*: Permission denied (publickey).\" >&2; exit 255");
        let refused = Tunnel::open(refusing, &host).await.unwrap_err().to_string();
        assert!(refused.starts_with("ssh does not reach ssh://root@b:2222: -T "), "{refused}");
        let end = ":/run/docker.sock ssh://root@b:2222 cat: Permission denied (publickey).";
        assert!(refused.ends_with(end), "{refused}");

        let missing = Tunnel::open(Command::new("/nonexistent/ssh"), &host).await.unwrap_err().to_string();
        assert_eq!(missing, "ssh does not reach ssh://root@b:2222: it is not installed");
    }

    #[tokio::test]
    async fn the_reason_for_a_refused_forwarding_is_kept() {
        let refusing = fake("echo 'channel 2: open failed: administratively prohibited' >&2; exec cat");
        let tunnel = Tunnel::open(refusing, &host(Path::new("/run/docker.sock"))).await.unwrap();
        assert_eq!(tunnel.complaint().unwrap(), "channel 2: open failed: administratively prohibited");
    }
}
