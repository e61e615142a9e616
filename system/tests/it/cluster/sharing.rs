//! Groups, requests and inboxes, while nodes stop and start.

use std::collections::BTreeMap;

use veil_client::ClientError;
use veil_crypto::seal::SealedFile;
use veil_directory::{
    Acknowledge, AnswerJoin, AnswerRequest, AskForViews, AskToJoin, CreateGroup, Notice, Refusal,
    RemoveMember, Role, SetGrant, SetGroupGrant, SetRole, Withdraw,
};
use veil_node::RaftConfig;
use veil_types::GroupName;

use super::{
    harness::{Cluster, join, leader, log_in, name, soon},
    photo,
};

fn group() -> GroupName {
    "hikers".parse().unwrap()
}

#[test_support::simulated]
async fn what_is_asked_and_answered_waits_for_who_is_away_and_is_told_once_in_order() {
    let mut cluster = Cluster::start(3, RaftConfig { snapshot_every: 16, ..RaftConfig::default() }).await;
    let client = cluster.client();
    let (anna, ben) = (join(&client, "anna").await, join(&client, "ben").await);
    let seal = || anna.seal(name("anna"), BTreeMap::new(), photo()).deadline(soon());
    let (first, second) = (seal().await.unwrap(), seal().await.unwrap());
    // Anna is offline when Ben asks, and the leader changes.
    for (sealed, views) in [(&first, 2), (&second, 9)] {
        let (user, image, note) = (name("ben"), sealed.image, "please".to_owned());
        let ask = AskForViews { user, image, views, note };
        ben.ask_for_views(ask).deadline(soon()).await.unwrap();
    }
    let led = leader(&client).await;
    cluster.stop_node(led).await;
    cluster.start_node(led).await;

    let anna = log_in(&client, "anna").await;
    let inbox = anna.inbox(name("anna"), None).deadline(soon()).await.unwrap();
    let asked =
        |image, views| Notice::Requested { image, user: name("ben"), views, note: "please".to_owned() };
    let told: Vec<_> = inbox.notices.iter().map(|(_, posted)| posted.notice.clone()).collect();
    assert_eq!(told, [asked(first.image, 2), asked(second.image, 9)]);
    // Ben is offline when Anna grants fewer views of one image than he asked for, and none of the other.
    for (sealed, views) in [(&first, Some(1)), (&second, None)] {
        let answer = AnswerRequest { owner: name("anna"), image: sealed.image, user: name("ben"), views };
        anna.answer_request(answer).deadline(soon()).await.unwrap();
    }
    let upto = inbox.notices.last().unwrap().0;
    let read = Acknowledge { user: name("anna"), upto };
    anna.acknowledge(read).deadline(soon()).await.unwrap();
    assert!(anna.inbox(name("anna"), None).deadline(soon()).await.unwrap().notices.is_empty());

    let ben = log_in(&client, "ben").await;
    let inbox = ben.inbox(name("ben"), None).deadline(soon()).await.unwrap();
    let told: Vec<_> = inbox.notices.iter().map(|(_, posted)| posted.notice.clone()).collect();
    let owner = || name("anna");
    let granted = Notice::Granted { image: first.image, owner: owner(), views_left: 1 };
    let refused = Notice::Refused { image: second.image, owner: owner() };
    assert_eq!(told, [granted, refused]);
    // Only his own: he cannot read Anna's inbox.
    let not_you = Refusal::NotYou { user: name("anna"), you: name("ben") };
    let pried = ben.inbox(name("anna"), None).deadline(soon()).await;
    assert_eq!(pried.map(drop), Err(ClientError::Refused(not_you)));

    let request = ben.request_id();
    let view =
        async |request| ben.open_view(name("ben"), first.image).request(request).deadline(soon()).await;
    let opened = view(request).await.unwrap();
    assert_eq!(SealedFile::read(&first.png).unwrap().open(&opened.key).unwrap(), photo());
    let views = anna.views(name("anna"), first.image, None).deadline(soon()).await.unwrap();
    assert_eq!(views.iter().map(|(_, view)| view.viewer.as_str()).collect::<Vec<_>>(), ["ben"]);
    // A revoke does not take back a view that was used. A retry returns the same view.
    let revoke = SetGrant { owner: name("anna"), image: first.image, viewer: name("ben"), views: 0 };
    anna.set_grant(revoke).deadline(soon()).await.unwrap();
    assert_eq!(view(request).await, Ok(opened));
    // The key of a withdrawn image is released to nobody, not even to users who had it before.
    let withdraw = Withdraw { owner: name("anna"), image: first.image };
    anna.withdraw(withdraw).deadline(soon()).await.unwrap();
    let gone = view(ben.request_id()).await;
    assert_eq!(gone.map(drop), Err(ClientError::Refused(Refusal::UnknownImage { image: first.image })));
    // A view was used, so he must not be told that none was.
    let told = view(request).await;
    assert!(
        matches!(&told, Err(ClientError::OutcomeUnknown { last, .. }) if last.contains("was answered before")),
        "{told:?}"
    );
}

