//! Attacks on a cluster over its ports. They must fail, and honest users must not notice.
//!
//! Attacks on memory and processor time run against a node in its own process ([`victim`]), and are measured:
//!
//!     cargo test --release -p veil --test it -- cluster::attack::on_a_node --nocapture --test-threads 1

mod on_a_node;
pub mod victim;

use std::time::Duration;

use bytes::Bytes;
use futures_util::{SinkExt, StreamExt};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::Instant,
};
use veil_client::{Client, ClientError};
use veil_consensus::raft::{ClusterAnswer, ClusterRequest};
use veil_crypto::identity::{Authority, CertificateRole, PasswordHash};
use veil_directory::{Action, Actor, Describe, Refusal, SetPassword};
use veil_types::{RequestId, codec};
use veil_wire::{
    client::{Asked, NewImage, Request},
    connection::Connection,
    frame::{Envelope, FrameStream, Link, handshake, to_frame},
};

use super::{
    harness::{TIMEOUT, Writer, join, name, reason, register, soon},
    secured::{Secured, authority, client, network, operator, three},
};

/// A running cluster, and a user who writes all the time.
struct Scene {
    authority: Authority,
    nodes: Vec<Secured>,
    client: Client,
    served: Writer,
}

impl Scene {
    async fn begin() -> Self {
        let authority = authority();
        let nodes = three(&authority).await;
        let client = client(&authority, &nodes);
        join(&client, "anna").await;
        // An operator, because the registrations of others are limited.
        let served = Writer::start(&operator(&authority, &nodes));
        Self { served, authority, nodes, client }
    }

    async fn term(&self) -> u64 {
        let address = &self.nodes[0].node.member().client;
        loop {
            let leadership = self.client.node(address).status(TIMEOUT).await.unwrap().leadership;
            // The other nodes may have elected a leader that this node does not know yet.
            if leadership.leader.is_some() {
                return leadership.term;
            }
        }
    }

    /// Asserts that the user was always served, that new users are too, and that the leader has not changed.
    async fn end(self, term: u64) {
        let newcomer = client(&self.authority, &self.nodes);
        register(&newcomer, "newcomer", soon()).await.unwrap();
        assert_eq!(self.term().await, term, "somebody else came to lead");
        self.served.finish().await;
    }
}

/// A connection to a node, after the hello.
async fn greeted(scene: &Scene, node: usize) -> FrameStream {
    let network = network(&scene.authority, None);
    let stream = network.dial(&scene.nodes[node].node.member().client).await.unwrap();
    handshake(stream, Link::Client).await.unwrap()
}

