//! A small internet of network namespaces, with a node, public hosts, and hosts behind routers. It has no link to this
//! machine's network.

use std::{
    cell::Cell,
    fs,
    io::Read as _,
    path::PathBuf,
    process::{Child, Command, Stdio},
};

use crate::commands::{
    peers::Peer,
    scene::{Ended, VEIL, until},
};

/// The port that a router may forward.
pub const PORT: u16 = 7300;

/// A namespace without a name, so that the kernel removes it with its last process.
struct Namespace(Child);

impl Namespace {
    fn new() -> Option<Self> {
        let script = "ip link set lo up && iptables -t nat -S >/dev/null && echo && exec cat";
        let mut holder = Command::new("unshare");
        holder.args(["--net", "sh", "-c", script]).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut namespace = Self(holder.spawn().ok()?);
        // Only now is the process in the new namespace.
        namespace.0.stdout.take()?.read_exact(&mut [0]).ok()?;
        Some(namespace)
    }

    fn command(&self, program: &str) -> Command {
        let mut command = Command::new("nsenter");
        command.args(["--net", "--target", &self.0.id().to_string(), program]).stdin(Stdio::null());
        command
    }

    fn sh(&self, script: &str) {
        let output = self.command("sh").args(["-ec", script]).output().unwrap();
        assert!(output.status.success(), "{script}: {output:?}");
    }

    /// Links the interface `name` here to `eth0` in another namespace, which gets this address and gateway.
    fn link(&self, name: &str, other: &Self, address: &str, gateway: &str) {
        let other_id = other.0.id();
        self.sh(&format!(
            "ip link add {name} type veth peer name eth0 netns {other_id}; ip link set {name} up"
        ));
        self.sh(&format!("ip addr add {gateway}/30 dev {name}; echo 1 >/proc/sys/net/ipv4/ip_forward"));
        other.sh(&format!("ip addr add {address}/30 dev eth0; ip link set eth0 up"));
        other.sh(&format!("ip route add default via {gateway}"));
    }
}

impl Drop for Namespace {
    fn drop(&mut self) {
        // This closes the input of `cat`.
        let _ = self.0.wait();
    }
}

/// How a host is connected.
#[derive(Clone, Copy, PartialEq)]
pub enum Access {
    Public,
    /// Its router translates addresses, and drops connections from outside.
    Nat,
    /// The same, except at [`PORT`].
    Forwarded,
}

pub struct Internet {
    node: Child,
    backbone: Namespace,
    hosts: Cell<u8>,
    folder: tempfile::TempDir,
}

impl Internet {
    /// `None` if the test has to be skipped.
    pub fn new() -> Option<Self> {
        if !rustix::process::geteuid().is_root() {
            test_support::announce_skip("network namespaces need root");
            return None;
        }
        let Some(backbone) = Namespace::new() else {
            test_support::skip("NAT needs `unshare`, `ip` and `iptables`");
            return None;
        };
        backbone.sh("ip addr add 203.0.113.1/32 dev lo");
        let folder = tempfile::tempdir().unwrap();
        let veil = |line: &str| {
            let mut command = backbone.command(VEIL);
            command.args(line.split(' ')).current_dir(&folder).stdout(Stdio::null());
            command
        };
        assert!(veil("cluster init cluster --host 203.0.113.1").status().unwrap().success());
        let node = veil("node --quiet --config cluster/n1/node.toml").spawn().unwrap();
        let photo = image::RgbImage::from_fn(64, 48, |x, y| image::Rgb([x as u8, y as u8, 7]));
        photo.save(folder.path().join("photo.png")).unwrap();
        Some(Self { node, backbone, hosts: Cell::new(0), folder })
    }

    /// A device without a user.
    pub fn host(&self, access: Access) -> Host {
        let number = self.hosts.replace(self.hosts.get() + 1);
        let public = format!("198.51.100.{}", 4 * number + 2);
        let outer = Namespace::new().unwrap();
        self.backbone.link(
            &format!("to{number}"),
            &outer,
            &public,
            &format!("198.51.100.{}", 4 * number + 1),
        );
        let inner = (access != Access::Public).then(|| {
            let inner = Namespace::new().unwrap();
            // As in real homes, all have the same private address.
            outer.link("lan", &inner, "192.168.1.2", "192.168.1.1");
            outer.sh(
                "iptables -t nat -A POSTROUTING -o eth0 -j MASQUERADE; iptables -A INPUT -i eth0 -j DROP",
            );
            inner
        });
        if access == Access::Forwarded {
            outer.sh(&format!(
                "iptables -t nat -A PREROUTING -i eth0 -p tcp --dport {PORT} -j DNAT --to 192.168.1.2"
            ));
        }
        Host { outer, inner, public, folder: self.folder.path().to_owned(), joins: true }
    }

    /// The device of a new user.
    pub fn user(&self, name: &str, access: Access) -> Host {
        let host = Host { joins: false, ..self.host(access) };
        until("the node serves", || host.veil("leader").output().unwrap().status.success());
        host.done(&format!("register {name} --no-password --operator cluster/operator"));
        host.done("cluster registration invited --operator cluster/operator");
        host
    }
}

impl Drop for Internet {
    fn drop(&mut self) {
        let _ = self.node.kill();
        let _ = self.node.wait();
    }
}

/// A device with a home folder of its own.
pub struct Host {
    outer: Namespace,
    /// The device, if the outer namespace is its router.
    inner: Option<Namespace>,
    /// The address from which others see it connect.
    pub public: String,
    folder: PathBuf,
    /// Whether it learns of the cluster by `veil join`.
    joins: bool,
}

impl Host {
    pub fn veil(&self, line: &str) -> Command {
        let mut command = self.inner.as_ref().unwrap_or(&self.outer).command(VEIL);
        command.args(line.split_whitespace()).current_dir(&self.folder);
        if !self.joins {
            command.env("VEIL_NODES", "203.0.113.1:7101").env("VEIL_CA", self.folder.join("cluster/ca.pem"));
        }
        command.env("VEIL_HOME", self.folder.join(&self.public));
        command
    }

    /// Runs a command that must succeed, and returns its output.
    pub fn done(&self, line: &str) -> String {
        let ended = Ended::of(self.veil(line).output().unwrap());
        assert_eq!(ended.code, Some(0), "{line}: {ended:?}");
        ended.out
    }

    /// Starts a peer, which is not online yet.
    pub(super) fn peer(&self, options: &str) -> Peer {
        Peer::of(self.veil(&format!("peer --json {options}")))
    }

    /// Checks that an image in the library opens as the photo.
    pub fn opens(&self, image: &str) {
        self.done(&format!("view {image} -o opened.png --force"));
        let read = |name| fs::read(self.folder.join(name)).unwrap();
        assert_eq!(read("opened.png"), read("photo.png"));
    }
}