#[test_support::simulated]
async fn a_group_shares_its_views_and_nobody_else_gets_in() {
    let cluster = Cluster::start(3, RaftConfig::default()).await;
    let client = cluster.client();
    let (anna, ben, carl) =
        (join(&client, "anna").await, join(&client, "ben").await, join(&client, "carl").await);
    let create = CreateGroup { user: name("anna"), group: group() };
    anna.create_group(create).deadline(soon()).await.unwrap();
    let sealed = anna.seal(name("anna"), BTreeMap::new(), photo()).deadline(soon()).await.unwrap();
    let grant = SetGroupGrant { owner: name("anna"), image: sealed.image, group: group(), views: 2 };
    anna.set_group_grant(grant).deadline(soon()).await.unwrap();

    // Revoking a grant that never existed adds nothing to the group's list of images.
    let other = anna.seal(name("anna"), BTreeMap::new(), photo()).deadline(soon()).await.unwrap();
    let none = SetGroupGrant { owner: name("anna"), image: other.image, group: group(), views: 0 };
    anna.set_group_grant(none).deadline(soon()).await.unwrap();
    let shared = anna.group_images(name("anna"), group(), None).deadline(soon()).await.unwrap();
    assert_eq!(shared.iter().map(|line| line.image).collect::<Vec<_>>(), [sealed.image]);

    // Users who have asked to join are not members, and cannot accept anyone, including themselves.
    for (asks, user) in [(&ben, "ben"), (&carl, "carl")] {
        let ask = AskToJoin { user: name(user), group: group() };
        asks.ask_to_join(ask).deadline(soon()).await.unwrap();
    }
    let none = |who: &str| Refusal::NoGrant { image: sealed.image, viewer: name(who) };
    let open = async |client: &veil_client::Client, who: &str| {
        client.open_view(name(who), sealed.image).deadline(soon()).await
    };
    assert_eq!(open(&carl, "carl").await.map(drop), Err(ClientError::Refused(none("carl"))));
    for admin in ["carl", "anna"] {
        let answer = AnswerJoin { admin: name(admin), group: group(), user: name("carl"), accept: true };
        let refused = carl.answer_join(answer).deadline(soon()).await.unwrap_err();
        assert!(matches!(refused, ClientError::Refused(_)), "{refused}");
    }
    let members = carl.group_members(name("carl"), group(), None).deadline(soon()).await.unwrap_err();
    assert!(matches!(members, ClientError::Refused(_)), "{members}");
    let remove = RemoveMember { admin: name("carl"), group: group(), member: name("anna") };
    assert!(carl.remove_from_group(remove).deadline(soon()).await.is_err());
    let promote = SetRole { admin: name("carl"), group: group(), member: name("carl"), role: Role::Admin };
    assert!(carl.set_role(promote).deadline(soon()).await.is_err());

    // Ben is accepted. All members share the two views.
    let accept = AnswerJoin { admin: name("anna"), group: group(), user: name("ben"), accept: true };
    anna.answer_join(accept).deadline(soon()).await.unwrap();
    assert_eq!(open(&ben, "ben").await.unwrap().views_left, Some(1));
    assert_eq!(open(&ben, "ben").await.unwrap().views_left, Some(0));
    let used_up = Refusal::QuotaUsedUp { image: sealed.image, viewer: name("ben") };
    assert_eq!(open(&ben, "ben").await.map(drop), Err(ClientError::Refused(used_up)));
}
