//! Quotas, while nodes stop and start.

use std::collections::BTreeMap;

use futures_util::future::try_join_all;
use veil_client::ClientError;
use veil_directory::{Block, Quota, Quotas, Refusal, SetGrant};
use veil_node::RaftConfig;
use veil_wire::alarm::Alarm;

use super::{
    harness::{Cluster, TIMEOUT, join, key, leader, log_in, name, register, soon},
    photo,
};

#[test_support::simulated]
async fn a_cluster_has_the_quotas_it_was_founded_with_until_an_operator_sets_others() {
    let founded = Quotas { images_per_user: 1, ..Quotas::default() };
    let raft = RaftConfig { snapshot_every: 16, ..RaftConfig::default() };
    let mut cluster = Cluster::start_with(3, raft, Some(founded)).await;
    let client = cluster.client();
    let anna = join(&client, "anna").await;
    // The founder sets the quotas once there is a leader.
    while client.operator().limits().deadline(soon()).await.unwrap().quotas != founded {
        tokio::time::sleep(std::time::Duration::from_millis(10)).await;
    }
    let seal = async |anna: &veil_client::Client| {
        anna.seal(name("anna"), BTreeMap::new(), photo()).deadline(soon()).await.map(drop)
    };
    seal(&anna).await.unwrap();
    let refused = seal(&anna).await.unwrap_err();
    let ClientError::Refused(Refusal::QuotaReached { quota, value, limit, .. }) = &refused else {
        panic!("{refused}")
    };
    assert_eq!((*quota, *value, *limit), (Quota::ImagesPerUser, 2, 1));
    let raised = vec![(Quota::ImagesPerUser, 2)];
    let only = Err(ClientError::Refused(Refusal::OperatorsOnly));
    assert_eq!(anna.operator().set_quotas(raised.clone()).deadline(soon()).await, only);
    client.operator().set_quotas(raised).deadline(soon()).await.unwrap();
    seal(&anna).await.unwrap();
    assert!(seal(&anna).await.is_err());

    // Neither another leader nor a restart of the founder changes them.
    for id in [leader(&client).await, 1] {
        cluster.stop_node(id).await;
        cluster.start_node(id).await;
    }
    let anna = log_in(&client, "anna").await;
    let (usage, quotas) = anna.usage(name("anna")).deadline(soon()).await.unwrap();
    assert_eq!((usage.images, quotas.images_per_user), (2, 2));
    assert_eq!(client.operator().limits().deadline(soon()).await.unwrap().images, 2);
}

#[test_support::simulated]
async fn a_quota_that_is_nearly_reached_is_an_alarm_until_there_is_room_again() {
    let cluster = Cluster::start(3, RaftConfig::default()).await;
    let client = cluster.client();
    let alarmed = async |id: u64, expected: bool| {
        let looking = async {
            loop {
                let status = client.node(&cluster.members[&id].client).status(TIMEOUT).await.unwrap();
                let alarm = status.alarms.into_iter().find(|active| active.alarm == Alarm::Quota);
                match alarm.is_some() == expected {
                    true => break alarm.map(|active| active.reason),
                    false => tokio::time::sleep(std::time::Duration::from_millis(20)).await,
                }
            }
        };
        let looked = tokio::time::timeout(TIMEOUT, looking).await;
        looked.unwrap_or_else(|_| panic!("n{id}: the alarm is active, or not: expected {expected}"))
    };
    let set = async |users| {
        client.operator().set_quotas(vec![(Quota::Users, users)]).deadline(soon()).await.unwrap();
    };
    set(10).await;
    for number in 0..9 {
        register(&client, &format!("user-{number}"), soon()).await.unwrap();
    }
    for id in 1..=3 {
        let message = alarmed(id, true).await.unwrap();
        assert!(
            message.starts_with("the number of users of the cluster is 9 of 10 (90 % of the quota users): ")
        );
        assert!(message.contains("`veil cluster limits --set users=LIMIT`"), "{message}");
    }
    set(100).await;
    for id in 1..=3 {
        alarmed(id, false).await;
    }
    // Nine users take 262 bytes each.
    client.operator().set_quotas(vec![(Quota::Bytes, 2_600)]).deadline(soon()).await.unwrap();
    for id in 1..=3 {
        let message = alarmed(id, true).await.unwrap();
        assert!(message.starts_with("the size of all records of the cluster is "), "{message}");
    }
}

#[test_support::simulated]
async fn whoever_is_blocked_is_told_and_not_shown() {
    let cluster = Cluster::start(1, RaftConfig::default()).await;
    let client = cluster.client();
    let (anna, zoe) = (join(&client, "anna").await, join(&client, "zoe").await);
    let sealed = zoe.seal(name("zoe"), BTreeMap::new(), photo()).deadline(soon()).await.unwrap();
    let grant = |views| SetGrant { owner: name("zoe"), image: sealed.image, viewer: name("anna"), views };
    zoe.set_grant(grant(1)).deadline(soon()).await.unwrap();
    assert_eq!(anna.list(name("anna"), None).deadline(soon()).await.unwrap().lines.len(), 1);
    let block = Block { user: name("anna"), blocked: name("zoe") };
    anna.block_user(block).deadline(soon()).await.unwrap();
    assert_eq!(anna.blocked(name("anna")).deadline(soon()).await.unwrap(), [name("zoe")]);
    assert_eq!(anna.list(name("anna"), None).deadline(soon()).await.unwrap().lines, []);
    assert!(anna.inbox(name("anna"), None).deadline(soon()).await.unwrap().notices.is_empty());
    let other = zoe.seal(name("zoe"), BTreeMap::new(), photo()).deadline(soon()).await.unwrap();
    let refused = zoe.set_grant(SetGrant { image: other.image, ..grant(1) }).deadline(soon()).await;
    assert_eq!(refused.map(drop), Err(ClientError::Refused(Refusal::Blocked { user: name("anna") })));
}

/// The size of the deduplication cache after 3,000 writes, between which a request with an id of its own is repeated.
async fn cache_after_many_writes(cluster: &Cluster) -> u64 {
    let client = cluster.client();
    let anna = join(&client, "anna").await;
    let request = client.request_id();
    let register_ben = || client.register(name("ben"), key("ben").public(), None).request(request);
    register_ben().await.unwrap();
    for _ in 0..30 {
        let block = |_| anna.block_user(Block { user: name("anna"), blocked: name("ben") }).into_future();
        try_join_all((0..100).map(block)).await.unwrap();
    }
    register_ben().await.unwrap();
    client.operator().limits().await.unwrap().answer_bytes
}

#[test_support::simulated]
async fn nodes_forget_acknowledged_answers() {
    let size = cache_after_many_writes(&Cluster::start(3, RaftConfig::default()).await).await;
    assert!(size < 1_024 * 140, "{size}");
}
