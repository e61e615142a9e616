//! Frames that were recorded between `veil` and a node, and between two nodes. Only their hellos are outdated.
//!
//! A line is a frame in hexadecimal, from the caller (`>`) or to it (`<`). Each request is followed by its answer. Of
//! a sealed picture, only the first bytes are kept.

use std::{mem::discriminant, sync::Arc};

use serde::{Serialize, de::DeserializeOwned};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use veil_client::Client;
use veil_consensus::raft::{ClusterAnswer, ClusterRequest};
use veil_crypto::identity::ClusterKeys;
use veil_env::{
    Entropy, UnixClock,
    disk::Memory,
    network::{BoxedStream, Network as _, Pipes},
};
use veil_node::{Environment, Node, NodeConfig, SharedKeys};
use veil_types::Member;
use veil_wire::{
    client::{Answer, Asked, Request},
    frame::{Envelope, Link, from_frame, handshake, head_of, to_frame},
};

const CLIENT: &str = include_str!("client-12.txt");
const CLUSTER: &str = include_str!("cluster-12.txt");

/// Each frame of the caller with the one that answers it, beginning with the hellos.
fn exchanges(recording: &str) -> Vec<[Vec<u8>; 2]> {
    let byte = |digits| u8::from_str_radix(str::from_utf8(digits).unwrap(), 16).unwrap();
    let frames: Vec<Vec<u8>> =
        recording.lines().map(|line| line.as_bytes()[2..].chunks(2).map(byte).collect()).collect();
    frames.as_chunks().0.to_vec()
}

fn read_exactly<T: Serialize + DeserializeOwned>(frame: &[u8]) -> T {
    let Envelope { id, body } = from_frame::<Envelope<T>>(frame).unwrap();
    assert_eq!(to_frame(&Envelope { id, body: &body }).unwrap(), frame);
    body
}

#[test]
fn messages_between_nodes_are_read_and_written_byte_for_byte() {
    let exchanges = exchanges(CLUSTER);
    assert!(exchanges.len() > 10);
    for [request, answer] in &exchanges[1..] {
        read_exactly::<ClusterRequest>(request);
        read_exactly::<ClusterAnswer>(answer);
    }
}

async fn exchange(stream: &mut BoxedStream, frame: &[u8]) -> Vec<u8> {
    stream.write_all(&[&head_of(frame.len()), frame].concat()).await.unwrap();
    let mut answer = vec![0; stream.read_u32().await.unwrap() as usize];
    stream.read_exact(&mut answer).await.unwrap();
    answer
}

#[test_support::simulated]
async fn a_node_answers_a_recorded_client_as_the_recorded_node_did() {
    let exchanges = exchanges(CLIENT);
    // Request ids contain the time.
    let recorded_ms =
        exchanges[1..].iter().find_map(|[request, _]| match read_exactly::<Asked>(request).request {
            Request::Execute { request, .. } => Some(request.unix_ms()),
            _ => None,
        });
    let clock: UnixClock = Arc::new(move || recorded_ms.unwrap());
    let network = Arc::new(Pipes::default());
    let member = Member { id: 1, client: "clients".to_owned(), cluster: "nodes".to_owned() };
    let environment = Environment {
        cluster: network.clone(),
        clients: network.clone(),
        http: network.clone(),
        disk: Arc::new(Memory::default()),
        clock,
        entropy: Arc::new(Entropy::from_seed(1)),
        keys: SharedKeys::new(ClusterKeys::from_secret([1; 32])),
        raft_runtime: tokio::runtime::Handle::current(),
    };
    let config =
        NodeConfig { bootstrap: true, plain: true, members: vec![member.clone()], ..NodeConfig::of(&member) };
    let _node = Node::start(config, environment).await.unwrap();
    Client::new(network.clone(), vec![member.client.clone()], 1).unwrap().leader().await.unwrap();

    let stream = network.dial(&member.client).await.unwrap();
    let mut stream = handshake(stream, Link::Client).await.unwrap().into_inner();
    assert!(exchanges.len() > 10);
    for [request, expected] in &exchanges[1..] {
        let asked = read_exactly::<Asked>(request).request;
        match (
            read_exactly::<Answer>(&exchange(&mut stream, request).await),
            read_exactly::<Answer>(expected),
        ) {
            // Keys and times differ.
            (Ok(reply), Ok(expected)) => {
                assert_eq!(discriminant(&reply), discriminant(&expected), "{asked:?}");
            }
            (answer, expected) => assert_eq!(answer, expected, "{asked:?}"),
        }
    }
}
