use std::net::Ipv4Addr;

use std::{os::fd::OwnedFd, process::Stdio};

use loadgen_cluster::{launch::pid_of, link::Traffic};
use loadgen_workload::systems::ports;
use socket2::{Domain, Socket, Type};
use tokio::{
    net::TcpListener,
    process::{Child, Command},
    time::sleep,
};

use super::*;

const HOST: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

/// The gates of three servers, each of which says its number to those that connect.
async fn gates(outside: IpAddr) -> (Gates, Vec<Placement>, JoinSet<()>) {
    let mut placements = Vec::new();
    let mut servers = JoinSet::new();
    for (id, port) in (1_u8..).zip(ports::free(3).unwrap()) {
        let bind = IpAddr::from([127, 0, 0, 1 + id]);
        let listener = TcpListener::bind((bind, port)).await.unwrap();
        servers.spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                let _ = stream.write_all(&[id]).await;
            }
        });
        placements.push(Placement {
            host: HOST,
            outside,
            ..Placement::at(id.into(), bind, vec![(String::new(), port)])
        });
    }
    (Gates::open(&mut placements, 1).await.unwrap(), placements, servers)
}

fn start(gates: &Gates, node: NodeId, command: &mut Command) -> Child {
    let child = command.stdout(Stdio::null()).stderr(Stdio::null()).kill_on_drop(true).spawn().unwrap();
    gates.assign(node, pid_of(&child).unwrap());
    child
}

/// Starts a process of a node that has this socket.
fn hold(gates: &Gates, node: NodeId, socket: OwnedFd) -> Child {
    start(gates, node, Command::new("sleep").arg("60").stdin(socket))
}

/// Starts a process of a node that opens its own connection. A socket of this process would also belong to the children
/// of other tests until their `exec`, and those count as clients.
fn connect(gates: &Gates, node: NodeId, to: SocketAddr) -> Child {
    let script = format!("exec sleep 60 3<>/dev/tcp/{}/{}", to.ip(), to.port());
    start(gates, node, Command::new("bash").args(["-c", &script]).stdin(Stdio::null()))
}

#[tokio::test]
async fn a_cut_stops_the_probes_of_its_links_and_does_not_count_them() {
    let (gates, placements, _servers) = gates(HOST).await;
    let reaches = async |(from, to): DirectedLink| {
        let network =
            ProbeNetwork { source: placements[from as usize - 1].direct, router: gates.router.clone() };
        let Ok(mut stream) = network.dial(&placements[to as usize - 1].member().cluster).await else {
            return false;
        };
        stream.read_u8().await.is_ok()
    };
    let cut = [(1, 2), (2, 1), (1, 3), (3, 1)];
    for link in cut {
        assert!(reaches(link).await, "{link:?}");
    }
    gates.links().change(&cut, &|shape| shape.resets += 1);
    for link in cut {
        assert!(!reaches(link).await, "{link:?}");
        assert_eq!(gates.traffic(link).await, Some(Traffic::default()));
    }
    assert!(reaches((2, 3)).await && reaches((3, 2)).await);
}

#[tokio::test]
async fn at_either_gate_a_cut_hits_the_node_and_not_the_client() {
    for ip in [HOST, FOR_CLIENTS] {
        let (gates, placements, _servers) = gates(FOR_CLIENTS).await;
        let gate = SocketAddr::new(ip, placements[1].ports[0].1);
        gates.links().change(&[(1, 2)], &|shape| shape.cuts += 1);
        // The gate does not run before the next `await`.
        let _node = connect(&gates, 1, gate);
        let blocked = async {
            while gates.traffic((1, 2)).await.unwrap().blocked_connections == 0 {
                sleep(Duration::from_millis(5)).await;
            }
        };
        timeout(Duration::from_secs(30), blocked).await.unwrap();
        assert_eq!(TcpStream::connect(gate).await.unwrap().read_u8().await.unwrap(), 2);
        assert_eq!(gates.bypass((1, 2)).await, None);
    }
}

#[tokio::test]
async fn sockets_between_nodes_are_a_bypass() {
    let connected = |kind| -> [OwnedFd; 2] {
        let [caller, callee] = [(); 2].map(|()| Socket::new(Domain::IPV4, kind, None).unwrap());
        callee.bind(&SocketAddr::new(HOST, 0).into()).unwrap();
        if kind == Type::STREAM {
            callee.listen(1).unwrap();
        }
        caller.connect(&callee.local_addr().unwrap()).unwrap();
        [caller.into(), callee.into()]
    };
    let (near, far) = std::os::unix::net::UnixStream::pair().unwrap();
    let kinds = [
        (connected(Type::STREAM), "at 127.0.0.1:"),
        (connected(Type::DGRAM), "over UDP"),
        ([near.into(), far.into()], "over a Unix socket"),
    ];
    for ([caller, callee], how) in kinds {
        let (gates, _, _servers) = gates(FOR_CLIENTS).await;
        let _nodes = [hold(&gates, 1, caller), hold(&gates, 2, callee)];
        let message = gates.bypass((1, 2)).await.expect(how);
        assert!(
            message.starts_with(&format!("set `node.network = \"isolated\"`, because n1 reaches n2 {how}")),
            "{message}"
        );
        assert_eq!(gates.bypass((1, 3)).await, None);
    }
}

#[tokio::test]
async fn a_server_reaches_the_others_through_its_socks_proxy() {
    let (gates, placements, _servers) = gates(HOST).await;
    gates.links().change(&[(1, 2)], &|shape| shape.resets += 1);
    for (to, is_down, reply, answer) in [(1, false, 0, None), (2, false, 0, Some(3)), (2, true, 5, None)] {
        gates.links().set_down(placements[to].id, is_down);
        let mut stream = TcpStream::connect(placements[0].socks.unwrap()).await.unwrap();
        let port = placements[to].ports[0].1;
        // What Go sends.
        stream.write_all(&[5, 1, 0]).await.unwrap();
        assert_eq!(stream.read_u16().await.unwrap(), 0x0500);
        stream.write_all(&[5, 1, 0, 1, 192, 0, 2, 1]).await.unwrap();
        stream.write_all(&port.to_be_bytes()).await.unwrap();
        let mut agreed = [0; 10];
        stream.read_exact(&mut agreed).await.unwrap();
        assert_eq!(agreed[..2], [5, reply]);
        assert_eq!(stream.read_u8().await.ok(), answer);
    }
}
