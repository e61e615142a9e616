//! Acts from inside a container's network namespace: dials as the node would, and sets its packet filter.
//!
//! A thread belongs to one namespace, so each action gets its own thread. This requires root, and an engine on this
//! machine.

use std::{
    fs::File,
    io::{self, Write},
    net::{SocketAddr, TcpStream, ToSocketAddrs},
    os::{fd::AsFd, unix::fs::MetadataExt},
    path::PathBuf,
    process::{Command, Stdio},
    time::Duration,
};

use futures_util::future::BoxFuture;
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};
use tokio::sync::oneshot;
use veil_env::network::{BoxedStream, Listener, Network};

/// The time limit for connections. A link counts as cut if they take longer.
const DIAL_TIMEOUT: Duration = Duration::from_millis(400);

/// The network namespace of a running process.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Namespace {
    pid: i64,
}

impl Namespace {
    /// The namespace of a container, given its first process.
    pub(crate) fn of(pid: i64) -> Self {
        Self { pid }
    }

    /// The path of the container's root folder on this machine.
    pub(crate) fn root(self) -> PathBuf {
        PathBuf::from(format!("/proc/{}/root", self.pid))
    }

    /// Whether the process still exists.
    pub(crate) fn is_there(self) -> bool {
        self.path().exists()
    }

    fn path(self) -> PathBuf {
        PathBuf::from(format!("/proc/{}/ns/net", self.pid))
    }

    /// Replaces the packet filter atomically. `rules` is a complete table, as input for `iptables-restore`.
    pub(crate) async fn set_filter(self, rules: String) -> io::Result<()> {
        self.inside(move || feed(restore(Command::new("iptables-restore")), &rules)).await
    }

    /// Runs something on a thread in the namespace. Commands that it starts are in the namespace as well.
    pub(crate) async fn inside<T: Send + 'static>(
        self,
        act: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let (sender, done) = oneshot::channel();
        let inside = move || {
            let namespace = File::open(self.path())?;
            if same(&namespace, &File::open("/proc/self/ns/net")?)? {
                let reason = "it is this program's own: the engine's processes are not this machine's";
                return Err(io::Error::other(reason));
            }
            move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Network))?;
            act()
        };
        std::thread::Builder::new().name("namespace".to_owned()).spawn(move || sender.send(inside()))?;
        done.await.unwrap_or_else(|_| Err(io::Error::other("the thread has panicked")))
    }
}

/// Whether two handles refer to the same namespace (namespaces(7)).
fn same(one: &File, other: &File) -> io::Result<bool> {
    let [one, other] = [one.metadata()?, other.metadata()?];
    Ok((one.dev(), one.ino()) == (other.dev(), other.ino()))
}

/// Dials from inside the namespace. A socket stays in the namespace in which it was created.
impl Network for Namespace {
    fn dial(&self, address: &str) -> BoxFuture<'static, io::Result<BoxedStream>> {
        let (namespace, address) = (*self, address.to_owned());
        Box::pin(async move {
            let dialled = namespace.inside(move || {
                let address: Option<SocketAddr> = address.to_socket_addrs()?.next();
                let address = address.ok_or_else(|| io::Error::from(io::ErrorKind::NotFound))?;
                TcpStream::connect_timeout(&address, DIAL_TIMEOUT)
            });
            let stream = dialled.await?;
            stream.set_nonblocking(true)?;
            Ok(Box::new(tokio::net::TcpStream::from_std(stream)?) as BoxedStream)
        })
    }

    fn listen(&self, _address: &str) -> BoxFuture<'static, io::Result<Box<dyn Listener>>> {
        Box::pin(async { Err(io::Error::from(io::ErrorKind::Unsupported)) })
    }
}

/// Checks whether this process can set packet filters of namespaces, by trying it in a new one.
pub(crate) async fn can_filter() -> io::Result<()> {
    let tried = tokio::task::spawn_blocking(|| {
        let mut command = Command::new("unshare");
        command.args(["--net", "iptables-restore"]);
        feed(
            restore(command),
            "*filter\n-A INPUT -s 192.0.2.1 -p tcp -j REJECT --reject-with tcp-reset\nCOMMIT\n",
        )
    });
    tried.await.unwrap_or_else(|panic| Err(io::Error::other(panic)))
}

/// Some versions of iptables share a lock with all other processes of the machine. They should wait for it instead of
/// failing at once.
fn restore(mut command: Command) -> Command {
    command.args(["--wait", "5"]);
    command
}

/// Passes the input to a command, and waits for it. Its standard error becomes the error.
pub(crate) fn feed(mut command: Command, text: &str) -> io::Result<()> {
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped()).spawn()?;
    let written = child.stdin.take().map_or(Ok(()), |mut input| input.write_all(text.as_bytes()));
    let output = child.wait_with_output()?;
    match output.status.success() {
        true => written,
        // This comes before an error while writing: the output of the command explains more than the fact that it
        // stopped reading.
        false => Err(io::Error::other(String::from_utf8_lossy(&output.stderr).trim().to_owned())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_command_complains_of_is_told_even_if_it_does_not_listen() {
        let mut deaf = Command::new("sh");
        deaf.args(["-c", "echo line 4 is wrong >&2; exit 1"]);
        let more_than_a_pipe_holds = "a line\n".repeat(100_000);
        assert_eq!(feed(deaf, &more_than_a_pipe_holds).unwrap_err().to_string(), "line 4 is wrong");
        assert!(feed(Command::new("cat"), &more_than_a_pipe_holds).is_ok());
    }
}