/// Messages from a host that pretends to be node 2 in term 2^40: a vote request, a heartbeat, and a change of
/// Anna's password.
fn forgeries() -> Vec<ClusterRequest> {
    let set =
        SetPassword { user: name("anna"), password: PasswordHash::of_nobody(), credentials: 0, keep: None };
    let propose = ClusterRequest::Propose {
        request: RequestId::new(veil_env::system_clock()(), 7),
        actor: Actor::Node,
        action: Action::SetPassword(set),
    };
    let [vote, heartbeat] = ClusterRequest::forgeries(2, 1 << 40);
    vec![vote, heartbeat, propose]
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn forged_messages_of_nodes_are_not_even_read() {
    let scene = Scene::begin().await;
    let term = scene.term().await;
    for secured in &scene.nodes {
        let cluster = &secured.node.member().cluster;
        // Over TLS without a certificate, with an operator's certificate, and with that of a node of another
        // cluster.
        let elsewhere = authority();
        for network in [
            network(&scene.authority, None),
            network(&scene.authority, Some(CertificateRole::Operator)),
            network(&elsewhere, Some(CertificateRole::Node(2))),
        ] {
            for forged in forgeries() {
                let connected = Connection::<ClusterRequest, ClusterAnswer>::open(
                    &*network,
                    cluster,
                    Link::Cluster,
                    TIMEOUT,
                )
                .await;
                let answer = match connected {
                    Ok(connection) => connection.call(&forged).await,
                    Err(refused) => Err(refused),
                };
                assert!(answer.is_err(), "{forged:?} was answered: {answer:?}");
            }
        }
        // Without TLS.
        for forged in forgeries() {
            let mut stream = TcpStream::connect(cluster).await.unwrap();
            let frame = to_frame(&Envelope { id: 1, body: forged }).unwrap();
            let hello = b"\x00\x00\x00\x06VEIL\x04\x01";
            // The node may close the connection before everything is written.
            let _ = stream.write_all(hello).await;
            let _ = stream.write_all(&(frame.len() as u32).to_be_bytes()).await;
            let _ = stream.write_all(&frame).await;
            let mut answer = Vec::new();
            let _ = stream.read_to_end(&mut answer).await;
            assert!(!answer.windows(4).any(|window| window == b"VEIL"), "it was greeted");
        }
        // The port for clients does not accept messages of nodes either.
        let network = network(&scene.authority, None);
        let client_port = &secured.node.member().client;
        let opened =
            Connection::<ClusterRequest, ClusterAnswer>::open(&*network, client_port, Link::Cluster, TIMEOUT)
                .await;
        assert!(opened.is_err(), "a node was greeted where clients are");
    }
    let anna = super::harness::log_in(&scene.client, "anna").await;
    anna.list(name("anna"), None).deadline(soon()).await.unwrap();
    scene.end(term).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn whoever_shows_a_nodes_certificate_is_heard() {
    // Checks that the forgeries above are refused because of their sender, not because of their content.
    let authority = authority();
    let nodes = three(&authority).await;
    let before = client(&authority, &nodes);
    join(&before, "anna").await;
    let network = network(&authority, Some(CertificateRole::Node(2)));
    let connection = Connection::<ClusterRequest, ClusterAnswer>::open(
        &*network,
        &nodes[0].node.member().cluster,
        Link::Cluster,
        TIMEOUT,
    );
    let answer = connection.await.unwrap().call(&ClusterRequest::Greet).await.unwrap();
    assert!(matches!(answer, ClusterAnswer::Identity(_)), "{answer:?}");
}

/// Returns the reason of a refusal. On a busy machine, the client asks a second node as well; while one of
/// them has not answered, the refusal of the other is not certain.
async fn certain(ask: impl AsyncFn() -> Result<(), ClientError>) -> ClientError {
    loop {
        match ask().await {
            Err(ClientError::OutcomeUnknown { .. }) => {}
            Err(error) => return error,
            Ok(()) => panic!("it was done"),
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_an_operator_changes_the_members() {
    let scene = Scene::begin().await;
    let (term, stranger) = (scene.term().await, client(&scene.authority, &scene.nodes));
    let only = ClientError::Refused(Refusal::OperatorsOnly);
    let zoe = join(&stranger, "zoe").await;
    assert_eq!(certain(async || stranger.operator().remove_member(2).deadline(soon()).await).await, only);
    assert_eq!(certain(async || zoe.operator().remove_member(2).deadline(soon()).await).await, only);
    assert_eq!(certain(async || stranger.operator().rewrap().deadline(soon()).await.map(drop)).await, only);
    let operator = operator(&scene.authority, &scene.nodes);
    assert_eq!(operator.operator().members().deadline(soon()).await.unwrap().len(), 3);
    assert!(operator.operator().rewrap().deadline(soon()).await.is_ok());
    scene.end(term).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lengths_that_nobody_can_have_meant_end_their_own_connection() {
    let scene = Scene::begin().await;
    let term = scene.term().await;
    for node in 0..3 {
        // In the header of a frame.
        let stream = network(&scene.authority, None).dial(&scene.nodes[node].node.member().client).await;
        let mut stream = stream.unwrap();
        stream.write_all(b"\x00\x00\x00\x06VEIL\x04\x00").await.unwrap();
        stream.write_all(&u32::MAX.to_be_bytes()).await.unwrap();
        stream.flush().await.unwrap();
        let mut rest = Vec::new();
        let _ = stream.read_to_end(&mut rest).await;
        // The hello, with its length.
        assert!(rest.len() <= 12, "{} bytes came back", rest.len());

        // Inside a value: an original of 2^46 bytes.
        let mut frames = greeted(&scene, node).await;
        let (image, original) = (NewImage::of(name("anna")), Bytes::new());
        let request = Request::Seal { request: RequestId(1), image, original, time_left_ms: 0 };
        let honest = codec::encode(&Envelope { id: 1, body: Asked::unauthenticated(request) }).unwrap();
        assert!(honest.ends_with(&[0, 0]), "the original and the time that is left come last");
        let mut forged = honest[..honest.len() - 2].to_vec();
        forged.push(0xfd);
        forged.extend((1u64 << 46).to_le_bytes());
        frames.send(forged.into()).await.unwrap();
        assert!(frames.next().await.is_none_or(|frame| frame.is_err()), "it was answered");
    }
    scene.end(term).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_change_that_fits_no_frame_between_nodes_never_gets_into_the_log() {
    let scene = Scene::begin().await;
    let term = scene.term().await;
    let anna = super::harness::log_in(&scene.client, "anna").await;
    let (request, original) = (anna.request_id(), super::photo());
    let sealed = anna
        .seal(name("anna"), Default::default(), original)
        .request(request)
        .deadline(soon())
        .await
        .unwrap();
    let describe =
        |title| Describe { owner: name("anna"), image: sealed.image, title, description: String::new() };
    // The client does not even send it.
    let refused = anna.describe(describe("x".repeat(20 << 20))).deadline(soon()).await;
    assert!(matches!(refused, Err(ClientError::TooLarge { .. })), "{refused:?}");
    let large = describe("x".repeat(16 << 20));
    let stranger = scene.client.describe(large.clone()).deadline(soon()).await;
    assert_eq!(stranger.map(drop).map_err(reason), Err(Refusal::NoSession.to_string()));
    let refused = reason(anna.describe(large).deadline(soon()).await.unwrap_err());
    assert!(refused.starts_with("size of the request in bytes is 167772"), "{refused}");
    anna.describe(describe("short".to_owned())).deadline(soon()).await.unwrap();
    scene.end(term).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: .ci/run --all runs it"]
async fn ten_thousand_half_open_connections_are_in_nobodys_way() {
    const MANY: usize = 10_000;
    let limit = rustix::process::getrlimit(rustix::process::Resource::Nofile);
    let room = rustix::process::Rlimit { current: limit.maximum, ..limit };
    rustix::process::setrlimit(rustix::process::Resource::Nofile, room).unwrap();
    let scene = Scene::begin().await;
    let term = scene.term().await;
    let (_, leader) = scene.client.leader().deadline(soon()).await.unwrap();
    let mut open = Vec::new();
    while open.len() < MANY {
        open.push(TcpStream::connect(&leader.client).await.unwrap());
        if open.len() % 2_000 == 0 {
            let newcomer = client(&scene.authority, &scene.nodes);
            register(&newcomer, &format!("among-{}", open.len()), soon()).await.unwrap();
        }
    }
    scene.end(term).await;
    drop(open);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn who_sends_a_byte_a_second_is_given_up() {
    let scene = Scene::begin().await;
    let term = scene.term().await;
    let address = scene.nodes[0].node.member().client.clone();
    // Before TLS, before the hello, and in the middle of a frame.
    let before_tls: veil_env::network::BoxedStream = Box::new(TcpStream::connect(&address).await.unwrap());
    let before_hello = network(&scene.authority, None).dial(&address).await.unwrap();
    let mut inside = greeted(&scene, 0).await;
    inside.get_mut().write_all(&1_000u32.to_be_bytes()).await.unwrap();
    let inside = inside.into_inner();
    let trickling = [before_tls, before_hello, inside].map(|stream| async move {
        let deadline = soon() + Duration::from_secs(20);
        let (mut from, mut to) = tokio::io::split(stream);
        let writing = async {
            while to.write_all(&[0]).await.is_ok() && to.flush().await.is_ok() {
                assert!(Instant::now() < deadline, "it is still waited for");
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
        };
        // The node may send a hello first, and then closes or resets the connection.
        let reading = async { while matches!(from.read(&mut [0; 64]).await, Ok(1..)) {} };
        tokio::select! {
            () = writing => {}
            () = reading => {}
        }
    });
    futures_util::future::join_all(trickling).await;
    scene.end(term).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn who_never_reads_is_given_up() {
    let scene = Scene::begin().await;
    let term = scene.term().await;
    let mut frames = greeted(&scene, 0).await;
    let deadline = soon() + Duration::from_secs(60);
    let ask: Bytes = to_frame(&Envelope { id: 1, body: Asked::unauthenticated(Request::Status) }).unwrap();
    loop {
        assert!(Instant::now() < deadline, "its answers are still waited with");
        // When the connection is full, the node stops reading from it. When it is closed, nothing can be
        // sent.
        let sent = tokio::time::timeout(Duration::from_secs(1), frames.send(ask.clone())).await;
        if matches!(sent, Ok(Err(_))) {
            break;
        }
    }
    scene.end(term).await;
}
