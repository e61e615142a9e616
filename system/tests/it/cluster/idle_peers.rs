//! Peers that are online and do nothing take little memory on a node.

use std::{net::Ipv4Addr, time::Duration};

use futures_util::future::join_all;
use tokio::time::timeout;
use veil_crypto::identity::CertificateRole;

use crate::cluster::{
    attack::victim::{Victim, allow_many_connections},
    harness::{log_in, register, soon},
};

/// 1,023 peers: a user has at most 32 sessions, one of them from the registration.
const USERS: u8 = 33;
const DEVICES: u8 = 31;
/// Maximum memory for all of them, KiB.
const LIMIT_KIB: u64 = 100_000;
/// Longer than the interval between heartbeats.
const IDLE: Duration = Duration::from_secs(3);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_thousand_idle_peers_take_less_than_100_mb() {
    allow_many_connections();
    let node = Victim::start().await;
    let operator = node.client(Some(CertificateRole::Operator));
    let mut peers = Vec::new();
    let mut before = 0;
    for number in 0..USERS {
        let user = &format!("user-{number}");
        register(&operator, user, soon()).await.unwrap();
        if number == 0 {
            before = node.resident_kib();
        }
        // Each device has a connection of its own.
        let devices = (0..DEVICES).map(async |device| {
            let client = log_in(&node.client_from(Ipv4Addr::new(127, 0, 1 + number, 1 + device)), user).await;
            let address = format!("10.0.{number}.{device}:7300");
            (client.go_online(address, vec![]).deadline(soon()).await.unwrap(), client)
        });
        peers.extend(join_all(devices).await);
    }
    // Like `veil peer`, they wait for news, and there are none.
    let waiting = peers.iter().map(|(_, client)| timeout(IDLE, client.await_news(None).into_future()));
    assert!(join_all(waiting).await.iter().all(Result::is_err));
    let took = node.resident_kib() - before;
    println!("{} idle peers take {took} KiB on a node", peers.len());
    assert!(took <= LIMIT_KIB, "{took} KiB, the limit is {LIMIT_KIB} KiB");
}
